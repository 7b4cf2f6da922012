import { gunzipSync, gzipSync } from "node:zlib"
import { ARCHIVE_FORMAT, type Extent } from "@chronik-effect/core/archive/Format.ts"
import { keyOf, packName, parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { readRoot } from "@chronik-effect/server/archive/sweep/Marking.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { readEntry, scanEntry, writeEntry } from "../../src/archive/Journal.ts"
import { MemoryStore } from "../objects/MemoryStore.ts"

const run = Effect.runPromise
const NAME = "000000000020-1-point-a-b-c"
const HEAD = parseEntryName(NAME)!
const KEY = keyOf("a", "checkpoints", NAME)

const extentAt = (offset: number): Required<Extent> => ({
  timeline: "00000000000000aa",
  page: { level: 1, size: 2, hasUntimed: true, uses: { "00000000000000aa": [1, 2] } },
  baseOffset: offset,
  endOffset: offset + 1,
  epoch: 1,
  maxTimestamp: 2,
  pack: packName(offset, "a"),
  packBytes: 7,
  position: 3,
  bytes: 4,
  crc32c: 5,
  aborted: Array(300).fill({ producerId: 6, firstOffset: 0, lastOffset: offset }),
  open: [{ producerId: 8, firstOffset: 0 }]
})
const logs = [7, 0, 3].map((length, partition) => ({
  topicId: "t",
  partition,
  startOffset: 0,
  extents: Array.from({ length }, (_, offset) => extentAt(offset))
}))
const entry = { name: NAME, logs, packsFrom: 21 }

const stored = async (change = (bytes: Buffer): Uint8Array => bytes): Promise<MemoryStore> => {
  const store = new MemoryStore()
  await run(writeEntry(store, ARCHIVE_FORMAT, "a", "checkpoints", entry))
  store.objects.set(KEY, change(Buffer.from(store.objects.get(KEY)!)))
  return store
}

it.each([
  ["as it was written", undefined],
  ["that was compressed again", (bytes: Buffer) => gzipSync(gunzipSync(bytes))]
])("reads an entry of several lines %s", async (_, change) => {
  expect(await run(readEntry(await stored(change), "a", "checkpoints", HEAD))).toEqual(entry)
})

it.each([
  ["has a wrong checksum.", (bytes: Buffer) => bytes.subarray(0, -1)],
  ["is truncated.", (bytes: Buffer) => bytes.subarray(0, bytes.lastIndexOf(bytes.subarray(0, 10)))]
])("decompresses one short line at a time, until it finds that the entry %s", async (problem, change) => {
  const counts: Array<number> = []
  const scan = scanEntry(await stored(change), "a", "checkpoints", HEAD, (some) =>
    counts.push(some.flatMap(({ extents }) => extents).length)
  )
  expect((await run(Effect.flip(scan))).message).toContain(problem)
  expect(counts).toEqual([2, 2, 2])
})

it("marks the packs of every line in a sweep", async () => {
  const range = { timeline: extentAt(0).timeline, first: 0, last: 100 }
  const logs = await run(readRoot(await stored(), "a", { folder: "checkpoints", name: HEAD }, range))
  const packs = new Set(logs.flatMap(({ extents }) => extents.map(({ pack }) => pack)))
  expect(packs).toEqual(new Set(Array.from({ length: 7 }, (_, i) => extentAt(i).pack)))
})
