/**
 * Sends metrics and traces to a collector of OpenTelemetry, where one is configured.
 *
 * Every `PERIOD_MS` all metrics leave, and of the requests since the last time those that carry a `traceparent`, a sampled share, and the slowest, the
 * failed and the newest, so many of each at most: what it sends does not grow with the load. Batches, retries and the last delivery at the end are the exporter's of
 * Effect; while no collector listens, what would have been sent is dropped.
 */
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Duration, Effect, Layer, References } from "effect"
import { FetchHttpClient, HttpClient } from "effect/http"
import { OtlpExporter, OtlpResource, OtlpSerialization } from "effect/observability"
import { supervise } from "../../actor/Supervisor.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { VERSION } from "../../config/Version.ts"
import { reasonOf } from "../../io/Thrown.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { AdminPort } from "../../network/AdminPort.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import { metricsPage } from "../metrics/Metrics.ts"
import { traceHandlers, traceMaker } from "../traces/TraceHandlers.ts"
import { carriedBy } from "./Carried.ts"
import { type OtlpMetric, otlpMetricOf } from "./OtlpMetrics.ts"
import { nanosOf, type OtlpSpan, otlpSpansOf } from "./OtlpTraces.ts"
import { sampleOf } from "./Sample.ts"

const PERIOD_MS = 5_000
const TRACES_MAX = 50
const ORDERS = ["slowest", "failed", "last"] as const
const SPANS_A_REQUEST = 500
const LAST_DELIVERY_MS = 1_000
const SCOPE = { name: "chronik-effect", version: VERSION }

/** What lies at the bottom: `fetch failed` says nothing. */
const rootOf = (error: unknown): unknown => {
  let root = error
  while (root instanceof Object && "cause" in root && root.cause !== undefined) root = root.cause
  return root
}

/** Says once in a row that the collector is away, and when it is back: the exporter would give a stack each minute. */
const toldOf = Effect.fnUntraced(function* (url: string) {
  const client = yield* HttpClient.HttpClient
  const say = Effect.runForkWith(yield* Effect.context<never>())
  let isAway = false
  const turn = (away: boolean, line: Effect.Effect<void>) =>
    Effect.sync(() => {
      if (away !== isAway) say(line)
      isAway = away
    })
  return client.pipe(
    HttpClient.filterStatusOk,
    HttpClient.tapError((error) =>
      turn(
        true,
        Effect.logWarning(
          `The collector at ${url} takes no metrics and traces (${reasonOf(rootOf(error))}). They are dropped, and it is tried again each minute.`
        )
      )
    ),
    HttpClient.tap(() => turn(false, Effect.logInfo(`The collector at ${url} takes metrics and traces again.`)))
  )
})

const makeExporters = Effect.fnUntraced(function* (url: string) {
  const { nodeId } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const serialization = yield* OtlpSerialization.OtlpSerialization
  const resource = OtlpResource.make({
    serviceName: SCOPE.name,
    serviceVersion: VERSION,
    attributes: { "service.instance.id": `${image().clusterId}/${nodeId}`, "chronik.node": nodeId }
  })
  const common = { headers: undefined, exportInterval: PERIOD_MS, shutdownTimeout: LAST_DELIVERY_MS }
  const spans = yield* OtlpExporter.make({
    ...common,
    url: `${url}/v1/traces`,
    label: "traces",
    maxBatchSize: SPANS_A_REQUEST,
    body: (batch: Array<OtlpSpan>) => [
      serialization.traces({ resourceSpans: [{ resource, scopeSpans: [{ scope: SCOPE, spans: batch }] }] }),
      Effect.void
    ]
  })
  const metrics = yield* OtlpExporter.make({
    ...common,
    url: `${url}/v1/metrics`,
    label: "metrics",
    maxBatchSize: "disabled",
    // Where the last ones could not leave yet, the newest say all.
    body: (batches: Array<Array<OtlpMetric>>) => [
      serialization.metrics({
        resourceMetrics: [{ resource, scopeMetrics: [{ scope: SCOPE, metrics: batches.at(-1)! }] }]
      }),
      Effect.void
    ]
  })
  return { spans, metrics }
})

const report = Effect.fnUntraced(function* (url: string) {
  const { spans, metrics } = yield* makeExporters(url).pipe(
    Effect.provideService(HttpClient.HttpClient, yield* toldOf(url)),
    Effect.provideService(References.MinimumLogLevel, "None")
  )
  const { Traces } = yield* traceHandlers
  const { sources, tracesOf } = yield* traceMaker
  const recorder = yield* FlightRecorder
  const carried = yield* Effect.acquireRelease(
    Effect.sync(() => carriedBy(recorder, sources.partitionOf)),
    ({ stop }) => Effect.sync(stop)
  )
  const startTimeUnixNano = nanosOf((yield* AdminPort).startedAtMs)
  const clock = yield* Effect.clockWith(Effect.succeed)
  let sentUntilMs = clock.currentTimeMillisUnsafe()
  const { otlpSample = 0 } = yield* NodeConfig
  const sample = yield* Effect.acquireRelease(
    Effect.sync(() => sampleOf(recorder, otlpSample, new Prng(sentUntilMs))),
    ({ stop }) => Effect.sync(stop)
  )
  while (true) {
    yield* Effect.sleep(Duration.millis(PERIOD_MS))
    const nowMs = clock.currentTimeMillisUnsafe()
    const fresh = new Map<string, Trace>()
    for (const order of ORDERS) {
      for (const trace of yield* Traces({ order, sinceMs: nowMs - sentUntilMs, limit: TRACES_MAX }))
        fresh.set(trace.id, trace)
    }
    const followed = carried.take()
    for (const trace of yield* tracesOf(sample.take())) fresh.set(trace.id, trace)
    const traces = yield* tracesOf(followed.map(({ recorded }) => recorded))
    traces.forEach((trace, i) => void fresh.set(trace.id, { ...trace, traceparent: followed[i]!.traceparent }))
    sentUntilMs = nowMs
    for (const trace of fresh.values()) otlpSpansOf(trace).forEach(spans.push)
    const moments = { startTimeUnixNano, timeUnixNano: nanosOf(nowMs) }
    metrics.push((yield* metricsPage).families.map((family) => otlpMetricOf(family, moments)))
  }
})

export const layerOtlp = (url: string) =>
  Layer.effectDiscard(
    supervise(
      { name: "otlp", part: "admin", restart: "always", waits: { time: "its next round" } },
      Effect.scoped(report(url))
    )
  ).pipe(Layer.provide([FetchHttpClient.layer, OtlpSerialization.layerJson, OtlpExporter.layerFlusher]))
