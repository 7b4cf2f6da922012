/**
 * One partition on this node. It is an actor: its log and its waiters change through messages and signals, and the
 * getters only read. Closing or failing the partition takes effect at once. The flusher and the cleaner work on the
 * segment files directly.
 *
 * Requests from clients, such as appends, are messages. They wait in the mailbox while the WAL has no space or the partition's
 * leadership is in doubt. Everything that may end such a wait is a signal: commits, retention, metadata changes, and in
 * a cluster all inputs of the replica state machine.
 *
 * An idle partition handles an append inline. The batch is then copied while it is hot in the CPU cache, and the append
 * saves a fiber wake-up. The fiber starts with the first message, so an unused partition costs only its state.
 *
 * **After a defect**, the replica is marked as broken and everything that waits on it fails. On a standalone node, the
 * partition goes offline. In a cluster, the actor restarts as a stopped replica, which acknowledges nothing until the
 * controller has replaced it.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { Arrivals } from "@chronik-effect/core/log/Arrivals.ts"
import type { Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { failureFromDefect } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { knowsEnd, type Standing } from "@chronik-effect/core/node/Standing.ts"
import type { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { Cause, Deferred, Effect, Exit } from "effect"
import type { Actor, Behavior, Rejection, Spawn } from "../actor/Actor.ts"
import type { Restart } from "../actor/Supervisor.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { Read } from "../storage/log/LogReader.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import { Append, AppendFailed, type AppendWait, DeferredAppend, QUEUE_REASONS, type QueueReason } from "./Append.ts"
import { Appender, type Fork } from "./Appender.ts"
import type { CommitPath, DeletionReply, ReplicaSignal } from "./CommitPath.ts"
import type { PartitionConfig, PartitionState } from "./PartitionState.ts"
import type { PartitionTransactions, Verification, VerificationRequest } from "./PartitionTransactions.ts"
import { WaitingReaders, type Watcher } from "./WaitingReaders.ts"

/** A connection has at most 1,024 requests in flight, so only more than 64 connections can fill a mailbox. */
export const MAILBOX_CAPACITY = 65_536

export type PartitionMessage =
  | Append
  | { readonly _tag: "DeleteRecords"; readonly offset: number; readonly reply: DeletionReply }
  | {
      readonly _tag: "StartVerification"
      readonly request: VerificationRequest
      readonly reply: Deferred.Deferred<Verification, AppendFailed>
    }

export type PartitionSignal =
  /** This node's disk has everything up to the write sequence number. */
  | { readonly _tag: "Synced"; readonly sequence: number }
  | { readonly _tag: "Configure"; readonly config: Partial<PartitionConfig> }
  /** Retention has removed the records below the offset. */
  | { readonly _tag: "Retain"; readonly offset: number }
  | { readonly _tag: "ExpireProducers"; readonly nowMillis: number }
  /** The leader's answer to `ProducerState.askAges`. */
  | {
      readonly _tag: "ProducerAges"
      readonly producerIds: ReadonlyArray<number>
      readonly agesMs: ReadonlyArray<number>
    }
  /** A handler has temporarily rejected the batch with this header. */
  | { readonly _tag: "BatchRejected"; readonly header: Uint8Array; readonly atMs: number | undefined }
  /** No append will use this verification. */
  | { readonly _tag: "AbandonVerification"; readonly verification: Verification }
  | ReplicaSignal

export interface PartitionParts {
  /** Whether this is an internal topic, which clients may read but not write. */
  readonly internal: boolean
  readonly state: PartitionState
  readonly commit: CommitPath
  readonly spawn: Spawn
  readonly fork: Fork
}

class PartitionBehavior implements Behavior<PartitionMessage, PartitionSignal> {
  readonly name: string
  readonly part = "partitions"
  readonly capacity = MAILBOX_CAPACITY
  readonly wake = "inline"
  readonly restart: Restart
  /** The reason why the partition no longer accepts appends, or NONE. */
  closeError: ErrorCode = ErrorCode.NONE
  /** What the first message in the mailbox is waiting for. */
  postponedFor: QueueReason | undefined
  /** What held up the mailbox most recently. */
  #lastPostponedFor: QueueReason | undefined
  readonly #state: PartitionState
  readonly #commit: CommitPath
  readonly #appender: Appender
  readonly #goOffline: () => void

  constructor({ state, commit, fork }: PartitionParts, goOffline: () => void) {
    this.#goOffline = goOffline
    this.name = `partition ${state.store.identity.topic}-${state.store.identity.partition}`
    this.restart = commit.restart
    this.#state = state
    this.#commit = commit
    this.#appender = new Appender(state, commit, fork)
  }

  receive(message: PartitionMessage, nowMicros: number): Effect.Effect<void> | undefined {
    const reason = this.#handle(message, nowMicros)
    this.postponedFor = reason
    if (reason === undefined) return undefined
    this.#lastPostponedFor = reason
    if (message._tag === "Append") message.queuedMicros ||= nowMicros
    return this.#commit.awaitRetry(reason)
  }

  #handle(message: PartitionMessage, nowMicros: number): QueueReason | undefined {
    switch (message._tag) {
      case "Append":
        return this.#append(message, nowMicros)
      case "DeleteRecords":
        return this.#deleteRecords(message.offset, message.reply)
      case "StartVerification": {
        const verification = this.#state.transactions.startVerification(message.request)
        return void Deferred.doneUnsafe(message.reply, Exit.succeed(verification))
      }
    }
  }

  #append(append: Append, nowMicros: number): QueueReason | undefined {
    if (append.queuedMicros === 0) return this.#appender.append(append, nowMicros)
    append.queuedFor = this.#lastPostponedFor
    // `nowMicros` is the start of the round, which may be long ago.
    return this.#appender.append(append, monotonicMicros())
  }

  #deleteRecords(offset: number, reply: DeletionReply): QueueReason | undefined {
    if (!this.#commit.isLeader) return void fail(reply, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (offset > this.#state.watermarks.highWatermark) return void fail(reply, ErrorCode.OFFSET_OUT_OF_RANGE)
    return this.#commit.deleteRecords(offset, reply) ? undefined : "wal-space"
  }

  onSignal(signal: PartitionSignal, nowMicros: number): void {
    const state = this.#state
    switch (signal._tag) {
      case "Synced":
        return this.#commit.durable(signal.sequence, nowMicros)
      case "Configure":
        if ((signal.config.leaderEpoch ?? -1) > state.config.leaderEpoch) state.epochStartMs = state.nowMillis()
        state.config = { ...state.config, ...signal.config }
        if (signal.config.inSyncReplicas !== undefined) this.#commit.onSignal?.({ _tag: "ReviewStanding" }, nowMicros)
        state.noteStart()
        // A new leader epoch may end a fetch. New settings do not.
        return signal.config.leaderEpoch === undefined ? undefined : state.wakeReaders()
      case "Retain":
        return this.#commit.startAt(signal.offset)
      case "ExpireProducers":
        return void state.store.producers.expire(signal.nowMillis)
      case "ProducerAges":
        return state.store.producers.adoptAges(signal.producerIds, signal.agesMs, state.nowMillis())
      case "Frame":
        state.copiedBelow = signal.highWatermark
        if (signal.highWatermark > state.store.logEndOffset) state.copiedEnd = signal.highWatermark
        return this.#commit.onSignal?.(signal, nowMicros)
      case "BatchRejected":
        return state.noteRejected(signal.header, 0, signal.atMs)
      case "AbandonVerification":
        return state.transactions.abandonVerification(signal.verification)
      default:
        return this.#commit.onSignal?.(signal, nowMicros)
    }
  }

  /** Only the message that caused a defect gets a non-retriable error. */
  reject(message: PartitionMessage, reason: Rejection): void {
    const errorCode = reason === "defect" ? ErrorCode.UNKNOWN_SERVER_ERROR : this.#retriableError(reason)
    if (message._tag === "DeleteRecords") return fail(message.reply, errorCode)
    if (message._tag === "StartVerification") return fail(message.reply, errorCode)
    if (reason === "full") this.#state.noteRejected(message.bytes, message.start)
    message.complete(errorCode)
  }

  #retriableError(reason: "full" | "stopped"): ErrorCode {
    if (reason === "full") return ErrorCode.REQUEST_TIMED_OUT
    return this.closeError === ErrorCode.NONE ? ErrorCode.NOT_LEADER_OR_FOLLOWER : this.closeError
  }

  onDefect(cause: Cause.Cause<unknown>): void {
    this.postponedFor = undefined
    this.#state.store.fail(failureFromDefect(Cause.squash(cause)))
    if (this.#commit.onDefect()) this.#goOffline()
  }

  waitsFor(): string | undefined {
    if (this.postponedFor !== undefined) return QUEUE_REASONS[this.postponedFor]
    const oldest = this.#oldestAppend
    return oldest && this.#commit.waitOf(oldest).waitsFor
  }

  waitingMicros(): number | undefined {
    const appendedMicros = this.#oldestAppend?.appendedMicros
    return appendedMicros ? monotonicMicros() - appendedMicros : undefined
  }

  get #oldestAppend(): Append | undefined {
    return this.#state.waiters.first ?? this.#state.localWaiters.first
  }
}

const fail = <A>(reply: Deferred.Deferred<A, AppendFailed>, errorCode: ErrorCode): void =>
  void Deferred.doneUnsafe(reply, Exit.fail(new AppendFailed({ errorCode })))

export class Partition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly logId: number
  readonly store: PartitionStore
  readonly internal: boolean
  readonly transactions: Pick<PartitionTransactions, "isOpen" | "hasStarted">
  readonly actor: Actor<PartitionMessage, PartitionSignal>
  /** The bytes that fetches have read since the process started, for metrics. */
  readBytes = 0
  /** When a fetch last asked for the end of the log, or 0. */
  endFetchedMs = 0
  readonly #state: PartitionState
  readonly #commit: CommitPath
  readonly #behavior: PartitionBehavior

  constructor(parts: PartitionParts) {
    const { store, transactions } = parts.state
    this.topic = store.identity.topic
    this.topicId = store.identity.topicId
    this.partition = store.identity.partition
    this.logId = store.logId
    this.store = store
    this.internal = parts.internal
    this.transactions = transactions
    this.#state = parts.state
    this.#commit = parts.commit
    this.#behavior = new PartitionBehavior(parts, () => this.close(ErrorCode.KAFKA_STORAGE_ERROR))
    this.actor = parts.spawn(this.#behavior)
  }

  // --- Reading. `CommitPath` and `PartitionConfig` describe most of these values.

  get name(): string {
    return this.actor.name
  }
  /** The first offset that clients can read. In a tiered log, those below `localStartOffset` are in the archive. */
  get logStartOffset(): number {
    return this.#state.logStartOffset
  }
  earlierStart(timeMs: number): ReturnType<PartitionState["startAt"]> {
    return this.#state.startAt(timeMs)
  }
  get tier(): Tier | undefined {
    return this.#state.config.tier
  }
  /** The first offset on this node's disk. Storage and replication know only this start. */
  get localStartOffset(): number {
    return this.#state.watermarks.logStartOffset
  }
  get highWatermark(): number {
    return this.#state.watermarks.highWatermark
  }
  get lastStableOffset(): number {
    return this.#state.watermarks.lastStableOffset
  }
  get logEndOffset(): number {
    return this.#state.watermarks.logEndOffset
  }
  get settings(): TopicSettings {
    return this.#state.config.settings
  }
  get leaderEpoch(): number {
    return this.#state.config.leaderEpoch
  }
  get replicas(): number {
    return this.#state.config.replicas
  }
  /** Whether no other replica can supply what this one lacks. */
  get isOnlyReplica(): boolean {
    return this.leads && this.replicas === 1
  }
  get inSyncReplicas(): number {
    return this.#state.config.inSyncReplicas
  }
  get appendedBytes(): number {
    return this.#state.appendedBytes
  }
  get appendedRecords(): number {
    return this.#state.appendedRecords
  }
  get leads(): boolean {
    return this.#commit.isLeader
  }
  get follows(): boolean {
    return this.#commit.isFollower
  }
  get standing(): Standing {
    return this.#commit.standing
  }
  /** Whether this node leads, and has no reason to think that another one has taken over. */
  get serves(): boolean {
    return this.leads && knowsEnd(this.standing)
  }
  get epoch(): number {
    return this.#commit.epoch
  }
  get isEpochCommitted(): boolean {
    return this.#commit.isEpochCommitted
  }
  get isIsolated(): boolean {
    return this.#commit.isIsolated
  }
  /** Whether another node may have become the leader, and have longer logs than this one. */
  get mayBeDeposed(): boolean {
    return this.replicas > 1 && this.#commit.mayBeDeposed
  }
  get lacksReplicas(): boolean {
    return this.#commit.lacksReplicas
  }
  get heldByAll(): number {
    return this.#commit.heldByAll
  }
  /** Whether every append so far is committed or rejected, so that a reader who starts now misses none of them. */
  get isFullyCommitted(): boolean {
    return this.actor.depth === 0 && this.highWatermark >= this.logEndOffset
  }
  /** NONE while the partition is serving; otherwise the error code that every append gets. */
  get closedWith(): ErrorCode {
    return this.#behavior.closeError
  }
  /** The number of fetches that are waiting for this partition. */
  get waitingReaders(): number {
    return this.#state.readers?.waiting ?? 0
  }

  /** Whether a consumer that has read everything is watching for more. */
  get isWatched(): boolean {
    return (this.#state.readers?.watchers.size ?? 0) > 0
  }
  get arrivals(): Pick<Arrivals, "startMs" | "lastMs" | "timeOf" | "endAt"> {
    return this.#state.arrivals
  }
  get copiedEnd(): number {
    return this.#state.copiedEnd
  }
  get epochStartMs(): number {
    return this.#state.epochStartMs
  }

  noteEndFetched(): void {
    this.endFetchedMs = this.#state.nowMillis()
  }

  matchOffsetOf(node: number): number {
    return this.#commit.matchOffsetOf(node)
  }

  /** Describes what an unfinished append is waiting for. */
  waitOf(append: Append): AppendWait {
    if (append.endOffset >= 0) return this.#commit.waitOf(append)
    const reason = this.#behavior.postponedFor
    const waitsFor = reason === undefined ? "the partition is handling earlier messages" : QUEUE_REASONS[reason]
    return { stage: "mailbox", waitsFor, nodes: [] }
  }

  /** Reads whole batches, from the batch that contains `offset` up to `endOffset` (exclusive). */
  read(offset: number, endOffset: number, maxBytes: number, minOneBatch: boolean): Read {
    assert(endOffset <= this.highWatermark, "a reader must not read beyond the high watermark")
    return this.store.read(offset, endOffset, maxBytes, minOneBatch)
  }

  /** Returns the wait list for a reader that has read everything that is currently readable. */
  readable(committedOnly: boolean): ReadableBytes {
    this.#state.readers ??= new WaitingReaders()
    return this.#state.readers.at(committedOnly ? this.lastStableOffset : this.highWatermark, committedOnly)
  }

  get watchers(): Set<Watcher> {
    this.#state.readers ??= new WaitingReaders()
    return this.#state.readers.watchers
  }

  // --- Messages and signals

  /** Appends a batch. Offsets are assigned in call order. */
  append(append: Append): void {
    if (this.actor.depth > 0) {
      const { postponedFor } = this.#behavior
      const isPaused = postponedFor !== undefined && postponedFor !== "wal-space"
      if (isPaused && append.isInternal) return append.complete(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      append.queuedMicros = monotonicMicros()
    }
    this.actor.tell(append)
  }

  /**
   * Appends a batch that the broker itself built, and completes with its base offset once it is committed. For a
   * transactional batch or a transaction marker, `transactionVersion` is the transaction's version. `onAppend`
   * gets the message, so that the caller can pass it to `waitOf`.
   */
  readonly appendBatch = (
    batch: Uint8Array,
    transactionVersion = -1,
    onAppend?: (append: Append) => void
  ): Effect.Effect<number, AppendFailed> =>
    Effect.suspend(() => {
      const waiter = new DeferredAppend()
      const append = new Append(waiter, undefined, batch, 0, batch.length, -1)
      append.coordinatorVersion = transactionVersion
      append.isInternal = true
      onAppend?.(append)
      this.append(append)
      return waiter.await
    })

  /** Stops serving the records below `offset`. See `DeletionReply`. */
  deleteRecords(offset: number): Effect.Effect<number, AppendFailed> {
    return this.actor.ask((reply) => ({ _tag: "DeleteRecords", offset, reply }))
  }

  /** Returns the token that a transaction's first batch needs. Call it before contacting the coordinator. */
  startVerification(request: VerificationRequest): Effect.Effect<Verification, AppendFailed> {
    return this.actor.ask((reply) => ({ _tag: "StartVerification", request, reply }))
  }

  /** Reports that a producer's batch was temporarily rejected, so that the batches sent after it cannot overtake it. */
  noteRejected(batch: Uint8Array, atMs?: number): void {
    this.actor.signal({ _tag: "BatchRejected", header: Uint8Array.from(batch.subarray(0, HEADER_BYTES)), atMs })
  }

  /** Reacts to a change of `PartitionStore.failure`. A failure takes effect at once, even in the middle of an input. */
  failureChanged(): void {
    if (this.#commit.failureChanged()) this.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  /**
   * Stops the actor, fails everything that is waiting, and rejects all further appends. Used on deletion, shutdown and
   * disk failure.
   */
  close(errorCode: ErrorCode): void {
    assert(errorCode !== ErrorCode.NONE, "a partition must be closed with an error code")
    if (this.closedWith !== ErrorCode.NONE) return
    this.#behavior.closeError = errorCode
    this.actor.stop()
    this.#state.failWaiters(errorCode)
    this.#commit.close(errorCode)
    this.#state.wakeReaders()
  }
}
