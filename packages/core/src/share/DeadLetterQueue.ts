/**
 * The records of one share partition that were rejected or exhausted, until the dead-letter topic has them.
 *
 * A record may be written to that topic only after its place in this queue is committed. Otherwise, a new leader could
 * deliver a record that is already a dead letter.
 */

import { assert, costlyAssertions } from "../base/Assert.ts"
import { type DeadRange, type DeliveredRange, type DeliveryState, recordsIn, sizeOf } from "./DeliveryState.ts"
import type { ShareStatistics } from "./ShareStatistics.ts"

/** With this many waiting dead letters, the partition delivers no new records. */
export const DEAD_LETTERS_MAX = 10_000

type Outcome = "deadLettered" | "discarded"
type Stored = Pick<DeliveryState, "deadLetters" | Outcome>

export class DeadLetterQueue {
  readonly #statistics: ShareStatistics
  readonly #totals: { deadLettered: number; discarded: number }
  #ranges: Array<DeadRange>
  /** Positions in the sequence of all records that entered the queue since it was loaded. */
  #start = 0
  #end: number
  #committedEnd: number

  constructor({ deadLetters, deadLettered, discarded }: Stored, statistics: ShareStatistics) {
    this.#statistics = statistics
    this.#totals = { deadLettered, discarded }
    this.#ranges = [...deadLetters]
    this.#end = recordsIn(deadLetters)
    this.#committedEnd = this.#end
  }

  get start(): number {
    return this.#start
  }
  get end(): number {
    return this.#end
  }
  get size(): number {
    return this.#end - this.start
  }
  get isFull(): boolean {
    return this.size >= DEAD_LETTERS_MAX
  }
  get hasCommitted(): boolean {
    return this.#committedEnd > this.start
  }

  snapshot(): Stored {
    if (costlyAssertions) assert(this.size === recordsIn(this.#ranges), "the queue's size must match its ranges")
    return { deadLetters: [...this.#ranges], ...this.#totals }
  }

  add({ firstOffset, lastOffset, deliveryCount }: DeliveredRange, cause: DeadRange["cause"]): void {
    assert(deliveryCount > 0, "only a delivered record can become a dead letter")
    this.#ranges.push({ firstOffset, lastOffset, deliveryCount, cause })
    this.#end += lastOffset - firstOffset + 1
  }

  /** Records that a snapshot is committed, which was taken when the queue ended at `end`. */
  committedTo(end: number): void {
    assert(this.#committedEnd <= end && end <= this.#end, "snapshots must be committed in order")
    this.#committedEnd = end
  }

  /** Returns the oldest ranges, as far as they are committed. */
  committed(): ReadonlyArray<DeadRange> {
    let position = this.start
    let count = 0
    while (position < this.#committedEnd) position += sizeOf(this.#ranges[count++]!)
    assert(count === 0 || position === this.#committedEnd, "a range must be committed as a whole")
    return this.#ranges.slice(0, count)
  }

  count(records: number, outcome: Outcome): void {
    this.#totals[outcome] += records
    this.#statistics[outcome] += records
  }

  /** Removes the records below a position. */
  removeTo(position: number, outcome: Outcome): void {
    assert(position <= this.#end, "only queued records can be removed")
    assert(outcome === "discarded" || position <= this.#committedEnd, "only committed dead letters may be written")
    let left = Math.max(0, position - this.start)
    this.#start += left
    this.count(left, outcome)
    this.#ranges = this.#ranges.flatMap((range) => {
      const removed = Math.min(left, sizeOf(range))
      left -= removed
      return removed === sizeOf(range) ? [] : [{ ...range, firstOffset: range.firstOffset + removed }]
    })
  }
}
