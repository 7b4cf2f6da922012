/**
 * A coordinator shard: the actor that owns one state machine and its partition of the coordinator topic.
 *
 * The actor first loads the state machine from the log. In each round, it passes the waiting commands to the state
 * machine in order, and `DecisionWriter` persists the resulting decisions as one batch. Requests that arrive in the
 * meantime form the next round. Reads run at the end of their round, so they see only committed state.
 *
 * Work on all groups or transactional ids takes one slice per round, after the reads. A *scan* only reads, and a *sweep*
 * writes. The actor waits for that slice, so nothing is uncommitted during it.
 *
 * The shard has one alarm, regardless of the number of members. Deadlines are on the monotonic clock, so a jump in the
 * wall clock does not expire any session. Neither does a pause of the process or a slow write, during which the
 * heartbeats wait in the sockets or the mailbox.
 *
 * **Full mailbox.** A request gets COORDINATOR_LOAD_IN_PROGRESS, the only error code that makes all clients back off
 * and retry. A command from `tell` is kept until there is room.
 *
 * **Defects.** All waiting requests get COORDINATOR_NOT_AVAILABLE, and the actor restarts and reloads. State that was
 * not in the log is lost, which costs clients a retry.
 *
 * `CoordinatorRuntime` decides which shards exist on this node.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Work } from "@chronik-effect/core/base/Work.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import {
  type Decision,
  NO_TICKET,
  type Ticket,
  type TicketResponse
} from "@chronik-effect/core/coordinator/Decision.ts"
import { Sweeps } from "@chronik-effect/core/coordinator/Sweeps.ts"
import type { Ledger, Tenancy } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Moment } from "@chronik-effect/core/model/Moment.ts"
import { isSliceOver, pace, runSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, Exit, Latch, Scope } from "effect"
import type { Actor, Rejection, Spawn } from "../actor/Actor.ts"
import { Alarm } from "../actor/Alarm.ts"
import type { Deadlines } from "../actor/Deadlines.ts"
import { withBackoff } from "../actor/Supervisor.ts"
import type { StoredStateShape } from "../memory/StoredState.ts"
import { RequestStages } from "../observe/RequestStages.ts"
import { CoordinatorCall } from "./CoordinatorCall.ts"
import type { CoordinatorKind, MachineWatcher } from "./CoordinatorKind.ts"
import type { CoordinatorLog } from "./CoordinatorLog.ts"
import { DecisionWriter } from "./DecisionWriter.ts"

type AnyCall = Pick<CoordinatorCall<never>, "isDone" | "received" | "reject">

interface Ask<Command, Response> {
  readonly _tag: "Ask"
  readonly command: Command
  readonly call: CoordinatorCall<Response>
}

interface Read<Machine> {
  readonly _tag: "Read"
  /** The group or transactional id that is read, if there is one. */
  readonly key?: string | undefined
  readonly respond: (machine: Machine) => void
  readonly call: AnyCall
}

export type ShardMessage<Machine, Command, Response> =
  | Ask<Command, Response>
  | Read<Machine>
  | { readonly _tag: "Tell"; readonly command: Command }
  /** Starts a round, which handles the expired deadlines. */
  | { readonly _tag: "Wake" }

export interface ShardParts {
  readonly spawn: Spawn
  readonly deadlines: Deadlines["Service"]
  readonly now: () => Moment
  readonly stored: StoredStateShape
  readonly tenancy: () => Tenancy
}

/** The maximum number of waiting messages. Each request comes from a different connection or is pipelined. */
export const MAILBOX_MAX = 16_384
/** The maximum number of messages per round, which bounds how long the state machine blocks the event loop. */
const ROUND_MAX = 1_024
/** How long a request waits for a loading shard before the client is told to retry. */
const LOADING_WAIT_MS = 250
/** A shard with members starts a round at least this often, so a gap of twice this time is a stall. */
const ROUND_INTERVAL_MS = 1_000

export class CoordinatorShard<Machine, Command, Record, Response> {
  readonly actor: Actor<ShardMessage<Machine, Command, Response>>
  readonly #log: CoordinatorLog
  readonly #kind: CoordinatorKind<Machine, Command, Record, Response>
  readonly #now: () => Moment
  readonly #alarm: Alarm
  /** Open while there is a state machine, and once the shard is closed. */
  readonly #loaded = Latch.makeUnsafe(false)
  /** Holds the state machine. Undefined until it is loaded. */
  #writer: DecisionWriter<Machine, Command, Record, Response> | undefined
  /** The state machine's place in the account. It belongs to the scope of the actor's run. */
  #ledger: Ledger | undefined
  #watchers: ReadonlyArray<MachineWatcher<Command, Record>> = []
  /** Why the last attempt to load failed. */
  #loadFailure: NodeReason | undefined
  #closed: ErrorCode = ErrorCode.NONE
  /** The calls that have entered the mailbox and have no response yet. */
  readonly #calls = new Set<AnyCall>()
  /** The commands that the state machine has yet to respond to. */
  readonly #asks = new Map<Ticket, Ask<Command, Response>>()
  #nextTicket = 0
  /** The round that is receiving messages. */
  #round: { readonly now: Moment; readonly reads: Array<Read<Machine>> } | undefined
  #lastRoundMs = 0
  /** The commands from `tell` that found the mailbox full. Equal commands are idempotent, and are kept once. */
  readonly #overflow = new Map<string, Command>()
  #sweeps = new Sweeps<Record, Response>()
  /** The unfinished scans, which take turns. Each ends by sending its response. */
  #scans: Array<Work<void>> = []

  /** Creates the shard, which starts loading. */
  constructor(log: CoordinatorLog, kind: CoordinatorKind<Machine, Command, Record, Response>, parts: ShardParts) {
    const { spawn, deadlines, now } = parts
    this.#log = log
    this.#kind = kind
    this.#now = now
    // A wake-up that finds the mailbox full is not needed, because every round checks the deadlines.
    const wake = () => this.actor.tell({ _tag: "Wake" })
    this.#alarm = new Alarm(deadlines, () => now().timerMs, wake)
    this.actor = spawn<ShardMessage<Machine, Command, Response>>({
      name: `coordinator ${log.name}`,
      part: "coordinators",
      capacity: MAILBOX_MAX,
      roundMax: ROUND_MAX,
      wake: "afterCallback",
      restart: withBackoff,
      start: this.#loadWhenReadable(parts),
      receive: (message, nowMicros) => void this.#receive(message, nowMicros),
      afterRound: () => this.#endRound(),
      reject: (message, reason) => this.#reject(message, reason),
      onDefect: () => this.#discard(ErrorCode.COORDINATOR_NOT_AVAILABLE),
      waitsFor: () => this.#waitsFor()
    })
    // The first message starts the actor's fiber.
    wake()
  }

  /** The number of requests waiting for a response, including delayed ones. */
  get waiting(): number {
    return this.#calls.size
  }

  /** For counters only. Unlike `read`, it can show changes that are not committed. */
  get machine(): Machine | undefined {
    return this.#writer?.machine
  }

  /** Whether the shard cannot load until an operator repairs its log. */
  get needsRepair(): boolean {
    return this.#loadFailure !== undefined && this.#log.needsRepair?.() === true
  }

  get isSweeping(): boolean {
    return !this.#sweeps.isEmpty
  }

  ask(command: Command): Effect.Effect<Response> {
    return this.#call(
      (errorCode) => this.#kind.rejection(command, errorCode),
      (call) => ({ _tag: "Ask", command, call })
    )
  }

  /** Sends a command without waiting for its response. */
  tell(command: Command): void {
    this.actor.tell({ _tag: "Tell", command })
  }

  /** Reads the committed state. */
  read<A>(view: (machine: Machine) => A, reject: (errorCode: ErrorCode) => A, key?: string): Effect.Effect<A> {
    return this.#call(reject, (call) => ({
      _tag: "Read",
      key,
      call,
      respond: (machine) => this.#respond(call, view(machine))
    }))
  }

  /** Like `read`, for a view of all keys. Each of its steps sees the state that is committed at that time. */
  scan<A extends object>(view: (machine: Machine) => Work<A>): Effect.Effect<A | ErrorCode> {
    return this.#call<A | ErrorCode>(
      (errorCode) => errorCode,
      (call) => ({ _tag: "Read", call, respond: (machine) => this.#scans.push(this.#scanning(call, view(machine))) })
    )
  }

  *#scanning<A>(call: CoordinatorCall<A>, view: Work<A>): Work<void> {
    this.#respond(call, yield* view)
  }

  get loadFailure(): NodeReason | undefined {
    return this.#loadFailure
  }

  /** Closes the shard because the coordinator is moving or stopping. All waiting requests fail, and the actor stops. */
  close(errorCode: ErrorCode): void {
    assert(errorCode !== ErrorCode.NONE, "a coordinator must be closed with an error code")
    if (this.#closed !== ErrorCode.NONE) return
    this.#closed = errorCode
    this.actor.stop()
    this.#discard(errorCode)
    this.#loaded.openUnsafe()
  }

  #call<A>(
    rejection: (errorCode: ErrorCode) => A,
    messageOf: (call: CoordinatorCall<A>) => ShardMessage<Machine, Command, Response>
  ): Effect.Effect<A> {
    return Effect.flatMap(RequestStages, (stages) => {
      const call = new CoordinatorCall(this.actor, stages, rejection)
      const send = () => {
        if (this.#writer === undefined) call.reject(this.#closed || ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        else {
          this.#calls.add(call)
          call.sending()
          this.actor.tell(messageOf(call))
        }
        return call.response
      }
      if (this.#writer !== undefined || this.#closed !== ErrorCode.NONE) return send()
      return Effect.flatMap(Effect.timeoutOption(this.#loaded.await, LOADING_WAIT_MS), () => {
        call.loaded()
        return send()
      })
    })
  }

  /** Loads the log. An unreadable log is not a bug in the coordinator, so this retries instead of failing the actor. */
  #loadWhenReadable(parts: ShardParts): Effect.Effect<void, never, Scope.Scope> {
    const { topic, partition } = this.#log
    const attempt = (scope: Scope.Closeable) =>
      Effect.tapError(Scope.provide(this.#load(parts), scope), () => Scope.close(scope, Exit.void))
    return Effect.scope.pipe(
      Effect.flatMap((run) => Scope.fork(run)),
      Effect.flatMap(attempt),
      Effect.withSpan("coordinator load", {
        attributes: { "messaging.destination.name": topic, "messaging.destination.partition.id": String(partition) }
      }),
      Effect.tapError(({ message }) => {
        const isNew = this.#loadFailure === undefined
        this.#loadFailure = { _tag: "internal-log-unreadable", reader: "coordinator", topic, partition, cause: message }
        return isNew ? Effect.logError(conditionOf(this.#loadFailure).message) : Effect.void
      }),
      Effect.retry(withBackoff),
      Effect.orDie,
      Effect.flatMap(({ writer, ledger }) => {
        this.#writer = writer
        this.#ledger = ledger
        this.#watchers = this.#kind.watch?.(writer.machine) ?? []
        writer.watchers = this.#watchers
        this.#loadFailure = undefined
        const now = this.#now()
        this.#lastRoundMs = now.timerMs
        writer.add(NO_TICKET, undefined, writer.machine.loaded(now))
        this.#settle()
        ledger.account.loaded(ledger)
        this.#loaded.openUnsafe()
        return this.#persist(writer, [])
      })
    )
  }

  #load({ stored, tenancy }: ShardParts) {
    return Effect.gen({ self: this }, function* (this: CoordinatorShard<Machine, Command, Record, Response>) {
      const ledger = yield* stored.openLedger(tenancy)
      const machine = this.#kind.makeMachine(ledger)
      const replay = this.#log.replay((record, origin) => {
        const key = record.key()
        const decoded = key === null ? undefined : this.#kind.decode(key, record.value(), origin)
        if (decoded !== undefined) machine.load(decoded)
      })
      yield* stored.loading.withPermit(replay)
      yield* this.#kind.prepare(machine)
      const writer = new DecisionWriter(machine, this.#log, this.#kind, this.#now, (responses) => this.#send(responses))
      return { writer, ledger }
    })
  }

  /** Takes the state machine's size while nothing is uncommitted. */
  #settle(): void {
    const bytes = this.#writer!.machine.measure?.() ?? {}
    this.#ledger!.measure = () => bytes
    this.#ledger!.settle()
  }

  #receive(message: ShardMessage<Machine, Command, Response>, nowMicros: number): void {
    const { machine } = this.#writer!
    if (this.#round === undefined) {
      const now = this.#now()
      this.#round = { now, reads: [] }
      const stalledMs = now.timerMs - this.#lastRoundMs - ROUND_INTERVAL_MS
      if (stalledMs > ROUND_INTERVAL_MS) machine.postpone?.(stalledMs)
      this.#lastRoundMs = now.timerMs
      if ((machine.nextDeadline() ?? Number.POSITIVE_INFINITY) <= now.timerMs) {
        this.#decided(NO_TICKET, undefined, machine.tick(now))
      }
    }
    if (message._tag === "Wake") return
    if (message._tag !== "Tell") {
      // A defect has failed this request while it was in the mailbox.
      if (message.call.isDone) return
      message.call.received(nowMicros)
    }
    if (this.isSweeping) {
      const key = message._tag === "Read" ? message.key : this.#kind.keyOf?.(message.command)
      if (key !== undefined) this.#swept(this.#sweeps.before(key, this.#round.now))
    }
    if (message._tag === "Read") return void this.#round.reads.push(message)
    const { command } = message
    const sweep = message._tag === "Tell" ? machine.sweepOf(command) : undefined
    if (sweep !== undefined) return this.#sweeps.add(sweep)
    const ticket = this.#nextTicket++
    this.#ledger!.caller = message._tag === "Ask" ? message.call.caller : undefined
    const decision = machine.decide(ticket, command, this.#round.now)
    this.#decided(ticket, command, decision)
    for (const watcher of this.#watchers) watcher.decided(command)
    if (message._tag === "Tell") return
    this.#asks.set(ticket, message)
    if (!decision.responses.some((response) => response.ticket === ticket)) {
      message.call.delayedBy = () => this.#kind.waitsFor?.(machine, command)
    }
  }

  #decided(ticket: Ticket, command: Command | undefined, decision: Decision<Record, Response>): void {
    this.#writer!.add(ticket, command, decision)
    // Describe the waits that this decision ends now, because the next command may start another rebalance.
    for (const response of decision.responses) this.#endDelay(this.#asks.get(response.ticket))
  }

  #swept(decision: Decision<Record, Response>): void {
    if (decision.records.length + decision.responses.length > 0) this.#decided(NO_TICKET, undefined, decision)
  }

  #endDelay(ask: Ask<Command, Response> | undefined): void {
    if (ask?.call.delayedBy === undefined) return
    ask.call.delayEnded(this.#kind.waitedFor?.(this.#writer!.machine, ask.command))
  }

  #endRound(): Effect.Effect<void> {
    const { reads } = this.#round!
    this.#round = undefined
    // The round has made room in the mailbox. No request has taken it yet, so the commands keep their order.
    const overflow = [...this.#overflow.values()]
    this.#overflow.clear()
    for (const command of overflow) this.tell(command)
    return this.#persist(this.#writer!, reads)
  }

  #persist(
    writer: DecisionWriter<Machine, Command, Record, Response>,
    reads: ReadonlyArray<Read<Machine>>
  ): Effect.Effect<void> {
    return Effect.flatMap(writer.persist, () => {
      for (const { call, respond } of reads) if (!call.isDone) respond(writer.machine)
      if (this.#writer !== writer) return Effect.void
      this.#settle()
      for (const watcher of this.#watchers) watcher.roundEnded()
      const deadline = writer.machine.nextDeadline()
      const intervalMs = writer.machine.postpone === undefined ? Number.POSITIVE_INFINITY : ROUND_INTERVAL_MS
      if (deadline !== undefined) this.#alarm.set(Math.min(deadline, this.#lastRoundMs + intervalMs))
      if (!this.isSweeping && this.#scans.length === 0) return Effect.void
      return Effect.flatMap(pace, () => this.#runSlice(writer))
    })
  }

  /** Advances one scan and the sweeps, and asks for another round. */
  #runSlice(writer: DecisionWriter<Machine, Command, Record, Response>): Effect.Effect<void> {
    const scan = this.#scans.shift()
    if (scan !== undefined && runSlice(scan).done !== true) this.#scans.push(scan)
    const now = this.#now()
    while (this.isSweeping) {
      this.#swept(this.#sweeps.step(now))
      if (isSliceOver()) break
    }
    this.actor.tell({ _tag: "Wake" })
    return writer.persistPaced
  }

  #send(responses: ReadonlyArray<TicketResponse<Response>>): void {
    for (const { ticket, response } of responses) {
      const ask = this.#asks.get(ticket)
      if (ask === undefined) continue
      this.#asks.delete(ticket)
      this.#endDelay(ask)
      this.#respond(ask.call, response)
    }
  }

  #respond<A>(call: CoordinatorCall<A>, value: A): void {
    this.#calls.delete(call)
    call.succeed(value)
  }

  #reject(message: ShardMessage<Machine, Command, Response>, reason: Rejection): void {
    if (message._tag === "Tell" && reason === "full")
      this.#overflow.set(JSON.stringify(message.command), message.command)
    if (message._tag === "Tell" || message._tag === "Wake") return
    this.#calls.delete(message.call)
    if (reason === "full") message.call.reject(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    else message.call.reject(this.#closed || ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }

  /** Discards the state machine, and fails all requests that were waiting for it. */
  #discard(errorCode: ErrorCode): void {
    this.#alarm.stop()
    this.#loaded.closeUnsafe()
    this.#writer?.discard()
    this.#writer = undefined
    for (const watcher of this.#watchers) watcher.discarded(errorCode)
    this.#watchers = []
    this.#round = undefined
    this.#sweeps = new Sweeps()
    this.#scans = []
    this.#asks.clear()
    this.rejectWaiting(errorCode)
  }

  /** Fails the waiting requests. As after a client's timeout, a command that was already decided still takes effect. */
  rejectWaiting(errorCode: ErrorCode): void {
    const calls = [...this.#calls]
    this.#calls.clear()
    for (const call of calls) call.reject(errorCode)
  }

  #waitsFor(): string | undefined {
    if (this.#writer !== undefined) return this.#log.waitsFor()
    return `the log ${this.#log.name} ${this.#loadFailure === undefined ? "is loading" : "cannot be read"}`
  }
}
