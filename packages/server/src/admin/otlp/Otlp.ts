/**
 * Exports metrics and traces to an OpenTelemetry collector, with one supervised fiber for each of the two signals.
 *
 * An export sends all metrics, or the spans that ended since the last export. A fiber builds its next export when the
 * previous export has been sent or dropped. When the node stops, it makes a last one.
 */
import { Clock, Effect, Layer } from "effect"
import { FetchHttpClient } from "effect/http"
import { OtlpResource, OtlpSerialization } from "effect/observability"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import type { OtlpSettings, OtlpTarget } from "../../config/OtlpSettings.ts"
import { VERSION } from "../../config/Version.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { AdminPort } from "../../network/AdminPort.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { deriveConditions } from "../../observe/NodeHealth.ts"
import { RequestSpans } from "../../observe/RequestSpans.ts"
import { metricsPage } from "../metrics/Metrics.ts"
import { type Collector, makeCollector } from "./Collector.ts"
import { otlpMetricOf } from "./OtlpMetrics.ts"
import { QUEUED_MAX, SpanQueue } from "./OtlpTraces.ts"
import { makeWarner } from "./Warner.ts"

const SPANS_PER_REQUEST = 500
const LAST_EXPORT_MS = 1_000
const SCOPE = { name: "chronik-effect", version: VERSION }

const resourceOf = Effect.fnUntraced(function* (given: OtlpSettings["resource"]) {
  const { nodeId } = yield* NodeConfig
  const { image } = yield* MetadataStore
  return OtlpResource.make({
    attributes: {
      "service.name": SCOPE.name,
      "service.version": VERSION,
      "service.instance.id": `${image().clusterId}/${nodeId}`,
      "chronik.node": nodeId,
      ...given
    }
  })
})

/** Formats a time as nanoseconds. A number can hold microseconds exactly, but not nanoseconds. */
const nanosOf = (atMs: number): string => `${Math.round(atMs * 1_000)}000`

/** A collector that is failing gets no last export, so that it cannot delay every stop. */
const repeatExport = <E, R>(
  { periodMs }: OtlpTarget,
  collector: Collector,
  once: Effect.Effect<void, E, R>
): Effect.Effect<never, E, R> => {
  const late = Effect.logWarning(
    `The last OTLP export was not acknowledged within ${LAST_EXPORT_MS} ms, and may be lost.`
  )
  const last = Effect.timeoutOrElse(Effect.interruptible(once), { duration: LAST_EXPORT_MS, orElse: () => late })
  return Effect.forever(Effect.andThen(asIdle(Effect.sleep(periodMs)), once)).pipe(
    Effect.onInterrupt(() => (collector.conditions().length > 0 ? Effect.void : last))
  )
}

const exportTraces = Effect.fnUntraced(function* (
  target: OtlpTarget,
  attributes: OtlpSettings["resource"],
  queue: SpanQueue
) {
  const { traces: encode } = yield* OtlpSerialization.OtlpSerialization
  const collector = yield* makeCollector(target, "spans")
  yield* deriveConditions(collector.conditions)
  const resource = yield* resourceOf(attributes)
  const requests = yield* RequestSpans
  const warn = makeWarner()
  const once = Effect.gen(function* () {
    yield* requests.flush
    const { spans: waiting, dropped } = queue.drain()
    if (dropped > 0) {
      yield* warn(
        `Dropped ${dropped} spans, because ${QUEUED_MAX} were already waiting for the collector. Check the collector, ` +
          "or lower OTEL_BSP_SCHEDULE_DELAY."
      )
    }
    while (waiting.length > 0) {
      const spans = waiting.splice(0, SPANS_PER_REQUEST)
      const body = encode({ resourceSpans: [{ resource, scopeSpans: [{ scope: SCOPE, spans }] }] })
      if (!(yield* collector.send(body, spans.length))) collector.drop(waiting.splice(0).length)
    }
  })
  yield* repeatExport(target, collector, once)
})

const exportMetrics = Effect.fnUntraced(function* (target: OtlpTarget, attributes: OtlpSettings["resource"]) {
  const { metrics: encode } = yield* OtlpSerialization.OtlpSerialization
  const collector = yield* makeCollector(target, "data points")
  yield* deriveConditions(collector.conditions)
  const resource = yield* resourceOf(attributes)
  const startTimeUnixNano = nanosOf((yield* AdminPort).startedAtMs)
  const once = Effect.gen(function* () {
    const moments = { startTimeUnixNano, timeUnixNano: nanosOf(yield* Clock.currentTimeMillis) }
    const { families } = yield* metricsPage
    // Prometheus rejects the whole request if one metric has no data points.
    const metrics = families.flatMap((family) => (family.samples.length > 0 ? otlpMetricOf(family, moments) : []))
    const body = encode({ resourceMetrics: [{ resource, scopeMetrics: [{ scope: SCOPE, metrics }] }] })
    yield* collector.send(body, families.flatMap(({ samples }) => samples).length)
  })
  yield* repeatExport(target, collector, once)
})

const layerSignal = <E, R>(
  name: string,
  target: OtlpTarget | undefined,
  run: (target: OtlpTarget) => Effect.Effect<void, E, R>
) =>
  target === undefined
    ? Layer.empty
    : Layer.effectDiscard(
        supervise(
          { name, part: "admin", restart: withBackoff, waits: { time: "the next export" } },
          // Without this, each export would produce a span for the next export.
          Effect.withTracerEnabled(Effect.scoped(run(target)), false)
        )
      ).pipe(
        Layer.provide([
          Layer.provide(FetchHttpClient.layer, Layer.succeed(FetchHttpClient.RequestInit, { redirect: "manual" })),
          target.protocol === "http/json" ? OtlpSerialization.layerJson : OtlpSerialization.layerProtobuf
        ])
      )

export const makeSpanQueue = (): SpanQueue => new SpanQueue()

/** Without a queue, the spans go to the embedding program and the collector receives none. */
export const layerOtlp = ({ traces, metrics, resource }: OtlpSettings, queue: SpanQueue | undefined) =>
  Layer.merge(
    layerSignal("otlp", traces, (target) => exportTraces(target, resource, queue ?? makeSpanQueue())),
    layerSignal("otlp-metrics", metrics, (target) => exportMetrics(target, resource))
  )
