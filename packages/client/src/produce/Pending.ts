/** The records that a producer has taken, and the queue in which they wait. */
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type * as Exit from "effect/Exit"
import type { ClientError } from "../connection/ClientError.ts"
import type { Withdrawable } from "./Withdrawals.ts"

export interface Stored {
  readonly partition: number
  /** -1 with acks=0. */
  readonly offset: number
  /** -1 unless the topic uses LogAppendTime. */
  readonly appendTimeMs: number
}

export interface SendOptions {
  readonly partition?: number | undefined
  /** With false, a missing topic is an error even if the broker would create it. */
  readonly create?: boolean | undefined
  /** Compresses a record that is too large otherwise. */
  readonly compress?: boolean | undefined
}

/** A record that waits for its batch. */
export interface Pending extends SendOptions, Withdrawable {
  /** Read for each try, so it can be built on demand. Without a timestamp, it gets the time of its batch. */
  readonly record: RecordInput
  readonly key: RecordInput["key"]
  readonly bytes: number
  /** Called exactly once, also if the record is withdrawn. `mayBeStored` is true if a failed record may be in the log. */
  settle(result: Exit.Exit<Stored, ClientError>, mayBeStored?: boolean): void
  /** Called if the record is too large. Returns whether it is smaller now. */
  shrink?(): boolean
}

const RECORD_OVERHEAD_BYTES = 64

export function sizeOf({ key, value, headers }: RecordInput): number {
  let bytes = RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  if (headers !== undefined) for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
  return bytes
}

export const isWanted = (pending: Pending): boolean => !pending.isWithdrawn

const SWEEP_LENGTH_MIN = 1024

/** A queue that forgets what it hands out. In an outage, its length stays proportional to that of the wanted records. */
export class Backlog {
  #items: Array<Pending | undefined> = []
  #head = 0
  #sweepAtLength = SWEEP_LENGTH_MIN
  readonly #onWithdrawn: (pending: Pending) => void

  /** `onWithdrawn` gets each withdrawn record that the queue drops. It must not use the queue. */
  constructor(onWithdrawn: (pending: Pending) => void) {
    this.#onWithdrawn = onWithdrawn
  }

  add(pending: Pending): void {
    if (this.#items.push(pending) >= this.#sweepAtLength) this.#keep(this.#items, this.#head)
  }

  /** Returns the oldest record that is wanted. */
  first(): Pending | undefined {
    const items = this.#items
    while (this.#head < items.length) {
      const pending = items[this.#head]!
      if (!pending.isWithdrawn) return pending
      this.shift()
      this.#onWithdrawn(pending)
    }
    if (this.#head > 0) this.#keep([], 0)
    return undefined
  }

  /** Removes the record that `first` has returned. */
  shift(): void {
    this.#items[this.#head++] = undefined
  }

  /** Puts records back before all others. */
  unshift(records: ReadonlyArray<Pending>): void {
    if (records.length > this.#head) this.#keep([...records, ...this.peek()], 0)
    else for (let at = records.length - 1; at >= 0; at--) this.#items[--this.#head] = records[at]
  }

  clear(): void {
    this.#keep([], 0)
  }

  peek(countMax: number = Number.POSITIVE_INFINITY): Array<Pending> {
    return this.#items.slice(this.#head, this.#head + countMax) as Array<Pending>
  }

  /** Removes and returns the wanted records, or those of them that `selects` selects. */
  take(selects: (pending: Pending) => boolean = () => true): Array<Pending> {
    const { taken = [], kept = [] } = Object.groupBy(this.peek(), (one) =>
      isWanted(one) && selects(one) ? "taken" : "kept"
    )
    this.#keep(kept, 0)
    return taken
  }

  #keep(items: Array<Pending | undefined>, from: number): void {
    let length = 0
    for (let at = from; at < items.length; at++) {
      const pending = items[at]!
      if (pending.isWithdrawn) this.#onWithdrawn(pending)
      else items[length++] = pending
    }
    items.length = length
    this.#items = items
    this.#head = 0
    this.#sweepAtLength = Math.max(SWEEP_LENGTH_MIN, 2 * length)
  }
}
