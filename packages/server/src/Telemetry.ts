/**
 * The layers that send a node's spans and metrics to an OpenTelemetry collector, or to the program that embeds the
 * node. Each loads its code only if it is needed.
 */
import { Effect, Layer } from "effect"
import type { NodeConfigShape } from "./config/NodeConfig.ts"
import * as NodeTracer from "./observe/NodeTracer.ts"

const lazily = <E, R>(isNeeded: boolean, load: () => Promise<Layer.Layer<never, E, R>>): Layer.Layer<never, E, R> =>
  isNeeded ? Layer.unwrap(Effect.promise(load)) : Layer.empty

/** The node's `Tracer`. All other layers build on it. */
export const layerTracer = ({ nodeId, observer, otlp }: NodeConfigShape): Layer.Layer<never> => {
  if (observer?.spans !== undefined) return NodeTracer.layer(observer.spans, nodeId)
  if (otlp?.traces === undefined) return NodeTracer.layerWithoutSink
  return lazily(true, async () => (await import("./admin/otlp/Otlp.ts")).layerOtlpTracer(nodeId))
}

/** The spans of recorded requests. The request handlers build on this layer. */
export const layerRequestSpans = ({ observer, otlp, otlpSample }: NodeConfigShape) =>
  lazily(observer?.spans !== undefined || otlp?.traces !== undefined, async () =>
    (await import("./admin/otlp/RecordedSpans.ts")).layer(observer?.sample ?? otlpSample ?? 0)
  )

/** The fibers that export periodically. They need all services of the node. */
export const layerExporters = ({ observer, otlp }: NodeConfigShape) =>
  Layer.merge(
    lazily(otlp !== undefined, async () => (await import("./admin/otlp/Otlp.ts")).layerOtlp(otlp!)),
    lazily(observer?.spans !== undefined || observer?.metrics !== undefined, async () =>
      (await import("./admin/Observing.ts")).layerObserving(observer!)
    )
  )
