/**
 * The leader of one partition in one epoch. It appends records, sends them to the other replicas, counts
 * acknowledgements, advances the high watermark, and reports the state of its replica set to the controller. Counted
 * replicas are those that count toward the quorum. Learners are new replicas that only receive the log.
 *
 * This class never decides which replica leads. `Replica` creates it when an epoch starts and drops it when the epoch
 * ends, so nothing learned in one epoch counts in another (rule 1).
 */

import { assert } from "../base/Assert.ts"
import type { Acknowledgement, AppendRequest, Batch, Mismatch, NotYet, ReplicaId } from "./AppendRequest.ts"
import { type Assignment, sameReplica } from "./Assignment.ts"
import {
  committedBy,
  type Held,
  heldBy,
  heldJointly,
  majorityOf,
  NOT_HELD,
  nthLargest,
  quorumOf
} from "./CommitQuorum.ts"
import { nextProbePosition } from "./Divergence.ts"
import { FollowerProgress } from "./FollowerProgress.ts"
import { InSyncSet } from "./InSync.ts"
import { LeadershipTransfer } from "./LeadershipTransfer.ts"
import { comparePositions, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import type { OwnEntry } from "./PeerChannel.ts"
import { promptCount, propose, type ReadAppended } from "./Proposing.ts"
import { QuorumWatch } from "./QuorumWatch.ts"
import type { ReplicaContext } from "./ReplicaContext.ts"
import { buildRequest, planRequest } from "./Requesting.ts"
import type { SendPlan } from "./SendPlan.ts"
import { lacksTierEnd } from "./TierEnd.ts"

export class Leader<D> {
  readonly epoch: number
  /** The offset at which this epoch starts. */
  readonly epochStartOffset: number
  readonly #context: ReplicaContext<D>
  /** The other replicas in assignment order: counted replicas, then learners. */
  #followers: ReadonlyArray<FollowerProgress> = []
  /** One entry per counted replica. The leader's own entry is undefined. */
  #counted: ReadonlyArray<FollowerProgress | undefined> = []
  /** A scratch array for quorum calculations. */
  readonly #offsets: Array<number> = []
  #assignment: Assignment
  #epochCommitted: boolean
  /**
   * The log end offset when the current version of the replica set (`configVersion`) was applied. The version is
   * confirmed once a majority of that set reaches this offset (rule 17).
   */
  #confirmTarget: number
  #confirmed = false
  /** The highest log start offset reported by a follower, which reflects deletions by earlier leaders. */
  #reportedStart = 0
  /** The last offset emitted in a `LogStart` event. */
  #heldStart = -1
  readonly #inSync: InSyncSet<D>
  readonly #watch: QuorumWatch<D>
  readonly #transfer: LeadershipTransfer<D>

  /** The caller has checked that this replica may lead (rules 9 and 19). */
  constructor(nowMs: number, context: ReplicaContext<D>, assignment: Assignment) {
    const { log } = context
    const { epoch, tierEnd } = assignment
    this.#context = context
    this.epoch = epoch
    this.#assignment = assignment
    const restarts = tierEnd !== undefined && lacksTierEnd(log.watermarks, log.markers, tierEnd, assignment.unclean)
    const before = restarts ? { epoch, offset: tierEnd.offset } : log.end
    this.epochStartOffset = epoch === 0 ? 0 : before.offset
    if (log.promised < epoch) log.promise(epoch, false)
    // CreateTopic is the election for epoch 0. Every log starts with that epoch, so its start record need not be
    // replicated.
    assert(
      epoch === 0 ? log.end.epoch === 0 : log.end.epoch < epoch,
      "a leader must start an epoch that is not in its log yet"
    )
    // Rule 42: no follower has this position, so all of them reset too, and agree on the producer state.
    // In epoch 0, the log is new and has inherited its tier, so nothing is lost.
    if (restarts) log.reset(before, true, epoch > 0, undefined)
    else if (epoch > 0) log.appendEpochStart({ epoch, offset: before.offset, unclean: assignment.unclean })
    this.#epochCommitted = epoch === 0
    this.#confirmTarget = log.end.offset
    this.#inSync = new InSyncSet(nowMs, context, epoch, epoch === 0 || assignment.isr !== undefined)
    this.#watch = new QuorumWatch(context, epoch)
    this.#transfer = new LeadershipTransfer(context, epoch)
    context.event({ _tag: "Leads", epoch })
    if (this.#epochCommitted) context.event({ _tag: "EpochCommitted", epoch })
    this.#setFollowers(nowMs, before, assignment.isr ?? (epoch === 0 ? allOf(assignment) : []), 0)
    const delayMs = epoch === 0 ? context.options.firstProbeDelayMs : 0
    // Round the time, so that the topics that are created in a row share their messages.
    if (delayMs > 0) for (const follower of this.#followers) follower.firstProbeMs = nowMs - (nowMs % delayMs) + delayMs
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  get epochCommitted(): boolean {
    return this.#epochCommitted
  }
  get paused(): boolean {
    return this.#transfer.paused
  }
  get confirmed(): boolean {
    return this.#confirmed
  }
  get quorum(): number {
    return quorumOf(this.#assignment.counted.length, this.#assignment.minInSync)
  }
  get heldStart(): number {
    return this.#heldStart
  }
  /** See `AppendRequest.heldByAll`. It decreases when a replica is added. */
  get heldByAll(): number {
    let offset = this.#context.log.watermarks.highWatermark
    for (const follower of this.#followers) offset = Math.min(offset, Math.max(0, this.#offsetOf(follower)))
    return offset
  }
  get isr(): ReadonlyArray<number> {
    return this.#inSync.members
  }
  get caughtUp(): ReadonlyArray<ReplicaId> {
    return this.#followers.filter((follower) => follower.caughtUp).map((follower) => follower.replica)
  }
  get inflightCount(): number {
    return this.#followers.reduce((sum, follower) => sum + follower.inflight.length, 0)
  }
  /**
   * Whether there are fewer counted replicas than `minInSync`, so that a commit does not meet the acks=all guarantee.
   */
  get lacksReplicas(): boolean {
    return this.#assignment.counted.length < this.#assignment.minInSync
  }

  /**
   * Returns whether fewer than `minInSync` replicas are in sync. A replica on a fenced node does not count, even if it
   * has lagged for less than `lagTimeMaxMs`.
   */
  lacksInSync(fenced: ReadonlySet<number> | undefined): boolean {
    const { isr } = this
    let available = isr.length
    if (fenced !== undefined && fenced.size > 0) {
      for (const node of isr) if (node !== this.#context.self.node && fenced.has(node)) available--
    }
    return available < this.#assignment.minInSync
  }

  /** Returns whether so many counted replicas are down or lagging that a new record could not commit (rule 38). */
  lacksMajority(fenced?: ReadonlySet<number>): boolean {
    let available = this.#counted.length
    for (const follower of this.#counted) {
      if (follower === undefined) continue
      if (follower.hasExited || follower.lags || fenced?.has(follower.replica.node) === true) available--
    }
    return available < majorityOf(this.#counted.length)
  }

  /**
   * Returns the follower on `node`. After a disk replacement, a node may be listed twice until its old replica is
   * removed (rule 18). The newer directory comes later in the assignment, and is the only one that can respond.
   */
  progress(node: number): FollowerProgress | undefined {
    for (let i = this.#followers.length - 1; i >= 0; i--) {
      if (this.#followers[i]!.replica.node === node) return this.#followers[i]
    }
    return undefined
  }

  /**
   * Applies a new replica set, config version or `minInSync` within the same epoch, and recomputes the high watermark
   * immediately (rule 6).
   */
  assign(nowMs: number, assignment: Assignment): void {
    assert(assignment.epoch === this.epoch, "a leader must lead in one epoch only")
    if (assignment.configVersion > this.#assignment.configVersion) {
      this.#confirmed = false
      this.#confirmTarget = this.#context.log.end.offset
    }
    const versions = assignment.configVersion - this.#assignment.configVersion
    this.#assignment = assignment
    this.#setFollowers(nowMs, this.#context.log.end, [], versions)
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  /** Reserves `count` offsets at the log end. Returns the write's sequence number. */
  append(nowMs: number, count: number, read: ReadAppended<D> | undefined): number {
    const { log } = this.#context
    assert(log.promised === this.epoch, "an append must be made in an epoch at or above the promise (rule 9)")
    assert(!this.paused, "an append must not be made while appends are paused")
    const before = log.end.offset
    for (const follower of this.#followers) {
      if (this.#offsetOf(follower) >= before) follower.lastCaughtUpMs = nowMs
      if (follower.mode === "replicate" && follower.next.offset >= before) follower.lastSentAllMs = nowMs
    }
    const sequence = log.appendOwn(count)
    this.#watch.uncommitted(nowMs)
    this.#replicate(nowMs, before, read)
    return sequence
  }

  /** Passes a new batch to the followers. It may wait for a spare follower only if the others can commit it at once. */
  #replicate(nowMs: number, baseOffset: number, read: ReadAppended<D> | undefined): void {
    const { heldByAll } = this
    const context = this.#context
    for (const follower of this.#followers)
      if (!propose(nowMs, context, follower, baseOffset, heldByAll, read)) this.#wake(nowMs, follower)
    if (this.#hasPromptQuorum(nowMs)) return
    for (const { replica, sendable, next } of this.#followers) {
      const sender = context.senderTo(replica.node)
      sender?.inbox.needed()
      // A follower that waits for its turn to catch up now blocks a commit, so its replicator must look again.
      if (sender !== undefined && sendable && next.offset < context.log.watermarks.highWatermark)
        context.event({ _tag: "Sendable", peer: replica.node })
    }
  }

  /** Returns whether a transfer or a commit would wait for `node`, which is spare or behind. */
  needs(nowMs: number, node: number): boolean {
    const { end, watermarks } = this.#context.log
    return this.#transfer.target === node || (watermarks.highWatermark < end.offset && !this.#hasPromptQuorum(nowMs))
  }

  #hasPromptQuorum(nowMs: number): boolean {
    return (
      this.#assignment.pending === undefined && 1 + promptCount(nowMs, this.#context, this.#followers) >= this.quorum
    )
  }

  /** Notifies the followers that the log start offset has advanced. */
  onLogStartAdvanced(nowMs: number): void {
    this.#wakeAll(nowMs)
  }

  /** Handles newly durable local writes. The leader counts toward the quorum with its durable position. */
  durable(nowMs: number): void {
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  acknowledge(nowMs: number, message: Acknowledgement): void {
    const follower = this.#respondingFollower(nowMs, message.from, message)
    if (follower === undefined) return
    const { verified } = message
    follower.logStartHeld = message.logStartOffset
    this.#reportedStart = Math.max(this.#reportedStart, message.logStartOffset)
    this.#count(nowMs, follower, verified, message.highWatermark)
  }

  /** Counts an entry like an acknowledgement of its end, in its epoch and session (rule 41). */
  acknowledgeEntry(nowMs: number, from: ReplicaId, entry: OwnEntry<D>): void {
    const follower = this.#respondingFollower(nowMs, from, entry)
    if (follower !== undefined) this.#count(nowMs, follower, entry.end, entry.highWatermark)
  }

  #count(nowMs: number, follower: FollowerProgress, verified: OffsetAndEpoch, highWatermark: number): void {
    const { log, options } = this.#context
    assert(
      verified.offset <= log.watermarks.logStartOffset || log.contains(verified),
      "a position verified against this leader must be in its log"
    )
    follower.acknowledged(nowMs, verified, highWatermark, options)
    follower.updateCaughtUp(nowMs, this.#offsetOf(follower) !== NOT_HELD, log.end.offset, this.#context.options)
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  mismatch(nowMs: number, message: Mismatch): void {
    const follower = this.#respondingFollower(nowMs, message.from, message)
    if (follower === undefined) return
    if (follower.match !== undefined && comparePositions(message.previous, follower.match) <= 0) {
      // Ignore a response to an earlier request. The position has been verified since.
      if (follower.mode !== "probe" || comparePositions(message.previous, follower.next) !== 0) return
      // Discard the match position, because the follower no longer has it. This happens if the replica was removed and
      // added again with an empty log, and learned of that before this leader did.
      follower.forgetMatch()
    }
    if (follower.mode === "replicate") follower.onMismatch(nowMs, this.#context.options)
    else if (comparePositions(message.previous, follower.next) !== 0) return
    else if (follower.match !== undefined) follower.probeAgain()
    else {
      const { log } = this.#context
      const next = nextProbePosition(log.markers, log.start, log.end.offset, message.hint)
      follower.probeFrom(comparePositions(next, follower.next) < 0 ? next : log.start)
    }
    this.#wake(nowMs, follower)
  }

  notYet(nowMs: number, message: NotYet): void {
    const follower = this.#respondingFollower(nowMs, message.from, message)
    if (follower === undefined) return
    follower.pause(nowMs + this.#context.options.retryMs)
  }

  disconnected(nowMs: number, node: number): void {
    const follower = this.progress(node)
    if (follower === undefined) return
    follower.lastSentAllMs = Number.NEGATIVE_INFINITY
    follower.probeAgain()
    this.#wake(nowMs, follower)
  }

  onNodeExited(nowMs: number, node: number): void {
    const follower = this.progress(node)
    if (follower === undefined) return
    follower.hasExited = true
    this.disconnected(nowMs, node)
    if (this.lacksMajority()) this.#watch.uncommitted(nowMs)
  }

  onNodeRecovered(nowMs: number, node: number): void {
    const follower = this.progress(node)
    if (follower === undefined) return
    follower.hasExited = false
    follower.probeSent()
    this.#wake(nowMs, follower)
    this.#inSync.onNodeRecovered(nowMs, this.#assignment, this.#followers, follower)
  }

  /** Returns whether the replica is one of this leader's followers. Rejections from any other replica are ignored. */
  hasFollower(replica: ReplicaId): boolean {
    return this.#followerOf(replica) !== undefined
  }

  planSend(nowMs: number, node: number, tailStartOffset: number): SendPlan | undefined {
    const follower = this.progress(node)
    if (follower === undefined) return undefined
    return planRequest(nowMs, this.#context, follower, tailStartOffset)
  }

  /** Builds the request for a plan. Returns undefined if the plan is out of date. */
  confirmSend(
    nowMs: number,
    plan: SendPlan,
    endOffset: number,
    bytes: number,
    batches: ReadonlyArray<Batch<D>>,
    startState: Uint8Array | undefined
  ): AppendRequest<D> | undefined {
    const follower = this.progress(plan.node)
    if (follower === undefined || plan.epoch !== this.epoch) return undefined
    const { heldByAll } = this
    const request = buildRequest(nowMs, this.#context, follower, plan, {
      endOffset,
      bytes,
      batches,
      startState,
      heldByAll
    })
    if (request !== undefined && comparePositions(request.end, plan.previous) > 0) this.#wake(nowMs, follower)
    return request
  }

  transfer(nowMs: number, target: number): void {
    this.#context.senderTo(target)?.inbox.needed()
    const follower = this.progress(target)
    if (follower?.firstProbeMs !== undefined) {
      follower.firstProbeMs = undefined
      this.#wake(nowMs, follower)
    }
    this.#transfer.start(nowMs, target)
    this.#checkTransfer()
  }

  tick(nowMs: number): void {
    for (const follower of this.#followers) {
      if (nowMs >= (follower.firstProbeMs ?? nowMs)) follower.firstProbeMs = undefined
      if (nowMs >= follower.retryAtMs) this.#onTimeout(nowMs, follower)
      this.#wake(nowMs, follower)
    }
    this.#inSync.tick(nowMs, this.#assignment, this.#followers, this.#context.log.end.offset)
    this.#watch.tick(nowMs, this.#assignment, this.#followers)
    this.#transfer.tick(nowMs)
  }

  /** A request that waits behind others for a peer that makes progress is not overdue (rule 43). */
  #onTimeout(nowMs: number, follower: FollowerProgress): void {
    const sender = this.#context.senderTo(follower.replica.node)
    if (follower.paused || sender?.isWorkingToward(nowMs, follower.awaitedSinceMs) !== true) follower.retry()
    else follower.retryAtMs = nowMs + this.#context.options.retryMs
  }

  nextDeadline(): number {
    let deadline = Math.min(
      this.#inSync.deadline(this.#assignment, this.#followers, this.#context.log.end.offset),
      this.#watch.deadline(this.#assignment, this.#followers),
      this.#transfer.deadline
    )
    const { log, options } = this.#context
    for (const follower of this.#followers) {
      deadline = Math.min(deadline, follower.retryAtMs, follower.firstProbeMs ?? deadline)
      if (!follower.sendable) deadline = Math.min(deadline, follower.watermarksDueMs(log.watermarks, options))
    }
    return deadline
  }

  /**
   * Records a response and returns its follower. A response counts only if it is for this epoch and from the assigned
   * directory (rule 1).
   */
  #respondingFollower(
    nowMs: number,
    from: ReplicaId,
    message: Pick<Acknowledgement, "epoch" | "session">
  ): FollowerProgress | undefined {
    if (message.epoch !== this.epoch) return undefined
    const follower = this.#followerOf(from)
    // A response with an earlier session comes from an earlier assignment of the replica, whose log is gone.
    if (follower === undefined || message.session !== follower.session) return undefined
    follower.onResponse(nowMs)
    return follower
  }

  #followerOf(replica: ReplicaId): FollowerProgress | undefined {
    return this.#followers.find((follower) => sameReplica(follower.replica, replica))
  }

  /** Returns how much of the log a follower holds, or `NOT_HELD` if it lacks this epoch's start record (rule 1). */
  readonly #offsetOf = (follower: FollowerProgress): number => {
    const { match } = follower
    return match !== undefined && match.epoch === this.epoch ? match.offset : NOT_HELD
  }

  #heldOffsets(): Held {
    const { durablePosition } = this.#context.log.writes
    const own = durablePosition.epoch === this.epoch ? durablePosition.offset : NOT_HELD
    for (let i = 0; i < this.#counted.length; i++) {
      const follower = this.#counted[i]
      this.#offsets[i] = follower === undefined ? own : this.#offsetOf(follower)
    }
    const held = heldBy(this.#offsets, this.#assignment.minInSync)
    const { pending } = this.#assignment
    if (pending === undefined) return held
    const next = this.#followers.filter(({ counted, replica }) => counted !== (replica.node === pending))
    return heldJointly(held, [...next.map(this.#offsetOf), ...(pending === this.#context.self.node ? [] : [own])])
  }

  /** Updates all state that depends on the replicas' positions. The high watermark never decreases (rule 6). */
  #advance(nowMs: number): void {
    const { log } = this.#context
    const held = this.#heldOffsets()
    const committed = committedBy(held, this.epochStartOffset)
    if (log.committed(committed)) {
      this.#context.event({ _tag: "HighWatermark", offset: log.watermarks.highWatermark })
    }
    this.#syncLogStart()
    if (!this.#epochCommitted && held.byMajority !== NOT_HELD) {
      this.#epochCommitted = true
      assert(
        log.watermarks.highWatermark >= this.epochStartOffset,
        "everything before an epoch must be committed with its epoch start record"
      )
      this.#context.event({ _tag: "EpochCommitted", epoch: this.epoch })
    }
    this.#confirm(held)
    // Keep watching for a lost quorum while the config version is unconfirmed, even if an earlier replica set committed
    // the whole log. Confirming needs a quorum just as a record does.
    const isAllCommitted = this.#confirmed && log.watermarks.highWatermark === log.end.offset
    // A leader that rejects all appends has nothing to commit, but another replica may be able to do better (rule 15).
    if (isAllCommitted && !this.lacksMajority()) this.#watch.allCommitted()
    else this.#watch.uncommitted(nowMs)
    this.#watch.heard(nowMs, this.#assignment, this.#followers)
    this.#inSync.update(nowMs, this.#assignment, this.#followers, this.#offsetOf)
    this.#reportCaughtUpLearners(nowMs)
    this.#checkTransfer()
  }

  /**
   * Adopts the followers' log start offset, up to the high watermark, so that records deleted on a majority stay
   * deleted. By the time this epoch's start record is committed, a majority has reported its log start.
   */
  #syncLogStart(): void {
    const { log } = this.#context
    // Nothing to do: a majority has this log start, and no follower has reported a higher one.
    if (this.#heldStart === log.watermarks.logStartOffset && this.#reportedStart <= this.#heldStart) return
    log.startAt(Math.min(this.#reportedStart, log.watermarks.highWatermark))
    for (let i = 0; i < this.#counted.length; i++) {
      this.#offsets[i] = this.#counted[i]?.logStartHeld ?? log.durableStart
    }
    const held = nthLargest(this.#offsets, majorityOf(this.#offsets.length))
    if (held <= this.#heldStart) return
    this.#heldStart = held
    if (held > 0) this.#context.event({ _tag: "LogStart", offset: held })
  }

  /**
   * Confirms the config version once a majority of *this* version's replicas has the epoch start record and everything
   * that the log held when the version was applied (rule 17). A majority is enough because elections need only a
   * majority. Requiring the full commit quorum would mean that a set smaller than `minInSync` could never be repaired.
   */
  #confirm(held: Held): void {
    if (this.#confirmed || !this.#epochCommitted || held.byMajority < this.#confirmTarget) return
    this.#confirmed = true
    const { configVersion } = this.#assignment
    this.#context.event({ _tag: "Confirmed", epoch: this.epoch, configVersion })
  }

  #reportCaughtUpLearners(nowMs: number): void {
    const end = this.#context.log.end.offset
    const { options } = this.#context
    for (const follower of this.#followers) {
      if (follower.counted) continue
      const offset = this.#offsetOf(follower)
      // Also accept a short lag in time, because under load a learner always lags by the data in flight.
      const isClose = end - offset <= options.caughtUpOffsets || follower.keepsUp(nowMs, options)
      const isCaughtUp = offset >= follower.sessionStartOffset && isClose
      if (isCaughtUp && !follower.caughtUp) {
        const { configVersion } = this.#assignment
        this.#context.event({ _tag: "CaughtUp", epoch: this.epoch, configVersion, replica: follower.replica })
      }
      follower.caughtUp = isCaughtUp
    }
  }

  #checkTransfer(): void {
    const { target } = this.#transfer
    if (target === undefined) return
    const follower = this.progress(target)
    if (follower === undefined || !follower.counted) this.#transfer.abort()
    else if (this.#offsetOf(follower) === this.#context.log.end.offset) this.#transfer.onTargetCaughtUp()
  }

  #setFollowers(nowMs: number, next: OffsetAndEpoch, inSync: ReadonlyArray<number>, versions: number): void {
    const { self } = this.#context
    const { counted, learners, configVersion } = this.#assignment
    assert(
      counted.some((replica) => sameReplica(replica, self)),
      "a leader must be counted"
    )
    const known = this.#followers
    this.#inSync.onAssignment()
    const replicas = [
      ...counted.map((replica) => [replica, true] as const),
      ...learners.map((replica) => [replica, false] as const)
    ]
    this.#followers = replicas
      .filter(([replica]) => !sameReplica(replica, self))
      .map(([replica, isCounted]) => {
        const old = known.find((follower) => sameReplica(follower.replica, replica))
        const follower =
          old !== undefined && isSameSession(old, isCounted, versions)
            ? old
            : new FollowerProgress(
                replica,
                configVersion,
                isCounted,
                next,
                isCounted && inSync.includes(replica.node),
                nowMs
              )
        // Reset this so that it is reported again, because the controller needs a report for each (epoch,
        // configVersion).
        follower.caughtUp = false
        follower.counted = isCounted
        return follower
      })
    this.#counted = counted.map((replica) => {
      const follower = this.#followerOf(replica)
      assert(
        sameReplica(replica, self) || follower?.counted === true,
        "every counted replica must have a progress entry"
      )
      return follower
    })
    this.#offsets.length = counted.length
  }

  #wakeAll(nowMs: number): void {
    for (const follower of this.#followers) this.#wake(nowMs, follower)
  }

  #wake(nowMs: number, follower: FollowerProgress): void {
    const { log, options } = this.#context
    if (follower.sendable || !follower.hasWork(nowMs, log.end, log.watermarks, options)) return
    if (propose(nowMs, this.#context, follower, log.end.offset, this.heldByAll, undefined)) return
    follower.sendable = true
    this.#context.event({ _tag: "Sendable", peer: follower.replica.node })
  }
}

const allOf = ({ counted }: Assignment): ReadonlyArray<number> => counted.map(({ node }) => node)

/**
 * Returns whether it is certain that a follower was not removed and added again within the last `versions` config
 * versions. Each removal of a counted replica, each addition and each promotion takes its own version, so a single
 * version cannot contain two such changes.
 */
const isSameSession = (follower: FollowerProgress, isCounted: boolean, versions: number): boolean =>
  versions === 0 ? follower.counted === isCounted : versions === 1 && isCounted
