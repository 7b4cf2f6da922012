import { boundsAt, everyBound, requireEnds } from "@chronik-effect/client/admin/LogBounds.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { TopicPages } from "@chronik-effect/client/consume/TopicPages.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { ATTRIBUTES_AT, Codec, updateCrc } from "@chronik-effect/core/record/RecordBatch.ts"
import type { InternalClient } from "@chronik-effect/server/admin/caller/InternalClient.ts"
import { scanHandlers } from "@chronik-effect/server/admin/handlers/ScanHandlers.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { importBatches } from "@chronik-effect/transfer/import/Importer.ts"
import { Effect } from "effect"
import { CompressionTypes, Kafka, logLevel } from "kafkajs"
import { afterAll, expect, it } from "vitest"
import { commandLine } from "../../../test/support/CommandLine.ts"
import { makeProducer } from "../../../test/support/Producer.ts"
import { limitedSource } from "../../transfer/test/mirror/LimitedSource.ts"

const broker = await startBroker({ schemaRegistry: true })
const admin = broker.adminClient
afterAll(() => broker.close())

const withClient = <A, E>(bootstrap: string, use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> =>
  Effect.flatMap(makeKafkaClient({ bootstrap }), use).pipe(Effect.scoped, Effect.runPromise)

async function valuesOf(topic: string): Promise<Array<string | null>> {
  const values: Array<string | null> = []
  for await (const { value } of admin.records({ topic })) values.push(value)
  return values
}

/** Scans the only partition in both directions, and expects these offsets. */
async function expectScan(topic: string, search: string, expected: ReadonlyArray<number>, limit = 3): Promise<void> {
  for (const backward of [false, true]) {
    const offsets: Array<number> = []
    let range = (await admin.recordRanges({ topic })).ranges[0]!
    while (range.startOffset < range.endOffset) {
      const [step] = await admin.scanRecords({ topic, ranges: [range], backward, search, limit, valueBytesMax: 1 })
      offsets.push(...step!.records.map(({ offset }) => offset))
      range = { ...range, [backward ? "endOffset" : "startOffset"]: step!.position }
    }
    expect(offsets, search).toEqual(backward ? expected.toReversed() : expected)
  }
}

it("returns whole values by default", async () => {
  await broker.produce("large", { value: "x".repeat(200_000) })
  expect((await valuesOf("large"))[0]).toHaveLength(200_000)
})

it("fails for a topic that is being restored, even before its first record", async () => {
  const topic = "restored"
  await admin.createTopic({ topic, configs: { "import.source": "past" } })
  const error = { _tag: "Unavailable", message: expect.stringContaining("is being restored") }
  await expect(valuesOf(topic)).rejects.toMatchObject(error)
  await expect(admin.recordRanges({ topic })).rejects.toMatchObject(error)
})

it("reads and scans a mirrored topic with wide gaps and large batches", async () => {
  const [topic, source, random] = ["mirrored", "mirror:a:b", new Prng(1)]
  await admin.createTopic({ topic, configs: { "import.source": source } })
  const offsets: Array<number> = []
  const batches = Array.from({ length: 60 }, (_, at) => {
    const baseOffset = (offsets.at(-1) ?? 0) + (at === 50 ? 5e9 : random.pick([1, 1, 9, 1_000]))
    const record = { timestamp: Date.now(), value: Buffer.alloc(random.pick([1, 150_000]), "v") }
    offsets.push(baseOffset, baseOffset + 1)
    return buildBatch([record, record], { baseOffset })
  })
  const place = { topic, topicId: (await admin.recordRanges({ topic })).topicId, partition: 0, source }
  await withClient(broker.bootstrap, (client) =>
    importBatches(client, place, batches, { offset: 0, endOffset: offsets.at(-1)! + 1 })
  )
  expect((await valuesOf(topic)).length).toBe(offsets.length)
  await expectScan(topic, "", offsets, 7)
  await expectScan(topic, "V", offsets, 1_000)
})

it("counts and scans only the committed records of a transactional topic", async () => {
  const topic = "transactional"
  await admin.createTopic({ topic })
  const producer = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING }).producer({
    transactionalId: topic
  })
  await producer.connect()
  for (let i = 0; i < 9; i++) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, compression: CompressionTypes.GZIP, messages: [{ value: `v${i}` }] })
    if (i < 8) await (i === 5 ? transaction.abort() : transaction.commit())
  }
  await producer.disconnect()
  const { stdout } = await commandLine("consume", topic, "--from", "-5", "-b", broker.bootstrap)
  expect(stdout).toBe("v2\nv3\nv4\nv6\nv7\n")
  await expectScan(topic, "v", [0, 2, 4, 6, 8, 12, 14])
})

it("searches keys, values, headers and decoded data, ignoring case", async () => {
  const topic = "searched"
  const records = [
    { value: "Größe (A+B) \\d" },
    { key: "ЗАКАЗ", value: null },
    { value: "", headers: { Trace: "5 \u212a" } },
    { value: `${"-".repeat(65_450)}${"0123456789".repeat(9)}` }
  ]
  for (const record of records) await broker.produce(topic, record)
  await admin.registerSchema({ subject: topic, schema: '"int"' })
  await admin.produceWithSchema({ topic, valueSchema: { subject: topic }, records: [{ value: "4711" }] })
  const texts = [["GRÖßE", "(a+b) \\D"], ["заказ"], ["trace", "5 k"], ["0123456789".repeat(9)], ["4711"]]
  for (const [offset, all] of texts.entries()) for (const text of all) await expectScan(topic, text, [offset])
  await expectScan(topic, "gr.", [])
  const ranges = [{ partition: 0, startOffset: 0, endOffset: 6 }]
  await expect(admin.scanRecords({ topic, ranges })).rejects.toThrow("committed records end at 5")
  await expect(admin.scanRecords({ topic, topicId: "other", ranges: [] })).rejects.toThrow("created again")
})

it("fails if the log was truncated and has grown again", { timeout: 120_000 }, async () => {
  const topic = "regrown"
  const topics = [{ name: topic, partitions: 1, replicationFactor: 3 }]
  await using cluster = await startCluster({ nodes: 5, topics, waitTimeout: "60 seconds" })
  const [first, second, stale] = (await cluster.adminClient.topic({ topic })).partitions[0]!.replicas
  await cluster.kill(stale!)
  await cluster.produce(topic, { value: "lost" })
  const ends = await withClient(cluster.bootstrap, (client) =>
    everyBound(client, topic, boundsAt(client, topic, [0], LATEST))
  )
  for (const id of [first!, second!]) await cluster.kill(id, { wait: false })
  await cluster.restart(stale!)
  const election = { electionType: 1, topicPartitions: [{ topic, partitions: [0] }], timeoutMs: 20_000 }
  const elect = () => withClient(cluster.bootstrap, (client) => client.send(ElectLeadersApi, election))
  await expect
    .poll(elect, { timeout: 30_000 })
    .toMatchObject({ replicaElectionResults: [{ partitionResult: [{ errorCode: 0 }] }] })
  await cluster.restart(first!)
  await cluster.produce(topic, [{ value: "other" }, { value: "more" }])
  const read = withClient(cluster.bootstrap, (client) =>
    Effect.flatMap(
      client.placement(topic),
      ({ topicId }) => new TopicPages(client, client.scope, { topic, topicId, starts: new Map([[0, 0]]), ends }).next
    )
  )
  await expect(read).rejects.toThrow("The log of regrown-0 was truncated")
})

it("decodes only a part of a fetch that is a thousand times its size, and skips no record", async () => {
  const topic = "inflating"
  await broker.adminClient.createTopic({ topic, partitions: 4 })
  const rounds = await withClient(
    broker.bootstrap,
    Effect.fnUntraced(function* (client) {
      const producer = yield* makeProducer(client, { codec: Codec.GZIP })
      const records = [{ key: null, value: Buffer.alloc(900_000), timestamp: Date.now() }]
      for (let i = 0; i < 60; i++) yield* producer.send(topic, i % 4, records)
      const { topicId } = yield* client.placement(topic)
      const pages = new TopicPages(client, client.scope, { topic, topicId, starts: new Map([0, 0, 0, 0].entries()) })
      const found = []
      while (found.flat().length < 60)
        found.push((yield* pages.next).map(({ partition, offset }) => 15 * partition + offset))
      return found
    })
  )
  expect(rounds.map(({ length }) => length)).toEqual(Array(30).fill(2))
  expect(rounds.flat().sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, i) => i))
})

it.each([
  ["ends earlier", { leaderEpoch: 3, endOffset: 9 }],
  ["is missing from a longer log", { leaderEpoch: 2, endOffset: 11 }]
])("fails if the epoch of the known end %s", async (_, end) => {
  await broker.produce("epochs", { value: "a" })
  using relay = await limitedSource(broker.bootstrap, { fields: (api) => (api === "OffsetForLeaderEpoch" ? end : {}) })
  const ends = new Map([[0, { leaderEpoch: 3, offset: 10 }]])
  const check = withClient(relay.bootstrap, (client) => requireEnds(client, "epochs", ends))
  await expect(check).rejects.toThrow("The log of epochs-0 was truncated")
})

it("fails a search at a batch that cannot be decompressed", async () => {
  const topic = "unreadable"
  await broker.produce(topic, { value: "a" })
  const records = buildBatch([{ timestamp: 0, value: Buffer.from("a") }], { baseOffset: 0 })
  records[ATTRIBUTES_AT + 1] = CompressionTypes.GZIP
  updateCrc(records, 0)
  using relay = await limitedSource(broker.bootstrap, { fields: () => ({ records }) })
  const { ranges } = await admin.recordRanges({ topic })
  const search = withClient(relay.bootstrap, (client) => {
    const call = (use: Parameters<InternalClient>[0]): unknown => use(client)
    // A scan uses no other member of the internal client.
    const { ScanRecords } = scanHandlers(call as InternalClient, undefined, Effect.succeed(0))
    return ScanRecords({ topic, ranges, search: "a" })
  })
  await expect(search).rejects.toThrow("The batch at offset 0:")
})
