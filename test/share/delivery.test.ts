/** Share groups on real logs and connections. The delivery rules themselves are tested in `packages/core`. */
import { createHash } from "node:crypto"
import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { AlterClientQuotasApi } from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec, recordsCount } from "@chronik-effect/core/record/RecordBatch.ts"
import { AcknowledgeType } from "@chronik-effect/core/share/Acknowledgements.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { type BrokerOptions, startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, onTestFinished, test, vi } from "vitest"
import { batchesIn, batchOf, createTopic, deleteTopic, produce } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import { configureGroup, connect, memberAt, subscribe } from "./ShareMember.ts"

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType
const KIT = { fetchWait: "client", waitTimeout: 60_000 } as const
const NOW = { maxWaitMs: 0 }
const EARLIEST = { "share.auto.offset.reset": "earliest" }
const DEAD = { "errors.deadletterqueue.topic.name": "dlq.jobs" }
const COPIES = { ...DEAD, "errors.deadletterqueue.copy.record.enable": "true" }
const ACCEPTS_DEAD = { "errors.deadletterqueue.group.enable": "true" }

/** Returns text that compresses only to three quarters of its length. */
const noise = (length: number) =>
  createHash("shake128", { outputLength: 0.75 * length })
    .update("")
    .digest("base64")

async function setUp(group = {}, topicConfigs = {}, options: BrokerOptions = {}) {
  const broker = await startBroker({ ...KIT, ...options })
  onTestFinished(() => broker.close())
  const peer = await connect(broker.port)
  const topic = await createTopic(peer, "jobs", topicConfigs)
  await configureGroup(peer, { ...EARLIEST, ...group })
  await subscribe(peer, topic)
  const send = (...values: Array<string>) => produce(peer, topic, batchOf(values))
  return { broker, peer, topic, send, a: await memberAt(broker.port, topic) }
}

test("a waiting fetch wakes on an append, and when the holder's connection closes", async () => {
  const { broker, topic, a, send } = await setUp()
  await a.fetch(NOW)
  const first = a.fetch()
  await send("x", "y")
  expect(await first).toBe("0-1#1")
  const second = (await memberAt(broker.port, topic, "b")).fetch()
  void a.fetch().catch(() => "The connection closes below.")
  a.peer.end()
  expect(await second).toBe("0-1#2")
})

test.each([
  ["latest", "2-2#1"],
  ["by_duration:PT1H", "1-2#1"]
])("the start that %s chooses survives a crash", async (reset, expected) => {
  const { broker, topic, a } = await setUp({ "share.auto.offset.reset": reset })
  await broker.produce("jobs", [{ value: "old", timestamp: Date.now() - 7_200_000 }, { value: "recent" }])
  await a.fetch(NOW)
  await broker.restart({ crash: true })
  await broker.produce("jobs", { value: "new" })
  expect(await (await memberAt(broker.port, topic)).fetch()).toBe(expected)
})

test("a graceful restart uses up no attempt", async () => {
  const { broker, topic, a, send } = await setUp()
  await send("x")
  await a.fetch()
  // This fetch keeps the listener draining after the holder's connection has closed.
  const b = await memberAt(broker.port, topic, "b")
  const waiting = b.fetch().catch(() => "")
  await a.fetch(NOW)
  await broker.restart()
  expect([await waiting, await (await memberAt(broker.port, topic)).fetch()]).toEqual(["", "0-0#1"])
})

test("an embedded broker counts an attempt after a crash, but not after a graceful shutdown", async () => {
  const folder = mkdtempSync(join(tmpdir(), "share-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [stopped, crashed] = [join(folder, "stopped"), join(folder, "crashed")]
  await using first = await startEmbedded({ dataDir: stopped, config: { "offsets.topic.num.partitions": 1 } })
  const peer = await connect(first.port)
  const topic = await createTopic(peer, "jobs")
  await configureGroup(peer, EARLIEST)
  await subscribe(peer, topic)
  await produce(peer, topic, batchOf(["x"]))
  const fetched = [await (await memberAt(first.port, topic)).fetch()]
  cpSync(stopped, crashed, { recursive: true, filter: (path) => !/lock[^/]*$/.test(path.slice(stopped.length)) })
  await first.close()
  for (const dataDir of [stopped, crashed]) {
    await using next = await startEmbedded({ dataDir })
    fetched.push(await (await memberAt(next.port, topic)).fetch())
  }
  expect(fetched).toEqual(["0-0#1", "0-0#1", "0-0#2"])
})

test("warns once per group about deleted records, even if it has no members", async () => {
  using written = vi.spyOn(console, "error").mockReturnValue()
  const warnings = () => written.mock.calls.join().match(/removed .*? had not finished/g)
  const { broker, send } = await setUp(
    {},
    {},
    { logLevel: "warn", config: { "log.retention.check.interval.ms": 1_000 } }
  )
  await send("x", "y", "z")
  await broker.adminClient.resetGroup({ group: "g", to: "earliest", topics: [{ topic: "jobs" }] })
  await broker.adminClient.deleteRecords({ topic: "jobs", partition: 0, offset: 2 })
  await expect.poll(warnings, { timeout: 60_000 }).not.toBeNull()
  await broker.group("g").waitForDeliveries({ deleted: 2 })
  expect(warnings()).toEqual(["removed 2 records of jobs-0 that share group g had not finished"])
})

test("a fetch for a few records of a large batch gets only those", async () => {
  const { a, send } = await setUp()
  await send(...Array.from({ length: 1_000 }, () => "x".repeat(120)))
  for (const maxRecords of [10, 3]) {
    const { responses } = await a.fetchResponse({ maxRecords, shareAcquireMode: 1 })
    expect(batchesIn(responses[0]!.partitions[0]!).map((batch) => recordsCount(batch, 0))).toEqual([maxRecords])
  }
})

test("reads segment files after a restart, and returns only the batches that it acquired from", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "share-"))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const { broker, topic, a, send } = await setUp({}, {}, { dataDir })
  for (let i = 0; i < 4; i++) await send("x".repeat(600_000))
  // A fetch for more could return fewer: after a slow read, it does not wait for the next one.
  for (let i = 0; i < 4; i++) expect(await a.fetch({ maxRecords: 1 })).toBe(`${i}-${i}#1`)
  expect(await a.ack(0, 2, RELEASE, ACCEPT, ACCEPT)).toBe("NONE")
  await broker.restart()
  const b = await memberAt(broker.port, topic)
  for (const firstOffset of [0, 3]) {
    const result = (await b.fetchResponse({ maxRecords: 1 })).responses[0]!.partitions[0]!
    expect(result.acquiredRecords).toMatchObject([{ firstOffset, lastOffset: firstOffset }])
    expect(batchesIn(result)).toHaveLength(1)
  }
})

test.each([
  ["read_committed", "2-2#1", "4-4#1 6-6#1"],
  ["read_uncommitted", "0-0#1 2-2#1 4-4#1", "6-6#1"]
])("%s with aborted, committed and open transactions and their markers", async (level, before, after) => {
  const { peer, topic, a } = await setUp({ "share.isolation.level": level })
  const producer = new TransactionClient(peer, "tx", 1)
  await producer.initialize()
  const next = async (commits?: boolean) => {
    if (commits !== undefined) await producer.end(commits)
    await producer.add(topic)
    await producer.send(topic, "x")
  }
  for (const commits of [undefined, false, true]) await next(commits)
  expect(await a.fetch()).toBe(before)
  await next(true)
  await producer.end(true)
  await producer.add(topic)
  expect(await a.fetch()).toBe(after)
})

test("skips the gaps of a compacted log, also where it had released records", async () => {
  const { broker, a } = await setUp({}, { "cleanup.policy": "compact" })
  for (const key of "abbbbc") await broker.produce("jobs", { key, value: "x" })
  expect(await a.fetch({ maxRecords: 3 })).toBe("0-2#1")
  await a.ack(0, 2, RELEASE)
  await broker.clock.advance("8 days")
  expect(await a.fetch()).toBe("0-0#2 4-5#1")
})

test("a topic that is deleted and created again starts afresh", async () => {
  const { broker, peer, topic, a, send } = await setUp()
  await send("x")
  await a.fetch()
  await deleteTopic(peer, topic)
  const again = await createTopic(peer, "jobs")
  await produce(peer, again, batchOf(["y"]))
  expect([await a.ack(0, 0, ACCEPT), await a.fetch()]).toEqual(["UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_ID"])
  await subscribe(peer, again)
  expect(await (await memberAt(broker.port, again)).fetch()).toBe("0-0#1")
})

test("an offset reset reaches a leader that still has the old state", async () => {
  const { broker, peer, topic, a, send } = await setUp()
  await send("x", "y")
  await a.fetch()
  await a.ack(0, 1, ACCEPT)
  const topics = [{ topicName: "jobs", partitions: [{ startOffset: 1 }] }]
  await peer.call(AlterShareGroupOffsetsApi, 0, { groupId: "g", topics })
  expect(await (await memberAt(broker.port, topic, "b")).fetch()).toBe("1-1#1")
})

test("a client over its quota gets its acquired records, and is then throttled", async () => {
  const { peer, a, send } = await setUp()
  const entity = [{ entityType: "client-id", entityName: "badinput" }]
  await peer.call(AlterClientQuotasApi, 1, { entries: [{ entity, ops: [{ key: "consumer_byte_rate", value: 100 }] }] })
  await send("x".repeat(10_000))
  const { throttleTimeMs, responses } = await a.fetchResponse()
  expect(throttleTimeMs).toBeGreaterThan(0)
  expect(responses[0]!.partitions[0]!.acquiredRecords).toHaveLength(1)
})

test("rejects invalid requests", async () => {
  const { a } = await setUp()
  const invalid = [
    { groupId: null },
    { memberId: "" },
    { memberId: "m".repeat(37) },
    { isRenewAck: true },
    { shareAcquireMode: 2 }
  ]
  for (const fields of invalid) expect(await a.fetch({ shareSessionEpoch: 0, ...fields })).toBe("INVALID_REQUEST")
})

test("rejects repeated acknowledgements of a partition, and a session with too many partitions", async () => {
  const {
    a,
    topic: { topicId }
  } = await setUp()
  await a.fetch(NOW)
  const one = { partitionIndex: 0, acknowledgementBatches: [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }] }
  expect(await a.fetch({ ...NOW, topics: [{ topicId, partitions: [one, one] }] })).toBe("INVALID_REQUEST")
  const partitions = Array.from({ length: 20_001 }, (_, partitionIndex) => ({
    partitionIndex,
    acknowledgementBatches: []
  }))
  expect(await a.fetch({ ...NOW, shareSessionEpoch: 1, topics: [{ topicId, partitions }] })).toBe(
    "SHARE_SESSION_LIMIT_REACHED"
  )
})

test("stores a state that is larger than message.max.bytes", async () => {
  const { a, send } = await setUp({}, { "max.message.bytes": "100000" }, { config: { "message.max.bytes": 2_000 } })
  const types = Array.from({ length: 2_000 }, (_, at) => (at % 2 === 0 ? ACCEPT : RELEASE))
  await send(...types.map(String))
  await a.fetch()
  expect(await a.ack(0, 1_999, ...types)).toBe("NONE")
})

test("dead letters wait for their topic, and say why a record was not copied", async () => {
  const { broker, peer, a } = await setUp({ ...COPIES, "share.delivery.count.limit": "2" })
  const headers = { trace: "t", "__dlq.errors.offset": "forged" }
  await broker.produce("jobs", [{ value: "deleted" }, { value: noise(5_000) }, { key: "k", value: "poison", headers }])
  await a.fetch()
  await peer.call(DeleteRecordsApi, 2, { topics: [{ name: "jobs", partitions: [{ offset: 1 }] }], timeoutMs: 60_000 })
  expect(await a.ack(0, 2, REJECT, REJECT, RELEASE)).toBe("NONE")
  expect(await a.fetch()).toBe("2-2#2")
  a.peer.end()
  await createTopic(peer, "dlq.jobs", { ...ACCEPTS_DEAD, "max.message.bytes": "2000", "compression.type": "gzip" })
  const [deleted, large, poison] = await broker.topic("dlq.jobs").waitForRecords(3)
  expect(deleted!.headers["__dlq.errors.message"]).toContain("no longer in the log")
  expect(large!.headers["__dlq.errors.message"]).toContain("limit of 2000 bytes")
  expect([poison!.key, poison!.value]).toEqual(["k", "poison"])
  expect(poison!.headers).toEqual({
    trace: "t",
    "__dlq.errors.topic": "jobs",
    "__dlq.errors.partition": "0",
    "__dlq.errors.offset": "2",
    "__dlq.errors.group": "g",
    "__dlq.errors.delivery.count": "2",
    "__dlq.errors.message": "Offset delivery count exceeded the threshold."
  })
})

const packed = (codec: Codec, level?: number) => ({
  codec,
  compress: (_: Codec, bytes: Uint8Array) => compress(codec, bytes, level)
})

test.each([
  { name: "has 9 MB", value: "x".repeat(9e6) },
  { name: "has many headers", value: "x", headers: Array(20_000).fill({ key: "h", value: null }) },
  ...(["GZIP", "SNAPPY", "LZ4", "ZSTD"] as const).map((codec) => ({
    name: `needs ${codec}`,
    value: "x".repeat(300_000),
    options: packed(Codec[codec])
  })),
  // The repetition is beyond the window of the default level.
  {
    name: "needs a high level",
    value: noise(120_000) + "x".repeat(2_200_000) + noise(120_000),
    options: packed(Codec.ZSTD, 17)
  }
] as Array<{ name: string; value: string; headers?: []; options?: object }>)(
  "a dead letter is whole if its topic allows 64 kB more, and the record $name",
  async ({ value, headers = [], options }) => {
    const batch = buildBatch([{ timestamp: Date.now(), value: Buffer.from(value), headers }], options)
    const { broker, peer, topic, a } = await setUp(COPIES, { "max.message.bytes": `${batch.length}` })
    await createTopic(peer, "dlq.jobs", { ...ACCEPTS_DEAD, "max.message.bytes": `${batch.length + 64_000}` })
    expect((await produce(peer, topic, batch)).errorCode).toBe(0)
    await a.fetch()
    await a.ack(0, 0, REJECT)
    const [letter] = await broker.topic("dlq.jobs").waitForRecords(1)
    expect([letter!.headers["__dlq.errors.message"], letter!.value === value]).toEqual([
      "Offset rejected by client.",
      true
    ])
  }
)

test("creates the dead-letter topic if the broker allows it, and copies nothing by default", async () => {
  const { broker, a, send } = await setUp(
    DEAD,
    {},
    { config: { "errors.deadletterqueue.auto.create.topics.enable": true } }
  )
  await send("secret")
  await a.fetch()
  await a.ack(0, 0, REJECT)
  expect(await broker.topic("dlq.jobs").waitForRecords(1)).toMatchObject([{ key: null, value: null }])
})

test("librdkafka 5508: locks outlast a closed session on another node, and the coordinator's crash", async () => {
  await using cluster = await startCluster(KIT)
  const peer = await connect(cluster.nodes[0]!.port)
  const topic = await createTopic(peer, "jobs", {}, 2)
  await createTopic(peer, "dlq.jobs", ACCEPTS_DEAD)
  await configureGroup(peer, { ...EARLIEST, ...COPIES })
  await subscribe(peer, topic)
  const coordinator = cluster.coordinatorOf("g")
  const [first, second] = cluster.nodes.filter(({ id }) => id !== coordinator)
  await cluster.moveLeader("jobs", 0, first!.id)
  await cluster.moveLeader("jobs", 1, second!.id)
  await cluster.moveLeader("dlq.jobs", 0, second!.id)
  await cluster.produce(
    "jobs",
    [0, 0, 0, 1].map((partition, at) => ({ partition, value: `job ${at}` }))
  )
  const [here, there] = [await memberAt(first!.port, topic), await memberAt(second!.port, topic, "a", 1)]
  expect([await here.fetch(), await there.fetch()]).toEqual(["0-2#1", "0-0#1"])
  await there.fetch({ shareSessionEpoch: -1 })
  await cluster.kill(coordinator, { wait: false })
  expect(await here.ack(1, 2, ACCEPT, REJECT)).toBe("NONE")
  expect((await cluster.topic("dlq.jobs").waitForRecords(1))[0]!.value).toBe("job 2")

  const waiting = here.fetch()
  await cluster.moveLeader("jobs", 0, second!.id)
  expect(await waiting).toBe("NOT_LEADER_OR_FOLLOWER")
  expect(await (await memberAt(second!.port, topic)).fetch()).toBe("0-0#1")
})

test("after an unclean election, new records at acknowledged offsets are delivered", async () => {
  const config = { "offsets.topic.replication.factor": 5, "offsets.topic.num.partitions": 1 }
  await using cluster = await startCluster({ ...KIT, nodes: 5, config })
  const peer = await connect(cluster.node(3).port)
  const wanted = {
    name: "jobs",
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ brokerIds: [1, 2, 4] }]
  }
  const topic = (await peer.call(CreateTopicsApi, 7, { timeoutMs: 60_000, topics: [wanted] })).topics[0]!
  await configureGroup(peer, EARLIEST)
  await subscribe(peer, topic)
  await cluster.kill(2)
  await cluster.produce("jobs", [{ value: "lost" }, { value: "lost" }])
  const a = await memberAt(cluster.node(cluster.leaderOf("jobs", 0)).port, topic)
  expect([await a.fetch(), await a.ack(0, 1, ACCEPT)]).toEqual(["0-1#1", "NONE"])
  for (const id of [4, 1]) await cluster.kill(id, { wait: false })
  await cluster.restart(2, { wait: false })
  const election = { electionType: 1, topicPartitions: [{ topic: "jobs", partitions: [0] }], timeoutMs: 2_000 }
  await expect.poll(() => peer.call(ElectLeadersApi, 2, election).then(() => cluster.leaderOf("jobs", 0))).toBe(2)
  await cluster.restart(4)
  await cluster.produce(
    "jobs",
    ["x", "y", "z"].map((value) => ({ value }))
  )
  expect(await (await memberAt(cluster.node(cluster.leaderOf("jobs", 0)).port, topic)).fetch()).toBe("0-2#1")
})
