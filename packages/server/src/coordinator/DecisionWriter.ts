/**
 * Persists the decisions of one loaded state machine: appends their records in as few batches as possible, replays the
 * records once they are committed, and only then sends the responses. If an append fails, the state machine rejects the
 * decisions in it.
 */

import type {
  BatchOrigin,
  CoordinatorMachine,
  Decision,
  Ticket,
  TicketResponse
} from "@chronik-effect/core/coordinator/Decision.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Moment } from "@chronik-effect/core/model/Moment.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { CoordinatorKind, EncodedRecord, MachineWatcher } from "./CoordinatorKind.ts"
import { BATCH_OVERHEAD_BYTES, bytesOf, type CoordinatorLog } from "./CoordinatorLog.ts"

interface Decided<Command, Record, Response> {
  readonly ticket: Ticket
  /** Undefined if the decision came from a timeout or from loading. */
  readonly command: Command | undefined
  readonly decision: Decision<Record, Response>
  readonly encoded: ReadonlyArray<EncodedRecord>
  readonly origin: BatchOrigin | undefined
  readonly bytes: number
  readonly isEssential: boolean
}

export class DecisionWriter<Machine, Command, Record, Response> {
  readonly machine: Machine & CoordinatorMachine<Command, Record, Response>
  watchers: ReadonlyArray<MachineWatcher<Command, Record>> = []
  readonly #log: CoordinatorLog
  readonly #kind: CoordinatorKind<Machine, Command, Record, Response>
  readonly #now: () => Moment
  readonly #send: (responses: ReadonlyArray<TicketResponse<Response>>) => void
  readonly #builder = new BatchBuilder()
  #decided: Array<Decided<Command, Record, Response>> = []
  #isDiscarded = false
  #isPaced = false
  /** Whether the latest ordinary append has failed. Essential decisions then get their own batches, which may succeed. */
  #isRejected = false

  constructor(
    machine: Machine & CoordinatorMachine<Command, Record, Response>,
    log: CoordinatorLog,
    kind: CoordinatorKind<Machine, Command, Record, Response>,
    now: () => Moment,
    send: (responses: ReadonlyArray<TicketResponse<Response>>) => void
  ) {
    this.machine = machine
    this.#log = log
    this.#kind = kind
    this.#now = now
    this.#send = send
  }

  /** Adds a decision to the next `persist`. */
  add(ticket: Ticket, command: Command | undefined, decision: Decision<Record, Response>): void {
    const encoded = decision.records.map(this.#kind.encode)
    let bytes = 0
    for (const record of encoded) bytes += bytesOf(record)
    const [first] = decision.records
    const origin = first === undefined ? undefined : this.#kind.originOf?.(first)
    const isEssential = first !== undefined && this.#kind.isEssential?.(command, decision.records) === true
    this.#decided.push({ ticket, command, decision, encoded, origin, bytes, isEssential })
  }

  /** Stops writing and responding. Sending a response can call this, so the loops below check after each step. */
  discard(): void {
    this.#isDiscarded = true
  }

  /** Appends the added decisions in as few batches as the size limit allows, usually one, and sends their responses. */
  readonly persist: Effect.Effect<void> = Effect.gen(
    { self: this },
    function* (this: DecisionWriter<Machine, Command, Record, Response>) {
      const decided = this.#decided
      this.#decided = []
      const capacity = this.#log.batchBytesMax() - BATCH_OVERHEAD_BYTES
      const isStillValid = (at: number) => this.machine.isStillValid?.(decided[at]!.decision) ?? true
      let from = 0
      while (from < decided.length && !this.#isDiscarded) {
        if (!isStillValid(from)) {
          this.#onFailed([decided[from++]!], ErrorCode.COORDINATOR_NOT_AVAILABLE)
          continue
        }
        let bytes = decided[from]!.bytes
        let end = from + 1
        const first = decided[from]!
        const joins = ({ origin, bytes: more, isEssential }: Decided<Command, Record, Response>) =>
          origin === undefined &&
          first.origin === undefined &&
          bytes + more <= capacity &&
          (!this.#isRejected || isEssential === first.isEssential)
        while (end < decided.length && joins(decided[end]!) && isStillValid(end)) bytes += decided[end++]!.bytes
        const part = decided.slice(from, end)
        from = end
        if (bytes > capacity && part[0]!.decision.divisible) {
          yield* this.#persistDivided(part[0]!, capacity)
          continue
        }
        const outcome = bytes > capacity ? ErrorCode.MESSAGE_TOO_LARGE : yield* this.#append(part)
        if (this.#isDiscarded) return
        if (outcome === ErrorCode.NONE) this.#onCommitted(part)
        else this.#onFailed(part, outcome)
      }
    }
  )

  /** Like `persist`, but replays in a slice, because one fsync can commit the sweeps of all shards. */
  readonly persistPaced: Effect.Effect<void> = Effect.suspend(() => {
    this.#isPaced = true
    return Effect.map(this.persist, () => {
      this.#isPaced = false
    })
  })

  /**
   * Writes one decision as several batches. If a batch fails, the earlier ones stay applied and the remaining records
   * are rejected.
   */
  #persistDivided(whole: Decided<Command, Record, Response>, capacity: number): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* (this: DecisionWriter<Machine, Command, Record, Response>) {
      const { decision, encoded } = whole
      let from = 0
      while (from < encoded.length && !this.#isDiscarded) {
        let bytes = bytesOf(encoded[from]!)
        let end = from + 1
        while (end < encoded.length && bytes + bytesOf(encoded[end]!) <= capacity) bytes += bytesOf(encoded[end++]!)
        const outcome =
          bytes > capacity && this.#kind.hasOwnLimit?.(decision.records[from]!) !== true
            ? ErrorCode.MESSAGE_TOO_LARGE
            : yield* this.#append([{ ...whole, encoded: encoded.slice(from, end) }])
        if (this.#isDiscarded) return
        if (outcome !== ErrorCode.NONE) {
          const rest = { ...decision, records: decision.records.slice(from) }
          return this.#onFailed([{ ...whole, decision: rest }], outcome)
        }
        const responses = end === encoded.length ? decision.responses : []
        const records = decision.records.slice(from, end)
        this.#onCommitted([{ ...whole, decision: { ...decision, records, responses } }])
        from = end
      }
    })
  }

  #append(part: ReadonlyArray<Decided<Command, Record, Response>>): Effect.Effect<ErrorCode> {
    const builder = this.#builder
    const timestamp = this.#now().stampMs
    builder.reset(timestamp)
    for (const { encoded } of part) for (const record of encoded) builder.append({ ...record, timestamp })
    if (builder.count === 0) return Effect.succeed(ErrorCode.NONE)
    const origin = part[0]!.origin
    const batch = builder.finish(origin === undefined ? {} : { ...origin, transactional: true })
    const isEssential = part.every((one) => one.isEssential || one.encoded.length === 0)
    const append = this.#log.append(batch, origin?.transactionVersion, isEssential)
    const ended = (errorCode: ErrorCode): ErrorCode => {
      if (!isEssential) this.#isRejected = errorCode !== ErrorCode.NONE
      return errorCode
    }
    return Effect.match(this.#isPaced ? Effect.andThen(append, pace) : append, {
      onSuccess: () => ended(ErrorCode.NONE),
      onFailure: (error) => ended(error.errorCode)
    })
  }

  #onCommitted(part: ReadonlyArray<Decided<Command, Record, Response>>): void {
    const now = this.#now()
    const responses: Array<TicketResponse<Response>> = []
    for (const { decision, command } of part) {
      for (const response of decision.responses) responses.push(response)
      for (const record of decision.records) {
        for (const watcher of this.watchers) watcher.replaying?.(record, command)
        for (const response of this.machine.replay(record, now).responses) responses.push(response)
        this.#kind.committed?.(record)
      }
    }
    // Send the responses only after the state is fully updated, because sending resumes the waiting callers
    // synchronously.
    this.#send(responses)
    this.#kind.onStateChanged?.(this.machine, this.#log)
  }

  #onFailed(part: ReadonlyArray<Decided<Command, Record, Response>>, errorCode: ErrorCode): void {
    const { machine } = this
    const clientError = coordinatorError(errorCode)
    const responses: Array<TicketResponse<Response>> = []
    for (const { ticket, command, decision } of part) {
      const stands = decision.records.length === 0 && (machine.isStillValid?.(decision) ?? true)
      const kept = stands ? decision : machine.reject(ticket, command, decision, clientError, this.#now())
      for (const response of kept.responses) responses.push(response)
    }
    this.#send(responses)
  }
}

/** Maps an append error to the coordinator error code that makes clients react correctly. */
const coordinatorError = (errorCode: ErrorCode): ErrorCode => {
  switch (errorCode) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
    case ErrorCode.INVALID_FETCH_SIZE:
      return ErrorCode.INVALID_COMMIT_OFFSET_SIZE
    default:
      return errorCode === ErrorCode.NONE ? ErrorCode.UNKNOWN_SERVER_ERROR : errorCode
  }
}
