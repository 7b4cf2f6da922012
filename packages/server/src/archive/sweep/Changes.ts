/** Finds where objects have fallen out of use between two checkpoints. It reads only the pages that differ. */

import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import { CatalogDifference } from "@chronik-effect/core/archive/CatalogDifference.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import { levelOf, type ObjectRange, rangesUsedBy } from "@chronik-effect/core/archive/Pages.ts"
import { compareLogs, joinRanges } from "@chronik-effect/core/archive/SweepPlan.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { type ArchiveError, ifIntact } from "@chronik-effect/transfer/archive/Documents.ts"
import { readPage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { scanLogs } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"

const CONCURRENT_LOGS = 4
/** If more pages of a log differ, all that they use counts as changed. */
const OPEN_PAGES_MAX = 64

type Ranges = Effect.fn.Return<ReadonlyArray<ObjectRange>, ArchiveError | StoreError>

const changesOfLog = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  before: ArchivedLog,
  after: ArchivedLog
): Ranges {
  yield* pace
  const { older, newer, level, freed } = compareLogs(timeline, before, after)
  if (level === 0) return joinRanges(freed)
  const isNext = (extent: Extent): boolean => levelOf(extent) === level
  const open = (extents: ReadonlyArray<Extent>) =>
    Effect.forEach(extents, (one) => (isNext(one) ? readPage(store, timeline, one) : Effect.succeed([one])))
  const isSmall = [...older, ...newer].filter(isNext).length <= OPEN_PAGES_MAX
  const opened = isSmall ? yield* ifIntact(Effect.all([open(older), open(newer)])) : undefined
  if (opened === undefined) return joinRanges([...freed, ...older.flatMap((one) => rangesUsedBy(timeline, one))])
  const from = opened[0].flat()
  const to = opened[1].flat()
  const below = yield* changesOfLog(store, timeline, { ...before, extents: from }, { ...after, extents: to })
  return joinRanges([...freed, ...below])
})

/** Fails unless the newer checkpoint is readable, and also returns its `packsFrom`. */
export const changesBetween = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  older: EntryName,
  newer: EntryName
): Effect.fn.Return<{ packsFrom: number; changed: ReadonlyArray<ObjectRange> }, ArchiveError | StoreError> {
  assert(older.sequence <= newer.sequence, "a root must not move back")
  const difference = new CatalogDifference()
  const scan = (name: EntryName, step: "index" | "addOlder" | "addNewer") =>
    scanLogs(store, timeline, { folder: "checkpoints", name }, (part) => difference[step](part))
  const { packsFrom } = yield* scan(newer, "index")
  if (older === newer) return { packsFrom, changed: [] }
  const before = yield* ifIntact(scan(older, "addOlder"))
  if (!difference.isEmpty) yield* scan(newer, "addNewer")
  const freed = yield* Effect.forEach(difference.logs(), (versions) => changesOfLog(store, timeline, ...versions), {
    concurrency: CONCURRENT_LOGS
  })
  // Neither checkpoint names a failed upload, or a pack that was replaced in between.
  return { packsFrom, changed: [{ timeline, first: before?.packsFrom ?? 0, last: packsFrom - 1 }, ...freed.flat()] }
})
