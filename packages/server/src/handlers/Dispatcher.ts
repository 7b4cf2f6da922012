/**
 * The request dispatcher behind the Kafka listener: finds a request's handler, decodes the body, runs the handler and
 * sends the encoded response.
 *
 * An unsupported API or version closes the connection, as in Kafka. Only ApiVersions responds to every version, because
 * clients use it to discover the supported versions. A body that cannot be parsed also closes the connection, with the
 * reason in the log. Produce and Fetch (the `hot` handlers) run in the socket callback. All other handlers run in their
 * own fiber, so that a handler that waits (such as CreateTopics or JoinGroup) blocks nothing. The connection puts the
 * responses back in request order. ShareFetch and ShareAcknowledge are `hot` too, but start their own fibers.
 *
 * A response with a `throttleTimeMs` mutes the connection for that time, whichever quota caused it. While a CPU time
 * quota is set, the client is charged for the synchronous part of each request. Only that part delays other clients,
 * because the part in the fiber merely waits.
 *
 * A handler's fiber runs under the request's server span. The `hot` handlers have no live span (see `RequestSpans`).
 */

import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { encodingList, hasLongList } from "@chronik-effect/core/protocol/LongLists.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Cause, Effect, Layer, Scope } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type Request, RequestHandler } from "../network/RequestHandler.ts"
import { loopWatch } from "../observe/LoopWatch.ts"
import { type MeasureSet, Measures } from "../observe/Measures.ts"
import { FlightRecorder, type Recorder } from "../observe/Recorder.ts"
import { RequestSpans } from "../observe/RequestSpans.ts"
import { RequestStages, Stages } from "../observe/RequestStages.ts"
import { makeSpans, noSpans, runInSpan, type Spans } from "../observe/Spans.ts"
import { ClientQuotas } from "../quota/ClientQuotas.ts"
import type { AnyHandler, HotHandler, RequestContext } from "./request/Handler.ts"
import { outcomeOf } from "./request/Outcome.ts"
import { requestAttributes } from "./request/RequestAttributes.ts"
import { bodyOf } from "./request/RequestBody.ts"

export interface Handlers {
  readonly hot: ReadonlyArray<HotHandler>
  readonly forked: ReadonlyArray<AnyHandler>
  /** The ApiVersions handler, which responds to every version. */
  readonly apiVersions: AnyHandler
}

interface Services {
  readonly quotas: ClientQuotas["Service"]
  readonly measures: MeasureSet
  readonly recorder: Recorder
  readonly spans: Spans
  readonly requestSpans: RequestSpans
}

export const layer = <E, R>(handlers: Effect.Effect<Handlers, E, R>) => Layer.effect(RequestHandler, make(handlers))

const make = Effect.fnUntraced(function* <E, R>(handlers: Effect.Effect<Handlers, E, R>) {
  const { hot, forked, apiVersions } = yield* handlers
  const quotas = yield* ClientQuotas
  const services: Services = {
    quotas,
    measures: yield* Measures,
    recorder: yield* FlightRecorder,
    spans: yield* makeSpans,
    requestSpans: yield* RequestSpans
  }
  const scope = yield* Effect.scope
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const run = (effect: Effect.Effect<void>, startImmediately: boolean) =>
    void runFork(Scope.provide(Effect.forkScoped(effect, { startImmediately }), scope))
  const hotByKey: Array<HotHandler | undefined> = []
  const byKey: Array<AnyHandler | undefined> = []
  // The keys of the private calls are large, and would make the arrays sparse and slow.
  const privateByKey = new Map<number, HotHandler | AnyHandler>()
  for (const handler of [...hot, ...forked, apiVersions]) {
    if (handler.api.reportedAs !== undefined) privateByKey.set(handler.api.key, handler)
    else if ("handleHot" in handler) hotByKey[handler.api.key] = handler
    else byKey[handler.api.key] = handler
  }

  const handlePrivate = (request: Request): void => {
    const { apiKey, apiVersion } = request
    const handler = privateByKey.get(apiKey)
    if (handler === undefined) return request.close(unsupportedMessage(request, `API key ${apiKey}`))
    const { api } = handler
    if (!api.serves(apiVersion))
      return request.close(unsupportedMessage(request, `version ${apiVersion} of ${api.name}`))
    request.apiKey = api.reportedAs!.key
    const work = "handleHot" in handler ? handler.handleHot : () => run(runHandler(handler, request, services), false)
    attempt(request, apiKey, work)
  }
  const handle = (request: Request): void => {
    request.stalledMicros = loopWatch.lateMicros(request.receivedAtMicros)
    loopWatch.touch()
    const { apiKey, apiVersion } = request
    const hotHandler = hotByKey[apiKey]
    if (hotHandler?.api.serves(apiVersion) === true) return attempt(request, apiKey, hotHandler.handleHot)
    const handler = byKey[apiKey]
    const known = hotHandler ?? handler
    if (known === undefined) return handlePrivate(request)
    if (handler !== undefined && (handler === apiVersions || handler.api.serves(apiVersion))) {
      // A Metadata response can be large, so the connection must see it before it takes the next request.
      return attempt(request, apiKey, () => run(runHandler(handler, request, services), apiKey === MetadataApi.key))
    }
    request.close(
      unsupportedMessage(request, `version ${apiVersion} of ${known.api.name}`) + oldVersionHint(known.api, apiVersion)
    )
  }
  const handleTimed = (request: Request): void => {
    const started = monotonicMicros()
    handle(request)
    quotas.processed(request, monotonicMicros() - started)
  }
  return RequestHandler.of({
    handle: (request) => (quotas.active.time ? handleTimed(request) : handle(request)),
    closed: (connection) => {
      quotas.forget(connection)
      for (const handler of hot) handler.closed?.(connection)
    },
    admit: (remoteAddress, close) => !quotas.active.connections || quotas.admit(remoteAddress, close)
  })
})

const unsupportedMessage = (request: Request, what: string): string =>
  `${what}, requested by client ${request.clientId ?? "(unnamed)"}, is not supported; ApiVersions lists the ` +
  "supported APIs and versions"

/**
 * Returns a hint for a version that is too old. Many clients run with a copied setting that pins an old broker version,
 * and such a client reports only a timeout.
 */
const oldVersionHint = (api: AnyHandler["api"], version: number): string =>
  version >= 0 && version < api.maxVersion
    ? ". Kafka 4 does not support it either: use a newer client, or remove the client setting that pins an older " +
      "broker version (api_version, broker.version.fallback, protocolVersion)"
    : ""

/**
 * Runs `work`, and closes the connection if the body cannot be parsed. Any other exception is a broker bug and is
 * rethrown, which also closes only this connection.
 */
const attempt = (request: Request, apiKey: number, work: (request: Request) => void): void => {
  try {
    work(request)
  } catch (cause) {
    if (!(cause instanceof ProtocolError)) throw cause
    request.close(`cannot parse a request with API key ${apiKey}, version ${request.apiVersion}: ${cause.message}`)
  }
}

const contextOf = (request: Request): RequestContext => ({
  apiVersion: request.apiVersion,
  clientId: request.clientId,
  clientHost: `/${request.connection.remoteAddress}`,
  connectionId: request.connection.id,
  principal: request.connection.principal,
  host: request.connection.host,
  listener: request.connection.listener
})

const runHandler = (handler: AnyHandler, request: Request, services: Services): Effect.Effect<void> => {
  const { quotas, measures, recorder, spans, requestSpans } = services
  const stages = new Stages()
  request.handling = stages
  const begunMicros = monotonicMicros()
  const version = handler.api.serves(request.apiVersion) ? request.apiVersion : 0
  const context = contextOf(request)
  stages.caller = context
  // As in Kafka, the body of an ApiVersions request with an unknown version is ignored.
  const known = handler.api.serves(request.apiVersion)
  const body: unknown = known ? codecOf(handler.api.request, version).decode(bodyOf(request)) : {}
  const respond = (response: object): Effect.Effect<void> =>
    hasLongList(handler.api)
      ? Effect.flatMap(inSlices(encodingList(handler.api, version, request.correlationId, response)), (frame) =>
          send(response, frame)
        )
      : send(response, encodeResponseFrame(handler.api, version, request.correlationId, response))
  const send = (response: object, frame: ReadonlyArray<Uint8Array>): Effect.Effect<void> => {
    request.respond(frame)
    const { errorCode, answerCode, topic } = outcomeOf(request, body, response)
    request.answerCode = answerCode
    request.topic = topic
    const now = monotonicMicros()
    const { calledMicros, returnedMicros, dependency, intendedMicros: wait } = stages
    measures.rejected(request.apiKey, errorCode)
    measures.requested(request, null, (response as Throttled).throttleTimeMs ?? 0)
    measures.responded(request.apiKey, now - request.receivedAtMicros - wait)
    recorder.responded(request, now, errorCode, begunMicros, calledMicros, returnedMicros, dependency, wait, -1, -1, -1)
    return span?.sampled === true ? requestSpans.complete(span) : Effect.void
  }
  const handled = handler.handle(body as never, context)
  const span =
    spans === noSpans
      ? undefined
      : spans.start((handler.api.reportedAs ?? handler.api).name, {
          kind: "server",
          ageMicros: monotonicMicros() - request.receivedAtMicros + request.stalledMicros,
          attributes: requestAttributes(body, context)
        })
  const responded = handled.pipe(
    // Encode before `catchCause`, so that a value that does not fit its field closes the connection instead of silently
    // ending the fiber.
    Effect.map((value) => applyThrottle(value as Throttled, request, quotas)),
    Effect.flatMap(respond),
    Effect.provideService(RequestStages, stages)
  )
  return Effect.catchCause(span === undefined ? responded : runInSpan(responded, span), (cause) => {
    request.close(`the ${handler.api.name} handler failed because of a bug in the broker; please report it`)
    return Cause.hasInterruptsOnly(cause)
      ? Effect.void
      : Effect.logError(`The ${handler.api.name} handler failed: ${Cause.pretty(cause)}`)
  })
}

/**
 * A response that may have a throttle time. The few responses without this field cannot report throttling, but their
 * connections are still muted.
 */
interface Throttled {
  readonly throttleTimeMs?: number
}

const applyThrottle = (value: Throttled, request: Request, quotas: ClientQuotas["Service"]): object => {
  const own = value.throttleTimeMs ?? 0
  const pauseMs = quotas.active.time ? Math.max(own, quotas.timeThrottleMs(request)) : own
  if (pauseMs === 0) return value
  quotas.mute(request.connection, pauseMs, pauseMs === own ? "controller_mutation_rate" : "request_percentage")
  return value.throttleTimeMs === undefined ? value : { ...value, throttleTimeMs: pauseMs }
}
