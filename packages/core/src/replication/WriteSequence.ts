/**
 * Numbers a replica's writes, and tracks how much of its log is durable.
 *
 * `durablePosition` is the end of the prefix of the *current* log that would survive a crash. A truncation lowers the
 * positions of all earlier pending writes, so truncated data is never acknowledged, even if its write completes later.
 *
 * A replica's promise to reject older leader epochs is also a write, and its response waits here until that write is
 * durable. The position in the response is the log end when the promise was enqueued (rule 10).
 *
 * The queue is bounded. Beyond `PENDING_MAX`, a write shares the previous write's entry, and both become durable
 * together.
 */

import { assert } from "../base/Assert.ts"
import { clearList } from "../base/Lists.ts"
import { comparePositions, minPosition, NO_POSITION, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"

export const PENDING_MAX = 1024

export interface PromiseResponse {
  readonly epoch: number
  readonly position: OffsetAndEpoch
}

const NO_RESPONSES: ReadonlyArray<PromiseResponse> = []

interface PendingWrite {
  sequence: number
  /** The log end after this write, lowered by any later truncation. */
  position: OffsetAndEpoch
  promise: PromiseResponse | undefined
}

export class WriteSequence {
  #last: number
  #durable: number
  #durablePosition: OffsetAndEpoch
  readonly #pending: Array<PendingWrite> = []

  /** Writes are numbered from `last + 1`. */
  constructor(recovered: OffsetAndEpoch, last = 0) {
    this.#last = last
    this.#durable = last
    this.#durablePosition = recovered
  }

  get last(): number {
    return this.#last
  }
  get durableSequence(): number {
    return this.#durable
  }
  get durablePosition(): OffsetAndEpoch {
    return this.#durablePosition
  }
  get pendingCount(): number {
    return this.#pending.length
  }

  /** Returns the sequence number for a new write, after which the log ends at `position`. */
  enqueue(position: OffsetAndEpoch, promise: PromiseResponse | undefined): number {
    this.#last++
    const newest = this.#pending.at(-1)
    if (newest !== undefined && this.#pending.length >= PENDING_MAX) {
      newest.sequence = this.#last
      newest.position = position
      newest.promise = promise ?? newest.promise
    } else {
      this.#pending.push({ sequence: this.#last, position, promise })
    }
    return this.#last
  }

  /**
   * Handles a repeated request for the current promise. Returns true if all writes are durable, so that the caller can
   * respond now. Otherwise queues the response.
   */
  repeatPromise(promise: PromiseResponse): boolean {
    const newest = this.#pending.at(-1)
    if (newest === undefined) return true
    assert(
      newest.promise === undefined || newest.promise.epoch <= promise.epoch,
      "promises must increase in write order"
    )
    newest.promise = promise
    return false
  }

  /** Records a truncation to `to`. The caller enqueues the truncation's own write. */
  truncate(to: OffsetAndEpoch): void {
    for (const write of this.#pending) write.position = minPosition(write.position, to)
    this.#durablePosition = minPosition(this.#durablePosition, to)
  }

  /** Records that the log was dropped. None of it counts as durable until the reset is durable. */
  drop(): void {
    for (const write of this.#pending) write.position = NO_POSITION
    this.#durablePosition = NO_POSITION
  }

  /**
   * Records that all writes up to `sequence` are durable. Returns the promise responses that may now be sent, in order.
   */
  durable(sequence: number): ReadonlyArray<PromiseResponse> {
    assert(sequence <= this.#last, "a write must be made before it is durable")
    if (sequence <= this.#durable) return NO_RESPONSES
    this.#durable = sequence
    let count = 0
    let responses = NO_RESPONSES
    for (const write of this.#pending) {
      if (write.sequence > sequence) break
      count++
      assert(
        comparePositions(write.position, this.#durablePosition) >= 0,
        "the durable position must not decrease except by truncation"
      )
      this.#durablePosition = write.position
      if (write.promise !== undefined) responses = [...responses, write.promise]
    }
    if (count === this.#pending.length) clearList(this.#pending)
    else this.#pending.splice(0, count)
    return responses
  }
}
