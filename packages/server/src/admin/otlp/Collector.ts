/**
 * Sends one signal (traces or metrics) to an OpenTelemetry collector, with the retries that OTLP/HTTP prescribes.
 * Effect's exporter is not used, because it retries every 5xx, discards the response, and drops data without reporting
 * how much.
 *
 * Items count as delivered only if the response to their own POST acknowledges them. The HTTP client must not follow
 * redirects, because `fetch` would turn the request into a GET without a body.
 *
 * @see https://opentelemetry.io/docs/specs/otlp/#otlphttp-response
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Clock, Duration, Effect, Result, Schedule, Stream } from "effect"
import { Headers, type HttpBody, HttpClient, HttpClientRequest, type HttpClientResponse } from "effect/http"
import type { OtlpTarget } from "../../config/OtlpSettings.ts"
import { VERSION } from "../../config/Version.ts"
import { waitingFor } from "../../observe/Fibers.ts"
import { errorMessageOf, isWebPage, rejectionOf } from "./Responses.ts"
import { makeWarner } from "./Warner.ts"

const RETRYABLE: ReadonlySet<number> = new Set([429, 502, 503, 504])
const ATTEMPTS = 4
const BACKOFF_MS = 1_000
const RETRY_AFTER_MS_MAX = 300_000
const RESPONSE_BYTES_MAX = 64 * 1024
const MESSAGE_LENGTH_MAX = 300
/** The redirects that keep the method and the body. */
const REPEATING: ReadonlySet<number> = new Set([307, 308])
const REDIRECTS_MAX = 20

interface Failure {
  readonly reason: string
  readonly retryable: boolean
  readonly retryAfterMs?: number
}

const PAUSES: Schedule.Schedule<unknown, Failure> = Schedule.exponential(BACKOFF_MS).pipe(
  Schedule.jittered,
  Schedule.setInputType<Failure>(),
  Schedule.modifyDelay(({ input, duration }) => Effect.succeed(input.retryAfterMs ?? duration))
)

export interface Collector {
  /** Sends `count` items in one request. Returns false if they were dropped, which is logged. */
  readonly send: (body: HttpBody.HttpBody, count: number) => Effect.Effect<boolean>
  /** Counts items that were dropped without a request. */
  readonly drop: (count: number) => void
  /** Returns why the collector has not accepted all of the last request. */
  readonly conditions: () => ReadonlyArray<NodeReason>
}

/** Returns the innermost cause, because `fetch failed` alone explains nothing. */
const rootOf = (error: unknown): unknown => {
  let root = error
  while (root instanceof Object && "cause" in root && root.cause !== undefined) root = root.cause
  return root
}

/** Reads the response body. The status already decides the outcome, so a missing or incomplete body is not an error. */
const bodyOf = (response: HttpClientResponse.HttpClientResponse): Effect.Effect<Uint8Array> => {
  let bytes = 0
  return response.stream.pipe(
    Stream.takeUntil((chunk) => {
      bytes += chunk.length
      return bytes >= RESPONSE_BYTES_MAX
    }),
    Stream.mkUint8Array,
    Effect.orElseSucceed(() => new Uint8Array(0))
  )
}

/** Quotes a collector's message, without any credential of the request that it repeats. */
const quoted = (message: string, { url, headers }: OtlpTarget): string => {
  const values = [...Object.values(headers), ...new URL(url).searchParams.values()]
  const secrets = values.flatMap((value) => value.match(/\S{8,}/g) ?? [])
  const shown = secrets.reduce((text, secret) => text.replaceAll(secret, "[hidden]"), message)
  return JSON.stringify(shown.slice(0, MESSAGE_LENGTH_MAX))
}

const failureOf = (
  { status, headers }: HttpClientResponse.HttpClientResponse,
  body: Uint8Array,
  target: OtlpTarget,
  nowMs: number
): Failure => {
  const message = headers.location
    ? `redirect to ${headers.location.split("?")[0]}`
    : errorMessageOf(body, headers["content-type"] ?? "")
  const reason = `HTTP status ${status}${message && `: ${quoted(message, target)}`}`
  const failure = { reason, retryable: RETRYABLE.has(status) }
  const retryAfter = Headers.parseRetryAfter(headers["retry-after"] ?? "")
  if (Result.isFailure(retryAfter)) return failure
  const delayMs = Duration.toMillis(Headers.retryAfterDelay(retryAfter.success, nowMs))
  return { ...failure, retryAfterMs: Math.min(delayMs, RETRY_AFTER_MS_MAX) }
}

const execute = Effect.fnUntraced(function* (
  client: HttpClient.HttpClient,
  target: OtlpTarget,
  body: HttpBody.HttpBody
) {
  let url = new URL(target.url)
  let headers = Headers.merge(
    Headers.fromInput({ "user-agent": `chronik-effect/${VERSION}` }),
    Headers.fromInput(target.headers)
  )
  for (let redirects = 0; ; redirects++) {
    const plain = HttpClientRequest.post(url.href, { headers, body })
    const response = yield* client.execute(target.gzip ? yield* HttpClientRequest.compressBody(plain, "gzip") : plain)
    const bytes = yield* bodyOf(response)
    const { location } = response.headers
    const next = REPEATING.has(response.status) && location ? URL.parse(location, url.href) : null
    if (next === null || redirects === REDIRECTS_MAX) return { response, bytes }
    if (next.origin !== url.origin)
      headers = Headers.removeMany(headers, ["authorization", "proxy-authorization", "cookie"])
    url = next
  }
})

/** Creates a collector client. `items` names the data in log messages. */
export const makeCollector = Effect.fnUntraced(function* (target: OtlpTarget, items: "spans" | "data points") {
  const client = yield* HttpClient.HttpClient
  const warnOfRejection = makeWarner()
  /** The items lost since the last request that was accepted in full. */
  let dropped = 0
  let condition: NodeReason | undefined
  /** Why the last request has failed, if it has. */
  let lastReason: string | undefined
  // The query may hold a credential, and every client that may describe the cluster sees a condition.
  const { origin, pathname } = new URL(target.url)
  const who = `The collector at ${origin}${pathname}`
  const failing = (cause: string): NodeReason => ({ _tag: "collector-failing", url: origin + pathname, items, cause })

  const post = (body: HttpBody.HttpBody): Effect.Effect<Failure | undefined> =>
    Effect.gen(function* () {
      const { response, bytes } = yield* execute(client, target, body)
      if (response.status < 200 || response.status > 299)
        return failureOf(response, bytes, target, yield* Clock.currentTimeMillis)
      const type = response.headers["content-type"] ?? ""
      if (isWebPage(bytes, type))
        return { reason: "the response is a web page, not an OTLP response", retryable: false }
      const rejection = rejectionOf(bytes, type)
      condition = undefined
      if (rejection === undefined) return undefined
      const message = quoted(rejection.message, target)
      if (rejection.count > 0) condition = failing(`it rejected ${rejection.count}: ${message}`)
      dropped += rejection.count
      yield* warnOfRejection(`${who} rejected ${rejection.count} ${items}: ${message}.`)
      return undefined
    }).pipe(
      Effect.provideService(HttpClient.TracerPropagationEnabled, false),
      Effect.catch((error) => Effect.succeed({ reason: reasonOf(rootOf(error)), retryable: true })),
      Effect.timeoutOrElse({
        duration: target.timeoutMs,
        orElse: () => Effect.succeed({ reason: `no response within ${target.timeoutMs} ms`, retryable: true })
      })
    )

  const send = Effect.fnUntraced(function* (body: HttpBody.HttpBody, count: number) {
    const pauseAfter = yield* Schedule.toStepWithSleep(PAUSES)
    let failure: Failure | undefined
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      failure = yield* post(body)
      if (failure?.retryable !== true) break
      // Unlike `Effect.retry`, pause after the last attempt too: Retry-After also applies to the next export.
      yield* Effect.orDie(pauseAfter(failure))
    }
    const isRepeated = failure?.reason === lastReason
    lastReason = failure?.reason
    if (failure === undefined) {
      if (condition !== undefined) return true
      if (dropped > 0) yield* Effect.logInfo(`${who} accepts ${items} again; ${dropped} were dropped.`)
      dropped = 0
      return true
    }
    condition = failing(failure.reason)
    if (!isRepeated) yield* Effect.logWarning(conditionOf(condition).message)
    dropped += count
    return false
  })
  const collector: Collector = {
    send: (body, count) => waitingFor(`the collector at ${origin}`, send(body, count)),
    drop: (count) => {
      dropped += count
    },
    conditions: () => (condition === undefined ? [] : [condition])
  }
  return collector
})
