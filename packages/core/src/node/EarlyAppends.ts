/**
 * A buffer for append requests that arrive before this node has created the replica, because the leader of a new
 * partition applied the metadata first. The leader's first request is a probe without records, so it is cheap to keep.
 * Waiting for the leader to retry would delay the partition's first `acks=all` response by half a second.
 *
 * The buffer keeps the latest request per partition, for as long as the leader would wait for a response. The replica's
 * state machine rejects a request that is stale or meant for an earlier assignment. The buffer is bounded; if a request
 * is dropped, the leader retries.
 */
import type { AppendRequest, ReplicaMessage } from "../replication/AppendRequest.ts"

const REQUESTS_MAX = 16_384

interface Early<D> {
  readonly request: AppendRequest<D>
  readonly untilMs: number
}

export class EarlyAppends<D> {
  readonly #keepMs: number
  /** Oldest first. */
  readonly #requests = new Map<string, Early<D>>()

  constructor(keepMs: number) {
    this.#keepMs = keepMs
  }

  get count(): number {
    return this.#requests.size
  }

  /** Buffers a request. Requests with records are not kept, because the code that received them owns their memory. */
  keep(nowMs: number, key: string, message: ReplicaMessage<D>): void {
    for (const [old, { untilMs }] of this.#requests) {
      if (untilMs > nowMs && this.#requests.size < REQUESTS_MAX) break
      this.#requests.delete(old)
    }
    if (message._tag !== "Frame" || message.batches.length > 0) return
    this.#requests.delete(key)
    this.#requests.set(key, { request: message, untilMs: nowMs + this.#keepMs })
  }

  take(nowMs: number, key: string): AppendRequest<D> | undefined {
    if (this.#requests.size === 0) return undefined
    const early = this.#requests.get(key)
    this.#requests.delete(key)
    return early !== undefined && early.untilMs > nowMs ? early.request : undefined
  }
}
