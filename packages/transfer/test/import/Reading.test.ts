import { keyOf, packName } from "@chronik-effect/core/archive/Names.ts"
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { importProblem } from "@chronik-effect/core/record/Import.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Effect, Stream } from "effect"
import { expect, it } from "vitest"
import { committedBatches } from "../../src/import/ArchivedBatches.ts"
import { readExtents } from "../../src/import/ExtentReader.ts"
import { withoutProducer } from "../../src/import/Importer.ts"
import { MemoryStore } from "../objects/MemoryStore.ts"
import { batchAt, HandMadeArchive, markerAt, TIMELINE, topicOf } from "./HandMadeArchive.ts"

it("reads each pack of 1,000 partitions with one request, and each log in order", async () => {
  const store = new MemoryStore()
  const archive = new HandMadeArchive(store)
  for (const offset of [0, 1, 2]) {
    const batches = [batchAt([offset])]
    await archive.add(
      [topicOf("t")],
      Array.from({ length: 1_000 }, (_, partition) => ({ topicId: "t", partition, batches }))
    )
  }
  // The two oldest extents move to the newest packs, as if they had been uploaded again.
  for (const pack of [packName(1, "a"), packName(2, "a")])
    store.objects.set(keyOf(TIMELINE, "packs", `9${pack}`), store.objects.get(keyOf(TIMELINE, "packs", pack))!)
  const logs = archive.catalog.logs.map((log) => ({
    ...log,
    extents: log.extents.map((extent, i) => (i < 2 ? { ...extent, pack: `9${extent.pack}` } : extent))
  }))
  store.requests.length = 0
  const all = await Effect.runPromise(Stream.runCollect(committedBatches(store, TIMELINE, logs)))
  const orders = Array.from(Map.groupBy(all, ({ log }) => log).values(), (some) =>
    some.map(({ batch }) => RecordBatch.baseOffset(batch, 0)).join()
  )
  expect(orders).toEqual(Array(1_000).fill("0,1,2"))
  expect(store.requests).toHaveLength(3)
})

it.each([
  [16_000_000, 1],
  [8_000_000, 3]
])("holds extents of %i bytes %i at a time", async (bytes, count) => {
  const store = new MemoryStore()
  const { catalog } = await new HandMadeArchive(store).add([topicOf("t")], [{ topicId: "t", batches: [batchAt([0])] }])
  const logs = catalog.logs.map((log) => ({ ...log, extents: Array(9).fill({ ...log.extents[0], bytes }) }))
  store.requests.length = 0
  store.fault = (_, perform) => Effect.andThen(Effect.yieldNow, perform)
  const { message } = await Effect.runPromise(Effect.flip(Stream.runDrain(readExtents(store, TIMELINE, logs))))
  expect([message, store.requests.length]).toEqual([expect.stringContaining("is truncated"), count])
})

const patched = (at: number, byte: number): Uint8Array => {
  const batch = batchAt([0, 1]).with(at, byte)
  RecordBatch.updateCrc(batch, 0)
  return batch
}

it.each<[string, ReadonlyArray<Uint8Array>]>([
  ["is incomplete", [batchAt([0]), new Uint8Array(5)]],
  ["magic 2", [patched(RecordBatch.MAGIC_AT, 1)]],
  ["wrong checksum", [withoutProducer(batchAt([0], { producerId: 1 }).with(-2, 0))]],
  ["must start at offset 1", [batchAt([0]), batchAt([2])]],
  ["between 0 and 2^48", [patched(RecordBatch.LAST_OFFSET_DELTA_AT, 255)]],
  ["is transactional", [batchAt([0], { transactional: true })]],
  ["other than a commit marker", [withoutProducer(markerAt(0, 1, false))]],
  ["misplaced record with offset 1", [patched(RecordBatch.LAST_OFFSET_DELTA_AT + 3, 0)]],
  ["is malformed", [patched(RecordBatch.RECORDS_COUNT_AT + 3, 3)]],
  ["cannot be decompressed", [patched(RecordBatch.ATTRIBUTES_AT + 1, 1)]],
  ["more than 4096 batches", Array.from({ length: 4_097 }, (_, i) => fillerBatch(i, i + 1, 0))]
])("rejects an import: %s", (reason, batches) => {
  expect(importProblem(concatBytes(batches), { decompress, decompressedBytesMax: 1_000 })).toContain(reason)
})
