/** The plan of a restore, on real nodes: what it shows, what it stops before the first copy, and what cannot change it. */

import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { listEntries, readEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { Context, Effect } from "effect"
import { afterAll, expect, onTestFinished, test, vi } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { KEEPING_FLAGS, keysIn, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { heldNode } from "./HeldNodes.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

vi.setConfig({ testTimeout: 60_000 })

type Node = Awaited<ReturnType<typeof startNode>>

const folder = temporaryDirectory()
afterAll(() => rmSync(folder, { recursive: true }))

const KEPT = { "retention.ms": "-1" }
const addressOf = ({ services }: Node) => ["-b", `127.0.0.1:${Context.get(services, KafkaListener).port}`]
const imageOf = ({ services }: Node) => Context.get(services, MetadataStore).image()
const remove = ({ peer }: Node, name: string) =>
  peer.call(DeleteTopicsApi, 1, { topicNames: [name], timeoutMs: 30_000 })
const restored = (store: MemoryStore, settings = {}, configs = {}) =>
  startNode(store, configs, newDisk(), { restore: { from: store.location }, ...settings })
const timeOf = async (store: MemoryStore) => new Date((await pointOf(store)).name.timeMs).toISOString()

/** Commands cannot reach a store in memory. */
const copyOf = (store: MemoryStore, name: string): string => {
  for (const [key, bytes] of store.objects) {
    mkdirSync(dirname(join(folder, name, key)), { recursive: true })
    writeFileSync(join(folder, name, key), bytes)
  }
  return join(folder, name)
}

const tieredArchive = async () => {
  const node = await startTieredNode()
  for (let i = 0; i < 3; i++) await node.write(node.topic, "x".repeat(LARGE))
  await node.sync()
  await node.stop()
  return node.store
}

test("a dry run shows the point, the topics and what is left out, and changes nothing", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store)
  const orders = await createTopic(node.peer, "orders", KEPT)
  await createTopic(node.peer, "gone", KEPT)
  await node.sync()
  const lastOfGone = await timeOf(store)
  await remove(node, "gone")
  await node.write(orders, "a")
  await node.sync()
  const at = await timeOf(store)
  for (const value of ["b", "c"]) await node.write(orders, value)
  await node.sync()
  const location = copyOf(store, "dry")
  const newest = await timeOf(store)
  const command = `restore ${location} --topic orders=orders-${Date.parse(newest)} --at ${newest}`
  const later = `Left out: 2 records of orders from later points, up to ${newest}. For those, run "${command}".`
  const topic = ["restore", location, "--topic", "orders=old", "--at", at, ...addressOf(node)]
  const lines = [`1 topic will be restored as of ${at}: orders as old.`, "70B will be copied.", later]
  const dry = `${[...lines, "Dry run: nothing has changed."].join("\n")}\n`
  expect(await commandLine(...topic, "--dry-run")).toEqual({ code: 0, stdout: dry, stderr: "" })
  expect(JSON.parse((await commandLine(...topic, "--dry-run", "--json")).stdout).change).toMatchObject({
    time: at,
    topics: [{ name: "old", savedName: "orders", partitions: 1, sharedBytes: 0 }],
    omissions: [{ _tag: "later-records", topic: "orders", records: 2 }]
  })
  expect(imageOf(node).topic("old")).toBeUndefined()
  expect(await commandLine(...topic)).toMatchObject({ code: 0, stderr: `${lines.join("\n")}\n` })
  expect(imageOf(node).topic("old")).toBeDefined()

  const dataDir = join(folder, "unused")
  const serve = [
    "serve",
    "--data-dir",
    dataDir,
    "--kafka-port",
    "0",
    "--admin-port",
    "0",
    ...KEEPING_FLAGS,
    "--archive",
    "off",
    "--dry-run"
  ]
  const { stdout } = await commandLine(...serve, "--restore-from", location, "--restore-at", at)
  const gone = `with 0 records as of ${lastOfGone}. For those, run "restore ${location} --topic gone --at ${lastOfGone}"`
  expect(stdout).toContain(`${later}\nLeft out: topic gone, ${gone}.\n`)
  const peers = ["--peer", "1@127.0.0.1:1", "--peer", "2@127.0.0.1:2", "--node-id", "1", "--join-only"]
  expect(await commandLine(...serve, "--restore-from", location, ...peers)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("which --join-only prevents")
  })
  expect(existsSync(dataDir)).toBe(false)
  expect((await commandLine(...serve)).stderr).toContain("--dry-run needs --restore-from")
})

test("a missing pack or a missing permission stops a restore before it creates a topic", async () => {
  const store = new MemoryStore()
  const authorizer = { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }
  await using node = await startNode(store, { ...authorizer, "allow.everyone.if.no.acl.found": "true" })
  const orders = await createTopic(node.peer, "orders", KEPT)
  for (const value of ["a", "b", "c"]) {
    await node.write(orders, value)
    await node.sync()
  }
  await node.deleteBelow(orders, 1)
  await node.sync()
  const run = (...argv: Array<string>) => commandLine(...argv, ...addressOf(node))
  const [intact, backup] = [copyOf(store, "intact"), join(folder, "backup")]
  expect((await run("backup", backup)).code).toBe(0)
  await run("acl", "add", "ANONYMOUS", "create,write,alter-configs", "--topic", "trimmed")
  await run("acl", "add", "ANONYMOUS", "create,alter-configs", "--topic", "closed")
  expect((await run("restore", intact, "--topic", "orders=trimmed")).stderr).toContain("needs delete on topic trimmed")
  expect((await run("restore", backup, "--topic", "orders=closed")).stderr).toContain("needs write on topic closed")

  const location = copyOf(store, "damaged")
  rmSync(join(location, keysIn(store, "packs").at(-1)!))
  const damaged = ["restore", location, "--topic", "orders=old"]
  expect((await run(...damaged)).stderr).toMatch(/is missing. Cannot read offsets 2 to 2 of orders-0/)
  const { stdout } = await run(...damaged, "--skip-damaged", "--dry-run")
  expect(stdout).toContain("Left out: the damaged offsets 2 to 2 of orders-0.")
  expect([...imageOf(node).topics()].filter(({ internal }) => !internal).map(({ name }) => name)).toEqual(["orders"])
})

test("a leftover hold leaves the tier in the archive", async () => {
  const store = await tieredArchive()
  const packs = keysIn(store, "packs")
  const location = copyOf(store, "tier")
  const flags = [
    "--data-dir",
    join(folder, "unused"),
    "--kafka-port",
    "0",
    "--admin-port",
    "0",
    ...KEEPING_FLAGS,
    "--hold-upgrade"
  ]
  const { stdout } = await commandLine(
    "serve",
    ...flags,
    "--restore-from",
    location,
    "--archive",
    location,
    "--dry-run"
  )
  expect(stdout).toContain("0B will be copied, and 1.7MiB of tiered records will stay in the archive.")
  await using node = await restored(store, { holdsUpgrade: true })
  await node.sync()
  expect(imageOf(node).format).toBe(FORMAT_BASE)
  expect(Context.get(node.services, Partitions).find("orders", 0)!.localStartOffset).toBe(3)
  expect(keysIn(store, "packs")).toEqual(packs)
})

test("the plan warns if --archive belongs to another cluster", async () => {
  const [older, newer] = [copyOf(await tieredArchive(), "older"), copyOf(await tieredArchive(), "newer")]
  const log = vi.spyOn(console, "error").mockReturnValue()
  onTestFinished(() => log.mockRestore())
  const flags = [
    "--data-dir",
    join(folder, "unused"),
    "--kafka-port",
    "0",
    "--admin-port",
    "0",
    ...KEEPING_FLAGS,
    "--dry-run"
  ]
  const warns = async (archive: string) => {
    log.mockClear()
    expect((await commandLine("serve", ...flags, "--restore-from", newer, "--archive", archive)).code).toBe(0)
    return log.mock.calls.join().includes("is the archive of another cluster")
  }
  expect([await warns(older), await warns(newer), await warns(join(folder, "empty"))]).toEqual([true, false, false])
})

test("a hold does not keep the format of an archived cluster that was held", async () => {
  await using node = await restored(heldNode("tiered").store, { holdsUpgrade: true })
  expect(imageOf(node).format).toBe(FORMAT_BASE)
  expect(Context.get(node.services, Partitions).find("orders", 0)!.highWatermark).toBe(3)
})

test("a restore that cannot claim its tier fails instead of waiting", async () => {
  const store = await tieredArchive()
  store.fault = ({ operation }, perform) => (operation === "put" ? storeFailure("rejected") : perform)
  await expect(restored(store)).rejects.toThrow("The restore must write to --archive")
})

test("a deleted topic is recorded in checkpoints, and is found after the restore of its cluster", async () => {
  const store = new MemoryStore()
  // This retention makes a checkpoint due after each entry.
  await using source = await startNode(store, { "archive.retention.ms": "8" })
  await source.write(await createTopic(source.peer, "users", KEPT), "a")
  await source.sync()
  const { timeline, name } = await pointOf(store)
  store.fault = ({ operation }, perform) => (operation === "remove" ? storeFailure("rejected") : perform)
  await remove(source, "users")
  await source.sync()
  const recorded = async () => {
    const newest = (await Effect.runPromise(listEntries(store, timeline, "checkpoints"))).at(-1)
    return newest && (await Effect.runPromise(readEntry(store, timeline, "checkpoints", newest))).deletions?.topics
  }
  await expect.poll(async () => source.sync().then(recorded)).toMatchObject([{ name: "users" }])
  await source.stop()
  await using node = await restored(store)
  await node.write(await createTopic(node.peer, "other", KEPT), "a")
  await node.sync()
  const restore = ["restore", copyOf(store, "deleted"), "--topic", "users", ...addressOf(node)]
  const at = new Date(name.timeMs).toISOString()
  const { deleted } = JSON.parse((await commandLine("archive", "status", restore[1]!, "--json")).stdout)
  expect(deleted).toEqual({ topics: [{ name: "users", time: at, timeline }], isComplete: true })
  expect((await commandLine(...restore)).stdout).toContain(`Restored 1 topic (70B) as of ${at}`)
})

test("topic delete warns only while the archive is failing", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store)
  const orders = await createTopic(node.peer, "orders", KEPT)
  await node.write(orders, "a")
  await node.sync()
  const warnings = async () => {
    const { code, stderr } = await commandLine("topic", "delete", "orders", "--dry-run", ...addressOf(node))
    expect(code).toBe(0)
    return stderr
  }
  expect(await warnings()).not.toContain("archive")
  store.fault = ({ operation }, perform) => (operation === "put" ? storeFailure("rejected") : perform)
  await node.write(orders, "b")
  await node.failedSync()
  expect(await warnings()).toMatch(/The archive is failing or behind, so it may lack .* of topic orders/)
})
