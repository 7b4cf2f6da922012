/**
 * The commit path of a partition in a cluster. It connects the replica state machine (`core/replication/Replica`), which
 * decides who leads and what is committed, to the partition's actor and to the requests that wait there.
 *
 * It is also the state machine's shell. `deliver` turns each input from `HostedReplicas` into a signal, so the state
 * machine runs only inside the actor. `ReplicaWriter` applies its writes, and `FollowerReads` reads for its followers.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { HostedReplica, LogRead, ReplicaInput, ReplicaShell } from "@chronik-effect/core/node/HostedReplica.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { knowsEnd, type Standing, standingOf } from "@chronik-effect/core/node/Standing.ts"
import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { Discard, ReplicaWrite, SaveState } from "@chronik-effect/core/replication/Output.ts"
import type { SendPlan } from "@chronik-effect/core/replication/SendPlan.ts"
import { Deferred, Effect, Exit } from "effect"
import type { ClusterTiming } from "../actor/ClusterTiming.ts"
import { withBackoff } from "../actor/Supervisor.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { OWN_DISK } from "../observe/Passages.ts"
import { type Append, AppendFailed, type AppendWait, type QueueReason, waitForLocalDisk } from "./Append.ts"
import type { CommitPath, DeletionReply, ReplicaSignal } from "./CommitPath.ts"
import { FollowerReads, type ReadingReplica, type ReadParts } from "./FollowerReads.ts"
import type { Partition } from "./Partition.ts"
import type { PartitionState } from "./PartitionState.ts"
import { Pause } from "./Pause.ts"
import { type ClusterFacts, ReplicaFacts } from "./ReplicaFacts.ts"
import type { Replication } from "./Replication.ts"
import { ReplicaWriter, type WriterParts } from "./ReplicaWriter.ts"
import type { SavedRecords } from "./SavedRecords.ts"
import { warnOfTierReset } from "./TierReset.ts"

export type Hosted = HostedReplica<Uint8Array, PartitionReplica>

/** What all replicas of a node share. */
export interface ReplicaParts extends WriterParts, ReadParts {
  readonly node: Pick<Replication, "hostedReplicas" | "controller" | "pauses" | "wake">
  readonly pauseMsMax: number
  readonly msAt: ClusterTiming["msAt"]
  readonly saved?: SavedRecords
  /** Returns whether the partition can commit only if replicas with a full disk take part. */
  readonly needsFullReplicas: (topicId: string, partition: number) => boolean
  readonly cluster: ClusterFacts
  /** Called when this node has committed its epoch as the leader, with the duration of the takeover. */
  readonly tookOver: (partition: Partition, takeoverMicros: number) => void
  readonly deposed: (partition: Partition) => void
  /** Called when the leader of an internal partition is `blocked` or `cut-off`. */
  readonly stuck: (partition: Partition) => void
  readonly drop: (partition: Partition, at: number) => void
}

const REJECTIONS = {
  // The append has waited too long for a leadership transfer, so the client should look for the new leader.
  parked: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  "not-enough-replicas": ErrorCode.NOT_ENOUGH_REPLICAS,
  "no-majority": ErrorCode.NOT_ENOUGH_REPLICAS
} as const

export class PartitionReplica implements CommitPath, ReplicaShell<Uint8Array>, ReadingReplica {
  /** A broken replica must keep following the metadata, so that it can be reported and replaced. */
  readonly restart = withBackoff
  readonly partition: Partition
  isEpochCommitted = false
  readonly #actor: Partition["actor"]
  readonly #state: PartitionState
  readonly #parts: ReplicaParts
  readonly #writer: ReplicaWriter
  readonly #reads: FollowerReads
  readonly #pause: Pause
  /** Set by `attach`. The state machine is created after its shell, from the log that the shell has recovered. */
  #hosted!: Hosted
  #facts!: ReplicaFacts
  /** The DeleteRecords requests that are waiting for a majority to advance the log start offset. */
  #deletions: Array<{ readonly offset: number; readonly reply: DeletionReply }> = []
  #electedMicros = 0

  constructor(state: PartitionState, parts: ReplicaParts, makePartition: (commit: CommitPath) => Partition) {
    this.#state = state
    this.#parts = parts
    this.#writer = new ReplicaWriter(state, parts, (queued) => this.#actor.signal(queued))
    this.#reads = new FollowerReads(state, parts, this)
    this.#pause = new Pause(parts.pauseMsMax, () => parts.msAt(monotonicMicros()), parts.node.pauses)
    this.partition = makePartition(this)
    this.#actor = this.partition.actor
  }

  attach(hosted: Hosted): void {
    const { internal, topicId, partition } = this.partition
    const commitsWithReserves = (): boolean => internal && this.#parts.needsFullReplicas(topicId, partition)
    this.#hosted = hosted
    this.#facts = new ReplicaFacts(hosted, this.#state, this.#parts.cluster, commitsWithReserves)
    this.#state.watermarks = hosted.replica.watermarks
    this.#state.updateLastStableOffset()
  }

  // --- CommitPath: reading

  get isLeader(): boolean {
    return this.#hosted.replica.role === "leader"
  }
  get isFollower(): boolean {
    return this.#hosted.replica.role === "follower"
  }
  get standing(): Standing {
    return standingOf(this.#facts)
  }
  get epoch(): number {
    return Math.max(this.#state.config.leaderEpoch, this.appendEpoch)
  }
  get appendEpoch(): number {
    return this.#hosted.replica.epoch
  }
  get isIsolated(): boolean {
    return this.#parts.node.controller.isIsolated()
  }
  get mayBeDeposed(): boolean {
    return this.#parts.node.controller.mayBeDeposed()
  }
  get lacksReplicas(): boolean {
    const reason = this.#hosted.replica.rejection(true)
    return reason === "not-enough-replicas" || (reason === "no-majority" && !this.isIsolated)
  }
  get heldByAll(): number {
    return this.#hosted.replica.heldByAll
  }

  matchOffsetOf(node: number): number {
    return this.#hosted.replica.matchOffsetOf(node)
  }

  waitOf(append: Append): AppendWait {
    const { replica, partitionImage } = this.#hosted
    const { endOffset } = append
    if (append.acks === 1 || replica.durablePosition.offset < endOffset) return waitForLocalDisk(append)
    const isBehind = (node: number) => node !== replica.self.node && this.matchOffsetOf(node) < endOffset
    const nodes = (partitionImage?.replicas ?? []).filter((node) => isBehind(node) && !this.isLearner(node)).sort(byId)
    const subject = nodes.length === 1 ? `node ${nodes[0]} has` : `nodes ${nodes.join(" and ")} have`
    const waitsFor =
      nodes.length === 0
        ? `offset ${endOffset - 1} is not committed yet`
        : `${subject} not acknowledged offset ${endOffset - 1}`
    return { stage: "replicas", waitsFor, nodes }
  }

  // --- CommitPath: the actor's inputs

  admit(append: Append): ErrorCode | QueueReason {
    const { bytes, start, isInternal } = append
    const usesReserves = this.#usesReserves(append)
    const acks = usesReserves ? 0 : append.acks
    const reason = this.#hosted.replica.rejection(acks === -1, acks !== 0)
    const isHealthy = usesReserves || this.#state.wal.problem() === undefined
    const isIsolated = reason === undefined && this.isIsolated
    // The append waits if it may be accepted shortly. See `Pause`.
    const mayPause = reason === "parked" || (isIsolated && isHealthy)
    if (!mayPause || this.#facts.contact === "cut-off") this.#pause.end()
    else if (!isInternal && this.#pause.mayWait()) return isIsolated ? "no-controller" : "leadership-transfer"
    if (reason === "not-leader") return ErrorCode.NOT_LEADER_OR_FOLLOWER
    // An append must not overtake the state machine's writes that are waiting for space.
    if (reason === undefined && isHealthy && !isIsolated)
      return this.#parts.writes.isWaiting ? "wal-space" : ErrorCode.NONE
    this.#state.noteRejected(bytes, start)
    if (!isHealthy) return ErrorCode.KAFKA_STORAGE_ERROR
    // The missing majority may have elected another leader, and only this error makes clients look for it.
    if (reason === undefined || (reason === "no-majority" && this.isIsolated) || this.standing === "cut-off")
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return REJECTIONS[reason]
  }

  /**
   * Returns whether the replicas with a full disk will store this batch. The in-sync set omits them, so it cannot tell
   * whether the batch can commit. The commit still needs its usual quorum.
   */
  #usesReserves({ isEssential }: Append): boolean {
    if (!isEssential || this.#state.wal.problem() === "stalled" || this.#parts.writes.isWaiting) return false
    return this.#parts.needsFullReplicas(this.partition.topicId, this.partition.partition)
  }

  awaitRetry(reason: QueueReason): Effect.Effect<void> {
    if (reason !== "wal-space") return this.#pause.wait
    // Wait for queued writes and not for space. The WAL may already have space, so that would be a busy loop.
    if (this.#parts.writes.isWaiting) return this.#parts.writes.written
    // A failed WAL closes the partition, which rejects the postponed message.
    return Effect.catchTag(this.#state.wal.awaitSpace, "WalFailed", () => Effect.never)
  }

  writeSequence(): number {
    return this.#hosted.replica.nextSequence
  }

  appended(append: Append): void {
    const { replica } = this.#hosted
    const { baseOffset, endOffset, acks, isEssential } = append
    const sequence = replica.nextSequence
    // `admit` has checked the replicas for an essential batch.
    const result = replica.append(
      this.#parts.msAt(append.appendedMicros),
      endOffset - baseOffset,
      this.#reads.readerOf(append),
      acks === -1 && !isEssential,
      acks !== 0 && !isEssential
    )
    assert(
      result._tag === "Appended" && result.baseOffset === baseOffset && result.sequence === sequence,
      "the state machine must accept the batch that was written to the log"
    )
    if (acks !== 0) (acks === 1 ? this.#state.localWaiters : this.#state.waiters).push(append)
    this.#stepped()
  }

  durable(sequence: number, nowMicros: number): void {
    const { replica } = this.#hosted
    const { localWaiters } = this.#state
    const before = replica.watermarks.highWatermark
    this.#parts.node.hostedReplicas.durable(this.#hosted, sequence, this.#parts.msAt(nowMicros))
    this.#noteCommit(before, nowMicros, OWN_DISK)
    if (localWaiters.size > 0) localWaiters.completeBelow(replica.durablePosition.offset)
    this.#parts.node.wake()
  }

  /**
   * Followers get their log start offset from the leader, and move it here only within the tier. In both roles, the
   * state machine writes the new offset to the log.
   */
  startAt(offset: number): void {
    const { replica } = this.#hosted
    const mayMove =
      this.isLeader || offset <= Math.min(this.partition.tier?.endOffset ?? 0, this.partition.highWatermark)
    if (mayMove && offset > replica.watermarks.logStartOffset)
      replica.startAt(this.#parts.msAt(monotonicMicros()), offset)
    this.#stepped()
  }

  deleteRecords(offset: number, reply: DeletionReply): boolean {
    const { replica } = this.#hosted
    this.startAt(offset)
    // No event reports a log start of 0, which every replica has.
    if (offset === 0 || replica.heldStartOffset >= offset)
      Deferred.doneUnsafe(reply, Exit.succeed(this.partition.logStartOffset))
    else this.#deletions.push({ offset, reply })
    if (!this.#facts.canDelete) this.#failDeletions(ErrorCode.REQUEST_TIMED_OUT)
    return true
  }

  onSignal(signal: ReplicaSignal, nowMicros: number): void {
    if (signal._tag === "Write") return this.#writer.run(signal)
    if (signal._tag === "ReviewStanding") return this.#reviewStanding()
    if (signal._tag === "EntryAcknowledged") this.#record(signal.from.node, signal.entry.endOffset, nowMicros)
    else if (signal._tag === "Acknowledgement") this.#record(signal.from.node, signal.verified.offset, nowMicros)
    const before = this.#state.watermarks.highWatermark
    this.#parts.node.hostedReplicas.step(this.#hosted, signal, this.#parts.msAt(nowMicros))
    if (signal._tag === "EntryAcknowledged" || signal._tag === "Acknowledgement")
      this.#noteCommit(before, nowMicros, signal.from.node)
    else if (signal._tag === "Exited") this.#reviewStanding()
  }

  /** Notes whose write has moved the leader's high watermark from `before`, if it has moved. */
  #noteCommit(before: number, nowMicros: number, by: number): void {
    const { watermarks, passages, store } = this.#state
    if (watermarks.highWatermark > before && this.isLeader)
      passages.durable(store.logId, before, watermarks.highWatermark, nowMicros, by)
  }

  /** Ends the requests that this replica's standing no longer lets it hold. */
  #reviewStanding(): void {
    const { standing } = this
    if (this.#facts.contact === "cut-off") this.#pause.wake()
    if (!knowsEnd(standing)) this.#state.wakeReaders()
    if (standing !== "blocked" && standing !== "cut-off") return
    const errorCode =
      standing === "blocked" ? ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND : ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (standing === "cut-off") this.#failDeletions(errorCode)
    else if (!this.#facts.canDelete) this.#failDeletions(ErrorCode.REQUEST_TIMED_OUT)
    // The batches stay in the log, and may still commit. A coordinator must then replay them, so it keeps waiting for
    // its own, and fails its clients' requests instead.
    if (this.partition.internal) return this.#parts.stuck(this.partition)
    this.#state.waiters.failAll(errorCode)
    if (this.#state.wal.problem() === "stalled") this.#state.localWaiters.failAll(errorCode)
  }

  /** Stores an acknowledgement in the flight recorder, before the state machine can respond to a client. */
  #record(node: number, endOffset: number, nowMicros: number): void {
    this.#parts.recorder.acknowledged(this.partition.logId, node, endOffset, nowMicros, this.matchOffsetOf(node))
  }

  /** Schedules the processing of the state machine's outputs and of its next deadline. */
  #stepped(): void {
    this.#parts.node.hostedReplicas.touched(this.#hosted)
    this.#parts.node.wake()
  }

  /** The partition stays open, because clients are sent to the next leader instead. */
  failureChanged(): boolean {
    const { failure } = this.#state.store
    const { node } = this.#parts
    if (failure === undefined) node.hostedReplicas.repaired(this.#hosted)
    else node.hostedReplicas.fail(this.#hosted, failure)
    node.wake()
    return false
  }

  /**
   * Ends the epoch without waiting for the state machine's event, which the defect may have lost. The failure has
   * stopped the state machine, unless it is a sole replica that already had a more severe failure.
   */
  onDefect(): boolean {
    this.#writer.stop()
    this.leftEpoch()
    return !this.#hosted.replica.stopped
  }

  close(errorCode: ErrorCode): void {
    this.#writer.stop()
    this.#failDeletions(errorCode)
  }

  #failDeletions(errorCode: ErrorCode): void {
    for (const { reply } of this.#deletions.splice(0))
      Deferred.doneUnsafe(reply, Exit.fail(new AppendFailed({ errorCode })))
  }

  // --- ReplicaShell: the log

  deliver(input: ReplicaInput<Uint8Array>): void {
    // A busy actor would handle the entry later, when its bytes are gone and its check is out of date.
    assert(input._tag !== "ProposalEntry" || !this.#actor.isHandling, "an entry must reach an idle partition")
    this.#actor.signal(input)
  }

  write(sequence: number, write: ReplicaWrite<Uint8Array>): void {
    if (write._tag === "Reset" && this.#state.config.tier !== undefined && this.#hosted.replica.role !== "follower")
      warnOfTierReset(this.#state.store, write.to.offset)
    this.#writer.write(sequence, write)
  }

  save(discard: Discard, frame: AppendRequest<Uint8Array>): SaveState {
    return this.#parts.saved?.save(this.#state.store, discard, frame) ?? "not-saved"
  }

  /**
   * Returns 0, so the state machine treats the whole log as its tail and sends it in ordinary append requests. Flushed
   * segment files are read in the same way as newer records.
   */
  tailOffset(): number {
    return 0
  }

  read(plan: SendPlan): LogRead<Uint8Array> | undefined {
    return this.#reads.read(plan)
  }

  startState(): Uint8Array | undefined {
    return this.#reads.startState()
  }

  readable(peer: number): void {
    if (!this.#hosted.dropped) this.#parts.node.hostedReplicas.sendable(this.#hosted, peer)
    this.#parts.node.wake()
  }

  isReading(peer: number): boolean {
    return !this.#hosted.dropped && this.#reads.isReading(peer)
  }

  isLearner(peer: number): boolean {
    return this.#hosted.partitionImage?.adding.includes(peer) === true
  }

  // --- ReplicaShell: the state machine's events

  committed(offset: number): void {
    const { lacksReplicas } = this.#hosted.replica
    const { inSyncReplicas, replicas } = this.#state.config
    this.#state.committed(offset, lacksReplicas ? ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND : ErrorCode.NONE)
    // Followers can commit a record before the local disk has it, and a commit satisfies every acks level.
    if (this.#state.localWaiters.size > 0) this.#state.localWaiters.completeBelow(offset)
    if (inSyncReplicas < replicas) this.#writer.persistHighWatermark()
  }

  leads(epoch: number): void {
    const state = this.#state
    this.#electedMicros = monotonicMicros()
    if (epoch > state.config.leaderEpoch) state.config = { ...state.config, leaderEpoch: epoch }
    state.updateLastStableOffset()
    state.wakeReaders()
  }

  epochCommitted(): void {
    this.isEpochCommitted = true
    this.#state.wakeReaders()
    this.#parts.tookOver(this.partition, monotonicMicros() - this.#electedMicros)
  }

  /** Fails all pending requests of the epoch that is ending, before anything happens in the next epoch (rule 5). */
  leftEpoch(): void {
    const state = this.#state
    const wasLeader = this.isEpochCommitted
    this.isEpochCommitted = false
    this.#reads.release()
    state.expectedRetries.clear()
    state.transactions.deposed()
    state.failWaiters(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#failDeletions(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#pause.wake()
    state.wakeReaders()
    if (wasLeader) this.#parts.deposed(this.partition)
  }

  confirmed(): void {}

  transferAborted(): void {
    this.#pause.wake()
  }

  logStartHeld(offset: number): void {
    const done = this.#deletions.filter((deletion) => deletion.offset <= offset)
    this.#deletions = this.#deletions.filter((deletion) => deletion.offset > offset)
    for (const { reply } of done) Deferred.doneUnsafe(reply, Exit.succeed(this.partition.logStartOffset))
  }

  failed(failure: ReplicaFailure): void {
    this.#state.store.fail(failure)
  }

  dropped(at: number): void {
    this.#reads.release()
    this.#parts.history.remove(this.#reads)
    this.#parts.drop(this.partition, at)
  }
}

const byId = (a: number, b: number): number => a - b
