/** What a program that embeds the broker gets in its own Tracer, Logger and metric registry. */
import { connect } from "node:net"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Effect, Exit, Layer, Logger, Metric, Option, References, Tracer } from "effect"
import { PrometheusMetrics } from "effect/observability"
import { type Admin, Kafka, logLevel, type Producer } from "kafkajs"
import { expect, it, onTestFinished, vi } from "vitest"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { batchOf, createTopic, produce } from "../../../test/support/raw/Requests.ts"
import * as Chronik from "../src/effect.ts"

const PRODUCER = { traceId: "0af7651916cd43dd8448eb211c80319c", spanId: "b7ad6b7169203331" }

const makeProgram = () => {
  const spans: Array<Tracer.NativeSpan> = []
  const logs: Array<{ readonly level: string; readonly text: string; readonly broker: unknown }> = []
  const tracer = Tracer.make({ span: (options) => spans[spans.push(new Tracer.NativeSpan(options)) - 1]! })
  const logger = Logger.make(({ logLevel, message, fiber }) => {
    const broker = fiber.getRef(References.CurrentLogAnnotations)["chronik.broker"]
    logs.push({ level: logLevel, text: String(message), broker })
  })
  const layer = Layer.mergeAll(
    Layer.succeed(Tracer.Tracer, tracer),
    Logger.layer([logger]),
    Layer.succeed(Metric.MetricRegistry, new Map())
  )
  const run = <A, E>(effect: Effect.Effect<A, E>) =>
    effect.pipe(Effect.withSpan("program"), Effect.provide(layer), Effect.runPromise)
  return { spans, logs, run, named: (name: string) => spans.filter((span) => span.name === name) }
}

const withClients = (use: (clients: { admin: Admin; producer: Producer }) => Promise<unknown>) =>
  Chronik.Broker.use(({ bootstrap }) =>
    Effect.promise(async () => {
      const kafka = new Kafka({ brokers: [bootstrap], clientId: "shop", logLevel: logLevel.NOTHING })
      const clients = { admin: kafka.admin(), producer: kafka.producer() }
      await Promise.all([clients.admin.connect(), clients.producer.connect()])
      await use(clients).finally(() => Promise.all([clients.admin.disconnect(), clients.producer.disconnect()]))
    })
  )

const produceOne = withClients(({ producer }) => producer.send({ topic: "orders", messages: [{ value: "x" }] }))

/** Makes the broker log a warning about a request that it does not support. */
const provokeWarning = Chronik.Broker.use(({ port }) =>
  Effect.promise(async () => {
    const socket = connect(port, "127.0.0.1")
    socket.write(Buffer.from("0000000a03e7000000000001ffff", "hex"))
    await new Promise((closed) => socket.on("close", closed).resume())
  })
)

const endOf = ({ status }: Tracer.Span) => (status._tag === "Ended" ? status : expect.unreachable("an open span"))
const parentOf = (span: Tracer.Span) => Option.getOrUndefined(span.parent)

it("gives the program's Tracer the spans of requests and of admin calls", async () => {
  const { spans, named, run } = makeProgram()
  const traceparent = `00-${PRODUCER.traceId}-${PRODUCER.spanId}-01`
  await run(
    Effect.gen(function* () {
      yield* withClients(async ({ admin, producer }) => {
        for (let i = 0; i < 2; i++) await admin.createTopics({ topics: [{ topic: "orders" }] })
        await producer.send({ topic: "orders", messages: [{ value: "x", headers: { traceparent } }] })
      })
      const admin = yield* (yield* Chronik.Broker).adminClient
      yield* admin.topics()
    }).pipe(Effect.provide(Chronik.layerMemory({ name: "main" })))
  )
  const [created, rejected] = named("CreateTopics")
  expect(Object.fromEntries(created!.attributes)).toMatchObject({
    "chronik.broker": "main",
    "chronik.node": 1,
    "chronik.cause": expect.any(String),
    "messaging.client.id": "shop",
    "messaging.destination.name": "orders"
  })
  expect([created!.kind, parentOf(created!), endOf(created!).exit]).toEqual(["server", undefined, Exit.void])
  expect(endOf(rejected!).exit).toEqual(Exit.fail("TOPIC_ALREADY_EXISTS"))

  const [produced, ...again] = named("Produce orders")
  expect([parentOf(produced!), again]).toMatchObject([PRODUCER, []])
  const append = named("append").find((span) => parentOf(span) === produced)!
  expect(append.startTime).toBeGreaterThanOrEqual(produced!.startTime)
  expect(endOf(append).endTime).toBeLessThanOrEqual(endOf(produced!).endTime)

  expect(named("admin.Topics").map(({ traceId }) => traceId)).toEqual([named("program")[0]!.traceId])
  expect(spans.filter(({ status }) => status._tag !== "Ended").map(({ name }) => name)).toEqual([])
})

it("shows the steps of an admin call, without its input", async () => {
  const { spans, named, run } = makeProgram()
  await run(
    Effect.gen(function* () {
      const admin = yield* (yield* Chronik.Broker).adminClient
      yield* admin.createTopic({ topic: "orders" })
      yield* admin.applyPlan(yield* admin.plan({ call: "deleteTopic", topic: "orders" }))
    }).pipe(Effect.provide(Chronik.layerMemory()))
  )
  const below = (parent: Tracer.Span): ReadonlyArray<string> =>
    spans
      .filter((span) => parentOf(span) === parent)
      .flatMap((span) => [span.name, ...below(span).map((line) => `  ${line}`)])
  expect(below(named("admin.CreateTopic")[0]!)).toEqual(["TopicAdmin.createTopic"])
  expect(below(named("admin.Plan")[0]!)).toEqual(["Plan.prepare", "  Plan.observe"])
  expect(below(named("admin.ApplyPlan")[0]!)).toEqual([
    "Plan.apply",
    "  Plan.check",
    "    Plan.observe",
    "  TopicAdmin.deleteTopic"
  ])
  expect([...named("TopicAdmin.createTopic")[0]!.attributes.keys()].sort()).toEqual(["chronik.broker", "chronik.node"])
})

it("with traceSample 1, gives every request exactly one span, live or recorded", async () => {
  const REQUESTS = 300
  const { named, run } = makeProgram()
  await run(
    Chronik.Broker.use(({ port, flushTelemetry }) =>
      Effect.promise(async () => {
        const peer = await Peer.connect(port)
        const topic = await createTopic(peer, "orders")
        for (let i = 0; i < REQUESTS; i++) {
          await Promise.all([produce(peer, topic, batchOf(["x"])), peer.call(MetadataApi, 12, { topics: [] })])
          if (i % 100 === 0) await Effect.runPromise(flushTelemetry)
        }
        peer.end()
      })
    ).pipe(Effect.provide(Chronik.layerMemory({ traceSample: 1 })))
  )
  for (const name of ["Produce orders", "Metadata"]) {
    const ids = named(name).map(({ attributes }) => attributes.get("chronik.trace"))
    expect([name, ids.length, new Set(ids).size]).toEqual([name, REQUESTS, REQUESTS])
  }
})

it("keeps the logs and the metrics of two brokers apart, and removes the metrics of a closed broker", async () => {
  const { logs, run } = makeProgram()
  const recordsIn = Effect.map(PrometheusMetrics.format(), (page) => page.match(/^chronik_in_records_total.*/gm))
  const busy = Effect.all([produceOne, provokeWarning, Chronik.Broker.use(({ flushTelemetry }) => flushTelemetry)])
  const both = Effect.andThen(busy, recordsIn).pipe(Effect.provide(Chronik.layerMemory({ name: "busy" })))
  expect(await run(Effect.provide(Effect.all([both, recordsIn]), Chronik.layerMemory({ name: "idle" })))).toEqual([
    ['chronik_in_records_total{broker="idle"} 0', 'chronik_in_records_total{broker="busy"} 1'],
    ['chronik_in_records_total{broker="idle"} 0']
  ])
  expect(logs.filter(({ text }) => text.includes("API key 999"))).toMatchObject([{ level: "Warn", broker: "busy" }])
  expect(logs.filter(({ level }) => level !== "Warn")).toMatchObject([
    { level: "Info", broker: "idle", text: expect.stringContaining("accepts clients") },
    { level: "Info", broker: "busy", text: expect.stringContaining("accepts clients") }
  ])
})

it("obeys logLevel and metrics, and rejects a traceSample that is not a fraction", async () => {
  const { logs, run } = makeProgram()
  const quiet = Chronik.layerMemory({ logLevel: "error", metrics: false })
  expect(await run(Effect.provide(Effect.andThen(provokeWarning, Metric.snapshot), quiet))).toEqual([])
  expect(logs).toEqual([])
  await expect(run(Effect.provide(Effect.void, Chronik.layerMemory({ traceSample: 2 })))).rejects.toThrow("from 0 to 1")
})

it("prints nothing for a program without a Tracer or a Logger", async () => {
  const printed = [vi.spyOn(console, "log"), vi.spyOn(console, "error"), vi.spyOn(console, "warn")]
  onTestFinished(() => void vi.restoreAllMocks())
  await Effect.runPromise(Effect.provide(Effect.andThen(produceOne, provokeWarning), Chronik.layerMemory()))
  expect(printed.flatMap(({ mock }) => mock.calls)).toEqual([])
})

it.each(["span", "attribute", "end"] as const)("survives a Logger and a Tracer that throws in %s", async (method) => {
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => {})
  onTestFinished(() => void vi.restoreAllMocks())
  const fail = (): never => {
    throw new Error("planted")
  }
  const span: Tracer.Tracer["span"] = (options) => Object.assign(new Tracer.NativeSpan(options), { [method]: fail })
  const broker = Chronik.layerMemory().pipe(
    Layer.provide([Layer.succeed(Tracer.Tracer, { span, [method]: fail }), Logger.layer([Logger.make(fail)])])
  )
  await Effect.runPromise(Effect.provide(Effect.all([provokeWarning, produceOne, produceOne]), broker))
  const reports = warnings.mock.calls.flatMap(
    ([text]) => /program's (\w+) failed.*planted/.exec(String(text))?.[1] ?? []
  )
  expect(reports.sort()).toEqual(["Logger", "Tracer"])
})
