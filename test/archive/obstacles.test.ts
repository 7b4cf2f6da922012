/** One run of a restore reports every obstacle, and a cluster's dry run reports the same ones as its start. */
import { existsSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import { disk } from "@chronik-effect/server/io/disk/DiskNode.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import { afterAll, afterEach, expect, test, vi } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { KEEPING_FLAGS, keysIn, newDisk, startBesideArchive, startNode } from "./ArchivingNode.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

vi.setConfig({ testTimeout: 60_000 })

type Node = Awaited<ReturnType<typeof startNode>>

const folder = temporaryDirectory()
afterAll(() => rmSync(folder, { recursive: true }))
afterEach(() => void vi.restoreAllMocks())

const KEPT = { "retention.ms": "-1" }
const SERVE = [
  "serve",
  "--data-dir",
  join(folder, "unused"),
  "--kafka-port",
  "0",
  "--admin-port",
  "0",
  ...KEEPING_FLAGS
]

const on = ({ services }: Node, ...argv: ReadonlyArray<string>) =>
  commandLine(...argv, "-b", `127.0.0.1:${Context.get(services, KafkaListener).port}`)

/** Commands cannot reach a store in memory. */
const copyOf = (store: MemoryStore, name: string): string => {
  for (const [key, bytes] of store.objects) {
    mkdirSync(dirname(join(folder, name, key)), { recursive: true })
    writeFileSync(join(folder, name, key), bytes)
  }
  return join(folder, name)
}

const tagsOf = (reason: { findings: ReadonlyArray<{ reason: { _tag: string } }> }) =>
  reason.findings.map(({ reason }) => reason._tag)

const tieredArchive = async (records = 3) => {
  const node = await startTieredNode()
  for (let i = 0; i < records; i++) await node.write(node.topic, "x".repeat(LARGE))
  await node.sync()
  await node.stop()
  return node.store
}

const otherClustersArchive = async () => {
  const store = new MemoryStore("s3://other")
  await using node = await startNode(store)
  await node.write(await createTopic(node.peer, "trials", KEPT), "a")
  await node.sync()
  return store
}

const captureLog = () => {
  const log = vi.spyOn(console, "error").mockReturnValue()
  return () => log.mock.calls.join("\n")
}

test.each(["archive", "backup"])(
  "restore from the %s names the topics, the retention and the group at once",
  async (kind) => {
    const store = new MemoryStore()
    await using node = await startNode(store, { "offsets.topic.num.partitions": "1" })
    const topics = ["orders", "users"]
    for (const name of topics) await node.write(await createTopic(node.peer, name, KEPT), "old", { timestamp: 1_000 })
    await on(node, "consume", "orders", "--group", "billing", "--count", "1")
    await node.sync()
    const location = kind === "archive" ? copyOf(store, kind) : join(folder, kind)
    if (kind === "backup") expect((await on(node, "backup", location)).code).toBe(0)
    await node.write(await createTopic(node.peer, "taken", KEPT), "new")
    const member = { memberId: "m".repeat(22), memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
    await node.peer.call(ConsumerGroupHeartbeatApi, 1, {
      ...member,
      groupId: "billing",
      subscribedTopicNames: ["taken"]
    })

    const flags = ["--topic", "orders=taken", "--topic", "users=fresh", "--config", "retention.ms=7d", "--json"]
    const typo = kind === "archive" ? ["--topic", "odrers"] : []
    for (const mode of [["--dry-run"], []]) {
      const { code, stderr } = await on(node, "restore", location, ...flags, ...typo, ...mode)
      const { reason } = JSON.parse(stderr.trim().split("\n").at(-1)!).error
      const expected = ["topic-in-use", "records-would-expire", "records-would-expire", "group-in-use"]
      expect([code, reason._tag]).toEqual([1, "restore-rejected"])
      expect(tagsOf(reason)).toEqual(kind === "archive" ? ["topic-not-archived", ...expected] : expected)
      expect(stderr).toContain("\n  - Group billing has active members")
    }
    expect((await on(node, "topic", "list")).stdout).not.toContain("fresh")
  }
)

test("a cluster's dry run and its start both name newer data and damage", async () => {
  const source = await tieredArchive()
  source.objects.delete(keysIn(source, "packs").at(-1)!)
  const other = await otherClustersArchive()
  const settings = { restore: { from: source.location } }
  const failure = await startNode(other, {}, newDisk(), settings, {}, 0, [source]).catch((error) => error)
  expect(tagsOf(failure.reason)).toEqual(["newer-data-hidden", "records-unreadable"])

  captureLog()
  const flags = [...SERVE, "--restore-from", copyOf(source, "damaged"), "--archive", copyOf(other, "newer")]
  const { code, stderr } = await commandLine(...flags, "--dry-run")
  expect(code).toBe(1)
  expect(stderr).toMatch(/has 2 obstacles:\n {2}- The restore settings choose .*\n {2}- .* Cannot read offsets/)
})

test("the dry run finds a wrong checksum in the groups or in an inherited tier", async () => {
  const node = await startTieredNode()
  for (let i = 0; i < 3; i++) await node.write(node.topic, "x".repeat(LARGE))
  await node.sync()
  const [tierPack] = keysIn(node.store, "packs")
  await on(node, "consume", "orders", "--group", "billing", "--count", "1")
  await node.sync()
  await node.stop()
  const groupPack = keysIn(node.store, "packs").find((key) =>
    Buffer.from(node.store.objects.get(key)!).includes("billing")
  )
  captureLog()
  for (const [key, topic] of [
    [tierPack!, "orders"],
    [groupPack!, "__consumer_offsets"]
  ] as const) {
    const location = copyOf(node.store, topic)
    writeFileSync(join(location, key), Buffer.alloc(node.store.objects.get(key)!.length))
    const { code, stderr } = await commandLine(...SERVE, "--restore-from", location, "--archive", location, "--dry-run")
    expect([code, stderr]).toEqual([1, expect.stringMatching(`Cannot read offsets .* of ${topic}-`)])
  }
})

test("the dry run writes nothing, and says what it therefore cannot know", async () => {
  const location = copyOf(await tieredArchive(), "untouched")
  const absent = join(folder, "absent")
  const { mtimeMs } = statSync(location)
  captureLog()
  for (const archive of [location, `${location}/.`, absent]) {
    const { code, stdout, stderr } = await commandLine(
      ...SERVE,
      ...["--restore-from", location, "--archive", archive, "--dry-run"]
    )
    expect([code, stderr]).toEqual([0, expect.stringContaining("whether --archive accepts writes")])
    expect(stdout.includes("1.7MiB will be copied.")).toBe(archive === absent)
  }
  expect([statSync(location).mtimeMs, existsSync(absent)]).toEqual([mtimeMs, false])
})

test("damaged groups do not hide a missing pack", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store, { "offsets.topic.num.partitions": "1" })
  await node.write(await createTopic(node.peer, "orders", KEPT), "a").then(node.sync)
  const [records] = keysIn(store, "packs")
  await on(node, "consume", "orders", "--group", "billing", "--count", "1")
  await node.sync().then(node.stop)
  for (const key of keysIn(store, "packs")) store.objects.set(key, Buffer.alloc(store.objects.get(key)!.length))
  store.objects.delete(records!)
  captureLog()
  const { stderr } = await commandLine(
    ...SERVE,
    "--restore-from",
    copyOf(store, "twice"),
    "--archive",
    "off",
    "--dry-run"
  )
  expect(stderr).toMatch(/has 2 obstacles:\n.* of __consumer_offsets-0.*\n.* of orders-0/)
})

test.each([
  ["is another cluster's", undefined],
  ["rejects writes", "rejected"],
  ["never responds", "unavailable"]
] as const)("a tier stays on disk if --archive %s", async (_, failure) => {
  const archive = failure === undefined ? await otherClustersArchive() : new MemoryStore("s3://other")
  archive.fault = ({ operation }, perform) =>
    failure === "unavailable" || (failure !== undefined && operation === "put") ? storeFailure(failure) : perform
  // The import asks for the backlog after each 4 MiB, and these packs make a backlog of 512 KiB too large.
  const source = await tieredArchive(20)
  const settings = { restore: { from: source.location } }
  await using node = await startNode(archive, {}, newDisk(), settings, { packBytes: 65_536 }, 0, [source])
  const { localStartOffset, highWatermark } = Context.get(node.services, Partitions).find("orders", 0)!
  expect([localStartOffset, highWatermark]).toEqual([0, 20])
})

test("the plan fails if a tier can neither be offloaded nor fit the disk", async () => {
  const other = copyOf(await otherClustersArchive(), "older")
  const flags = [...SERVE, "--restore-from", copyOf(await tieredArchive(), "large"), "--dry-run", "--archive"]
  captureLog()
  vi.spyOn(disk, "space").mockReturnValue({ totalBytes: LARGE, usableBytes: LARGE })
  const { code, stderr } = await commandLine(...flags, other)
  expect([code, stderr]).toEqual([
    1,
    expect.stringMatching(/of another cluster.* Without offloading, the replicas need/)
  ])
  expect((await commandLine(...flags, join(folder, "empty"))).code).toBe(0)
})

test.each(["archive", "backup"])("restore from the %s does not wait for an archive that cannot work", async (kind) => {
  const location = join(folder, `tiered-${kind}`)
  {
    await using source = await startTieredNode()
    for (let i = 0; i < 20; i++) await source.write(source.topic, "x".repeat(LARGE))
    await source.sync()
    if (kind === "archive") copyOf(source.store, `tiered-${kind}`)
    else expect((await on(source, "backup", location)).code).toBe(0)
  }
  await using node = await startBesideArchive(await otherClustersArchive(), { packBytes: 65_536 })
  await node.failedSync()
  const restore = (...flags: Array<string>) => on(node, "restore", location, "--allow-expired", ...flags)
  const nodeDisk: Disk["Service"] = Context.getUnsafe(node.services, Disk)
  const space = vi.spyOn(nodeDisk, "space")
  space.mockReturnValue({ totalBytes: 1e12, usableBytes: LARGE })
  expect(await restore("--dry-run")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/of another cluster.* Without offloading, the replicas need/)
  })
  space.mockRestore()
  expect(await restore()).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/tiered orders will stay on the disks.* is the archive of another cluster/)
  })
  expect(Context.get(node.services, Partitions).find("orders", 0)!.highWatermark).toBe(20)
})

test("restore warns in its plan if a tiered topic may have to wait for the end of an outage", async () => {
  const location = copyOf(await tieredArchive(), "tiered")
  const store = new MemoryStore("s3://other")
  await using node = await startNode(store)
  store.fault = () => storeFailure("unavailable")
  await node.failedSync()
  const dryRun = (...flags: Array<string>) => on(node, "restore", location, "--dry-run", ...flags)
  expect((await dryRun()).stderr).toMatch(/tiered orders may have to wait.*\(unavailable\)/)
  expect(await dryRun("--config", "remote.storage.enable=false")).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining("wait")
  })
})

test("a resumed restore fails if the archive in which it has left the tiers rejects writes", async () => {
  const store = await tieredArchive()
  const data = newDisk()
  const start = () => startNode(store, {}, data, { restore: { from: store.location } })
  let isClaiming = false
  store.fault = ({ operation, key }, perform) => {
    isClaiming ||= operation === "put" && !key.startsWith("probe-")
    return isClaiming ? storeFailure("rejected") : perform
  }
  await expect(start()).rejects.toThrow("The restore continues when this node starts again")
  store.fault = ({ operation }, perform) => (operation === "put" ? storeFailure("rejected") : perform)
  await expect(start()).rejects.toMatchObject({ reason: { _tag: "archive-not-writable" } })
  store.fault = undefined
  await (await start()).stop()
})

test("a node that keeps its data directory says that it skips the restore, and how to drop a time", async () => {
  const store = await tieredArchive()
  const data = newDisk()
  const start = (atMs?: number) =>
    startNode(store, {}, data, { restore: { from: store.location, atMs }, logLevel: "info" })
  const atMs = Date.now()
  const log = captureLog()
  await (await start(atMs)).stop()
  expect(log()).not.toContain("skips the restore")
  await (await start(atMs)).stop()
  expect(log()).toContain("so it keeps its data and skips the restore")
  await expect(start()).rejects.toMatchObject({
    reason: { _tag: "cluster-already-restored", time: new Date(atMs).toISOString() },
    message: expect.stringContaining("remove --restore-from too")
  })
})

test("every command that must ask for a timeline prints a line for each", async () => {
  const store = new MemoryStore()
  await using production = await startNode(store)
  const topic = await createTopic(production.peer, "orders", KEPT)
  await production.sync()
  await using rehearsal = await startNode(store, {}, newDisk(), { restore: { from: store.location } })
  await rehearsal.write(await createTopic(rehearsal.peer, "trials", KEPT), "a")
  await rehearsal.sync()
  await production.write(topic, "b")
  await production.sync()
  const location = copyOf(store, "rivals")
  for (const command of [
    ["archive", "status"],
    ["archive", "verify"],
    ["restore", "--verify-only"]
  ]) {
    const { code, stderr } = await commandLine(...command, location)
    expect([code, stderr.match(/^Timeline \w+ has /gm)?.length], stderr).toEqual([1, 2])
  }
})
