/** Reads a range that is said to be damaged, to learn which of its extents are. */
import { type ArchivedLog, indexAfter } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { ArchiveError } from "./Documents.ts"
import { ifIntact } from "./Journal.ts"
import { readPage } from "./PageStore.ts"
import { findDamaged, REQUEST_COST_BYTES } from "./ReadBack.ts"

/** After this many damaged extents, the rest of the range counts as damaged without being read. */
const FOUND_MAX = 4
/** The same after this many intact bytes behind a damaged extent, because a joined range can span terabytes. */
const GAP_BYTES_MAX = 4 * 1024 * 1024

export interface Examiner {
  /** The extents that have just been read. */
  readonly intact: ReadonlySet<Extent>
  readonly onDamaged: (extent: Extent) => void
  /** Gets the offset up to which the range has no damage, so that a failure does not waste the reads before it. */
  readonly onProgress: (endOffset: number) => void
}

/** Returns the extents of a list that have offsets of the range. */
export const overlapping = (
  extents: ReadonlyArray<Extent>,
  { baseOffset, endOffset }: Pick<Extent, "baseOffset" | "endOffset">
): ReadonlyArray<Extent> =>
  baseOffset < endOffset ? extents.slice(indexAfter(extents, baseOffset), indexAfter(extents, endOffset - 1) + 1) : []

/** Returns the small extents that are intact. Many logs share their packs, so that they take few requests together. */
export const readSmall = (
  store: ObjectStore,
  timeline: string,
  extents: ReadonlyArray<Extent>
): Effect.Effect<ReadonlySet<Extent>, StoreError> => {
  const small = extents.filter(({ page, bytes }) => page === undefined && bytes < REQUEST_COST_BYTES)
  return Effect.map(findDamaged(store, timeline, small), (bad) => new Set(small.filter((one) => !bad.has(one))))
}

/** Returns the damage. What is left when `budget` is used up counts as damaged too. */
export const examine = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  log: ArchivedLog,
  range: DamagedRange,
  budget: { bytes: number },
  examiner?: Examiner
): Effect.fn.Return<ReadonlyArray<DamagedRange>, ArchiveError | StoreError> {
  const live = { ...range, baseOffset: Math.max(range.baseOffset, log.startOffset) }
  const found: Array<DamagedRange> = []
  const unread = overlapping(log.extents, live).toReversed()
  let gapBytes = 0
  for (let extent = unread.pop(); extent !== undefined; extent = unread.pop()) {
    if (found.length === FOUND_MAX || gapBytes >= GAP_BYTES_MAX)
      return found.with(-1, { ...found.at(-1)!, endOffset: range.endOffset })
    if (budget.bytes <= 0) return [...found, { ...live, baseOffset: Math.max(live.baseOffset, extent.baseOffset) }]
    if (extent.page === undefined) {
      const cost = Math.max(extent.bytes, REQUEST_COST_BYTES)
      budget.bytes -= cost
      if (examiner?.intact.has(extent) || (yield* findDamaged(store, timeline, [extent])).size === 0) {
        if (found.length > 0) gapBytes += cost
        else examiner?.onProgress(Math.min(extent.endOffset, range.endOffset))
        continue
      }
      examiner?.onDamaged(extent)
    }
    const listed = extent.page && (yield* ifIntact(readPage(store, timeline, extent)))
    if (listed === undefined) found.push(rangeOf(timeline, log, extent))
    else unread.push(...overlapping(listed, live).toReversed())
  }
  return found
})
