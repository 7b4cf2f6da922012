/**
 * Recovers the segment files of one partition at startup, either from the list saved by a clean shutdown or from the
 * directory.
 *
 * If an offset is in both the WAL and the files, the WAL wins. Files are truncated where the WAL's data starts (an
 * interrupted flush may have written more), and where a truncation record in the WAL says so. The end of the last file
 * is found through its index and a scan of the rest. A gap between the files and the WAL is never closed: offsets do
 * not change, and reads of the missing offsets fail.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { CleanPartition } from "./Checkpoint.ts"
import { DELETED_SUFFIX } from "./DirectoryName.ts"
import { endProblem, sizeOnDisk, sizeProblem } from "./FileCheck.ts"
import { INDEX_SUFFIX, LOG_SUFFIX, SegmentFile, segmentName, TIME_INDEX_SUFFIX } from "./SegmentFile.ts"
import { completeSwaps, isSwapName, isUnfinishedName } from "./SegmentSwap.ts"
import type { Segments } from "./Segments.ts"
import { markedStart } from "./StartMarker.ts"
import type { RecoveredLog } from "./WalLogRecovery.ts"

/** Restores the files that a clean shutdown listed. Returns an error message if a file is missing or too short. */
export const restoreFiles = (segments: Segments, clean: CleanPartition): string | undefined => {
  let firstProblem: string | undefined
  for (const [base, end, size, timestamp, offset, first] of clean.files) {
    const path = segments.context.disk.join(segments.directory, segmentName(base!))
    const file = new SegmentFile(segments.context, path, base!, end!, size!)
    if (timestamp! > -2) file.setLargestTimestamp(timestamp!, offset!)
    if (first! > -2) file.firstTimestamp = first!
    const found = sizeOnDisk(segments.context, file.logPath)
    const problem = sizeProblem(file, found)
    firstProblem ??= problem
    file.closed = problem !== undefined
    if (found !== undefined) segments.add(file)
  }
  return firstProblem
}

const removeFile = (segments: Segments, base: number): void => {
  const { disk } = segments.context
  for (const suffix of [LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX]) {
    disk.remove(disk.join(segments.directory, segmentName(base) + suffix))
  }
  segments.namesUnsynced = true
}

/**
 * Removes stray files at or after `offset`, before the log's files grow from there. A power loss may have brought back
 * a file from an unfinished flush, and startup after a clean shutdown misses it because it does not list the directory.
 * Once the log had grown past such a file, crash recovery would mistake the file for part of the log.
 */
export const removeStrays = (segments: Segments, offset: number): void => {
  if (segments.hasUnappliedTruncations) return
  for (const name of segments.context.disk.list(segments.directory)) {
    const base = name.endsWith(LOG_SUFFIX) ? Number(name.slice(0, -LOG_SUFFIX.length)) : -1
    if (base >= offset && base !== segments.files.at(-1)?.baseOffset) removeFile(segments, base)
  }
}

/**
 * Lists the directory after completing any compaction file swaps that a crash interrupted. Startup may list 10,000
 * directories, so a directory is listed twice only if it had such a swap.
 */
const namesAfterSwaps = (segments: Segments): ReadonlyArray<string> => {
  const { context, directory } = segments
  const names = context.disk.list(directory)
  if (!names.some(isSwapName)) return names
  completeSwaps(segments)
  return context.disk.list(directory)
}

/** Finds the files by listing the directory. Returns an error message if a file ends before the next one starts. */
export const findFiles = (segments: Segments, recovered: RecoveredLog, walFirst: number): string | undefined => {
  const { context, directory } = segments
  const { disk } = context
  const filesEndMax = Math.max(recovered.filesEndMax, recovered.flushedOffset)
  const end = Math.min(filesEndMax, walFirst < 0 ? Number.MAX_SAFE_INTEGER : walFirst)
  const bases: Array<number> = []
  const names = namesAfterSwaps(segments)
  // Apply the start marker (`StartMarker`) only up to the first batch in the WAL. Batches that are still in the WAL
  // become part of the log again, until retention deletes them once more.
  const marked = walFirst < 0 ? markedStart(names) : Math.min(markedStart(names), walFirst)
  recovered.logStartOffset = Math.max(recovered.logStartOffset, marked)
  for (const name of names) {
    const path = disk.join(directory, name)
    if (name.endsWith(DELETED_SUFFIX) || name.endsWith(".tmp") || isUnfinishedName(name))
      context.removals.later(path, 0)
    if (!name.endsWith(LOG_SUFFIX)) continue
    const base = Number(name.slice(0, -LOG_SUFFIX.length))
    if (!Number.isSafeInteger(base)) continue
    if (base < end) bases.push(base)
    // Remove the file: it is from an unfinished flush or was truncated away. Any valid part of it is in the WAL.
    else removeFile(segments, base)
  }
  bases.sort((a, b) => a - b)
  bases.forEach((base, i) => {
    const path = disk.join(directory, segmentName(base!))
    const size = context.handles.get(path + LOG_SUFFIX).size()
    const file = new SegmentFile(context, path, base, bases[i + 1] ?? Number.MAX_SAFE_INTEGER, size)
    if (i === bases.length - 1 && !truncateTail(segments, file, end, filesEndMax, recovered)) return
    segments.add(file)
  })
  for (const file of segments.files) {
    const isInner = file.baseOffset !== bases.at(-1) && file.endOffset > recovered.logStartOffset
    const problem = isInner ? endProblem(file) : undefined
    if (problem !== undefined) return problem
  }
  return undefined
}

/**
 * Finds the end of the last file, at most `endMax`, and truncates the rest. Returns false if nothing is left of the
 * file.
 */
const truncateTail = (
  segments: Segments,
  file: SegmentFile,
  endMax: number,
  truncatedTo: number,
  { deletedEnd, flushedOffset }: RecoveredLog
): boolean => {
  const { context } = segments
  const bytes = file.size
  let end = file.baseOffset
  const visit = (header: Uint8Array, pos: number): boolean => {
    if (RecordBatch.endOffset(header, pos) > endMax) return false
    end = RecordBatch.endOffset(header, pos)
    return true
  }
  let stopped = file.scan(file.scanStart(endMax === Number.MAX_SAFE_INTEGER ? endMax : endMax - 1), visit)
  // Scan again from the start if the index entry was wrong. That can happen because the index is not synced with the
  // file.
  if (end === file.baseOffset && stopped > 0) {
    stopped = file.scan({ position: 0, baseOffset: file.baseOffset, lastOffset: -1 }, visit)
  }
  // A file that ends below `deletedEnd` is not damaged. It is from an interrupted flush of records that have since been
  // deleted, and is removed with the rest of the data below the log start.
  const isDeleted = end < deletedEnd
  if (stopped < bytes && endMax === Number.MAX_SAFE_INTEGER && !isDeleted) {
    context.report(`There is no valid next batch at position ${stopped} of ${bytes} in ${file.logPath}.`)
  }
  file.size = stopped
  file.endOffset = Math.max(end, file.baseOffset)
  file.truncateIndexes()
  // Truncate the remaining bytes, unless the scan stopped below the checkpointed offset. In that case it found damage
  // and not a torn write, so the bytes are kept.
  if (stopped < bytes && endMax !== Number.MAX_SAFE_INTEGER && (end >= flushedOffset || isDeleted)) {
    const handle = context.handles.get(file.logPath)
    handle.truncate(stopped)
    // Sync if a truncation record caused this, because that record may be recycled soon. The leftover of an interrupted
    // flush needs no sync, because the flush is repeated anyway.
    if (truncatedTo === endMax) handle.datasyncNow()
  }
  return end > file.baseOffset || stopped > 0 || isDeleted
}
