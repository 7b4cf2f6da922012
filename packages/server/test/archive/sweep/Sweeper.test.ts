/** What one sweep costs, and how soon it deletes. `test/simulation/timelines` checks its safety. */
import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import { type Extent, PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName, keyOf, packName } from "@chronik-effect/core/archive/Names.ts"
import { EMPTY_PLAN } from "@chronik-effect/core/archive/SweepPlan.ts"
import { plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { writePage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { Array as Arrays, Effect } from "effect"
import { expect, it } from "vitest"
import { MemoryStore, storeFailure } from "../../../../transfer/test/objects/MemoryStore.ts"
import { Sweeper } from "../../../src/archive/sweep/Sweeper.ts"

const run = Effect.runPromise
const ID = "a".repeat(16)
const [PACKS, PAGE_EXTENTS, STEP] = [4_096, 16, 100]
const END = PACKS * STEP

const extentAt = (offset: number, sequence = offset * STEP): Extent => ({
  ...{ baseOffset: offset, endOffset: offset + 1, epoch: 0, maxTimestamp: 0 },
  ...{ pack: packName(sequence, "a"), packBytes: 3, position: 0, bytes: offset === 2 ? 1 : 2, crc32c: 0 }
})
const EXTENTS = Array.from({ length: PACKS }, (_, offset) => extentAt(offset))

/** Stores a log below three levels of pages. A page with the same contents gets the same name. */
const stored = async (store: MemoryStore, leaves: ReadonlyArray<Extent>, startOffset: number): Promise<ArchivedLog> => {
  for (const { pack } of leaves) store.objects.set(keyOf(ID, "packs", pack), new Uint8Array(3))
  const seal = (extents: ReadonlyArray<Extent>) => {
    const newest = extents.map(({ pack }) => pack).sort()[PAGE_EXTENTS - 1]
    return writePage(store, ID, { name: `${newest}b`, extents })
  }
  let extents = leaves
  while (extents.length > 1) extents = await run(Effect.forEach(Arrays.chunksOf(extents, PAGE_EXTENTS), seal))
  return { topicId: "t", partition: 0, startOffset, extents }
}

const sweepAfter = async (
  leaves: ReadonlyArray<Extent>,
  [from, to]: readonly [number, number],
  store = new MemoryStore()
) => {
  const versions = [await stored(store, EXTENTS, from), await stored(store, leaves, to)]
  const point = { timeMs: 0, kind: "point", writer: "a", id: "a", parent: "a" } as const
  const checkpoints = versions.map((_, i) => ({ ...point, sequence: END + i }))
  for (const [i, name] of checkpoints.entries()) {
    const entry = { name: formatEntryName(name), logs: [versions[i]!], packsFrom: name.sequence + 1 }
    await run(writeEntry(store, PAGED_FORMAT, ID, "checkpoints", entry))
  }
  const sweeper = new Sweeper({
    ...{ store, terms: { retentionMs: 1, lagMaxMs: 1 }, windowObjects: 8 },
    ...{ nowMs: () => 0, wallMs: () => 1, time: () => plainTime(1), settle: Effect.void },
    withoutAudits: (effect) => effect,
    plan: EMPTY_PLAN,
    savePlan: () => Effect.void
  })
  const freed: Array<number> = []
  const free = (_: ArchivedLog, { baseOffset }: Extent) => freed.push(baseOffset) > 0
  const own = { timeline: { id: ID, clusterId: "" }, head: checkpoints[1]!, hasPoint: true }
  const pages = [...store.objects.keys()].filter((key) => key.includes("pages"))
  store.requests.length = 0
  await run(Effect.gen(() => sweeper.run({ ...own, hasSkipped: false, checkpoints, logs: () => [versions[1]!], free })))
  const gone = EXTENTS.filter(({ pack }) => !store.objects.has(keyOf(ID, "packs", pack)))
  return {
    freed,
    deleted: gone.map(({ baseOffset }) => baseOffset),
    deletedPages: pages.filter((key) => !store.objects.has(key)).length,
    pageReads: store.requests.filter(({ operation, key }) => operation === "get" && key.includes("pages")).length
  }
}

it("reads one path through 273 pages if nothing has changed, and finds its sparse pack", async () => {
  expect(await sweepAfter(EXTENTS, [0, 0])).toEqual({ freed: [2], deleted: [], deletedPages: 0, pageReads: 6 })
})

it("deletes at once what retention has dropped inside a page, far from the full pass", async () => {
  const { deleted, deletedPages, pageReads } = await sweepAfter(EXTENTS, [2_010, 2_020])
  expect([deleted, deletedPages]).toEqual([[...Arrays.range(0, 7), ...Arrays.range(2_000, 2_019)], 2])
  expect(pageReads).toBeLessThan(40)
})

it("deletes at once a rewritten pack, and both copies of the pages above it", async () => {
  const { deleted, deletedPages, pageReads } = await sweepAfter(EXTENTS.with(3_000, extentAt(3_000, END + 1)), [0, 0])
  expect([deleted, deletedPages]).toEqual([[3_000], 6])
  expect(pageReads).toBeLessThan(50)
})

it("keeps the older entries while no copy of the checkpoint that replaces them can be read", async () => {
  const store = new MemoryStore()
  store.fault = ({ operation, key }, perform) =>
    operation === "get" && key.includes(`${END + 1}-0-point`) ? storeFailure("missing") : perform
  await expect(sweepAfter(EXTENTS, [0, 100], store)).rejects.toThrow("is missing")
  expect(store.requests.filter(({ operation }) => operation === "remove")).toEqual([])
})
