/** The plan of a restore lists the records that only the archive will have, and a command that brings them. */

import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import type { PointRequest } from "@chronik-effect/transfer/archive/Points.ts"
import { retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { outlinePoint } from "@chronik-effect/transfer/import/Outline.ts"
import { Context, Effect } from "effect"
import { expect, onTestFinished, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { sweepOnce } from "./Sweeps.ts"

type Node = Awaited<ReturnType<typeof startNode>>

const ordersOf = ({ services }: Node) => Context.get(services, MetadataStore).image().topic("orders")!

/** Writes one record per letter. Returns the time of a point that has them, and that no later point shares. */
const write = async (node: Node, letters: string): Promise<number> => {
  for (const letter of letters) await node.write(ordersOf(node), letter)
  const timeMs = (await node.sync()).pointTimeMs!
  await expect.poll(Date.now).toBeGreaterThan(timeMs)
  return timeMs
}

const setUp = async () => {
  const store = new MemoryStore()
  const production = await startNode(store)
  await createTopic(production.peer, "orders", { "retention.ms": "-1" })
  const restore = async (request: PointRequest = {}): Promise<Node> => {
    const node = await startNode(store, {}, newDisk(), { restore: { from: store.location, ...request } })
    await write(node, "")
    return node
  }
  const outline = async (request: PointRequest = {}) =>
    Effect.runPromise(outlinePoint(store, await pointOf(store, request)))
  return { store, production, restore, outline, [Symbol.asyncDispose]: production.stop }
}

const iso = (timeMs: number): string => new Date(timeMs).toISOString()

const left = (_tag: string, records: number, timeMs: number) => ({
  _tag,
  topic: "orders",
  records,
  command: `restore s3://memory --topic orders=orders-${timeMs} --at ${iso(timeMs)}`
})

test("each attempt lists what the others have, even where its own offsets are higher", async () => {
  await using site = await setUp()
  const early = await write(site.production, "a")
  const late = await write(site.production, "bc")
  const { timeline } = await site.production.sync()
  await site.production.stop()
  await using first = await site.restore({ atMs: early })
  const attempt = await write(first, "vwxyz")
  await first.stop()
  expect(await site.outline()).toMatchObject({ omissions: [left("later-timeline", 2, late)], incomplete: [] })
  await using second = await site.restore({ atMs: late })
  const newest = await write(second, "d")
  expect((await site.outline()).omissions).toMatchObject([left("later-timeline", 5, attempt)])
  // The second attempt has all records of production, so those are listed once.
  expect((await site.outline({ atMs: early })).omissions).toMatchObject([
    left("later-timeline", 3, newest),
    left("later-timeline", 5, attempt)
  ])
  const journal = await second.takeOver()
  for (let i = 0; i < 2; i++) await sweepOnce(site.store, second, journal)
  await expect(pointOf(site.store, { timeline: timeline! })).rejects.toThrow("which has expired")
  expect((await site.outline()).omissions).toMatchObject([left("later-timeline", 5, attempt)])
  await Effect.runPromise(retireTimeline(site.store, (await pointOf(site.store, { atMs: attempt })).timeline))
  expect(await site.outline()).toMatchObject({ omissions: [], incomplete: [] })
})

test("a restore from before a deletion lacks nothing, and a recreated topic shares no record", async () => {
  await using site = await setUp()
  const full = await write(site.production, "ab")
  await deleteTopic(site.production.peer, ordersOf(site.production))
  await createTopic(site.production.peer, "orders", { "retention.ms": "-1" })
  const recreated = await write(site.production, "x")
  await site.production.stop()
  await using restored = await site.restore({ atMs: full })
  await write(restored, "c")
  expect((await site.outline()).omissions).toMatchObject([left("recreated-topic", 1, recreated)])
})

test("a command names the timeline only if two clusters were writing at its time", async () => {
  await using site = await setUp()
  await write(site.production, "a")
  await using staging = await site.restore()
  await write(site.production, "b")
  const timeMs = await write(staging, "xy")
  const [own, other] = [(await site.production.sync()).timeline!, (await staging.sync()).timeline!]
  expect((await site.outline({ timeline: own })).omissions).toMatchObject([
    { records: 2, command: expect.stringContaining(`--timeline ${other} --at ${iso(timeMs)}`) }
  ])
})

test("deleted records are listed with the last point before the largest deletion", async () => {
  await using site = await setUp()
  const { production } = site
  for (const letters of ["ab", "cd", "ef"]) await write(production, letters)
  await production.deleteBelow(ordersOf(production), 1).then(() => write(production, "g"))
  const before = await write(production, "h")
  await production.deleteBelow(ordersOf(production), 7).then(() => write(production, "i"))
  await production.deleteBelow(ordersOf(production), 8).then(() => write(production, "j"))
  const deleted = { ...left("deleted-records", 8, before), available: 7 }
  expect(await site.outline()).toMatchObject({ omissions: [deleted], incomplete: [] })
})

test("records that came after the point are listed, although they were deleted again", async () => {
  await using site = await setUp()
  const { production } = site
  const atMs = await write(production, "a")
  const full = await write(production, "bcd")
  await production.deleteBelow(ordersOf(production), 4).then(() => write(production, ""))
  const deleted = { ...left("deleted-records", 3, full), available: 3 }
  expect(await site.outline({ atMs })).toMatchObject({ omissions: [deleted], incomplete: [] })
  const newest = await write(production, "e")
  expect((await site.outline({ atMs })).omissions).toMatchObject([left("later-records", 1, newest), deleted])
})

test("the records that an earlier cluster has deleted are listed, also those of a discarded attempt", async () => {
  await using site = await setUp()
  const { production } = site
  const full = await write(production, "abc")
  await production.deleteBelow(ordersOf(production), 2)
  const atMs = await write(production, "d")
  await production.stop()
  await using first = await site.restore()
  expect(await site.outline()).toMatchObject({ omissions: [left("deleted-records", 2, full)], incomplete: [] })
  const attempt = await write(first, "xyz")
  await first.deleteBelow(ordersOf(first), 7).then(() => write(first, ""))
  await first.stop()
  await using second = await site.restore({ atMs })
  await write(second, "e")
  expect(await site.outline()).toMatchObject({
    omissions: [left("deleted-records", 3, attempt), left("deleted-records", 2, full)],
    incomplete: []
  })
})

test("a topic that was emptied and then deleted is listed with its records", async () => {
  await using site = await setUp()
  const { production } = site
  const full = await write(production, "abc")
  await production.deleteBelow(ordersOf(production), 3).then(() => write(production, ""))
  await deleteTopic(production.peer, ordersOf(production))
  await production.sync()
  expect((await site.outline()).omissions).toMatchObject([
    { _tag: "absent-topic", records: 0 },
    left("deleted-records", 3, full)
  ])
})

test("a cluster's plan lists the users that were added after the point", async () => {
  await using site = await setUp()
  const atMs = await write(site.production, "a")
  const port = Context.get(site.production.services, KafkaListener).port
  const folder = temporaryDirectory()
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, "password"), "a long password", { mode: 0o600 })
  const added = await commandLine(
    "user",
    "add",
    "alice",
    "--new-password-file",
    join(folder, "password"),
    "-b",
    `127.0.0.1:${port}`
  )
  expect(added).toMatchObject({ code: 0 })
  await site.production.sync()
  expect((await site.outline({ atMs })).omissions).toMatchObject([{ _tag: "later-user", user: "alice" }])
  expect((await site.outline()).omissions).toEqual([])
  // A user that a later cluster has removed is no omission.
  await site.production.stop()
  await using restored = await site.restore()
  const bootstrap = `127.0.0.1:${Context.get(restored.services, KafkaListener).port}`
  expect(await commandLine("user", "remove", "alice", "--yes", "-b", bootstrap)).toMatchObject({ code: 0 })
  await write(restored, "b")
  expect((await site.outline()).omissions).toEqual([])
})
