import * as Chronik from "chronik-effect"
import { Effect, Layer, Logger, Metric, Tracer } from "effect"

const spans = new Set<string>()
// A real program provides its exporter here, such as `OtlpTracer.layer`.
const tracer = Tracer.make({
  span: (options) => {
    spans.add(options.name)
    return new Tracer.NativeSpan(options)
  }
})
const Observability = Layer.merge(Layer.succeed(Tracer.Tracer, tracer), Logger.layer([Logger.consoleJson]))

const program = Effect.gen(function* () {
  const broker = yield* Chronik.Broker
  const admin = yield* broker.adminClient
  yield* admin.createTopic({ topic: "orders" })
  yield* broker.flushTelemetry
  const partitions = (yield* Metric.snapshot).find(({ id }) => id === "chronik_partitions")
  yield* Effect.log(`Traced CreateTopics: ${spans.has("CreateTopics")}`, partitions?.state)
})

const Main = Chronik.layerMemory({ name: "events" }).pipe(Layer.provideMerge(Observability))
await Effect.runPromise(Effect.provide(program, Main))
