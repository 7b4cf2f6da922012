/** Checks what docs/leaving-kafkajs.md says about the clients' defaults. An update of a client can change them. */
import { once } from "node:events"
import { KafkaJS as Confluent } from "@confluentinc/kafka-javascript"
import { Consumer, compatibilityPartitioner, Producer, stringSerializers } from "@platformatic/kafka"
import { type Broker, clientSettings } from "chronik-effect/testing"
import { expect, test } from "chronik-effect/testing/vitest"
import kafkajs, { type ProducerConfig } from "kafkajs"
import { describe, onTestFinished, vi } from "vitest"

vi.setConfig({ testTimeout: 20_000 })
const topics = ["orders", { name: "three", partitions: 3 }, { name: "four", partitions: 4 }]
test.override({ brokerOptions: { topics, waitTimeout: "10 seconds" } })

const KEYED = Array.from({ length: 40 }, (_, index) => ({ key: `customer-${index}`, value: "" }))
const values = (...texts: Array<string>) => texts.map((value) => ({ value }))

type Send = (broker: Broker, topic: string, messages: Array<{ key?: string; value: string }>) => Promise<void>

const withKafkajs =
  (config: ProducerConfig = {}): Send =>
  async ({ brokers }, topic, messages) => {
    const producer = new kafkajs.Kafka({ brokers }).producer(config)
    await producer.connect()
    await producer.send({ topic, messages }).finally(() => producer.disconnect())
  }

const withPlatformatic =
  (config: object = {}, options: object = {}): Send =>
  async ({ brokers }, topic, messages) => {
    const producer = new Producer({
      ...config,
      clientId: "new",
      bootstrapBrokers: brokers,
      serializers: stringSerializers
    })
    await producer
      .send({ ...options, messages: messages.map((one) => ({ ...one, topic })) })
      .finally(() => producer.close())
  }

const withConfluent =
  (config: Confluent.ProducerConstructorConfig = {}): Send =>
  async ({ bootstrap }, topic, messages) => {
    const producer = new Confluent.Kafka({ "bootstrap.servers": bootstrap, log_level: 0 }).producer(config)
    await producer.connect()
    // This client changes the messages that it gets.
    await producer.send({ topic, messages: structuredClone(messages) }).finally(() => producer.disconnect())
  }

describe("producers", () => {
  const current = withKafkajs()
  const legacy = withKafkajs({ createPartitioner: kafkajs.Partitioners.LegacyPartitioner })
  const compatible = withPlatformatic({ partitioner: compatibilityPartitioner })

  test.for<[string, "keeps" | "moves", Send, Send, string?]>([
    ["Platformatic's default", "moves", current, withPlatformatic()],
    ["Platformatic's default with four partitions", "keeps", current, withPlatformatic(), "four"],
    ["compatibilityPartitioner", "keeps", current, compatible],
    ["Confluent's default", "moves", current, withConfluent()],
    ["murmur2_random", "keeps", current, withConfluent({ partitioner: "murmur2_random" })],
    ["any setting in a kafkaJS block", "keeps", current, withConfluent({ kafkaJS: { idempotent: true } })],
    ["after LegacyPartitioner, Platformatic's default", "moves", legacy, withPlatformatic()],
    ["after LegacyPartitioner, compatibilityPartitioner", "moves", legacy, compatible],
    ["after LegacyPartitioner, Confluent's default", "moves", legacy, withConfluent()],
    ["after LegacyPartitioner, murmur2_random", "moves", legacy, withConfluent({ partitioner: "murmur2_random" })]
  ])("%s %s the keys", async ([, expected, before, after, topic = "three"], { broker }) => {
    await before(broker, topic, KEYED)
    await after(broker, topic, KEYED)
    const records = await broker.topic(topic).waitForRecords(2 * KEYED.length)
    const places = new Set(records.map(({ key, partition }) => `${key} ${partition}`))
    expect(places.size === KEYED.length ? "keeps" : "moves").toBe(expected)
  })

  test("compatibilityPartitioner sends all records without a key to partition 0", async ({ broker }) => {
    await compatible(broker, "three", values("a", "b", "c"))
    await expect(broker.topic("three")).toHaveRecords([{ partition: 0 }, { partition: 0 }, { partition: 0 }])
  })

  test.for<[string, number, Send]>([
    ["KafkaJS", -1, current],
    ["Confluent", -1, withConfluent()],
    ["Platformatic", 1, withPlatformatic()],
    ["Platformatic with acks: -1 in its constructor", 1, withPlatformatic({ acks: -1 })],
    ["Platformatic with acks: -1 in send()", -1, withPlatformatic({}, { acks: -1 })],
    ["Platformatic with idempotent: true", -1, withPlatformatic({ idempotent: true })]
  ])("%s sends acks=%i", async ([, acks, send], { broker }) => {
    await send(broker, "orders", values("a"))
    expect(await broker.waitForRequest({ api: "Produce" })).toMatchObject({ request: { acks } })
  })
})

/** Writes "a" and "b", and commits offset 1 for the group if it is to exist already. */
async function prepare(broker: Broker, group: "new" | "existing"): Promise<void> {
  await broker.produce("orders", values("a"))
  if (group === "existing") {
    await broker.adminClient.resetGroup({ group: "billing", topics: [{ topic: "orders" }], to: "latest" })
  }
  await broker.produce("orders", values("b"))
}

describe("Platformatic's consumer", () => {
  const FROM_COMMIT = { mode: "committed", fallbackMode: "earliest" }

  async function consume({ brokers }: Broker, options: object) {
    const { consumer: timers } = clientSettings.platformatic
    const consumer = new Consumer({ ...timers, clientId: "new", bootstrapBrokers: brokers, groupId: "billing" })
    const stream = await consumer.consume({ ...options, topics: ["orders"] })
    onTestFinished(async () => {
      stream.destroy()
      await consumer.close(true)
    })
    const messages = stream[Symbol.asyncIterator]()
    return { consumer, next: async () => (await messages.next()).value! }
  }

  test.for<["new" | "existing", object, string]>([
    ["existing", {}, "c"],
    ["existing", { mode: "earliest" }, "a"],
    ["existing", { mode: "committed" }, "b"],
    ["new", { mode: "committed" }, "c"],
    ["new", FROM_COMMIT, "a"]
  ])("starts a group that is %s, with %j, at %s", async ([group, options, expected], { broker }) => {
    await prepare(broker, group)
    const first = (await consume(broker, { ...options, autocommit: false })).next()
    await broker.waitForRequest({ api: "Fetch", clientId: "new", idle: expected === "c" })
    await broker.produce("orders", values("c"))
    expect(String((await first).value)).toBe(expected)
  })

  test("commits records that the application has not read", async ({ broker }) => {
    await prepare(broker, "new")
    const { next } = await consume(broker, FROM_COMMIT)
    expect(String((await next()).value)).toBe("a")
    await expect(broker.group("billing")).toBeCaughtUp()
  })

  test("adds 1 to the offset in message.commit(), but not in consumer.commit()", async ({ broker }) => {
    await prepare(broker, "new")
    const { consumer, next } = await consume(broker, { ...FROM_COMMIT, autocommit: false })
    const { topic, partition, offset, leaderEpoch, commit } = await next()
    await consumer.commit({ offsets: [{ topic, partition, offset, leaderEpoch }] })
    expect(await broker.group("billing").lag()).toBe(2)
    await commit()
    expect(await broker.group("billing").lag()).toBe(1)
  })

  test("delivers and commits records of a partition that it has lost", async ({ broker }) => {
    await prepare(broker, "new")
    const partitionAssigner = (memberId: string, members: Map<string, unknown>) => {
      const owner = [...members.keys()].find((other) => other !== memberId) ?? memberId
      return [{ memberId: owner, assignments: new Map([["orders", { topic: "orders", partitions: [0] }]]) }]
    }
    const first = await consume(broker, { ...FROM_COMMIT, autocommit: false, partitionAssigner })
    await first.next()
    await Promise.all([once(first.consumer, "consumer:group:join"), consume(broker, { autocommit: false })])
    expect(first.consumer.assignments).toEqual([])

    await (await first.next()).commit()
    expect(await broker.group("billing").lag()).toBe(0)
  })
})

describe("Confluent's consumer", () => {
  async function consume(broker: Broker, config: object, eachMessage: Confluent.EachMessageHandler) {
    const kafka = new Confluent.Kafka({ "bootstrap.servers": broker.bootstrap, "client.id": "new", log_level: 0 })
    const consumer = kafka.consumer({ ...clientSettings.confluent.consumer, ...config, "group.id": "billing" })
    onTestFinished(() => consumer.disconnect())
    await consumer.connect()
    await consumer.subscribe({ topic: "orders" })
    await consumer.run({ eachMessage })
    return consumer
  }

  test.for<["new" | "existing", object, string]>([
    ["existing", {}, "b"],
    ["new", {}, "c"],
    ["new", { "auto.offset.reset": "earliest" }, "a"]
  ])("starts a group that is %s, with %j, at %s", async ([group, config, expected], { broker }) => {
    await prepare(broker, group)
    const first = Promise.withResolvers<string>()
    await consume(broker, config, async ({ message }) => first.resolve(String(message.value)))
    await broker.waitForRequest({ api: "Fetch", clientId: "new", idle: expected === "c" })
    await broker.produce("orders", values("c"))
    expect(await first.promise).toBe(expected)
  })

  test("commits only the records whose handler has finished", async ({ broker }) => {
    await prepare(broker, "new")
    const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    await consume(broker, { "auto.offset.reset": "earliest" }, async ({ message }) => {
      if (message.offset === "0") return
      reached.resolve()
      await released.promise
    })
    onTestFinished(() => released.resolve())
    await reached.promise
    await broker.waitForRequest({ api: "OffsetCommit", offset: 1 })
    expect(await broker.group("billing").lag()).toBe(1)
  })

  test("resolves commitOffsets() before the broker responds, and adds nothing to the offset", async ({ broker }) => {
    await prepare(broker, "new")
    const consumer = await consume(broker, { "enable.auto.commit": false }, async () => {})
    await broker.group("billing").waitUntilReady()
    using commit = broker.faults.on("OffsetCommit", { offset: 1 }).hold()
    await consumer.commitOffsets([{ topic: "orders", partition: 0, offset: "1" }])
    await commit.waitUntilHeld()
    commit.open()
    expect(await consumer.committed()).toMatchObject([{ offset: "1" }])
  })
})
