import { cpSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import type { EmbeddedBroker } from "@chronik-effect/embedded/index.ts"
import { runWithFiles } from "@chronik-effect/platform/input/FileAccess.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { beforeAll, describe, expect, it, vi } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { onImports } from "../../../../test/support/PrivateFaults.ts"
import { readPartition } from "../../../../test/support/ReadRecords.ts"
import { TerminalProgress } from "../../../cli/src/render/TerminalProgress.ts"
import { sha256Of } from "../../src/backup/Manifest.ts"
import { producePartitions } from "../../src/backup/RestoreRecords.ts"
import { completeManifest, verifyTopics } from "../../src/backup/Verify.ts"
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
  topicsOf,
  write
} from "./Clusters.ts"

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
    await on(target, (client) => client.at(toGroup("waiting"), (at) => at.request(ConsumerGroupHeartbeatApi, beat)))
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

    it("stores each record once if the response to a shared import is lost", async () => {
      await using cluster = await startCluster({ nodes: 1 })
      const fault = onImports("three-a", { hasRecords: true }).loseResponses(1)
      expect(await restoreAt(cluster)).toMatchObject({ code: 0 })
      expect(fault.hits).toBe(1)
      for (const topic of topics) expect(await contentOf(cluster, topic)).toEqual(await contentOf(source, topic))
    })

    it.each([
      [0, 3],
      [1, 1]
    ])("imports in version %i with %i requests", async (maxVersion, requests) => {
      await using cluster = await startCluster({ nodes: 1 })
      const { versionOf } = Connection.prototype
      vi.spyOn(Connection.prototype, "versionOf").mockImplementation(function (this: Connection, api) {
        return versionOf.call(this, api.name === "ImportBatches" ? { ...api, maxVersion } : api)
      })
      // The cast is needed because `send` is not public.
      const sent = vi.spyOn(Connection.prototype as unknown as { send(api: { name: string }): unknown }, "send")
      expect(await restoreAt(cluster)).toMatchObject({ code: 0 })
      expect(sent.mock.calls.filter(([{ name }]) => name === "ImportBatches")).toHaveLength(requests)
      for (const topic of topics) expect(await contentOf(cluster, topic)).toEqual(await contentOf(source, topic))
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

    it("finishes the complete open ones, with each record once, if a shared request is rejected for one", async () => {
      const cluster = await startRestricted()
      const fault = cluster.faults.on("Produce", { topic: "three-b" }).error("INVALID_RECORD")
      expect(await restoreAt(cluster)).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/three-b.*INVALID_RECORD/)
      })
      expect(await allConfigs(cluster)).toEqual([OWN, expect.objectContaining({ "retention.ms": "-1" }), OWN])
      fault.remove()
      expect(await restoreAt(cluster)).toMatchObject({ code: 0 })
      for (const topic of topics) expect(await contentOf(cluster, topic)).toEqual(await contentOf(source, topic))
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

  it("produces to all partitions of an open topic in one request", async () => {
    await create(source, "wide", {}, 20)
    for (let partition = 0; partition < 20; partition++)
      await write(source, "wide", [record(`${partition}`)], partition)
    expect(await backup("wide")).toMatchObject({ code: 0 })
    const cluster = await startRestricted()
    const versionOf = vi.spyOn(Connection.prototype, "versionOf")
    expect(await commandLine("restore", join(folder, "wide"), "-b", cluster.bootstrap)).toMatchObject({ code: 0 })
    expect(versionOf.mock.calls.filter(([{ name }]) => name === "Produce")).toHaveLength(1)
    for (const partition of [0, 19])
      expect(await contentOf(cluster, "wide", partition)).toEqual(await contentOf(source, "wide", partition))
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
          producePartitions(
            client,
            [{ target: { topic, topicId, partition: 0 }, saved: saved!.partitions[0]!, offset: 0 }],
            { progress }
          )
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

  it("commits the offsets of all groups although a coordinator moves, and fails if a group rejects them", async () => {
    const groups = ["many-a", "many-b", "many-c"]
    await create(source, "many")
    await write(source, "many", [record("a"), record("b"), record("c")])
    for (const [offset, group] of groups.entries())
      await on(source, (client) => setGroupOffsets(client, group, [{ topic: "many", partition: 0, offset }]))
    await backup("many")
    await using cluster = await startCluster({ nodes: 1 })
    const restoreMany = () => commandLine("restore", join(folder, "many"), "-b", cluster.bootstrap)
    const rejection = cluster.faults.on("OffsetCommit", { group: "many-c" }).error("UNKNOWN_MEMBER_ID")
    expect(await restoreMany()).toMatchObject({ code: 1, stderr: expect.stringContaining("many-c has active members") })
    rejection.remove()
    const moves = cluster.faults.on("OffsetCommit", { group: "many-c" }).times(3).error("NOT_COORDINATOR")
    expect(await restoreMany()).toMatchObject({ code: 0 })
    expect(moves.hits).toBe(3)
    for (const [offset, group] of groups.entries())
      expect(await on(cluster, (client) => groupOffsets(client, group))).toMatchObject([{ offset }])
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
        client.at(toGroup("busy"), (connection) => connection.request(ConsumerGroupHeartbeatApi, beat))
      )
    )
    expect((await restore("busy")).stderr).toContain("Group busy has active members")
    expect(await topicsOf(target)).not.toContain("busy")
    expect(await restore("busy", "--skip-groups")).toMatchObject({ code: 0 })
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
