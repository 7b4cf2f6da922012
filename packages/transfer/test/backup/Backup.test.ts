import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync
} from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readPartition } from "@chronik-effect/client/consume/Fetch.ts"
import { makeProducer } from "@chronik-effect/client/produce/Produce.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { runWithFiles } from "@chronik-effect/platform/input/FileAccess.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect, type Scope } from "effect"
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest"
import { Writer } from "../../../../test/simulation/server/scenes/Writer.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { onImports } from "../../../../test/support/PrivateFaults.ts"
import { TerminalProgress } from "../../../cli/src/render/TerminalProgress.ts"
import { sha256Of } from "../../src/backup/Manifest.ts"
import { writePartition } from "../../src/backup/RestoreRecords.ts"
import { performSteps } from "../../src/backup/RestoreSteps.ts"
import { completeManifest, verifyTopics } from "../../src/backup/Verify.ts"
import { TransferError } from "../../src/errors/TransferError.ts"
import { sendError } from "../objects/Endpoint.ts"
import { type S3Server, startS3Server } from "../objects/S3Server.ts"

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 })

const folder = mkdtempSync(join(tmpdir(), "chronik-backup-"))
let source: EmbeddedBroker
let target: EmbeddedBroker

beforeAll(async () => {
  const config = { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 }
  source = await startEmbedded({ config })
  target = await startEmbedded({ config: { ...config, "log.retention.bytes": 123_456_789 } })
})
afterEach(() => void vi.restoreAllMocks())
afterAll(async () => {
  await Promise.all([source.close(), target.close()])
  rmSync(folder, { recursive: true, force: true })
})

const on = <A, E>(
  { bootstrap }: Pick<EmbeddedBroker, "bootstrap">,
  call: (client: KafkaClient) => Effect.Effect<A, E, Scope.Scope>
): Promise<A> => Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap }), call)))

const create = (broker: EmbeddedBroker, name: string, configs: Record<string, string> = {}, partitions = 1) =>
  on(broker, (client) => Admin.createTopic(client, { name, partitions, configs: new Map(Object.entries(configs)) }))

const write = (
  broker: Pick<EmbeddedBroker, "bootstrap">,
  topic: string,
  records: ReadonlyArray<RecordInput>,
  partition = 0,
  codec: Codec = Codec.NONE
) =>
  on(broker, (client) =>
    Effect.flatMap(makeProducer(client, { codec }), (producer) => producer.send(topic, partition, records))
  )

const record = (value: string | Uint8Array, timestamp = Date.now()) => ({
  key: Buffer.from("k"),
  value: Buffer.from(value),
  timestamp
})

/** The committed records of a partition without their offsets, in a form that is quick to compare. */
const contentOf = (broker: Pick<EmbeddedBroker, "bootstrap">, topic: string, partition = 0) =>
  on(broker, (client) =>
    Effect.gen(function* () {
      const start = yield* Admin.listOffset(client, topic, partition, Admin.EARLIEST)
      const records = yield* readPartition(
        client,
        topic,
        partition,
        start,
        yield* Admin.lastStableOffset(client, topic, partition)
      )
      const text = (bytes: Uint8Array | null) => (bytes === null ? null : Buffer.from(bytes).toString("latin1"))
      return records.map(({ timestamp, key, value, headers }) => ({
        timestamp,
        key: text(key),
        value: text(value),
        headers
      }))
    })
  )

const configsOf = async (broker: Pick<EmbeddedBroker, "bootstrap">, topic: string) => {
  const configs = await on(broker, (client) => Admin.topicConfigs(client, topic))
  return Object.fromEntries(configs.filter(({ source }) => source === 1).map(({ name, value }) => [name, value]))
}

const topicsOf = async (broker: EmbeddedBroker) => (await on(broker, Admin.listTopics)).map(({ name }) => name)

/** Each topic is backed up into a directory of its name. */
const backup = (topic: string, ...flags: ReadonlyArray<string>) =>
  commandLine("backup", join(folder, topic), "--topic", topic, ...flags, "-b", source.bootstrap)
const restore = (name: string, ...flags: ReadonlyArray<string>) =>
  commandLine("restore", join(folder, name), ...flags, "-b", target.bootstrap)

const backedUp = async (topic: string, records: ReadonlyArray<RecordInput> = [record("a"), record("b")]) => {
  await create(source, topic)
  for (const one of records) await write(source, topic, [one])
  expect(await backup(topic)).toMatchObject({ code: 0 })
}

/** Ends the next command after its first piece of work in the phase. */
const interruptIn = (phase: string): void => {
  const start = vi.spyOn(TerminalProgress.prototype, "start")
  const advance = vi.spyOn(TerminalProgress.prototype, "advance").mockImplementation((units) => {
    if (units === 0 || start.mock.lastCall?.[0] !== phase) return
    advance.mockRestore()
    throw new CliFailure("Interrupted.", 130)
  })
}

/** A cluster that cannot import, like Apache Kafka: its only user lacks "alter" on the cluster. */
const startRestricted = async (config: Record<string, string | number> = {}) => {
  const acls = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }
  const cluster = await startCluster({ nodes: 1, config: { ...acls, ...config } })
  onTestFinished(() => cluster.close())
  const added = await commandLine(
    "acl",
    "add",
    "ANONYMOUS",
    "describe,describe-configs",
    "--cluster",
    "--yes",
    "-b",
    cluster.bootstrap
  )
  expect(added.code).toBe(0)
  return cluster
}

const large = (count: number) => Array.from({ length: count }, (_, i) => record(Buffer.alloc(600_000, i)))

describe("backup and restore", () => {
  it("keep records, timestamps, partitions and configs, in private files", async () => {
    const configs = { "message.timestamp.type": "LogAppendTime", "max.message.bytes": "3000000" }
    await create(source, "exact", configs, 3)
    const headers = [
      { key: "b", value: Uint8Array.of(0, 0xc8) },
      { key: "", keyBytes: Uint8Array.of(0xff), value: null },
      { key: "b", value: new Uint8Array(0) }
    ]
    await write(source, "exact", [{ key: null, value: null, headers }, record("")], 0, Codec.GZIP)
    await write(source, "exact", [record(Buffer.alloc(2_000_000, 0xfe))], 2)
    // The topic now rejects records that it already holds.
    await commandLine(
      "topic",
      "alter",
      "exact",
      "--config",
      "max.message.bytes=1000",
      "--config",
      "cleanup.policy=compact",
      "-b",
      source.bootstrap
    )
    expect((await backup("exact")).stdout).toContain("Backed up 1 topic (1.9MiB)")
    const directory = join(folder, "exact")
    const modes = [".", ...readdirSync(directory)].map((name) => statSync(join(directory, name)).mode & 0o777)
    if (process.platform !== "win32") expect(modes).toEqual([0o700, 0o600, 0o600, 0o600, 0o600])
    expect(await restore("exact")).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("Restored 3 records in 1 topic")
    })
    for (const partition of [0, 1, 2])
      expect(await contentOf(target, "exact", partition)).toEqual(await contentOf(source, "exact", partition))
    expect(await configsOf(target, "exact")).toEqual({ ...(await configsOf(source, "exact")), "retention.bytes": "-1" })
  })

  it.each(["whole", "resumed"])("lift the target's record size limit until the end of a %s restore", async (run) => {
    const topic = `inflated-${run}`
    const strict = await startRestricted({ "max.decompressed.message.bytes": 100 })
    await create(source, topic)
    await write(source, topic, large(3), 0, Codec.GZIP)
    await backup(topic)
    const restoreStrictly = () => commandLine("restore", join(folder, topic), "-b", strict.bootstrap)
    if (run === "resumed") {
      interruptIn("Restoring")
      expect(await restoreStrictly()).toMatchObject({ code: 130 })
    }
    expect(await restoreStrictly()).toMatchObject({ code: 0 })
    expect(await contentOf(strict, topic)).toEqual(await contentOf(source, topic))
    expect(await configsOf(strict, topic)).toEqual({})
  })

  it("copy only committed records, and translate group offsets across gaps", async () => {
    await create(source, "gaps")
    await write(source, "gaps", [record("deleted"), record("a")])
    const writer = new Writer("writer", 2)
    await on(source, (client) =>
      Effect.gen(function* () {
        yield* Admin.deleteRecords(client, "gaps", 0, 1)
        yield* writer.initialize(client, 60_000)
        for (const [value, committed] of [
          ["aborted", false],
          ["b", true],
          ["c", true]
        ] as const) {
          yield* writer.send(client, "gaps", record(value))
          yield* writer.end(client, committed)
        }
        yield* writer.send(client, "gaps", record("open"))
        for (const offset of [0, 1, 2, 4, 5, 7, 9]) {
          yield* setGroupOffsets(client, `at-${offset}`, [{ topic: "gaps", partition: 0, offset, metadata: "m" }])
        }
      })
    )
    expect(await backup("gaps", "--timeout", "2s")).toMatchObject({ code: 0, stderr: "" })
    expect(await restore("gaps", "--topic", "gaps=renamed")).toMatchObject({ code: 0 })
    expect((await contentOf(target, "renamed")).map(({ value }) => value)).toEqual(["a", "b", "c"])
    for (const [before, offset] of [
      [0, 0],
      [1, 0],
      [2, 1],
      [4, 1],
      [5, 2],
      [7, 3],
      [9, 3]
    ]) {
      expect(await on(target, (client) => groupOffsets(client, `at-${before}`))).toEqual([
        { topic: "renamed", partition: 0, offset, metadata: "m" }
      ])
    }
    await on(target, (client) => setGroupOffsets(client, "at-0", [{ topic: "renamed", partition: 0, offset: 3 }]))
    expect(await restore("gaps", "--topic", "gaps=renamed")).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("Group at-0 has committed other offsets")
    })
    expect(await on(target, (client) => groupOffsets(client, "at-0"))).toMatchObject([{ offset: 3 }])
  })

  it("warn if a topic has lost records before its groups are restored", async () => {
    await create(source, "trimmed")
    for (const value of ["a", "b", "c"]) await write(source, "trimmed", [record(value)])
    for (const offset of [1, 2])
      await on(source, (client) =>
        setGroupOffsets(client, `trimmed-${offset}`, [{ topic: "trimmed", partition: 0, offset }])
      )
    expect(await backup("trimmed")).toMatchObject({ code: 0 })
    expect(await restore("trimmed", "--skip-groups")).toMatchObject({ code: 0 })
    await on(target, (client) => Admin.deleteRecords(client, "trimmed", 0, 2))
    const { code, stderr } = await restore("trimmed")
    expect([code, stderr.match(/has since lost records that group \S+/g)]).toEqual([
      3,
      ["has since lost records that group trimmed-1"]
    ])
  })

  it("finish no topic before the groups and all records are restored", async () => {
    const topics = ["first-jobs", "second-jobs"]
    for (const topic of topics) {
      await create(source, topic, { "retention.ms": "3600000" })
      await write(source, topic, [record("a"), record("b")])
    }
    const offsets = topics.map((topic) => ({ topic, partition: 0, offset: 1 }))
    await on(source, (client) => setGroupOffsets(client, "workers", offsets))
    expect(await backup("first-jobs", "--topic", "second-jobs")).toMatchObject({ code: 0 })
    const marks = () => Promise.all(topics.map(async (topic) => (await configsOf(target, topic))["import.source"]))
    interruptIn("Restoring")
    expect(await restore("first-jobs")).toMatchObject({ code: 130 })
    expect(await on(target, (client) => groupOffsets(client, "workers"))).toMatchObject([{ offset: 1 }, { offset: 1 }])
    expect(await marks()).toEqual(topics.map(() => expect.stringMatching(/^backup \w+$/)))
    expect(await restore("first-jobs")).toMatchObject({ code: 0 })
    expect(await marks()).toEqual([undefined, undefined])
  })

  it("finish no topic if the configs of a share group are rejected", async () => {
    const reason = { _tag: "group-configs-rejected", group: "workers", detail: "" } as const
    const groups = {
      count: 1,
      topics: new Set<string>(),
      commit: Effect.void,
      configure: Effect.fail(new TransferError(reason))
    }
    const finish = Effect.die("Retention has started.")
    const steps = {
      topics: [],
      total: 0,
      prepare: () => Effect.void,
      groups,
      copy: Effect.void,
      finish
    }
    const restoring = on(target, () => performSteps(steps, { start: () => {} } as never))
    await expect(restoring).rejects.toMatchObject({ reason })
  })

  it.each(["has left", "still runs"])("undo or report a reset by an early consumer that %s", async (fate) => {
    const [topic, groupId] = [`early-${fate.at(0)}`, `early-${fate.at(0)}`]
    await create(source, topic)
    await write(source, topic, [record("a"), record("b")])
    await on(source, (client) => setGroupOffsets(client, groupId, [{ topic, partition: 0, offset: 2 }]))
    expect(await backup(topic)).toMatchObject({ code: 0 })
    const cluster = await startRestricted()
    const gate = cluster.faults.on("Produce", { topic }).hold()
    const result = commandLine("restore", join(folder, topic), "-b", cluster.bootstrap)
    await gate.waitForHits(1)
    await on(cluster, (client) => setGroupOffsets(client, groupId, [{ topic, partition: 0, offset: 0 }]))
    const member = { memberId: "early", memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
    const beat = { ...member, groupId, subscribedTopicNames: [topic] }
    if (fate === "still runs")
      await on(cluster, (client) => client.atCoordinator(groupId, (at) => at.request(ConsumerGroupHeartbeatApi, beat)))
    gate.open()
    const { code, stderr } = await result
    const [{ offset } = { offset: -1 }] = await on(cluster, (client) => groupOffsets(client, groupId))
    const retention = (await configsOf(cluster, topic))["retention.ms"]
    if (fate === "has left") expect([code, offset, retention]).toEqual([0, 2, undefined])
    else expect([code, stderr, retention]).toEqual([1, expect.stringContaining("active members"), "-1"])
  })

  it("resume after an interruption without duplicates, and with what was written meanwhile", async () => {
    await create(source, "resumed")
    for (const one of large(9)) await write(source, "resumed", [one])
    interruptIn("Backing up")
    expect(await backup("resumed")).toMatchObject({
      code: 130,
      stderr: expect.stringContaining("Run the same command again")
    })
    expect((await restore("resumed")).stderr).toContain("is incomplete")
    const file = join(folder, "resumed", "0-0.batches")
    appendFileSync(file, readFileSync(file).subarray(0, 1_000))
    await write(source, "resumed", [record("after the start")])
    const expected = await contentOf(source, "resumed")
    expect(await backup("resumed")).toMatchObject({ code: 0, stderr: "" })
    interruptIn("Restoring")
    expect(await restore("resumed")).toMatchObject({ code: 130 })
    expect(JSON.parse((await restore("resumed", "--json")).stdout)).toMatchObject({ records: 10, alreadyRestored: 1 })
    expect(await contentOf(target, "resumed")).toEqual(expected)
    expect(await configsOf(target, "resumed")).toEqual({ "retention.bytes": "-1" })
  })
})

describe("backup", () => {
  it.each(["plain", "committed", "surrounded"])(
    "fails, and is no backup, if a %s record is behind an open transaction",
    async (kind) => {
      const topic = `behind-${kind}`
      const [open, other] = [new Writer(`open-${kind}`, 2), new Writer(`other-${kind}`, 2)]
      await create(source, topic)
      await on(source, (client) =>
        Effect.andThen(open.initialize(client, 60_000), () => open.send(client, topic, record("open")))
      )
      if (kind === "plain") await write(source, topic, [record("a")])
      else {
        await on(source, (client) => other.initialize(client, 60_000))
        await on(source, (client) =>
          Effect.andThen(other.send(client, topic, record("a")), () => other.end(client, true))
        )
      }
      if (kind === "surrounded") await on(source, (client) => open.send(client, topic, record("open too")))
      const stderr = expect.stringContaining(`behind an open transaction in ${topic}-0, at offset 0`)
      expect(await backup(topic, "--timeout", "2s")).toMatchObject({ code: 1, stderr })
      expect((await restore(topic, "--verify-only")).stderr).toContain("contains no backup")
      await on(source, (client) => open.end(client, false))
      expect([(await backup(topic)).code, (await restore(topic)).code]).toEqual([0, 0])
      expect((await contentOf(target, topic)).map(({ value }) => value)).toEqual(["a"])
    }
  )

  it("does not wait for a transaction that begins after it", async () => {
    await using cluster = await startCluster({ nodes: 1, config: { "transaction.state.log.num.partitions": 1 } })
    const [first, second] = [new Writer("first", 2), new Writer("second", 2)]
    await on(cluster, (client) => Admin.createTopic(client, { name: "steady", partitions: 1 }))
    for (const writer of [first, second]) await on(cluster, (client) => writer.initialize(client, 60_000))
    await on(cluster, (client) => first.send(client, "steady", record("a")))
    await write(cluster, "steady", [record("b")])
    const result = commandLine("backup", join(folder, "steady"), "-b", cluster.bootstrap)
    await expect.poll(() => cluster.requests({ api: "ListOffsets", topic: "steady" }).length).toBeGreaterThan(3)
    await on(cluster, (client) => second.send(client, "steady", record("later")))
    await write(cluster, "steady", [record("behind the later one")])
    await on(cluster, (client) => first.end(client, true))
    expect([(await result).code, (await restore("steady")).code]).toEqual([0, 0])
    expect((await contentOf(target, "steady")).map(({ value }) => value)).toEqual(["a", "b"])
  })

  it.each(["two runs", "two reads"])("has no hole if records are deleted between %s", async (moment) => {
    const topic = `moving-${moment.at(-2)}`
    await using cluster = await startCluster({ nodes: 1 })
    const configs = new Map([["cleanup.policy", "compact,delete"]])
    await on(cluster, (client) => Admin.createTopic(client, { name: topic, partitions: 1, configs }))
    for (const one of large(9)) await write(cluster, topic, [one])
    const run = () => commandLine("backup", join(folder, topic), "-b", cluster.bootstrap)
    const gate = cluster.faults
      .on("Fetch", { where: ({ request }) => request?.topics[0]?.partitions[0]?.fetchOffset !== 0 })
      .hold()
    if (moment === "two runs") interruptIn("Backing up")
    const result = run()
    await (moment === "two runs" ? result : gate.waitUntilHeld())
    await on(cluster, (client) => Admin.deleteRecords(client, topic, 0, 8))
    await write(cluster, topic, [record("newest")])
    gate.open()
    expect(await (moment === "two runs" ? run() : result)).toMatchObject({ code: 0 })
    await restore(topic)
    expect(await contentOf(target, topic)).toEqual(await contentOf(cluster, topic))
  })

  it("does not resume once a tombstone may be gone", async () => {
    await create(source, "forgetful", { "cleanup.policy": "compact", "delete.retention.ms": "0" })
    await write(source, "forgetful", [record("a")])
    interruptIn("Backing up")
    await backup("forgetful")
    expect(await backup("forgetful")).toMatchObject({ code: 1, stderr: expect.stringContaining("delete.retention.ms") })
  })

  it("does not resume with a topic that was recreated", async () => {
    await create(source, "recreated")
    await write(source, "recreated", [record("a")])
    interruptIn("Backing up")
    await backup("recreated")
    await on(source, (client) => Admin.deleteTopic(client, "recreated"))
    await create(source, "recreated")
    expect(await backup("recreated")).toMatchObject({ code: 1, stderr: expect.stringContaining("has been deleted") })
  })

  it("overwrites nothing", async () => {
    await backedUp("twice")
    expect(await backup("twice")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("already holds a complete backup")
    })
    expect((await commandLine("backup", folder, "-b", source.bootstrap)).stderr).toContain("is not empty")
  })
})

describe("restore", () => {
  beforeAll(() => backedUp("intact"))

  const flipped = (at: number) => (bytes: Buffer) =>
    Buffer.from(bytes).fill(
      bytes.at(at)! ^ 1,
      (at + bytes.length) % bytes.length,
      ((at + bytes.length) % bytes.length) + 1
    )
  const replaced = (from: string, to: string) => (bytes: Buffer) => String(bytes).replace(from, to)
  it.each([
    ["a changed offset", "0-0.batches", flipped(11), "corrupt batch at byte 0"],
    ["a changed value", "0-0.batches", flipped(-2), "corrupt batch"],
    [
      "a missing batch",
      "0-0.batches",
      (bytes: Buffer) => bytes.subarray(0, bytes.length / 2),
      "does not match its checksum"
    ],
    [
      "a changed manifest",
      "manifest.json",
      replaced('"startOffset": 0', '"startOffset": 1'),
      "does not match its checksum"
    ],
    ["a newer format", "manifest.json", replaced('"format": 2', '"format": 3'), "Upgrade chronik-effect"]
  ])("writes nothing from a backup with %s", async (name, file, change, message) => {
    cpSync(join(folder, "intact"), join(folder, name), { recursive: true })
    writeFileSync(join(folder, name, file), change(readFileSync(join(folder, name, file))))
    expect(await restore(name)).toMatchObject({ code: 1, stderr: expect.stringContaining(message) })
    expect(await topicsOf(target)).not.toContain("intact")
  })

  it("reads format 1, which has no share groups", async () => {
    await backedUp("format-1")
    const path = join(folder, "format-1", "manifest.json")
    const manifest = { ...JSON.parse(readFileSync(path, "utf8")).backup, shareGroups: undefined }
    writeFileSync(path, JSON.stringify({ format: 1, sha256: sha256Of(manifest), backup: manifest }))
    expect(await restore("format-1")).toMatchObject({ code: 0 })
    expect((await contentOf(target, "format-1")).map(({ value }) => value)).toEqual(["a", "b"])
  })

  it.each([1, 2, 3])("does not append to a topic that holds %i other records", async (count) => {
    const topic = `occupied-${count}`
    await create(target, topic)
    await write(
      target,
      topic,
      Array.from({ length: count }, () => record("other"))
    )
    expect(await restore("intact", "--topic", `intact=${topic}`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("does not match the backup")
    })
    expect(await contentOf(target, topic)).toHaveLength(count)
    expect(await configsOf(target, topic)).toEqual({})
  })

  it("keeps other producers out of an unfinished topic, which is a condition", async () => {
    await backedUp("closed", large(3))
    interruptIn("Restoring")
    await restore("closed")
    await expect(write(target, "closed", [record("other")])).rejects.toThrow("is being restored")
    const doctor = async () => (await commandLine("doctor", "-b", target.bootstrap)).stdout
    expect(await doctor()).toContain("The restore of topic closed is unfinished")
    expect((await restore("intact", "--topic", "intact=closed")).stderr).toContain(
      "unfinished restore of another topic"
    )
    expect(await restore("closed")).toMatchObject({ code: 0 })
    expect(await contentOf(target, "closed")).toEqual(await contentOf(source, "closed"))
    expect(await doctor()).not.toContain("topic closed")
  })

  it("does not continue an unfinished topic from another backup of the same topic", async () => {
    await backedUp("grown", large(3))
    await write(source, "grown", [record("later")])
    await commandLine("backup", join(folder, "grown-later"), "--topic", "grown", "-b", source.bootstrap)
    interruptIn("Restoring")
    await restore("grown")
    expect((await restore("grown-later")).stderr).toContain("unfinished restore of another topic or time")
  })

  it("continues an unfinished topic beside a waiting consumer", async () => {
    await create(source, "awaited")
    for (const one of large(3)) await write(source, "awaited", [one])
    await on(source, (client) => setGroupOffsets(client, "waiting", [{ topic: "awaited", partition: 0, offset: 2 }]))
    await backup("awaited")
    interruptIn("Restoring")
    await restore("awaited")
    const member = { groupId: "waiting", memberId: "m", memberEpoch: 0, rebalanceTimeoutMs: 60_000 }
    const beat = { ...member, subscribedTopicNames: ["awaited"], topicPartitions: [] }
    await on(target, (client) => client.atCoordinator("waiting", (at) => at.request(ConsumerGroupHeartbeatApi, beat)))
    expect(await restore("awaited")).toMatchObject({ code: 0 })
    expect(await on(target, (client) => groupOffsets(client, "waiting"))).toMatchObject([{ offset: 2 }])
  })

  it("opens no topic without its redrive log", async () => {
    const topics = ["dead-a", "dead-b", "queue.redriven.workers"]
    for (const topic of topics) {
      await create(source, topic)
      await write(source, topic, [record("a")])
    }
    await backup("dead-a", ...topics.slice(1).flatMap((topic) => ["--topic", topic]))
    await using cluster = await startCluster({ nodes: 1 })
    onImports(topics[2]!).error("INVALID_RECORD")
    const { stderr } = await commandLine("restore", join(folder, "dead-a"), "--timeout", "1s", "-b", cluster.bootstrap)
    expect(stderr).toMatch(/INVALID_RECORD.*\(0% of the records\)/s)
    for (const topic of topics) expect(await configsOf(cluster, topic)).toHaveProperty(["import.source"])
  })

  it("does not rely on import.source in a broker without private calls, which may ignore it", async () => {
    await backedUp("foreign", large(3))
    await using cluster = await startCluster({ nodes: 1 })
    const { requestIn } = Connection.prototype
    vi.spyOn(Connection.prototype, "requestIn").mockImplementation(function (this: Connection, ...request) {
      this.offeredPrivately = new Map()
      return requestIn.apply(this, request)
    })
    interruptIn("Restoring")
    await commandLine("restore", join(folder, "foreign"), "-b", cluster.bootstrap)
    const configs = await configsOf(cluster, "foreign")
    expect([configs["import.source"], configs["retention.ms"]]).toEqual([undefined, "-1"])
  })

  it("continues in an open topic, as an earlier build leaves it", async () => {
    await backedUp("open", large(3))
    await create(target, "open", { "message.timestamp.before.max.ms": "9223372036854775806", "retention.ms": "-1" })
    const [first] = await on(source, (client) => readPartition(client, "open", 0, 0, 1))
    await write(target, "open", [first!])
    expect(JSON.parse((await restore("open", "--json")).stdout)).toMatchObject({ records: 3, alreadyRestored: 1 })
    expect(await contentOf(target, "open")).toEqual(await contentOf(source, "open"))
    expect(await configsOf(target, "open")).toEqual({ "retention.bytes": "-1" })
  })

  it.each([
    ["own", {}, true],
    ["temporary", { "message.timestamp.before.max.ms": "9223372036854775806" }, false]
  ])("removes the %s retention of an empty topic, and warns only of the user's", async (topic, mark, warns) => {
    await backedUp(topic, [record("a")])
    await create(target, topic, { ...mark, "retention.ms": "-1" })
    expect((await restore(topic)).stderr.includes("loses its retention.ms")).toBe(warns)
    expect(await configsOf(target, topic)).toEqual({ "retention.bytes": "-1" })
  })

  describe("of three topics", () => {
    const topics = ["three-a", "three-b", "three-c"]
    beforeAll(async () => {
      for (const topic of topics) {
        await create(source, topic, { "retention.ms": "3600000" })
        await write(source, topic, [record("a"), record("b")])
      }
      expect(await backup("three-a", "--topic", "three-b", "--topic", "three-c")).toMatchObject({ code: 0 })
    })
    type Place = Pick<EmbeddedBroker, "bootstrap">
    const restoreAt = ({ bootstrap }: Place) => commandLine("restore", join(folder, "three-a"), "-b", bootstrap)
    const allConfigs = (cluster: Place) => Promise.all(topics.map((topic) => configsOf(cluster, topic)))
    const OWN = { "retention.ms": "3600000" }

    it("finishes the complete ones, and continues although producers have written to those", async () => {
      await using cluster = await startCluster({ nodes: 1 })
      const fault = onImports("three-b").error("INVALID_RECORD")
      expect(await restoreAt(cluster)).toMatchObject({ code: 1, stderr: expect.stringContaining("INVALID_RECORD") })
      expect(await allConfigs(cluster)).toEqual([OWN, { ...OWN, "import.source": expect.any(String) }, OWN])
      fault.remove()
      await write(cluster, "three-a", [record("live")])
      expect(await restoreAt(cluster)).toMatchObject({ code: 0 })
      expect(await allConfigs(cluster)).toEqual([OWN, OWN, OWN])
      expect(await contentOf(cluster, "three-b")).toEqual(await contentOf(source, "three-b"))
      expect((await restoreAt(cluster)).stderr).toContain("three-a already exists and partition 0 does not match")
    })

    it("continues an open one beside newer records in a finished one, but not in itself", async () => {
      const [mark, value] = ["message.timestamp.before.max.ms", "9223372036854775806"]
      await restore("three-a", "--topic", "three-a")
      await write(target, "three-a", [record("live")])
      await create(target, "three-b", { [mark]: value })
      expect(await restoreAt(target)).toMatchObject({ code: 0 })
      await commandLine("topic", "alter", "three-a", "--config", `${mark}=${value}`, "-b", target.bootstrap)
      expect((await restoreAt(target)).stderr).toContain("three-a already exists and partition 0 does not match")
    })

    it("finishes the complete ones if a producer writes to an open one, which stays a condition", async () => {
      const cluster = await startRestricted()
      const gate = cluster.faults.on("Produce", { topic: "three-a" }).hold()
      const result = restoreAt(cluster)
      await gate.waitForHits(1)
      await write(cluster, "three-b", [record("live")])
      gate.open()
      expect(await result).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/cannot close the topics.*three-b-0 was stored at offset 1.*Stop the producers/s)
      })
      expect(await allConfigs(cluster)).toEqual([OWN, expect.objectContaining({ "retention.ms": "-1" }), OWN])
      expect(await commandLine("doctor", "-b", cluster.bootstrap)).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("topic three-b is unfinished, so it has no retention")
      })
      expect((await commandLine("cluster", "status", "-b", cluster.bootstrap)).stdout).toContain(
        "three-b is unfinished"
      )
      expect((await restoreAt(cluster)).stderr).toContain("does not match the backup")
    })
  })

  it("stores the request of a killed run only once, and notices another producer", async () => {
    const progress = new TerminalProgress({ isTerminal: false, print: () => undefined }, true)
    const directory = join(folder, "intact")
    const [saved] = await Effect.runPromise(
      verifyTopics(directory, await runWithFiles(completeManifest(directory)), [], progress)
    )
    const writeFromStart = (topic: string) =>
      on(target, (client) =>
        Effect.flatMap(client.placement(topic), ({ topicId }) =>
          writePartition(client, { topic, topicId, partition: 0 }, saved!.partitions[0]!, 0, progress)
        )
      )
    for (const topic of ["late", "raced"]) await create(target, topic)
    await writeFromStart("late")
    await writeFromStart("late")
    expect(await contentOf(target, "late")).toEqual(await contentOf(source, "intact"))
    await write(target, "raced", [record("other")])
    await expect(writeFromStart("raced")).rejects.toThrow("another producer")
  })

  it("fills an empty topic with the same partition count", async () => {
    await create(target, "empty", { "message.timestamp.type": "LogAppendTime", "flush.ms": "5" })
    await create(target, "wider", {}, 2)
    expect(await restore("intact", "--topic", "intact=empty")).toMatchObject({ code: 0 })
    expect(await contentOf(target, "empty")).toEqual(await contentOf(source, "intact"))
    expect(await configsOf(target, "empty")).toEqual({ "flush.ms": "5", "retention.bytes": "-1" })
    expect((await restore("intact", "--topic", "intact=wider")).stderr).toContain("partition count is 2, not 1")
  })

  it("asks before it restores records that retention would delete, and rejects an invalid config up front", async () => {
    await create(source, "old", { "retention.ms": "-1" })
    await write(source, "old", [record("old", 1_000)])
    await backup("old")
    expect((await restore("old", "--config", "retention.ms=7d")).stderr).toContain(
      "would delete right after the restore"
    )
    expect((await restore("old", "--config", "compression.type=none")).stderr).toContain("INVALID_CONFIG")
    expect(await topicsOf(target)).not.toContain("old")
    expect(await restore("old", "--config", "retention.ms=7d", "--allow-expired")).toMatchObject({ code: 0 })
  })

  it("does not start while a group that it would restore has members", async () => {
    await create(source, "busy")
    await on(source, (client) => setGroupOffsets(client, "busy", [{ topic: "busy", partition: 0, offset: 0 }]))
    await backup("busy")
    await create(target, "elsewhere")
    const beat = {
      groupId: "busy",
      memberId: "m".repeat(22),
      memberEpoch: 0,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ["elsewhere"],
      topicPartitions: []
    }
    await on(target, (client) =>
      Effect.andThen(
        groupOffsets(client, "busy"),
        client.atCoordinator("busy", (connection) => connection.request(ConsumerGroupHeartbeatApi, beat))
      )
    )
    expect((await restore("busy")).stderr).toContain("Group busy has active members")
    expect(await topicsOf(target)).not.toContain("busy")
    expect(await restore("busy", "--skip-groups")).toMatchObject({ code: 0 })
  })
})

describe("in a bucket", () => {
  let s3: S3Server
  beforeAll(async () => {
    s3 = Object.assign(await startS3Server(), { pageObjects: 2 })
    for (const [name, value] of Object.entries(s3.environment)) vi.stubEnv(name, value)
    await create(source, "far", {}, 2)
    for (const one of large(16)) await write(source, "far", [one])
    expect(await upload("whole")).toMatchObject({ code: 0, stderr: "" })
    return () => s3.close().then(vi.unstubAllEnvs)
  })
  afterEach(() => {
    s3.intercept = undefined
  })
  const upload = (prefix: string) =>
    commandLine("backup", s3.location(prefix), "--topic", "far", "-b", source.bootstrap)
  const download = (prefix: string, ...flags: ReadonlyArray<string>) =>
    commandLine("restore", s3.location(prefix), ...flags, "-b", target.bootstrap)
  const partsOf = (prefix: string) => [...s3.objects.keys()].filter((key) => key.startsWith(`${prefix}/0-0`))
  const uploadOnePart = async (prefix: string) => {
    s3.intercept = (_, response, proceed) => (partsOf(prefix).length > 0 ? sendError(response, 507, "Full") : proceed())
    expect((await upload(prefix)).stderr).toMatch(/Free some space.*again to resume/s)
    s3.intercept = undefined
  }

  it("resumes both commands, and ignores a late upload of the killed backup", async () => {
    await uploadOnePart("resumed")
    expect((await download("resumed")).stderr).toContain("is incomplete")
    s3.requests.length = 0
    expect(await upload("resumed")).toMatchObject({ code: 0 })
    const [first = "", second = ""] = partsOf("resumed")
    expect(s3.requests.filter(({ url }) => url?.endsWith(first)).map(({ method }) => method)).toEqual(["GET"])
    s3.objects.set(second.replace(/\w+$/, "f".repeat(24)), s3.objects.get(first)!)
    interruptIn("Restoring")
    expect(await download("resumed")).toMatchObject({ code: 130 })
    expect(await download("resumed")).toMatchObject({ code: 0 })
    expect(await contentOf(target, "far")).toEqual(await contentOf(source, "far"))
    expect((await download("resumed")).stdout).toContain("already had 16")
  })

  it("restores a backup that another tool has uploaded or downloaded", async () => {
    await backup("far")
    for (const name of readdirSync(join(folder, "far")))
      s3.objects.set(`up/${name}`, readFileSync(join(folder, "far", name)))
    expect((await download("up", "--verify-only")).stdout).toContain("intact: 16 records")
    for (const [key, bytes] of [...s3.objects].filter(([key]) => key.startsWith("whole/"))) {
      mkdirSync(dirname(join(folder, "down", key)), { recursive: true })
      writeFileSync(join(folder, "down", key), bytes)
    }
    expect((await restore("down/whole", "--verify-only")).stdout).toContain("intact: 16 records")
  })

  it("rejects a prefix that is in use", async () => {
    expect((await upload("whole")).stderr).toContain("already holds a complete backup")
    expect((await upload("")).stderr).toContain("is not empty and contains no backup. Choose a new prefix.")
    s3.intercept = (_request, _response, proceed) => {
      if (s3.objects.has("raced/plan.json")) s3.objects.set("raced/plan.json", s3.objects.get("whole/plan.json")!)
      proceed()
    }
    expect((await upload("raced")).stderr).toContain("Another process has written")
  })

  it("finds a damaged or missing part", async () => {
    await uploadOnePart("bad")
    for (const prefix of ["bad", "whole"]) s3.objects.get(partsOf(prefix)[0]!)![1_000]! ^= 1
    expect((await upload("bad")).stderr).toContain("is damaged. Delete all objects there")
    expect((await download("whole", "--verify-only")).stderr).toContain("corrupt batch at byte 0")
    s3.objects.delete(partsOf("whole")[0]!)
    expect((await download("whole", "--verify-only")).stderr).toMatch(/The backup is damaged: s3:.* is missing/)
  })
})

it("restore checks the configs that it is given, as topic create does", async () => {
  await backedUp("checked")
  const configs = ["--config", "retention.ms=86400", "--config", "local.retention.ms=1000"]
  const stderr = expect.stringMatching(/keeps records for only 1.4 minutes.*add --yes/s)
  expect(await restore("checked", ...configs, "--allow-expired")).toMatchObject({ code: 1, stderr })
  const { code, stdout } = await restore("checked", ...configs, "--allow-expired", "--json", "--yes")
  expect(code).toBe(0)
  const tags = JSON.parse(stdout).findings.map(({ reason }: { reason: { _tag: string } }) => reason._tag)
  expect(tags).toEqual(expect.arrayContaining(["retention-unit", "local-retention-without-tier"]))
})
