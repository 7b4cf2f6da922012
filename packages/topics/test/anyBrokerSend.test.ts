import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { DateTime, Effect, Schema, Stream } from "effect"
import { describe, expect, it } from "vitest"
import { Topic } from "../src/index.ts"
import { anyBroker, idsOf, orders, range, recorder, setUp, sorted, until } from "./Fixture.ts"

const broker = await anyBroker()

describe("send", () => {
  it("stores JSON with its key and headers, and says where", async () => {
    const { name, Orders, Bytes, run, all } = await setUp(broker)
    const sent = await run(Orders.send({ id: 1, customer: "Zoë" }, { headers: { source: "café" } }))
    expect(sent).toEqual({ topic: name, partition: 0, offset: 0 })
    const [record] = await all(Bytes.stream())
    expect(Buffer.from(record!.value!).toString()).toBe('{"id":1,"customer":"Zoë"}')
    expect(record).toMatchObject({ ...sent, key: "Zoë" })
    expect(record!.headers).toEqual({ source: "café" })
    expect(Math.abs(record!.timestamp - Date.now())).toBeLessThan(120_000)
  })

  it("puts keys where Java's client does, in the order of the calls", async () => {
    const { Orders, run, all } = await setUp(broker, 7)
    const values = orders(3_000)
    const sent = await run(Effect.forEach(values, (order) => Orders.send(order), { concurrency: "unbounded" }))
    expect(sent.map(({ partition }) => partition)).toEqual(
      values.map(({ customer }) => partitionOfKey(Buffer.from(customer), 7))
    )
    const stored = await all(Orders.stream())
    expect(sorted(idsOf(stored))).toEqual(range(3_000))
    for (const own of Map.groupBy(stored, ({ partition }) => partition).values())
      expect(idsOf(own)).toEqual(sorted(idsOf(own)))
    for (const { value, topic, partition, offset } of stored)
      expect(sent[value.id]).toEqual({ topic, partition, offset })
  })

  it("sends nothing of a list with an invalid value", async () => {
    const { Orders, failure, all } = await setUp(broker)
    const error = await failure(Orders.sendAll([...orders(2), { id: 0.5, customer: "a" }]))
    expect(error).toMatchObject({ _tag: "TopicError", code: "INVALID_PAYLOAD" })
    expect(error.message).toMatch(/Cannot send the value at index 2 to orders-.*integer/s)
    expect(await all(Orders.stream())).toEqual([])
  })

  it("fails a list of which the broker rejects a part, and says how much it has", async () => {
    const { Bytes, failure } = await setUp(broker, 1, { configs: { "max.message.bytes": "2000" } })
    const error = await failure(Bytes.sendAll([new Uint8Array(10), new Uint8Array(5_000)]))
    expect(error).toMatchObject({ code: "BROKER", reason: { error: "MESSAGE_TOO_LARGE" } })
    expect(error.message).toMatch(/^Only 1 of 2 records were confirmed/)
  })

  it("keeps values that JSON has no form for, and takes null for a tombstone", async () => {
    const { name, Bytes, run, all } = await setUp(broker)
    const Values = Topic.make(
      name,
      Schema.NullOr(Schema.Struct({ at: Schema.Date, big: Schema.BigInt, n: Schema.Number }))
    )
    const values = [{ at: new Date(5), big: 2n ** 70n, n: Number.NaN }, null]
    await run(Values.sendAll(values, { key: "k" }))
    expect((await all(Values.stream())).map(({ value }) => value)).toEqual(values)
    expect((await all(Bytes.stream()))[1]!.value).toBeNull()
  })

  it("copies bytes, and keeps a key that is not text", async () => {
    const { Bytes, run, all } = await setUp(broker)
    const [value, key] = [Uint8Array.of(1, 2), Uint8Array.of(0xff, 0)]
    await run(Effect.all([Bytes.send(value, { key }), Effect.sync(() => value.fill(0))], { concurrency: 2 }))
    expect(await all(Bytes.stream())).toMatchObject([{ value: Uint8Array.of(1, 2), keyBytes: key }])
  })

  it("creates a missing topic, as the broker's defaults allow", async () => {
    const { Orders, run, all } = await setUp(broker, 0)
    await run(Orders.sendAll(orders(3)))
    expect(sorted(idsOf(await all(Orders.stream())))).toEqual(range(3))
  })
})

describe("stream", () => {
  it("reads between offsets, and of chosen partitions", async () => {
    const { Orders, run, all } = await setUp(broker, 2)
    const sent = await run(Orders.sendAll(orders(200)))
    const places = (await all(Orders.stream({ from: { 0: 3, 1: 5 }, to: { 0: 5, 1: 6 } }))).map(
      ({ partition, offset }) => `${partition}@${offset}`
    )
    expect(places.sort()).toEqual(["0@3", "0@4", "1@5"])
    const second = range(200).filter((id) => sent[id]!.partition === 1)
    expect(idsOf(await all(Orders.stream({ partitions: [1], to: { 1: 1_000 } })))).toEqual(second)
  })

  it("reads between times", async () => {
    const { Orders, run, all } = await setUp(broker)
    for (const order of orders(3)) {
      await run(Orders.send(order))
      const sentMs = Date.now()
      await until(() => Date.now() > sentMs)
    }
    const [, second, third] = (await all(Orders.stream())).map(({ timestamp }) => timestamp)
    expect(idsOf(await all(Orders.stream({ from: new Date(second!), to: DateTime.makeUnsafe(third!) })))).toEqual([1])
    expect(idsOf(await all(Orders.stream({ from: new Date(third! + 1) })))).toEqual([])
    expect(idsOf(await all(Orders.stream({ from: new Date(second!), to: new Date(third! + 1) })))).toEqual([1, 2])
  })

  it("returns a topic of many pages whole", async () => {
    const { Bytes, run, all } = await setUp(broker, 2)
    await run(Bytes.sendAll(range(600).map((id) => Buffer.alloc(10_000, `${id} `))))
    const ids = (await all(Bytes.stream())).map(({ value }) => Number.parseInt(Buffer.from(value!).toString(), 10))
    expect(sorted(ids)).toEqual(range(600))
  })

  it("follows a topic", async () => {
    const { Orders, run, app } = await setUp(broker, 3)
    const { records, handle } = recorder<{ value: { id: number; customer: string } }>()
    await run(Orders.sendAll(orders(5)))
    const done = app.runPromise(Stream.runForEach(Stream.take(Orders.stream({ to: "never" }), 10), handle))
    await until(() => records.length === 5)
    await run(Orders.sendAll(orders(5, 5)))
    await done
    expect(sorted(idsOf(records))).toEqual(range(10))
  })

  it("emits the records before one that does not decode, and fails with its position", async () => {
    const { name, Orders, Bytes, run, failure } = await setUp(broker)
    await run(
      Effect.all([Orders.sendAll(orders(2)), Bytes.send(Buffer.from('"\xff"', "latin1")), Orders.sendAll(orders(1))])
    )
    const { records, handle } = recorder()
    const error = await failure(Stream.runForEach(Orders.stream(), handle))
    expect(error).toMatchObject({ _tag: "RecordError", topic: name, partition: 0, offset: 2 })
    expect(error.message).toContain("The value is not UTF-8")
    expect(records).toHaveLength(2)
  })

  it("fails for a partition that does not exist", async () => {
    const { Orders, failure } = await setUp(broker, 2)
    for (const options of [{ partitions: [2] }, { from: { 2: 0 } }])
      expect((await failure(Stream.runDrain(Orders.stream(options)))).message).toMatch(/has no partition 2. It has 2/)
  })

  it("fails for a topic that does not exist, and does not create it", async () => {
    const { Orders, failure } = await setUp(broker, 0)
    expect(await failure(Stream.runDrain(Orders.stream()))).toMatchObject({
      reason: { error: "UNKNOWN_TOPIC_OR_PARTITION" }
    })
  })
})
