/**
 * A leader's in-sync set: the leader itself, and the followers that had the whole log at some time within
 * `lagTimeMaxMs` (Kafka's definition). Learners, the replicas that do not count toward the quorum yet, are never in it.
 * The set is used for clients, for the `min.insync.replicas` check before an append, and to break ties in elections.
 * The safety of a commit never depends on it.
 *
 * An epoch starts with the set from the metadata image. In epoch 0 that is all initial replicas, because the log is
 * empty. A follower that does not catch up within `lagTimeMaxMs` leaves the set.
 */
import { type Assignment, sameReplica } from "./Assignment.ts"
import type { FollowerProgress } from "./FollowerProgress.ts"
import type { ReplicaContext } from "./ReplicaContext.ts"

type Followers = ReadonlyArray<FollowerProgress>

export class InSyncSet<D> {
  readonly #context: ReplicaContext<D>
  readonly #epoch: number
  readonly #isFromImage: boolean
  /**
   * The members in assignment order. Rebuilt only when they may have changed, because every acks=all append reads them.
   */
  #members: ReadonlyArray<number> = []
  #stale = true
  #reported: ReadonlyArray<number> | undefined
  /** When to report the set even if it has not changed, because the controller's copy may predate this epoch. */
  #reportAtMs: number

  /** `isFromImage`: whether the initial set came from the image, so that it needs no report. */
  constructor(nowMs: number, context: ReplicaContext<D>, epoch: number, isFromImage: boolean) {
    this.#context = context
    this.#epoch = epoch
    this.#isFromImage = isFromImage
    this.#reportAtMs = isFromImage ? Number.POSITIVE_INFINITY : nowMs + context.options.lagTimeMaxMs
  }

  get members(): ReadonlyArray<number> {
    return this.#members
  }

  /** Handles a change of the replicas that count toward the quorum. */
  onAssignment(): void {
    this.#stale = true
  }

  /**
   * Handles a follower whose node was fenced or has restarted. It gets no grace period: if it lacks records, it must
   * catch up before it is in sync.
   */
  onNodeRecovered(nowMs: number, assignment: Assignment, followers: Followers, follower: FollowerProgress): void {
    follower.slowRounds = 0
    if (this.#leavesAt(follower, this.#context.log.end.offset) === Number.POSITIVE_INFINITY) return
    follower.inSync = false
    this.#stale = true
    this.tick(nowMs, assignment, followers, this.#context.log.end.offset)
  }

  /**
   * Adds the followers that have caught up; `tick` removes those that lag. `offsetOf` returns -1 for a follower without
   * the epoch start record.
   */
  update(
    nowMs: number,
    assignment: Assignment,
    followers: Followers,
    offsetOf: (one: FollowerProgress) => number
  ): void {
    const end = this.#context.log.end.offset
    for (const follower of followers) {
      if (!follower.counted || follower.inSync) continue
      const offset = offsetOf(follower)
      if (offset < 0) continue
      follower.inSync = offset >= end || follower.keepsUp(nowMs, this.#context.options)
      this.#stale ||= follower.inSync
    }
    this.#markLagging(nowMs, followers)
    if (!this.#stale) return
    this.#recount(assignment, followers)
    if (this.#reported === undefined && this.#isFromImage) this.#reported = this.#members
    // There is nothing to report until a follower has responded.
    if (this.#reported === undefined && this.#members.length === 1 && assignment.counted.length > 1) return
    this.#report(assignment)
  }

  tick(nowMs: number, assignment: Assignment, followers: Followers, end: number): void {
    for (const follower of followers) {
      if (nowMs < this.#leavesAt(follower, end)) continue
      follower.inSync = false
      this.#stale = true
    }
    this.#markLagging(nowMs, followers)
    if (this.#stale) this.#recount(assignment, followers)
    if (this.#reported !== undefined || nowMs >= this.#reportAtMs) this.#report(assignment)
  }

  deadline(assignment: Assignment, followers: Followers, end: number): number {
    let deadline =
      this.#reported === undefined && assignment.counted.length > 1 ? this.#reportAtMs : Number.POSITIVE_INFINITY
    for (const follower of followers) deadline = Math.min(deadline, this.#leavesAt(follower, end))
    return deadline
  }

  /**
   * Marks the followers that a commit cannot count on (rule 38). Being out of sync is not enough: after an election or
   * a restart, a healthy follower is out of sync for a round trip.
   */
  #markLagging(nowMs: number, followers: Followers): void {
    const { lagTimeMaxMs } = this.#context.options
    for (const one of followers)
      one.lags = !one.inSync && nowMs >= Math.max(one.createdMs, one.lastCaughtUpMs) + lagTimeMaxMs
  }

  #leavesAt(follower: FollowerProgress, end: number): number {
    const behind = follower.match?.epoch !== this.#epoch || follower.match.offset < end
    if (!follower.counted || !follower.inSync || !behind) return Number.POSITIVE_INFINITY
    return follower.lastCaughtUpMs + this.#context.options.lagTimeMaxMs
  }

  #recount(assignment: Assignment, followers: Followers): void {
    this.#stale = false
    this.#members = assignment.counted
      .filter((replica) => {
        const follower = followers.find((one) => sameReplica(one.replica, replica))
        return follower === undefined ? sameReplica(replica, this.#context.self) : follower.counted && follower.inSync
      })
      .map((replica) => replica.node)
  }

  #report(assignment: Assignment): void {
    const isr = this.#members
    if (isr === this.#reported || isr.join() === this.#reported?.join()) return
    this.#reported = isr
    this.#reportAtMs = Number.POSITIVE_INFINITY
    // Rule 30: a report includes the config version that it applies to.
    const { configVersion } = assignment
    this.#context.event({ _tag: "InSync", epoch: this.#epoch, configVersion, isr })
  }
}
