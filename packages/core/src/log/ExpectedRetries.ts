/**
 * Keeps a new producer's batches in order when its first batch is rejected with a retriable error.
 *
 * A producer has several requests in flight. A partition accepts any sequence from an unknown producer, because the
 * producer's earlier records may have been deleted. So if the first batch is rejected temporarily (too few replicas, or
 * a coordinator change), the next batch must be rejected as out of order. Otherwise the first batch could never be
 * stored.
 *
 * This state concerns only in-flight requests, so the partition leader keeps it in memory until the producer has
 * written. If the retry does not arrive in time, the batch is assumed to be abandoned, because some clients continue
 * with later sequences anyway.
 */

import { assert } from "../base/Assert.ts"
import { baseSequence, producerEpoch, producerId } from "../record/RecordBatch.ts"

interface ExpectedRetry {
  readonly epoch: number
  readonly sequence: number
  /** Monotonic milliseconds. */
  readonly rejectedAt: number
}

/** How long to wait for the retry. Clients back off for one second at most, but a busy node may delay them further. */
export const RETRY_WITHIN_MS = 10_000

/** The maximum number of tracked producers. Beyond that, the oldest are evicted. */
export const EXPECTED_RETRIES_MAX = 10_000

export class ExpectedRetries {
  readonly #producers = new Map<number, ExpectedRetry>()

  get size(): number {
    return this.#producers.size
  }

  /** Records that the batch at `pos`, from an unknown producer, was rejected with a retriable error. */
  recordRejection(bytes: Uint8Array, pos: number, nowMs: number): void {
    const id = producerId(bytes, pos)
    const epoch = producerEpoch(bytes, pos)
    const sequence = baseSequence(bytes, pos)
    // Markers have no sequence.
    if (sequence < 0) return
    const expected = this.#producers.get(id)
    if (
      expected !== undefined &&
      (expected.epoch > epoch || (expected.epoch === epoch && expected.sequence < sequence))
    )
      return
    if (expected === undefined && this.#producers.size >= EXPECTED_RETRIES_MAX) {
      for (const oldest of this.#producers.keys()) {
        this.#producers.delete(oldest)
        break
      }
    }
    this.#producers.set(id, { epoch, sequence, rejectedAt: nowMs })
    assert(this.size <= EXPECTED_RETRIES_MAX, "the tracked producers must stay within their limit")
  }

  /** Returns whether an earlier batch from the same producer is still expected before the batch at `pos`. */
  isExpectedBefore(bytes: Uint8Array, pos: number, nowMs: number): boolean {
    const id = producerId(bytes, pos)
    const expected = this.#producers.get(id)
    if (expected === undefined) return false
    if (nowMs - expected.rejectedAt > RETRY_WITHIN_MS) {
      this.#producers.delete(id)
      return false
    }
    return expected.epoch === producerEpoch(bytes, pos) && baseSequence(bytes, pos) > expected.sequence
  }

  /**
   * Stops tracking a producer that has written or whose transaction has ended. From now on, the log determines its next
   * sequence.
   */
  remove(id: number): void {
    this.#producers.delete(id)
  }

  clear(): void {
    this.#producers.clear()
  }
}
