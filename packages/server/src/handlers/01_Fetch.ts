/**
 * Fetch (key 1): reads record batches from partitions.
 *
 * A fetch reads the log by offset, up to the high watermark or the last stable offset. If it finds enough data or an
 * error, or may not wait, the handler responds within the socket callback. Otherwise it becomes a delayed fetch, with
 * one entry in the deadline heap and one byte threshold per partition (`core/purgatory`), so appends that cannot
 * satisfy it do not wake it. A woken fetch is checked once at the end of the event-loop tick, however many of its
 * partitions advanced. Any other change to a partition (log start offset, leader, deletion) wakes all of its delayed
 * fetches.
 *
 * **Limits:** as in Kafka, `min.bytes` is capped at `max.bytes`, so a fetch never waits for more than it can return. If
 * the per-partition limits add up to less than `min.bytes`, the fetch waits until it times out.
 *
 * **Bounds:** a response holds at most `ANSWER_BYTES_MAX` bytes, whatever the client allows, but always at least one
 * whole batch. At most `COLD_READS_MAX` reads run in the thread pool. The response bytes per event-loop iteration are
 * limited too, so that responses are sent, or dropped if clients do not read them, before more are built
 * (`AnswerRounds`).
 *
 * **Quotas:** if a client has exhausted its quota, or this response would exhaust it, the client immediately gets an
 * empty response that states how long its connection will be muted (KIP-219). This applies to every version. A
 * throttled full fetch gets no session, as Kafka's clients expect. There is one exception: if the first batch alone is
 * too large to ever fit the quota, it is sent to a client that is not currently over its quota.
 *
 * @see KIP-74 (sizes), KIP-227 (sessions), KIP-320 (epochs), KIP-392 (followers), KIP-516 (topic ids)
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { codecOf } from "@chronik-effect/core/protocol/Message.ts"
import { FetchApi, FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { Cause, Effect, type Scope, Semaphore } from "effect"
import { type Deadline, Deadlines } from "../actor/Deadlines.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { monotonicMicros, Turn, type Turnable } from "../io/Turn.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Connection, Request } from "../network/RequestHandler.ts"
import { type MeasureSet, Measures } from "../observe/Measures.ts"
import { FlightRecorder, type Recorder } from "../observe/Recorder.ts"
import { ClientQuotas } from "../quota/ClientQuotas.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import { BUFFERS_KEPT } from "../storage/log/SegmentFileBuffers.ts"
import { AnswerRounds } from "./AnswerRounds.ts"
import { makeRecordAccess, type RecordAccess, readRefusal } from "./access/RecordAccess.ts"
import { closestReplicas } from "./ClosestReplica.ts"
import { CurrentLeaders } from "./CurrentLeaders.ts"
import { answerWith, isLedElsewhere } from "./FetchAnswer.ts"
import { type Look, type Looking, lookAll, releaseLooks } from "./FetchLook.ts"
import { type FetchContext, FetchSessions, type FetchTarget } from "./FetchSessions.ts"
import type { HotHandler } from "./Handler.ts"
import { type CatchUp, isMiss, makeCatchUp } from "./Misses.ts"
import { bodyOf } from "./RequestBody.ts"

/**
 * Kafka caps a response at 55 MiB. This cap is lower, because a response stays in the broker's memory until a slow
 * client has read it.
 */
const ANSWER_BYTES_MAX = 16 * 1024 * 1024
const READ_COMMITTED = 1
/** The first version that can fetch from the closest replica (KIP-392). */
const CLOSEST_FROM = 11
/** The first version whose errors include the current leader (KIP-951). */
const LEADERS_FROM = 16
/**
 * Equal to the number of pooled buffers. Any further cold read would need its own buffer while it waits for the disk.
 */
const COLD_READS_MAX = BUFFERS_KEPT
const SESSION_EVICTION_MS = 120_000

interface Services {
  readonly partitions: Partitions["Service"]
  readonly deadlines: Deadlines["Service"]
  readonly parked: ParkedFetches
  readonly turn: Turn
  readonly rounds: AnswerRounds
  readonly coldReads: Semaphore.Semaphore
  readonly quotas: ClientQuotas["Service"]
  readonly sessions: FetchSessions
  readonly answerBytesMax: number
  readonly image: () => MetadataImage
  readonly closestIn: ReturnType<typeof closestReplicas>
  readonly measures: MeasureSet
  readonly recorder: Recorder
  readonly runFork: (effect: Effect.Effect<void>) => void
  readonly catchUp: CatchUp
  readonly access: RecordAccess | undefined
}

const refusalsOf = ({ access }: Services, { connection }: Request, isReplica: boolean) =>
  access === undefined ? undefined : () => readRefusal(access, connection, isReplica)

class PendingFetch implements Turnable {
  readonly #services: Services
  readonly #request: Request
  readonly #context: FetchContext
  readonly #looking: Looking
  readonly #minBytes: number
  #wait: ByteWait | undefined
  #deadline: Deadline | undefined
  #woken = false
  #parkedMicros = 0
  /** When the delayed fetch stopped waiting. */
  #foundMicros = 0
  #answered = false

  constructor(services: Services, request: Request, body: FetchRequest, context: FetchContext) {
    let maxBytes = Math.min(body.maxBytes, services.answerBytesMax)
    if (services.quotas.active.fetch) maxBytes = Math.min(maxBytes, services.quotas.fetchBytesMax(request))
    this.#services = services
    this.#request = request
    this.#context = context
    this.#minBytes = Math.min(body.minBytes, maxBytes)
    this.#looking = {
      partitions: services.partitions,
      runFork: services.runFork,
      byId: request.apiVersion >= 13,
      closest: request.apiVersion >= CLOSEST_FROM ? services.closestIn(body.rackId) : undefined,
      committedOnly: body.isolationLevel === READ_COMMITTED,
      maxBytes,
      refusals: refusalsOf(services, request, Math.max(body.replicaId, body.replicaState.replicaId) >= 0)
    }
  }

  start(maxWaitMs: number): void {
    if (this.#services.rounds.hasRoom) this.#begin(maxWaitMs)
    else this.#inItsRound(() => this.#begin(maxWaitMs))
  }

  /**
   * Runs `look` once the response budget allows it. That may be outside the connection's callback, so a defect is
   * caught here and closes the connection instead of crashing the process.
   */
  #inItsRound(look: () => void): void {
    this.#services.rounds.run(() => {
      try {
        look()
      } catch (cause) {
        this.#failed(cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
      }
    })
  }

  #failed(reason: string): void {
    this.#answered = true
    this.#unpark()
    this.#request.close(`a fetch request failed because of a bug in the broker; please report it: ${reason}`)
  }

  #begin(maxWaitMs: number): void {
    if (!this.#request.connection.isOpen) return this.#request.respondNothing()
    const { quotas } = this.#services
    const pauseMs = quotas.active.fetch ? quotas.fetchThrottleMs(this.#request) : 0
    if (pauseMs > 0) return this.#throttled(pauseMs)
    const { catchUp } = this.#services
    const looks = this.#look()
    if (catchUp === undefined || !looks.some(({ errorCode }) => isMiss(errorCode)))
      return this.#settle(looks, maxWaitMs)
    releaseLooks(looks)
    catchUp(() => this.#inItsRound(() => this.#settle(this.#look(), maxWaitMs)))
  }

  /** Responds with the data that was found, or delays the fetch. */
  #settle(looks: ReadonlyArray<Look>, maxWaitMs: number): void {
    if (!this.#request.connection.isOpen) {
      releaseLooks(looks)
      return this.#request.respondNothing()
    }
    const missing = this.#missing(looks)
    if (maxWaitMs <= 0 || missing <= 0) return this.#answer(looks)
    this.#deadline = this.#services.deadlines.add(maxWaitMs, () => this.#inItsRound(() => this.#answer(this.#look())))
    this.#services.parked.add(this.#request.connection, this)
    this.#parkedMicros = monotonicMicros()
    this.#park(looks, missing)
  }

  /** Waits for `missing` more bytes in the partitions of `looks`. */
  #park(looks: ReadonlyArray<Look>, missing: number): void {
    releaseLooks(looks)
    const wait = this.#wait ?? new ByteWait(() => this.#wake())
    this.#wait = wait
    for (const { partition, target, counts } of looks) {
      // The first batch is returned whole however small the limit is, so a single new byte always justifies another
      // read.
      if (partition !== undefined) wait.at(partition.readable(this.#looking.committedOnly), roomOf(target, counts))
    }
    wait.park(missing)
  }

  /** Called by a partition that has changed, in the middle of processing its mailbox. */
  #wake(): void {
    if (this.#woken || this.#answered) return
    this.#woken = true
    this.#services.turn.add(this)
  }

  /** Cancels the fetch because its connection has closed. */
  abandon(): void {
    if (this.#answered) return
    this.#answered = true
    this.#unpark()
    this.#request.respondNothing()
  }

  turn(): void {
    this.#inItsRound(() => this.#lookAgain())
  }

  #lookAgain(): void {
    this.#woken = false
    if (this.#answered) return
    const looks = this.#look()
    const missing = this.#missing(looks)
    if (missing <= 0) return this.#answer(looks)
    this.#wait?.cancel()
    this.#park(looks, missing)
  }

  #look(): ReadonlyArray<Look> {
    const looks = lookAll(this.#looking, this.#context.targets, this.#request.maySendAhead)
    // A file span is valid only during this callback, but a cold read finishes later. If both occur, read again without
    // spans.
    if (!looks.some(({ read }) => read?.span) || !looks.some(({ read }) => read?.cold)) return looks
    releaseLooks(looks)
    return lookAll(this.#looking, this.#context.targets)
  }

  /** Returns how many more bytes the fetch needs. The result is 0 or less if it should respond now. */
  #missing(looks: ReadonlyArray<Look>): number {
    if (looks.length === 0) return 0
    let missing = this.#minBytes
    for (const look of looks) missing -= look.counts
    return missing
  }

  #unpark(): void {
    this.#wait?.cancel()
    if (this.#deadline === undefined) return
    this.#services.deadlines.remove(this.#deadline)
    this.#services.parked.remove(this.#request.connection, this)
    this.#deadline = undefined
  }

  #answer(looks: ReadonlyArray<Look>): void {
    if (this.#answered) return releaseLooks(looks)
    this.#answered = true
    if (this.#parkedMicros !== 0) this.#foundMicros = monotonicMicros()
    this.#unpark()
    if (looks.every((look) => look.read?.cold === undefined)) return this.#respond(looks)
    const { coldReads, runFork } = this.#services
    runFork(coldReads.withPermits(1)(Effect.suspend(() => this.#respondCold(looks))))
  }

  /** Responds after reading, in the thread pool, the bytes that are probably not in the page cache. */
  #respondCold(looks: ReadonlyArray<Look>): Effect.Effect<void> {
    if (!this.#request.connection.isOpen) {
      releaseLooks(looks)
      return Effect.sync(() => this.#request.respondNothing())
    }
    const warmed = Effect.forEach(looks, (look) => {
      const cold = look.read?.cold
      if (look.partition === undefined || look.read === undefined || cold === undefined) return Effect.succeed(look)
      return look.partition.store.readCold(cold).pipe(
        Effect.map((read): Look => ({ ...look, read })),
        Effect.catchCause((cause) =>
          Effect.as(
            Effect.logError(
              `A cold fetch from ${look.partition?.topic}-${look.partition?.partition} failed: ${Cause.pretty(cause)}`
            ),
            { ...look, read: undefined, errorCode: ErrorCode.KAFKA_STORAGE_ERROR } as Look
          )
        )
      )
    })
    return Effect.map(warmed, (all) => this.#respond(all)).pipe(
      Effect.catchCause((cause) =>
        Effect.sync(() => {
          if (this.#request.connection.isOpen) this.#failed(Cause.pretty(cause))
        })
      )
    )
  }

  #measure(bytes: number, errorCode: ErrorCode, partition: Partition | undefined): void {
    const { measures, recorder } = this.#services
    const now = monotonicMicros()
    const [parked, found] = [this.#parkedMicros, this.#foundMicros]
    const stream = partition === undefined ? -1 : partition.stream
    recorder.answered(this.#request, now, errorCode, parked, found, 0, 0, found - parked, stream, -1, -1)
    measures.answered(FetchApi.key, now - this.#request.receivedAtMicros)
    measures.refused(FetchApi.key, errorCode)
    measures.fetched(bytes, this.#parkedMicros === 0 ? 0 : now - this.#parkedMicros)
  }

  /** Sends an empty response that tells the client to retry after `pauseMs`. */
  #throttled(pauseMs: number): void {
    const { apiVersion, correlationId } = this.#request
    const { sessionId, incremental } = this.#context
    this.#answered = true
    this.#services.sessions.drop(this.#context)
    const answer = { sessionId: incremental ? sessionId : 0, throttleTimeMs: pauseMs, responses: [] }
    this.#request.respond(encodeResponseFrame(FetchApi, apiVersion, correlationId, answer))
  }

  /** Returns how long the client must be throttled before it may receive the data in `looks`. */
  #pauseMs(looks: ReadonlyArray<Look>): number {
    let bytes = 0
    for (const { read } of looks) bytes += read?.bytes ?? 0
    return this.#services.quotas.fetched(this.#request, bytes)
  }

  #respond(looks: ReadonlyArray<Look>): void {
    const { quotas } = this.#services
    const pauseMs = quotas.active.fetch ? this.#pauseMs(looks) : 0
    if (pauseMs > 0) {
      releaseLooks(looks)
      return this.#throttled(pauseMs)
    }
    const request = this.#request
    const leaders =
      request.apiVersion >= LEADERS_FROM && looks.some(isLedElsewhere)
        ? new CurrentLeaders(this.#services.image(), request.connection.listener)
        : undefined
    const { responses, leases, spans, bytes, errorCode } = answerWith(
      looks,
      this.#context,
      this.#looking.committedOnly,
      leaders
    )
    this.#services.rounds.answered(bytes)
    this.#measure(bytes, errorCode, looks[0]?.partition)
    const { sessionId } = this.#context
    const parts = encodeResponseFrame(FetchApi, request.apiVersion, request.correlationId, {
      sessionId,
      responses,
      nodeEndpoints: leaders?.endpoints,
      throttleTimeMs: quotas.active.time ? quotas.timeThrottleMs(request) : 0
    })
    if (spans === undefined) request.respond(parts, leases)
    else spans.respond(request, parts, leases)
  }
}

/** Returns how many more bytes a partition can contribute: its own limit minus the bytes that are already available. */
const roomOf = (target: FetchTarget, counts: number): number => Math.max(target.maxBytes, 1) - counts

/** The delayed fetches by connection, so that they can be canceled when the connection closes. */
class ParkedFetches {
  readonly #byConnection = new Map<number, Set<PendingFetch>>()

  add(connection: Connection, fetch: PendingFetch): void {
    const known = this.#byConnection.get(connection.id)
    if (known === undefined) this.#byConnection.set(connection.id, new Set([fetch]))
    else known.add(fetch)
  }

  remove(connection: Connection, fetch: PendingFetch): void {
    const known = this.#byConnection.get(connection.id)
    if (known?.delete(fetch) === true && known.size === 0) this.#byConnection.delete(connection.id)
  }

  abandon(connection: Connection): void {
    for (const fetch of this.#byConnection.get(connection.id) ?? []) fetch.abandon()
  }
}

/** Returns Kafka's response to an invalid isolation level. Kafka has no specific error code for it. */
const noSuchIsolation = (body: FetchRequest) => ({
  errorCode: ErrorCode.UNKNOWN_SERVER_ERROR,
  responses: body.topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(({ partition }) => ({
      partitionIndex: partition,
      errorCode: ErrorCode.UNKNOWN_SERVER_ERROR,
      highWatermark: -1,
      records: new Uint8Array(0)
    }))
  }))
})

const SESSION_SLOTS = "max.incremental.fetch.session.cache.slots"

export const make = Effect.gen(function* () {
  const clock = yield* Effect.clockWith(Effect.succeed)
  const { broker } = yield* NodeConfig
  const context = yield* Effect.context<Scope.Scope>()
  const random = new Prng(clock.currentTimeMillisUnsafe())
  const sessions = new FetchSessions(broker.integer(SESSION_SLOTS), SESSION_EVICTION_MS, () => random.uint32() >>> 1)
  const turn = new Turn()
  const { image } = yield* MetadataStore
  const services: Services = {
    partitions: yield* Partitions,
    deadlines: yield* Deadlines,
    parked: new ParkedFetches(),
    turn,
    rounds: new AnswerRounds(turn),
    coldReads: yield* Semaphore.make(COLD_READS_MAX),
    quotas: yield* ClientQuotas,
    sessions,
    catchUp: yield* makeCatchUp,
    measures: yield* Measures,
    recorder: yield* FlightRecorder,
    image,
    access: yield* makeRecordAccess,
    closestIn: closestReplicas(broker, image),
    answerBytesMax: Math.min(broker.integer("fetch.max.bytes"), ANSWER_BYTES_MAX),
    runFork: (effect) => void Effect.runForkWith(context)(Effect.forkScoped(effect))
  }
  const handler: HotHandler = {
    api: FetchApi,
    closed: (connection) => services.parked.abandon(connection),
    handleHot: (request) => {
      const version = request.apiVersion
      const body = codecOf(FetchRequest, version).decode(bodyOf(request))
      if (body.isolationLevel !== 0 && body.isolationLevel !== READ_COMMITTED) {
        return request.respond(encodeResponseFrame(FetchApi, version, request.correlationId, noSuchIsolation(body)))
      }
      const opened = sessions.open(
        body.sessionId,
        version >= 7 ? body.sessionEpoch : -1,
        body.topics,
        body.forgottenTopicsData,
        version >= 13,
        clock.currentTimeMillisUnsafe()
      )
      if (typeof opened === "number") {
        return request.respond(encodeResponseFrame(FetchApi, version, request.correlationId, { errorCode: opened }))
      }
      new PendingFetch(services, request, body, opened).start(body.maxWaitMs)
    }
  }
  return handler
})
