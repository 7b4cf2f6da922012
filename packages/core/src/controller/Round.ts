/**
 * Election timers. Elections that start in the same tick form a round with one deadline. At first, the deadline is the
 * timeout after which unresponsive replicas are asked again. Once any election in the round has a majority, the
 * deadline moves to the end of a short grace period for the remaining replicas.
 */
import { assert } from "../base/Assert.ts"
import { DeadlineHeap } from "../base/DeadlineHeap.ts"
import type { ControllerOptions } from "./ControllerOptions.ts"
import type { Round, TrackedPartition } from "./PartitionTable.ts"

export class RoundClock {
  readonly #options: ControllerOptions
  readonly #heap = new DeadlineHeap<Round>()
  /** The number of elections in their first attempt. */
  firstAttempts = 0

  constructor(options: ControllerOptions) {
    this.#options = options
  }

  /** Starts a round. `jitter`, from 0 to 1, keeps two competing rounds from timing out in lockstep. */
  start(nowMs: number, attempt: number, jitter: number): Round {
    const { electionTimeoutMs, electionTimeoutMsMax } = this.#options
    const timeoutMs = Math.min(electionTimeoutMs * 2 ** Math.min(attempt, 16), electionTimeoutMsMax)
    const endsMs = nowMs + timeoutMs * (1 + jitter / 4)
    const round: Round = {
      attempt,
      members: [],
      open: 0,
      endsMs,
      graceMs: undefined,
      graceEnded: false,
      handle: undefined
    }
    round.handle = this.#heap.add(endsMs, round)
    return round
  }

  enter(round: Round, tracked: TrackedPartition): void {
    round.members.push(tracked)
    round.open++
    if (round.attempt === 0) this.firstAttempts++
  }

  leave(round: Round): void {
    assert(round.open > 0, "cannot leave an empty round")
    round.open--
    if (round.attempt === 0) this.firstAttempts--
    if (round.open === 0 && round.handle !== undefined) this.#heap.remove(round.handle)
  }

  /** Starts the short wait for the remaining replicas when an election first has a majority. */
  startGrace(nowMs: number, round: Round): void {
    if (round.graceMs !== undefined || round.handle === undefined) return
    round.graceMs = Math.min(nowMs + this.#options.electionGraceMs, round.endsMs)
    this.#heap.move(round.handle, round.graceMs)
  }

  /**
   * Returns a round whose deadline has passed. `ended` is true if the round timed out, and false if only its grace
   * period is over.
   */
  popExpired(nowMs: number): { readonly round: Round; readonly ended: boolean } | undefined {
    const round = this.#heap.popExpired(nowMs)
    if (round === undefined) return undefined
    round.graceEnded ||= round.graceMs !== undefined
    const ended = nowMs >= round.endsMs
    round.handle = ended ? undefined : this.#heap.add(round.endsMs, round)
    return { round, ended }
  }

  clear(): void {
    this.firstAttempts = 0
    while (this.#heap.popExpired(Number.POSITIVE_INFINITY) !== undefined);
  }

  nextDeadline(): number {
    return this.#heap.nextDeadline()
  }
}
