import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { formatEntryName, keyOf, packName } from "@chronik-effect/core/archive/Names.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { encodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect, type Scope } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, expect, it, vi } from "vitest"
import { Writer } from "../../../../test/simulation/server/scenes/Writer.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { lastStableOffset, listOffset } from "../../../../test/support/Offsets.ts"
import { atLeader } from "../../../../test/support/OnePartition.ts"
import { onImports } from "../../../../test/support/PrivateFaults.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { readPartition } from "../../../../test/support/ReadRecords.ts"
import { importBatches, importedEnd } from "../../src/import/Importer.ts"
import { copyLogs, openTopics, sourceOf } from "../../src/import/RestoreLogs.ts"
import { makeDirectoryStore } from "../../src/objects/DirectoryStore.ts"
import {
  batchAt,
  HandMadeArchive,
  inTransaction,
  markerAt,
  START_MS,
  TIMELINE,
  topicOf
} from "../import/HandMadeArchive.ts"

vi.setConfig({ testTimeout: 60_000 })

const folder = mkdtempSync(join(tmpdir(), "chronik-restore-"))
const cluster = await startCluster({ nodes: 3 })
const { bootstrap } = cluster
afterAll(async () => {
  await cluster.close()
  rmSync(folder, { recursive: true, force: true })
})

const on = <A, E>(call: (client: KafkaClient) => Effect.Effect<A, E, Scope.Scope>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap }), call)))

const archiveOf = (name: string) => new HandMadeArchive(makeDirectoryStore(join(folder, name)))
const timeOf = (sequence: number) => new Date(START_MS + 1_000 * sequence).toISOString()
const restore = ({ store }: HandMadeArchive, ...flags: ReadonlyArray<string>) =>
  commandLine("restore", store.location, ...flags, "-b", bootstrap)
const RESTORED = { code: 0, stdout: expect.stringContaining("Restored"), stderr: expect.any(String) }
const failure = (text: string) => ({ code: 1, stdout: "", stderr: expect.stringContaining(text) })

const send = (topic: string) =>
  on((client) => Effect.flatMap(makeProducer(client), (one) => one.send(topic, 0, [{ key: Buffer.from("k") }])))

const logOf = (topic: string, partition = 0) =>
  on(
    Effect.fnUntraced(function* (client) {
      const start = yield* listOffset(client, topic, partition, Admin.EARLIEST)
      const end = yield* lastStableOffset(client, topic, partition)
      const records = yield* readPartition(client, topic, partition, start, end)
      const isChanged = ({ offset, value, timestamp }: (typeof records)[number]) =>
        Buffer.from(value!).toString() !== String(offset) || timestamp !== START_MS
      expect(records.filter(isChanged)).toEqual([])
      return { start, end, offsets: records.map(({ offset }) => offset) }
    })
  )

it("keeps offsets and timestamps, whatever the topic's configs are", async () => {
  const archive = archiveOf("exact")
  const high = 2 ** 33
  const configs = { "cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime", "max.message.bytes": "70" }
  const compacted = batchAt([high + 21, high + 25], {
    baseOffset: high + 20,
    lastOffset: high + 29,
    deleteHorizon: true
  })
  const first = batchAt([high - 1, high], { codec: Codec.GZIP, compress })
  await archive.add(
    [topicOf("exact", { partitions: 3, configs })],
    [
      { topicId: "exact", startOffset: high, batches: [first, fillerBatch(high + 1, high + 20, 0), compacted] },
      { topicId: "exact", partition: 1, startOffset: 7, batches: [] }
    ]
  )
  expect(await restore(archive)).toEqual(RESTORED)
  expect(await logOf("exact")).toEqual({ start: high, end: high + 30, offsets: [high, high + 21, high + 25] })
  expect(await logOf("exact", 1)).toEqual({ start: 7, end: 7, offsets: [] })
  expect(await logOf("exact", 2)).toEqual({ start: 0, end: 0, offsets: [] })
  expect(await send("exact")).toMatchObject({ baseOffset: high + 30 })
  expect(await restore(archive)).toEqual(failure("already exists and has held records"))
})

it("warns if retention had already emptied the topic", async () => {
  const archive = archiveOf("emptied")
  await archive.add([topicOf("emptied")], [{ topicId: "emptied", startOffset: 7, batches: [] }])
  expect((await restore(archive, "--topic", "emptied")).stderr).toMatch(/has no records as of .* an earlier --at/)
})

it("leaves out aborted and open transactions, in a form that KafkaJS passes, and restores groups", async () => {
  const archive = archiveOf("paid")
  const topics = [topicOf("paid"), topicOf("__consumer_offsets", { internal: true })]
  const value = {
    offset: 1,
    leaderEpoch: 9,
    metadata: "m",
    commitTimestamp: 1,
    expireTimestamp: -1,
    topicId: ZERO_UUID
  }
  const commit = encodeGroupRecord({ _tag: "Offset", groupId: "billing", topic: "paid", partition: 0, value })
  const by = (producerId: number, ...offsets: Array<number>) => batchAt(offsets, inTransaction(producerId))
  await archive.add(topics, [
    { topicId: "paid", batches: [by(1, 0, 1), by(2, 2), markerAt(3, 2, true)] },
    { topicId: "__consumer_offsets", batches: [buildBatch([commit])] }
  ])
  await archive.add(topics, [
    {
      topicId: "paid",
      batches: [markerAt(4, 1, false), by(1, 5), by(2, 6, 7)],
      aborted: [{ producerId: 1, firstOffset: 0, lastOffset: 4 }],
      open: [
        { producerId: 1, firstOffset: 5 },
        { producerId: 2, firstOffset: 6 }
      ],
      committing: [1]
    }
  ])
  expect(await restore(archive, "--topic", "paid=repaid")).toEqual(RESTORED)
  expect(await logOf("repaid")).toEqual({ start: 0, end: 8, offsets: [2, 5] })
  const committed = () => on((client) => storedOffsets(client, { groupId: "billing", isShare: false }))
  expect(await committed()).toMatchObject([{ topic: "repaid", offset: 1, metadata: "m" }])
  const kafka = new Kafka({ brokers: [...cluster.brokers], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: "billing", maxBytesPerPartition: 1, maxWaitTimeInMs: 50 })
  const seen: Array<string> = []
  await consumer.subscribe({ topic: "repaid" })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(message.offset) })
  await expect.poll(() => seen).toEqual(["2", "5"])
  await send("repaid")
  await expect.poll(() => seen).toEqual(["2", "5", "8"])
  expect(await restore(archive)).toEqual(failure("Group billing has active members"))
  await consumer.disconnect()
})

it("closes an unfinished topic to clients, and resumes it only from the same point", async () => {
  const archive = archiveOf("half")
  const topic = "half"
  await archive.add([topicOf(topic)], [{ topicId: topic, batches: [batchAt([0])] }])
  const pack = join(archive.store.location, keyOf(TIMELINE, "packs", packName(1, "a")))
  const intact = readFileSync(pack)
  writeFileSync(pack, Buffer.from(intact).fill(1, 7, 8))
  expect(await restore(archive, "--verify-only")).toEqual(failure("has a wrong checksum"))
  expect(await restore(archive)).toEqual(failure("has a wrong checksum"))
  writeFileSync(pack, intact)
  await archive.add([topicOf(topic)], [{ topicId: topic, batches: [batchAt([1])] }])

  const resources = [{ resourceType: 2, resourceName: topic, configs: [] }]
  await on((client) => client.at(toAny(), (at) => at.request(AlterConfigsApi, { resources })))
  await expect(send(topic)).rejects.toMatchObject({
    retriable: false,
    message: expect.stringContaining("being restored")
  })
  const writer = new Writer("early", 1)
  await on((client) =>
    Effect.all([
      writer.initialize(client),
      writer.join(client, topic),
      writer.end(client, false),
      writer.initialize(client)
    ])
  )
  const topics = [{ topic, partitions: [{ fetchOffset: 1 }] }]
  const fetched = await on((client) => atLeader(client, topic, 0, (at) => at.requestIn(FetchApi, 12, { topics })))
  expect(fetched.responses[0]!.partitions[0]!.errorCode).toBe(ErrorCode.OFFSET_NOT_AVAILABLE)
  expect((await commandLine("doctor", bootstrap)).stdout).toContain("The restore of topic half is unfinished")
  const backup = await commandLine("backup", join(folder, "backup"), "--topic", topic, "-b", bootstrap)
  expect(backup).toEqual(failure("its restore is unfinished"))
  const warning = 'warning: Topic "half" is being restored. Read it after the restore has finished.\n'
  expect(await commandLine("consume", topic, "-b", bootstrap)).toEqual({ code: 0, stdout: "", stderr: warning })

  expect(await restore(archive, "--at", timeOf(2))).toEqual(failure(`of another topic or time (${timeOf(1)})`))
  expect(await restore(archive)).toEqual(RESTORED)
  expect(await logOf(topic)).toEqual({ start: 0, end: 1, offsets: [0] })
})

it("finds the last point of a deleted topic, and takes over its empty successor", async () => {
  const archive = archiveOf("gone")
  await archive.add([topicOf("gone", { partitions: 2 })], [{ topicId: "gone", partition: 1, batches: [batchAt([0])] }])
  const advice = `For the topic that was deleted, use --at ${timeOf(1)}.`
  const successors = [[], [topicOf("gone", { topicId: "half", configs: { "import.source": "other" } })]]
  const planned = expect.stringContaining(`1 topic will be restored as of ${timeOf(1)}: gone.`)
  for (const [index, topics] of successors.entries()) {
    await archive.add(topics)
    const lack = index === 0 ? `no topic gone as of ${timeOf(2)}.` : "was being restored."
    expect(await restore(archive, "--topic", "gone", "--at", timeOf(index + 2))).toEqual(failure(`${lack} ${advice}`))
    expect(await restore(archive, "--topic", "gone", "--dry-run")).toMatchObject({ code: 0, stdout: planned })
  }
  await archive.add([topicOf("gone", { topicId: "new" })])
  await on((client) => Admin.createTopic(client, { name: "gone", configs: new Map([["retention.bytes", "1"]]) }))
  const flags = ["--topic", "gone"]
  expect(await restore(archive, ...flags, "--config", "retention.ms=5ms")).toEqual(failure("would delete right after"))
  expect(await restore(archive, ...flags, "-r", "1")).toEqual(failure("its replication factor is 3, not 1"))
  expect(await restore(archive, ...flags)).toEqual({
    ...RESTORED,
    stderr: expect.stringContaining("loses its retention.bytes")
  })
  expect(await logOf("gone", 1)).toEqual({ start: 0, end: 1, offsets: [0] })
})

it("asks which deleted topic of a name to restore only if the last one is smaller", async () => {
  const archive = archiveOf("twice")
  await archive.add([topicOf("twice")], [{ topicId: "twice", batches: [batchAt([0, 1])] }])
  await archive.add([topicOf("twice", { topicId: "again" })], [{ topicId: "again", batches: [batchAt([0])] }])
  await archive.add([])
  expect(await restore(archive, "--topic", "twice")).toEqual(
    failure(`For the topic that was deleted, use --at ${timeOf(1)}. For the new topic, use --at ${timeOf(2)}.`)
  )
  await archive.add([topicOf("twice", { topicId: "last" })], [{ topicId: "last", batches: [batchAt([0, 1, 2])] }])
  await archive.add([])
  const { code, stderr } = await restore(archive, "--topic", "twice")
  expect([code, stderr.match(/another topic named twice, with \d/g)?.map((line) => line.at(-1))]).toEqual([
    0,
    ["2", "1"]
  ])
  expect((await logOf("twice")).end).toBe(3)
})

it("takes each topic from its own last point, also when it continues after a failure", async () => {
  const archive = archiveOf("several")
  const names = ["kept", "second", "first"]
  for (let offset = 0; offset < names.length; offset++) {
    const left = names.slice(0, names.length - offset)
    await archive.add(
      left.map((name) => topicOf(name)),
      left.map((topicId) => ({ topicId, batches: [batchAt([offset])] }))
    )
  }
  const flags = names.toReversed().flatMap((name) => ["--topic", name])
  const pack = join(archive.store.location, keyOf(TIMELINE, "packs", packName(3, "a")))
  const bytes = readFileSync(pack)
  writeFileSync(pack, Buffer.alloc(bytes.length))
  expect(await restore(archive, ...flags)).toEqual(failure("Cannot read offsets 2 to 2 of kept-0"))
  expect(await restore(archive, ...flags, "--verify-only")).toEqual(failure("has a wrong checksum"))
  writeFileSync(pack, bytes)
  const verified = JSON.parse((await restore(archive, ...flags, "--verify-only", "--json")).stdout)
  const { points } = JSON.parse((await restore(archive, ...flags, "--json")).stdout)
  expect(points).toMatchObject(names.toReversed().map((topic, index) => ({ topic, time: timeOf(index + 1) })))
  expect(verified.points).toEqual(points)
  for (const [index, name] of names.entries()) expect((await logOf(name)).end).toBe(3 - index)
})

it("finishes a named topic of a failed restore, while another one stays damaged", async () => {
  const archive = archiveOf("apart")
  const topics = [topicOf("sound"), topicOf("rotten")]
  await archive.add(topics, [{ topicId: "sound", batches: [batchAt([0])] }])
  await archive.add(topics, [{ topicId: "rotten", batches: [batchAt([0])] }])
  const pack = join(archive.store.location, keyOf(TIMELINE, "packs", packName(2, "a")))
  writeFileSync(pack, Buffer.alloc(readFileSync(pack).length))
  expect(await restore(archive)).toEqual(failure("Cannot read offsets 0 to 0 of rotten-0"))
  expect(await restore(archive, "--topic", "sound")).toEqual(RESTORED)
  expect(await logOf("sound")).toEqual({ start: 0, end: 1, offsets: [0] })
  const backup = (...flags: Array<string>) =>
    commandLine("backup", join(folder, "all-but-one"), ...flags, "-b", bootstrap)
  expect(await backup()).toMatchObject({ code: 1, stderr: expect.stringContaining("its restore is unfinished") })
  const all = await on(Admin.listTopics)
  const others = all.flatMap(({ name }) => (name === "sound" ? [] : ["--skip-topic", name!]))
  expect(await backup(...others)).toMatchObject({ code: 0, stdout: expect.stringContaining("1 topic") })
})

it("verifies the records of a deleted topic, which the newest point lacks", async () => {
  const archive = archiveOf("rotten")
  await archive.add([topicOf("rotten"), topicOf("sound")], [{ topicId: "rotten", batches: [batchAt([0])] }])
  await archive.add([topicOf("sound")])
  const pack = join(archive.store.location, keyOf(TIMELINE, "packs", packName(1, "a")))
  writeFileSync(pack, readFileSync(pack).fill(1, 7, 8))
  const flags = ["--topic", "sound", "--topic", "rotten", "--verify-only"]
  expect(await restore(archive, ...flags)).toEqual(failure("has a wrong checksum"))
})

it("needs consent for a deleted topic's last point if that may have part of a transaction", async () => {
  const archive = archiveOf("torn")
  await archive.add([topicOf("torn")], [{ topicId: "torn", batches: [batchAt([0])] }])
  await archive.add([topicOf("torn")], [{ topicId: "torn", batches: [batchAt([1])] }], "partial")
  await archive.add([])
  const { code, stderr } = await restore(archive, "--topic", "torn", "--topic", "misspelled")
  expect(code).toBe(1)
  expect(stderr).toContain("The last point with topic torn may contain part of a transaction")
  expect(stderr).toContain(`to ${timeOf(2)} to accept it, or to ${timeOf(1)} for the last consistent point`)
  expect(stderr).toContain("no topic misspelled")
  expect(await restore(archive, "--topic", "torn", "--at", timeOf(2))).toEqual(RESTORED)
})

it("reports an unreadable last point with the other obstacles, unless the restore does not need it", async () => {
  const archive = archiveOf("unreadable")
  const { name } = await archive.add([topicOf("lost"), topicOf("reused")])
  await archive.checkpoint(await archive.add([]))
  await archive.add([topicOf("reused", { topicId: "again" })], [{ topicId: "again", batches: [batchAt([0])] }])
  await archive.add([])
  writeFileSync(join(archive.store.location, keyOf(TIMELINE, "journal", formatEntryName(name))), "damaged")
  const { code, stderr } = await restore(archive, "--topic", "lost", "--topic", "misspelled")
  expect(code).toBe(1)
  expect(stderr).toContain(`The point of ${timeOf(1)} cannot be read`)
  expect(stderr).toContain("no topic misspelled")
  expect(await restore(archive, "--topic", "reused")).toEqual({
    ...RESTORED,
    stderr: expect.stringMatching(/another topic named reused, with the records.*more records may be left out/s)
  })
})

it("says that a misspelled location has neither a backup nor an archive", async () => {
  expect(await restore(archiveOf("misspelled"))).toEqual(failure("It is not an archive either. Check the location."))
})

it("reopens an empty topic that gets a record just before it is closed", async () => {
  const archive = archiveOf("raced")
  await archive.add([topicOf("raced")], [{ topicId: "raced", batches: [batchAt([0])] }])
  await on((client) => Admin.createTopic(client, { name: "raced" }))
  const gate = cluster.faults.on("IncrementalAlterConfigs").hold()
  const result = restore(archive)
  await gate.waitForHits(1)
  await send("raced")
  gate.open()
  expect(await result).toEqual(failure("has held records"))
  expect(await send("raced")).toMatchObject({ baseOffset: 1 })
})

it("leaves a topic unfinished that was unfinished in the archive", async () => {
  const archive = archiveOf("nested")
  const topic = topicOf("nested", { configs: { "import.source": "earlier" } })
  const { name } = topic
  const point = await archive.add([topic])
  await on((client) =>
    Admin.createTopic(client, { name, configs: new Map([["import.source", sourceOf(point, topic)]]) })
  )
  await on((client) => copyLogs(client, archive.store, point, [{ topic, name }]))
  await on((client) => openTopics(client, [{ topic, name }]))
  await expect(send(name)).rejects.toThrow("being restored")
})

it("accepts only valid batches from the topic's source, and each only once", async () => {
  const topic = "raw"
  await on((client) => Admin.createTopic(client, { name: topic, configs: new Map([["import.source", "mine"]]) }))
  const { topicId } = await on((client) => client.placement(topic))
  const target = { topic, topicId, partition: 0, source: "mine" }
  const write = (...batches: Array<Uint8Array>) =>
    on((client) => importBatches(client, target, batches, { offset: 0, endOffset: batches.length }))
  await expect(on((client) => importedEnd(client, { ...target, source: "x" }))).rejects.toThrow("does not name this")
  await expect(write(batchAt([0], { producerId: 1 }))).rejects.toThrow("has a producer id")
  expect(await write(batchAt([0]))).toBe(1)
  expect(await write(batchAt([0]), batchAt([1]))).toBe(2)
})

it("writes many small batches once, although the leader dies before it responds", async () => {
  const archive = archiveOf("many")
  const offsets = Array.from({ length: 4_200 }, (_, i) => i)
  await archive.add([topicOf("many")], [{ topicId: "many", batches: offsets.map((offset) => batchAt([offset])) }])
  const gate = onImports("many", { hasRecords: true }).hold("after")
  const result = restore(archive)
  await gate.isHolding
  await cluster.kill(cluster.leaderOf("many", 0))
  gate.remove()
  expect(await result).toEqual(RESTORED)
  expect(await logOf("many")).toEqual({ start: 0, end: offsets.length, offsets })
})
