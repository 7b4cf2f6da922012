/**
 * Fetch (key 1): reads record batches from partitions.
 *
 * A fetch reads the log by offset, up to the high watermark or the last stable offset. If it finds enough data or an
 * error, or may not wait, the handler responds within the socket callback. Otherwise it becomes a delayed fetch, with
 * one deadline and one byte threshold per partition (`core/purgatory`). The thresholds keep appends that are too small
 * from waking the fetch. A woken fetch is checked once at the end of the event-loop tick, however many of its
 * partitions advanced. Any other change to a partition (log start offset, leader, deletion) wakes all of its delayed
 * fetches.
 *
 * **Cost:** a fetch skips the partitions that have not changed since its consumer last found them empty (`FetchTargets`).
 * Beside producers, two kinds of fetch pay for their time from the node's budget: one that names hundreds of partitions
 * in each request (`FetchContext`), and one that reads much old data (`LateReads`).
 *
 * **Limits:** as in Kafka, `min.bytes` is capped at `max.bytes`, so a fetch never waits for more than it can return. If
 * the limits of the partitions with data add up to less than `min.bytes`, the fetch waits until it times out.
 *
 * **Bounds:** a response holds at most `RESPONSE_BYTES_MAX` bytes, whatever the client allows, but always at least one
 * whole batch. It holds less if memory for responses is short. At most `COLD_READS_MAX` cold reads (reads that probably
 * need the disk) run in the thread pool. The response bytes per event-loop iteration are limited too (`ResponseBudget`).
 * Responses are therefore sent, or dropped if clients do not read them, before more are built. The partitions of all
 * unfinished fetches share a budget (`FetchSessions`), and a fetch that finds no room waits in `ParkedFetches`.
 *
 * **Tiered topics:** archived records are served from memory. If they are not there yet, or the store fails, the partition
 * counts as empty, and its download wakes the fetch. An error would make some clients stop reading their other partitions.
 *
 * **Quotas:** if a client has exhausted its quota, or this response would exhaust it, the client immediately gets an
 * empty response that states how long its connection will be muted (KIP-219). This applies to every version. A
 * throttled full fetch gets no session, as Kafka's clients expect. There is one exception: if the first batch alone is
 * too large to ever fit the quota, it is sent to a client that is not currently over its quota.
 *
 * @see KIP-74 (sizes), KIP-227 (sessions), KIP-320 (epochs), KIP-392 (followers), KIP-516 (topic ids)
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { FetchApi, FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Context, Effect, type Scope, Semaphore } from "effect"
import { Deadlines } from "../../actor/Deadlines.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { EventLoopTick, monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { StoredState } from "../../memory/StoredState.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { Measures } from "../../observe/Measures.ts"
import { NodeHealth } from "../../observe/NodeHealth.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { TieredLogs } from "../../replication/TieredLogs.ts"
import { BUFFERS_KEPT } from "../../storage/segment/SegmentFileBuffers.ts"
import { Wal } from "../../storage/wal/Wal.ts"
import { makeRecordAccess } from "../access/RecordAccess.ts"
import { makeCurrentLeaders } from "../request/CurrentLeaders.ts"
import type { HotHandler } from "../request/Handler.ts"
import { makeCatchUp } from "../request/MetadataCatchUp.ts"
import { bodyOf } from "../request/RequestBody.ts"
import { closestReplicas } from "./ClosestReplica.ts"
import { DelayedFetches, type FetchServices } from "./FetchServices.ts"
import { FetchSessions } from "./FetchSessions.ts"
import { ParkedFetches } from "./ParkedFetches.ts"
import { PendingFetch, READ_COMMITTED } from "./PendingFetch.ts"
import { ResponseBudget } from "./ResponseBudget.ts"

/**
 * Kafka caps a response at 55 MiB. This cap is lower, because a response stays in the broker's memory until a slow
 * client has read it.
 */
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024
/**
 * The maximum number of concurrent cold reads. It equals the number of pooled buffers, because any further read would
 * need its own buffer while it waits for the disk.
 */
const COLD_READS_MAX = BUFFERS_KEPT
const SESSION_EVICTION_MS = 120_000

/** Returns Kafka's response to an invalid isolation level. Kafka has no specific error code for it. */
const invalidIsolationResponse = (body: FetchRequest) => ({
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

/** Returns how long a fetch may be delayed: as long as its client asked, unless the test kit shortens the wait. */
export const FetchWaitMs: Context.Reference<(request: Request, body: FetchRequest) => number> = Context.Reference(
  "chronik/FetchWaitMs",
  { defaultValue: () => (_request, body) => body.maxWaitMs }
)

const SESSION_SLOTS = "max.incremental.fetch.session.cache.slots"

const makeServices = Effect.gen(function* () {
  const clock = yield* Effect.clockWith(Effect.succeed)
  const config = yield* NodeConfig
  const { broker, archive } = config
  const context = yield* Effect.context<Scope.Scope>()
  const random = new Prng(clock.currentTimeMillisUnsafe())
  const { account, fetchTargets } = yield* StoredState
  const sessions = new FetchSessions(
    broker.integer(SESSION_SLOTS),
    SESSION_EVICTION_MS,
    () => random.uint32() >>> 1,
    fetchTargets.max,
    () => account.isHeapFull
  )
  fetchTargets.used = () => sessions.targetsInUse(monotonicMsOf(clock))
  const turn = new EventLoopTick()
  const { image } = yield* MetadataStore
  const { budget: workBudget } = yield* Wal
  const services: FetchServices = {
    partitions: yield* Partitions,
    tiered: yield* TieredLogs,
    hasArchive: archive !== undefined,
    workBudget,
    hasProducers: () => workBudget.hasProducers(monotonicMicros() / 1000),
    deadlines: yield* Deadlines,
    delayed: new DelayedFetches(),
    turn,
    budget: new ResponseBudget(turn),
    coldReads: yield* Semaphore.make(COLD_READS_MAX),
    runningColdReads: 0,
    quotas: yield* ClientQuotas,
    sessions,
    nowMs: () => monotonicMsOf(clock),
    catchUp: yield* makeCatchUp,
    measures: yield* Measures,
    recorder: yield* FlightRecorder,
    image,
    leadersFor: yield* makeCurrentLeaders,
    access: yield* makeRecordAccess,
    closestIn: closestReplicas(config, image, yield* NodeHealth),
    responseBytesMax: Math.min(broker.integer("fetch.max.bytes"), RESPONSE_BYTES_MAX),
    runFork: (effect) => void Effect.runForkWith(context)(Effect.forkScoped(effect))
  }
  return services
})

export const make = Effect.gen(function* () {
  const services = yield* makeServices
  const { sessions, nowMs } = services
  const waitMs = yield* FetchWaitMs
  const parked = new ParkedFetches(services, ({ apiVersion, connection }, { topics }) =>
    sessions.withoutSession(connection.id, topics, apiVersion >= 13, nowMs())
  )
  const handler: HotHandler = {
    api: FetchApi,
    closed: (connection) => {
      services.delayed.abandon(connection)
      sessions.forgetConnection(connection.id)
    },
    handleHot: (request) => {
      const startMicros = monotonicMicros()
      const version = request.apiVersion
      const body = codecOf(FetchRequest, version).decode(bodyOf(request))
      if (body.isolationLevel !== 0 && body.isolationLevel !== READ_COMMITTED) {
        return request.respond(
          encodeResponseFrame(FetchApi, version, request.correlationId, invalidIsolationResponse(body))
        )
      }
      const opened = sessions.open(
        body.sessionId,
        version >= 7 ? body.sessionEpoch : -1,
        body.topics,
        body.forgottenTopicsData,
        version >= 13,
        nowMs(),
        request.connection.id
      )
      if (typeof opened === "number") {
        return request.respond(encodeResponseFrame(FetchApi, version, request.correlationId, { errorCode: opened }))
      }
      const fetch = new PendingFetch(services, request, body, opened)
      const maxWaitMs = waitMs(request, body)
      if (fetch.reserve()) fetch.start(maxWaitMs, startMicros)
      else if (!parked.add(request, maxWaitMs)) fetch.start(0, startMicros)
    }
  }
  return handler
})
