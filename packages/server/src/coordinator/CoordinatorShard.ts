/**
 * A coordinator shard: one state machine and its partition of the coordinator topic. The shard loads the state machine,
 * passes requests to it, and persists its decisions (the records to write and the responses to send).
 *
 * Only the shard's fiber uses the state machine. Callers put messages in a queue, the mailbox. In each round, the fiber
 * takes the waiting messages, passes them to the state machine in order, appends all resulting records as one batch,
 * replays the records once they are committed, and only then responds. Requests that arrive in the meantime form the
 * next round. Reads run at the end of their round, so they see only committed state.
 *
 * The shard has one timer in the node's `Deadlines`, regardless of the number of members. When it expires, it wakes the
 * fiber. The state machine's clock is the wall clock at startup plus the monotonic time since then, so a jump in the
 * wall clock does not expire any session.
 *
 * If the state machine or the log fails, all waiting requests get an error, and the fiber restarts and reloads. State
 * that was not in the log is lost, which costs clients a retry. Closing a shard fails all waiting requests and stops
 * the fiber.
 *
 * `CoordinatorRuntime` decides which shards exist on this node.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import {
  type BatchOrigin,
  type CoordinatorMachine,
  type Decision,
  NO_TICKET,
  type Ticket,
  type TicketResponse
} from "@chronik-effect/core/coordinator/Decision.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Deferred, Effect, Exit, Option, Queue, type Scope } from "effect"
import type { Deadline, Deadlines } from "../actor/Deadlines.ts"
import { makeMailbox } from "../actor/Mailbox.ts"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { afterCallback } from "../io/EventLoopTick.ts"
import type { AppendFailed } from "../replication/Append.ts"
import type { CoordinatorLog } from "./CoordinatorLog.ts"

/** The parts of a shard that differ between the group coordinator and the transaction coordinator. */
export interface CoordinatorKind<Machine, Command, Record, Response> {
  readonly makeMachine: () => Machine & CoordinatorMachine<Command, Record, Response>
  /** Runs after loading, before the state machine serves requests. */
  readonly prepare: (machine: Machine) => Effect.Effect<void>
  readonly encode: (record: Record) => Encoded
  /** Returns the producer of a transactional record. A decision with such records gets its own batch. */
  readonly originOf?: (record: Record) => BatchOrigin | undefined
  /** Decodes a record, or returns undefined if the state machine does not use it. */
  readonly decode: (key: Uint8Array, value: Uint8Array | null, origin?: BatchOrigin) => Record | undefined
  /** Called for each committed record, in order. Not called during loading. */
  readonly committed?: (record: Record) => void
  /** Called after each commit and after loading, to start any external work that the state machine has requested. */
  readonly onStateChanged?: (machine: Machine, log: CoordinatorLog) => void
  /** Returns the error response for a command that never reached the state machine. */
  readonly rejection: (command: Command, errorCode: ErrorCode) => Response
}

type Message<Machine, Command, Response> =
  | { readonly _tag: "Ask"; readonly command: Command; readonly response: Deferred.Deferred<Response> }
  | { readonly _tag: "Tell"; readonly command: Command }
  | {
      readonly _tag: "Read"
      readonly view: (machine: Machine) => void
      readonly reject: (errorCode: ErrorCode) => void
    }
  | { readonly _tag: "Wake" }

interface Encoded {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

interface Decided<Command, Record, Response> {
  readonly ticket: Ticket
  /** Undefined if the decision came from a timeout or from loading. */
  readonly command: Command | undefined
  readonly decision: Decision<Record, Response>
  readonly encoded: ReadonlyArray<Encoded>
  readonly origin: BatchOrigin | undefined
  readonly bytes: number
}

/** The maximum number of requests waiting for the fiber. Each comes from a different connection or is pipelined. */
const MAILBOX_MAX = 16_384
/** The maximum number of messages per round, which bounds how long the state machine blocks the event loop. */
const ROUND_MAX = 1_024
/** How long a request waits for a loading shard before the client is told to retry. */
const LOADING_WAIT_MS = 250
/** The backoff between load attempts, which doubles each time. */
const RELOAD_MS_MIN = 50
const RELOAD_MS_MAX = 1_000
/** The allowance for one record's length fields and deltas. */
const RECORD_OVERHEAD_BYTES = 40
const BATCH_OVERHEAD_BYTES = 61

export class CoordinatorShard<Machine, Command, Record, Response> {
  readonly log: CoordinatorLog
  readonly #kind: CoordinatorKind<Machine, Command, Record, Response>
  readonly #deadlines: Deadlines["Service"]
  readonly #now: () => number
  readonly #mailbox = makeMailbox<Message<Machine, Command, Response>>(Number.POSITIVE_INFINITY, afterCallback)
  readonly #builder = new BatchBuilder()
  #machine: (Machine & CoordinatorMachine<Command, Record, Response>) | undefined
  #loaded = Deferred.makeUnsafe<void>()
  #closed: ErrorCode = ErrorCode.NONE
  readonly #waiting = new Map<Ticket, { readonly command: Command; readonly response: Deferred.Deferred<Response> }>()
  #nextTicket = 0
  #round: ReadonlyArray<Message<Machine, Command, Response>> = []
  #deadline: Deadline | undefined
  #deadlineAt = Number.POSITIVE_INFINITY
  /** The number of unrecognized records that were skipped during loading. */
  skipped = 0

  constructor(
    log: CoordinatorLog,
    kind: CoordinatorKind<Machine, Command, Record, Response>,
    deadlines: Deadlines["Service"],
    now: () => number
  ) {
    this.log = log
    this.#kind = kind
    this.#deadlines = deadlines
    this.#now = now
  }

  /** The number of requests waiting for a response, including delayed ones. */
  get waiting(): number {
    return this.#waiting.size + Queue.sizeUnsafe(this.#mailbox)
  }

  readonly start: Effect.Effect<unknown, never, Scope.Scope> = Effect.suspend(() =>
    supervise(
      {
        name: `coordinator ${this.log.name}`,
        part: "coordinators",
        waits: { queue: "group requests", deferred: "its records to be committed" },
        mailbox: () => Queue.sizeUnsafe(this.#mailbox),
        restart: withBackoff,
        onDown: () => this.#reset(ErrorCode.COORDINATOR_NOT_AVAILABLE)
      },
      this.#run
    )
  )

  ask(command: Command): Effect.Effect<Response> {
    return Effect.suspend(() => {
      const rejected = this.#admissionError()
      if (rejected !== ErrorCode.NONE) return Effect.succeed(this.#kind.rejection(command, rejected))
      const ask = Effect.suspend(() => {
        const response = Deferred.makeUnsafe<Response>()
        this.#offer({ _tag: "Ask", command, response })
        return Deferred.await(response)
      })
      return this.#whenLoaded(ask, (errorCode) => this.#kind.rejection(command, errorCode))
    })
  }

  /** Sends a command without waiting for its response. */
  tell(command: Command): void {
    this.#offer({ _tag: "Tell", command })
  }

  /** Reads the committed state. */
  read<A>(view: (machine: Machine) => A, reject: (errorCode: ErrorCode) => A): Effect.Effect<A> {
    return Effect.suspend(() => {
      const rejected = this.#admissionError()
      if (rejected !== ErrorCode.NONE) return Effect.succeed(reject(rejected))
      const ask = Effect.suspend(() => {
        const response = Deferred.makeUnsafe<A>()
        const done = (value: A) => void Deferred.doneUnsafe(response, Exit.succeed(value))
        this.#offer({
          _tag: "Read",
          view: (machine) => done(view(machine)),
          reject: (errorCode) => done(reject(errorCode))
        })
        return Deferred.await(response)
      })
      return this.#whenLoaded(ask, reject)
    })
  }

  /** Closes the shard because the coordinator is moving or stopping. All waiting requests fail, and the fiber ends. */
  close(errorCode: ErrorCode): void {
    assert(errorCode !== ErrorCode.NONE, "a coordinator must be closed with an error code")
    if (this.#closed !== ErrorCode.NONE) return
    this.#closed = errorCode
    this.#reset(errorCode)
    for (const message of Effect.runSync(Queue.clear(this.#mailbox))) this.#reject(message, errorCode)
    Queue.offerUnsafe(this.#mailbox, { _tag: "Wake" })
  }

  #admissionError(): ErrorCode {
    if (this.#closed !== ErrorCode.NONE) return this.#closed
    // Report a full mailbox as COORDINATOR_LOAD_IN_PROGRESS, the only error code that makes all clients back off and
    // retry.
    return Queue.sizeUnsafe(this.#mailbox) >= MAILBOX_MAX ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.NONE
  }

  #whenLoaded<A>(ask: Effect.Effect<A>, reject: (errorCode: ErrorCode) => A): Effect.Effect<A> {
    if (this.#machine !== undefined) return ask
    return Deferred.await(this.#loaded).pipe(
      Effect.timeoutOption(LOADING_WAIT_MS),
      Effect.flatMap((loaded) => {
        if (this.#closed !== ErrorCode.NONE) return Effect.succeed(reject(this.#closed))
        return Option.isSome(loaded) ? ask : Effect.succeed(reject(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
      })
    )
  }

  /**
   * Queues a message. If the shard has closed since the caller checked, rejects the message instead, because nothing
   * reads the mailbox any more.
   */
  #offer(message: Message<Machine, Command, Response>): void {
    if (this.#closed === ErrorCode.NONE) Queue.offerUnsafe(this.#mailbox, message)
    else this.#reject(message, this.#closed)
  }

  readonly #run = Effect.gen({ self: this }, function* (this: CoordinatorShard<Machine, Command, Record, Response>) {
    const machine = yield* this.#loadWhenReadable()
    if (machine === undefined) return
    while (this.#closed === ErrorCode.NONE) {
      this.#schedule(machine)
      this.#round = yield* Queue.takeBetween(this.#mailbox, 1, ROUND_MAX)
      if (this.#closed !== ErrorCode.NONE) break
      yield* this.#runRound(machine, this.#round)
      this.#round = []
    }
    for (const message of this.#round) this.#reject(message, this.#closed)
    this.#round = []
  })

  /**
   * Loads the log. An unreadable log is not a bug in the coordinator, so this retries instead of failing the fiber.
   * Returns undefined if the shard closes first.
   */
  readonly #loadWhenReadable = Effect.fnUntraced(
    { self: this },
    function* (this: CoordinatorShard<Machine, Command, Record, Response>) {
      let logged = ""
      for (let attempt = 0; this.#closed === ErrorCode.NONE; attempt++) {
        const machine = this.#kind.makeMachine()
        const loaded = yield* Effect.result(this.#load(machine))
        if (loaded._tag === "Success") return machine
        const { message } = loaded.failure
        if (message !== logged && this.#closed === ErrorCode.NONE) {
          yield* Effect.logError(
            `The coordinator of ${this.log.name} is unavailable until it can read its log. ${message}`
          )
        }
        logged = message
        yield* Effect.sleep(Math.min(RELOAD_MS_MIN * 2 ** attempt, RELOAD_MS_MAX))
      }
      return undefined
    }
  )

  readonly #load = Effect.fnUntraced(
    { self: this },
    function* (
      this: CoordinatorShard<Machine, Command, Record, Response>,
      machine: Machine & CoordinatorMachine<Command, Record, Response>
    ) {
      this.skipped = 0
      yield* this.log.replay((record, origin) => {
        const key = record.key()
        const decoded = key === null ? undefined : this.#kind.decode(key, record.value(), origin)
        if (decoded === undefined) this.skipped++
        else machine.load(decoded)
      })
      yield* this.#kind.prepare(machine)
      if (this.#closed !== ErrorCode.NONE) return
      this.#machine = machine
      Deferred.doneUnsafe(this.#loaded, Exit.void)
      yield* this.#persist(machine, [this.#decided(NO_TICKET, undefined, machine.loaded(this.#now()))])
    }
  )

  readonly #runRound = Effect.fnUntraced(
    { self: this },
    function* (
      this: CoordinatorShard<Machine, Command, Record, Response>,
      machine: Machine & CoordinatorMachine<Command, Record, Response>,
      round: ReadonlyArray<Message<Machine, Command, Response>>
    ) {
      const now = this.#now()
      const decided: Array<Decided<Command, Record, Response>> = []
      if ((machine.nextDeadline() ?? Number.POSITIVE_INFINITY) <= now) {
        decided.push(this.#decided(NO_TICKET, undefined, machine.tick(now)))
      }
      for (const message of round) {
        if (message._tag !== "Ask" && message._tag !== "Tell") continue
        const ticket = this.#nextTicket++
        if (message._tag === "Ask") this.#waiting.set(ticket, message)
        decided.push(this.#decided(ticket, message.command, machine.decide(ticket, message.command, now)))
      }
      yield* this.#persist(machine, decided)
      for (const message of round) if (message._tag === "Read") message.view(machine)
    }
  )

  #decided(
    ticket: Ticket,
    command: Command | undefined,
    decision: Decision<Record, Response>
  ): Decided<Command, Record, Response> {
    const encoded = decision.records.map(this.#kind.encode)
    let bytes = 0
    for (const record of encoded) bytes += bytesOf(record)
    const [first] = decision.records
    const origin = first === undefined ? undefined : this.#kind.originOf?.(first)
    return { ticket, command, decision, encoded, origin, bytes }
  }

  /** Appends the decisions in as few batches as the size limit allows, usually one, and sends their responses. */
  readonly #persist = Effect.fnUntraced(
    { self: this },
    function* (
      this: CoordinatorShard<Machine, Command, Record, Response>,
      machine: Machine & CoordinatorMachine<Command, Record, Response>,
      decided: ReadonlyArray<Decided<Command, Record, Response>>
    ) {
      const capacity = this.log.batchBytesMax() - BATCH_OVERHEAD_BYTES
      const isStillValid = (at: number) => machine.isStillValid?.(decided[at]!.decision) ?? true
      let from = 0
      // Check on each iteration whether the shard is closed, because sending a response may close it.
      while (from < decided.length && this.#closed === ErrorCode.NONE) {
        if (!isStillValid(from)) {
          this.#failDecisions(machine, [decided[from++]!], ErrorCode.COORDINATOR_NOT_AVAILABLE)
          continue
        }
        let bytes = decided[from]!.bytes
        let end = from + 1
        const joins = ({ origin, bytes: more }: Decided<Command, Record, Response>) =>
          origin === undefined && decided[from]!.origin === undefined && bytes + more <= capacity
        while (end < decided.length && joins(decided[end]!) && isStillValid(end)) bytes += decided[end++]!.bytes
        const part = decided.slice(from, end)
        from = end
        if (bytes > capacity && part[0]!.decision.divisible) {
          yield* this.#persistDivided(machine, part[0]!, capacity)
          continue
        }
        const outcome = bytes > capacity ? ErrorCode.MESSAGE_TOO_LARGE : yield* this.#append(part)
        // A closed shard has already failed all requests and discarded its state machine.
        if (this.#closed !== ErrorCode.NONE) return
        if (outcome === ErrorCode.NONE) this.#onCommitted(machine, part)
        else this.#failDecisions(machine, part, outcome)
      }
    }
  )

  /**
   * Writes one decision as several batches. If a batch fails, the earlier ones stay applied and the remaining records
   * are rejected.
   */
  readonly #persistDivided = Effect.fnUntraced(
    { self: this },
    function* (
      this: CoordinatorShard<Machine, Command, Record, Response>,
      machine: Machine & CoordinatorMachine<Command, Record, Response>,
      whole: Decided<Command, Record, Response>,
      capacity: number
    ) {
      const { decision, encoded } = whole
      let from = 0
      while (from < encoded.length && this.#closed === ErrorCode.NONE) {
        let bytes = bytesOf(encoded[from]!)
        let end = from + 1
        while (end < encoded.length && bytes + bytesOf(encoded[end]!) <= capacity) bytes += bytesOf(encoded[end++]!)
        const outcome =
          bytes > capacity
            ? ErrorCode.MESSAGE_TOO_LARGE
            : yield* this.#append([{ ...whole, encoded: encoded.slice(from, end) }])
        if (this.#closed !== ErrorCode.NONE) return
        if (outcome !== ErrorCode.NONE) {
          this.#failDecisions(
            machine,
            [{ ...whole, decision: { ...decision, records: decision.records.slice(from) } }],
            outcome
          )
          return
        }
        const responses = end === encoded.length ? decision.responses : []
        const records = decision.records.slice(from, end)
        this.#onCommitted(machine, [{ ...whole, decision: { ...decision, records, responses } }])
        from = end
      }
    }
  )

  #append(part: ReadonlyArray<Decided<Command, Record, Response>>): Effect.Effect<ErrorCode> {
    const builder = this.#builder
    const timestamp = this.#now()
    builder.reset(timestamp)
    for (const { encoded } of part) for (const record of encoded) builder.append({ ...record, timestamp })
    if (builder.count === 0) return Effect.succeed(ErrorCode.NONE)
    const origin = part[0]!.origin
    const batch = builder.finish(origin === undefined ? {} : { ...origin, transactional: true })
    return this.log.append(batch, origin?.transactionVersion).pipe(
      Effect.as(ErrorCode.NONE as ErrorCode),
      Effect.catch((error: AppendFailed) => Effect.succeed(error.errorCode))
    )
  }

  #onCommitted(
    machine: Machine & CoordinatorMachine<Command, Record, Response>,
    part: ReadonlyArray<Decided<Command, Record, Response>>
  ): void {
    const now = this.#now()
    const responses: Array<TicketResponse<Response>> = []
    for (const { decision } of part) {
      for (const response of decision.responses) responses.push(response)
      for (const record of decision.records) {
        for (const response of machine.replay(record, now).responses) responses.push(response)
        this.#kind.committed?.(record)
      }
    }
    // Send the responses only after the state is fully updated, because sending resumes the waiting callers
    // synchronously.
    this.#send(responses)
    this.#kind.onStateChanged?.(machine, this.log)
  }

  #failDecisions(
    machine: Machine & CoordinatorMachine<Command, Record, Response>,
    part: ReadonlyArray<Decided<Command, Record, Response>>,
    errorCode: ErrorCode
  ): void {
    const clientError = coordinatorError(errorCode)
    const responses: Array<TicketResponse<Response>> = []
    for (const { ticket, command, decision } of part) {
      const stands = decision.records.length === 0 && (machine.isStillValid?.(decision) ?? true)
      const kept = stands ? decision : machine.reject(ticket, command, decision, clientError, this.#now())
      for (const response of kept.responses) responses.push(response)
    }
    this.#send(responses)
  }

  #send(responses: ReadonlyArray<TicketResponse<Response>>): void {
    for (const { ticket, response } of responses) {
      const waiter = this.#waiting.get(ticket)
      this.#waiting.delete(ticket)
      if (waiter !== undefined) Deferred.doneUnsafe(waiter.response, Exit.succeed(response))
    }
  }

  #schedule(machine: CoordinatorMachine<Command, Record, Response>): void {
    const at = machine.nextDeadline() ?? Number.POSITIVE_INFINITY
    // If the deadline moved later, keep the timer: one spurious wakeup is cheaper than moving it on every heartbeat.
    if (at >= this.#deadlineAt) return
    this.#unschedule()
    this.#deadlineAt = at
    this.#deadline = this.#deadlines.add(Math.max(0, at - this.#now()), () => {
      this.#deadline = undefined
      this.#deadlineAt = Number.POSITIVE_INFINITY
      this.#offer({ _tag: "Wake" })
    })
  }

  #unschedule(): void {
    if (this.#deadline !== undefined) this.#deadlines.remove(this.#deadline)
    this.#deadline = undefined
    this.#deadlineAt = Number.POSITIVE_INFINITY
  }

  #reject(message: Message<Machine, Command, Response>, errorCode: ErrorCode): void {
    if (message._tag === "Read") message.reject(errorCode)
    else if (message._tag === "Ask") {
      Deferred.doneUnsafe(message.response, Exit.succeed(this.#kind.rejection(message.command, errorCode)))
    }
  }

  /** Discards the state machine and fails all requests that were waiting for it. */
  #reset(errorCode: ErrorCode): void {
    this.#unschedule()
    const loaded = this.#loaded
    // Requests that were waiting for a failed load keep waiting for the next one.
    if (this.#machine !== undefined) this.#loaded = Deferred.makeUnsafe<void>()
    this.#machine = undefined
    const round = this.#round
    this.#round = []
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const { command, response } of waiting) {
      Deferred.doneUnsafe(response, Exit.succeed(this.#kind.rejection(command, errorCode)))
    }
    for (const message of round) this.#reject(message, errorCode)
    if (this.#closed !== ErrorCode.NONE) Deferred.doneUnsafe(loaded, Exit.void)
  }
}

const bytesOf = ({ key, value }: Encoded): number => key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES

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
