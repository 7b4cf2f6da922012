/** What is left when a call is interrupted, a partition moves or the layer closes, and the care of dead-letter topics. */
import { createTopic, deleteTopic, topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Fiber, Schedule, Stream } from "effect"
import { afterAll, describe, expect, it } from "vitest"
import { type TopicRecord, Topics } from "../src/index.ts"
import { idsOf, makeGate, type Order, orders, range, recorder, setUp, until } from "./Fixture.ts"

const broker = await startBroker({ waitTimeout: "60 seconds" })
afterAll(() => broker.close())
const ofOrders = recorder<TopicRecord<Order>>
const once = Schedule.recurs(0)
const decline = () => Effect.fail("declined")

it("withdraws a send that is interrupted before its request has left", async () => {
  const { Orders, app, run, all } = await setUp(broker)
  using gate = broker.faults.on("InitProducerId").hold()
  const sending = app.runFork(Orders.sendAll(orders(2)))
  await gate.waitUntilHeld()
  await run(Fiber.interrupt(sending))
  gate.open()
  await run(Orders.sendAll(orders(1, 2)))
  expect(idsOf(await all(Orders.stream()))).toEqual([2])
})

describe("a stream", () => {
  it("fails if its layer closes, and does not just end", async () => {
    const { Orders, app, run } = await setUp(broker)
    await run(Orders.sendAll(orders(1)))
    const { records, handle } = ofOrders()
    const reading = Effect.result(Stream.runForEach(Orders.stream({ to: "never" }), handle))
    const result = Effect.runPromiseWith(await app.context())(reading)
    await until(() => records.length === 1)
    await app.dispose()
    expect(await result).toMatchObject({ failure: { code: "CLOSED" } })
  })

  it("loses no record to an interrupted pull", async () => {
    const { Orders, run } = await setUp(broker)
    const pulling = Effect.gen(function* () {
      const pull = yield* Stream.toPull(Orders.stream({ to: "never" }))
      yield* Effect.andThen(Orders.sendAll(orders(1)), pull)
      yield* Fiber.interrupt(yield* Effect.forkChild(pull, { startImmediately: true }))
      yield* Effect.andThen(Orders.sendAll(orders(1, 1)), Orders.sendAll(orders(1, 2)))
      return (yield* pull)[0].value.id
    })
    expect(await run(Effect.scoped(pulling))).toBe(1)
  })
})

describe("a consumer", () => {
  it("commits no further than the page that it has handled", async () => {
    const { Bytes, group, run, start, committed } = await setUp(broker)
    for (const _ of range(3)) await run(Bytes.send(new Uint8Array(300_000)))
    const gate = makeGate()
    const { records, handle } = recorder<number>()
    const held = ({ offset }: { offset: number }) =>
      Effect.andThen(handle(offset), offset === 1 ? gate.await : Effect.void)
    start(Bytes.consume(held, { group }))
    await until(() => records.length === 2)
    await expect.poll(committed).toEqual([1])
  })

  it("stops between the records of a failed batch", async () => {
    const { Orders, group, run, start, committed } = await setUp(broker)
    await run(Orders.sendAll(orders(3)))
    const gate = makeGate()
    const { records, handle } = ofOrders()
    const alone = ([first, ...rest]: ReadonlyArray<TopicRecord<Order>>) =>
      rest.length > 0 ? decline() : Effect.andThen(handle(first!), gate.await)
    const consumer = start(Orders.consumeBatches(alone, { group, retry: once, deadLetter: true }))
    await until(() => records.length === 1)
    consumer.fiber.interruptUnsafe()
    await expect.poll(committed).toEqual([0])
    gate.openUnsafe()
    await consumer.stop()
    expect({ handled: idsOf(records), committed: await committed() }).toEqual({ handled: [0], committed: [1] })
  })

  it("no longer fetches a partition that has moved", async () => {
    const { name, Orders, group, run, start, committed } = await setUp(broker, 2)
    const clientId = `first-${name}`
    const layer = Topics.layer({ brokers: broker.brokers, clientId })
    start(Effect.provide(Orders.consume(ofOrders().handle, { group }), layer))
    await expect.poll(committed).toEqual([0, 0])
    const { records, handle } = ofOrders()
    start(Orders.consume(handle, { group }))
    await until(async () => records.length > 0 || void (await run(Orders.sendAll(orders(17)))))
    const fetchesOf = (partition: number) => broker.faults.on("Fetch", { clientId, topic: name, partition }).delay(1)
    const { partition } = records[0]!
    {
      using earlier = fetchesOf(1 - partition)
      await earlier.waitForHits(2)
    }
    using moved = fetchesOf(partition)
    using kept = fetchesOf(1 - partition)
    await until(() => moved.hits + kept.hits >= 3)
    expect(moved.hits).toBe(0)
  })
})

describe("a dead-letter topic", () => {
  it("of the group is made to keep what the original keeps", async () => {
    const { Orders, group, start, committed, withClient } = await setUp(broker, 1, {
      configs: { "retention.ms": "9000000" }
    })
    const name = `dlq.${group}`
    await withClient((client) =>
      createTopic(client, { name, partitions: 1, configs: new Map([["retention.ms", "1000"]]) })
    )
    start(Orders.consume(decline, { group, deadLetter: true }))
    await expect.poll(committed).toEqual([0])
    const configs = await withClient((client) => topicConfigs(client, name))
    expect(configs.find((one) => one.name === "retention.ms")?.value).toBe("9000000")
  })

  it("takes a letter that fits only if it is compressed", async () => {
    const { Bytes, group, run, start, all, committed } = await setUp(broker)
    const small = await setUp(broker, 1, { configs: { "max.message.bytes": "5000" } })
    await run(Bytes.send(new Uint8Array(50_000)))
    start(Bytes.consume(decline, { group, retry: once, deadLetter: small.name }))
    await expect.poll(committed).toEqual([1])
    expect((await all(small.Bytes.stream())).map(({ value }) => value!.length)).toEqual([50_000])
  })

  it("that was deleted does not come back with the broker's defaults", async () => {
    const { Orders, group, run, start, committed, withClient } = await setUp(broker)
    const consumer = start(Orders.consume(decline, { group, retry: once, deadLetter: true }))
    await expect.poll(committed).toEqual([0])
    await withClient((client) => deleteTopic(client, `dlq.${group}`))
    await run(Orders.sendAll(orders(1)))
    expect((await consumer.failed()).message).toMatch(/^Cannot write a dead letter.*UNKNOWN_TOPIC/s)
    expect(await committed()).toEqual([0])
  })
})
