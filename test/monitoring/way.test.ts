/** A record's way on real nodes, with KafkaJS's defaults. Each cause is held until the way shows it, and then released. */

import type { AdminApi, Way, WayWait } from "@chronik-effect/admin/api/AdminApi.ts"
import type { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import { type ConsumerRunConfig, Kafka, logLevel, Partitioners } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest"
import { ACCEPT, RELEASE, shareMember } from "../../packages/testkit/test/ShareWire.ts"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"
import { IN_TIME } from "../support/Time.ts"

const TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"
const TRACEPARENT = `00-${TRACE_ID}-00f067aa0ba902b7-01`
const HELD_MS = 100
const config = { "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1 }

const kafkaOf = (site: Site, clientId: string): Kafka =>
  new Kafka({ brokers: site.bootstrap.split(","), clientId, logLevel: logLevel.NOTHING })

async function producerOf(site: Site, transactionalId?: string) {
  const options = { createPartitioner: Partitioners.DefaultPartitioner, ...(transactionalId && { transactionalId }) }
  const producer = kafkaOf(site, "writer").producer(options)
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  return producer
}

/** Completes when the consumer has joined. Short polls and heartbeats only make the test end sooner. */
async function consume(site: Site, names: Record<"group" | "topic" | "client", string>, run: ConsumerRunConfig = {}) {
  const options = { groupId: names.group, maxWaitTimeInMs: 100, heartbeatInterval: 100 }
  const consumer = kafkaOf(site, names.client).consumer(options)
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: names.topic, fromBeginning: true })
  await consumer.run({ eachMessage: async () => {}, ...run })
  return consumer
}

const waitsOf = (way: Way): ReadonlyArray<WayWait> => [...way.waits, ...way.groups.flatMap(({ waits }) => waits)]
const waitFor = (way: Way, cause: string) => waitsOf(way).find((wait) => wait.cause === cause)
const isLong = expect.toSatisfy((ms: number) => ms >= HELD_MS)

function follow(admin: () => AdminApi, topic: string, offset: number) {
  const now = () => admin().recordWay({ topic, partition: 0, offset })
  const until = (check: (way: Way) => void) =>
    vi.waitFor(async () => {
      const way = await now()
      check(way)
      return way
    }, IN_TIME)
  return {
    now,
    held: (cause: string) =>
      until((way) => expect(waitFor(way, cause)).toMatchObject({ isOngoing: true, durationMs: isLong })),
    committed: () => until((way) => expect([way.state, way.groups[0]?.committed.state]).toEqual(["readable", "passed"]))
  }
}

const trace = (site: Site, node: number, ...flags: ReadonlyArray<string>) =>
  commandLine("trace", ...flags, "--admin", `127.0.0.1:${site.node(node).report.admin!.port}`)

describe("on one node", () => {
  const site = new Site()
  const admin = (): AdminApi => site.node().admin
  beforeAll(async () => void (await site.start({ config })))
  afterAll(() => site[Symbol.asyncDispose]())
  const create = (topic: string) => admin().createTopic({ topic, partitions: 1 })

  it("shows a record that waited in its producer, and keeps the fetch of a consumer that has left", async () => {
    await create("orders")
    const consumer = await consume(site, { group: "payments", topic: "orders", client: "shop" })
    // A producer that lingers sends a record with the timestamp of its creation.
    const message = { value: "a", timestamp: String(Date.now() - 30_000), headers: { traceparent: TRACEPARENT } }
    await (await producerOf(site)).send({ topic: "orders", messages: [message] })
    const way = await follow(admin, "orders", 0).committed()
    await consumer.disconnect()
    const { fetched, committed } = way.groups[0]!
    const times = [way.created, way.stored, way.durable, fetched, committed].map(({ earliestMs }) => earliestMs!)
    expect(times.every(Number.isFinite) && times).toEqual(times.toSorted((a, b) => a - b))
    const { stdout, stderr } = await trace(site, 1, "--record", "orders:0:0")
    expect(stdout).toMatch(/^Record orders:0:0\nWaited 3\d\.\d\d s for the producer/)
    expect(stdout).toMatch(/^fetched +payments +\+\S+ s +by client "shop" at 127.0.0.1$/m)
    expect(stderr).toBe("")
  })

  it("finds the records of a trace by their header, and says what it did not search", async () => {
    await create("emails")
    const headers = [{ name: "traceparent", value: TRACEPARENT }]
    await admin().produce({ topic: "emails", records: [{ value: TRACE_ID }, { value: "b", headers }] })
    const { stdout } = await trace(site, 1, "--trace-id", TRACEPARENT)
    expect(stdout.match(/^Record .*/gm)).toEqual(["Record orders:0:0", "Record emails:0:1"])
    expect(stdout).toMatch(/Found 2 records .* in 2 topics, back to the timestamp /)
    expect((await trace(site, 1, "--trace-id", "1".repeat(32))).stderr).toContain("pass --since")
    for (const narrower of [{ topic: "emails" }, { sinceMs: 29_000 }])
      expect((await admin().traceWays({ traceId: TRACE_ID, ...narrower })).ways).toMatchObject([{ topic: "emails" }])
    const first = JSON.parse((await trace(site, 1, "1", "--trace-id", TRACE_ID, "--json")).stdout)
    expect(first).toMatchObject({ ways: { length: 1 }, gaps: [expect.stringContaining("has more records")] })
  })

  it("names the transaction that holds a record back, and knows an aborted record", async () => {
    await create("ledger")
    const transaction = await (await producerOf(site, "importer")).transaction()
    await transaction.send({ topic: "ledger", messages: [{ value: "own" }] })
    await admin().produce({ topic: "ledger", records: [{ value: "behind" }] })
    const behind = follow(admin, "ledger", 1)
    expect(await behind.held("transaction")).toMatchObject({ state: "held", readable: { state: "pending" } })
    await transaction.abort()
    await expect.poll(behind.now).toMatchObject({ state: "readable" })
    const ended = { transactionalId: "importer", isOngoing: false, durationMs: isLong }
    expect(waitFor(await behind.now(), "transaction")).toMatchObject(ended)
    expect(await follow(admin, "ledger", 0).now()).toMatchObject({ state: "aborted" })
    expect(await follow(admin, "ledger", 2).now()).toMatchObject({ state: "marker" })
  })

  it("names a backlog, and then a rebalance", async () => {
    await create("work")
    const send = (...values: ReadonlyArray<string>) =>
      admin().produce({ topic: "work", records: values.map((value) => ({ value })) })
    let [entered, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const eachMessage: ConsumerRunConfig["eachMessage"] = async ({ message }) => {
      if (String(message.value) !== "slow") return
      entered.resolve()
      await gate.promise
    }
    await consume(site, { group: "workers", topic: "work", client: "first" }, { eachMessage })
    await send("quick")
    await follow(admin, "work", 0).committed()
    await send("slow")
    await entered.promise
    await send("a", "b")
    const queued = follow(admin, "work", 3)
    expect((await queued.held("backlog")).groups[0]!.fetched.state).toBe("pending")
    gate.resolve()
    const backlog = { text: "a backlog of 2 earlier offsets", isOngoing: false, durationMs: isLong }
    expect(waitFor(await queued.committed(), "backlog")).toMatchObject(backlog)
    expect(waitFor(await queued.now(), "rebalance")).toBeUndefined()

    ;[entered, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    await send("slow")
    await entered.promise
    const joined = consume(site, { group: "workers", topic: "work", client: "second" })
    await send("c")
    const delayed = follow(admin, "work", 5)
    await delayed.held("rebalance")
    gate.resolve()
    await joined
    expect(waitFor(await delayed.committed(), "rebalance")).toMatchObject({ isOngoing: false, durationMs: isLong })
  })

  it("names the quota that throttles a consumer", async () => {
    await create("reports")
    await admin().alterQuotas({ entity: { clientId: "limited" }, set: { consumer_byte_rate: 1_000 } })
    await consume(site, { group: "readers", topic: "reports", client: "limited" })
    // A node serves one response above the quota's burst, and then throttles the client for its excess.
    await admin().produce({ topic: "reports", records: [{ value: "x".repeat(13_000) }] })
    await follow(admin, "reports", 0).committed()
    await admin().produce({ topic: "reports", records: [{ value: "late" }] })
    const late = follow(admin, "reports", 1)
    await late.held("quota")
    expect(waitFor(await late.committed(), "quota")).toMatchObject({ isOngoing: false, durationMs: isLong })
  })

  it("times an offset that a transaction commits at the transaction's end", async () => {
    await create("inputs")
    await admin().produce({ topic: "inputs", records: [{ value: "a" }] })
    await admin().resetGroup({ group: "copier", topics: [{ topic: "inputs" }], to: "earliest" })
    const transaction = await (await producerOf(site, "copier")).transaction()
    const topics = [{ topic: "inputs", partitions: [{ partition: 0, offset: "1" }] }]
    await transaction.sendOffsets({ consumerGroupId: "copier", topics })
    const record = follow(admin, "inputs", 0)
    const before = waitFor(await record.held("consumer"), "consumer")!
    await transaction.commit()
    const { groups, readable } = await record.committed()
    expect(groups[0]!.committed.earliestMs! - readable.latestMs!).toBeGreaterThan(before.durationMs! - 2)
  })

  it("follows a record through a share group", async () => {
    const [group, topic] = ["mailers", "jobs"]
    await create(topic)
    await admin().produce({ topic, records: [{ value: "a" }, { value: "b" }] })
    await admin().resetGroup({ group, share: true, to: "earliest", topics: [{ topic }] })
    const worker = await shareMember(site.bootstrap, group, topic)
    await worker.acquire()
    await worker.acknowledge({ 0: RELEASE, 1: ACCEPT })
    const fetched = { state: "passed", node: 1, note: expect.stringContaining('"m1"') }
    expect((await follow(admin, topic, 0).now()).groups).toMatchObject([{ fetched, committed: { state: "pending" } }])
    expect((await follow(admin, topic, 1).now()).groups).toMatchObject([{ group, fetched, committed: fetched }])
  })

  it("rejects what names no record", async () => {
    const errorOf = async (...flags: ReadonlyArray<string>) => (await trace(site, 1, ...flags)).stderr
    expect(await errorOf("--record", "orders:0:1")).toContain("has no offset 1. Its next record gets offset 1.")
    expect(await errorOf("--record", "orders:7:0")).toContain("has no partition 7")
    expect(await errorOf("--record", "order:0:0")).toMatch(/Topic order does not exist. Did you mean .?orders/)
    expect(await errorOf("orders:0:0")).toContain("pass it as --record")
    expect(await errorOf(TRACE_ID)).toContain("pass its ID with --trace-id")
    expect(await errorOf("--record", "orders:0")).toContain("--record takes TOPIC:PARTITION:OFFSET")
    expect(await errorOf("--record", "orders:0:0", "--follow")).toContain("--follow cannot be used with --record.")
    expect(await errorOf("--trace-id", "4bf9")).toContain("32 hexadecimal digits")
  })

  it("keeps the times of a deleted record, but not across a new topic or a restart", async () => {
    await admin().deleteRecords({ topic: "work", partition: 0, offset: 1 })
    expect(await follow(admin, "work", 0).now()).toMatchObject({ state: "deleted", stored: { node: 1 } })
    await admin().deleteTopic({ topic: "work" })
    await create("work")
    await admin().produce({ topic: "work", records: [{ value: "new" }] })
    expect(await follow(admin, "work", 0).now()).toMatchObject({ state: "readable", otherFetches: [] })
    await site.restart({ config })
    const { stored, groups } = await follow(admin, "orders", 0).committed()
    expect(stored).toMatchObject({ earliestMs: null, note: "node 1 has restarted since then" })
    expect(groups).toMatchObject([{ fetched: { state: "unknown" }, committed: { earliestMs: null }, waits: [] }])
  })
})

it("a node that is neither leader nor coordinator names a slow replica, and a node that is down", async () => {
  const site = new Site()
  onTestFinished(() => site[Symbol.asyncDispose]())
  let slow: number | undefined
  const stalled: Array<() => void> = []
  const release = (): void => {
    slow = undefined
    for (const sync of stalled.splice(0)) sync()
  }
  site.beforeStop.defer(release)
  const diskOf =
    (node: number) =>
    (real: Disk["Service"]): Disk["Service"] => ({
      ...real,
      open: (path, mode) => {
        const file = real.open(path, mode)
        const datasync: typeof file.datasync = (done) =>
          node === slow ? void stalled.push(() => file.datasync(done)) : file.datasync(done)
        return new Proxy(file, {
          get: (_, name: keyof typeof file) => {
            const value = name === "datasync" ? datasync : file[name]
            return typeof value === "function" ? value.bind(file) : value
          }
        })
      }
    })
  const patient = { ...config, "broker.session.timeout.ms": 60_000, "disk.stall.timeout.ms": 60_000 }
  await site.startCluster(3, (node) => ({ config: patient, disk: diskOf(node) }))
  const [topic, first] = ["orders", site.node().admin]
  await first.createTopic({ topic, partitions: 1, replicationFactor: 3, configs: { "min.insync.replicas": "3" } })
  await consume(site, { group: "payments", topic, client: "shop" })
  const leaderOf = async (name: string) => (await first.topic({ topic: name })).partitions[0]!.leader
  const [leader, coordinator] = [await leaderOf(topic), await leaderOf("__consumer_offsets")]
  const asked = [1, 2, 3].find((node) => node !== leader && node !== coordinator)!
  const follower = [1, 2, 3].find((node) => node !== leader && node !== asked)!
  const admin = (): AdminApi => site.node(asked).admin
  const producer = await producerOf(site)
  await producer.send({ topic, messages: [{ value: "first" }] })
  await follow(admin, topic, 0).committed()

  slow = follower
  const sent = producer.send({ topic, messages: [{ value: "slow" }] })
  const record = follow(admin, topic, 1)
  await expect.poll(async () => waitFor(await record.held("replica"), "replica")!.nodes).toEqual([follower])
  release()
  await sent
  const way = await record.committed()
  expect(waitFor(way, "replica")).toMatchObject({ nodes: [follower], isOngoing: false, durationMs: isLong })
  const group = { fetched: { node: leader }, committed: { node: coordinator } }
  expect(way).toMatchObject({ stored: { node: leader }, groups: [group], gaps: [] })

  await site.shutDown(leader)
  const { stdout, stderr } = await trace(site, asked, "--record", "orders:0:1")
  expect(stdout).toMatch(new RegExp(`^stored +- +time unknown +node ${leader} gave no facts$`, "m"))
  expect(stderr).toContain(`The times and groups of node ${leader} are missing.`)
})
