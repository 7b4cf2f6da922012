/** What needs the test kit: deleted records, transactions, request counts, faults, spans and the layers. */
import { promiseHooks } from "node:v8"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { TestBroker } from "@chronik-effect/testkit/runners/effect.ts"
import { Cause, Config, ConfigProvider, Effect, Fiber, Layer, Option, Schedule, Schema, Stream, Tracer } from "effect"
import { TestClock } from "effect/testing"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, describe, expect, it, onTestFinished } from "vitest"
import { deleteRecords } from "../../../test/support/DeleteRecords.ts"
import { Topic, type TopicRecord, Topics } from "../src/index.ts"
import { idsOf, makeGate, Order, orders, range, recorder, setUp, sorted, until } from "./Fixture.ts"

const broker = await startBroker()
afterAll(() => broker.close())
const ofOrders = recorder<TopicRecord<Order>>

describe("deleted records", () => {
  const deleteUpTo = ({ name, withClient }: Awaited<ReturnType<typeof setUp>>, offset: number) =>
    withClient((client) => deleteRecords(client, name, 0, offset))

  it("are no error before a new group's start, but are one after it, also across a restart", async () => {
    const test = await setUp(broker)
    const { name, Orders, group, run, start, failure, committed } = test
    await run(Orders.sendAll(orders(3)))
    await deleteUpTo(test, 3)
    const { records, handle } = ofOrders()
    const consumer = start(Orders.consume(handle, { group }))
    await expect.poll(committed).toEqual([3])
    await consumer.stop()
    await run(Orders.sendAll(orders(4)))
    await deleteUpTo(test, 5)
    const error = await failure(Orders.consume(handle, { group, deadLetter: true }))
    expect(test.logs).toEqual([expect.stringMatching(/^Error The consumer of .* stops\. .*Offsets 3 to 4 /)])
    expect(error).toMatchObject({ code: "RECORDS_DELETED", reason: { topic: name, partition: 0, from: 3, end: 5 } })
    expect(error.message).toContain(`run "chronik-effect group reset ${group} --topic ${name} --shift-by 0 --execute"`)
    expect(records).toEqual([])
    expect(await committed()).toEqual([3])
  })

  it("fail a stream that has asked for them", async () => {
    const test = await setUp(broker)
    const { Orders, run, all, failure } = test
    await run(Orders.sendAll(orders(4)))
    await deleteUpTo(test, 2)
    expect(idsOf(await all(Orders.stream()))).toEqual([2, 3])
    expect((await failure(Stream.runDrain(Orders.stream({ from: { 0: 1 } })))).message).toMatch(
      /^Offsets 1 to 1 .* from offset 2/
    )
  })
})

it("says how to go on if its group's offset is beyond the end of the log", async () => {
  const { name, Orders, group, failure, withClient } = await setUp(broker)
  await withClient((client) => setGroupOffsets(client, group, [{ topic: name, partition: 0, offset: 50 }]))
  const { message } = await failure(Orders.consume(() => Effect.void, { group }))
  expect(message).toMatch(/-0 at 50: .* the log ends before the group's offset.* --shift-by 0 --execute/)
})

it("reads only committed transactions, and commits past their markers", async () => {
  const { name, Orders, group, start, all, committed } = await setUp(broker)
  const producer = new Kafka({ brokers: [...broker.brokers], logLevel: logLevel.NOTHING }).producer({
    transactionalId: name
  })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  for (const [order, end] of orders(3).map(
    (one, at) => [one, (["abort", "commit", undefined] as const)[at]] as const
  )) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: name, messages: [{ value: JSON.stringify(order) }] })
    if (end !== undefined) await transaction[end]()
  }
  const { records, handle } = ofOrders()
  start(Orders.consume(handle, { group }))
  await expect.poll(committed).toEqual([4])
  expect(idsOf(records)).toEqual([1])
  expect(idsOf(await all(Orders.stream()))).toEqual([1])
})

it("reads the partitions that a followed topic gains", async () => {
  const { name, Orders, group, run, start, app } = await setUp(broker)
  await run(Orders.sendAll(orders(1)))
  const [streamed, consumed] = [ofOrders(), ofOrders()]
  app.runFork(Stream.runForEach(Orders.stream({ to: "never" }), streamed.handle))
  start(Orders.consume(consumed.handle, { group }))
  await until(() => streamed.records.length === 1 && consumed.records.length === 1)
  const admin = new Kafka({ brokers: [...broker.brokers], logLevel: logLevel.NOTHING }).admin()
  await admin.createPartitions({ topicPartitions: [{ topic: name, count: 2 }] }).finally(admin.disconnect)
  await broker.produce(name, [{ partition: 1, value: JSON.stringify(orders(1, 1)[0]) }])
  await until(() => streamed.records.length === 2 && consumed.records.length === 2)
  expect([streamed, consumed].map(({ records }) => idsOf(records))).toEqual([range(2), range(2)])
})

it("warns if a consumer's topic does not exist", async () => {
  const { name, Orders, group, start, logs } = await setUp(broker, 0)
  start(Orders.consume(() => Effect.void, { group }))
  await expect.poll(() => logs).toEqual([expect.stringContaining(`Topic ${name} does not exist`)])
})

it("names the permissions to read if a consumer has none", async () => {
  await using closed = await startBroker({
    topics: ["orders"],
    config: { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }
  })
  const { failure, group } = await setUp(closed, 0)
  const { message } = await failure(Topic.bytes("orders").consume(() => Effect.void, { group }))
  expect(message).toMatch(/ read /)
  expect(message).not.toMatch(/describe/i)
})

describe("sends", () => {
  it("are idempotent with acks=all, so a lost response stores nothing twice", async () => {
    const { name, Orders, run, all } = await setUp(broker, 3)
    using fault = broker.faults.on("Produce", { topic: name }).after().times(2).disconnect()
    await run(Orders.sendAll(orders(100)))
    expect(fault.hits).toBe(2)
    expect(sorted(idsOf(await all(Orders.stream())))).toEqual(range(100))
  })

  it("of many fibers to many partitions share their requests", async () => {
    const { name, Orders, run } = await setUp(broker, 100)
    using counter = broker.faults.on("Produce", { topic: name }).delay(1)
    const values = range(2_000).map((id) => ({ id, customer: `c${id}` }))
    await run(Effect.forEach(values, (order) => Orders.send(order), { concurrency: "unbounded" }))
    expect(counter.hits).toBeLessThan(20)
  })

  it("that are pending when the layer closes are stored", async () => {
    const { name, Orders, app, instance } = await setUp(broker)
    using gate = broker.faults.on("Produce", { topic: name }).hold()
    const sent = Effect.runPromiseWith(await app.context())(Orders.sendAll(orders(2)))
    await gate.waitUntilHeld()
    const closed = app.dispose()
    await new Promise(setImmediate)
    gate.open()
    expect(await sent).toHaveLength(2)
    await closed
    expect(await instance().runPromise(Stream.runCount(Orders.stream()))).toBe(2)
  })
})

it("fetches only a bounded amount ahead of a handler that waits", async () => {
  const { name, Bytes, group, run, start, committed } = await setUp(broker)
  for (const _ of range(20)) await run(Bytes.sendAll(range(10).map(() => new Uint8Array(100_000))))
  const gate = makeGate()
  using fetches = broker.faults.on("Fetch", { topic: name }).delay(1)
  using heartbeats = broker.faults.on("ConsumerGroupHeartbeat", { group }).delay(1)
  start(Bytes.consume(() => gate.await, { group }))
  await fetches.waitForHits(1)
  await heartbeats.waitForHits(heartbeats.hits + 20, { timeout: 60_000 })
  expect(fetches.hits).toBeLessThan(8)
  gate.openUnsafe()
  await expect.poll(committed).toEqual([200])
})

it("fetches only a bounded amount ahead of a stream, however many partitions have a large batch", async () => {
  const { name, Bytes, group, start, app } = await setUp(broker, 200)
  const value = "x".repeat(500_000)
  for (const partition of range(200)) await broker.produce(name, [{ partition, value }])
  const gate = makeGate()
  using fetches = broker.faults.on("Fetch", { topic: name }).delay(1)
  const count = app.runPromise(Stream.runCount(Stream.tap(Bytes.stream(), () => gate.await)))
  await fetches.waitForHits(8, { timeout: 60_000 })
  // The heartbeats of another topic's consumer give the stream time to fetch more.
  using heartbeats = broker.faults.on("ConsumerGroupHeartbeat", { group }).delay(1)
  start(Topic.bytes(`${name}-idle`).consume(() => Effect.void, { group }))
  await heartbeats.waitForHits(20, { timeout: 60_000 })
  // A response has 8 batches.
  expect(fetches.hits).toBeLessThan(16)
  gate.openUnsafe()
  expect(await count).toBe(200)
})

it.each(["consume", "consumeBatches"] as const)("%s closes each attempt's scope before it goes on", async (call) => {
  const { Orders, group, run, start, committed } = await setUp(broker)
  await run(Orders.sendAll(orders(2)))
  const events: Array<string> = []
  const note = (event: string) => Effect.sync(() => events.push(event))
  const transaction = () =>
    Effect.flatMap(
      Effect.acquireRelease(note("begin"), (_, exit) => note(exit._tag)),
      (count) => (count === 1 ? Effect.fail("conflict") : Effect.void)
    )
  const consumer =
    call === "consume" ? Orders.consume(transaction, { group }) : Orders.consumeBatches(transaction, { group, size: 1 })
  // The scope of a layer is open for as long as the program runs.
  start(Effect.scoped(consumer satisfies Effect.Effect<never, unknown, Topics>))
  await expect.poll(committed).toEqual([2])
  expect(events).toEqual(["begin", "Failure", "begin", "Success", "begin", "Success"])
})

it("keeps no memory for a retry that is over", async () => {
  const { Orders, group, run, start, committed } = await setUp(broker)
  await run(Orders.sendAll(orders(1)))
  let attempts = 0
  const flaky = () => (++attempts < 100 ? Effect.fail("busy") : Effect.void)
  // A pending promise keeps every callback that was ever added to it.
  const callbacks = new Map<unknown, number>()
  const stopCounting = promiseHooks.onInit((_, parent) => {
    if (parent !== undefined) callbacks.set(parent, (callbacks.get(parent) ?? 0) + 1)
  })
  onTestFinished(() => void stopCounting())
  start(Orders.consume(flaky, { group, retry: Schedule.spaced(1) }))
  await expect.poll(committed).toEqual([1])
  expect(callbacks.values().find((count) => count > 50)).toBeUndefined()
})

it("warns once for all the partitions that one outage holds up", async () => {
  const { name, Orders, app, logs } = await setUp(broker, 20, { requestTimeout: 3_000 })
  using _ = broker.faults.on("Fetch", { topic: name }).error("NOT_LEADER_OR_FOLLOWER")
  app.runFork(Stream.runDrain(Orders.stream({ to: "never" })))
  await until(() => logs.length > 0)
  expect(logs[0]).toMatch(/^Warn Still waiting to read 20 partitions of orders-.*NOT_LEADER_OR_FOLLOWER/)
})

describe("spans", () => {
  function tracing() {
    const spans: Array<Tracer.Span> = []
    const tracer = Tracer.make({ span: (options) => spans[spans.push(new Tracer.NativeSpan(options)) - 1]! })
    return {
      spans,
      traced: Effect.withTracer(tracer),
      named: (name: string) => spans.filter((span) => span.name === name)
    }
  }

  it("continue from send to the handler", async () => {
    const { name, Orders, group, run, start } = await setUp(broker)
    const { traced, named } = tracing()
    await run(traced(Effect.withSpan(Orders.send(orders(1)[0]!), "request")))
    start(
      traced(
        Effect.withSpan(
          Orders.consume(() => Effect.withSpan(Effect.void, "charge"), { group }),
          "main"
        )
      )
    )
    await until(() => named("charge").length > 0)
    const chain = ["request", `send ${name}`, `process ${name}`, "charge"].map((one) => named(one)[0]!)
    expect(chain.slice(1).map(({ parent }) => Option.getOrThrow(parent).spanId)).toEqual(
      chain.slice(0, 3).map(({ spanId }) => spanId)
    )
    expect(new Set(chain.map(({ traceId }) => traceId)).size).toBe(1)
    const common = {
      "messaging.system": "kafka",
      "messaging.destination.name": name,
      "messaging.destination.partition.id": "0",
      "messaging.kafka.offset": 0
    }
    expect(
      chain.slice(1, 3).map(({ kind, attributes }) => ({ kind, ...Object.fromEntries(attributes) }))
    ).toMatchObject([
      { ...common, kind: "producer", "messaging.operation.type": "send" },
      { ...common, kind: "consumer", "messaging.operation.type": "process", "messaging.consumer.group.name": group }
    ])
  })

  it("of a batch link to the senders", async () => {
    const { name, Orders, group, run, start } = await setUp(broker)
    const { traced, named } = tracing()
    await run(traced(Effect.forEach(orders(2), (order) => Orders.send(order))))
    start(traced(Orders.consumeBatches(() => Effect.void, { group })))
    await until(() => named(`process ${name}`).length > 0)
    expect(named(`process ${name}`)[0]!.links.map(({ span }) => span.spanId)).toEqual(
      named(`send ${name}`).map(({ spanId }) => spanId)
    )
  })

  it("pass through a program without a tracer, which otherwise makes none", async () => {
    const [input, output] = [await setUp(broker), await setUp(broker)]
    const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`
    await input.run(
      Effect.all([input.Orders.send(orders(1)[0]!, { headers: { traceparent } }), input.Orders.send(orders(1)[0]!)])
    )
    const forward = input.Orders.consume(({ value }) => output.Orders.send(value), { group: input.group })
    input.start(Effect.withSpan(forward, "main"))
    await expect.poll(input.committed).toEqual([2])
    const headers = (await output.all(output.Orders.stream())).map((record) => record.headers)
    expect(headers).toEqual([{ traceparent: expect.stringMatching(/^00-a{32}-(?!b{16})/) }, {}])
  })
})

describe("Topics.layer", () => {
  const Orders = Topic.make("orders", Order)
  const roundTrip = Effect.andThen(Orders.sendAll(orders(2)), Stream.runCount(Orders.stream()))

  it("uses the program's test broker, and runs in real time under a TestClock", async () => {
    const { records, handle } = ofOrders()
    const program = Effect.gen(function* () {
      const count = yield* roundTrip
      const sleeping = Orders.consume((record) => Effect.andThen(handle(record), Effect.sleep("1 hour")), {
        group: "g"
      })
      const fiber = yield* Effect.forkChild(sleeping)
      yield* Effect.promise(() => until(() => records.length > 0))
      yield* Fiber.interrupt(fiber)
      return count
    })
    const layer = Layer.mergeAll(Layer.provide(Topics.layer(), TestBroker.layer()), TestClock.layer())
    expect(await Effect.runPromise(Effect.provide(program, layer))).toBe(2)
  })

  it("reads a Config", async () => {
    const layer = Topics.layerConfig({ brokers: Config.Array(Schema.String, "BROKERS") })
    const provider = ConfigProvider.layer(ConfigProvider.fromEnv({ env: { BROKERS: broker.bootstrap } }))
    expect(await Effect.runPromise(Effect.provide(roundTrip, Layer.provide(layer, provider)))).toBe(2)
  })

  it.each([
    [{}, { code: "CONFIG", message: expect.stringContaining("Topics.layer(): its context has no embedded broker") }],
    [{ brokers: ["127.0.0.1:1"] }, { code: "BROKER", reason: { _tag: "connect-failed" } }],
    [
      { brokers: ["127.0.0.1:1"], tls: { ca: "x" } },
      { code: "CONFIG", message: expect.stringContaining("Topics.layer(): the tls option") }
    ]
  ])("fails with a TopicError for %j", async (options, error) => {
    const failure = await Effect.runPromise(Effect.flip(Effect.provide(roundTrip, Topics.layer(options))))
    expect(failure).toMatchObject({ _tag: "TopicError", ...error })
  })
})

describe("a wrong argument", () => {
  const Orders = Topic.make("orders", Order)
  const handle = () => Effect.void
  const wrong = (value: unknown) => value as never

  it.each<[Effect.Effect<unknown, unknown, Topics>, RegExp]>([
    [Orders.consume(handle, wrong({})), /consume\(\).*group/],
    [Orders.consume(handle, wrong({ groupId: "g" })), /groupId/],
    [Orders.consume(handle, { group: "g", retry: wrong({ attempts: 3 }) }), /retry must be a Schedule/],
    [
      Orders.consume(handle, { group: "g", retry: Schedule.forever, deadLetter: "orders" }),
      /its own dead-letter topic/
    ],
    [Orders.consumeBatches(handle, { group: "g", size: 0 }), /size must be/],
    [Orders.send(orders(1)[0]!, { key: wrong(7) }), /key must be a string or a Uint8Array/],
    [
      Topic.make("orders", Order, { key: ({ id }) => wrong(id) }).send(orders(1)[0]!),
      /key must be a string or a Uint8Array/
    ],
    [Stream.runDrain(Orders.stream({ from: "latest" })), /always empty/],
    [Stream.runDrain(Orders.stream({ from: wrong(5) })), /from must be "earliest"/]
  ])("is a defect that names it (%#)", async (call, message) => {
    const cause = await Effect.runPromise(
      Effect.flip(Effect.sandbox(Effect.provide(call, Topics.layer({ brokers: broker.brokers }))))
    )
    expect(Cause.hasDies(cause)).toBe(true)
    expect(Cause.pretty(cause)).toMatch(message)
  })
})
