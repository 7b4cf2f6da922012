import { deleteTopic, topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { Cause, Data, Deferred, Effect, Schedule, Stream } from "effect"
import { describe, expect, it } from "vitest"
import { Topic, type TopicRecord } from "../src/index.ts"
import { anyBroker, idsOf, makeGate, type Order, orders, range, recorder, setUp, sorted, until } from "./Fixture.ts"

const broker = await anyBroker()
const once = Schedule.recurs(0)
const ofOrders = recorder<TopicRecord<Order>>

class Declined extends Data.TaggedError("Declined")<{ readonly id: number }> {}

const declining =
  (...ids: Array<number>) =>
  (record: TopicRecord<Order>) =>
    ids.includes(record.value.id) ? Effect.fail(new Declined({ id: record.value.id })) : Effect.void

/** Whether the group has two members, and waits for the first to give up a partition. */
const isRevoking = (client: KafkaClient, group: string) =>
  client.send(ConsumerGroupDescribeApi, { groupIds: [group] }, ({ groups: [found] }) =>
    found!.members.some(({ targetAssignment }) => targetAssignment.topicPartitions[0]?.partitions.length === 1)
  )

describe("consume", () => {
  it("starts a new group at the beginning, and a later consumer where the group has stopped", async () => {
    const { Orders, group, run, start, logs } = await setUp(broker, 4)
    const { records, handle } = ofOrders()
    for (const round of [1, 2]) {
      await run(Orders.sendAll(orders(500, records.length)))
      const consumer = start(Orders.consume(handle, { group }))
      await until(() => records.length >= 500 * round)
      await consumer.stop()
    }
    expect(sorted(idsOf(records))).toEqual(range(1_000))
    for (const own of Map.groupBy(records, ({ key }) => key).values()) expect(idsOf(own)).toEqual(sorted(idsOf(own)))
    expect(logs).toEqual([])
  })

  it("commits only what the handler has finished, while other partitions go on", async () => {
    const { Orders, group, run, start, committed } = await setUp(broker, 2)
    const sent = await run(Orders.sendAll(orders(100)))
    const gate = makeGate()
    start(
      Orders.consume(({ partition, offset }) => (partition === 0 && offset === 3 ? gate.await : Effect.void), { group })
    )
    const ends = [0, 1].map((partition) => sent.filter((one) => one.partition === partition).length)
    await expect.poll(committed).toEqual([3, ends[1]])
    gate.openUnsafe()
    await expect.poll(committed).toEqual(ends)
  })

  it("lets the running handler end when it is interrupted, and begins no other record", async () => {
    const { Orders, group, run, start, committed } = await setUp(broker)
    await run(Orders.sendAll(orders(5)))
    const { records, handle } = ofOrders()
    const gate = makeGate()
    const consumer = start(
      Orders.consume((record) => Effect.andThen(handle(record), record.offset === 1 ? gate.await : Effect.void), {
        group
      })
    )
    await until(() => records.length === 2)
    const stopped = consumer.stop()
    await expect.poll(committed).toEqual([1])
    gate.openUnsafe()
    await stopped
    expect(idsOf(records)).toEqual([0, 1])
    expect(await committed()).toEqual([2])
  })

  it("interrupts a handler after the stop timeout, awaits its finalizer, and does not commit its record", async () => {
    const { Orders, group, run, start, committed, logs } = await setUp(broker)
    await run(Orders.sendAll(orders(2)))
    const events: Array<string> = []
    const note = (event: string) => Effect.sync(() => events.push(event))
    const hang = Effect.ensuring(
      Effect.andThen(note("began"), Effect.never),
      Effect.andThen(Effect.yieldNow, note("ended"))
    )
    const consumer = start(
      Orders.consume(({ offset }) => (offset === 1 ? hang : Effect.void), { group, stopTimeout: "10 millis" })
    )
    await until(() => events.length > 0)
    await consumer.stop()
    expect(events).toEqual(["began", "ended"])
    expect(await committed()).toEqual([1])
    expect(logs).toEqual([expect.stringMatching(/^Warn .*did not end within 10 ms/)])
  })

  it("moves a partition only after its handler has ended, and so repeats nothing", async () => {
    const { Orders, group, run, start, instance, withClient } = await setUp(broker, 2)
    await run(Orders.sendAll(orders(200)))
    const [first, second] = [ofOrders(), ofOrders()]
    const gate = makeGate()
    const held = (record: TopicRecord<Order>) =>
      Effect.andThen(first.handle(record), record.offset === 9 ? gate.await : Effect.void)
    start(Orders.consume(held, { group }))
    await until(() => first.records.length === 20)
    start(Orders.consume(second.handle, { group }), instance())
    await until(() => withClient((client) => isRevoking(client, group)))
    expect(second.records).toEqual([])
    gate.openUnsafe()
    await run(Orders.sendAll(orders(200, 200)))
    await until(async () => second.records.length > 0 || void (await run(Orders.sendAll(orders(17, 1_000)))))
    const own = () => idsOf([...first.records, ...second.records]).filter((id) => id < 400)
    await until(() => own().length >= 400)
    expect(sorted(own())).toEqual(range(400))
  })

  it("stops its consumers gracefully when the layer closes first", async () => {
    const { Orders, group, run, app, committed } = await setUp(broker)
    await run(Orders.sendAll(orders(3)))
    const { records, handle } = ofOrders()
    const context = await app.context()
    const failed = Effect.runPromiseWith(context)(Effect.flip(Orders.consume(handle, { group })))
    await until(() => records.length === 3)
    await app.dispose()
    expect(await failed).toMatchObject({ code: "CLOSED" })
    expect(await committed()).toEqual([3])
    expect(await Effect.runPromiseWith(context)(Effect.flip(Orders.send(orders(1)[0]!)))).toMatchObject({
      code: "CLOSED"
    })
  })

  it("passes batches of one partition, in order and up to their size", async () => {
    const { Orders, group, run, start } = await setUp(broker, 3)
    await run(Orders.sendAll(orders(1_000)))
    const { records: batches, handle } = recorder<ReadonlyArray<TopicRecord<Order>>>()
    start(Orders.consumeBatches(handle, { group, size: 50 }))
    await until(() => batches.flat().length >= 1_000)
    expect(sorted(idsOf(batches.flat()))).toEqual(range(1_000))
    expect(Math.max(...batches.map(({ length }) => length))).toBe(50)
    for (const batch of batches)
      expect(batch.map(({ partition, offset }) => [partition, offset])).toEqual(
        range(batch.length, batch[0]!.offset).map((offset) => [batch[0]!.partition, offset])
      )
  })

  it("leaves the records of many fetches intact", async () => {
    const { Bytes, group, run, start } = await setUp(broker, 3)
    const payloadOf = (id: number) => Buffer.alloc(20_000, `${id} `)
    for (const round of range(10)) await run(Bytes.sendAll(range(60, 60 * round).map(payloadOf)))
    const { records, handle } = recorder<TopicRecord<Uint8Array | null>>()
    start(Bytes.consume((record) => Effect.andThen(Effect.yieldNow, handle(record)), { group }))
    await until(() => records.length >= 600)
    const ids = records.map(({ value }) => Number.parseInt(Buffer.from(value!).toString(), 10))
    expect(sorted(ids)).toEqual(range(600))
    expect(ids.filter((id, at) => !payloadOf(id).equals(records[at]!.value!))).toEqual([])
  })

  it("fails if its topic is deleted", async () => {
    const { name, Orders, group, run, start, withClient } = await setUp(broker)
    await run(Orders.sendAll(orders(1)))
    const { records, handle } = ofOrders()
    const consumer = start(Orders.consume(handle, { group }))
    await until(() => records.length === 1)
    await withClient((client) => deleteTopic(client, name))
    expect((await consumer.failed()).message).toMatch(/UNKNOWN_TOPIC/)
  })
})

describe("a failing record", () => {
  it("is retried by the schedule, before any later record of its partition", async () => {
    const { Orders, group, run, start, logs } = await setUp(broker)
    await run(Orders.sendAll(orders(3)))
    const { records, handle } = ofOrders()
    const flaky = (record: TopicRecord<Order>) =>
      Effect.andThen(handle(record), () => (records.length < 4 ? declining(1)(record) : Effect.void))
    start(Orders.consume(flaky, { group }))
    await until(() => records.length === 5)
    expect(idsOf(records)).toEqual([0, 1, 1, 1, 2])
    expect(logs).toEqual(
      [1, 2].map((attempt) => expect.stringContaining(`-0@1 (attempt ${attempt}) failed: Declined { id: 1 }`))
    )
  })

  it("then fails the consumer with its position, and the next consumer gets it again", async () => {
    const { name, Orders, group, run, failure, committed } = await setUp(broker)
    await run(Orders.sendAll(orders(4)))
    for (const _ of range(2)) {
      const error = await failure(Orders.consume(declining(2), { group, retry: Schedule.recurs(2) }))
      expect(error).toMatchObject({
        _tag: "RecordError",
        topic: name,
        partition: 0,
        offset: 2,
        attempts: 3,
        cause: { _tag: "Declined" }
      })
      expect(await committed()).toEqual([2])
    }
  })

  it.each([
    [
      "throws",
      () => {
        throw new RangeError("bug")
      },
      Cause.hasDies
    ],
    ["dies", () => Effect.die("bug"), Cause.hasDies],
    ["interrupts itself", () => Effect.interrupt, Cause.hasInterrupts]
  ])("is not skipped if its handler %s", async (_, handle, holds) => {
    const { Orders, group, run, failure, committed } = await setUp(broker)
    await run(Orders.sendAll(orders(2)))
    const error = await failure(
      Orders.consume(({ offset }) => (offset === 0 ? Effect.void : handle()), { group, retry: once })
    )
    expect(error._tag === "RecordError" && holds(error.recordCause)).toBe(true)
    expect(await committed()).toEqual([1])
  })

  it("lets the other partitions' handlers end, and commits them", async () => {
    const { Orders, group, run, start, committed } = await setUp(broker, 2)
    await run(Orders.sendAll(orders(40)))
    const [began, gate] = [Deferred.makeUnsafe<void>(), makeGate()]
    const handle = ({ partition, offset }: TopicRecord<Order>) => {
      if (partition === 1) return Effect.andThen(Deferred.succeed(began, undefined), gate.await)
      return offset === 2 ? Effect.andThen(Deferred.await(began), Effect.fail(new Declined({ id: 0 }))) : Effect.void
    }
    const consumer = start(Orders.consume(handle, { group, retry: once }))
    await expect.poll(committed).toEqual([2, 0])
    expect(consumer.fiber.pollUnsafe()).toBeUndefined()
    gate.openUnsafe()
    expect(await consumer.failed()).toMatchObject({ partition: 0, offset: 2 })
    expect(await committed()).toEqual([2, 1])
  })

  it("does not hold up a stop while it waits for its retry", async () => {
    const { Orders, group, run, start, committed, logs } = await setUp(broker)
    await run(Orders.sendAll(orders(2)))
    const consumer = start(Orders.consume(declining(1), { group, retry: Schedule.spaced("1 day"), deadLetter: true }))
    await until(() => logs.length > 0)
    await consumer.stop()
    expect(await committed()).toEqual([1])
    expect(logs).toHaveLength(1)
  })

  it("becomes a dead letter with its bytes and its origin, in a topic that keeps it", async () => {
    const { name, Orders, Bytes, group, run, start, all, committed, withClient } = await setUp(broker)
    await run(Orders.sendAll(orders(2), { headers: { source: "shop", "__dlq.errors.offset": "forged" } }))
    await run(Effect.andThen(Bytes.send(Buffer.from("{secret"), { key: "k" }), Orders.sendAll(orders(1, 3))))
    start(Orders.consume(declining(1), { group, retry: Schedule.recurs(1), deadLetter: true }))
    await expect.poll(committed).toEqual([4])
    const letters = await all(Topic.bytes(`dlq.${group}`).stream())
    const found = letters.map(({ key, value, headers }) => ({ key, value: Buffer.from(value!).toString(), headers }))
    const origin = (offset: number, message: string) =>
      Object.fromEntries(
        Object.entries({
          topic: name,
          partition: "0",
          offset: `${offset}`,
          group,
          "delivery.count": "2",
          message: expect.stringContaining(message)
        }).map(([key, value]) => [`__dlq.errors.${key}`, value])
      )
    expect(found.sort((a, b) => a.key!.localeCompare(b.key!))).toEqual([
      { key: "c1", value: '{"id":1,"customer":"c1"}', headers: { source: "shop", ...origin(1, "Declined") } },
      { key: "k", value: "{secret", headers: origin(2, "The value is not JSON") }
    ])
    const configs = await withClient((client) => topicConfigs(client, `dlq.${group}`))
    expect(configs.find((one) => one.name === "retention.ms")?.value).toBe("-1")
  })

  it("stays uncommitted if its dead letter cannot be written", async () => {
    const { Orders, group, run, failure, committed } = await setUp(broker)
    const small = await setUp(broker, 1, { configs: { "max.message.bytes": "100" } })
    await run(Orders.sendAll(orders(2)))
    const error = await failure(Orders.consume(declining(1), { group, retry: once, deadLetter: small.name }))
    expect(error.message).toMatch(/^Cannot write a dead letter.*MESSAGE_TOO_LARGE.*@1 /s)
    expect(await committed()).toEqual([1])
  })

  it("is the only dead letter of its batch", async () => {
    const { Orders, Bytes, group, run, start, all, committed } = await setUp(broker)
    await run(Effect.all([Orders.sendAll(orders(6)), Bytes.send(null), Orders.sendAll(orders(3, 7))]))
    const { records, handle } = ofOrders()
    const handleAll = (batch: ReadonlyArray<TopicRecord<Order>>) =>
      Effect.andThen(Effect.forEach(batch, declining(2, 4)), Effect.forEach(batch, handle))
    start(Orders.consumeBatches(handleAll, { group, retry: once, deadLetter: true }))
    await expect.poll(committed).toEqual([10])
    expect(idsOf(records)).toEqual([0, 1, 3, 5, 7, 8, 9])
    const letters = await all(
      Stream.map(Topic.bytes(`dlq.${group}`).stream(), ({ headers }) => Number(headers["__dlq.errors.offset"]))
    )
    expect(sorted(letters)).toEqual([2, 4, 6])
  })
})
