/** An untiered timeline that began in archive format 2, which gave it no spares. */
import { Upgrade } from "@chronik-effect/server/cluster/Upgrade.ts"
import { Context, Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic } from "../../support/raw/Requests.ts"
import { archived, keysIn, newDisk, pointOf, startNode } from "../ArchivingNode.ts"

const HELD = { holdsUpgrade: true }

const setUp = async () => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  const node = await startNode(store, {}, disk, HELD)
  const topic = await createTopic(node.peer, "orders")
  for (const value of "abc") await node.write(topic, value).then(node.sync)
  return { ...node, store, disk, topic }
}

test.each(["", "d"])('needs no first copy of a document after the upgrade and the records "%s"', async (values) => {
  await using node = await setUp()
  const { store, topic } = node
  expect(keysIn(store, "spare")).toEqual([])
  await Effect.runPromise(Context.get(node.services, Upgrade).finish)
  for (const value of values) await node.write(topic, value)
  await node.sync()
  await node.stop()
  for (const key of store.objects.keys()) if (!/spare|packs/.test(key)) store.objects.delete(key)
  expect((await pointOf(store)).warnings).toEqual([])
  expect(await archived(store, topic)).toEqual([...`abc${values}`].map((value, offset) => `${offset} ${value}`))
})

test("continues after a restart, although its document and another timeline's are damaged", async () => {
  await using node = await setUp()
  await node.stop()
  const { store, topic } = node
  const key = keysIn(store, "timelines")[0]!
  const document = store.objects.get(key)
  for (const one of [key, `timelines/${"e".repeat(16)}`]) store.objects.set(one, Uint8Array.of(1))
  await using again = await startNode(store, {}, node.disk, HELD)
  await again.write(topic, "d")
  await again.sync()
  expect(store.objects.get(key)).toEqual(document)
  expect(await archived(store, topic)).toHaveLength(4)
})
