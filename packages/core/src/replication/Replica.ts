/**
 * The state machine of one replica of one partition. The metadata makes it a leader, a follower or neither. It is pure:
 * inputs are method calls that include the time, and outputs go to the `Outbox`. The code that drives it and does its
 * I/O is called the shell.
 *
 * The replica's only part in elections is to make promises. To promise an epoch is to agree, durably, to reject all
 * lower leader epochs. `assign` then tells the replica which replica leads.
 *
 * The replica holds the epoch start records, the watermarks, its promise and, as leader, one cursor per follower. It
 * has no clock, and never stores batches, which only pass from a request to a write. It compares log positions and
 * never contents. Within one epoch, equal positions have equal content, because an epoch has one leader in one process
 * run.
 *
 * **Contract with the shell**
 * - Writes enter the write-ahead log in sequence order. `durable` reports the last write that would survive a crash.
 * - Messages in the outbox may be sent immediately. A message that depends on a write is held until the write is
 *   durable.
 * - `append` emits no write. The shell must log the batch under the returned sequence before any other input.
 * - The shell calls `assign` for each change to the partition's metadata, in order, with `mayLead` and replica ids.
 * - Events are ordered: `LeftEpoch` comes before any event of the next epoch (rule 5).
 *
 * **Index of the rules** in docs/internals/replication.md
 * | rule | module |
 * |---|---|
 * | 1 verified positions | `Follower` (`#acknowledge`), `Leader` (`#offsetOf`), `WriteSequence` (`truncate`) |
 * | 2 when to truncate | `Divergence` (`lastAgreed`), `Follower` (`#append`), `ReplicaLog` (`truncate`) |
 * | 3 a follower's high watermark | `Follower` (`#commit`), `ReplicaLog` (`committed`) |
 * | 4 epoch starts are sent at once | `Leader` (constructor), `FollowerProgress` (`hasWork`), `OffsetAndEpoch` |
 * | 5 waiting requests fail when an epoch ends | `Replica` (`#leaveRole`) |
 * | 6, 26 majority and commit quorum | `CommitQuorum`, `Leader` (`#advance`, `assign`) |
 * | 7 follower reset | `Follower` (`receive`, `#truncate`), `Requesting` (`sendableFrom`), `Divergence` |
 * | 8 probing | `FollowerProgress`, `Divergence` (`hintFor`, `nextProbePosition`), `Leader` (`mismatch`) |
 * | 9 promises bind every role | `Replica` (`promise`, `assign`, `#onAppendRequest`), `Follower`, `ReplicaLog` |
 * | 10 the position in a promise response | `ReplicaLog` (`promise`), `WriteSequence` (`durable`) |
 * | 12, 13 open or abandoned elections | `Replica` (`#reportAhead`, `#onRejection`) |
 * | 14 leadership transfer | `LeadershipTransfer` |
 * | 15 a leader without a quorum | `QuorumWatch` |
 * | 17 confirming a config version | `Leader` (`#confirm`) |
 * | 1, 18, 19 identity and restarts | `Replica` (`#roleIn`, `#onAppendRequest`), `Leader` (`#respondingFollower`) |
 * | 21 unclean elections | `EpochStart` (`lacksUnclean`), `Follower` (`#truncate`), `Watermarks` |
 * | 22 rolling back producer state | the `Truncate` write |
 * | 23 committing an epoch | `Leader` (`#advance`), `serves` |
 * | 30 reports carry (epoch, configVersion) | `Leader`, `InSync` |
 * | 39 to 41 proposals | `Proposing`, `Follower` (`continuesWith`, `stateOf`), `node/*Proposals` |
 * | 42 a leader continues its tier | `TierEnd`, `Leader` (constructor) |
 * | 43, 44 flow control | `FollowerProgress` (`probeSent`), `node/ReplicaSender`, `node/SendWindow` |
 */

import { assert, unreachable } from "../base/Assert.ts"
import type { AppendRequest, Batch, EpochStartRecord, Rejection, ReplicaId, ReplicaMessage } from "./AppendRequest.ts"
import {
  type Assignment,
  type RecoveredReplica,
  type ReplicaOptions,
  sameAssignment,
  sameReplica
} from "./Assignment.ts"
import { type EntryState, Follower } from "./Follower.ts"
import type { Backlog } from "./FollowerProgress.ts"
import { Leader } from "./Leader.ts"
import { comparePositions, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import type { Discard, ReplicaEvent, ReplicaWrite, SaveState } from "./Output.ts"
import type { OwnEntry, PeerChannel } from "./PeerChannel.ts"
import type { ProposalEntry } from "./Proposal.ts"
import type { ReadAppended } from "./Proposing.ts"
import type { ReplicaContext, ResponseBody } from "./ReplicaContext.ts"
import { ReplicaLog } from "./ReplicaLog.ts"
import type { SendPlan } from "./SendPlan.ts"
import type { Watermarks } from "./Watermarks.ts"

export interface Outbox<D> {
  /**
   * The fenced nodes. Replicas read this on append, because notifying thousands of replicas of each fence would be too
   * costly.
   */
  readonly fenced?: ReadonlySet<number>
  write(replica: Replica<D>, sequence: number, write: ReplicaWrite<D>): void
  /** Called before a follower truncates records. Committed records are truncated only after they are saved. */
  save?(replica: Replica<D>, discard: Discard, request: AppendRequest<D>): SaveState
  send(replica: Replica<D>, message: ReplicaMessage<D>): void
  /** Without this, a leader sends only append requests. */
  senderTo?(peer: number): PeerChannel<D>
  event(replica: Replica<D>, event: ReplicaEvent): void
}

export type { SendPlan } from "./SendPlan.ts"

export type AppendResult =
  | { readonly _tag: "Appended"; readonly baseOffset: number; readonly sequence: number }
  | { readonly _tag: "Refused"; readonly reason: "not-leader" | "parked" | "not-enough-replicas" | "no-majority" }

export type PromiseResult = { readonly _tag: "Pending" } | { readonly _tag: "Refused"; readonly promised: number }

export interface ProgressView {
  readonly mode: "probe" | "replicate"
  readonly match: OffsetAndEpoch | undefined
  readonly next: OffsetAndEpoch
  readonly inflightBytes: number
  /** When the follower last had the leader's whole log. Meaningful only while it lacks records. */
  readonly lastCaughtUpMs: number
  /** See `ReplicaOptions.firstProbeDelayMs`. */
  readonly awaitsFirstProbe: boolean
}

/** A held append request for an epoch or config version that is not in the local metadata yet. */
interface HeldRequest<D> {
  readonly request: AppendRequest<D>
  readonly untilMs: number
}

export class Replica<D> {
  readonly self: ReplicaId
  readonly topicId: string
  readonly partition: number
  readonly #context: ReplicaContext<D>
  readonly #log: ReplicaLog<D>
  readonly #outbox: Outbox<D>
  #assignment: Assignment | undefined
  /** At most one of `#leader` and `#follower` is set. */
  #leader: Leader<D> | undefined
  #follower: Follower<D> | undefined
  /** Holding one request is enough, because a leader sends one probe at a time until the logs match. */
  #heldRequest: HeldRequest<D> | undefined
  /** The promised epoch of a follower that rejected this leader in the current epoch, or -1. */
  #rejectedBy = -1
  #stopped = false

  constructor(
    self: ReplicaId,
    topicId: string,
    partition: number,
    recovered: RecoveredReplica,
    options: ReplicaOptions,
    outbox: Outbox<D>
  ) {
    this.self = self
    this.topicId = topicId
    this.partition = partition
    this.#outbox = outbox
    this.#log = new ReplicaLog(recovered, options.highWatermarkNoteOffsets, (sequence, write) =>
      outbox.write(this, sequence, write)
    )
    this.#context = {
      topicId,
      partition,
      self,
      options,
      log: this.#log,
      event: (event) => outbox.event(this, event),
      save: (discard, request) => outbox.save?.(this, discard, request) ?? "not-saved",
      senderTo: (peer) => outbox.senderTo?.(peer),
      respond: (to, body) => this.#respond(to, body)
    }
  }

  /**
   * The replica's role. It is "none" if there is no assignment yet, the partition is offline, or this replica is not
   * assigned to it. After a promise of a higher epoch or a rejection by a follower, it is "none" until the next epoch
   * starts.
   */
  get role(): "leader" | "follower" | "none" {
    return this.#leader !== undefined ? "leader" : this.#follower !== undefined ? "follower" : "none"
  }
  /** The epoch of the latest assignment, or -1 before the first. */
  get epoch(): number {
    return this.#assignment?.epoch ?? -1
  }
  /** The promised epoch. It is binding as soon as it is enqueued, even before it is durable. */
  get promised(): number {
    return this.#log.promised
  }
  /**
   * The highest promised epoch known here: this replica's own, or that of the follower that rejected it as leader. It
   * is reported to the controller until the metadata reaches that epoch (rule 12). A deposed leader reports the
   * follower's promise because the follower may have lost it in a crash.
   */
  get highestPromise(): number {
    return Math.max(this.promised, this.#rejectedBy)
  }
  /** The log end position, including writes that are not durable yet. */
  get position(): OffsetAndEpoch {
    return this.#log.end
  }
  /** The end of the part of the log that would survive a crash, or (-1, -1) while a reset is not durable. */
  get durablePosition(): OffsetAndEpoch {
    return this.#log.writes.durablePosition
  }
  /** See `Follower.hasCaughtUp`. False in any other role. */
  get hasCaughtUp(): boolean {
    return this.#follower?.hasCaughtUp === true
  }

  /** On a follower, the position verified against the leader of this epoch, whether durable or not. */
  get verified(): OffsetAndEpoch | undefined {
    return this.#follower?.verified
  }
  get logStartOffset(): number {
    return this.#log.watermarks.logStartOffset
  }
  /** On a leader, the log start offset that is durable on a majority. Otherwise -1. */
  get heldStartOffset(): number {
    return this.#leader?.heldStart ?? -1
  }
  /** The offset up to which every replica is known to have the log; see `AppendRequest.heldByAll`. */
  get heldByAll(): number {
    return this.#leader?.heldByAll ?? this.#follower?.heldByAll ?? 0
  }
  get highWatermark(): number {
    return this.#log.watermarks.highWatermark
  }
  get logEndOffset(): number {
    return this.#log.watermarks.logEndOffset
  }
  /** The log's watermarks, for readers. Only this state machine may change them. */
  get watermarks(): Watermarks {
    return this.#log.watermarks
  }
  /** The sequence number of the next write. An `append` before any other input gets this number. */
  get nextSequence(): number {
    return this.#log.writes.last + 1
  }
  /** Returns the reason why `append` would be rejected now, if any. */
  rejection(
    requireInSync: boolean,
    requireMajority = true
  ): Extract<AppendResult, { _tag: "Refused" }>["reason"] | undefined {
    const leader = this.#leader
    if (leader === undefined) return "not-leader"
    if (leader.paused) return "parked"
    if (requireInSync && leader.lacksInSync(this.#outbox.fenced)) return "not-enough-replicas"
    return requireMajority && leader.lacksMajority(this.#outbox.fenced) ? "no-majority" : undefined
  }
  /** The epoch start records, oldest first. */
  get markers(): ReadonlyArray<EpochStartRecord> {
    return this.#log.markers.all()
  }
  epochAt(offset: number): number {
    return this.#log.markers.epochAt(offset)
  }
  /**
   * Whether this is a leader whose epoch start record is committed and whose appends are not paused. Appends are
   * accepted earlier than that, starting with the `Leads` event (rule 23).
   */
  get serves(): boolean {
    return this.#leader?.epochCommitted === true && !this.#leader.paused
  }
  /**
   * Whether this is a leader whose epoch start record is committed, so that coordinators may load and
   * ListOffsets(latest) may be served (rule 23).
   */
  get epochCommitted(): boolean {
    return this.#leader?.epochCommitted ?? false
  }
  /** On a leader, the number of replicas needed to commit. Otherwise 0. */
  get quorum(): number {
    return this.#leader?.quorum ?? 0
  }
  /**
   * Whether this is a leader with fewer voting replicas than `min.insync.replicas`. Its committed records can be read,
   * but an acks=all append that was in progress when the set shrank fails with NOT_ENOUGH_REPLICAS_AFTER_APPEND.
   */
  get lacksReplicas(): boolean {
    return this.#leader?.lacksReplicas ?? false
  }
  /** On a leader, the in-sync set in assignment order. Otherwise empty. */
  get isr(): ReadonlyArray<number> {
    return this.#leader?.isr ?? []
  }
  /**
   * Whether a majority of the current replica set is confirmed to have every committed record (rule 17). Used to report
   * to a new controller.
   */
  get confirmed(): boolean {
    return this.#leader?.confirmed ?? false
  }
  /**
   * The learners (new replicas) that have caught up enough to count toward the quorum. Used to report to a new
   * controller.
   */
  get caughtUp(): ReadonlyArray<ReplicaId> {
    return this.#leader?.caughtUp ?? []
  }
  progress(node: number): ProgressView | undefined {
    const follower = this.#leader?.progress(node)
    if (follower === undefined) return undefined
    const { mode, match, next, inflightBytes, lastCaughtUpMs } = follower
    return { mode, match, next, inflightBytes, lastCaughtUpMs, awaitsFirstProbe: follower.firstProbeMs !== undefined }
  }
  /** On the leader, returns the offset up to which the follower's durable log matches, or -1 if that is unknown. */
  matchOffsetOf(node: number): number {
    return this.#leader?.progress(node)?.match?.offset ?? -1
  }
  backlogOf(nowMs: number, node: number): Backlog {
    const follower = this.#leader?.progress(node)
    const backlog = follower?.backlog(nowMs, this.logEndOffset, this.watermarks) ?? "none"
    if (backlog === "none" || backlog === "new" || !this.needs(nowMs, node)) return backlog
    return backlog === "recent" ? "new" : "blocking"
  }
  /** Returns whether this leader has sent the log up to `end` to `node`, and expects an acknowledgement. */
  isAwaited(node: number, end: OffsetAndEpoch): boolean {
    const follower = this.#leader?.progress(node)
    if (follower === undefined || comparePositions(follower.next, end) < 0) return false
    return follower.match === undefined || comparePositions(follower.match, end) < 0
  }
  /** Returns whether this leader has neither seen the entry acknowledged nor given it up. */
  isInFlight(entry: OwnEntry<D>): boolean {
    return this.#leader?.progress(entry.to.node)?.inflight.includes(entry) === true
  }
  /** See `Leader.needs`. */
  needs(nowMs: number, node: number): boolean {
    return this.#leader?.needs(nowMs, node) === true
  }
  /** The number of queued items: writes that are not durable, requests in flight, and a held request. */
  get memory(): number {
    return (
      this.#log.writes.pendingCount + (this.#leader?.inflightCount ?? 0) + (this.#heldRequest === undefined ? 0 : 1)
    )
  }

  get stopped(): boolean {
    return this.#stopped
  }

  /**
   * Stops or resumes the replica. A stopped replica has no role and accepts no requests. After resuming, it gets a role
   * with its next assignment.
   */
  setStopped(stopped: boolean): void {
    this.#stopped = stopped
    if (!stopped) return
    this.#heldRequest = undefined
    this.#leaveRole()
  }

  /** Applies a new assignment from the image. An assignment older than the current one is ignored. */
  assign(nowMs: number, assignment: Assignment): void {
    const current = this.#assignment
    if (current !== undefined && assignment.epoch < current.epoch) return
    if (current?.epoch === assignment.epoch && assignment.configVersion < current.configVersion) return
    // Skip unchanged assignments. Fencing a node changes the metadata of all its partitions, but rarely their
    // assignments.
    if (current !== undefined && sameAssignment(current, assignment)) return
    this.#assignment = assignment
    if (current?.epoch === assignment.epoch) this.#onReassignment(nowMs, assignment)
    else this.#enterRole(nowMs, assignment)
    this.#reportAhead()
    const pending = this.#heldRequest
    if (pending !== undefined && !this.isEarly(pending.request)) {
      this.#heldRequest = undefined
      this.#onAppendRequest(nowMs, pending.request)
    }
  }

  /**
   * Handles a promise request from the controller. From now on, the replica appends, sends and accepts nothing in an
   * epoch below `epoch`, in any role (rule 9). The response is the `Promised` event. It has the current log end, and is
   * emitted once the promise and the log up to there are durable (rule 10). A repeated request for the same epoch gets
   * a response again.
   */
  promise(_nowMs: number, epoch: number): PromiseResult {
    const { promised } = this.#log
    // Rule 13: a rejection includes the current promise.
    if (epoch < promised) return { _tag: "Refused", promised }
    if (epoch === promised) {
      const response = { epoch, position: this.#log.end }
      if (this.#log.writes.repeatPromise(response)) this.#event({ _tag: "Promised", ...response })
      return { _tag: "Pending" }
    }
    this.#log.promise(epoch, true)
    // Rule 9: a promise binds leaders too. Requests that are waiting in the old epoch fail.
    if (this.epoch < epoch) this.#leaveRole()
    this.#reportAhead()
    return { _tag: "Pending" }
  }

  /**
   * Reserves `count` offsets on the leader. The shell must patch and write the batch before any other input. With
   * `requireInSync` (acks=all), the append is rejected if the in-sync set is smaller than `min.insync.replicas`. Only
   * acks=0 does without `requireMajority` (rule 38). With `read`, the batch can be proposed at once.
   */
  append(
    nowMs: number,
    count: number,
    read: ReadAppended<D> | undefined,
    requireInSync = false,
    requireMajority = true
  ): AppendResult {
    const reason = this.rejection(requireInSync, requireMajority)
    if (reason !== undefined) return { _tag: "Refused", reason }
    const baseOffset = this.logEndOffset
    return { _tag: "Appended", baseOffset, sequence: this.#leader!.append(nowMs, count, read) }
  }

  receive(nowMs: number, message: ReplicaMessage<D>): void {
    // Rule 18: ignore a message for another directory of this node, or for another topic with the same name.
    if (message.topicId !== this.topicId || message.partition !== this.partition) return
    if (!sameReplica(message.to, this.self)) return
    switch (message._tag) {
      case "Frame":
        return this.#stopped ? undefined : this.#onAppendRequest(nowMs, message)
      case "Acknowledgement":
        return this.#leader?.acknowledge(nowMs, message)
      case "Mismatch":
        return this.#leader?.mismatch(nowMs, message)
      case "NotYet":
        return this.#leader?.notYet(nowMs, message)
      case "Refusal":
        return this.#onRejection(message)
      default:
        return unreachable(message)
    }
  }

  /** Returns whether this replica follows `from`, and can append the entry without comparing logs (rule 40). */
  continuesWith(from: ReplicaId, entry: ProposalEntry<D>): boolean {
    const follower = this.#follower
    return (
      follower !== undefined &&
      sameReplica(follower.leader, from) &&
      follower.continuesWith(entry) &&
      !this.isEarly(entry)
    )
  }

  /** Appends an entry that has passed `continuesWith`. The caller acknowledges it, according to `stateOf`. */
  appendEntry(entry: ProposalEntry<D>): void {
    this.#follower?.appendEntry(entry)
  }

  stateOf(epoch: number, endOffset: number): EntryState {
    return this.#follower?.stateOf(epoch, endOffset) ?? "withdrawn"
  }

  acknowledgeEntry(nowMs: number, from: ReplicaId, entry: OwnEntry<D>): void {
    this.#leader?.acknowledgeEntry(nowMs, from, entry)
  }

  /** Reports that all writes up to `sequence` are durable. */
  durable(nowMs: number, sequence: number): void {
    for (const { epoch, position } of this.#log.writes.durable(sequence)) {
      this.#event({ _tag: "Promised", epoch, position })
    }
    this.#leader?.durable(nowMs)
    this.#follower?.durable()
  }

  /**
   * Plans the next request to `node`, without sending it. Below `tailStartOffset`, the log exists only in flushed
   * segments.
   */
  planSend(nowMs: number, node: number, tailStartOffset: number): SendPlan | undefined {
    return this.#leader?.planSend(nowMs, node, tailStartOffset)
  }

  /**
   * Builds the request for a plan, after the shell has read the whole batches in [`plan.from`, `endOffset`).
   * `endOffset` may be below the plan's limit, or even equal `plan.from`. It may extend over compacted offsets but
   * never into a batch, because the follower would treat the rest of that batch as a gap. If the plan is `atStart`,
   * `startState` is the producer state at the log start.
   *
   * Returns undefined if the plan is out of date (a new epoch or a lost connection). The caller then plans again.
   */
  confirmSend(
    nowMs: number,
    plan: SendPlan,
    endOffset: number,
    bytes: number,
    batches: ReadonlyArray<Batch<D>>,
    startState?: Uint8Array
  ): AppendRequest<D> | undefined {
    return this.#leader?.confirmSend(nowMs, plan, endOffset, bytes, batches, startState)
  }

  /** Handles a broken connection to `node`: forgets the requests in flight and probes again. */
  disconnected(nowMs: number, node: number): void {
    this.#leader?.disconnected(nowMs, node)
  }

  /** Handles a node whose process has exited. The controller may be unable to fence it, for lack of a majority. */
  onNodeExited(nowMs: number, node: number): void {
    this.#leader?.onNodeExited(nowMs, node)
  }

  /** Handles a node that has restarted or is no longer fenced. */
  onNodeRecovered(nowMs: number, node: number): void {
    this.#leader?.onNodeRecovered(nowMs, node)
  }

  /** Pauses appends until `target` has every record (rule 14). */
  transfer(nowMs: number, target: number): void {
    this.#leader?.transfer(nowMs, target)
  }

  /**
   * Advances the log start to `offset` (at most the high watermark) for retention or DeleteRecords. The other replicas
   * adopt it.
   */
  startAt(nowMs: number, offset: number): void {
    if (this.#log.startAt(offset) !== undefined) this.#leader?.onLogStartAdvanced(nowMs)
  }

  tick(nowMs: number): void {
    this.#leader?.tick(nowMs)
    const pending = this.#heldRequest
    if (pending !== undefined && nowMs >= pending.untilMs) {
      this.#heldRequest = undefined
      this.#respond(pending.request.from, {
        _tag: "NotYet",
        epoch: pending.request.epoch,
        session: pending.request.session
      })
    }
  }

  /** Returns when `tick` next has work to do. An idle partition returns Infinity and costs nothing. */
  nextDeadline(): number {
    return Math.min(
      this.#leader?.nextDeadline() ?? Number.POSITIVE_INFINITY,
      this.#heldRequest?.untilMs ?? Number.POSITIVE_INFINITY
    )
  }

  #enterRole(nowMs: number, assignment: Assignment): void {
    this.#leaveRole()
    this.#rejectedBy = -1
    switch (this.#roleIn(assignment)) {
      case "leader":
        this.#leader = new Leader(nowMs, this.#context, assignment)
        return
      case "follower":
        assert(assignment.leader !== null, "a follower must have a leader")
        this.#follower = new Follower(this.#context, assignment.leader, assignment.epoch)
    }
  }

  /**
   * Handles a new assignment within the same epoch. The replica set may change, but a replica becomes leader only with
   * a new epoch (rule 19).
   */
  #onReassignment(nowMs: number, assignment: Assignment): void {
    if (this.#leader !== undefined) {
      if (this.#roleIn(assignment) === "leader") this.#leader.assign(nowMs, assignment)
      else this.#leaveRole()
    } else if (this.#follower !== undefined) {
      if (this.#roleIn(assignment) !== "follower") this.#leaveRole()
    } else if (this.#roleIn(assignment) === "follower") {
      this.#enterRole(nowMs, assignment)
    }
  }

  #roleIn(assignment: Assignment): "leader" | "follower" | "none" {
    const { leader, counted, learners, epoch } = assignment
    if (this.#stopped) return "none"
    // Rule 9: a replica takes no role in an epoch below its promise.
    if (leader === null || epoch < this.#log.promised) return "none"
    // Rule 18: another directory under this node's id is a different replica.
    const isCounted = counted.some((replica) => sameReplica(replica, this.self))
    if (!isCounted && !learners.some((replica) => sameReplica(replica, this.self))) return "none"
    if (!sameReplica(leader, this.self)) return leader.node === this.self.node ? "none" : "follower"
    // Rule 19: never lead an epoch from before this process started. The previous process may have sent records that it
    // then lost.
    return isCounted && assignment.mayLead ? "leader" : "none"
  }

  /** Gives up the current role. This must happen before anything of another epoch is handled (rule 5). */
  #leaveRole(): void {
    const left = this.#leader ?? this.#follower
    this.#leader = undefined
    this.#follower = undefined
    if (left !== undefined) this.#event({ _tag: "LeftEpoch", epoch: left.epoch })
  }

  #onAppendRequest(nowMs: number, request: AppendRequest<D>): void {
    const { epoch } = this
    const { promised } = this.#log
    const newest = Math.max(promised, epoch)
    // Rule 9: reject any request below the promised epoch, even from the leader that the metadata names.
    if (request.epoch < newest)
      return this.#respond(request.from, { _tag: "Refusal", epoch: request.epoch, promised: newest })
    if (this.isEarly(request)) {
      if (this.#heldRequest !== undefined && isOlder(request, this.#heldRequest.request)) return
      // Keep the first request's deadline, so that the leader's retries do not postpone the response.
      const untilMs = this.#heldRequest?.untilMs ?? nowMs + this.#context.options.metadataWaitMs
      this.#heldRequest = { request, untilMs }
      return
    }
    const follower = this.#follower
    if (follower === undefined || !sameReplica(follower.leader, request.from)) return
    follower.receive(request)
  }

  /**
   * Returns whether the request is for an epoch or config version that is not in the local metadata yet. Such a request
   * is held, and is the only kind that is kept after `receive` returns. A newer version may mean that this replica was
   * removed and added again. Its log will then be reset, and anything that it acknowledged now would be lost. The same
   * holds for every request while `Assignment.awaitsRegistration` is set.
   */
  isEarly(request: AppendRequest<D> | ProposalEntry<D>): boolean {
    const { epoch } = this
    if (this.#assignment?.awaitsRegistration === true) return true
    return (
      request.epoch > epoch || (request.epoch === epoch && request.session > (this.#assignment?.configVersion ?? -1))
    )
  }

  /**
   * Handles a rejection. The leader steps down, reports the promise, and does not lead again in this epoch (rule 12).
   */
  #onRejection(message: Rejection): void {
    const leader = this.#leader
    if (leader === undefined || message.epoch !== leader.epoch || message.promised <= leader.epoch) return
    if (!leader.hasFollower(message.from)) return
    this.#leaveRole()
    this.#rejectedBy = message.promised
    this.#reportAhead()
  }

  /** Reports the promise to the controller until the image reaches that epoch (rule 12). */
  #reportAhead(): void {
    const promised = this.highestPromise
    if (this.#assignment !== undefined && promised > this.epoch) this.#event({ _tag: "PromiseAhead", promised })
  }

  #event(event: ReplicaEvent): void {
    this.#outbox.event(this, event)
  }

  #respond(to: ReplicaId, body: ResponseBody): void {
    this.#outbox.send(this, { ...body, topicId: this.topicId, partition: this.partition, from: this.self, to })
  }
}

const isOlder = <D>(request: AppendRequest<D>, other: AppendRequest<D>): boolean =>
  request.epoch < other.epoch || (request.epoch === other.epoch && request.session < other.session)
