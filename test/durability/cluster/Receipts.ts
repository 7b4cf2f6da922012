/** The records that one partition must have, each at its offset. */

import type { Contact } from "../../support/cluster/Contact.ts"
import { readPartition } from "../../support/readPartition.ts"

/** Drops what an audit has checked from its checker's memory, so that retention may delete it. */
export type Forget = () => void | Promise<void>

export const forgetAll =
  (forgets: ReadonlyArray<Forget>): Forget =>
  async () => {
    for (const forget of forgets) await forget()
  }

export class Receipts {
  /** Includes the forgotten records. */
  count = 0
  /** The records before this offset are forgotten. */
  from = 0
  readonly #topic: string
  readonly #partition: number
  #records: Array<{ readonly offset: number; readonly value: string }> = []

  constructor(topic: string, partition: number) {
    this.#topic = topic
    this.#partition = partition
  }

  add(offset: number, value: string): void {
    this.#records.push({ offset, value })
    this.count++
  }

  /** Throws at the first record that the log lacks. Records may be added meanwhile. */
  async audit(contact: Contact): Promise<Forget> {
    const records = [...this.#records]
    const end = records.reduce((end, { offset }) => Math.max(end, offset + 1), this.from)
    const values = await readPartition(contact, this.#topic, this.#partition, { from: this.from, end })
    for (const { offset, value } of records) {
      if (values[offset] === value) continue
      const place = `${this.#topic}-${this.#partition}/${offset}`
      throw new Error(`${value} was acknowledged at ${place}, but the log has ${values[offset] ?? "nothing"}`)
    }
    return () => {
      const checked = new Set(records)
      this.#records = this.#records.filter((record) => !checked.has(record))
      this.from = this.#records.reduce((from, { offset }) => Math.min(from, offset), end)
    }
  }
}
