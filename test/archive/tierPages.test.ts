/** A tier whose extents are in tiny pages behaves like one without pages. */
import { visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { bytesOf, extentAt } from "@chronik-effect/core/archive/Catalog.ts"
import { pageKeys } from "@chronik-effect/core/archive/Names.ts"
import { levelOf } from "@chronik-effect/core/archive/Pages.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect } from "effect"
import { expect, test, vi } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { fetchOne } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import { archived, keysIn, pointOf, startNode } from "./ArchivingNode.ts"
import { startTieredNode } from "./TieredNode.ts"

const run = Effect.runPromise
const HOUR_MS = 3_600_000
const LARGEST = -3
const COUNT = 30
const TINY_PAGES = { pageExtents: 2, mergeInterval: 1_000 }

const setUp = async (tuning = TINY_PAGES) => {
  const node = await startTieredNode({}, {}, 1, tuning)
  const { store, topic, log, peer } = node
  const round = () => run(node.archive.trySync())
  return {
    ...node,
    round,
    root: async () => (await pointOf(store)).catalog.log(log).extents,
    /** Writes one extent per record. */
    fill: async (timestampAt = (_: number) => Date.now(), count = COUNT) => {
      for (let i = 0; i < count; i++) await node.write(topic, "x", { timestamp: timestampAt(i) }).then(round)
      await round()
    },
    search: async (timestamp: number) => {
      const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp }] }]
      return (await peer.call(ListOffsetsApi, 7, { replicaId: -1, topics })).topics[0]!.partitions[0]!.offset
    },
    /** Returns the log's start after one check of the retention. */
    retain: async (name: string, value: number) => {
      const resources = [{ resourceType: 2, resourceName: topic.name, configs: [{ name, value: String(value) }] }]
      expect((await peer.call(IncrementalAlterConfigsApi, 1, { resources })).responses[0]!.errorCode).toBe(0)
      await run(Context.get(node.services, Retention).round)
      return log.logStartOffset
    }
  }
}

test("searches find the same offsets in pages, and read few of them", async () => {
  await using node = await setUp()
  const times = Array.from({ length: COUNT }, (_, i) => 1_000 + ((i * 7) % 31))
  await node.fill((i) => times[i]!)
  expect(Math.max(...(await node.root()).map(levelOf))).toBeGreaterThan(2)
  node.store.requests.length = 0
  expect(await node.search(LARGEST)).toBe(22)
  expect(node.store.requests.length).toBeLessThan(10)
  for (const start of [0, 11, 23]) {
    await node.deleteBelow(node.topic, start)
    for (const time of times) expect(await node.search(time)).toBe(times.findIndex((t, i) => i >= start && t >= time))
    expect(await node.search(LARGEST)).toBe(times.indexOf(Math.max(...times.slice(start))))
  }
})

test.each([0, 1])("read_committed follows a transaction to its marker in another page (%i)", async (parity) => {
  await using node = await setUp()
  const client = new TransactionClient(node.peer, "teller", 2)
  await client.initialize()
  const committed: Array<number> = []
  for (const [turn, length] of [9, 2, 1, 7, 5, 3].entries()) {
    for (let i = 0; i < length; i++) {
      await client.send(node.topic, "x").then(node.round)
      if (turn % 2 === parity) committed.push(node.log.logEndOffset - 1)
    }
    await client.end(turn % 2 === parity)
    await expect.poll(() => node.round().then(() => node.log.logEndOffset - node.log.localStartOffset)).toBe(0)
  }
  expect(keysIn(node.store, "pages")).not.toEqual([])
  for (let from = node.log.logEndOffset - 1; from >= 0; from--) {
    const seen: Array<number> = []
    const note = (bytes: Uint8Array, pos: number) => void seen.push(RecordBatch.baseOffset(bytes, pos))
    const options = { partitionMaxBytes: from % 2 === 0 ? 1 : 1e6, isolationLevel: 1, maxWaitMs: HOUR_MS }
    for (let offset = from; offset < node.log.logEndOffset;)
      offset = visitBatches(await fetchOne(node.peer, node.topic, { ...options, offset }), offset, note) as number
    expect(seen).toEqual(committed.filter((offset) => offset >= from))
  }
})

test("retention stops at the exact extent, and reads no page while nothing is due", async () => {
  await using node = await setUp()
  await node.fill((i) => Date.now() - (COUNT - i) * HOUR_MS)
  const { bytes } = (await node.root())[0]!
  node.store.requests.length = 0
  expect(await node.retain("retention.bytes", COUNT * bytes)).toBe(0)
  expect(node.store.requests).toEqual([])
  expect(await node.retain("retention.ms", 20.5 * HOUR_MS)).toBe(10)
  expect(await node.retain("retention.bytes", 12 * bytes)).toBe(18)
  await node.round()
  expect(bytesOf(await node.root())).toBe(12 * bytes)
})

test("sealed records without timestamps are as old as the first look at their page", async () => {
  await using node = await setUp()
  await node.fill((i) => (i === 12 || i === 20 ? -1 : 1_000))
  expect(await node.retain("retention.ms", HOUR_MS)).toBe(12)
  await node.round()
  using _ = vi.spyOn(node.log.store.context, "nowMillis").mockReturnValue(Date.now() + 2 * HOUR_MS)
  expect(await node.retain("retention.ms", HOUR_MS)).toBe(COUNT)
})

test("points and sealing continue while the log starts in a page that cannot be read", async () => {
  await using node = await setUp()
  await node.fill()
  const { timeline } = await pointOf(node.store)
  const keys = pageKeys(timeline, extentAt(await node.root(), 12)!)
  node.store.fault = ({ key }, perform) => (keys.includes(key) ? storeFailure("rejected") : perform)
  await node.deleteBelow(node.topic, 12)
  await node.fill()
  expect(node.store.requests.filter(({ key }) => key === keys[0]).length).toBeLessThan(6)
  node.store.fault = undefined
  expect((await node.root()).length).toBeLessThan(15)
  expect(await archived(node.store, node.topic)).toHaveLength(2 * COUNT - 12)
})

test("a store that rejects pages causes a warning, and no missing point", async () => {
  await using node = await setUp()
  node.store.fault = ({ key, operation }, perform) =>
    operation === "put" && key.includes("/pages/") ? storeFailure("rejected") : perform
  await node.fill()
  expect(await node.root()).toHaveLength(COUNT)
  expect(node.archive.status()).toMatchObject({ problem: null, warnings: [{ kind: "pages" }] })
  node.store.fault = undefined
  expect((await node.sync()).warnings).toBeUndefined()
  expect((await node.root()).length).toBeLessThan(15)
})

test("an idle node seals the catalog that it finds", async () => {
  const first = await setUp({ ...TINY_PAGES, pageExtents: 1_000 })
  await first.fill().finally(first.stop)
  expect(await first.root()).toHaveLength(COUNT)
  await using node = await startNode(first.store, {}, first.disk, {}, TINY_PAGES)
  await node.sync()
  expect((await first.root()).length).toBeLessThan(15)
  expect(await archived(first.store, first.topic)).toHaveLength(COUNT)
})
