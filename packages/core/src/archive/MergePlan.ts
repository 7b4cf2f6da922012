/**
 * Chooses the ranges of a log to upload again. Without this, every round would add an extent to the catalog for good,
 * and a few long-lived bytes would keep a whole pack from being deleted.
 */
import { type ArchivedLog, bytesOf } from "./Catalog.ts"
import type { Extent } from "./Format.ts"
import { sequenceOfPack } from "./Names.ts"

/** Extents of this size are not merged, so a bulk load is uploaded only once. */
export const LARGE_BYTES: number = 1024 * 1024
const TINY_BYTES = 1024
/** A smaller merge never waits. */
const CHEAP_BYTES = 8 * 1024
const MERGED_MIN = 4
/** A pack's other extents get this many entries to expire or to be merged. */
const PACK_AGE_MIN = 512
const PERIODS_PER_RETENTION = 8
/** The number of entries between two plans. */
export const MERGE_INTERVAL = 32
/** Keeping an extent in the catalog from one plan to the next counts as much as uploading this many bytes. */
const HOLDING_BYTES = 768
/** No merge waits while the logs end with more small extents than this, which take about 35 MB of memory. */
const WAITING_MAX = 256 * 1024
/** If memory is short, holding an extent costs this many times more, and the last merge waits for twice the size. */
const CROWDED_FACTOR = 24

export interface OffsetRange {
  readonly baseOffset: number
  readonly endOffset: number
}

/**
 * Returns the old packs of which less than half is in use. `sequence` is the number of the next entry. Only the sweeper
 * can judge another timeline's packs, and those that a page may use because they are older.
 */
export const sparsePacks = (logs: ReadonlyArray<ArchivedLog>, sequence: number): ReadonlySet<string> => {
  const lacking = new Map<string, number>()
  let newestPage = -1
  for (const { extents } of logs)
    for (const { pack, packBytes, bytes, page, timeline } of extents) {
      if (timeline !== undefined) continue
      if (page === undefined) lacking.set(pack, (lacking.get(pack) ?? packBytes / 2) - bytes)
      else newestPage = Math.max(newestPage, sequenceOfPack(pack)!)
    }
  const isOld = (pack: string) => sequence - sequenceOfPack(pack)! >= PACK_AGE_MIN && sequenceOfPack(pack)! > newestPage
  return new Set([...lacking].flatMap(([pack, bytes]) => (bytes > 0 && isOld(pack) ? [pack] : [])))
}

/** A tier must end where an extent does. It also expires an extent at a time, so merges must not keep records young. */
export const tierJoins = (tierEnd: number | undefined, retentionMs: number = -1) => {
  const periodOf = ({ maxTimestamp }: Extent): number =>
    retentionMs > 0 ? Math.floor((PERIODS_PER_RETENTION * maxTimestamp) / retentionMs) : 0
  return (older: Extent, newer: Extent): boolean => older.endOffset !== tierEnd && periodOf(older) === periodOf(newer)
}

/** Returns how many of a run's oldest extents are not worth merging yet. */
export type Patience = (run: ReadonlyArray<Extent>) => number

const NO_PATIENCE: Patience = () => 0

/**
 * Lets small extents wait until one merge makes them large, so that most bytes are uploaded only twice. A slow log would
 * collect thousands that way, so extents are also merged once keeping them has cost more than uploading them. With more
 * than `crowdedCount` small extents, bytes are uploaded a third time, which makes the catalog less than half as large.
 */
export const patienceAt = (
  logs: ReadonlyArray<ArchivedLog>,
  sequence: number,
  interval: number,
  crowdedCount: number = WAITING_MAX
): Patience => {
  const waitingIn = ({ extents }: ArchivedLog): number =>
    extents.length - 1 - extents.findLastIndex(({ bytes, page }) => bytes >= LARGE_BYTES || page !== undefined)
  const waiting = logs.reduce((sum, log) => sum + waitingIn(log), 0)
  if (waiting > WAITING_MAX) return NO_PATIENCE
  const [holdingBytes, mergedBytes] =
    waiting > crowdedCount ? [CROWDED_FACTOR * HOLDING_BYTES, 2 * LARGE_BYTES] : [HOLDING_BYTES, LARGE_BYTES]
  const ages = new Map<string, number>()
  const ageOf = ({ pack }: Extent): number =>
    ages.getOrInsertComputed(pack, () => (sequence - sequenceOfPack(pack)!) / interval)
  return (run) => {
    const bytes = bytesOf(run)
    if (bytes >= mergedBytes || bytes < CHEAP_BYTES) return 0
    // Another timeline's sequence numbers say nothing about an extent's age.
    if (run[0]!.timeline !== undefined) return 0
    let [first, gain, gainMax] = [run.length, 0, 0]
    for (let i = run.length - 1; i >= 0; i--) {
      gain += holdingBytes * ageOf(run[i]!) - run[i]!.bytes
      if (gain >= gainMax) [first, gainMax] = [i, gain]
    }
    return first
  }
}

/**
 * Returns whether extents should be merged before they join a tier, where each would take a download. The limit on their
 * size keeps slow merges from filling a disk.
 */
export const isFragmented = (extents: ReadonlyArray<Extent>): boolean =>
  extents.length > MERGE_INTERVAL && bytesOf(extents) < 4 * LARGE_BYTES

/** An extent joins the newer ones only if they have half its size, so a byte is rewritten a logarithmic number of times. */
export const planMerges = (
  extents: ReadonlyArray<Extent>,
  sparse: ReadonlySet<string>,
  mayJoin: (older: Extent, newer: Extent) => boolean = () => true,
  patience: Patience = NO_PATIENCE
): ReadonlyArray<OffsetRange> => {
  const ranges: Array<OffsetRange> = []
  for (let end = extents.length; end > 0;) {
    let first = end - 1
    let { bytes } = extents[first]!
    const isSmall = bytes < LARGE_BYTES && extents[first]!.page === undefined
    if (!isSmall && !sparse.has(extents[first]!.pack)) {
      end = first
      continue
    }
    const joins = (older: Extent): boolean =>
      older.page === undefined &&
      older.bytes < Math.min(LARGE_BYTES, 2 * bytes + TINY_BYTES) &&
      mayJoin(older, extents[first]!)
    while (isSmall && first > 0 && joins(extents[first - 1]!)) bytes += extents[--first]!.bytes
    const run = extents.slice(first, end)
    const isForced = run.some(({ pack }) => sparse.has(pack))
    const due = isForced || run.length < MERGED_MIN ? run : run.slice(patience(run))
    if (isForced || due.length >= MERGED_MIN)
      ranges.push({ baseOffset: due[0]!.baseOffset, endOffset: due.at(-1)!.endOffset })
    end = first
  }
  return ranges
}
