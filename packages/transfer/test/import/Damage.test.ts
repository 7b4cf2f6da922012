/** What a restore reads from pages, from replaced packs, and from a journal without spares. */

import { ARCHIVE_FORMAT, type Extent } from "@chronik-effect/core/archive/Format.ts"
import { keyOf, packName, pageKeys } from "@chronik-effect/core/archive/Names.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Stream } from "effect"
import { expect, it } from "vitest"
import { readEntry, writeEntry } from "../../src/archive/Journal.ts"
import { writePage } from "../../src/archive/PageStore.ts"
import { choosePoint } from "../../src/archive/Points.ts"
import { writeNotice } from "../../src/archive/TimelineFacts.ts"
import { committedBatches } from "../../src/import/ArchivedBatches.ts"
import { Losses } from "../../src/import/Losses.ts"
import type { Point } from "../../src/import/Point.ts"
import { stagesOf } from "../../src/import/Stages.ts"
import { archiveOf } from "../archive/TestArchive.ts"
import { MemoryStore } from "../objects/MemoryStore.ts"
import {
  type Addition,
  batchAt,
  HandMadeArchive,
  inTransaction,
  markerAt,
  TIMELINE,
  topicOf
} from "./HandMadeArchive.ts"

const run = Effect.runPromise

const written = async (additions: ReadonlyArray<Omit<Addition, "topicId">>, topic = topicOf("t")) => {
  const store = new MemoryStore()
  const archive = new HandMadeArchive(store)
  for (const addition of additions) await archive.add([topic], [{ ...addition, topicId: topic.topicId }])
  return { store, point: await run(choosePoint(store, {})) }
}

const read = async (store: MemoryStore, point: Point, logs = point.catalog.logs) => {
  const warnings: Array<string> = []
  const losses = new Losses(store, point, { skips: true, flag: "", warn: (message) => void warnings.push(message) })
  const batches = await run(Stream.runCollect(committedBatches(store, point.timeline, logs, losses)))
  const lost = losses.lost.map(({ firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}`)
  return { offsets: batches.map(({ batch }) => RecordBatch.baseOffset(batch, 0)), lost, warnings: warnings.join(" ") }
}

const open = { producerId: 7, firstOffset: 1 }
/** Offset 1 is aborted, and offset 4 is committed. */
const TRANSACTIONS = [
  { batches: [batchAt([0]), batchAt([1], inTransaction(7))], open: [open] },
  { batches: [batchAt([2]), markerAt(3, 7, false)], aborted: [{ ...open, lastOffset: 3 }] },
  { batches: [batchAt([4], inTransaction(7)), markerAt(5, 7, true)] }
]

it("opens only the pages that are due, and knows the outcomes of transactions in the others", async () => {
  const { store, point } = await written(TRANSACTIONS)
  const seal = (extents: ReadonlyArray<Extent>, id: number) =>
    run(writePage(store, TIMELINE, { name: packName(3, `${id}`), extents }))
  const pages = await Promise.all(point.catalog.logs[0]!.extents.map((one, i) => seal([one], i)))
  const log = { ...point.catalog.logs[0]!, extents: [pages[0]!, await seal(pages.slice(1), 9)] }
  expect(await read(store, point, [log])).toMatchObject({ offsets: [0, 2, 4], lost: [] })
  const many = Array.from({ length: 20 }, (_, partition) => ({ ...log, partition }))
  expect((await read(store, point, many)).offsets).toHaveLength(3 * many.length)
  store.requests.length = 0
  await run(Stream.runHead(stagesOf(store, TIMELINE, Array(1_000).fill(log))))
  expect(store.requests).toHaveLength(16)
  for (const key of pageKeys(TIMELINE, pages[1]!)) store.objects.delete(key)
  expect(await read(store, point, [log])).toMatchObject({ offsets: [0, 4], lost: ["2-3"] })
  expect(await read(store, point, [{ ...log, startOffset: 4 }])).toEqual({ offsets: [4], lost: [], warnings: "" })
})

it.each([
  ["takes a merged extent from the packs that it replaced", {}, { offsets: [0, 1], lost: [] }],
  ["takes no older records that differ", { producerId: 3 }, { offsets: [], lost: ["0-1"] }]
])("%s", async (_, options, expected) => {
  // Without extents, the last addition starts at offset 0.
  const merged = { batches: [batchAt([0]), batchAt([1], options)], extents: [] }
  const { store, point } = await written([{ batches: [batchAt([0])] }, { batches: [batchAt([1])] }, merged])
  store.objects.delete(keyOf(TIMELINE, "packs", packName(3, "a")))
  expect(await read(store, point)).toMatchObject(expected)
})

it("passes over a lost entry on request, and leaves out a transaction that ended in it", async () => {
  const { store } = await written(TRANSACTIONS)
  store.objects.delete([...store.objects.keys()].find((key) => key.includes("journal/000000000002"))!)
  await expect(run(choosePoint(store, {}))).rejects.toThrow(/lacks entry 2.*--skip-damaged/)
  const point = await run(choosePoint(store, { skipsDamaged: true }))
  expect(point.warnings.join()).toMatch(/journal entry 2\..*offsets 1 to 1 of t-0 are left out/)
  expect(await read(store, point)).toMatchObject({ offsets: [0, 4], lost: ["2-3"] })
})

it("gives a topic that only a lost entry has described a name, its partitions and no retention", async () => {
  const store = new MemoryStore()
  const archive = new HandMadeArchive(store)
  const topicId = "q1Sh-9_ISia_zwGINzRvyQ"
  const topics = [topicOf("old"), topicOf("new", { topicId, partitions: 3 })]
  await archive.add(topics.slice(0, 1))
  await archive.add(topics, [{ topicId, partition: 2, batches: [batchAt([0])] }])
  const { name } = await archive.add(topics, [{ topicId, partition: 2, batches: [batchAt([1])] }])
  const { state: _unchanged, ...entry } = await run(readEntry(store, TIMELINE, "journal", name))
  await run(writeEntry(store, ARCHIVE_FORMAT, TIMELINE, "journal", entry))
  store.objects.delete([...store.objects.keys()].find((key) => key.includes("journal/000000000002"))!)
  const point = await run(choosePoint(store, { skipsDamaged: true }))
  expect(point.warnings.join()).toContain(`is now called recovered-${topicId}.`)
  expect(point.catalog.state.topics).toMatchObject([
    { name: "old" },
    { name: `recovered-${topicId}`, partitions: 3, configs: { "retention.ms": "-1", "retention.bytes": "-1" } }
  ])
  expect(await read(store, point)).toMatchObject({ offsets: [1], lost: ["0-0"] })
})

it("skips nothing that is gone because the whole timeline has expired", async () => {
  const store = archiveOf("10 20")
  const point = await run(choosePoint(store, {}))
  await run(writeNotice(store, point.timeline, { kind: "expired", sequence: 2, timeMs: 30, by: "b" }))
  await expect(read(store.without(/journal|packs/), point)).rejects.toThrow("The point has expired")
})

it("skips nothing that is gone because the point has expired", async () => {
  const store = archiveOf("10 20ce")
  const point = await run(choosePoint(store, { atMs: 10 }))
  await expect(read(store.without(/\/0+1-/), point)).rejects.toThrow("The point has expired")
})

it.each([
  [topicOf("__consumer_offsets"), "resumes at an earlier commit"],
  [topicOf("_schemas"), "may assign their ids again"],
  [topicOf("t", { configs: { "cleanup.policy": "compact" } }), "a key may have an older value"]
])("joins adjacent losses, and says what they mean (%#)", async (topic, meaning) => {
  const { store, point } = await written(TRANSACTIONS, topic)
  for (const sequence of [1, 2]) store.objects.delete(keyOf(TIMELINE, "packs", packName(sequence, "a")))
  expect(await read(store, point)).toEqual({ offsets: [4], lost: ["0-3"], warnings: expect.stringContaining(meaning) })
})
