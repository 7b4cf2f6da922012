/**
 * Exports metrics and traces to an OpenTelemetry collector, with one supervised fiber for each of the two signals.
 *
 * Each export sends all metrics, or the traces of a bounded number of requests: requests that carry a sampled
 * `traceparent`, a random sample, and the slowest, failed and newest requests. There is no queue: a fiber builds its
 * next export when the previous export has been sent or dropped.
 */
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Clock, Effect, Layer, type Scope } from "effect"
import { FetchHttpClient } from "effect/http"
import { OtlpResource, OtlpSerialization } from "effect/observability"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import type { OtlpSettings, OtlpTarget } from "../../config/OtlpSettings.ts"
import { VERSION } from "../../config/Version.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { AdminPort } from "../../network/AdminPort.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { metricsPage } from "../metrics/Metrics.ts"
import { traceHandlers, traceMaker } from "../traces/TraceHandlers.ts"
import { makeCollector, makeWarner } from "./Collector.ts"
import { otlpMetricOf } from "./OtlpMetrics.ts"
import { nanosOf, otlpSpansOf } from "./OtlpTraces.ts"
import { sampleOf } from "./Sample.ts"
import { collectTracedRequests, TRACED_MAX } from "./TracedRequests.ts"

const TRACES_MAX = 50
const ORDERS = ["slowest", "failed", "last"] as const
const SPANS_PER_REQUEST = 500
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

const untilStopped = <A extends { readonly stop: () => void }>(start: () => A): Effect.Effect<A, never, Scope.Scope> =>
  Effect.acquireRelease(Effect.sync(start), ({ stop }) => Effect.sync(stop))

/** Returns an effect that yields the traces since its last run. */
const makeTraceSource = Effect.gen(function* () {
  const { Traces } = yield* traceHandlers
  const { tracesOf } = yield* traceMaker
  const recorder = yield* FlightRecorder
  const partitions = yield* Partitions
  const { otlpSample = 0 } = yield* NodeConfig
  let takenUntilMs = yield* Clock.currentTimeMillis
  const traced = yield* untilStopped(() => collectTracedRequests(recorder, partitions))
  const sample = yield* untilStopped(() => sampleOf(recorder, otlpSample, new Prng(takenUntilMs)))
  const warn = makeWarner()
  return Effect.gen(function* () {
    const nowMs = yield* Clock.currentTimeMillis
    const others = new Map<string, Trace>()
    for (const order of ORDERS) {
      const traces = yield* Traces({ order, sinceMs: nowMs - takenUntilMs, limit: TRACES_MAX })
      for (const trace of traces) others.set(trace.id, trace)
    }
    takenUntilMs = nowMs
    for (const trace of yield* tracesOf(sample.drain())) others.set(trace.id, trace)
    const { found, overflowed } = traced.drain()
    if (overflowed) {
      yield* warn(
        `Records carried more than ${TRACED_MAX} sampled traces between two exports, and the spans of the rest were dropped. Lower the producers' sampling rate or OTEL_BSP_SCHEDULE_DELAY.`
      )
    }
    const followed = (yield* tracesOf(found.map(({ recorded }) => recorded))).map((trace, i): Trace => {
      const { traceparent, partition } = found[i]!
      return { ...trace, traceparent, topic: partition.topic, partition: partition.partition }
    })
    for (const { id } of followed) others.delete(id)
    return [...followed, ...others.values()]
  })
})

const exportTraces = Effect.fnUntraced(function* (target: OtlpTarget, attributes: OtlpSettings["resource"]) {
  const { traces: encode } = yield* OtlpSerialization.OtlpSerialization
  const collector = yield* makeCollector(target, "spans")
  const resource = yield* resourceOf(attributes)
  const takeTraces = yield* makeTraceSource
  while (true) {
    yield* Effect.sleep(target.periodMs)
    const waiting = (yield* takeTraces).flatMap(otlpSpansOf)
    while (waiting.length > 0) {
      const spans = waiting.splice(0, SPANS_PER_REQUEST)
      const body = encode({ resourceSpans: [{ resource, scopeSpans: [{ scope: SCOPE, spans }] }] })
      if (!(yield* collector.send(body, spans.length))) collector.drop(waiting.splice(0).length)
    }
  }
})

const exportMetrics = Effect.fnUntraced(function* (target: OtlpTarget, attributes: OtlpSettings["resource"]) {
  const { metrics: encode } = yield* OtlpSerialization.OtlpSerialization
  const collector = yield* makeCollector(target, "data points")
  const resource = yield* resourceOf(attributes)
  const startTimeUnixNano = nanosOf((yield* AdminPort).startedAtMs)
  while (true) {
    yield* Effect.sleep(target.periodMs)
    const moments = { startTimeUnixNano, timeUnixNano: nanosOf(yield* Clock.currentTimeMillis) }
    const { families } = yield* metricsPage
    const metrics = families.map((family) => otlpMetricOf(family, moments))
    const body = encode({ resourceMetrics: [{ resource, scopeMetrics: [{ scope: SCOPE, metrics }] }] })
    yield* collector.send(body, families.flatMap(({ samples }) => samples).length)
  }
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
          Effect.scoped(run(target))
        )
      ).pipe(
        Layer.provide([
          FetchHttpClient.layer,
          target.protocol === "http/json" ? OtlpSerialization.layerJson : OtlpSerialization.layerProtobuf
        ])
      )

export const layerOtlp = ({ traces, metrics, resource }: OtlpSettings) =>
  Layer.merge(
    layerSignal("otlp", traces, (target) => exportTraces(target, resource)),
    layerSignal("otlp-metrics", metrics, (target) => exportMetrics(target, resource))
  )
