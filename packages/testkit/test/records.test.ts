import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest"
import { type Broker, type BrokerOptions, clientSettings, startBroker, startCluster } from "../src/index.ts"

let broker: Broker
let kafka: Kafka

beforeAll(async () => {
  broker = await startBroker({ topics: ["orders", { name: "wide", partitions: 5, config: { "retention.ms": "1d" } }] })
  kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10 } })
})
afterAll(() => broker.close())

async function start(options: BrokerOptions = {}): Promise<Broker> {
  const own = await startBroker(options)
  onTestFinished(own.close)
  return own
}

const valuesOf = (records: ReadonlyArray<{ readonly value: string | null }>) => records.map(({ value }) => value)

describe("topics", () => {
  test("are created with their settings, and again after a reset", async () => {
    const topics = [{ name: "orders", partitions: 2, config: { "retention.ms": "1h" } }]
    const { produce, topic, reset, adminClient } = await start({ topics })
    await produce("orders", { value: "a" })
    await reset()
    expect(await produce("orders", { value: "b" })).toEqual([{ partition: 0, offset: 0 }])
    expect(await topic("orders").offsets()).toMatchObject([{ end: 1 }, { end: 0 }])
    expect(await adminClient.topic({ topic: "orders" })).toMatchObject({ configs: { "retention.ms": "3600000" } })
  })

  test("may exist already, unless they conflict", async () => {
    const config = { "retention.ms": 86_400_000, "cleanup.policy": "delete", preallocate: "False" }
    const wide = { name: "wide", partitions: 5, config }
    const from = await broker.snapshot()
    expect(await (await start({ from, topics: ["orders", wide] })).topic("wide").offsets()).toHaveLength(5)
    await expect(startBroker({ from, topics: [{ ...wide, partitions: 2 }] })).rejects.toThrow(
      'Topic "wide" already exists with partitions = 5, but the topics option asks for 2.'
    )
    await expect(startBroker({ from, topics: [{ ...wide, config: { "retention.ms": 1 } }] })).rejects.toThrow(
      "retention.ms = 86400000"
    )
  })

  test("that cannot be created fail the start, and free the port", async () => {
    const { port, close } = await startBroker()
    await close()
    await expect(startBroker({ port, topics: ["no spaces"] })).rejects.toThrow("INVALID_TOPIC_EXCEPTION")
    await expect(startBroker({ port, topics: [{ name: "a", config: { "retention.mss": 1 } }] })).rejects.toThrow(
      "retention.mss"
    )
    await expect(startBroker({ topics: [{ name: "a", partition: 1 } as never] })).rejects.toThrow(
      'topics[0] has no field "partition". Did you mean "partitions"?'
    )
  })
})

describe("topic", () => {
  test("reads every codec", { tags: ["kcat"] }, async () => {
    const values = ["gzip", "snappy", "lz4", "zstd"].map((codec) => codec.padEnd(500))
    for (const value of values) {
      const args = ["-b", broker.bootstrap, "-P", "-t", "codecs", "-z", value.trim()]
      const child = spawn("kcat", args, { stdio: ["pipe", "ignore", "inherit"] })
      child.stdin.end(value)
      await once(child, "exit")
    }
    expect(valuesOf(await broker.topic("codecs").records())).toEqual(values)
  })

  test("starts at the log start offset", async () => {
    await broker.produce("truncated", [{ value: "a" }, { value: "b" }, { value: "c" }])
    const admin = kafka.admin()
    onTestFinished(() => admin.disconnect())
    await admin.connect()
    await admin.fetchTopicOffsets("truncated")
    await admin.deleteTopicRecords({ topic: "truncated", partitions: [{ partition: 0, offset: "2" }] })
    expect(await broker.topic("truncated").records()).toMatchObject([{ offset: 2, value: "c" }])
    expect(await broker.topic("truncated").offsets()).toEqual([{ partition: 0, start: 2, end: 3 }])
  })

  test("rejects pending waits and later calls at close, with the caller's stack", async () => {
    const { topic, produce, close } = await start()
    const waiting = topic("orders")
      .waitForRecords(1)
      .catch((error: Error) => error)
    await close()
    expect(await waiting).toMatchObject({
      message: expect.stringContaining('closed while waiting for 1 record in topic "orders"'),
      stack: expect.stringMatching(/^.*\n +at .*records\.test\.ts/)
    })
    await expect(produce("orders", { value: "x" })).rejects.toThrow("The broker is closed.")
  })
})

test("a cluster replicates the topics, and the calls outlast a failover", { timeout: 60_000 }, async () => {
  await using cluster = await startCluster({ topics: ["orders"], waitTimeout: "20 seconds" })
  const { produce, topic, leaderOf, kill, adminClient } = cluster
  expect((await adminClient.topic({ topic: "orders" })).partitions[0]?.replicas).toHaveLength(3)
  const waiting = topic("orders").waitForRecords(2)
  await produce("orders", { value: "a" })
  const leader = leaderOf("orders", 0)
  await Promise.all([produce("orders", { value: "b" }), kill(leader)])
  expect(valuesOf(await waiting)).toEqual(["a", "b"])
  await Promise.all(cluster.nodes.filter(({ id }) => id !== leader).map(({ id }) => cluster.pause(id, { wait: false })))
  await expect(topic("orders").waitForRecords(3, { timeout: 0 })).rejects.toThrow("Nodes that are not serving: 1, 2, 3")
})

test("waitForRecords returns the records of a transaction whose commit was acknowledged", async () => {
  // The sync of a real disk keeps the markers pending for a moment.
  const dataDir = mkdtempSync(join(tmpdir(), "chronik-markers-"))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  await using durable = await startBroker({ dataDir })
  await durable.produce("orders", { value: "plain" })
  const kafka = new Kafka({ ...clientSettings.kafkajs.client, brokers: durable.brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: "shop", createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const counts: Array<number> = []
  for (let round = 0; round < 30; round++) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: "orders", messages: [{ value: "a" }] })
    await transaction.commit()
    counts.push((await durable.topic("orders").waitForRecords(1)).length)
  }
  await producer.disconnect()
  expect(counts).toEqual(counts.map((_, round) => round + 2))
})
