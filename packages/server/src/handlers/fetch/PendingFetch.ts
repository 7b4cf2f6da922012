/** One fetch, from its first read to its response. `01_Fetch.ts` describes the rules. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { FetchApi, type FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ByteWait, type ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { NODE } from "@chronik-effect/core/security/Principal.ts"
import { Cause, Effect } from "effect"
import { ADMIN_CLIENT_ID } from "../../access/Audit.ts"
import { logAssertion } from "../../actor/Assertions.ts"
import type { Deadline } from "../../actor/Deadlines.ts"
import { afterCallback, afterMillis, type EndOfTickTask, monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { METRICS_CLIENT_ID } from "../../observe/Measures.ts"
import { type Handling, METADATA_CATCH_UP, type PartitionName, type PastWait, type Wait } from "../../observe/Waits.ts"
import type { Partition } from "../../replication/Partition.ts"
import { readAccessCheck } from "../access/RecordAccess.ts"
import { isUnknownTopic } from "../request/MetadataCatchUp.ts"
import type { FetchContext } from "./FetchContext.ts"
import {
  type PartitionRead,
  partitionOf,
  type ReadOptions,
  readPartitions,
  releaseReads,
  requestMisses,
  STEP_BYTES,
  withoutRevoked
} from "./FetchRead.ts"
import { buildFetchResult, isLedElsewhere, makeIdle, withoutFalseGap } from "./FetchResult.ts"
import type { FetchServices } from "./FetchServices.ts"
import type { FetchTarget } from "./FetchTargets.ts"
import { isLate, readLate } from "./LateReads.ts"

export const READ_COMMITTED = 1
/** The first version that can fetch from the closest replica (KIP-392). */
const CLOSEST_FROM = 11
const IDS_FROM = 13
/** The first version whose errors include the current leader (KIP-951). */
const LEADERS_FROM = 16
/** The last version that the Erlang client sends. */
const BROD_VERSION_MAX = 10
/** A fetch with nothing to return waits at least this long for the archive, so that its client does not spin. */
const DOWNLOAD_WAIT_MS = 500
/** An idle target wakes its fetch with any record, so a fetch that waits for more than this has no idle targets. */
const IDLE_MIN_BYTES_MAX = 4_096
/** So few targets take no more memory than the rest of their request. */
const UNCOUNTED_TARGETS_MAX = 4

/** Called when a parked fetch no longer needs its turn. With `parkMs`, it has no response, and needs another turn then. */
type TurnEnded = (parkMs?: number) => void

const rejectionsOf = ({ access }: FetchServices, { connection, apiVersion }: Request, isReplica: boolean) =>
  access === undefined ? undefined : () => readAccessCheck(access, connection, isReplica, apiVersion >= IDS_FROM)

const LONG_POLL: Wait = { stage: "wait", by: "delayed fetches", text: "the client asked to wait for new records" }
const COLD_READ: Wait = { stage: "read", by: "log", text: "the records are being read from disk" }
const DOWNLOAD: Wait = { stage: "read", by: "archive", text: "the records are being downloaded from the archive" }
const PAUSE: Wait = { stage: "gather", by: "delayed fetches", text: "Gathering records for a fetch of many partitions" }
const BUDGET: Wait = { stage: "look", by: "response budget", text: "other fetch responses are being sent first" }

/**
 * A fetch begins as `queued`. It never returns to an earlier phase in this list, except that it is `queued` again after a
 * pause or a catch-up, and `delayed` again if it was woken too early. Only `reading` holds buffers between callbacks.
 */
type Phase =
  /** It waits for the response budget to admit its first read. */
  | "queued"
  /** It is wide, and waits until the node's budget has paid for it. */
  | "paused"
  /** It names an unknown topic, and waits for newer metadata. */
  | "catching-up"
  /** It waits for records, and has a deadline. */
  | "delayed"
  /** It still has its deadline, and reads again at the end of the tick. */
  | "woken"
  /** It no longer waits for records, but its reads take more than one callback (`LateReads`). */
  | "reading"
  /** It has responded or is parked again, or its connection has closed. */
  | "ended"

const WAITS: Readonly<Record<Phase, Wait>> = {
  queued: BUDGET,
  paused: PAUSE,
  "catching-up": METADATA_CATCH_UP,
  delayed: LONG_POLL,
  woken: LONG_POLL,
  reading: COLD_READ,
  ended: COLD_READ
}

export class PendingFetch implements EndOfTickTask, Handling {
  pastWaits: ReadonlyArray<PastWait> | undefined = undefined
  readonly #services: FetchServices
  readonly #request: Request
  readonly #context: FetchContext
  readonly #readOptions: ReadOptions
  readonly #rackId: string
  readonly #isReplica: boolean
  readonly #mayIdle: boolean
  #phase: Phase = "queued"
  #minBytes: number
  readonly #maxBytes: number
  #wait: ByteWait | undefined
  /** Set exactly while the fetch is `delayed` or `woken`. */
  #deadline: Deadline | undefined
  /** Set if the last read lacked archived records. */
  #downloads: ReadonlyArray<ReadableBytes> | undefined
  #delayedMicros = 0
  /** The last topic of which the response has records. */
  #sentTopic: string | undefined
  /** When the delayed fetch stopped waiting. */
  #foundMicros = 0
  #coldBytesMax = Number.POSITIVE_INFINITY
  /** Whether `FetchSessions.hold` counts the targets. */
  #isHeld = false
  /** Set during the turn of a parked fetch. */
  #turn: { readonly ended: TurnEnded; readonly isLast: boolean } | undefined

  constructor(services: FetchServices, request: Request, body: FetchRequest, context: FetchContext) {
    let maxBytes = Math.min(body.maxBytes, services.responseBytesMax)
    if (services.quotas.active.fetch) maxBytes = Math.min(maxBytes, services.quotas.fetchBytesMax(request))
    this.#services = services
    this.#request = request
    request.handling = this
    this.#context = context
    this.#minBytes = body.minBytes
    this.#rackId = body.rackId
    this.#isReplica = Math.max(body.replicaId, body.replicaState.replicaId) >= 0
    this.#mayIdle = body.minBytes <= IDLE_MIN_BYTES_MAX && context.size > 1
    this.#maxBytes = maxBytes
    this.#readOptions = {
      partitions: services.partitions,
      tiered: services.tiered,
      hasArchive: services.hasArchive,
      hasProducers: body.minBytes <= STEP_BYTES ? services.hasProducers : undefined,
      runFork: services.runFork,
      byId: request.apiVersion >= IDS_FROM,
      closest: request.apiVersion >= CLOSEST_FROM ? services.closestIn(body.rackId) : undefined,
      committedOnly: body.isolationLevel === READ_COMMITTED,
      accessCheck: rejectionsOf(services, request, this.#isReplica)
    }
  }

  get isLongPoll(): boolean {
    return this.#deadline !== undefined
  }

  awaitedPartition(): PartitionName | undefined {
    const target = this.#context.first
    if (target === undefined) return undefined
    const topic = this.#readOptions.byId ? this.#services.image().topicById(target.topicId)?.name : target.topic
    return topic === undefined ? undefined : { topic, partition: target.partition }
  }

  currentWait(): Wait {
    return this.isLongPoll && this.#downloads !== undefined ? DOWNLOAD : WAITS[this.#phase]
  }

  /** Returns whether the fetch may keep its targets while it waits. */
  reserve(): boolean {
    const { isHolder, size } = this.#context
    if (isHolder || size <= UNCOUNTED_TARGETS_MAX) return true
    this.#isHeld ||= this.#services.sessions.hold(size, this.#services.nowMs())
    return this.#isHeld
  }

  /** Starts a fetch that was parked. `maxWaitMs` is undefined if it has already waited. */
  takeTurn(maxWaitMs: number | undefined, ended: TurnEnded): void {
    this.#turn = { ended, isLast: maxWaitMs === undefined }
    this.#withinBudget(() => this.#run(maxWaitMs ?? 0))
  }

  #endTurn(parkMs?: number): void {
    const turn = this.#turn
    this.#turn = undefined
    turn?.ended(parkMs)
  }

  #end(parkMs?: number): void {
    this.#phase = "ended"
    if (this.#isHeld) this.#services.sessions.release(this.#context.size)
    this.#isHeld = false
    // The next turn must not run before this fetch has sent its records.
    if (parkMs !== undefined) this.#endTurn(parkMs)
    else if (this.#turn !== undefined) afterCallback(() => this.#endTurn())
  }

  /** `startMicros` is the time at which the handler began to decode the request. */
  start(maxWaitMs: number, startMicros: number): void {
    const pauseMs = this.#context.isWide ? this.#chargeWidth(maxWaitMs, startMicros) : 0
    if (pauseMs > 0) this.#pause(pauseMs, maxWaitMs - pauseMs)
    else if (this.#services.budget.hasCapacity) this.#run(maxWaitMs)
    else this.#withinBudget(() => this.#run(maxWaitMs))
  }

  /** Returns how long to pause. A consumer that names many partitions and gets little could take most of the event loop. */
  #chargeWidth(maxWaitMs: number, startMicros: number): number {
    const nowMs = monotonicMicros() / 1000
    const startMs = startMicros / 1000
    const tookMs = this.#context.avoidableMs(nowMs - startMs)
    if (tookMs === 0 || maxWaitMs <= 0) return 0
    // The debt that this fetch cannot wait for must not fall to the other consumers.
    return this.#services.workBudget.charge("wide-fetch", { bytes: 0, startMs, tookMs }, nowMs, maxWaitMs)
  }

  #pause(pauseMs: number, maxWaitMs: number): void {
    assert(this.#phase === "queued", "a fetch must pause before its first read")
    this.#phase = "paused"
    const fromMicros = monotonicMicros()
    afterMillis(pauseMs, () => {
      this.#phase = "queued"
      this.pastWaits = [{ ...PAUSE, fromMicros, toMicros: monotonicMicros() }]
      this.#withinBudget(() => this.#run(maxWaitMs))
    })
  }

  /**
   * Runs `task` once the response budget allows it. The task may run outside the connection's callback, so an exception
   * is caught here and closes the connection instead of crashing the process.
   */
  #withinBudget(task: () => void): void {
    this.#services.budget.run(() => {
      try {
        task()
      } catch (cause) {
        this.#fail(cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
      }
    })
  }

  #fail(reason: string): void {
    this.#end()
    this.#cancelDelay()
    this.#request.close(`a fetch request failed because of a bug in the broker; please report it: ${reason}`)
  }

  /** Ends the fetch, because its connection has closed. */
  abandon(): void {
    assert(this.#phase !== "ended", "a fetch must end only once")
    this.#end()
    this.#cancelDelay()
    this.#request.respondNothing()
  }

  #run(maxWaitMs: number): void {
    if (!this.#request.connection.isOpen) return this.abandon()
    const { quotas } = this.#services
    const pauseMs = quotas.active.fetch ? quotas.fetchThrottleMs(this.#request) : 0
    if (pauseMs > 0) return this.#respondThrottled(pauseMs, this.#partitionOf(this.#context.first))
    const { catchUp } = this.#services
    const reads = this.#read()
    if (catchUp === undefined || !reads.some(({ errorCode }) => isUnknownTopic(errorCode)))
      return this.#respondOrDelay(reads, maxWaitMs)
    releaseReads(reads)
    this.#phase = "catching-up"
    catchUp(() => {
      this.#phase = "queued"
      this.pastWaits = [...(this.pastWaits ?? []), { ...METADATA_CATCH_UP, toMicros: monotonicMicros() }]
      this.#withinBudget(() => this.#respondOrDelay(this.#read(), maxWaitMs))
    })
  }

  /** Responds with the data that was found, or delays the fetch. */
  #respondOrDelay(reads: ReadonlyArray<PartitionRead>, maxWaitMs: number): void {
    assert(this.#phase === "queued", "a fetch must get at most one deadline")
    if (!this.#request.connection.isOpen) {
      releaseReads(reads)
      return this.abandon()
    }
    const waitMs = this.#downloads === undefined ? maxWaitMs : Math.max(maxWaitMs, DOWNLOAD_WAIT_MS)
    // Local records must not wait longer than the client asked.
    if (waitMs > maxWaitMs) this.#minBytes = 1
    const missing = this.#missingBytes(reads)
    if (waitMs <= 0 || missing <= 0) return this.#complete(reads)
    if (!this.reserve()) {
      if (this.#turn?.isLast !== false) return this.#complete(reads)
      releaseReads(reads)
      return this.#end(waitMs)
    }
    this.#phase = "delayed"
    this.#deadline = this.#services.deadlines.add(waitMs, () => this.#withinBudget(() => this.#expire()))
    this.#services.delayed.add(this.#request.connection, this)
    this.#delayedMicros = monotonicMicros()
    this.#delay(reads, missing)
    this.#endTurn()
  }

  /** Waits for `missing` more bytes in the partitions of `reads`. */
  #delay(reads: ReadonlyArray<PartitionRead>, missing: number): void {
    releaseReads(reads)
    const wait = this.#wait ?? new ByteWait(() => this.#wake())
    this.#wait = wait
    this.#context.onChange(wait.wake)
    for (const { partition, target, countedBytes, miss } of reads) {
      // The first batch is returned whole however small the limit is, so a single new byte always justifies another
      // read.
      if (partition !== undefined)
        wait.addPartition(
          partition.readable(this.#readOptions.committedOnly),
          miss ? 0 : remainingBytes(target, countedBytes)
        )
    }
    if (this.#downloads !== undefined) for (const download of this.#downloads) wait.addPartition(download, 0)
    wait.waitFor(missing)
  }

  /**
   * Schedules another read for the end of the tick. A partition calls this when it has changed, while it is still
   * processing its queued work.
   */
  #wake(): void {
    if (this.#phase !== "delayed") return
    this.#phase = "woken"
    this.#services.turn.add(this)
  }

  /** The fetch may have completed while this call waited for the response budget. */
  #expire(): void {
    if (this.isLongPoll) this.#complete(this.#read())
  }

  onTickEnd(): void {
    this.#withinBudget(() => this.#readAgain())
  }

  #readAgain(): void {
    // The deadline has passed meanwhile, or the connection has closed.
    if (this.#phase !== "woken") return
    this.#phase = "delayed"
    const reads = this.#read()
    const missing = this.#missingBytes(reads)
    // The fetch may have lost the targets of its session.
    if (missing <= 0 || !this.reserve()) return this.#complete(reads)
    this.#wait?.cancel()
    this.#delay(reads, missing)
  }

  get #bytesMax(): number {
    return Math.min(this.#maxBytes, this.#request.responseBytesMax, this.#coldBytesMax)
  }

  #dueTargets(): ReadonlyArray<FetchTarget> {
    const { connection, apiVersion, receivedAtMicros } = this.#request
    // The image has the ACLs, the configs and the tiers. An abandoned session must not keep an old image in memory.
    const conditions = [
      this.#services.image().offset,
      connection.principal,
      connection.host,
      apiVersion,
      this.#readOptions.committedOnly,
      this.#rackId,
      this.#isReplica,
      this.#mayIdle
    ]
    return this.#context.due(conditions, receivedAtMicros / 1000)
  }

  #read(spans = this.#request.maySendAhead): ReadonlyArray<PartitionRead> {
    const context = this.#context
    const { committedOnly } = this.#readOptions
    let reads = readPartitions(this.#readOptions, this.#dueTargets(), this.#bytesMax, spans)
    if (this.#mayIdle && context.isHolder) reads = reads.filter((read) => !makeIdle(read, context, committedOnly))
    this.#downloads = requestMisses(this.#readOptions, reads)
    // If there are both file spans (ranges to send directly from a file) and cold reads, read again without spans. A
    // span is valid only during this callback, but a cold read finishes later.
    if (!reads.some(({ read }) => read?.span) || !reads.some(({ read }) => read?.cold)) return reads
    releaseReads(reads)
    return this.#read(false)
  }

  /** Returns how many more bytes the fetch needs. The result is 0 or less if it should respond now. */
  #missingBytes(reads: ReadonlyArray<PartitionRead>): number {
    if (this.#context.size === 0) return 0
    let missing = Math.min(this.#minBytes, this.#bytesMax)
    if (this.#downloads !== undefined) missing = Math.max(missing, 1)
    for (const partitionRead of reads) missing -= partitionRead.countedBytes
    return missing
  }

  #cancelDelay(): void {
    this.#wait?.cancel()
    this.#context.onChange(undefined)
    if (this.#deadline === undefined) return
    this.#services.deadlines.remove(this.#deadline)
    this.#services.delayed.remove(this.#request.connection, this)
    this.#deadline = undefined
  }

  #complete(reads: ReadonlyArray<PartitionRead>): void {
    assert(this.#phase === "queued" || this.#deadline !== undefined, "a fetch must complete only once")
    this.#phase = "reading"
    if (this.#delayedMicros !== 0) this.#foundMicros = monotonicMicros()
    this.#cancelDelay()
    if (!reads.some(isLate)) return this.#respond(reads)
    const { coldReads, runFork } = this.#services
    // A fetch holds no buffers while it waits for its turn.
    releaseReads(reads)
    runFork(coldReads.withPermits(1)(Effect.suspend(() => this.#respondCold())))
  }

  /** Responds after the reads that take more than one callback. */
  #respondCold(): Effect.Effect<void> {
    if (!this.#request.connection.isOpen) return Effect.sync(() => this.abandon())
    // Cold reads count as unsent only when they finish, so each further one gets a smaller part of the same memory.
    this.#coldBytesMax = Math.ceil(this.#request.responseBytesMax / ++this.#services.runningColdReads)
    return readLate(this.#readOptions, () => this.#read(false), this.#bytesMax, this.#services.workBudget).pipe(
      Effect.ensuring(Effect.sync(() => this.#services.runningColdReads--)),
      Effect.map((all) => this.#respond(withoutRevoked(this.#readOptions, all))),
      Effect.catchCause((cause) =>
        Effect.map(logAssertion(cause), () => {
          if (this.#request.connection.isOpen) this.#fail(Cause.pretty(cause))
          else this.#end()
        })
      )
    )
  }

  /** Idle targets have no reads, so the trace of an empty fetch needs this lookup. */
  #firstPartition(): Partition | undefined {
    const { first } = this.#context
    return first?.isIdle ? this.#partitionOf(first) : undefined
  }

  #partitionOf(target: FetchTarget | undefined): Partition | undefined {
    const found = target && partitionOf(this.#readOptions, target)
    return typeof found === "object" ? found : undefined
  }

  #record(now: number, errorCode: ErrorCode, partition: Partition | undefined): void {
    const [delayed, found] = [this.#delayedMicros, this.#foundMicros]
    const logId = partition === undefined ? -1 : partition.logId
    this.#request.topic = partition === undefined ? null : partition.topic
    this.#services.recorder.responded(
      this.#request,
      now,
      errorCode,
      delayed,
      found,
      0,
      0,
      found - delayed,
      logId,
      -1,
      -1
    )
  }

  #measure(bytes: number, errorCode: ErrorCode, partition: Partition | undefined): void {
    const { measures } = this.#services
    const now = monotonicMicros()
    this.#context.release()
    this.#request.readBytes = bytes
    this.#record(now, errorCode, partition)
    measures.responded(FetchApi.key, now - this.#request.receivedAtMicros - (this.#foundMicros - this.#delayedMicros))
    measures.rejected(FetchApi.key, errorCode)
    measures.fetched(bytes, this.#delayedMicros === 0 ? 0 : now - this.#delayedMicros)
  }

  /** Sends an empty response that tells the client to retry after `pauseMs`. */
  #respondThrottled(pauseMs: number, partition: Partition | undefined): void {
    const { apiVersion, correlationId } = this.#request
    const { sessionId, incremental } = this.#context
    this.#end()
    this.#context.release()
    this.#services.sessions.drop(this.#context)
    // A throttle counts for a record's way only if its connection is known as a reader.
    this.#noteFetched([])
    this.#record(monotonicMicros(), ErrorCode.NONE, partition)
    this.#services.measures.requested(this.#request, this.#request.topic ?? null, pauseMs)
    const response = { sessionId: incremental ? sessionId : 0, throttleTimeMs: pauseMs, responses: [] }
    this.#request.respond(encodeResponseFrame(FetchApi, apiVersion, correlationId, response))
  }

  /** Returns how long the client must be throttled before it may receive the data in `reads`. */
  #throttleMs(reads: ReadonlyArray<PartitionRead>): number {
    let bytes = 0
    for (const { read } of reads) bytes += read?.bytes ?? 0
    return this.#services.quotas.fetched(this.#request, bytes)
  }

  #reportGathered(reads: ReadonlyArray<PartitionRead>): void {
    let offsets = 0
    let hasBacklog = false
    for (const { target, partition, read, errorCode } of reads) {
      if (partition === undefined || errorCode !== ErrorCode.NONE) continue
      const next = read !== undefined && read.bytes > 0 ? read.nextOffset : target.fetchOffset
      offsets += next - target.fetchOffset
      hasBacklog ||= next < (this.#readOptions.committedOnly ? partition.lastStableOffset : partition.highWatermark)
    }
    this.#context.gathered(offsets, hasBacklog)
  }

  /** The admin port's own reads are no part of a record's way. */
  #noteFetched(reads: ReadonlyArray<PartitionRead>): void {
    const { connection, clientId } = this.#request
    const { passages, enabled } = this.#services.recorder
    if (!enabled || clientId === ADMIN_CLIENT_ID) return
    const reader = passages.readerOf(connection, clientId, connection.remoteAddress)
    const nowMicros = monotonicMicros()
    for (const { partition, target, read } of reads) {
      if (partition !== undefined && read !== undefined && read.bytes > 0)
        passages.fetched(reader, partition.logId, target.fetchOffset, read.nextOffset, nowMicros)
    }
  }

  sent(partition: Partition, bytes: number): void {
    partition.readBytes += bytes
    this.#sentTopic = partition.topic
    this.#services.measures.sent(this.#request, partition.topic, bytes)
  }

  #respond(reads: ReadonlyArray<PartitionRead>): void {
    assert(this.#phase === "reading" && this.#deadline === undefined, "a fetch must stop waiting before it responds")
    this.#end()
    const { quotas } = this.#services
    const pauseMs = quotas.active.fetch ? this.#throttleMs(reads) : 0
    if (pauseMs > 0) {
      releaseReads(reads)
      return this.#respondThrottled(pauseMs, reads[0]?.partition)
    }
    const request = this.#request
    const leaders =
      request.apiVersion >= LEADERS_FROM && reads.some(isLedElsewhere)
        ? this.#services.leadersFor(request.connection.listener)
        : undefined
    const isConsumer = request.clientId !== METRICS_CLIENT_ID || request.connection.principal.type !== NODE
    const { responses, leases, spans, bytes, errorCode } = buildFetchResult(
      request.apiVersion <= BROD_VERSION_MAX && this.#context.size === 1 ? withoutFalseGap(reads) : reads,
      this.#context,
      this.#readOptions.committedOnly,
      leaders,
      isConsumer ? this : undefined
    )
    this.#services.budget.charge(bytes)
    if (bytes > 0 && isConsumer) this.#noteFetched(reads)
    if (this.#context.isWide) this.#reportGathered(reads)
    this.#measure(isConsumer ? bytes : 0, errorCode, reads[0]?.partition ?? this.#firstPartition())
    const throttleTimeMs = quotas.active.time ? quotas.timeThrottleMs(request) : 0
    this.#services.measures.requested(request, this.#sentTopic ?? request.topic ?? null, throttleTimeMs)
    const { sessionId } = this.#context
    const parts = encodeResponseFrame(FetchApi, request.apiVersion, request.correlationId, {
      sessionId,
      responses,
      nodeEndpoints: leaders?.endpoints,
      throttleTimeMs
    })
    if (spans === undefined) request.respond(parts, leases)
    else spans.respond(request, parts, leases)
  }
}

/** Returns how many more bytes a partition can contribute: its own limit minus the bytes that are already available. */
const remainingBytes = (target: FetchTarget, availableBytes: number): number =>
  Math.max(target.maxBytes, 1) - availableBytes
