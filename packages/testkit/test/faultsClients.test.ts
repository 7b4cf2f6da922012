/** How unmodified clients behave under faults. */
import { Consumer, Producer, stringSerializers } from "@platformatic/kafka"
import { CompressionTypes, Kafka, logLevel, Partitioners } from "kafkajs"
import { describe, expect, onTestFinished, test } from "vitest"
import { rejectionOf } from "../../../test/support/Reasons.ts"
import { type BrokerOptions, clientSettings, type Kit, startBroker, startCluster } from "../src/index.ts"

async function start(options: BrokerOptions = {}) {
  const broker = await startBroker({ topics: ["orders"], ...options })
  onTestFinished(broker.close)
  return broker
}

const kafkaOf = ({ brokers }: Kit, options = {}) =>
  new Kafka({ ...clientSettings.kafkajs.client, clientId: "app", brokers, logLevel: logLevel.NOTHING, ...options })

const createPartitioner = Partitioners.DefaultPartitioner
const valuesIn = async ({ topic }: Kit) => (await topic("orders").records()).map(({ value }) => value)

/** Each returns a function that sends one record. */
const PRODUCERS = {
  kafkajs: async (kit: Kit, idempotent: boolean) => {
    const producer = kafkaOf(kit).producer({ createPartitioner, idempotent })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    return (value: string) => producer.send({ topic: "orders", messages: [{ value }] })
  },
  platformatic: async ({ brokers }: Kit, idempotent: boolean) => {
    const options = { clientId: "app", bootstrapBrokers: brokers, serializers: stringSerializers, idempotent }
    const producer = new Producer({ ...clientSettings.platformatic.producer, ...options })
    onTestFinished(() => producer.close())
    return (value: string) => producer.send({ messages: [{ topic: "orders", value }] })
  }
}

describe.each(["kafkajs", "platformatic"] as const)("a %s producer", (client) => {
  test("retries a retriable error, and reports another", async () => {
    const broker = await start()
    const send = await PRODUCERS[client](broker, false)
    const fault = broker.faults.on("Produce", { topic: "orders" }).times(2).error("NOT_LEADER_OR_FOLLOWER")
    await send("a")
    expect(fault.hits).toBe(2)
    broker.faults.on("Produce").error("MESSAGE_TOO_LARGE")
    expect(await rejectionOf(send("b"))).toContain("MESSAGE_TOO_LARGE")
    expect(await valuesIn(broker)).toEqual(["a"])
  })

  test.each([
    { idempotent: false, stored: ["a", "a"], sequences: [expect.any(Number), expect.any(Number)] },
    { idempotent: true, stored: ["a"], sequences: [0, 0] }
  ])(
    "stores $stored after a lost response if idempotence is $idempotent",
    async ({ idempotent, stored, sequences }) => {
      const broker = await start()
      const send = await PRODUCERS[client](broker, idempotent)
      broker.faults.on("Produce").times(1).after().disconnect()
      await send("a")
      expect(await valuesIn(broker)).toEqual(stored)
      const sent = broker.requests({ api: "Produce", topic: "orders" })
      expect(sent.map(({ outcome }) => outcome)).toEqual(["disconnected", "answered"])
      expect(sent.map(({ batches }) => batches[0]!.baseSequence)).toEqual(sequences)
      expect(sent[0]!.batches[0]!.producerId >= 0).toBe(idempotent)
    }
  )
})

test("with SASL, the log shows compressed records and transactions, and nothing of the login", async () => {
  const broker = await start({ users: { alice: "hunter2-secret" } })
  const sasl = { mechanism: "plain", username: "alice", password: "hunter2-secret" }
  const producer = kafkaOf(broker, { sasl }).producer({ createPartitioner, transactionalId: "payments" })
  const fault = broker.faults.on("*", { transactionalId: "payments" }).times(2).error("COORDINATOR_NOT_AVAILABLE")
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  const transaction = await producer.transaction()
  const messages = [{ key: "k", value: "v", headers: { trace: "1" } }]
  await transaction.send({ topic: "orders", compression: CompressionTypes.GZIP, messages })
  await transaction.commit()
  expect(await valuesIn(broker)).toEqual(["v"])
  expect(fault.hits).toBe(2)
  expect(broker.requests({ api: "Produce" })).toMatchObject([
    {
      transactionalId: "payments",
      request: { acks: -1 },
      batches: [{ transactional: true, compression: "gzip", records: messages }]
    }
  ])
  expect(broker.requests().filter(({ api, clientId }) => api.startsWith("Sasl") || clientId !== "app")).toEqual([])
})

async function runKafkaJs(kit: Kit) {
  const consumer = kafkaOf(kit).consumer({ ...clientSettings.kafkajs.consumer, groupId: "billing" })
  const seen: Array<string> = []
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
  onTestFinished(() => consumer.disconnect())
  await kit.group("billing").waitUntilReady()
  return seen
}

describe("a kafkajs consumer", () => {
  test("has processed a record but not committed it while its OffsetCommit is held", async () => {
    const broker = await start()
    const seen = await runKafkaJs(broker)
    broker.faults.on("Fetch", { topic: "orders" }).times(1).error("NOT_LEADER_OR_FOLLOWER")
    const gate = broker.faults.on("OffsetCommit", { group: "billing" }).hold()
    await broker.produce("orders", { value: "a" })
    expect((await gate.waitUntilHeld()).partitions).toEqual([{ topic: "orders", partition: 0, offset: 1 }])
    expect([seen, await broker.group("billing").lag()]).toEqual([["a"], 1])
    gate.open()
    await broker.group("billing").waitUntilCaughtUp()
    broker.faults.verify()
  })

  test("that is evicted at its commit rejoins and processes the record again", async () => {
    const broker = await start()
    const seen = await runKafkaJs(broker)
    const fault = broker.faults.on("OffsetCommit").times(1).evict()
    await broker.produce("orders", { value: "a" })
    await broker.waitForRequest({ api: "OffsetCommit", where: ({ errors }) => errors.length === 0 })
    expect([fault.hits, seen]).toEqual([1, ["a", "a"]])
    expect(broker.requests({ api: "OffsetCommit" })[0]!.errors).toEqual(["UNKNOWN_MEMBER_ID"])
  })

  test("rejoins after evict(), which names the members if none fits", async () => {
    const broker = await start()
    const { evict, waitUntilReady, describe } = broker.group("billing")
    await expect(evict()).rejects.toThrow(/billing.* no members/)
    await runKafkaJs(broker)
    await expect(evict("ap")).rejects.toThrow('Did you mean "app"?')
    const [evicted] = await evict("app")
    await broker.waitForRequest({ api: "Heartbeat", error: "UNKNOWN_MEMBER_ID" })
    await waitUntilReady({ members: 1 })
    expect((await describe()).members[0]!.memberId).not.toBe(evicted)
  })
})

test.each([
  { groupProtocol: "classic", api: "Heartbeat", groupInstanceId: "static-1" },
  { groupProtocol: "consumer", api: "ConsumerGroupHeartbeat" },
  { groupProtocol: "consumer", api: "ConsumerGroupHeartbeat", groupInstanceId: "static-1" }
] as const)(
  "an evicted platformatic member learns of it: $groupProtocol $groupInstanceId",
  async ({ api, ...options }) => {
    const broker = await start()
    const timers =
      options.groupProtocol === "classic" ? clientSettings.platformatic.consumer : clientSettings.platformatic.client
    const consumer = new Consumer({
      ...timers,
      ...options,
      clientId: "app",
      groupId: "billing",
      bootstrapBrokers: broker.brokers
    })
    const stream = await consumer.consume({ topics: ["orders"], mode: "earliest" })
    onTestFinished(() => consumer.close(true))
    stream.resume()
    const group = broker.group("billing")
    await group.waitUntilReady()
    expect(await group.evict("groupInstanceId" in options ? options.groupInstanceId : undefined)).toHaveLength(1)
    await broker.waitForRequest({ api, error: "UNKNOWN_MEMBER_ID" })
    // Under the consumer protocol, this client rejoins only after FENCED_MEMBER_EPOCH.
    if (options.groupProtocol === "classic") await group.waitUntilReady({ members: 1 })
    else expect(await group.describe()).toMatchObject({ protocol: "consumer", state: "Empty", members: [] })
  }
)

test("in a cluster, a fault strikes on one node, and eviction finds the coordinator", async () => {
  const cluster = await startCluster({ nodes: 3, topics: ["orders"] })
  onTestFinished(cluster.close)
  const leader = cluster.leaderOf("orders", 0)!
  const elsewhere = cluster.faults.on("Produce", { node: (leader % 3) + 1 }).disconnect()
  const here = cluster.faults.on("Produce", { node: leader }).times(1).error("NOT_ENOUGH_REPLICAS")
  await (await PRODUCERS.kafkajs(cluster, false))("a")
  expect([here.hits, elsewhere.hits]).toEqual([1, 0])
  await runKafkaJs(cluster)
  await cluster.group("billing").evict()
  await cluster.waitForRequest({ group: "billing", error: "UNKNOWN_MEMBER_ID" })
  await cluster.group("billing").waitUntilReady()
})
