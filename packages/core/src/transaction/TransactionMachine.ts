/**
 * The transaction state machine. It holds all transactional ids of one `__transaction_state` partition.
 *
 * Each id has two states. A request updates the *planned* state immediately, and the *committed* state once its record
 * is in the log. Later requests for the same id build on the planned state, so many partitions can be added to a
 * transaction in one batch.
 *
 * The write of a planned state can still fail, which has three consequences:
 * - A request that the planned state would reject gets the retriable CONCURRENT_TRANSACTIONS instead.
 * - A request that succeeds only because of the planned state writes that state again, so that both requests fail
 *   together.
 * - After a failed write, all requests that built on it fail too (`isStillValid`).
 *
 * Once a commit or abort is in the log, the transaction's partitions need markers. `takeEndings` returns each such
 * transaction once per state machine instance. The server writes the markers, retrying as needed, and then sends the
 * `Marked` command.
 */

import { assert } from "../base/Assert.ts"
import { type DeadlineHandle, DeadlineHeap } from "../base/DeadlineHeap.ts"
import {
  type CoordinatorMachine,
  type Decision,
  DecisionBuilder,
  type Sweep,
  sweepAtOnce,
  type Ticket
} from "../coordinator/Decision.ts"
import { claimOfNewId, type Room } from "../memory/MemoryAccount.ts"
import { type BytesByKind, textBytes } from "../memory/StateKinds.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { type ExpiryTime, mayExpire } from "../model/Expiry.ts"
import type { Moment } from "../model/Moment.ts"
import {
  type AddPartitionsCommand,
  type EndCommand,
  type InitializeCommand,
  type MarkersWrittenCommand,
  rejectedResult,
  type TransactionCommand,
  type TransactionResult,
  transactionResult
} from "./Commands.ts"
import {
  addPartitions,
  complete,
  end,
  fence,
  initialize,
  isEnding,
  isIdle,
  NO_TIMEOUT,
  nextIdentity,
  type Step,
  type TakeProducerId,
  TRANSACTIONS_V2,
  type Transaction,
  TransactionState
} from "./Transaction.ts"
import type { TransactionRecord } from "./TransactionRecord.ts"

/** The estimated heap of an id without an open transaction. */
const idBytes = (transactionalId: string): number => 300 + textBytes(transactionalId)
/**
 * The delay before retrying the abort of a timed-out transaction, if the abort could not be written or no new producer
 * id was available.
 */
const ABORT_RETRY_MS = 100

export interface TransactionConfig {
  readonly timeoutMsMax: () => number
  /** How long an unused transactional id is retained. */
  readonly expirationMs: () => number
  /**
   * Timed-out transactions are aborted at multiples of this interval. Until then they can still commit, as in Kafka.
   */
  readonly cleanupIntervalMs: () => number
  /** Returns how much time a test has skipped since a timestamp, for open transactions or for unused ids. */
  readonly skippedSinceMs?: (timestamp: number, kind: "transactions" | "producers") => number
}

type TransactionDecisionBuilder = DecisionBuilder<TransactionRecord, TransactionResult>
type TransactionDecision = Decision<TransactionRecord, TransactionResult>

interface Entry {
  readonly transactionalId: string
  committed: Transaction | undefined
  planned: Transaction | undefined
  /** Incremented whenever the planned state is discarded. */
  generation: number
  /** When the open transaction began, in `Moment.timerMs`. */
  openedMs: number
  timer: DeadlineHandle<Entry> | undefined
}

/** Returns how much of its timeout a loaded transaction has used. As for any stored time, what is in doubt does not count. */
const usedMsOf = ({ startedAt }: Transaction, { nowMs, doubtedMs }: ExpiryTime): number =>
  Math.max(0, nowMs - startedAt - doubtedMs(startedAt))

/** A transaction whose commit or abort marker must be written to its partitions. */
export interface Ending {
  readonly transactionalId: string
  readonly transaction: Transaction
}

export class TransactionMachine
  implements CoordinatorMachine<TransactionCommand, TransactionRecord, TransactionResult>
{
  readonly #config: TransactionConfig
  readonly #takeProducerId: TakeProducerId
  readonly #entries = new Map<string, Entry>()
  readonly #timers = new DeadlineHeap<Entry>()
  /** The entry's generation at the time each record was planned. */
  readonly #generations = new WeakMap<TransactionRecord, number>()
  readonly #room: Room
  #endings: Array<Ending> = []
  /** Invariant: the sum of `idBytes` over `#entries`. */
  #bytes = 0

  constructor(config: TransactionConfig, takeProducerId: TakeProducerId, room: Room) {
    this.#room = room
    this.#config = config
    this.#takeProducerId = takeProducerId
  }

  /** The number of transactional ids. */
  get size(): number {
    return this.#entries.size
  }

  measure(): BytesByKind {
    return { transactional_ids: this.#bytes }
  }

  /** Returns the committed state of a transactional id. */
  get(transactionalId: string): Transaction | undefined {
    return this.#entries.get(transactionalId)?.committed
  }

  *transactions(): Iterable<readonly [transactionalId: string, transaction: Transaction]> {
    for (const { transactionalId, committed } of this.#entries.values()) {
      if (committed !== undefined) yield [transactionalId, committed]
    }
  }

  /** Returns when each open transaction times out, in `Moment.timerMs`. */
  timeouts(): ReadonlyArray<number> {
    return [...this.#entries.values()].flatMap((entry) => this.#timeoutOf(entry) ?? [])
  }

  /** Returns the transactions that have entered PrepareCommit or PrepareAbort in the log since the last call. */
  takeEndings(): ReadonlyArray<Ending> {
    const endings = this.#endings
    if (endings.length > 0) this.#endings = []
    return endings
  }

  load({ transactionalId, value }: TransactionRecord): void {
    if (value === null) {
      this.#remove(transactionalId)
      return
    }
    const entry = this.#entry(transactionalId)
    entry.committed = value
    entry.planned = value
  }

  loaded(now: Moment): TransactionDecision {
    for (const entry of this.#entries.values()) {
      entry.openedMs = now.timerMs - usedMsOf(entry.committed!, now.expiry)
      this.#onCommitted(entry)
    }
    return new DecisionBuilder(now)
  }

  decide(ticket: Ticket, command: TransactionCommand, now: Moment): TransactionDecision {
    const builder: TransactionDecisionBuilder = new DecisionBuilder(now)
    switch (command._tag) {
      case "Initialize":
        this.#initialize(builder, ticket, command)
        return builder
      case "Enrol":
        this.#addPartitions(builder, ticket, command)
        return builder
      case "End":
        this.#end(builder, ticket, command)
        return builder
      case "Marked":
        this.#marked(builder, ticket, command)
        return builder
      case "Forget":
        sweepAtOnce(this.sweepOf(command)!, builder)
        builder.respond(ticket, transactionResult(ErrorCode.NONE))
        return builder
      case "CheckTimeouts":
        for (const entry of this.#entries.values()) this.#arm(entry, 0, true)
        this.#abortTimedOut(builder)
        builder.respond(ticket, transactionResult(ErrorCode.NONE))
        return builder
    }
  }

  sweepOf(command: TransactionCommand): Sweep<TransactionRecord, TransactionResult> | undefined {
    if (command._tag !== "Forget") return undefined
    return { name: command._tag, keys: this.#entries.keys(), visit: (builder, id) => this.#expire(builder, id) }
  }

  replay({ transactionalId, value }: TransactionRecord, now: Moment): TransactionDecision {
    const entry = this.#entries.get(transactionalId)
    assert(entry !== undefined, "a transactional id must have an entry once its record is decided")
    const opens = value?.state === TransactionState.Ongoing && entry.committed?.state !== TransactionState.Ongoing
    if (opens) entry.openedMs = now.timerMs
    entry.committed = value ?? undefined
    if (value === null && entry.planned === undefined) this.#remove(transactionalId)
    this.#onCommitted(entry)
    return new DecisionBuilder(now)
  }

  isStillValid(decision: TransactionDecision): boolean {
    return decision.records.every((record) => this.#isStillPlanned(record))
  }

  reject(
    ticket: Ticket,
    command: TransactionCommand | undefined,
    decision: TransactionDecision,
    error: ErrorCode,
    now: Moment
  ): TransactionDecision {
    const builder: TransactionDecisionBuilder = new DecisionBuilder(now)
    for (const record of decision.records)
      if (this.#isStillPlanned(record)) this.#discardPlan(record.transactionalId, now)
    if (command !== undefined) builder.respond(ticket, rejectedResult(command, error))
    return builder
  }

  nextDeadline(): number | undefined {
    const next = this.#timers.nextDeadline()
    return next === Number.POSITIVE_INFINITY ? undefined : next
  }

  /** Aborts transactions that have timed out. */
  tick(now: Moment): TransactionDecision {
    const builder: TransactionDecisionBuilder = new DecisionBuilder(now)
    this.#abortTimedOut(builder)
    return builder
  }

  #abortTimedOut(builder: TransactionDecisionBuilder): void {
    const { now } = builder
    builder.divisible = true
    for (
      let entry = this.#timers.popExpired(now.timerMs);
      entry !== undefined;
      entry = this.#timers.popExpired(now.timerMs)
    ) {
      entry.timer = undefined
      // Do not abort if a request from the producer arrived just before the timeout and is not committed yet. The
      // request takes precedence.
      if (entry.planned !== entry.committed || entry.planned?.state !== TransactionState.Ongoing) continue
      const aborted = fence(entry.planned, now.stampMs, this.#takeProducerId)
      if (typeof aborted === "number") this.#arm(entry, now.timerMs + ABORT_RETRY_MS)
      else this.#plan(builder, entry, aborted)
    }
  }

  #initialize(builder: TransactionDecisionBuilder, ticket: Ticket, command: InitializeCommand): void {
    const { transactionalId, timeoutMs, expected } = command
    if (transactionalId === "") return builder.respond(ticket, rejectedResult(command, ErrorCode.INVALID_REQUEST))
    if (timeoutMs <= 0 || timeoutMs > this.#config.timeoutMsMax()) {
      return builder.respond(ticket, rejectedResult(command, ErrorCode.INVALID_TRANSACTION_TIMEOUT))
    }
    const known = this.#entries.get(transactionalId)
    const bytes = known ? 0 : idBytes(transactionalId)
    const problem = this.#room.admit("transactional_ids", bytes, claimOfNewId(transactionalId))
    if (problem !== undefined) return builder.respond(ticket, rejectedResult(command, problem[0]))
    const step = initialize(known?.planned, timeoutMs, expected, builder.now.stampMs, this.#takeProducerId)
    if (typeof step === "number")
      return builder.respond(ticket, rejectedResult(command, this.#clientError(known, step)))
    this.#plan(builder, known ?? this.#entry(transactionalId), step)
    // An open transaction is aborted first. The bumped epoch is only for fencing, so the producer must retry to get its
    // own.
    const errorCode = isEnding(step) ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.NONE
    builder.respond(
      ticket,
      errorCode === ErrorCode.NONE ? transactionResult(errorCode, step) : transactionResult(errorCode)
    )
  }

  #addPartitions(builder: TransactionDecisionBuilder, ticket: Ticket, command: AddPartitionsCommand): void {
    if (command.transactionalId === "")
      return builder.respond(ticket, rejectedResult(command, ErrorCode.INVALID_REQUEST))
    const entry = this.#entries.get(command.transactionalId)
    // Each abort stays in the heap of its partitions, so a producer that keeps aborting waits while the heap is full.
    if (entry?.planned?.state === TransactionState.CompleteAbort && this.#room.isHeapFull)
      return builder.respond(ticket, rejectedResult(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
    const step = addPartitions(entry?.planned, command, command.partitions, command.clientVersion, builder.now.stampMs)
    builder.respond(ticket, transactionResult(this.#applyStep(builder, entry, step)))
  }

  #end(builder: TransactionDecisionBuilder, ticket: Ticket, command: EndCommand): void {
    const { transactionalId, committed, clientVersion } = command
    if (transactionalId === "") return builder.respond(ticket, rejectedResult(command, ErrorCode.INVALID_REQUEST))
    const entry = this.#entries.get(transactionalId)
    const step = end(entry?.planned, command, committed, clientVersion, builder.now.stampMs, this.#takeProducerId)
    const errorCode = this.#applyStep(builder, entry, step)
    const returnsIdentity = errorCode === ErrorCode.NONE && clientVersion >= TRANSACTIONS_V2
    builder.respond(
      ticket,
      returnsIdentity ? transactionResult(errorCode, nextIdentity(entry!.planned!)) : transactionResult(errorCode)
    )
  }

  #marked(
    builder: TransactionDecisionBuilder,
    ticket: Ticket,
    { transactionalId, producerId, producerEpoch }: MarkersWrittenCommand
  ): void {
    const entry = this.#entries.get(transactionalId)
    const ending = entry?.planned
    // Ignore a late report about the markers of an earlier transaction.
    if (ending?.producerId === producerId && ending.producerEpoch === producerEpoch && isEnding(ending)) {
      this.#plan(builder, entry!, complete(ending, builder.now.stampMs))
    }
    builder.respond(ticket, transactionResult(ErrorCode.NONE))
  }

  #expire(builder: TransactionDecisionBuilder, transactionalId: string): void {
    const entry = this.#entries.get(transactionalId)
    if (entry?.planned === undefined || entry.planned !== entry.committed || !isIdle(entry.planned)) return
    const { updatedAt } = entry.planned
    const { expirationMs, skippedSinceMs } = this.#config
    const { expiry } = builder.now
    const nowMs = expiry.nowMs + (skippedSinceMs?.(updatedAt, "producers") ?? 0)
    if (mayExpire({ ...expiry, nowMs }, expirationMs(), updatedAt)) this.#plan(builder, entry, undefined)
  }

  /** Plans the new state from a transition, or returns its error code. */
  #applyStep(builder: TransactionDecisionBuilder, entry: Entry | undefined, step: Step): ErrorCode {
    if (typeof step !== "number") {
      this.#plan(builder, entry!, step)
      return ErrorCode.NONE
    }
    if (step === ErrorCode.NONE && entry!.planned !== entry!.committed) this.#plan(builder, entry!, entry!.planned)
    return this.#clientError(entry, step)
  }

  #clientError(entry: Entry | undefined, errorCode: ErrorCode): ErrorCode {
    const isPlan = entry !== undefined && entry.planned !== entry.committed
    return isPlan && errorCode !== ErrorCode.NONE ? ErrorCode.CONCURRENT_TRANSACTIONS : errorCode
  }

  #plan(builder: TransactionDecisionBuilder, entry: Entry, transaction: Transaction | undefined): void {
    entry.planned = transaction
    const record = { transactionalId: entry.transactionalId, value: transaction ?? null }
    this.#generations.set(record, entry.generation)
    builder.append(record)
  }

  #isStillPlanned(record: TransactionRecord): boolean {
    return this.#entries.get(record.transactionalId)?.generation === this.#generations.get(record)
  }

  #discardPlan(transactionalId: string, now: Moment): void {
    const entry = this.#entries.get(transactionalId)!
    entry.generation++
    entry.planned = entry.committed
    if (entry.committed === undefined) this.#remove(transactionalId)
    else this.#arm(entry, now.timerMs + ABORT_RETRY_MS)
  }

  /** Updates the pending markers and the timer after `committed` has changed. */
  #onCommitted(entry: Entry): void {
    const { committed, transactionalId } = entry
    if (committed !== undefined && isEnding(committed)) this.#endings.push({ transactionalId, transaction: committed })
    this.#arm(entry, 0)
  }

  /** Sets the timeout of an open transaction, to fire no sooner than `earliest`. `isExact` ignores the cleanup interval. */
  #arm(entry: Entry, earliest: number, isExact = false): void {
    if (entry.timer !== undefined) this.#timers.remove(entry.timer)
    entry.timer = undefined
    const timeoutAt = this.#timeoutOf(entry)
    if (timeoutAt === undefined) return
    const intervalMs = isExact ? 1 : this.#config.cleanupIntervalMs()
    const cleanupAt = Math.ceil(timeoutAt / intervalMs) * intervalMs
    entry.timer = this.#timers.add(Math.max(earliest, cleanupAt), entry)
  }

  #timeoutOf({ committed, openedMs }: Entry): number | undefined {
    if (committed?.state !== TransactionState.Ongoing || committed.timeoutMs === NO_TIMEOUT) return undefined
    return openedMs + committed.timeoutMs - (this.#config.skippedSinceMs?.(committed.startedAt, "transactions") ?? 0)
  }

  #entry(transactionalId: string): Entry {
    let entry = this.#entries.get(transactionalId)
    if (entry === undefined) {
      entry = {
        transactionalId,
        committed: undefined,
        planned: undefined,
        generation: 0,
        openedMs: 0,
        timer: undefined
      }
      this.#entries.set(transactionalId, entry)
      this.#bytes += idBytes(transactionalId)
    }
    return entry
  }

  #remove(transactionalId: string): void {
    if (this.#entries.delete(transactionalId)) this.#bytes -= idBytes(transactionalId)
  }
}
