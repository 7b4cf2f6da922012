import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { inspect } from "node:util"
import { CompressionTypes, Kafka, logLevel, Partitioners } from "kafkajs"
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

async function connectedProducer(transactionalId?: string) {
  const producer = kafka.producer({
    createPartitioner: Partitioners.DefaultPartitioner,
    ...(transactionalId === undefined ? {} : { transactionalId })
  })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  return producer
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
    const wide = { name: "wide", partitions: 5, config: { "retention.ms": 86_400_000, "cleanup.policy": "delete" } }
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

describe("produce", () => {
  test("writes text, bytes, JSON, tombstones, headers and timestamps", async () => {
    const bytes = new Uint8Array([0, 255, 1])
    const headers = { one: "1", many: ["a", null], raw: bytes }
    const placed = await broker.produce("kinds", [
      { key: "alice", value: "böök", timestamp: new Date(5_000) },
      { key: bytes, value: Buffer.from(bytes), headers },
      { key: 7, value: { id: 1 } },
      { key: "", value: null, timestamp: 0 }
    ])
    expect(placed).toEqual([0, 1, 2, 3].map((offset) => ({ partition: 0, offset })))
    const [text, binary, json, tombstone] = await broker.topic("kinds").records()
    const whole = {
      topic: "kinds",
      partition: 0,
      offset: 0,
      timestamp: 5_000,
      key: "alice",
      value: "böök",
      headers: {}
    }
    expect(text).toStrictEqual(whole)
    expect(inspect(text)).toBe(inspect(whole))
    expect(binary).toMatchObject({ keyBytes: bytes, valueBytes: bytes, headers: { one: "1", many: ["a", null] } })
    expect(binary?.headerBytes.at(-1)).toEqual({ key: "raw", value: bytes })
    expect([json?.key, json?.json()]).toEqual(["7", { id: 1 }])
    expect(tombstone).toMatchObject({ key: "", value: null, timestamp: 0 })
    expect(text?.json).toThrow("The value at offset 0 of kinds-0 is not JSON.")
  })

  test("picks the partition that kafkajs picks", async () => {
    const messages = ["", "é", ...Array.from({ length: 30 }, (_, n) => `key-${n}`)].map((key) => ({ key, value: "x" }))
    await broker.produce("wide", messages)
    await (await connectedProducer()).send({ topic: "wide", messages })
    const byKey = Map.groupBy(await broker.topic("wide").records(), ({ key }) => key)
    expect(byKey.size).toBe(messages.length)
    for (const [ours, theirs] of byKey.values()) expect(ours?.partition).toBe(theirs?.partition)
  })

  test("keeps the order of 10,000 records, and of calls that are not awaited", async () => {
    const values = Array.from({ length: 10_000 }, (_, n) => `${n}`.padEnd(100))
    const many = values.map((value) => ({ value }))
    const [placed] = await Promise.all([broker.produce("many", many), broker.produce("many", { value: "last" })])
    expect(placed.every(({ offset }, index) => offset === index)).toBe(true)
    expect(valuesOf(await broker.topic("many").records())).toEqual([...values, "last"])
  })

  test("spreads records without a key, and reads by partition and offset", async () => {
    const { produce, topic } = await start({ partitions: 2, users: { alice: "secret" } })
    for (const value of ["a", "b", "c"]) await produce("orders", { value })
    expect(valuesOf(await topic("orders").records())).toEqual(["a", "c", "b"])
    expect(valuesOf(await topic("orders").records({ partition: 1 }))).toEqual(["b"])
  })

  test("follows auto.create.topics.enable and max.message.bytes", async () => {
    const topics = [{ name: "orders", config: { "max.message.bytes": 200 } }]
    const { produce } = await start({ topics, config: { "auto.create.topics.enable": false } })
    await expect(produce("order", { value: "x" })).rejects.toThrow(/Did you mean "orders"\? .*auto.create/)
    await expect(produce("orders", { value: "x".repeat(300) })).rejects.toThrow("MESSAGE_TOO_LARGE")
    const placed = await produce("orders", Array(9).fill({ value: "x".repeat(50) }))
    expect(placed.map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8])
  })

  test.each<[unknown, string]>([
    [{ vaule: "x" }, 'record has no field "vaule". Did you mean "value"?'],
    [[{ value: "x" }, { key: "k" }], "records[1].value is required."],
    [{ value: new Map() }, "record.value must be text, a Uint8Array, null or a JSON value"],
    [{ value: { id: 1n } }, "cannot be written as JSON"],
    [{ value: "x", headers: { n: 1 } }, 'record.headers["n"] must be text'],
    [[{ value: "x" }, { value: "x", partition: 1 }], 'Topic "orders" has no partition 1.']
  ])("rejects wrong record %#, and writes nothing", async (records, message) => {
    await expect(broker.produce("orders", records as never)).rejects.toThrow(message)
    expect(await broker.topic("orders").records()).toEqual([])
  })
})

describe("topic", () => {
  test("hides open and aborted transactions and their markers", async () => {
    const producer = await connectedProducer("payments")
    const { records, waitForRecords } = broker.topic("payments")
    const begin = async (value: string) => {
      const transaction = await producer.transaction()
      await transaction.send({ topic: "payments", messages: [{ value }], compression: CompressionTypes.GZIP })
      return transaction
    }
    await (await begin("aborted")).abort()
    await (await begin("committed")).commit()
    expect(valuesOf(await records())).toEqual(["committed"])
    const open = await begin("open")
    expect(valuesOf(await records({ isolation: "read_uncommitted" }))).toEqual(["aborted", "committed", "open"])
    await expect(waitForRecords(2, { timeout: 200 })).rejects.toThrow("Found 1 record. An open transaction")
    const waiting = waitForRecords(2)
    await open.commit()
    expect(valuesOf(await waiting)).toEqual(["committed", "open"])
  })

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

  test("reads a compacted log", async () => {
    const config = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1h", "delete.retention.ms": "1h" }
    const { produce, topic, clock } = await start({ topics: [{ name: "users", config }] })
    await produce(
      "users",
      ["a", "b", "a"].map((key, n) => ({ key, value: n }))
    )
    await produce("users", { key: "b", value: null })
    await clock.advance("1 day")
    expect(await topic("users").records()).toMatchObject([{ offset: 2, key: "a", value: "2" }])
  })

  test("times out after waitTimeout, and waits across a restart", async () => {
    const { produce, topic, restart } = await start({ topics: ["orders"], waitTimeout: 10 })
    await expect(topic("orders").waitForRecords()).rejects.toThrow("Timed out after 10 ms")
    const waiting = topic("orders").waitForRecords(1, { timeout: "7 weeks" })
    await restart({ crash: true })
    await produce("orders", { value: "a" })
    expect(valuesOf(await waiting)).toEqual(["a"])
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

  test("waits for a topic and for matching records that no client response announces", async () => {
    const { topic, produce } = await start()
    const seen: Array<string | null> = []
    const first = Promise.withResolvers<void>()
    const waiting = topic("later").waitForRecords(1, {
      where: ({ value }) => {
        seen.push(value)
        first.resolve()
        return value === "b"
      }
    })
    await expect(topic("later").records()).rejects.toThrow('Topic "later" does not exist.')
    await produce("later", { value: "a" })
    await first.promise
    await produce("later", { value: "b" })
    expect(await waiting).toMatchObject([{ offset: 1 }])
    expect(seen).toEqual(["a", "b"])
  })

  test("rejects with the error of a predicate, and rejects wrong options", async () => {
    await broker.produce("poison", { value: "not JSON" })
    const { waitForRecords } = broker.topic("poison")
    await expect(waitForRecords(1, { where: (record) => record.json() })).rejects.toThrow("is not JSON")
    await expect(waitForRecords(1, { timeout: "2 secnds" as never })).rejects.toThrow('Did you mean "2 seconds"?')
    await expect(waitForRecords({ count: 1 } as never)).rejects.toThrow("count must be an integer")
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
