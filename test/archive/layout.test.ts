/** Which folders and packs a real node puts its records in. */

import { isMixedPack, SHARD_ENTRIES } from "@chronik-effect/core/archive/Names.ts"
import { listEntries } from "@chronik-effect/transfer/archive/Journal.ts"
import { verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import { Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic, deleteTopic, type Topic } from "../support/raw/Requests.ts"
import { archived, keysIn, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { FLAT_RECORDS, heldNode } from "./HeldNodes.ts"
import { LARGE, TIERED } from "./TieredNode.ts"

const run = Effect.runPromise
const SHORT = { "archive.retention.ms": "500", "archive.lag.max.ms": "100" }
const isSharded = (key: string): boolean => /\/\d{9}\//.test(key)

test("a flat timeline of format 2 continues in shards", async () => {
  const { store, disk, topic } = heldNode("flat")
  await using node = await startNode(store, {}, disk)
  const written = Array.from({ length: FLAT_RECORDS }, (_, offset) => `${offset} v`)
  const addPoints = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      await node.write(topic, "v")
      written.push(`${written.length} v`)
      await run(node.archive.trySync())
    }
  }
  await addPoints(10).then(node.sync)
  expect([...store.objects.keys()].filter(isSharded)).toEqual([])

  await addPoints(SHARD_ENTRIES)
  const { timeline, name } = await pointOf(store)
  expect([name.isSharded, isSharded(keysIn(store, "packs").at(-1)!)]).toEqual([true, true])
  for (const first of [999, 1_500, 1_999, 2_001]) {
    const names = await run(listEntries(store, timeline, "journal", first, first + 1))
    expect(names.map(({ sequence }) => sequence)).toEqual([first, first + 1])
  }
  await node.stop()

  await using restarted = await startNode(store, SHORT, disk)
  await restarted.write(topic, "last")
  expect((await restarted.sync()).timeline).toBe(timeline)
  const expired = () => keysIn(store, "journal").filter((key) => !isSharded(key) || key.includes("2/000-"))
  await expect.poll(expired).toEqual([])
  await expect.poll(() => keysIn(store, "packs").length).toBeLessThan(100)
  await restarted.stop()
  expect(await archived(store, topic)).toEqual([...written, `${written.length} last`])
  expect((await run(verifyArchive(store, {}))).problems).toEqual([])
})

test("a large topic gets a pack of its own, and the small ones share one", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store)
  const topics: Array<Topic> = []
  for (const name of ["before", "large", "after"]) topics.push(await createTopic(node.peer, name))
  await node.sync()
  for (const topic of [...topics, ...topics])
    await node.write(topic, topic.name.padEnd(topic.name === "large" ? LARGE : 0))
  await node.sync()
  const { catalog } = await pointOf(store)
  const packs = topics.map(({ topicId }) => catalog.log({ topicId, partition: 0 }).extents[0]!.pack)
  expect(packs.map(isMixedPack)).toEqual([true, false, true])
  expect(keysIn(store, "packs")).toHaveLength(2)
  for (const topic of topics) expect(await archived(store, topic)).toEqual([`0 ${topic.name}`, `1 ${topic.name}`])
})

test.each([
  ["a tiered", TIERED],
  ["an untiered", {}]
])("a deleted topic leaves an idle cluster's pack that is mostly used by %s topic", async (_, configs) => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  await using first = await startNode(store, {}, disk)
  const [kept, deleted] = [await createTopic(first.peer, "kept", configs), await createTopic(first.peer, "deleted")]
  await first.sync()
  await first.write(kept, "kept".padEnd(LARGE))
  await first.write(deleted, "personal data")
  await deleteTopic(first.peer, deleted)
  await first.stop()
  const holders = () =>
    keysIn(store, "packs").filter((key) => Buffer.from(store.objects.get(key)!).includes("personal"))
  expect(holders().map(isMixedPack)).toEqual([true])
  await using _second = await startNode(store, SHORT, disk)
  await expect.poll(holders).toEqual([])
  expect(await archived(store, kept)).toEqual(["0 kept"])
})
