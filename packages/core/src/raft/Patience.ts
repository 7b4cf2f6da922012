/**
 * How long a follower waits for its silent leader, and a leader for its silent followers (rules 16, 46 and 47).
 *
 * Patience only delays campaigns, votes and stepping down, so no safety property depends on it. In particular, a lease
 * lasts for `electionTimeoutMs`, which never changes. A broken connection ends the wait for that node, and a node
 * without a leader does not wait, so patience delays neither the failover after a crash nor a cluster's start.
 */
import { SilenceTimer } from "../base/SilenceTimer.ts"
import type { RaftOptions } from "./RaftOptions.ts"

export class Patience {
  readonly #options: RaftOptions
  readonly #timers = new Map<number, SilenceTimer>()
  #timeoutMs: number

  constructor(options: RaftOptions) {
    this.#options = options
    this.#timeoutMs = options.silenceMs
  }

  /** The longest time between two inputs of a node that is running. Infinity while it waits for no node. */
  get tickMs(): number {
    return this.#timers.size === 0 ? Number.POSITIVE_INFINITY : 2 * this.#options.heartbeatMs
  }

  /** Returns until when the node counts as alive. */
  untilMs(node: number): number {
    return this.#timers.get(node)?.deadlineMs ?? Number.NEGATIVE_INFINITY
  }

  /** Records a request from the leader, or a response from a follower. */
  renew(nowMs: number, node: number): void {
    const { silenceMs, silenceMsMax } = this.#options
    if (silenceMs > 0) this.#timers.set(node, new SilenceTimer(nowMs, this.#timeoutMs, silenceMsMax))
  }

  /** See `Raft.heard`. */
  heard(heardMs: ReadonlyMap<number, number>, extensionMs: number): void {
    this.#timeoutMs = this.#options.silenceMs + extensionMs
    for (const [node, atMs] of heardMs) this.#timers.get(node)?.heard(atMs, this.#timeoutMs)
  }

  /** Takes the time since the previous input, and leaves out the part in which this node was stalled. */
  elapsed(elapsedMs: number): void {
    const stalledMs = elapsedMs - this.tickMs
    if (stalledMs > 0) for (const timer of this.#timers.values()) timer.postpone(stalledMs)
  }

  end(node: number): void {
    this.#timers.delete(node)
  }

  endAll(): void {
    this.#timers.clear()
  }
}
