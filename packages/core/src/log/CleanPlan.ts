/**
 * Compaction planning for one partition: which section is dirty, whether a pass is due, and which segment files are
 * rewritten together. It uses file statistics only; `CleanBatch` handles the records.
 *
 * The rules are Kafka's. Below `cleanedOffset`, each key appears once, though a later pass may still supersede its
 * value. The section from there to `endOffset` is dirty, except for files whose newest record is younger than
 * `min.compaction.lag.ms`. A pass is due when the dirty share of the bytes exceeds `min.cleanable.dirty.ratio`, or when
 * the first record of the first dirty file is older than `max.compaction.lag.ms`. Unlike in Kafka, a pass is also due
 * when a tombstone has outlived `delete.retention.ms`, so that tombstones are removed from idle topics too.
 *
 * The active segment is never compacted: the caller's `endOffset` excludes it.
 */
import { assert } from "../base/Assert.ts"

export interface CleanableFile {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** -1 when no record has a timestamp. */
  readonly maxTimestamp: number
  /** The timestamp of the first batch, or -1 if it has none. */
  readonly firstTimestamp: number
}

export interface CleanState {
  readonly logStartOffset: number
  /** The offset below which the log has been compacted. */
  readonly cleanedOffset: number
  /** The earliest time at which a tombstone below `cleanedOffset` expires, or Infinity if there is none. */
  readonly deleteHorizonMillis: number
  /**
   * The offset at which compaction must stop. It is limited by the high watermark, the last stable offset, and the
   * offset from which crash recovery would replay the WAL.
   */
  readonly endOffset: number
}

export interface CleanLimits {
  readonly minCompactionLagMs: number
  readonly maxCompactionLagMs: number
  readonly minCleanableDirtyRatio: number
}

export type CleanReason = "dirty" | "maxLag" | "deleteHorizon"

export interface CleanPlan {
  readonly reason: CleanReason
  /** The pass collects the keys in [dirtyFrom, endOffset). Each bound is a file boundary or `cleanedOffset`. */
  readonly dirtyFrom: number
  readonly endOffset: number
  /** A file may be rewritten if it ends at or before this offset and starts before `endOffset`. */
  readonly filesEndOffset: number
  readonly dirtyBytes: number
  /** The dirty bytes as a fraction of all bytes below `endOffset`. */
  readonly dirtyRatio: number
}

/** Plans the next compaction pass, or returns undefined if none is due. */
export const planCleaning = (
  files: ReadonlyArray<CleanableFile>,
  state: CleanState,
  limits: CleanLimits,
  nowMillis: number
): CleanPlan | undefined => {
  const first = files[0]
  if (first === undefined) return undefined
  const dirtyFrom = Math.max(state.cleanedOffset, first.baseOffset)
  let endOffset = dirtyFrom
  let filesEndOffset = first.baseOffset
  let cleanBytes = 0
  let dirtyBytes = 0
  /** Whether an earlier pass ended inside the first dirty file. */
  let isPartlyClean = false
  let oldest = -1
  for (const file of files) {
    if (file.endOffset > state.endOffset) break
    if (file.endOffset <= dirtyFrom) {
      filesEndOffset = file.endOffset
      cleanBytes += file.bytes
      continue
    }
    if (limits.minCompactionLagMs > 0 && file.maxTimestamp > nowMillis - limits.minCompactionLagMs) break
    // An imported file may start with a filler, which has no timestamp.
    if (oldest < 0) oldest = file.firstTimestamp < 0 ? file.maxTimestamp : file.firstTimestamp
    isPartlyClean ||= file.baseOffset < dirtyFrom
    dirtyBytes += file.bytes
    filesEndOffset = endOffset = file.endOffset
  }
  const dirtyRatio = dirtyBytes === 0 ? 0 : dirtyBytes / (cleanBytes + dirtyBytes)
  const reason = reasonFor(dirtyRatio, oldest, cleanBytes > 0 || isPartlyClean, state, limits, nowMillis)
  if (reason === undefined) return undefined
  assert(filesEndOffset <= state.endOffset, "compaction must not rewrite a file beyond its limit")
  // A pass that only removes tombstones leaves the dirty section alone.
  const isForTombstones = reason === "deleteHorizon"
  return {
    reason,
    dirtyFrom,
    endOffset: isForTombstones ? dirtyFrom : endOffset,
    filesEndOffset,
    dirtyBytes: isForTombstones ? 0 : dirtyBytes,
    dirtyRatio
  }
}

const reasonFor = (
  dirtyRatio: number,
  oldest: number,
  hasClean: boolean,
  state: CleanState,
  limits: CleanLimits,
  nowMillis: number
): CleanReason | undefined => {
  if (dirtyRatio > 0) {
    if (dirtyRatio > limits.minCleanableDirtyRatio) return "dirty"
    if (oldest >= 0 && nowMillis - oldest > limits.maxCompactionLagMs) return "maxLag"
  }
  return hasClean && nowMillis >= state.deleteHorizonMillis ? "deleteHorizon" : undefined
}

export interface GroupLimits {
  readonly segmentBytes: number
  readonly segmentIndexBytes: number
  readonly indexIntervalBytes: number
}

const RELATIVE_OFFSET_MAX = 2_147_483_647
const INDEX_ENTRY_BYTES = 8

/**
 * Groups adjacent files that will be merged into one. A group either fits all segment limits or is a single file of any
 * size.
 */
export const groupFiles = <File extends CleanableFile>(
  files: ReadonlyArray<File>,
  limits: GroupLimits
): ReadonlyArray<ReadonlyArray<File>> => {
  const groups: Array<Array<File>> = []
  let bytes = 0
  for (const file of files) {
    const group = groups.at(-1)
    const base = group?.[0]?.baseOffset ?? 0
    const indexBytes = ((bytes + file.bytes) / Math.max(1, limits.indexIntervalBytes)) * INDEX_ENTRY_BYTES
    const fits =
      group !== undefined &&
      bytes + file.bytes <= limits.segmentBytes &&
      file.endOffset - base <= RELATIVE_OFFSET_MAX &&
      indexBytes <= limits.segmentIndexBytes &&
      // Never merge across a gap left by lost data.
      group.at(-1)?.endOffset === file.baseOffset
    if (fits) {
      group.push(file)
      bytes += file.bytes
    } else {
      groups.push([file])
      bytes = file.bytes
    }
  }
  assert(groups.flat().length === files.length, "every file must be in exactly one group")
  return groups
}
