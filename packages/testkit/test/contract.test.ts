/** What a broker in this process and one behind `connectBroker` have in common. Every test runs against both. */
import { inspect } from "node:util"
import { CompressionTypes, Partitioners } from "kafkajs"
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest"
import {
  type Broker,
  type BrokerOptions,
  connectBroker,
  type Fault,
  type RemoteBroker,
  type RemoteFault,
  startBroker
} from "../src/index.ts"
import { matchers } from "../src/runners/Matchers.ts"
import { consumerOf, producerOf } from "./StateClients.ts"

expect.extend(matchers)

/** Long enough for any wait on a busy host. */
const PATIENT = { timeout: "1 minute" } as const
const OPTIONS: BrokerOptions = {
  topics: ["orders", { name: "payments" }, { name: "wide", partitions: 5 }],
  schemaRegistry: true,
  waitTimeout: "1 minute"
}

/** A remote broker's members return promises. A test that awaits every call can use a local broker in its place. */
const KINDS = {
  local: async (host: Broker) => host as unknown as RemoteBroker,
  remote: (host: Broker) => connectBroker(host.admin)
}

const hitsOf = async ({ hits }: Fault | RemoteFault): Promise<number> => (typeof hits === "number" ? hits : hits())
const valuesOf = (records: ReadonlyArray<{ readonly value: string | null }>) => records.map(({ value }) => value)
const startHost = (options: BrokerOptions) => startBroker({ adminPort: 0, remoteControl: true, ...options })

let host: Broker
let broker: RemoteBroker
let reach: (host: Broker) => Promise<RemoteBroker>

beforeAll(async () => {
  host = await startHost(OPTIONS)
})
afterAll(() => host.close())

/** Starts another broker of the current kind. */
async function start(options: BrokerOptions = {}): Promise<RemoteBroker> {
  const own = await startHost({ waitTimeout: "1 minute", ...options })
  onTestFinished(own.close)
  return reach(own)
}

const values = async () => valuesOf(await broker.topic("orders").records())

async function send(value: string): Promise<void> {
  await (await producerOf(broker)).send({ topic: "orders", messages: [{ value }] })
}

function produceTests(): void {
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
    await (await producerOf(broker, { createPartitioner: Partitioners.DefaultPartitioner })).send({
      topic: "wide",
      messages
    })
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
    [{ value: new Map() }, "record.value must be a JSON value, not an instance of Map"],
    [{ value: { id: 1n } }, "record.value.id must be a JSON value"],
    [[{ value: "x" }, { key: [Number.NaN], value: "x" }], "records[1].key[0] must be a JSON value, not NaN"],
    [{ value: "x", headers: { n: 1 } }, 'record.headers["n"] must be text'],
    [[{ value: "x" }, { value: "x", partition: 1 }], 'Topic "orders" has no partition 1.']
  ])("rejects wrong record %#, and writes nothing", async (records, message) => {
    await expect(broker.produce("orders", records as never)).rejects.toThrow(message)
    expect(await broker.topic("orders").records()).toEqual([])
  })

  test("writes nothing for an empty list", async () => {
    expect(await broker.produce("orders", [])).toEqual([])
  })

  test("says that the disk is full", async () => {
    await broker.faults.fillDisk()
    await expect(broker.produce("orders", { value: "a" })).rejects.toThrow("Produce before faults.fillDisk()")
  })

  test("encodes with a schema, or writes nothing", async () => {
    const order = { type: "record", name: "Order", fields: [{ name: "count", type: "int" }] }
    const encoded = { valueSchema: "orders-value" }
    const { id, version } = await broker.registerSchema("orders-value", order)
    expect(version).toBe(1)
    await broker.produce("orders", { value: { count: 1 } }, encoded)
    const invalid = [{ value: { count: 2 } }, { value: { count: "many" } }]
    await expect(broker.produce("orders", invalid, encoded)).rejects.toThrow(/value of record 2 .*count/)
    await expect(broker.registerSchema("orders-value", '"int"')).rejects.toThrow("incompatible")
    const records = await broker.topic("orders").records()
    expect(records.map(({ decodedValue }) => decodedValue)).toEqual([
      { schemaId: id, type: "AVRO", json: '{"count":1}' }
    ])
  })
}

function topicTests(): void {
  test("hides open and aborted transactions and their markers", async () => {
    const producer = await producerOf(broker, { transactionalId: "payments" })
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
    const waiting = topic("orders").waitForRecords(1, { timeout: "10 minutes" })
    await restart({ crash: true })
    await produce("orders", { value: "a" })
    expect(valuesOf(await waiting)).toEqual(["a"])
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

  test("rejects a timeout with the report and the caller's stack", async () => {
    await send("book")
    await expect(broker.topic("orders").waitForRecords(2, { timeout: 0 })).rejects.toMatchObject({
      name: "WaitTimeoutError",
      message: expect.stringContaining("Produce orders-0"),
      stack: expect.stringContaining("contract.test.ts")
    })
  })

  test("says how many records a predicate has rejected", async () => {
    await broker.produce("orders", [{ value: "a" }, { value: "b" }])
    const where = ({ value }: { readonly value: string | null }) => value === "b"
    expect(valuesOf(await broker.topic("orders").records({ where }))).toEqual(["b"])
    await expect(broker.topic("orders").waitForRecords(2, { where, timeout: 0 })).rejects.toMatchObject({
      name: "WaitTimeoutError",
      message: expect.stringMatching(/waiting for 2 records in topic "orders".* 1 that "where" rejected/)
    })
  })

  test("works with the matchers", async () => {
    await broker.produce("orders", [{ value: "a" }, { value: "b" }])
    const orders = broker.topic("orders")
    await expect(orders).toHaveRecords([{ value: "a" }, { value: "b" }])
    await expect(orders).toHaveRecordCount(1, { where: ({ value }) => value === "a" })
    await expect(orders).toContainRecord({ value: "b" })
    await expect(orders).not.toContainRecord({ value: "c" })
    await expect(expect(orders).toContainRecord({ value: "c" }, { timeout: 0 })).rejects.toThrow("has no such record")
  })
}

function faultTests(): void {
  test("injects an error, and shows it in the request log", async () => {
    const fault = await broker.faults.on("Produce", { topic: "orders" }).times(2).error("NOT_LEADER_OR_FOLLOWER")
    await expect(async () => broker.faults.verify()).rejects.toThrow("never struck")
    await send("book")
    expect(await hitsOf(fault)).toBe(2)
    await broker.faults.verify()
    const requests = await broker.requests({ api: "Produce" })
    expect(requests.map(({ errors }) => errors.join())).toEqual([
      "NOT_LEADER_OR_FOLLOWER",
      "NOT_LEADER_OR_FOLLOWER",
      ""
    ])
    expect(requests[2]).toMatchObject({ request: { acks: -1 }, batches: [{ records: [{ value: "book" }] }] })
  })

  test("holds a response at a gate", async () => {
    const gate = await broker.faults.on("Produce").after().hold()
    const sent = send("book")
    await gate.waitForHits(1, PATIENT)
    expect(await values()).toEqual(["book"])
    expect(await broker.requests({ api: "Produce" })).toMatchObject([{ outcome: "pending" }])
    await gate.open()
    await sent
  })

  test("fills and frees the disk", async () => {
    const full = await broker.faults.fillDisk()
    // The producer may run out of retries before the disk has space again.
    const sent = Promise.allSettled([send("book")])
    await full.waitForHits(1, PATIENT)
    await full.remove()
    await sent
    await send("pen")
    expect(await values()).toContain("pen")
  })

  test.each(["reset", "clear"])("keeps its hits after %s, and can still be removed", async (how) => {
    const fault = await broker.faults.on("Produce").delay(1)
    await send("book")
    await (how === "reset" ? broker.reset() : broker.faults.clear())
    expect(await hitsOf(fault)).toBe(1)
    await fault.waitForHits(1)
    await expect(fault.waitForHits(2)).rejects.toThrow("was removed")
    await fault.remove()
  })

  test("outlasts a restart, as the records do", async () => {
    const fault = await broker.faults.on("Produce").times(1).disconnect()
    await broker.produce("orders", { value: "a" })
    await broker.restart({ crash: true })
    await send("b")
    expect([await hitsOf(fault), await values()]).toEqual([1, ["a", "b"]])
  })
}

function groupTests(): void {
  test("waits for a group, evicts its member and drops its connections", async () => {
    const group = broker.group("billing")
    await consumerOf(broker)
    await group.waitUntilReady({ members: 1, ...PATIENT })
    await broker.produce("orders", { value: "book" })
    await group.waitUntilCaughtUp(PATIENT)
    await expect(group.waitUntilCaughtUp({ topic: "payments", timeout: 0 })).rejects.toThrow('topic "payments"')
    expect(await group.lag()).toBe(0)
    expect(await broker.requests({ api: "Fetch", idle: false })).toMatchObject([{ topics: ["orders"] }])
    expect(await group.evict()).toHaveLength(1)
    await broker.waitForRequest({ group: "billing", error: "UNKNOWN_MEMBER_ID" }, PATIENT)
    expect(await broker.faults.disconnectAll()).toBeGreaterThan(0)
  })

  test("is caught up only with the records of a produce() that was not awaited", async () => {
    const { seen } = await consumerOf(broker)
    await broker.group("billing").waitUntilReady()
    const writes = ["a", "b", "c"].map((value) => broker.produce("orders", { value }))
    await expect(broker.group("billing")).toBeCaughtUp()
    expect(seen).toEqual(["a", "b", "c"])
    await Promise.all(writes)
  })

  test("gets a record again", async () => {
    const { seen } = await consumerOf(broker)
    await broker.group("billing").waitUntilReady()
    const written = broker.produce("orders", [{ value: "book" }, { value: "lamp" }])
    expect(await broker.group("billing").redeliver()).toEqual([{ topic: "orders", partition: 0, offset: 1 }])
    expect(seen).toEqual(["book", "lamp", "lamp"])
    await expect(broker.group("billing").redeliver({ offset: 2 })).rejects.toThrow("no record with offset 2")
    await written
  })

  test("says that it does not exist", async () => {
    const group = broker.group("absent")
    await expect(group.lag()).rejects.toThrow('"absent"')
    await expect(group.deliveries()).rejects.toThrow('"absent"')
    await expect(group.evict()).rejects.toThrow('Group "absent" has no members to evict.')
    await expect(group.waitUntilReady({ timeout: 0 })).rejects.toThrow("No consumer has joined")
  })
}

const WRONG_CALLS: ReadonlyArray<readonly [message: string, run: () => unknown]> = [
  ['Did you mean "Produce"?', () => broker.faults.on("Prodcue" as never).hold()],
  ['Did you mean "NOT_CONTROLLER"?', () => broker.faults.on("Produce").error("NOT_CONTROLER" as never)],
  ["times must be", () => broker.faults.on("Produce").times(0).hold()],
  ['Did you mean "7 days"?', () => broker.clock.advance("7 dais" as never)],
  ['Did you mean "crash"?', () => broker.restart({ crsh: true } as never)],
  ["colour", () => broker.requests({ colour: "red" } as never)],
  ["members must be", () => broker.group("billing").waitUntilReady({ members: 0 })],
  ["partition must be", () => broker.topic("orders").records({ partition: -1 })],
  ["where must be a function", () => broker.topic("orders").records({ where: "a" as never })]
]

describe.each(["local", "remote"] as const)("a %s broker", (kind) => {
  beforeEach(async () => {
    reach = KINDS[kind]
    broker = await reach(host)
    await broker.reset()
  })

  describe("produce", produceTests)
  describe("a topic", topicTests)
  describe("a fault", faultTests)
  describe("a group", groupTests)

  test("lets records expire", async () => {
    await broker.produce("orders", { value: "book" })
    await broker.clock.advance("8 days")
    expect(await values()).toEqual([])
  })

  test.each(WRONG_CALLS)("rejects a wrong argument with a TypeError: %s", async (message, run) => {
    const error = await Promise.resolve()
      .then(run)
      .catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(TypeError)
    expect(String(error)).toContain(message)
  })
})
