/** The work after the loss of many packs depends on what was lost, and not on the partitions or on the tier. */
import { RANGES_PER_LOG_MAX } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect } from "effect"
import { expect, test } from "vitest"
import { type MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { keysIn } from "./ArchivingNode.ts"
import { startTieredNode } from "./TieredNode.ts"

const ROUNDS = 20
const MIB = 1024 * 1024

const startWithPacks = async (partitions: number, bytes: number) => {
  const node = await startTieredNode({ "max.message.bytes": "2000000", "segment.bytes": "2000000" }, {}, partitions)
  for (let round = 0; round < ROUNDS; round++) {
    for (let partition = 0; partition < partitions; partition++)
      await node.write(node.topic, "x".repeat(bytes), { partition })
    await Effect.runPromise(node.archive.trySync())
  }
  await node.sync()
  return { ...node, packs: keysIn(node.store, "packs") }
}

/** Returns a function that puts the objects back. */
const lose = ({ objects }: MemoryStore, keys: ReadonlyArray<string>) => {
  const lost = keys.map((key) => [key, objects.get(key)!] as const)
  for (const key of keys) objects.delete(key)
  return () => lost.map((entry) => objects.set(...entry))
}

const takeReads = ({ requests }: MemoryStore): ReadonlyArray<string> =>
  requests.splice(0).flatMap(({ operation, key }) => (operation === "get" && key.includes("/packs/") ? key : []))

test("a pack that is put back is not requested once per partition", async () => {
  await using node = await startWithPacks(50, 100)
  const putBack = lose(node.store, node.packs)
  expect(await node.failedSync()).toContain("has lost the only copy")
  putBack()
  takeReads(node.store)
  await node.sync()
  expect(takeReads(node.store).length).toBeLessThan(3 * ROUNDS)
})

test("the intact records in a joined range are read only when its packs are back, and only once", async () => {
  await using node = await startWithPacks(1, MIB)
  const { store, packs } = node
  const putBack = lose(store, packs)
  expect(packs.length).toBeGreaterThan(RANGES_PER_LOG_MAX)
  expect(await node.failedSync()).toContain("offsets 0 to 12")
  putBack()
  const putLastBack = lose(store, packs.slice(0, 1))
  takeReads(store)
  expect(await node.failedSync()).toContain("has lost the only copy")
  expect(takeReads(store)).not.toContain(packs[10])
  putLastBack()
  store.fault = ({ key }, perform) => (key === packs[12] ? storeFailure("unavailable") : perform)
  expect(await node.failedSync()).toContain("The test made this request fail")
  store.fault = undefined
  await node.sync()
  expect(takeReads(store).filter((key) => key === packs[10])).toHaveLength(1)
})
