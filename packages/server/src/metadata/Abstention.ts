/**
 * Keeps a node with a full or stalled disk from becoming the leader of the metadata log. It does so only by dropping
 * messages, which Raft tolerates.
 *
 * A node with a full disk can still write metadata, so it campaigns as a last resort: if all disks are full, an
 * operator needs a controller to delete a topic.
 */
import type { DiskProblem } from "@chronik-effect/core/model/Registration.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"

/**
 * How long a node with a full disk waits without a leader before it campaigns. Several election timeouts are enough for
 * a healthy voter to win, if any can.
 */
const LAST_RESORT_MS = 3_000

export class Abstention {
  readonly #problem: () => DiskProblem | undefined
  readonly #nowMs: () => number
  #leaderlessSinceMs: number | undefined

  constructor(problem: () => DiskProblem | undefined, nowMs: () => number) {
    this.#problem = problem
    this.#nowMs = nowMs
  }

  maySend({ _tag }: Message): boolean {
    if (_tag === "Append" || _tag === "AppendResponse") this.#leaderlessSinceMs = undefined
    if (_tag !== "PreVote" || this.#problem() === undefined) return true
    this.#leaderlessSinceMs ??= this.#nowMs()
    return this.#problem() === "full" && this.#nowMs() - this.#leaderlessSinceMs >= LAST_RESORT_MS
  }

  mayReceive({ _tag }: Message): boolean {
    return _tag !== "TimeoutNow" || this.#problem() === undefined
  }
}
