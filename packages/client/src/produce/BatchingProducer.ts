/**
 * The producer. It takes single records of any topics, and sends those of one turn of the event loop together, in one
 * request per leader. No record waits for a timer, or for another leader.
 *
 * `Lane.ts` has the rules for order, retries and withdrawals. This file is the shell: one fiber, which runs while any
 * record waits, takes a step after each turn in which something has happened.
 */

import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { explainDenial } from "../admin/Denials.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import { keyOf } from "../connection/ClientOptions.ts"
import { type KafkaClient, noLeader, type Placements } from "../connection/KafkaClient.ts"
import { notPlaced } from "../connection/Leaders.ts"
import { partitionsOf } from "../connection/Placements.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import type { Lane, Moment, Outcome } from "./Lane.ts"
import { LeaderLink, type LinkHost } from "./LeaderLink.ts"
import { type BeforeWrite, type LookupHost, lookUp, recover } from "./Lookups.ts"
import { type Pending, type SendOptions, type Stored, sizeOf } from "./Pending.ts"
import { type Acks, initProducerId, type ProducerIdentity } from "./Produce.ts"
import { Route, type RouteRules } from "./Route.ts"
import type { Verdict } from "./Verdicts.ts"
import { Withdrawals } from "./Withdrawals.ts"

export { ensureTopic } from "./EnsureTopic.ts"
export { type Pending, type SendOptions, type Stored, sizeOf }

export interface ProducerOptions {
  /** For job topics: batches are small, records without a key take turns, and a missing topic becomes a job topic. */
  readonly jobs?: boolean
  readonly beforeWrite?: BeforeWrite
  /** Default: -1 (all in-sync replicas). */
  readonly acks?: Acks | undefined
  /** Default: true with acks=-1. Otherwise a retry can store a batch twice, and a partition has one batch in flight. */
  readonly idempotent?: boolean | undefined
  readonly codec?: Codec | undefined
  /** The limit of a batch with several records, by `Pending.bytes`. */
  readonly batchBytesMax?: number
  /** The rejections after which a batch is sent again in parts, so that only the cause fails. Default: both. */
  readonly splits?: ReadonlyArray<Extract<Verdict, "too large" | "invalid">>
  /** Whether to go by the client's cached metadata until a write fails. For a caller that has just looked up its topic. */
  readonly reusesMetadata?: boolean
  /** Default: 64 MiB. */
  readonly recordBytesMax?: number
}

/** Half of the brokers' default limit. */
export const BATCH_BYTES_MAX: number = 512 * 1024
/** A share fetch gets the whole batch, even for one record. */
const JOB_BATCH_BYTES_MAX = 32 * 1024
/** For a caller that names the partition, as in a wait topic, which is read in order. */
const ORDERED_JOB_BATCH_BYTES_MAX = 128 * 1024
const MIB = 1024 * 1024

function rulesOf(options: ProducerOptions): RouteRules {
  const { jobs = false, acks = -1, idempotent = true, batchBytesMax = BATCH_BYTES_MAX } = options
  return {
    isIdempotent: idempotent && acks === -1,
    isSticky: !jobs,
    batchBytesMax: jobs
      ? ({ partition }) => (partition === undefined ? JOB_BATCH_BYTES_MAX : ORDERED_JOB_BATCH_BYTES_MAX)
      : () => batchBytesMax,
    codec: options.codec ?? Codec.NONE,
    compress,
    splits: options.splits ?? ["too large", "invalid"]
  }
}

export class BatchingProducer {
  /** The owner of a `Pending` notes here that it is withdrawn. */
  readonly withdrawals: Withdrawals = new Withdrawals(() => this.#wake.openUnsafe())
  readonly #client: KafkaClient
  readonly #scope: Scope.Scope
  readonly #rules: RouteRules
  readonly #recordBytesMax: number
  readonly #host: LinkHost & LookupHost
  readonly #routes = new Map<string, Route>()
  /** The routes that have records. */
  readonly #busy = new Set<Route>()
  /** By address, and by node id for the brokers that the client lists. */
  readonly #links = new Map<string, LeaderLink>()
  #leaders = { of: [] as Placements["brokers"], links: new Map<number, LeaderLink>() }
  readonly #outcomes: Array<Outcome> = []
  readonly #wake = Latch.makeUnsafe()
  /** The services of the caller whose record has started the fiber. */
  #context: Context.Context<never> = Context.empty()
  #isRunning = false
  #isSettling = false
  #isRecovering = false
  #identity: ProducerIdentity | "requested" | undefined

  /** A send that is pending when `scope` closes never completes. */
  constructor(client: KafkaClient, scope: Scope.Scope, options: ProducerOptions = {}) {
    this.#client = client
    this.#scope = scope
    this.#rules = rulesOf(options)
    this.#recordBytesMax = options.recordBytesMax ?? 64 * MIB
    this.#host = {
      client,
      acks: options.acks ?? -1,
      jobs: options.jobs ?? false,
      beforeWrite: options.beforeWrite,
      reusesMetadata: options.reusesMetadata ?? false,
      withdrawals: this.withdrawals,
      lastWrites: new WeakMap(),
      moment: () => this.#moment(),
      fork: (task) => this.#fork(task),
      changed: () => this.#changed(),
      onDefect: (lane, defect) => this.#die(lane.takeWaiting(), Cause.die(defect)),
      onRecreated: () => this.#dropIdentity(),
      topicIdOf: (lane) => {
        const route = this.#routes.get(lane.topic)!
        return route.isDoubtful || !route.busy.has(lane) ? undefined : route.metadata!.topicId
      }
    }
  }

  /**
   * Completes when the record is committed. The records of a partition are stored in the order of the calls. Any number
   * can wait while the broker makes progress. If a batch fails, the records that wait for its partition fail with it.
   * An interruption withdraws the record.
   */
  send(topic: string, record: RecordInput, options?: SendOptions): Effect.Effect<Stored, ClientError> {
    return Effect.withFiber(({ context }) =>
      Effect.callback<Stored, ClientError>((settle) => {
        const { partition, create, compress } = options ?? {}
        const { key } = record
        const pending = { record, key, bytes: sizeOf(record), partition, create, compress, isWithdrawn: false, settle }
        this.enqueue(topic, pending, context)
        return Effect.sync(() => {
          pending.isWithdrawn = true
          this.withdrawals.note()
        })
      })
    )
  }

  /** Like `send`, for a caller without a fiber. `context` has its clock and scheduler, if those are not the default. */
  enqueue(topic: string, pending: Pending, context?: Context.Context<never>): void {
    if (pending.bytes > this.#recordBytesMax) {
      const message = `Cannot send to ${topic}: the record has more than ${this.#recordBytesMax / MIB} MiB. Send a smaller one.`
      return pending.settle(Exit.fail(clientError("unsupported", message)))
    }
    const route = this.#routes.get(topic) ?? this.#addRoute(topic)
    route.intake.add(pending)
    this.#busy.add(route)
    this.#wake.openUnsafe()
    if (this.#isRunning) return
    this.#isRunning = true
    this.#context = context ?? Context.empty()
    this.#fork(this.#run, () => {
      this.#isRunning = false
    })
  }

  #addRoute(topic: string): Route {
    const route = new Route(topic, runtime.randomBytes(1)[0]!, this.#rules, (outcome) => this.#outcomes.push(outcome))
    this.#routes.set(topic, route)
    return route
  }

  readonly #run: Effect.Effect<void> = Effect.flatMap(Effect.andThen(this.#wake.await, Effect.yieldNow), () => {
    this.#wake.closeUnsafe()
    this.#step()
    this.#settle()
    return this.#busy.size > 0 ? this.#run : Effect.void
  })

  #moment(): Moment {
    const clock = Context.get(this.#context, Clock.Clock)
    const timeoutMs = Math.min(this.#client.timeoutMs, Context.get(this.#context, RetryMsMax))
    return { nowMs: monotonicMsOf(clock), timestamp: clock.currentTimeMillisUnsafe(), timeoutMs }
  }

  /** Runs a task in a fiber. A defect fails the records that are in no batch, because they may wait for the task. */
  #fork(task: Effect.Effect<unknown>, onEnd?: () => void): void {
    const fiber = Fiber.runIn(Effect.runForkWith(this.#context)(task), this.#scope)
    fiber.addObserver((exit) => {
      onEnd?.()
      if (Exit.isFailure(exit) && Cause.hasDies(exit.cause)) {
        const lanes = [...this.#busy].flatMap(({ busy }) => [...busy])
        const waiting = [
          ...lanes.map((lane) => lane.takeWaiting()),
          ...[...this.#busy].map(({ intake }) => intake.take())
        ]
        for (const route of this.#busy) route.isLookingUp = false
        this.#die(waiting.flat(), exit.cause)
      }
      this.#changed()
    })
  }

  #die(records: ReadonlyArray<Pending>, cause: Cause.Cause<never>): void {
    for (const pending of records) pending.settle(Exit.failCause(cause))
    this.#wake.openUnsafe()
  }

  #changed(): void {
    this.#settle()
    this.#wake.openUnsafe()
  }

  /** A caller can send its next record from `settle`, so no lane is in the middle of a change here. */
  #settle(): void {
    if (this.#isSettling) return
    this.#isSettling = true
    try {
      while (this.#outcomes.length > 0) {
        this.#failFollowers()
        for (const one of this.#outcomes.splice(0)) this.#tell(one)
      }
    } finally {
      this.#isSettling = false
    }
  }

  /** In an outage, all lanes fail together, so their route gets all errors at once. */
  #failFollowers(): void {
    const broken = this.#outcomes.filter((outcome) => outcome._tag === "Broken")
    if (broken.length === 0) return
    // A broker that is cut off still responds, but with stale metadata.
    if (broken.some(({ error }) => error.retriable)) this.#client.askAnother()
    for (const [topic, own] of Map.groupBy(broken, ({ lane }) => lane.topic))
      this.#routes.get(topic)!.broken(new Map(own.map(({ lane, error }) => [lane.partition, error])))
  }

  #tell(outcome: Outcome): void {
    const { records } = outcome
    if (outcome._tag === "Stored") {
      const { partition, baseOffset, logAppendTimeMs: appendTimeMs } = outcome.appended
      for (let at = 0; at < records.length; at++)
        records[at]!.settle(Exit.succeed({ partition, offset: baseOffset < 0 ? -1 : baseOffset + at, appendTimeMs }))
      return
    }
    const result = Exit.fail(this.#client.annotate(outcome.error))
    for (const pending of records) pending.settle(result, outcome._tag === "Failed" && outcome.mayBeStored)
  }

  #step(): void {
    const moment = this.#moment()
    const { brokers } = this.#client.cachedPlacements([])!
    if (brokers !== this.#leaders.of) this.#leaders = { of: brokers, links: new Map(brokers.map(this.#linkOf)) }
    for (const link of this.#links.values()) link.lanes = []
    const unknown: Array<Route> = []
    let isAnyPaused = false
    for (const route of this.#busy) {
      if (!route.tidy()) {
        this.#busy.delete(route)
        continue
      }
      if (!route.isLookingUp) route.observe(this.#client.cachedPlacements([route.name])?.topics[0])
      if (route.needsLookup(moment.nowMs)) {
        route.isLookingUp = true
        unknown.push(route)
      }
      if (route.isDoubtful) continue
      if (!route.isLookingUp) route.assign(moment.nowMs)
      for (const lane of route.busy) {
        this.#place(route, lane, moment)
        isAnyPaused ||= lane.pausedBy !== undefined
      }
    }
    for (const link of this.#links.values()) link.send()
    if (unknown.length > 0) this.#fork(lookUp(this.#host, unknown))
    if (!isAnyPaused || this.#isRecovering) return
    this.#isRecovering = true
    this.#fork(recover(this.#host, this.#busy), () => {
      this.#isRecovering = false
    })
  }

  readonly #linkOf = (listed: Placements["brokers"][number]): [number, LeaderLink] => {
    const broker = this.#client.reach(listed)
    return [listed.nodeId, this.#links.getOrInsertComputed(keyOf(broker), () => new LeaderLink(this.#host, broker))]
  }

  /** Queues a lane at its leader, if it has a batch to send. */
  #place(route: Route, lane: Lane, moment: Moment): void {
    if (lane.needsIdentity) this.#identify(lane)
    if (!lane.canSend(moment.nowMs)) return
    const metadata = route.metadata!
    const found = partitionsOf(metadata).get(lane.partition)
    const link = found && this.#leaders.links.get(found.leaderId)
    if (link !== undefined) link.lanes.push(lane)
    else if (lane.inFlight === 0) {
      const error = found ? noLeader(route.name, found) : notPlaced({ brokers: [], topics: [metadata] }, lane)
      lane.blocked(error, moment.nowMs, moment)
      if (lane.pausedBy === undefined) this.#wake.openUnsafe()
    }
  }

  #dropIdentity(): void {
    if (this.#identity !== "requested") this.#identity = undefined
  }

  /** All lanes that need a producer id share one. The others keep theirs. */
  #identify(lane: Lane): void {
    if (this.#identity === lane.spent) this.#dropIdentity()
    if (typeof this.#identity === "object") return lane.adopt(this.#identity)
    if (this.#identity === "requested") return
    this.#identity = "requested"
    let identity: ProducerIdentity | undefined
    const failLanes = (error: ClientError): void => {
      for (const { busy } of this.#busy) for (const one of busy) if (one.needsIdentity) one.fail(error)
    }
    const request = Effect.matchEffect(initProducerId(this.#client), {
      onSuccess: (given) => Effect.sync(() => (identity = given)),
      onFailure: (error) => Effect.map(explainDenial(this.#client, [onTopic("WRITE", lane.topic)], error), failLanes)
    })
    this.#fork(request, () => {
      this.#identity = identity
    })
  }
}
