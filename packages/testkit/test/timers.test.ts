/** Waits and timers. Where a test is about not waiting, the client asks for an hour, so that a wait would hang it. */
import { once } from "node:events"
import { connect } from "node:net"
import { Admin, Consumer, Producer } from "@platformatic/kafka"
import { type ConsumerConfig, Kafka, logLevel, Partitioners } from "kafkajs"
import { describe, expect, test } from "vitest"
import { waitMsOf } from "../src/harness/FetchWait.ts"
import { type Broker, clientSettings, startBroker, startCluster } from "../src/index.ts"

const HOUR_MS = 3_600_000

async function consume({ brokers }: Pick<Broker, "brokers">, config: Partial<ConsumerConfig> = {}) {
  const consumer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).consumer({ groupId: "billing", ...config })
  const fetchesMs: Array<number> = []
  let onFetch = (): void => {}
  consumer.on(consumer.events.FETCH, ({ payload }) => {
    fetchesMs.push(payload.duration)
    onFetch()
  })
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async () => {} })
  return {
    /** Resolves with the durations of the first `count` fetches. */
    fetches: (count: number) =>
      new Promise<Array<number>>((resolve) => {
        onFetch = () => fetchesMs.length >= count && resolve(fetchesMs.slice(0, count))
        onFetch()
      }),
    [Symbol.asyncDispose]: () => consumer.disconnect()
  }
}

test("close() leaves no handle open, although a client is connected and a wait is pending", async () => {
  const handles = () => process.getActiveResourcesInfo().filter((name) => /^TCP|Timeout/.test(name))
  const before = handles()
  const broker = await startBroker({ topics: ["orders"], adminPort: 0 })
  // This client never closes its half of the connection.
  const socket = connect({ host: broker.host, port: broker.port, allowHalfOpen: true }).resume()
  await once(socket, "connect")
  const waiting = expect(broker.topic("orders").waitForRecords(1, { timeout: HOUR_MS })).rejects.toThrow("closed")
  await broker.adminClient.createTopic({ topic: "payments" })
  await Promise.all([broker.close(), waiting, once(socket, "end")])
  await once(socket.destroy(), "close")
  for (let turns = 0; turns < 2; turns++) await new Promise(setImmediate)
  // The runner's own timers may have ended meanwhile.
  expect(handles().length).toBeLessThanOrEqual(before.length)
})

describe.concurrent("the wait of an empty Fetch", () => {
  test.for([
    { idleMs: 0, asked: 5_000, max: 100, expected: 2 },
    { idleMs: 200, asked: 5_000, max: 100, expected: 50 },
    { idleMs: 9_000, asked: 5_000, max: 100, expected: 100 },
    { idleMs: 9_000, asked: 5_000, max: 500, expected: 500 },
    { idleMs: 9_000, asked: 30, max: 100, expected: 30 },
    { idleMs: 0, asked: 0, max: 100, expected: 0 }
  ])("is $expected ms after $idleMs ms, if the client asks for $asked ms", ({ idleMs, asked, max, expected }) => {
    expect(waitMsOf({ minBytes: 1, maxWaitMs: asked }, idleMs, max)).toBe(expected)
  })

  test("lets KafkaJS disconnect, and grows so that an idle consumer does not spin", async () => {
    await using broker = await startBroker({ topics: ["orders"] })
    await using consumer = await consume(broker, { maxWaitTimeInMs: HOUR_MS })
    // A slow host only makes these longer.
    expect((await consumer.fetches(24)).at(-1)).toBeGreaterThan(50)
  })

  test("also ends in a cluster", async () => {
    // With a partition on every node, KafkaJS does not sleep for `maxWaitTimeInMs` by itself.
    await using cluster = await startCluster({ topics: [{ name: "orders", partitions: 3 }] })
    await using consumer = await consume(cluster, { maxWaitTimeInMs: HOUR_MS })
    expect(await consumer.fetches(6)).toHaveLength(6)
  })

  test("also ends after a restart, and for an authenticated client", async () => {
    await using broker = await startBroker({ topics: ["orders"], users: { alice: "secret" } })
    await broker.restart()
    const sasl = { mechanism: "PLAIN", username: "alice", password: "secret" } as const
    const options = {
      clientId: "a",
      bootstrapBrokers: broker.brokers,
      sasl,
      maxWaitTime: HOUR_MS,
      timeout: 2 * HOUR_MS
    }
    const consumer = new Consumer({ ...options, groupId: "billing" })
    const stream = await consumer.consume({ topics: ["orders"], mode: "earliest", maxFetches: 2 })
    expect(await stream.toArray()).toEqual([])
    await consumer.close()
  })

  test('is the client\'s own with fetchWait: "client"', async () => {
    await using broker = await startBroker({ topics: ["orders"], fetchWait: "client" })
    await using consumer = await consume(broker, { maxWaitTimeInMs: 200 })
    expect((await consumer.fetches(1))[0]).toBeGreaterThan(190)
  })

  test("is the client's own if it has asked for more bytes than there are", async () => {
    await using broker = await startBroker({ topics: ["orders"] })
    await broker.produce("orders", { value: "book" })
    await using consumer = await consume(broker, { maxWaitTimeInMs: 200, minBytes: 1_000 })
    expect((await consumer.fetches(1))[0]).toBeGreaterThan(190)
  })
})

describe("the test broker's defaults", () => {
  const configsOf = async ({ adminClient }: Broker) =>
    Object.fromEntries((await adminClient.configs({ kind: "broker", name: "1" })).map((c) => [c.name, c.value]))

  test("give way to the user's configs, and to the user's lower bounds", async () => {
    const config = { "group.min.session.timeout.ms": 6_000, "group.consumer.min.heartbeat.interval.ms": 1_000 }
    await using broker = await startBroker({ config })
    expect(await configsOf(broker)).toMatchObject({
      "group.min.session.timeout.ms": "6000",
      "group.consumer.heartbeat.interval.ms": "5000",
      "group.consumer.assignment.interval.ms": "0"
    })
  })

  test("accept a timestamp from a faked date, but not one in microseconds", async () => {
    await using broker = await startBroker({ topics: ["orders"] })
    await broker.produce("orders", { value: "book", timestamp: Date.now() + 10 * 365 * 24 * HOUR_MS })
    await expect(broker.produce("orders", { value: "book", timestamp: Date.now() * 1_000 })).rejects.toThrow(
      /timestamp/i
    )
  })
})

describe("clientSettings", () => {
  test("KafkaJS accepts them", async () => {
    await using broker = await startBroker({ topics: ["orders"] })
    const { client, producer: producing, consumer: consuming } = clientSettings.kafkajs
    const kafka = new Kafka({ ...client, brokers: broker.brokers, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ ...producing, createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await producer.send({ topic: "orders", messages: [{ value: "book" }] })
    await producer.disconnect()
    await using _consumer = await consume(broker, consuming)
    const { request } = await broker.waitForRequest({ api: "JoinGroup" })
    expect(request.sessionTimeoutMs).toBe(consuming.sessionTimeout)
    await broker.waitForRequest({ api: "OffsetCommit" })
  })

  test("@platformatic/kafka accepts them with both group protocols", async () => {
    await using broker = await startBroker()
    const { client, producer: producing, consumer: consuming } = clientSettings.platformatic
    const base = { clientId: "shop", bootstrapBrokers: broker.brokers, strict: true }
    const admin = new Admin({ ...client, ...base })
    await admin.createTopics({ topics: ["orders"] })
    const producer = new Producer({ ...producing, ...base })
    await producer.send({ messages: [{ topic: "orders", value: Buffer.from("book") }] })
    for (const consumer of [
      new Consumer({ ...consuming, ...base, groupId: "classic" }),
      new Consumer({ ...client, ...base, groupId: "modern", groupProtocol: "consumer" })
    ]) {
      const [message] = await once(await consumer.consume({ topics: ["orders"], mode: "earliest" }), "data")
      expect(String(message.value)).toBe("book")
      await consumer.close(true)
    }
    await Promise.all([admin.close(), producer.close()])
    const { response } = await broker.waitForRequest({ api: "ConsumerGroupHeartbeat" })
    expect(response?.heartbeatIntervalMs).toBe(50)
  })
})
