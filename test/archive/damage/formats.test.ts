/** An untiered timeline that began in archive format 2, which gave it no spares. */
import { gunzipSync } from "node:zlib"
import { expect, test } from "vitest"
import { archived, keysIn, pointOf, startNode } from "../ArchivingNode.ts"
import { heldNode } from "../HeldNodes.ts"

test.each(["", "d"])('needs no first copy of a document after the upgrade and the records "%s"', async (values) => {
  const { store, disk, topic } = heldNode("untiered")
  expect(keysIn(store, "spare")).toEqual([])
  await using node = await startNode(store, {}, disk)
  for (const value of values) await node.write(topic, value)
  await node.sync()
  await node.stop()
  for (const key of store.objects.keys()) if (!/spare|packs/.test(key)) store.objects.delete(key)
  expect((await pointOf(store)).warnings).toEqual([])
  expect(await archived(store, topic)).toEqual([...`abc${values}`].map((value, offset) => `${offset} ${value}`))
})

test("continues after a restart, although its document and another timeline's are damaged", async () => {
  const { store, disk, topic } = heldNode("untiered")
  const documentAt = (key: string) => JSON.parse(String(gunzipSync(store.objects.get(key)!)))
  const key = keysIn(store, "timelines")[0]!
  const { format: _, ...document } = documentAt(key)
  for (const one of [key, `timelines/${"e".repeat(16)}`]) store.objects.set(one, Uint8Array.of(1))
  await using again = await startNode(store, {}, disk)
  await again.write(topic, "d")
  await again.sync()
  expect(documentAt(key)).toEqual({ ...document, format: 4 })
  expect(await archived(store, topic)).toHaveLength(4)
})
