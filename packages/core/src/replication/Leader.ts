/**
 * The leader of one partition in one epoch: appends, sends to followers and learners, counts their answers, moves the high
 * watermark, and tells the controller about the sets.
 *
 * It never decides who leads. Owned by `Replica`, made when an epoch begins and dropped when it ends: nothing that was learned
 * in one epoch counts in another (rule 1).
 */
import { assert } from "../base/Assert.ts"
import type { Assignment } from "./Assignment.ts"
import {
  committedBy,
  greatest,
  type Held,
  heldBy,
  heldJointly,
  majorityOf,
  NOT_HELD,
  quorumOf
} from "./CommitQuorum.ts"
import { largestHeld } from "./Divergence.ts"
import { FollowerProgress } from "./FollowerProgress.ts"
import type { Acknowledgement, Batch, Frame, Mismatch, NotYet, ReplicaId } from "./Frame.ts"
import { HandOver } from "./HandOver.ts"
import { InSyncSet } from "./InSync.ts"
import { comparePoints, type Point } from "./Point.ts"
import { QuorumWatch } from "./QuorumWatch.ts"
import { type Seat, sameReplica } from "./Seat.ts"
import type { SendPlan } from "./SendPlan.ts"

export class Leader<D> {
  readonly epoch: number
  /** Where this epoch begins in the log. */
  readonly markerOffset: number
  readonly #seat: Seat<D>
  /** In the order of the assignment: counted ones, then learners. Its own replica is not among them. */
  #followers: ReadonlyArray<FollowerProgress> = []
  /** One entry a counted replica; undefined: its own. */
  #counted: ReadonlyArray<FollowerProgress | undefined> = []
  /** Used again for each look at them. */
  readonly #offsets: Array<number> = []
  #assignment: Assignment
  #epochCommitted: boolean
  /** Log end when `#assignment.configVersion` was applied: what a majority of that version must hold (rule 17). */
  #confirmTarget: number
  #confirmed = false
  /** The greatest log start that a follower has told of: what an earlier leader deleted. */
  #startHeard = 0
  /** Told as `LogStart`. */
  #heldStart = -1
  readonly #inSync: InSyncSet<D>
  readonly #watch: QuorumWatch<D>
  readonly #handOver: HandOver<D>

  /** The replica has checked that it may lead (rules 9 and 19). */
  constructor(nowMs: number, seat: Seat<D>, assignment: Assignment) {
    const { log } = seat
    const { epoch } = assignment
    this.#seat = seat
    this.epoch = epoch
    this.#assignment = assignment
    const before = log.end
    this.markerOffset = epoch === 0 ? 0 : before.offset
    if (log.promised < epoch) log.promise(epoch, false)
    // Epoch 0 is the election of CreateTopic: its marker is the beginning of every log and needs no round.
    assert(
      epoch === 0 ? before.epoch === 0 : before.epoch < epoch,
      "a leader must begin an epoch that its log does not hold"
    )
    if (epoch > 0) log.appendMarker({ epoch, offset: before.offset, unclean: assignment.unclean })
    this.#epochCommitted = epoch === 0
    this.#confirmTarget = log.end.offset
    this.#inSync = new InSyncSet(nowMs, seat, epoch, epoch === 0 || assignment.isr !== undefined)
    this.#watch = new QuorumWatch(seat, epoch)
    this.#handOver = new HandOver(seat, epoch)
    seat.event({ _tag: "Leads", epoch })
    if (this.#epochCommitted) seat.event({ _tag: "EpochCommitted", epoch })
    this.#setFollowers(nowMs, before, assignment.isr ?? (epoch === 0 ? allOf(assignment) : []), 0)
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  get epochCommitted(): boolean {
    return this.#epochCommitted
  }
  get parked(): boolean {
    return this.#handOver.parked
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
  /** See `Frame.heldByAll`. It falls when a replica is added. */
  get heldByAll(): number {
    let offset = this.#seat.log.watermarks.highWatermark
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
  /** Fewer replicas are counted than `minInSync` asks for: what commits is not what acks=all promises. */
  get lacksReplicas(): boolean {
    return this.#assignment.counted.length < this.#assignment.minInSync
  }

  /** One on a fenced node is not in sync, though it has not been behind for `lagTimeMaxMs` yet. */
  lacksInSync(fenced: ReadonlySet<number> | undefined): boolean {
    const { isr } = this
    let there = isr.length
    if (fenced !== undefined && fenced.size > 0) {
      for (const node of isr) if (node !== this.#seat.self.node && fenced.has(node)) there--
    }
    return there < this.#assignment.minInSync
  }

  /**
   * Whom frames to `node` are for. A node whose disk was replaced may stand here twice until the old replica is removed (rule 18):
   * the newer directory comes later in the assignment, and the old one is not there to answer.
   */
  progress(node: number): FollowerProgress | undefined {
    for (let i = this.#followers.length - 1; i >= 0; i--) {
      if (this.#followers[i]!.replica.node === node) return this.#followers[i]
    }
    return undefined
  }

  /** The same epoch, another set, another version or another `minInSync`: recomputed at once (rule 6). */
  assign(nowMs: number, assignment: Assignment): void {
    assert(assignment.epoch === this.epoch, "a leader must lead in one epoch only")
    if (assignment.configVersion > this.#assignment.configVersion) {
      this.#confirmed = false
      this.#confirmTarget = this.#seat.log.end.offset
    }
    const versions = assignment.configVersion - this.#assignment.configVersion
    this.#assignment = assignment
    this.#setFollowers(nowMs, this.#seat.log.end, [], versions)
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  /** Takes `count` offsets at the log end. Returns the write's sequence. */
  append(nowMs: number, count: number): number {
    const { log } = this.#seat
    assert(log.promised === this.epoch, "an append must be made in an epoch at or above the promise (rule 9)")
    assert(!this.parked, "an append must not be made while appends are parked")
    const before = log.end.offset
    for (const follower of this.#followers) if (this.#offsetOf(follower) >= before) follower.lastCaughtUpMs = nowMs
    const sequence = log.appendOwn(count)
    this.#watch.uncommitted(nowMs)
    this.#wakeAll(nowMs)
    return sequence
  }

  /** Records at the beginning are gone: everybody is told. */
  started(nowMs: number): void {
    this.#wakeAll(nowMs)
  }

  /** More of the own log became durable: the leader's own match is its durable position. */
  durable(nowMs: number): void {
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  acknowledge(nowMs: number, message: Acknowledgement): void {
    const follower = this.#answering(nowMs, message)
    if (follower === undefined) return
    const { log } = this.#seat
    const { verified } = message
    assert(
      verified.offset <= log.watermarks.logStartOffset || log.contains(verified),
      "what was verified against this leader must be in its log"
    )
    follower.acknowledged(nowMs, message, this.#seat.options)
    this.#startHeard = Math.max(this.#startHeard, message.logStartOffset)
    follower.heard(nowMs, this.#offsetOf(follower) !== NOT_HELD, log.end.offset)
    this.#advance(nowMs)
    this.#wakeAll(nowMs)
  }

  mismatch(nowMs: number, message: Mismatch): void {
    const follower = this.#answering(nowMs, message)
    if (follower === undefined) return
    if (follower.match !== undefined && comparePoints(message.previous, follower.match) <= 0) {
      // An answer to an earlier question: since then the place was verified.
      if (follower.mode !== "probe" || comparePoints(message.previous, follower.next) !== 0) return
      // It was removed, dropped its log, was added again, and knows so before this leader does: its match is gone.
      follower.forgetMatch()
    }
    if (follower.mode === "replicate") follower.refused(nowMs, this.#seat.options)
    else if (comparePoints(message.previous, follower.next) === 0) {
      const { log } = this.#seat
      const next = largestHeld(log.markers, log.start, log.end.offset, message.hint)
      follower.probeFrom(comparePoints(next, follower.next) < 0 ? next : log.start)
    } else return
    this.#wake(nowMs, follower)
  }

  notYet(nowMs: number, message: NotYet): void {
    const follower = this.#answering(nowMs, message)
    if (follower === undefined) return
    follower.pause(nowMs + this.#seat.options.retryMs)
  }

  disconnected(nowMs: number, node: number): void {
    const follower = this.progress(node)
    if (follower === undefined) return
    follower.probeAgain()
    this.#wake(nowMs, follower)
  }

  returned(nowMs: number, node: number): void {
    const follower = this.progress(node)
    if (follower !== undefined) this.#inSync.returned(nowMs, this.#assignment, this.#followers, follower)
  }

  /** A refusal counts from those only whom this leader sends to. */
  knows(replica: ReplicaId): boolean {
    return this.#followerOf(replica) !== undefined
  }

  planSend(nowMs: number, node: number, tailStartOffset: number): SendPlan | undefined {
    const follower = this.progress(node)
    if (follower === undefined) return undefined
    const { log, options } = this.#seat
    follower.sendable = false
    if (!follower.hasWork(nowMs, log.end, log.watermarks, options)) return undefined
    const previous = this.#sendableFrom(follower.next)
    const from = previous.offset
    const records = follower.mode === "replicate" && comparePoints(previous, follower.next) === 0
    const end = log.end.offset
    const bulk = records && from < Math.min(tailStartOffset, end)
    const limit = !records ? from : bulk ? Math.min(tailStartOffset, end) : end
    return {
      node,
      epoch: this.epoch,
      previous,
      markers: log.markers.between(previous.epoch, limit),
      from,
      limit,
      maxBytes: Math.max(0, options.inflightBytesMax - follower.inflightBytes),
      atStart: from === log.watermarks.logStartOffset,
      bulk,
      watermarkOnly: limit === from
    }
  }

  /** Undefined: the plan is older than what has happened since. */
  confirmSend(
    nowMs: number,
    plan: SendPlan,
    endOffset: number,
    bytes: number,
    batches: ReadonlyArray<Batch<D>>,
    startState: Uint8Array | undefined
  ): Frame<D> | undefined {
    const follower = this.progress(plan.node)
    const { log, options, topicId, partition, self } = this.#seat
    if (follower === undefined || plan.epoch !== this.epoch) return undefined
    if (!follower.hasWork(nowMs, log.end, log.watermarks, options)) return undefined
    if (comparePoints(plan.previous, this.#sendableFrom(follower.next)) !== 0) return undefined
    assert(endOffset >= plan.from && endOffset <= plan.limit, "a frame must end inside of its plan")
    // The log start has passed the cursor: ask at the start, where a follower that is below it begins anew (rule 7).
    if (comparePoints(plan.previous, follower.next) !== 0) follower.probeFrom(plan.previous)
    const { markers: planned } = plan
    const markers = planned.length === 0 ? planned : planned.filter((marker) => marker.offset <= endOffset)
    const end: Point = { epoch: markers.at(-1)?.epoch ?? plan.previous.epoch, offset: endOffset }
    const { highWatermark, logStartOffset } = log.watermarks
    follower.sent(nowMs, end, bytes, log.watermarks, options)
    const frame: Frame<D> = {
      _tag: "Frame",
      topicId,
      partition,
      from: self,
      to: follower.replica,
      epoch: this.epoch,
      session: follower.session,
      previous: plan.previous,
      end,
      markers,
      batches,
      logStartOffset,
      logStartEpoch: log.start.epoch,
      highWatermark,
      heldByAll: this.heldByAll,
      uncleanEpoch: log.markers.uncleanEpoch,
      startState: plan.atStart ? startState : undefined,
      bulk: plan.bulk
    }
    if (comparePoints(end, plan.previous) > 0) this.#wake(nowMs, follower)
    return follower.asksForMatch(frame) ? { ...frame, acknowledged: true } : frame
  }

  handOver(nowMs: number, target: number): void {
    this.#handOver.begin(nowMs, target)
    this.#offerHandOver()
  }

  tick(nowMs: number): void {
    for (const follower of this.#followers) {
      if (nowMs >= follower.retryAtMs) follower.retry()
      this.#wake(nowMs, follower)
    }
    this.#inSync.tick(nowMs, this.#assignment, this.#followers, this.#seat.log.end.offset)
    this.#watch.tick(nowMs, this.#assignment, this.#followers)
    this.#handOver.tick(nowMs)
  }

  nextDeadline(): number {
    let deadline = Math.min(
      this.#inSync.deadline(this.#assignment, this.#followers, this.#seat.log.end.offset),
      this.#watch.deadline(this.#assignment, this.#followers),
      this.#handOver.deadline
    )
    const { log, options } = this.#seat
    for (const follower of this.#followers) {
      deadline = Math.min(deadline, follower.retryAtMs)
      if (!follower.sendable) deadline = Math.min(deadline, follower.tellAtMs(log.watermarks, options))
    }
    return deadline
  }

  /** Rule 1: an answer counts if it is of this epoch and from the directory that the assignment names. */
  #answering(nowMs: number, message: Acknowledgement | Mismatch | NotYet): FollowerProgress | undefined {
    if (message.epoch !== this.epoch) return undefined
    const follower = this.#followerOf(message.from)
    // An answer of a former session is of a former life of the replica, whose log is gone.
    if (follower === undefined || message.session !== follower.session) return undefined
    follower.answered(nowMs)
    return follower
  }

  #followerOf(replica: ReplicaId): FollowerProgress | undefined {
    return this.#followers.find((follower) => sameReplica(follower.replica, replica))
  }

  /** Rule 1: how far a follower holds the log, if it holds this epoch's marker. */
  readonly #offsetOf = (follower: FollowerProgress): number => {
    const { match } = follower
    return match !== undefined && match.epoch === this.epoch ? match.offset : NOT_HELD
  }

  #held(): Held {
    const { durablePosition } = this.#seat.log.writes
    const own = durablePosition.epoch === this.epoch ? durablePosition.offset : NOT_HELD
    for (let i = 0; i < this.#counted.length; i++) {
      const follower = this.#counted[i]
      this.#offsets[i] = follower === undefined ? own : this.#offsetOf(follower)
    }
    const held = heldBy(this.#offsets, this.#assignment.minInSync)
    const { pending } = this.#assignment
    if (pending === undefined) return held
    const next = this.#followers.filter(({ counted, replica }) => counted !== (replica.node === pending))
    return heldJointly(held, [...next.map(this.#offsetOf), ...(pending === this.#seat.self.node ? [] : [own])])
  }

  /** Moves everything that depends on who holds what. HW = max(old, new): never back (rule 6). */
  #advance(nowMs: number): void {
    const { log } = this.#seat
    const held = this.#held()
    const committed = committedBy(held, this.markerOffset)
    if (log.committed(committed)) {
      this.#seat.event({ _tag: "HighWatermark", offset: log.watermarks.highWatermark })
    }
    this.#startWithAll()
    if (!this.#epochCommitted && held.byMajority !== NOT_HELD) {
      this.#epochCommitted = true
      assert(
        log.watermarks.highWatermark >= this.markerOffset,
        "with its marker everything before an epoch must be committed"
      )
      this.#seat.event({ _tag: "EpochCommitted", epoch: this.epoch })
    }
    this.#confirm(held)
    // A version waits for its quorum like a record: what an earlier set committed may be all that there is.
    const settled = this.#confirmed && log.watermarks.highWatermark === log.end.offset
    if (settled) this.#watch.settled()
    else this.#watch.uncommitted(nowMs)
    this.#watch.heard(nowMs, this.#assignment, this.#followers)
    this.#inSync.update(nowMs, this.#assignment, this.#followers, this.#offsetOf)
    this.#offerLearners(nowMs)
    this.#offerHandOver()
  }

  /**
   * What a majority has deleted stays deleted: the majority that commits this epoch's marker has told of it before. Only what is
   * committed here can be gone.
   */
  #startWithAll(): void {
    const { log } = this.#seat
    // Nobody has told of more than is known to be held.
    if (this.#heldStart === log.watermarks.logStartOffset && this.#startHeard <= this.#heldStart) return
    log.startAt(Math.min(this.#startHeard, log.watermarks.highWatermark))
    for (let i = 0; i < this.#counted.length; i++) {
      this.#offsets[i] = this.#counted[i]?.logStartHeld ?? log.durableStart
    }
    const held = greatest(this.#offsets, majorityOf(this.#offsets.length))
    if (held <= this.#heldStart) return
    this.#heldStart = held
    if (held > 0) this.#seat.event({ _tag: "LogStart", offset: held })
  }

  /**
   * Rule 17: safe under its own quorum once a majority of *this* version holds the marker and all that the log held when the
   * version came. A majority, not Q: elections need a majority, and with Q a set below `minInSync` could never be repaired.
   */
  #confirm(held: Held): void {
    if (this.#confirmed || !this.#epochCommitted || held.byMajority < this.#confirmTarget) return
    this.#confirmed = true
    const { configVersion } = this.#assignment
    this.#seat.event({ _tag: "Confirmed", epoch: this.epoch, configVersion })
  }

  #offerLearners(nowMs: number): void {
    const end = this.#seat.log.end.offset
    const { caughtUpOffsets, caughtUpMs } = this.#seat.options
    for (const follower of this.#followers) {
      if (follower.counted) continue
      const offset = this.#offsetOf(follower)
      // Under load it is always behind by what is on the way, which says how long that takes and nothing else.
      const isClose = end - offset <= caughtUpOffsets || nowMs - follower.lastCaughtUpMs <= caughtUpMs
      const close = offset >= follower.begunAt && isClose
      if (close && !follower.caughtUp) {
        const { configVersion } = this.#assignment
        this.#seat.event({ _tag: "CaughtUp", epoch: this.epoch, configVersion, replica: follower.replica })
      }
      follower.caughtUp = close
    }
  }

  #offerHandOver(): void {
    const { target } = this.#handOver
    if (target === undefined) return
    const follower = this.progress(target)
    if (follower === undefined || !follower.counted) this.#handOver.giveUp()
    else if (this.#offsetOf(follower) === this.#seat.log.end.offset) this.#handOver.reached()
  }

  /**
   * The cursor, or the log start where the cursor's place is gone. Also where it is gone by its epoch only: which empty epochs
   * lay between there and the start is forgotten, and a follower may hold them.
   */
  #sendableFrom(next: Point): Point {
    const { log } = this.#seat
    return log.contains(next) ? next : log.start
  }

  #setFollowers(nowMs: number, next: Point, inSync: ReadonlyArray<number>, versions: number): void {
    const { self } = this.#seat
    const { counted, learners, configVersion } = this.#assignment
    assert(
      counted.some((replica) => sameReplica(replica, self)),
      "a leader must be counted"
    )
    const known = this.#followers
    this.#inSync.assigned()
    const made = [
      ...counted.map((replica) => [replica, true] as const),
      ...learners.map((replica) => [replica, false] as const)
    ]
    this.#followers = made
      .filter(([replica]) => !sameReplica(replica, self))
      .map(([replica, votes]) => {
        const old = known.find((follower) => sameReplica(follower.replica, replica))
        const follower =
          old !== undefined && isSameLife(old, votes, versions)
            ? old
            : new FollowerProgress(replica, configVersion, votes, next, votes && inSync.includes(replica.node), nowMs)
        // Reported again under each version: the controller asks for (epoch, configVersion).
        follower.caughtUp = false
        follower.counted = votes
        return follower
      })
    this.#counted = counted.map((replica) => {
      const follower = this.#followerOf(replica)
      assert(sameReplica(replica, self) || follower?.counted === true, "every counted replica must have a progress")
      return follower
    })
    this.#offsets.length = counted.length
  }

  #wakeAll(nowMs: number): void {
    for (const follower of this.#followers) this.#wake(nowMs, follower)
  }

  #wake(nowMs: number, follower: FollowerProgress): void {
    const { log, options } = this.#seat
    if (follower.sendable || !follower.hasWork(nowMs, log.end, log.watermarks, options)) return
    follower.sendable = true
    this.#seat.event({ _tag: "Sendable", peer: follower.replica.node })
  }
}

const allOf = ({ counted }: Assignment): ReadonlyArray<number> => counted.map(({ node }) => node)

/**
 * Whether a follower cannot have been removed and added again in `versions` versions. Each removal of a counted replica, each
 * addition and each promotion of a learner is a version of its own, so one version does not hide two of them.
 */
const isSameLife = (follower: FollowerProgress, votes: boolean, versions: number): boolean =>
  versions === 0 ? follower.counted === votes : versions === 1 && votes
