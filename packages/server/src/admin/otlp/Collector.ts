/**
 * Sends one signal (traces or metrics) to an OpenTelemetry collector, with the retries that OTLP/HTTP prescribes.
 * Effect's exporter is not used, because it retries every 5xx, discards the response, and drops data without reporting
 * how much.
 *
 * @see https://opentelemetry.io/docs/specs/otlp/#otlphttp-response
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Clock, Duration, Effect, Result, Schedule, Stream } from "effect"
import { Headers, type HttpBody, HttpClient, HttpClientRequest, type HttpClientResponse } from "effect/http"
import type { OtlpTarget } from "../../config/OtlpSettings.ts"
import { waitingFor } from "../../observe/Fibers.ts"
import { rejectionOf } from "./PartialSuccess.ts"
import { makeWarner } from "./Warner.ts"

const RETRYABLE: ReadonlySet<number> = new Set([429, 502, 503, 504])
const ATTEMPTS = 4
const BACKOFF_MS = 1_000
const RETRY_AFTER_MS_MAX = 300_000
const RESPONSE_BYTES_MAX = 64 * 1024

interface Failure {
  readonly reason: string
  readonly retryable: boolean
  readonly retryAfterMs?: number
}

const PAUSES: Schedule.Schedule<unknown, Failure> = Schedule.exponential(BACKOFF_MS).pipe(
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

const failureOf = ({ status, headers }: HttpClientResponse.HttpClientResponse, nowMs: number): Failure => {
  const failure = { reason: `HTTP status ${status}`, retryable: RETRYABLE.has(status) }
  const retryAfter = Headers.parseRetryAfter(headers["retry-after"] ?? "")
  if (Result.isFailure(retryAfter)) return failure
  const delayMs = Duration.toMillis(Headers.retryAfterDelay(retryAfter.success, nowMs))
  return { ...failure, retryAfterMs: Math.min(delayMs, RETRY_AFTER_MS_MAX) }
}

/** Creates a collector client. `items` names the data in log messages. */
export const makeCollector = Effect.fnUntraced(function* (target: OtlpTarget, items: "spans" | "data points") {
  const client = yield* HttpClient.HttpClient
  const warnOfRejection = makeWarner()
  const who = `The collector at ${target.url}`
  /** The items dropped since the last successful request. */
  let dropped = 0
  let condition: NodeReason | undefined
  // The query may hold a credential, and every client that may describe the cluster sees a condition.
  const { origin, pathname } = new URL(target.url)
  const failing = (cause: string): NodeReason => ({ _tag: "collector-failing", url: origin + pathname, items, cause })

  const post = (body: HttpBody.HttpBody): Effect.Effect<Failure | undefined> =>
    Effect.gen(function* () {
      const plain = HttpClientRequest.post(target.url, { headers: target.headers, body })
      const response = yield* client.execute(target.gzip ? yield* HttpClientRequest.compressBody(plain, "gzip") : plain)
      const bytes = yield* bodyOf(response)
      if (response.status < 200 || response.status > 299) return failureOf(response, yield* Clock.currentTimeMillis)
      const rejection = rejectionOf(bytes, response.headers["content-type"] ?? "")
      condition = rejection?.count
        ? failing(`it rejected ${rejection.count}: ${JSON.stringify(rejection.message)}`)
        : undefined
      if (rejection === undefined) return undefined
      yield* warnOfRejection(`${who} rejected ${rejection.count} ${items}: ${JSON.stringify(rejection.message)}.`)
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
    if (failure === undefined) {
      if (dropped > 0) yield* Effect.logInfo(`${who} accepts ${items} again; ${dropped} were dropped.`)
      dropped = 0
      return true
    }
    condition = failing(failure.reason)
    if (dropped === 0) yield* Effect.logWarning(conditionOf(condition).message)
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
