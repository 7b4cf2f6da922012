/**
 * One partition on this node: its mailbox, its log's state, and the fiber that appends to it.
 *
 * For each append it checks, assigns offsets, copies the batch into the commit ring and registers the waiter, without a
 * suspension in between: one serial section, so offsets are dense and the order in the WAL is the order of offsets. While
 * nothing waits, the section runs in the caller's turn. Otherwise (the ring has no room, a change of the log is under way)
 * appends go through the mailbox, and the fiber is the only one who takes from it. Nobody here ever waits for the disk.
 *
 * The batch proposer reports what is durable (`durable`), which moves the high watermark, completes waiters in offset order
 * and wakes parked readers. Reads are plain calls on the state and need no message.
 *
 * **With peers** a machine (`core/replication/Replica`) is in charge: it says whether this node leads, gives the offsets, and
 * says what is committed. On a node alone what is durable is committed, and there is no machine.
 *
 * An idle partition costs its state only: the fiber starts with the first append and there is no timer.
 *
 * Not here: bytes on disk (`storage/log/PartitionStore`), what the replicas say to each other, Kafka's request shapes.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ReturningBatches } from "@chronik-effect/core/log/ReturningBatches.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { brokenBy } from "@chronik-effect/core/node/ReplicaFailure.ts"
import type { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { lastOffsetDelta, maxTimestamp, NO_PRODUCER_ID, producerId } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Replica } from "@chronik-effect/core/replication/Replica.ts"
import { Watermarks } from "@chronik-effect/core/replication/Watermarks.ts"
import { Cause, Deferred, Effect, Exit, Queue, type Scope } from "effect"
import { makeMailbox } from "../actor/Mailbox.ts"
import { supervise } from "../actor/Supervisor.ts"
import type { PartitionStore, Read } from "../storage/log/PartitionStore.ts"
import type { Wal, WalFailed } from "../storage/wal/Wal.ts"
import { Append, AppendFailed, type AppendWaiter, DeferredAppend } from "./Append.ts"
import { ParkedReaders } from "./ParkedReaders.ts"
import { PartitionTransactions } from "./PartitionTransactions.ts"
import type { Pause } from "./Pause.ts"
import { WaiterQueue } from "./WaiterQueue.ts"

/** A change of the log other than an append (DeleteRecords, retention): runs on the fiber, between appends. */
export interface Control {
  readonly _tag: "Control"
  readonly run: Effect.Effect<void>
}

/** The machine in charge of a replicated partition, and the way to tell its shell of an append. */
export interface Charge {
  readonly replica: Replica<Uint8Array>
  /** Monotonic milliseconds, as the machine counts them. */
  readonly nowMs: () => number
  /** Writes of the machine wait for room in the log: an append must not overtake them. */
  readonly isHeldUp: () => boolean
  /** Completes when they are in the log: before that its room is theirs. */
  readonly written: Effect.Effect<void>
  /** The node is out of reach of the controller: another one may lead by now. */
  readonly isCutOff: () => boolean
  /** Another one may lead already, and know more of the producers than this one. */
  readonly isDoubted: () => boolean
  /** While this node may take no appends, and may again soon. */
  readonly pause: Pause
  readonly appended: () => void
}

export interface PartitionParts {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  /** Counted replicas, in sync or not. */
  readonly replicas: number
  readonly inSyncReplicas: number
  /** One of the broker's own topics: clients may read it, not write it. */
  readonly internal: boolean
  readonly stream: number
  readonly store: PartitionStore
  readonly settings: TopicSettings
  readonly wal: Wal["Service"]
  /** Monotonic microseconds. */
  readonly nowMicros: () => number
  /** Wall clock in milliseconds, for producer state. */
  readonly nowMillis: () => number
}

export class Partition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly stream: number
  readonly store: PartitionStore
  /** The machine's own where there is one. */
  watermarks: Watermarks
  readonly internal: boolean
  readonly transactions: PartitionTransactions
  leaderEpoch: number
  replicas: number
  inSyncReplicas: number
  settings: TopicSettings
  /** This node leads it and knows what is committed, or does so no longer: for who lives where its leader is. */
  onLeadership: () => void = () => {}
  /** What was appended and read since the start of the process, for metrics. */
  appendedBytes = 0
  appendedRecords = 0
  readBytes = 0
  /** From being named leader until what is committed was known, the last time. */
  takeoverMicros = 0

  readonly #wal: Wal["Service"]
  readonly #nowMicros: () => number
  readonly #nowMillis: () => number
  readonly #returning = new ReturningBatches()
  readonly #waiters = new WaiterQueue()
  /** With a machine: those of acks=1, who wait for this node's disk only. */
  readonly #local = new WaiterQueue()
  #charge: Charge | undefined
  /** The next append waits for the end of `Charge.pause`, not for room. */
  #isPaused = false
  /** Who waits until a majority has let go of records. */
  #starts: Array<{ readonly offset: number; readonly held: Deferred.Deferred<number, AppendFailed> }> = []
  #namedMicros = 0
  /** The epoch that is led here is committed (replication rule 23). */
  #epochCommitted = true
  #readers: ParkedReaders | undefined
  #mailbox: Queue.Queue<Append | Control> | undefined
  /** Messages in the mailbox or taken from it and not yet done: while there are any, every further one goes behind them. */
  #queued = 0
  #batch: ReadonlyArray<Append | Control> = []
  #taken = 0
  #run: ((start: Effect.Effect<unknown, never, Scope.Scope>) => void) | undefined
  /** Why nothing can be appended any more, or NONE. */
  #closed: ErrorCode = ErrorCode.NONE

  constructor(parts: PartitionParts, run: (start: Effect.Effect<unknown, never, Scope.Scope>) => void) {
    this.topic = parts.topic
    this.topicId = parts.topicId
    this.partition = parts.partition
    this.stream = parts.stream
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
    // Recovery has verified every batch below the log end on this node's disk, which is the whole quorum.
    this.watermarks = new Watermarks(parts.store.logStartOffset, parts.store.logEndOffset, parts.store.logEndOffset)
    this.transactions = new PartitionTransactions(parts.store.producers)
    this.transactions.settle(this.watermarks)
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
  /** Below it every replica has the log. */
  get heldByAll(): number {
    return this.#charge === undefined ? Number.POSITIVE_INFINITY : this.#charge.replica.heldByAll
  }
  /** NONE while the partition serves; otherwise the code that every append gets. */
  get closedWith(): ErrorCode {
    return this.#closed
  }
  /** This node leads it: only then it takes records. */
  get leads(): boolean {
    return this.#charge === undefined || this.#charge.replica.role === "leader"
  }
  /**
   * Another node leads it, and what is committed can be read here as well (KIP-392). Not while this node is out of reach of the
   * cluster: its readers would wait for records that others have long since.
   */
  get follows(): boolean {
    return this.#charge?.replica.role === "follower" && !this.isCutOff
  }
  /** The epoch that the cluster is in, as far as it is known here, whoever leads. */
  get epoch(): number {
    return Math.max(this.leaderEpoch, this.#charge?.replica.epoch ?? -1)
  }
  /** Out of reach of the controller for a session: another node may lead it, and know better. */
  get isCutOff(): boolean {
    return this.#charge?.isCutOff() === true
  }
  /** Of a leader: up to where a follower has the same log, durably; -1 when that is not known. */
  heldBy(node: number): number {
    return this.#charge?.replica.progress(node)?.match?.offset ?? -1
  }
  /** What was committed under earlier leaders is known to be: the end of the log may be told, and coordinators may load it. */
  get isSettled(): boolean {
    return this.#epochCommitted
  }
  /** Too few replicas are in sync for acks=all. A topic cannot ask for more replicas than it has. */
  get lacksReplicas(): boolean {
    if (this.#charge !== undefined) return this.#charge.replica.refusal(true) === "not-enough-replicas"
    return this.inSyncReplicas < Math.min(this.settings.minInsyncReplicas, this.replicas)
  }
  get mailboxDepth(): number {
    return this.#mailbox === undefined ? 0 : Queue.sizeUnsafe(this.#mailbox)
  }

  /**
   * Appends now if nobody is before it and the ring has room, else behind what the mailbox holds. Order of calls is order
   * of offsets.
   *
   * The serial section needs no suspension, so an empty mailbox need not be waited for: the batch is copied while it is hot
   * in the cache, and a turn of the loop and a wake-up of the fiber are saved for each append.
   */
  append(message: Append): void {
    if (this.#closed !== ErrorCode.NONE) return refuse(message, this.#closed)
    if (this.#queued > 0) {
      if (this.#isPaused && message.isOwn) return refuse(message, ErrorCode.NOT_LEADER_OR_FOLLOWER)
      return this.#offer(message)
    }
    try {
      if (!this.#appendNow(message, this.#nowMicros())) this.#offer(message)
    } catch (defect) {
      refuse(message, ErrorCode.UNKNOWN_SERVER_ERROR)
      this.broke(defect)
    }
  }

  /** Code of this partition threw, so its state cannot be trusted: the replica fails. */
  broke(defect: unknown): void {
    const stack = defect instanceof Error ? defect.stack : undefined
    if (stack !== undefined) this.store.context.report(`Internal error in ${this.topic}-${this.partition}: ${stack}`)
    this.store.fail(brokenBy(defect))
    // With peers clients are sent to the next leader instead.
    if (this.#charge === undefined) this.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  /**
   * Appends one batch built by the broker itself. Completes with its base offset when it is committed. Of a batch that belongs to a
   * transaction, a marker too, `transactionVersion` is the version of that.
   */
  readonly appendBatch = (batch: Uint8Array, transactionVersion = -1): Effect.Effect<number, AppendFailed> =>
    Effect.suspend(() => {
      const waiter = new DeferredAppend()
      const append = new Append(waiter, undefined, batch, 0, batch.length, -1)
      append.coordinatorVersion = transactionVersion
      append.isOwn = true
      this.append(append)
      return waiter.await
    })

  /** The producer's batch is refused for a moment: what it has sent behind it must not come first. */
  putOff(batch: Uint8Array, start = 0): void {
    const id = producerId(batch, start)
    if (id !== NO_PRODUCER_ID && this.store.producers.epochOf(id) < 0)
      this.#returning.refused(batch, start, this.#nowMicros() / 1000)
  }

  /** Runs `change` on the partition's fiber, between appends. */
  control(change: Effect.Effect<void>): void {
    if (this.#closed === ErrorCode.NONE) this.#offer({ _tag: "Control", run: change })
  }

  /** Whole batches from the one that contains `offset`, below `endOffset`. */
  read(offset: number, endOffset: number, maxBytes: number, minOneBatch: boolean): Read {
    assert(endOffset <= this.highWatermark, "a reader must not see beyond the high watermark")
    return this.store.read(offset, endOffset, maxBytes, minOneBatch)
  }

  /** Everything below `endOffset` is durable here, and with a replica set of one that is the quorum. */
  durable(endOffset: number): void {
    try {
      if (this.watermarks.committed(endOffset)) this.committed(this.watermarks.highWatermark)
    } catch (defect) {
      this.broke(defect)
    }
  }

  // --- with a machine

  /** From now on the machine decides. Before anything is appended. */
  putInCharge(charge: Charge): void {
    assert(this.#charge === undefined, "a partition has one machine")
    this.#charge = charge
    this.#epochCommitted = false
    this.watermarks = charge.replica.watermarks
  }

  /** The high watermark is at `offset`. */
  committed(offset: number): void {
    this.transactions.settle(this.watermarks)
    const short = this.#charge?.replica.lacksReplicas === true
    this.#waiters.completeBelow(offset, short ? ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND : ErrorCode.NONE)
    this.#readers?.moved(offset, this.watermarks.lastStableOffset, this.store.index)
  }

  /** This node's own disk has more of the log. */
  durableHere(): void {
    try {
      if (this.#local.size > 0) this.#local.completeBelow(this.#charge!.replica.durablePosition.offset)
    } catch (defect) {
      this.broke(defect)
    }
  }

  leadsIn(epoch: number): void {
    this.#namedMicros = this.#nowMicros()
    this.leaderEpoch = Math.max(this.leaderEpoch, epoch)
    this.transactions.settle(this.watermarks)
    this.wakeReaders()
  }

  epochCommitted(): void {
    this.#epochCommitted = true
    this.takeoverMicros = this.#nowMicros() - this.#namedMicros
    this.wakeReaders()
    this.onLeadership()
  }

  /** Rule 5: whoever waits in the epoch that ends is told before anything of the next one happens. */
  leftEpoch(): void {
    const led = this.#epochCommitted
    this.#epochCommitted = false
    this.#returning.clear()
    this.transactions.deposed()
    this.#waiters.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#local.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#failStarts(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#charge?.pause.look()
    this.wakeReaders()
    if (led) this.onLeadership()
  }

  /** The hand-over for which appends waited is given up. */
  goOn(): void {
    this.#charge?.pause.look()
  }

  /** Records below `offset` are no longer served. */
  startAt(offset: number): void {
    if (this.#charge !== undefined) {
      // Followers take their log start from the leader; the machine writes both.
      if (this.leads && offset > this.logStartOffset) this.#charge.replica.startAt(this.#charge.nowMs(), offset)
      return this.#charge.appended()
    }
    if (!this.watermarks.startsAt(offset)) return
    this.store.startAt(offset)
    this.wakeReaders()
  }

  /**
   * DeleteRecords: nothing below `offset`, which must not lie beyond the high watermark, is served from now on. Completes
   * with the log start when a crash can no longer bring the records back.
   */
  deleteRecords(offset: number): Effect.Effect<number, AppendFailed | WalFailed> {
    return Effect.suspend(() => {
      if (this.#closed !== ErrorCode.NONE) return Effect.fail(new AppendFailed({ errorCode: this.#closed }))
      assert(offset <= this.highWatermark, "records beyond the high watermark must not be deleted")
      this.startAt(offset)
      return this.#charge === undefined ? this.#logStartNoted : this.#startHeld(this.#charge.replica, offset)
    })
  }

  /** Once a majority has it no fail-over brings the records back. */
  #startHeld(replica: Replica<Uint8Array>, offset: number): Effect.Effect<number, AppendFailed> {
    if (replica.heldStartOffset >= offset) return Effect.succeed(this.logStartOffset)
    const held = Deferred.makeUnsafe<number, AppendFailed>()
    this.#starts.push({ offset, held })
    return Deferred.await(held)
  }

  /** A majority has let go of what lies below `offset`. */
  logStartHeld(offset: number): void {
    const done = this.#starts.filter((start) => start.offset <= offset)
    this.#starts = this.#starts.filter((start) => start.offset > offset)
    for (const { held } of done) Deferred.doneUnsafe(held, Exit.succeed(this.logStartOffset))
  }

  #failStarts(errorCode: ErrorCode): void {
    const failed = this.#starts
    this.#starts = []
    for (const { held } of failed) Deferred.doneUnsafe(held, Exit.fail(new AppendFailed({ errorCode })))
  }

  readonly #logStartNoted = Effect.gen({ self: this }, function* (this: Partition) {
    while (!this.store.noteLogStart()) {
      if (this.#wal.full()) return yield* new AppendFailed({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
      yield* this.#wal.room
    }
    const start = this.logStartOffset
    // Also where nothing moved: the request that moved it may not have been answered yet.
    yield* this.#wal.flushed
    return start
  })

  /** Where a reader parks that has looked at everything which may be read now. */
  readable(committedOnly: boolean): ReadableBytes {
    this.#readers ??= new ParkedReaders()
    return this.#readers.at(committedOnly ? this.lastStableOffset : this.highWatermark, committedOnly)
  }

  /** Fetches that wait for this partition. */
  get parkedReaders(): number {
    return this.#readers?.waiting ?? 0
  }

  /** Something other than new records has happened that readers must look at. */
  wakeReaders(): void {
    this.#readers?.wakeAll()
  }

  /** Refuses everything from now on, and fails what waits: on deletion, shutdown, a failed disk. */
  close(errorCode: ErrorCode): void {
    assert(errorCode !== ErrorCode.NONE, "a partition closes with an error")
    if (this.#closed !== ErrorCode.NONE) return
    this.#closed = errorCode
    this.#refuseTaken(errorCode)
    this.#charge?.pause.look()
    if (this.#mailbox !== undefined) {
      for (const message of Effect.runSync(Queue.clear(this.#mailbox))) {
        if (message._tag === "Append") refuse(message, errorCode)
        this.#queued--
      }
      // Its fiber would wait for the next message as long as the node lives, one for each deleted partition.
      Queue.shutdownUnsafe(this.#mailbox)
    }
    this.#waiters.failAll(errorCode)
    this.#local.failAll(errorCode)
    this.#failStarts(errorCode)
    this.wakeReaders()
  }

  #offer(message: Append | Control): void {
    if (this.#mailbox === undefined) this.#start()
    this.#queued++
    Queue.offerUnsafe(this.#mailbox!, message)
  }

  #start(): void {
    const mailbox = makeMailbox<Append | Control>()
    this.#mailbox = mailbox
    const fiber = supervise(
      {
        name: `partition ${this.topic}-${this.partition}`,
        part: "partitions",
        waits: { queue: "appends", deferred: "room in the log" },
        mailbox: () => this.#queued,
        restart: "never",
        onDown: (cause) => this.#died(cause)
      },
      this.#loop(mailbox)
    )
    this.#run!(fiber)
  }

  /** The log may have room while a machine's older writes still wait for their turn: to look at the room alone would be to spin. */
  readonly #room = Effect.suspend(() => (this.#charge?.isHeldUp() ? this.#charge.written : this.#wal.room))

  readonly #loop = Effect.fnUntraced(
    { self: this },
    function* (this: Partition, mailbox: Queue.Queue<Append | Control>) {
      while (this.#closed === ErrorCode.NONE) {
        this.#batch = yield* Queue.takeAll(mailbox)
        const now = this.#nowMicros()
        for (this.#taken = 0; this.#taken < this.#batch.length; ) {
          const message = this.#batch[this.#taken]!
          if (message._tag === "Control") yield* message.run
          else if (!this.#appendNow(message, now)) {
            yield* this.#isPaused ? this.#charge!.pause.wait : this.#room
            continue
          }
          this.#taken++
          this.#queued--
        }
        this.#batch = []
      }
    }
  )

  /** Only the append that threw gets an error that clients do not retry. A failed WAL is no fault of this replica. */
  #died(cause: Cause.Cause<unknown>): void {
    const message = this.#batch[this.#taken++]
    if (message?._tag === "Append") refuse(message, ErrorCode.UNKNOWN_SERVER_ERROR)
    if (message !== undefined) this.#queued--
    if (Cause.hasDies(cause)) this.broke(Cause.squash(cause))
    this.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  #refuseTaken(errorCode: ErrorCode): void {
    for (let i = this.#taken; i < this.#batch.length; i++) {
      const message = this.#batch[i]!
      if (message._tag === "Append") refuse(message, errorCode)
      this.#queued--
    }
    this.#batch = []
  }

  /** The serial section. False when the ring has no room: the same message is tried again. */
  #appendNow(message: Append, nowMicros: number): boolean {
    const { bytes, start, end } = message
    if (this.#closed !== ErrorCode.NONE) return refused(message, this.#closed)
    const charge = this.#charge
    if (charge !== undefined) {
      if (this.#mustWait(charge, message)) return false
      const errorCode = this.#refusalOfMachine(charge, message)
      if (errorCode !== ErrorCode.NONE) return refused(message, errorCode)
      if (charge.isHeldUp()) return false
    }
    const numbered = producerId(bytes, start) !== NO_PRODUCER_ID
    if (numbered && this.#answersProducer(message)) return true
    const baseOffset = this.watermarks.logEndOffset
    const endOffset = baseOffset + lastOffsetDelta(bytes, start) + 1
    const length = end - start
    const news = charge === undefined ? endOffset : charge.replica.nextSequence
    const epoch = charge === undefined ? this.leaderEpoch : charge.replica.epoch
    const address = this.store.append(bytes, start, end, baseOffset, epoch, news)
    if (address < 0) return this.#wal.full() ? refused(message, ErrorCode.KAFKA_STORAGE_ERROR) : false
    if (numbered) this.store.producers.appended(bytes, start, baseOffset, this.#nowMillis())
    if (charge === undefined) this.watermarks.appended(baseOffset, endOffset)
    else {
      const appended = charge.replica.append(charge.nowMs(), endOffset - baseOffset, length, message.acks === -1)
      assert(
        appended._tag === "Appended" && appended.baseOffset === baseOffset && appended.sequence === news,
        "the machine appends what the log has room for"
      )
      charge.appended()
    }
    if (numbered) {
      this.transactions.appended(producerId(bytes, start))
      if (this.#returning.size > 0) this.#returning.settled(producerId(bytes, start))
      this.transactions.settle(this.watermarks)
    }
    this.appendedBytes += length
    this.appendedRecords += endOffset - baseOffset
    message.baseOffset = baseOffset
    message.endOffset = endOffset
    message.appendedMicros = nowMicros
    message.stream = this.stream
    message.address = address
    if (message.acks !== 0) (charge !== undefined && message.acks === 1 ? this.#local : this.#waiters).push(message)
    message.waiter.copied(message)
    return true
  }

  /** Whether the batch is refused for what its producer has sent before, or a retry: then it is not appended. */
  #answersProducer(message: Append): boolean {
    const { bytes, start, coordinatorVersion } = message
    let errorCode: ErrorCode
    if (coordinatorVersion >= 0) errorCode = this.transactions.refusalOfCoordinator(bytes, start, coordinatorVersion)
    else {
      const check = this.store.producers.check(bytes, start, this.#nowMillis())
      const { duplicate } = check
      errorCode = check.errorCode
      if (duplicate !== undefined) return this.#answerDuplicate(message, duplicate.baseOffset, duplicate.endOffset)
      if (errorCode === ErrorCode.NONE) errorCode = this.transactions.refusalOfBatch(bytes, start, message.enrolment)
      if (
        errorCode === ErrorCode.NONE &&
        this.#returning.size > 0 &&
        this.#returning.isExpectedBefore(bytes, start, this.#nowMicros() / 1000)
      )
        errorCode = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    }
    if (errorCode === ErrorCode.NONE) return false
    // Many a client gives up for ever at such an answer, so it must not come from one that has missed what was sent to the next leader.
    const isKnown = coordinatorVersion >= 0 || this.#charge?.isDoubted() !== true
    return refused(message, isKnown ? errorCode : ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /** It may perhaps be taken in a moment: see `Pause`. */
  #mustWait({ replica, isCutOff, pause }: Charge, { acks, isOwn }: Append): boolean {
    const reason = replica.refusal(acks === -1)
    const isPaused = reason === "parked" || (reason === undefined && isCutOff() && this.#wal.problem() === undefined)
    this.#isPaused = isPaused && !isOwn && pause.mayWait()
    if (!isPaused) pause.end()
    return this.#isPaused
  }

  #refusalOfMachine(charge: Charge, { bytes, start, acks }: Append): ErrorCode {
    const reason = charge.replica.refusal(acks === -1)
    if (reason === "not-leader") return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const isSick = this.#wal.problem() !== undefined
    if (reason === undefined && !charge.isCutOff() && !isSick) return ErrorCode.NONE
    this.putOff(bytes, start)
    if (isSick) return ErrorCode.KAFKA_STORAGE_ERROR
    return reason === undefined ? ErrorCode.NOT_LEADER_OR_FOLLOWER : REFUSALS[reason]
  }

  /** A retry of a batch that is held: it completes where the original does, which may still be on its way to the disk. */
  #answerDuplicate(message: Append, baseOffset: number, endOffset: number): boolean {
    message.baseOffset = baseOffset
    message.endOffset = endOffset
    message.waiter.copied(message)
    if (this.settings.timestampType === "LogAppendTime") {
      const time = storedTime(this.store, baseOffset, endOffset)
      if (typeof time !== "number") {
        // What is in files is committed: nothing but the time is waited for.
        const answered = Effect.map(time, (found) => {
          message.storedTime = found
          message.waiter.appended(message, ErrorCode.NONE)
        })
        this.#run!(answered)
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
 * The log's time of the batch at `baseOffset`, at once or when it was read; -1 when it is gone. A damaged file is no reason to
 * refuse what is stored: its readers are told.
 */
const storedTime = (store: PartitionStore, baseOffset: number, endOffset: number): number | Effect.Effect<number> => {
  const inWal = store.index.exactly(baseOffset)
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

const REFUSALS = {
  // It has waited long enough: the client looks for the new leader.
  parked: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  "not-enough-replicas": ErrorCode.NOT_ENOUGH_REPLICAS
} as const

const refuse = (message: Append, errorCode: ErrorCode): void => {
  message.waiter.copied(message)
  message.waiter.appended(message, errorCode)
}

const refused = (message: Append, errorCode: ErrorCode): true => {
  refuse(message, errorCode)
  return true
}

export type { AppendWaiter }
