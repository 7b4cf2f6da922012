import { appendFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterEach, beforeAll, describe, expect, it, vi } from "vitest"
import { Writer } from "../../../../test/simulation/server/scenes/Writer.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import { performSteps } from "../../src/backup/RestoreSteps.ts"
import { TransferError } from "../../src/errors/TransferError.ts"
import { sendError } from "../objects/Endpoint.ts"
import { type S3Server, startS3Server } from "../objects/S3Server.ts"
import {
  backedUp,
  backup,
  configsOf,
  contentOf,
  create,
  folder,
  interruptIn,
  large,
  on,
  record,
  restore,
  source,
  startRestricted,
  target,
  write
} from "./Clusters.ts"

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
        yield* deleteRecords(client, "gaps", 0, 1)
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
    await on(target, (client) => deleteRecords(client, "trimmed", 0, 2))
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
      await on(cluster, (client) => client.at(toGroup(groupId), (at) => at.request(ConsumerGroupHeartbeatApi, beat)))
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

  it("waits for the transactions of all partitions at once", async () => {
    await using cluster = await startCluster({ nodes: 1, config: { "transaction.state.log.num.partitions": 1 } })
    const writer = new Writer("wide", 2)
    const topics = Array.from({ length: 40 }, (_, i) => `wide-${i}`)
    await on(cluster, (client) => writer.initialize(client, 600_000))
    for (const name of topics) {
      await on(cluster, (client) => Admin.createTopic(client, { name, partitions: 1 }))
      await write(cluster, name, [record(name)])
      await on(cluster, (client) => writer.send(client, name, record("open")))
    }
    const result = await commandLine("backup", join(folder, "wide"), "--timeout", "2s", "-b", cluster.bootstrap)
    expect(result).toMatchObject({ code: 0 })
    const waits = cluster
      .requests({ api: "ListOffsets" })
      .filter(({ request }) => request?.topics.length === topics.length)
    expect(waits.length).toBeGreaterThan(20)
    await restore("wide")
    expect((await contentOf(target, "wide-39")).map(({ value }) => value)).toEqual(["wide-39"])
  })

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
    await on(cluster, (client) => deleteRecords(client, topic, 0, 8))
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
