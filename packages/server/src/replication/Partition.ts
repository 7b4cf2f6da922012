/**
 * One partition on this node: its log state, the fiber that appends to the log, and that fiber's mailbox (message
 * queue).
 *
 * For each append, the partition validates the batch, assigns offsets, copies the batch into the commit ring (the
 * in-memory buffer of the newest WAL records) and registers the waiter (the callback that receives the result). It does
 * all this without suspending. Because of this serial section, offsets are assigned without gaps and WAL order equals
 * offset order. While nothing is queued, the section runs synchronously in the caller. Otherwise (the ring is full, or
 * another log change is in progress), appends go through the mailbox, which only the fiber reads. Nothing here ever
 * waits for the disk.
 *
 * The batch proposer reports durable offsets through `durable`, which advances the high watermark, completes waiters in
 * offset order and wakes waiting readers. Reads are plain method calls and need no message.
 *
 * **In a cluster**, a state machine (`core/replication/Replica`) decides whether this node is the leader and
 * what is committed. A standalone node has no state machine, and everything durable is committed.
 *
 * An idle partition costs only its state: the fiber starts with the first append, and there is no timer.
 *
 * Other modules handle the bytes on disk (`storage/log/PartitionStore`), the replication protocol and Kafka's request
 * formats.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ExpectedRetries } from "@chronik-effect/core/log/ExpectedRetries.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { failureFromDefect } from "@chronik-effect/core/node/ReplicaFailure.ts"
import type { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { lastOffsetDelta, maxTimestamp, NO_PRODUCER_ID, producerId } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Replica } from "@chronik-effect/core/replication/Replica.ts"
import { Watermarks } from "@chronik-effect/core/replication/Watermarks.ts"
import { Cause, Deferred, Effect, Exit, Queue, type Scope } from "effect"
import { makeMailbox } from "../actor/Mailbox.ts"
import { supervise } from "../actor/Supervisor.ts"
import { afterCallback } from "../io/EventLoopTick.ts"
import type { PartitionStore, Read } from "../storage/log/PartitionStore.ts"
import type { Wal, WalFailed } from "../storage/wal/Wal.ts"
import { Append, AppendFailed, type AppendWait, type AppendWaiter, DeferredAppend } from "./Append.ts"
import { PartitionTransactions } from "./PartitionTransactions.ts"
import type { Pause } from "./Pause.ts"
import { WaiterQueue } from "./WaiterQueue.ts"
import { WaitingReaders } from "./WaitingReaders.ts"

/** A log change other than an append (DeleteRecords, retention). It runs on the fiber, between appends. */
export interface Control {
  readonly _tag: "Control"
  readonly run: Effect.Effect<void>
}

/** A replicated partition's handle to its state machine, and to the driver code that must be notified of appends. */
export interface ReplicaHandle {
  readonly replica: Replica<Uint8Array>
  /** Returns the state machine's monotonic time in milliseconds. */
  readonly nowMs: () => number
  /** Whether state machine writes are waiting for WAL space. An append must not overtake them. */
  readonly hasQueuedWrites: () => boolean
  /**
   * Completes when the state machine's queued writes are in the WAL. Until then, any free space is reserved for them.
   */
  readonly written: Effect.Effect<void>
  /** Whether this node has lost contact with the controller, so that another node may be the leader by now. */
  readonly isIsolated: () => boolean
  /** Whether another node may already be the leader and have newer producer state than this node. */
  readonly mayBeDeposed: () => boolean
  /** Holds appends while this node temporarily cannot accept them. */
  readonly pause: Pause
  readonly appended: () => void
}

export interface PartitionParts {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  /** The number of full replicas, in sync or not, excluding replicas that are being added. */
  readonly replicas: number
  readonly inSyncReplicas: number
  /** Whether this is an internal topic, which clients may read but not write. */
  readonly internal: boolean
  readonly logId: number
  readonly store: PartitionStore
  readonly settings: TopicSettings
  readonly wal: Wal["Service"]
  /** Returns the monotonic time in microseconds. */
  readonly nowMicros: () => number
  /** Returns the wall-clock time in milliseconds, for producer state. */
  readonly nowMillis: () => number
}

export class Partition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly logId: number
  readonly store: PartitionStore
  /** The partition's watermarks. They belong to the state machine, if there is one. */
  watermarks: Watermarks
  readonly internal: boolean
  readonly transactions: PartitionTransactions
  leaderEpoch: number
  replicas: number
  inSyncReplicas: number
  settings: TopicSettings
  /**
   * Called when this node becomes the leader and has committed its epoch, and when it stops leading. Used by components
   * that run on the partition's leader.
   */
  onLeadership: () => void = () => {}
  /** Totals since the process started, for metrics. */
  appendedBytes = 0
  appendedRecords = 0
  readBytes = 0
  /** The duration of the last takeover, from being named leader until the epoch was committed. */
  takeoverMicros = 0

  readonly #wal: Wal["Service"]
  readonly #nowMicros: () => number
  readonly #nowMillis: () => number
  readonly #expectedRetries = new ExpectedRetries()
  readonly #waiters = new WaiterQueue()
  /** The acks=1 appends of a replicated partition, which wait only for this node's disk. */
  readonly #localWaiters = new WaiterQueue()
  #replicaHandle: ReplicaHandle | undefined
  /** Whether the next append is waiting for `ReplicaHandle.pause` to end, as opposed to waiting for space. */
  #isPaused = false
  /** DeleteRecords requests that are waiting for a majority to advance the log start offset. */
  #logStartWaiters: Array<{ readonly offset: number; readonly held: Deferred.Deferred<number, AppendFailed> }> = []
  #electedMicros = 0
  /** Whether the epoch that this node leads is committed (replication rule 23). */
  #epochCommitted = true
  #readers: WaitingReaders | undefined
  #mailbox: Queue.Queue<Append | Control> | undefined
  /**
   * The number of messages that are in the mailbox or still being processed. While it is not 0, new messages queue
   * behind them.
   */
  #queued = 0
  #dequeued: ReadonlyArray<Append | Control> = []
  #processedCount = 0
  #run: ((start: Effect.Effect<unknown, never, Scope.Scope>) => void) | undefined
  /** The reason why the partition no longer accepts appends, or NONE. */
  #closeError: ErrorCode = ErrorCode.NONE

  constructor(parts: PartitionParts, run: (start: Effect.Effect<unknown, never, Scope.Scope>) => void) {
    this.topic = parts.topic
    this.topicId = parts.topicId
    this.partition = parts.partition
    this.logId = parts.logId
    this.store = parts.store
    this.internal = parts.internal
    this.leaderEpoch = parts.leaderEpoch
    this.replicas = parts.replicas
    this.inSyncReplicas = parts.inSyncReplicas
    this.settings = parts.settings
    this.#wal = parts.wal
    this.#nowMicros = parts.nowMicros
    this.#nowMillis = parts.nowMillis
    this.#run = run
    // Start with the whole log committed: recovery has verified every batch on this node's disk, and without a state
    // machine this node is the whole quorum.
    this.watermarks = new Watermarks(parts.store.logStartOffset, parts.store.logEndOffset, parts.store.logEndOffset)
    this.transactions = new PartitionTransactions(parts.store.producers)
    this.transactions.updateLastStableOffset(this.watermarks)
  }

  get logStartOffset(): number {
    return this.watermarks.logStartOffset
  }
  get highWatermark(): number {
    return this.watermarks.highWatermark
  }
  get lastStableOffset(): number {
    return this.watermarks.lastStableOffset
  }
  get logEndOffset(): number {
    return this.watermarks.logEndOffset
  }
  /** The offset below which every replica has all records. */
  get heldByAll(): number {
    return this.#replicaHandle === undefined ? Number.POSITIVE_INFINITY : this.#replicaHandle.replica.heldByAll
  }
  /** NONE while the partition is serving; otherwise the error code that every append gets. */
  get closedWith(): ErrorCode {
    return this.#closeError
  }
  /** Whether this node is the leader. Only the leader accepts records. */
  get leads(): boolean {
    return this.#replicaHandle === undefined || this.#replicaHandle.replica.role === "leader"
  }
  /**
   * Whether this node is a follower that can serve committed records (KIP-392). False while it is isolated from the
   * cluster, because its readers would wait for records that other replicas have long had.
   */
  get follows(): boolean {
    return this.#replicaHandle?.replica.role === "follower" && !this.isIsolated
  }
  /** The latest leader epoch known on this node, regardless of which node leads. */
  get epoch(): number {
    return Math.max(this.leaderEpoch, this.#replicaHandle?.replica.epoch ?? -1)
  }
  /**
   * Whether the controller has been unreachable for a session timeout. Another node may then be the leader and have
   * newer state.
   */
  get isIsolated(): boolean {
    return this.#replicaHandle?.isIsolated() === true
  }
  /**
   * On the leader, returns the offset up to which a follower's durable log matches the leader's, or -1 if that is
   * unknown.
   */
  matchOffsetOf(node: number): number {
    return this.#replicaHandle?.replica.progress(node)?.match?.offset ?? -1
  }
  /**
   * Whether this leader's epoch is committed, so that it knows everything that earlier leaders committed. Only then may
   * the leader report the log end offset, and only then may coordinators load the log.
   */
  get isEpochCommitted(): boolean {
    return this.#epochCommitted
  }
  /** Whether too few replicas are in sync for acks=all. The minimum is capped at the topic's replication factor. */
  get lacksReplicas(): boolean {
    if (this.#replicaHandle !== undefined) return this.#replicaHandle.replica.rejection(true) === "not-enough-replicas"
    return this.inSyncReplicas < Math.min(this.settings.minInsyncReplicas, this.replicas)
  }

  /**
   * Appends immediately if nothing is queued and the ring has space; otherwise queues the append in the mailbox.
   * Offsets are assigned in call order.
   *
   * The serial section never suspends, so an empty mailbox can be bypassed. The batch is then copied while it is hot in
   * the CPU cache, and each append saves an event-loop tick and a fiber wake-up.
   */
  append(message: Append): void {
    if (this.#closeError !== ErrorCode.NONE) return reject(message, this.#closeError)
    if (this.#queued > 0) {
      if (this.#isPaused && message.isInternal) return reject(message, ErrorCode.NOT_LEADER_OR_FOLLOWER)
      return this.#offer(message)
    }
    try {
      if (!this.#appendNow(message, this.#nowMicros())) this.#offer(message)
    } catch (defect) {
      reject(message, ErrorCode.UNKNOWN_SERVER_ERROR)
      this.failWithDefect(defect)
    }
  }

  /** Fails the replica after this partition's code has thrown, because its state can no longer be trusted. */
  failWithDefect(defect: unknown): void {
    const stack = defect instanceof Error ? defect.stack : undefined
    if (stack !== undefined) this.store.context.report(`Internal error in ${this.topic}-${this.partition}: ${stack}`)
    this.store.fail(failureFromDefect(defect))
    // Close the partition only on a standalone node. In a cluster, clients are sent to the next leader instead.
    if (this.#replicaHandle === undefined) this.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  /**
   * Appends a batch that the broker itself built, and completes with its base offset once it is committed. For a
   * transactional batch or a transaction marker, `transactionVersion` is the transaction's version.
   */
  readonly appendBatch = (batch: Uint8Array, transactionVersion = -1): Effect.Effect<number, AppendFailed> =>
    Effect.suspend(() => {
      const waiter = new DeferredAppend()
      const append = new Append(waiter, undefined, batch, 0, batch.length, -1)
      append.coordinatorVersion = transactionVersion
      append.isInternal = true
      this.append(append)
      return waiter.await
    })

  /** Records that a producer's batch was temporarily rejected, so that the batches sent after it cannot overtake it. */
  noteRejected(batch: Uint8Array, start = 0): void {
    const id = producerId(batch, start)
    if (id !== NO_PRODUCER_ID && this.store.producers.epochOf(id) < 0)
      this.#expectedRetries.recordRejection(batch, start, this.#nowMicros() / 1000)
  }

  get name(): string {
    return `partition ${this.topic}-${this.partition}`
  }

  /** Describes what an unfinished append is waiting for. */
  waitOf({ endOffset, acks }: Append): AppendWait {
    if (endOffset < 0) return { stage: "mailbox", waitsFor: "the write-ahead log has no space", nodes: [] }
    const replica = this.#replicaHandle?.replica
    const isLocal = replica === undefined || acks === 1 || replica.durablePosition.offset < endOffset
    const nodes = isLocal
      ? []
      : replica.isr.filter((node) => (replica.progress(node)?.match?.offset ?? endOffset) < endOffset)
    if (isLocal)
      return { stage: "local-disk", waitsFor: `the local disk has not synced offset ${endOffset - 1}`, nodes }
    return {
      stage: "replicas",
      waitsFor: `node ${nodes.join(", ")} has not acknowledged offset ${endOffset - 1}`,
      nodes
    }
  }

  /** Runs `change` on the partition's fiber, between appends. */
  control(change: Effect.Effect<void>): void {
    if (this.#closeError === ErrorCode.NONE) this.#offer({ _tag: "Control", run: change })
  }

  /** Reads whole batches, from the batch that contains `offset` up to `endOffset` (exclusive). */
  read(offset: number, endOffset: number, maxBytes: number, minOneBatch: boolean): Read {
    assert(endOffset <= this.highWatermark, "a reader must not read beyond the high watermark")
    return this.store.read(offset, endOffset, maxBytes, minOneBatch)
  }

  /** Called when everything below `endOffset` is durable on this node. With a single replica, that is the quorum. */
  durable(endOffset: number): void {
    try {
      if (this.watermarks.committed(endOffset)) this.committed(this.watermarks.highWatermark)
    } catch (defect) {
      this.failWithDefect(defect)
    }
  }

  // --- replicated partitions

  /** Hands control to the state machine. Call it before the first append. */
  attachReplica(handle: ReplicaHandle): void {
    assert(this.#replicaHandle === undefined, "a partition must have only one state machine")
    this.#replicaHandle = handle
    this.#epochCommitted = false
    this.watermarks = handle.replica.watermarks
  }

  /** Called when the high watermark has advanced to `offset`. */
  committed(offset: number): void {
    this.transactions.updateLastStableOffset(this.watermarks)
    const lacksReplicas = this.#replicaHandle?.replica.lacksReplicas === true
    this.#waiters.completeBelow(offset, lacksReplicas ? ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND : ErrorCode.NONE)
    this.#readers?.moved(offset, this.watermarks.lastStableOffset, this.store.index)
  }

  /** Called when more of the log is durable on this node's own disk. */
  locallyDurable(): void {
    try {
      if (this.#localWaiters.size > 0)
        this.#localWaiters.completeBelow(this.#replicaHandle!.replica.durablePosition.offset)
    } catch (defect) {
      this.failWithDefect(defect)
    }
  }

  becameLeader(epoch: number): void {
    this.#electedMicros = this.#nowMicros()
    this.leaderEpoch = Math.max(this.leaderEpoch, epoch)
    this.transactions.updateLastStableOffset(this.watermarks)
    this.wakeReaders()
  }

  epochCommitted(): void {
    this.#epochCommitted = true
    this.takeoverMicros = this.#nowMicros() - this.#electedMicros
    this.wakeReaders()
    this.onLeadership()
  }

  /** Fails all pending requests of the epoch that is ending, before anything happens in the next epoch (rule 5). */
  leftEpoch(): void {
    const wasLeader = this.#epochCommitted
    this.#epochCommitted = false
    this.#expectedRetries.clear()
    this.transactions.deposed()
    this.#waiters.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#localWaiters.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#failLogStartWaiters(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#replicaHandle?.pause.wake()
    this.wakeReaders()
    if (wasLeader) this.onLeadership()
  }

  /** Resumes appends after the leadership transfer that they were waiting for has been abandoned. */
  resumeAppends(): void {
    this.#replicaHandle?.pause.wake()
  }

  /** Advances the log start offset. Records below `offset` are no longer served. */
  startAt(offset: number): void {
    if (this.#replicaHandle !== undefined) {
      // Only the leader moves the log start offset here; followers get theirs from the leader. In both roles, the state
      // machine writes the new offset to the log.
      if (this.leads && offset > this.logStartOffset)
        this.#replicaHandle.replica.startAt(this.#replicaHandle.nowMs(), offset)
      return this.#replicaHandle.appended()
    }
    if (!this.watermarks.startsAt(offset)) return
    this.store.startAt(offset)
    this.wakeReaders()
  }

  /**
   * Handles DeleteRecords: stops serving records below `offset`, which must not exceed the high watermark. Completes
   * with the log start offset once a crash can no longer bring the records back.
   */
  deleteRecords(offset: number): Effect.Effect<number, AppendFailed | WalFailed> {
    return Effect.suspend(() => {
      if (this.#closeError !== ErrorCode.NONE) return Effect.fail(new AppendFailed({ errorCode: this.#closeError }))
      assert(offset <= this.highWatermark, "records beyond the high watermark must not be deleted")
      this.startAt(offset)
      return this.#replicaHandle === undefined
        ? this.#persistLogStart
        : this.#awaitLogStartCommitted(this.#replicaHandle.replica, offset)
    })
  }

  /** Waits until a majority has the new log start offset. After that, no failover can bring the records back. */
  #awaitLogStartCommitted(replica: Replica<Uint8Array>, offset: number): Effect.Effect<number, AppendFailed> {
    if (replica.heldStartOffset >= offset) return Effect.succeed(this.logStartOffset)
    const held = Deferred.makeUnsafe<number, AppendFailed>()
    this.#logStartWaiters.push({ offset, held })
    return Deferred.await(held)
  }

  /** Called when a majority has advanced its log start to `offset`. */
  logStartHeld(offset: number): void {
    const done = this.#logStartWaiters.filter((start) => start.offset <= offset)
    this.#logStartWaiters = this.#logStartWaiters.filter((start) => start.offset > offset)
    for (const { held } of done) Deferred.doneUnsafe(held, Exit.succeed(this.logStartOffset))
  }

  #failLogStartWaiters(errorCode: ErrorCode): void {
    const failed = this.#logStartWaiters
    this.#logStartWaiters = []
    for (const { held } of failed) Deferred.doneUnsafe(held, Exit.fail(new AppendFailed({ errorCode })))
  }

  readonly #persistLogStart = Effect.gen({ self: this }, function* (this: Partition) {
    while (!this.store.noteLogStart()) {
      if (this.#wal.full()) return yield* new AppendFailed({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
      yield* this.#wal.awaitSpace
    }
    const start = this.logStartOffset
    // Wait even if the log start did not move: the request that moved it may not have completed yet.
    yield* this.#wal.awaitDurable
    return start
  })

  /** Returns the wait list for a reader that has read everything that is currently readable. */
  readable(committedOnly: boolean): ReadableBytes {
    this.#readers ??= new WaitingReaders()
    return this.#readers.at(committedOnly ? this.lastStableOffset : this.highWatermark, committedOnly)
  }

  /** The number of fetches that are waiting for this partition. */
  get waitingReaders(): number {
    return this.#readers?.waiting ?? 0
  }

  /** Wakes all readers after a change other than new records. */
  wakeReaders(): void {
    this.#readers?.wakeAll()
  }

  /** Fails everything that is waiting and rejects all further appends. Used on deletion, shutdown and disk failure. */
  close(errorCode: ErrorCode): void {
    assert(errorCode !== ErrorCode.NONE, "a partition must be closed with an error code")
    if (this.#closeError !== ErrorCode.NONE) return
    this.#closeError = errorCode
    this.#rejectDequeued(errorCode)
    this.#replicaHandle?.pause.wake()
    if (this.#mailbox !== undefined) {
      for (const message of Effect.runSync(Queue.clear(this.#mailbox))) {
        if (message._tag === "Append") reject(message, errorCode)
        this.#queued--
      }
      // Shut the mailbox down, or each deleted partition would leave a fiber that waits for messages until the node
      // stops.
      Queue.shutdownUnsafe(this.#mailbox)
    }
    this.#waiters.failAll(errorCode)
    this.#localWaiters.failAll(errorCode)
    this.#failLogStartWaiters(errorCode)
    this.wakeReaders()
  }

  #offer(message: Append | Control): void {
    if (this.#mailbox === undefined) this.#start()
    this.#queued++
    Queue.offerUnsafe(this.#mailbox!, message)
  }

  #start(): void {
    const mailbox = makeMailbox<Append | Control>(Number.POSITIVE_INFINITY, afterCallback)
    this.#mailbox = mailbox
    const fiber = supervise(
      {
        name: `partition ${this.topic}-${this.partition}`,
        part: "partitions",
        waits: { queue: "appends", deferred: "space in the write-ahead log" },
        mailbox: () => this.#queued,
        restart: "never",
        onDown: (cause) => this.#onFiberFailure(cause)
      },
      this.#loop(mailbox)
    )
    this.#run!(fiber)
  }

  /**
   * Waits until the next append can proceed. If state machine writes are queued, it waits for those writes and not for
   * WAL space. The WAL may already have space, so waiting for space would be a busy loop.
   */
  readonly #awaitSpace = Effect.suspend(() =>
    this.#replicaHandle?.hasQueuedWrites() ? this.#replicaHandle.written : this.#wal.awaitSpace
  )

  readonly #loop = Effect.fnUntraced(
    { self: this },
    function* (this: Partition, mailbox: Queue.Queue<Append | Control>) {
      while (this.#closeError === ErrorCode.NONE) {
        this.#dequeued = yield* Queue.takeAll(mailbox)
        const now = this.#nowMicros()
        for (this.#processedCount = 0; this.#processedCount < this.#dequeued.length; ) {
          const message = this.#dequeued[this.#processedCount]!
          if (message._tag === "Control") yield* message.run
          else if (!this.#appendNow(message, now)) {
            yield* this.#isPaused ? this.#replicaHandle!.pause.wait : this.#awaitSpace
            continue
          }
          this.#processedCount++
          this.#queued--
        }
        this.#dequeued = []
      }
    }
  )

  /**
   * Handles the fiber's failure. Only the append that threw gets a non-retriable error. A WAL failure does not mark
   * this replica as failed.
   */
  #onFiberFailure(cause: Cause.Cause<unknown>): void {
    const message = this.#dequeued[this.#processedCount++]
    if (message?._tag === "Append") reject(message, ErrorCode.UNKNOWN_SERVER_ERROR)
    if (message !== undefined) this.#queued--
    if (Cause.hasDies(cause)) this.failWithDefect(Cause.squash(cause))
    this.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  #rejectDequeued(errorCode: ErrorCode): void {
    for (let i = this.#processedCount; i < this.#dequeued.length; i++) {
      const message = this.#dequeued[i]!
      if (message._tag === "Append") reject(message, errorCode)
      this.#queued--
    }
    this.#dequeued = []
  }

  /**
   * Runs the serial section. Returns false if the append has to wait, for space or for a pause to end. The same message
   * is then retried.
   */
  #appendNow(message: Append, nowMicros: number): boolean {
    const { bytes, start, end } = message
    if (this.#closeError !== ErrorCode.NONE) return rejectAsHandled(message, this.#closeError)
    const handle = this.#replicaHandle
    if (handle !== undefined) {
      if (this.#mustWait(handle, message)) return false
      const errorCode = this.#replicaRejection(handle, message)
      if (errorCode !== ErrorCode.NONE) return rejectAsHandled(message, errorCode)
      if (handle.hasQueuedWrites()) return false
    }
    const hasProducerId = producerId(bytes, start) !== NO_PRODUCER_ID
    if (hasProducerId && this.#rejectOrDeduplicate(message)) return true
    const baseOffset = this.watermarks.logEndOffset
    const endOffset = baseOffset + lastOffsetDelta(bytes, start) + 1
    const length = end - start
    const writeSequence = handle === undefined ? endOffset : handle.replica.nextSequence
    const epoch = handle === undefined ? this.leaderEpoch : handle.replica.epoch
    const address = this.store.append(bytes, start, end, baseOffset, epoch, writeSequence)
    if (address < 0) return this.#wal.full() ? rejectAsHandled(message, ErrorCode.KAFKA_STORAGE_ERROR) : false
    if (hasProducerId) this.store.producers.appended(bytes, start, baseOffset, this.#nowMillis())
    if (handle === undefined) this.watermarks.appended(baseOffset, endOffset)
    else {
      const appended = handle.replica.append(handle.nowMs(), endOffset - baseOffset, length, message.acks === -1)
      assert(
        appended._tag === "Appended" && appended.baseOffset === baseOffset && appended.sequence === writeSequence,
        "the state machine must accept the batch that was written to the log"
      )
      handle.appended()
    }
    if (hasProducerId) {
      this.transactions.appended(producerId(bytes, start))
      if (this.#expectedRetries.size > 0) this.#expectedRetries.remove(producerId(bytes, start))
      this.transactions.updateLastStableOffset(this.watermarks)
    }
    this.appendedBytes += length
    this.appendedRecords += endOffset - baseOffset
    message.baseOffset = baseOffset
    message.endOffset = endOffset
    message.appendedMicros = nowMicros
    message.logId = this.logId
    message.address = address
    if (message.acks !== 0)
      (handle !== undefined && message.acks === 1 ? this.#localWaiters : this.#waiters).push(message)
    message.waiter.copied(message)
    return true
  }

  /**
   * Checks the batch against its producer's state. Returns true if it was rejected or is a duplicate, in which case it
   * is not appended.
   */
  #rejectOrDeduplicate(message: Append): boolean {
    const { bytes, start, coordinatorVersion } = message
    let errorCode: ErrorCode
    if (coordinatorVersion >= 0) errorCode = this.transactions.checkCoordinatorBatch(bytes, start, coordinatorVersion)
    else {
      const check = this.store.producers.check(bytes, start, this.#nowMillis())
      const { duplicate } = check
      errorCode = check.errorCode
      if (duplicate !== undefined) return this.#completeDuplicate(message, duplicate.baseOffset, duplicate.endOffset)
      if (errorCode === ErrorCode.NONE)
        errorCode = this.transactions.checkProducerBatch(bytes, start, message.verification)
      if (
        errorCode === ErrorCode.NONE &&
        this.#expectedRetries.size > 0 &&
        this.#expectedRetries.isExpectedBefore(bytes, start, this.#nowMicros() / 1000)
      )
        errorCode = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    }
    if (errorCode === ErrorCode.NONE) return false
    // Return NOT_LEADER_OR_FOLLOWER instead if this node may have missed batches sent to a newer leader. Its producer
    // state could then be stale, and many clients treat producer errors as fatal.
    const isStateCurrent = coordinatorVersion >= 0 || this.#replicaHandle?.mayBeDeposed() !== true
    return rejectAsHandled(message, isStateCurrent ? errorCode : ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /** Returns whether the append should wait, because it may be accepted shortly. See `Pause`. */
  #mustWait({ replica, isIsolated, pause }: ReplicaHandle, { acks, isInternal }: Append): boolean {
    const reason = replica.rejection(acks === -1)
    const isPaused = reason === "parked" || (reason === undefined && isIsolated() && this.#wal.problem() === undefined)
    this.#isPaused = isPaused && !isInternal && pause.mayWait()
    if (!isPaused) pause.end()
    return this.#isPaused
  }

  #replicaRejection(handle: ReplicaHandle, { bytes, start, acks }: Append): ErrorCode {
    const reason = handle.replica.rejection(acks === -1)
    if (reason === "not-leader") return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const isUnhealthy = this.#wal.problem() !== undefined
    if (reason === undefined && !handle.isIsolated() && !isUnhealthy) return ErrorCode.NONE
    this.noteRejected(bytes, start)
    if (isUnhealthy) return ErrorCode.KAFKA_STORAGE_ERROR
    return reason === undefined ? ErrorCode.NOT_LEADER_OR_FOLLOWER : REJECTIONS[reason]
  }

  /**
   * Handles a retry of a batch that is already in the log. The retry completes together with the original batch, which
   * may not be durable yet.
   */
  #completeDuplicate(message: Append, baseOffset: number, endOffset: number): boolean {
    message.baseOffset = baseOffset
    message.endOffset = endOffset
    message.waiter.copied(message)
    if (this.settings.timestampType === "LogAppendTime") {
      const time = storedTime(this.store, baseOffset, endOffset)
      if (typeof time !== "number") {
        // The batch is in a segment file and therefore committed, so wait only for the timestamp lookup.
        const responded = Effect.map(time, (found) => {
          message.storedTime = found
          message.waiter.appended(message, ErrorCode.NONE)
        })
        this.#run!(responded)
        return true
      }
      message.storedTime = time
    }
    if (endOffset <= this.watermarks.highWatermark) message.waiter.appended(message, ErrorCode.NONE)
    else this.#waiters.push(message)
    return true
  }
}

/**
 * Returns the log append time of the batch at `baseOffset`, or an effect that reads it from disk. Returns -1 if the
 * batch is gone or unreadable: a damaged file is no reason to reject the retry of a stored batch, and the damage is
 * reported to readers.
 */
const storedTime = (store: PartitionStore, baseOffset: number, endOffset: number): number | Effect.Effect<number> => {
  const inWal = store.index.indexOfExact(baseOffset)
  if (inWal >= 0) return store.index.maxTimestamp(inWal)
  try {
    const read = store.read(baseOffset, endOffset, 1, true)
    if (read.cold === undefined) return timeIn(read)
    return Effect.catchCause(Effect.map(store.readCold(read.cold), timeIn), () => Effect.succeed(-1))
  } catch {
    return -1
  }
}

const timeIn = (read: Read): number => {
  const [batch] = read.slices
  const time = batch === undefined ? -1 : maxTimestamp(batch, 0)
  for (const lease of read.leases) lease.release()
  return time
}

const REJECTIONS = {
  // The append has waited too long for a leadership transfer, so the client should look for the new leader.
  parked: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  "not-enough-replicas": ErrorCode.NOT_ENOUGH_REPLICAS
} as const

const reject = (message: Append, errorCode: ErrorCode): void => {
  message.waiter.copied(message)
  message.waiter.appended(message, errorCode)
}

const rejectAsHandled = (message: Append, errorCode: ErrorCode): true => {
  reject(message, errorCode)
  return true
}

export type { AppendWaiter }
