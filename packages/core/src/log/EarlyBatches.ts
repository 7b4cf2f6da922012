/**
 * Remembers the first batches that a node has rejected because it did not know or lead their partition yet.
 *
 * The producer's next batch is already in flight, and may arrive when the node does lead. A partition accepts any sequence
 * from an unknown producer, so the first batch could then never be stored. The node therefore passes the rejection on to the
 * partition's `ExpectedRetries` when the producer's next batch arrives.
 */
import { assert } from "../base/Assert.ts"
import { baseSequence, HEADER_BYTES, MAGIC, magic, producerId } from "../record/RecordBatch.ts"
import { EXPECTED_RETRIES_MAX, RETRY_WITHIN_MS } from "./ExpectedRetries.ts"

/** No topic has a longer name. A request can, and must not fill the memory. */
const NAME_LENGTH_MAX = 249

export interface EarlyBatch {
  readonly header: Uint8Array
  /** The monotonic time of the rejection. */
  readonly atMs: number
}

export class EarlyBatches {
  /** Oldest first. */
  readonly #rejected = new Map<string, EarlyBatch>()

  get size(): number {
    return this.#rejected.size
  }

  /**
   * Records the rejection of a batch, which has not been validated. `topic` is the topic's id if that is known, so that
   * the rejection does not apply to a later topic of the same name. Otherwise it is the name.
   */
  recordRejection(topic: string, partition: number, batch: Uint8Array, nowMs: number): void {
    if (batch.length < HEADER_BYTES || magic(batch, 0) !== MAGIC || topic.length > NAME_LENGTH_MAX) return
    if (producerId(batch, 0) < 0 || baseSequence(batch, 0) !== 0) return
    const key = keyOf(topic, partition, batch)
    this.#rejected.delete(key)
    this.#rejected.set(key, { header: Uint8Array.from(batch.subarray(0, HEADER_BYTES)), atMs: nowMs })
    this.#trim(nowMs)
  }

  /** Removes and returns the first batch of this batch's producer, if it was rejected recently. */
  take(topic: string, partition: number, batch: Uint8Array, nowMs: number): EarlyBatch | undefined {
    this.#trim(nowMs)
    const key = keyOf(topic, partition, batch)
    const first = this.#rejected.get(key)
    this.#rejected.delete(key)
    return first
  }

  #trim(nowMs: number): void {
    for (const [key, { atMs }] of this.#rejected) {
      if (this.size <= EXPECTED_RETRIES_MAX && nowMs - atMs <= RETRY_WITHIN_MS) break
      this.#rejected.delete(key)
    }
    assert(this.size <= EXPECTED_RETRIES_MAX, "the remembered batches must stay within their limit")
  }
}

const keyOf = (topic: string, partition: number, batch: Uint8Array): string =>
  `${producerId(batch, 0)} ${partition} ${topic}`
