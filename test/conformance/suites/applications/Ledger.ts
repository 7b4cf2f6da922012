/**
 * Compares the records that a reader receives with those that it must receive: each one once, and in order per key.
 *
 * A record is a line with a key, a tab and a value.
 */
import { eventually } from "../../../support/Until.ts"

export const isRecord = (line: string): boolean => /^\S+\t/.test(line)

const keyOf = (record: string): string => record.slice(0, record.indexOf("\t"))

export class Ledger {
  readonly #expected: Array<string> = []
  /** For each key, the indexes of the expected records that have not arrived. */
  readonly #pending = new Map<string, Array<number>>()
  readonly #log: string
  #mismatch: string | undefined

  /** `log` is the file that a failure refers to. */
  constructor(log: string) {
    this.#log = log
  }

  /** The number of records that have been expected so far. */
  get size(): number {
    return this.#expected.length
  }

  expect(records: ReadonlyArray<string>): void {
    for (const record of records) {
      const pending = this.#pending.get(keyOf(record)) ?? []
      pending.push(this.#expected.push(record) - 1)
      this.#pending.set(keyOf(record), pending)
    }
  }

  receive(record: string): void {
    const index = this.#pending.get(keyOf(record))?.shift()
    const expected = index === undefined ? "no further record" : this.#expected[index]
    if (record !== expected) this.#mismatch ??= `Received "${record}", but expected "${expected}".`
  }

  /** Waits until the first `count` records have arrived. Rejects as soon as a record differs. */
  async received(count: number = this.size): Promise<void> {
    const arrived = (): number => Math.min(this.size, ...[...this.#pending.values()].flatMap(([first]) => first ?? []))
    const advice = `See the programs' output in ${this.#log}.`
    await eventually(`${count} records. ${advice}`, () => this.#mismatch !== undefined || arrived() >= count)
    if (this.#mismatch !== undefined) throw new Error(`${this.#mismatch} ${advice}`)
  }
}
