/**
 * A buffer for append requests that arrive before this node has created the replica, because the leader of a new
 * partition applied the metadata first. The leader's first request is a probe without records, so it is cheap to keep.
 * Waiting for the leader to retry would delay the partition's first `acks=all` response by half a second.
 *
 * The buffer keeps the latest request per partition, for as long as the leader would wait for a response. The replica's
 * state machine rejects a request that is stale or meant for an earlier assignment. The buffer is bounded; if a request
 * is dropped, the leader retries.
 */
import type { Frame, ReplicaMessage } from "../replication/Frame.ts"

const FRAMES_MAX = 16_384

interface Early<D> {
  readonly frame: Frame<D>
  readonly untilMs: number
}

export class EarlyFrames<D> {
  readonly #keepMs: number
  /** Oldest first. */
  readonly #frames = new Map<string, Early<D>>()

  constructor(keepMs: number) {
    this.#keepMs = keepMs
  }

  get count(): number {
    return this.#frames.size
  }

  /** Buffers a request. Requests with records are not kept, because their memory belongs to the receive path. */
  keep(nowMs: number, key: string, message: ReplicaMessage<D>): void {
    for (const [old, { untilMs }] of this.#frames) {
      if (untilMs > nowMs && this.#frames.size < FRAMES_MAX) break
      this.#frames.delete(old)
    }
    if (message._tag !== "Frame" || message.batches.length > 0) return
    this.#frames.delete(key)
    this.#frames.set(key, { frame: message, untilMs: nowMs + this.#keepMs })
  }

  take(nowMs: number, key: string): Frame<D> | undefined {
    if (this.#frames.size === 0) return undefined
    const early = this.#frames.get(key)
    this.#frames.delete(key)
    return early !== undefined && early.untilMs > nowMs ? early.frame : undefined
  }
}
