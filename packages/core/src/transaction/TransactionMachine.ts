/**
 * All transactional ids of one partition of `__transaction_state`.
 *
 * What is decided is planned at once and committed when its record is in the log: later requests of the same id build on the
 * plan, so that many partitions may join a transaction in one batch. Whatever would be *refused* for a plan is told to come again
 * instead (CONCURRENT_TRANSACTIONS), since the plan may fail; and an answer that follows from a plan writes the plan again, so that it
 * fails with it. After a failed write the plans that were built on it are void (`holds`).
 *
 * A transaction whose end is committed needs markers in its partitions: `takeEndings` hands each to the shell, once in a
 * machine's life. The shell writes them, again and again if need be, and says `Marked`.
 */
import { assert } from "../base/Assert.ts"
import { type DeadlineHandle, DeadlineHeap } from "../base/DeadlineHeap.ts"
import { type CoordinatorMachine, type Decision, type Ticket, Turn } from "../coordinator/Decision.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import {
  answer,
  type EndCommand,
  type EnrolCommand,
  type InitializeCommand,
  type MarkedCommand,
  refuse,
  type TransactionCommand,
  type TransactionResult
} from "./Commands.ts"
import {
  complete,
  continuation,
  end,
  enrol,
  fence,
  initialize,
  isAtRest,
  isEnding,
  NO_TIMEOUT,
  RAISING_VERSION,
  type Step,
  type TakeProducerId,
  type Transaction,
  TransactionState
} from "./Transaction.ts"
import type { TransactionRecord } from "./TransactionRecord.ts"

/** Transactional ids that one partition remembers, like the groups of one. Each costs about 300 bytes. */
export const TRANSACTIONAL_IDS_MAX = 100_000
/** When an abort after a timeout could not be written, or needed a producer id that was not at hand. */
const ABORT_AGAIN_MS = 100

export interface TransactionConfig {
  readonly timeoutMsMax: () => number
  /** How long an unused id is remembered. */
  readonly expirationMs: () => number
  /** Overdue transactions are aborted at multiples of this interval. Until then they can still commit, as in Kafka. */
  readonly cleanupIntervalMs: () => number
}

type TransactionTurn = Turn<TransactionRecord, TransactionResult>
type TransactionDecision = Decision<TransactionRecord, TransactionResult>

interface Entry {
  readonly transactionalId: string
  committed: Transaction | undefined
  planned: Transaction | undefined
  /** Raised when plans were given up. */
  generation: number
  timer: DeadlineHandle<Entry> | undefined
}

/** A transaction whose partitions need the marker of its end. */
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
  /** Of which generation of plans a record is. */
  readonly #generations = new WeakMap<TransactionRecord, number>()
  #endings: Array<Ending> = []

  constructor(config: TransactionConfig, takeProducerId: TakeProducerId) {
    this.#config = config
    this.#takeProducerId = takeProducerId
  }

  /** What is committed. */
  get(transactionalId: string): Transaction | undefined {
    return this.#entries.get(transactionalId)?.committed
  }

  *transactions(): Iterable<readonly [transactionalId: string, transaction: Transaction]> {
    for (const { transactionalId, committed } of this.#entries.values()) {
      if (committed !== undefined) yield [transactionalId, committed]
    }
  }

  /** Ends that were committed since the last call. */
  takeEndings(): ReadonlyArray<Ending> {
    const endings = this.#endings
    if (endings.length > 0) this.#endings = []
    return endings
  }

  load({ transactionalId, value }: TransactionRecord): void {
    if (value === null) {
      this.#entries.delete(transactionalId)
      return
    }
    const entry = this.#entry(transactionalId)
    entry.committed = value
    entry.planned = value
  }

  loaded(now: number): TransactionDecision {
    for (const entry of this.#entries.values()) this.#took(entry, now)
    return new Turn(now)
  }

  decide(ticket: Ticket, command: TransactionCommand, now: number): TransactionDecision {
    const turn: TransactionTurn = new Turn(now)
    switch (command._tag) {
      case "Initialize":
        this.#initialize(turn, ticket, command)
        return turn
      case "Enrol":
        this.#enrol(turn, ticket, command)
        return turn
      case "End":
        this.#end(turn, ticket, command)
        return turn
      case "Marked":
        this.#marked(turn, ticket, command)
        return turn
      case "Forget":
        this.#forget(turn)
        turn.answer(ticket, answer(ErrorCode.NONE))
        return turn
    }
  }

  replay({ transactionalId, value }: TransactionRecord, now: number): TransactionDecision {
    const entry = this.#entries.get(transactionalId)
    assert(entry !== undefined, "a transactional id is known from the moment when its record is decided")
    entry.committed = value ?? undefined
    if (value === null && entry.planned === undefined) this.#entries.delete(transactionalId)
    this.#took(entry, now)
    return new Turn(now)
  }

  holds(decision: TransactionDecision): boolean {
    return decision.records.every((record) => this.#isHeld(record))
  }

  reject(
    ticket: Ticket,
    command: TransactionCommand | undefined,
    decision: TransactionDecision,
    error: ErrorCode,
    now: number
  ): TransactionDecision {
    const turn: TransactionTurn = new Turn(now)
    for (const record of decision.records) if (this.#isHeld(record)) this.#giveUp(record.transactionalId, now)
    if (command !== undefined) turn.answer(ticket, refuse(command, error))
    return turn
  }

  nextDeadline(): number | undefined {
    const next = this.#timers.nextDeadline()
    return next === Number.POSITIVE_INFINITY ? undefined : next
  }

  /** Aborts what has been open for too long. */
  tick(now: number): TransactionDecision {
    const turn: TransactionTurn = new Turn(now)
    turn.divisible = true
    for (let entry = this.#timers.popExpired(now); entry !== undefined; entry = this.#timers.popExpired(now)) {
      entry.timer = undefined
      // Its producer was faster by less than a round: what it asked for decides.
      if (entry.planned !== entry.committed || entry.planned?.state !== TransactionState.Ongoing) continue
      const aborted = fence(entry.planned, now, this.#takeProducerId)
      if (typeof aborted === "number") this.#arm(entry, now, now + ABORT_AGAIN_MS)
      else this.#plan(turn, entry, aborted)
    }
    return turn
  }

  #initialize(turn: TransactionTurn, ticket: Ticket, command: InitializeCommand): void {
    const { transactionalId, timeoutMs, expected } = command
    if (transactionalId === "") return turn.answer(ticket, refuse(command, ErrorCode.INVALID_REQUEST))
    if (timeoutMs <= 0 || timeoutMs > this.#config.timeoutMsMax()) {
      return turn.answer(ticket, refuse(command, ErrorCode.INVALID_TRANSACTION_TIMEOUT))
    }
    const known = this.#entries.get(transactionalId)
    if (known === undefined && this.#entries.size >= TRANSACTIONAL_IDS_MAX) {
      return turn.answer(ticket, refuse(command, ErrorCode.COORDINATOR_NOT_AVAILABLE))
    }
    const step = initialize(known?.planned, timeoutMs, expected, turn.now, this.#takeProducerId)
    if (typeof step === "number") return turn.answer(ticket, refuse(command, this.#told(known, step)))
    this.#plan(turn, known ?? this.#entry(transactionalId), step)
    // An open transaction is aborted first. Its epoch was raised for nobody: the producer comes again for one of its own.
    const errorCode = isEnding(step) ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.NONE
    turn.answer(ticket, errorCode === ErrorCode.NONE ? answer(errorCode, step) : answer(errorCode))
  }

  #enrol(turn: TransactionTurn, ticket: Ticket, command: EnrolCommand): void {
    if (command.transactionalId === "") return turn.answer(ticket, refuse(command, ErrorCode.INVALID_REQUEST))
    const entry = this.#entries.get(command.transactionalId)
    const step = enrol(entry?.planned, command, command.partitions, command.clientVersion, turn.now)
    turn.answer(ticket, answer(this.#follow(turn, entry, step)))
  }

  #end(turn: TransactionTurn, ticket: Ticket, command: EndCommand): void {
    const { transactionalId, committed, clientVersion } = command
    if (transactionalId === "") return turn.answer(ticket, refuse(command, ErrorCode.INVALID_REQUEST))
    const entry = this.#entries.get(transactionalId)
    const step = end(entry?.planned, command, committed, clientVersion, turn.now, this.#takeProducerId)
    const errorCode = this.#follow(turn, entry, step)
    const tells = errorCode === ErrorCode.NONE && clientVersion >= RAISING_VERSION
    turn.answer(ticket, tells ? answer(errorCode, continuation(entry!.planned!)) : answer(errorCode))
  }

  #marked(turn: TransactionTurn, ticket: Ticket, { transactionalId, producerId, producerEpoch }: MarkedCommand): void {
    const entry = this.#entries.get(transactionalId)
    const ending = entry?.planned
    // A marker of an earlier end, told of late, ends nothing.
    if (ending?.producerId === producerId && ending.producerEpoch === producerEpoch && isEnding(ending)) {
      this.#plan(turn, entry!, complete(ending, turn.now))
    }
    turn.answer(ticket, answer(ErrorCode.NONE))
  }

  #forget(turn: TransactionTurn): void {
    turn.divisible = true
    const before = turn.now - this.#config.expirationMs()
    for (const entry of this.#entries.values()) {
      const { planned, committed } = entry
      if (planned === undefined || planned !== committed || !isAtRest(planned) || planned.updatedAt > before) continue
      this.#plan(turn, entry, undefined)
    }
  }

  /** Plans what a step says, or answers why there is none. */
  #follow(turn: TransactionTurn, entry: Entry | undefined, step: Step): ErrorCode {
    if (typeof step !== "number") {
      this.#plan(turn, entry!, step)
      return ErrorCode.NONE
    }
    if (step === ErrorCode.NONE && entry!.planned !== entry!.committed) this.#plan(turn, entry!, entry!.planned)
    return this.#told(entry, step)
  }

  #told(entry: Entry | undefined, errorCode: ErrorCode): ErrorCode {
    const isPlan = entry !== undefined && entry.planned !== entry.committed
    return isPlan && errorCode !== ErrorCode.NONE ? ErrorCode.CONCURRENT_TRANSACTIONS : errorCode
  }

  #plan(turn: TransactionTurn, entry: Entry, transaction: Transaction | undefined): void {
    entry.planned = transaction
    const record = { transactionalId: entry.transactionalId, value: transaction ?? null }
    this.#generations.set(record, entry.generation)
    turn.append(record)
  }

  #isHeld(record: TransactionRecord): boolean {
    return this.#entries.get(record.transactionalId)?.generation === this.#generations.get(record)
  }

  #giveUp(transactionalId: string, now: number): void {
    const entry = this.#entries.get(transactionalId)!
    entry.generation++
    entry.planned = entry.committed
    if (entry.committed === undefined) this.#entries.delete(transactionalId)
    else this.#arm(entry, now, now + ABORT_AGAIN_MS)
  }

  /** `committed` has moved. */
  #took(entry: Entry, now: number): void {
    const { committed, transactionalId } = entry
    if (committed !== undefined && isEnding(committed)) this.#endings.push({ transactionalId, transaction: committed })
    this.#arm(entry, now, 0)
  }

  /** Sets the timer of an open transaction, not before `earliest`. */
  #arm(entry: Entry, now: number, earliest: number): void {
    if (entry.timer !== undefined) this.#timers.remove(entry.timer)
    entry.timer = undefined
    const { committed } = entry
    if (committed?.state !== TransactionState.Ongoing || committed.timeoutMs === NO_TIMEOUT) return
    // It may have begun by another node's clock, which is ahead of this one's.
    const startedAt = Math.min(committed.startedAt, now)
    const intervalMs = this.#config.cleanupIntervalMs()
    const cleanupAt = Math.ceil((startedAt + committed.timeoutMs) / intervalMs) * intervalMs
    entry.timer = this.#timers.add(Math.max(earliest, cleanupAt), entry)
  }

  #entry(transactionalId: string): Entry {
    let entry = this.#entries.get(transactionalId)
    if (entry === undefined) {
      entry = { transactionalId, committed: undefined, planned: undefined, generation: 0, timer: undefined }
      this.#entries.set(transactionalId, entry)
    }
    return entry
  }
}
