/**
 * Chooses the ranges of a log to upload again. Without this, every round would add an extent to the catalog for good,
 * and a few long-lived bytes would keep a whole pack from being deleted.
 */
import type { ArchivedLog } from "./Catalog.ts"
import type { Extent } from "./Format.ts"
import { sequenceOfPack } from "./Names.ts"

/** Extents of this size are not merged, so a bulk load is uploaded only once. */
export const LARGE_BYTES: number = 1024 * 1024
const TINY_BYTES = 1024
const MERGED_MIN = 4
/** A pack's other extents get this many entries to expire or to be merged. */
const PACK_AGE_MIN = 512
const PERIODS_PER_RETENTION = 8

export interface OffsetRange {
  readonly baseOffset: number
  readonly endOffset: number
}

/** Returns the old packs of which less than half is in use. `sequence` is the number of the next entry. */
export const sparsePacks = (logs: ReadonlyArray<ArchivedLog>, sequence: number): ReadonlySet<string> => {
  const lacking = new Map<string, number>()
  for (const { extents } of logs)
    for (const { pack, packBytes, bytes } of extents) lacking.set(pack, (lacking.get(pack) ?? packBytes / 2) - bytes)
  const isOld = (pack: string) => sequence - sequenceOfPack(pack)! >= PACK_AGE_MIN
  return new Set([...lacking].flatMap(([pack, bytes]) => (bytes > 0 && isOld(pack) ? [pack] : [])))
}

/** A tier must end where an extent does. It also expires an extent at a time, so merges must not keep records young. */
export const tierJoins = (tierEnd: number | undefined, retentionMs: number = -1) => {
  const periodOf = ({ maxTimestamp }: Extent): number =>
    retentionMs > 0 ? Math.floor((PERIODS_PER_RETENTION * maxTimestamp) / retentionMs) : 0
  return (older: Extent, newer: Extent): boolean => older.endOffset !== tierEnd && periodOf(older) === periodOf(newer)
}

/** An extent joins the newer ones only if they have half its size, so a byte is rewritten a logarithmic number of times. */
export const planMerges = (
  extents: ReadonlyArray<Extent>,
  sparse: ReadonlySet<string>,
  mayJoin: (older: Extent, newer: Extent) => boolean = () => true
): ReadonlyArray<OffsetRange> => {
  const ranges: Array<OffsetRange> = []
  for (let end = extents.length; end > 0; ) {
    let first = end - 1
    let { bytes } = extents[first]!
    const isSmall = bytes < LARGE_BYTES
    const joins = (older: Extent): boolean =>
      older.bytes < Math.min(LARGE_BYTES, 2 * bytes + TINY_BYTES) && mayJoin(older, extents[first]!)
    while (isSmall && first > 0 && joins(extents[first - 1]!)) bytes += extents[--first]!.bytes
    if (end - first >= MERGED_MIN || extents.slice(first, end).some(({ pack }) => sparse.has(pack)))
      ranges.push({ baseOffset: extents[first]!.baseOffset, endOffset: extents[end - 1]!.endOffset })
    end = first
  }
  return ranges
}
