/** Rehearsals and moved data directories, and the restores that follow them. */

import { stateOf } from "@chronik-effect/core/archive/Expiry.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { readHistories } from "@chronik-effect/transfer/archive/Points.ts"
import { retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { Context, Effect, Latch } from "effect"
import { describe, expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { fetchAll } from "../durability/SalvageWorld.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../support/raw/TransactionClient.ts"
import { archived, keysIn, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { heldNode } from "./HeldNodes.ts"
import { sweepOnce } from "./Sweeps.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

type Node = Awaited<ReturnType<typeof startNode>>

const run = Effect.runPromise
const READ_ONLY = { "archive.read.only": "true" }

const restore = (store: MemoryStore, configs = {}, request = {}): Promise<Node> =>
  startNode(store, configs, newDisk(), { restore: { from: store.location, ...request } })

const expirePoints = async (store: MemoryStore, node: Node): Promise<void> => {
  await createTopic(node.peer, "later").then(node.sync)
  const journal = await node.takeOver()
  await run(Effect.gen(() => journal.writeCheckpoint()))
  await sweepOnce(store, node, journal)
}

const probe = async ({ archive }: Node): Promise<string | undefined> => {
  await run(archive.refresh)
  return archive.status().warnings?.find(({ kind }) => kind === "unreadable")?.message
}

describe("a read-only restore", () => {
  test("is healthy until its point expires", async () => {
    await using original = await startTieredNode()
    await original.write(original.topic, "a").then(original.sync)
    await using rehearsal = await restore(original.store, READ_ONLY)
    expect(await probe(rehearsal)).toBeUndefined()
    await expirePoints(original.store, original)
    await expect.poll(() => probe(rehearsal)).toContain("has expired")
  })

  test("passes over a missing pack on request", async () => {
    await using original = await startTieredNode()
    const { store, topic } = original
    for (const value of "ab") await original.write(topic, value).then(original.sync)
    store.objects.delete(keysIn(store, "packs")[0]!)
    await using rehearsal = await restore(store, READ_ONLY, { skipsDamaged: true })
    const restored = Context.get(rehearsal.services, MetadataStore).image().topic(topic.name)!
    expect(await fetchAll(rehearsal.peer, restored, 0, 0, 2)).toHaveLength(2)
  })
})

test.each([true, false])(
  "a late read-only copy knows if its tier's last transaction committed (%s)",
  async (commits) => {
    await using first = await startTieredNode({ "local.retention.bytes": String(LARGE) })
    const { store, topic, disk } = first
    const client = new TransactionClient(first.peer, "teller", 2)
    await client.initialize()
    await first.write(topic, "a".padEnd(LARGE))
    await client.send(topic, "b").then(first.sync)
    await first.write(topic, "c".padEnd(LARGE))
    await client.end(commits)
    await expect.poll(() => first.sync().then(() => first.log.localStartOffset)).toBe(2)
    await first.stop()
    const copied = copyImage(disk)
    await using original = await startNode(store, {}, disk)
    await expirePoints(store, original)
    await using copy = await startNode(store, READ_ONLY, copied)
    const read = async () => (await committedValues(copy.peer, topic)).map((value) => value.trim()).join("")
    await expect.poll(read).toBe(commits ? "ab" : "a")
  }
)

describe("a cluster on new disks", () => {
  const move = async () => {
    const [store, disk] = [new MemoryStore(), newDisk()]
    await using original = await startNode(store, {}, disk)
    const topic = await createTopic(original.peer, "orders")
    const { timeline } = await original.write(topic, "a").then(original.sync)
    await original.stop()
    const moved = await startNode(store, {}, copyImage(disk), {}, {}, Date.now() + 1)
    await moved.write(topic, "b").then(moved.sync)
    return { ...moved, store, topic, parent: timeline! }
  }

  test("is restored without a timeline, even after it has deleted a topic", async () => {
    await using moved = await move()
    const { store, topic, parent } = moved
    expect(await archived(store, topic)).toEqual(["0 a", "1 b"])
    expect((await pointOf(store)).warnings).toEqual([expect.stringContaining(`is used instead of ${parent}`)])
    await deleteTopic(moved.peer, topic).then(moved.sync)
    expect((await pointOf(store)).timeline).toBe((await moved.sync()).timeline)
  })

  test.each(["untiered", "tiered"] as const)("leaves its %s timeline of format 2 alone", async (name) => {
    const { store, disk, topic } = heldNode(name)
    const { timeline: parent } = await pointOf(store)
    await using moved = await startNode(store, {}, disk, {}, {}, Date.now() + 1)
    const { timeline } = await moved.write(topic, "d").then(moved.sync)
    expect(await archived(store, topic, 0, pointOf(store, { timeline: timeline! }))).toEqual([
      "0 a",
      "1 b",
      "2 c",
      "3 d"
    ])
    expect(await archived(store, topic, 0, pointOf(store, { timeline: parent }))).toEqual(["0 a", "1 b", "2 c"])
  })
})

test("a rehearsal with newer writes blocks a repetition of its restore only until it is retired", async () => {
  await using original = await startTieredNode()
  const { store, topic } = original
  const { timeline } = await original.write(topic, "a").then(original.sync)
  await original.stop()
  await using rehearsal = await restore(store, {}, { timeline })
  await rehearsal.write(await createTopic(rehearsal.peer, "trial"), "b")
  const newer = (await rehearsal.sync()).timeline!
  await rehearsal.stop()
  await expect(restore(store, {}, { timeline })).rejects.toThrow(`has the timeline ${newer}, with data until`)
  await run(retireTimeline(store, newer))
  await using restored = await restore(store, {}, { timeline })
  expect((await restored.sync()).timeline).toBe((await pointOf(store)).timeline)
})

test("a restore that is still importing objects to its retirement", async () => {
  await using original = await startTieredNode()
  const { store, topic } = original
  await original.write(topic, "a").then(original.sync)
  await original
    .write(await createTopic(original.peer, "plain"), "b")
    .then(original.sync)
    .then(original.stop)
  const [imported, mayImport] = [keysIn(store, "packs").at(-1), Latch.makeUnsafe(false)]
  let reads = 0
  store.fault = ({ key }, perform) => (key === imported && reads++ === 0 ? mayImport.whenOpen(perform) : perform)
  const restoring = restore(store, { "archive.lag.max.ms": "100", "archive.retention.ms": "400" })
  const heir = async () => (await run(readHistories(store)))[1]!
  await expect.poll(() => reads).toBeGreaterThan(0)
  await run(retireTimeline(store, (await heir()).id))
  await expect.poll(() => heir().then(stateOf)).toBe("kept")
  mayImport.openUnsafe()
  await (await restoring).stop()
})

test("only one health report waits for a store that hangs", async () => {
  await using node = await startTieredNode()
  const responds = Latch.makeUnsafe(false)
  node.store.fault = (_, perform) => responds.whenOpen(perform)
  expect(await probe(node)).toContain("did not respond")
  expect(Effect.runSyncExit(node.archive.refresh)._tag).toBe("Success")
  responds.openUnsafe()
  await expect.poll(() => probe(node)).toBeUndefined()
})

test("a health report never repeats an earlier success", async () => {
  await using node = await startTieredNode()
  expect(await probe(node)).toBeUndefined()
  node.store.fault = () => storeFailure("rejected")
  expect(await probe(node)).toContain("cannot read the archive")
  node.store.fault = (_, perform) => perform
  expect(await probe(node)).toBeUndefined()
})
