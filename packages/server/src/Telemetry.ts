/**
 * The layers that send a node's spans and metrics to an OpenTelemetry collector, or to the program that embeds the
 * node. Each loads its code only if it is needed.
 */
import { Context, Effect, Layer } from "effect"
import type { SpanQueue } from "./admin/otlp/OtlpTraces.ts"
import type { NodeConfigShape } from "./config/NodeConfig.ts"
import * as NodeTracer from "./observe/NodeTracer.ts"
import { layerNoRequestSpans } from "./observe/RequestSpans.ts"

const lazily = <A, E, R>(load: () => Promise<Layer.Layer<A, E, R>>): Layer.Layer<A, E, R> =>
  Layer.unwrap(Effect.promise(load))

const loadOtlp = Effect.promise(() => import("./admin/otlp/Otlp.ts"))

/** The spans that wait for a collector, if they go to one. The `Tracer` fills the queue long before the exporter runs. */
export class OtlpSpans extends Context.Service<OtlpSpans, SpanQueue | undefined>()("chronik/OtlpSpans") {
  static readonly layerOff: Layer.Layer<OtlpSpans> = Layer.succeed(OtlpSpans, undefined)
}

/** The node's `Tracer`. All other layers build on it. */
export const layerTracer = ({ nodeId, observer, otlp }: NodeConfigShape): Layer.Layer<OtlpSpans> => {
  if (observer?.spans !== undefined) return Layer.merge(OtlpSpans.layerOff, NodeTracer.layer(observer.spans, nodeId))
  if (otlp?.traces === undefined) return Layer.merge(OtlpSpans.layerOff, NodeTracer.layerWithoutSink)
  return Layer.unwrap(
    Effect.map(loadOtlp, ({ makeSpanQueue }) => {
      const queue = makeSpanQueue()
      return Layer.merge(Layer.succeed(OtlpSpans, queue), NodeTracer.layer(queue.sink, nodeId))
    })
  )
}

/** The spans of recorded requests. The request handlers build on this layer. */
export const layerRequestSpans = ({ observer, otlp, otlpSample }: NodeConfigShape) =>
  observer?.spans === undefined && otlp?.traces === undefined
    ? layerNoRequestSpans
    : lazily(async () => (await import("./admin/otlp/RecordedSpans.ts")).layer(observer?.sample ?? otlpSample ?? 0))

/** The fibers that export periodically. They need all services of the node. */
export const layerExporters = ({ observer, otlp }: NodeConfigShape) =>
  Layer.merge(
    otlp === undefined
      ? Layer.empty
      : Layer.unwrap(Effect.zipWith(loadOtlp, OtlpSpans, ({ layerOtlp }, queue) => layerOtlp(otlp, queue))),
    observer?.spans === undefined && observer?.metrics === undefined
      ? Layer.empty
      : lazily(async () => (await import("./admin/Observing.ts")).layerObserving(observer))
  )
