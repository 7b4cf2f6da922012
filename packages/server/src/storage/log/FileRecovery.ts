/**
 * The segment files of one partition at start: as a clean stop has listed them, or as they are found.
 *
 * The WAL is right wherever both have an offset: files are cut where the WAL begins (an interrupted settle wrote more) and where a
 * truncation in the WAL says so. The end of the last file is found by its index and a scan of what follows. A gap between files and
 * WAL is never closed: offsets stay, a read of them fails.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { CleanPartition } from "./Checkpoint.ts"
import { DELETED_SUFFIX } from "./DirectoryName.ts"
import { endProblem, sizeOnDisk, sizeProblem } from "./FileCheck.ts"
import { INDEX_SUFFIX, LOG_SUFFIX, SegmentFile, segmentName, TIME_INDEX_SUFFIX } from "./SegmentFile.ts"
import { completeSwaps, isSwapName, isUnfinishedName } from "./SegmentSwap.ts"
import type { Segments } from "./Segments.ts"
import { markedStart } from "./StartMarker.ts"
import type { RecoveredStream } from "./StreamRecovery.ts"

/** Returns a sentence if a file is missing or short. */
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
 * Before the files grow from `offset` on. A start after a clean stop reads no directory, and a power cut may have brought back what an
 * unfinished settle had made: once the log has passed such a file, a start after a crash would take it for a part of it.
 */
export const removeStrays = (segments: Segments, offset: number): void => {
  if (segments.hasUnappliedCuts) return
  for (const name of segments.context.disk.list(segments.directory)) {
    const base = name.endsWith(LOG_SUFFIX) ? Number(name.slice(0, -LOG_SUFFIX.length)) : -1
    if (base >= offset && base !== segments.files.at(-1)?.baseOffset) removeFile(segments, base)
  }
}

/** Ten thousand directories are listed in a start: each once, unless a crash has interrupted a swap in it. */
const namesAfterSwaps = (segments: Segments): ReadonlyArray<string> => {
  const { context, directory } = segments
  const names = context.disk.list(directory)
  if (!names.some(isSwapName)) return names
  completeSwaps(segments)
  return context.disk.list(directory)
}

/** Returns a sentence if a file ends before the next one begins. */
export const findFiles = (segments: Segments, recovered: RecoveredStream, walFirst: number): string | undefined => {
  const { context, directory } = segments
  const { disk } = context
  const filesEndMax = Math.max(recovered.filesEndMax, recovered.settledOffset)
  const end = Math.min(filesEndMax, walFirst < 0 ? Number.MAX_SAFE_INTEGER : walFirst)
  const bases: Array<number> = []
  const names = namesAfterSwaps(segments)
  // Batches that the WAL still holds are part of the log again, until retention deletes them once more.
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
    // Made by a settle that was not finished, or cut: the WAL holds what counts of it.
    else removeFile(segments, base)
  }
  bases.sort((a, b) => a - b)
  bases.forEach((base, i) => {
    const path = disk.join(directory, segmentName(base!))
    const size = context.handles.get(path + LOG_SUFFIX).size()
    const file = new SegmentFile(context, path, base, bases[i + 1] ?? Number.MAX_SAFE_INTEGER, size)
    if (i === bases.length - 1 && !cutTail(segments, file, end, filesEndMax, recovered)) return
    segments.add(file)
  })
  for (const file of segments.files) {
    const isInner = file.baseOffset !== bases.at(-1) && file.endOffset > recovered.logStartOffset
    const problem = isInner ? endProblem(file) : undefined
    if (problem !== undefined) return problem
  }
  return undefined
}

/** Finds where the last file ends, at `endMax` at most. False when nothing is left of it. */
const cutTail = (
  segments: Segments,
  file: SegmentFile,
  endMax: number,
  truncatedTo: number,
  { deletedEnd, settledOffset }: RecoveredStream
): boolean => {
  const { context } = segments
  const bytes = file.size
  let end = file.baseOffset
  const visit = (header: Uint8Array, pos: number): boolean => {
    if (RecordBatch.endOffset(header, pos) > endMax) return false
    end = RecordBatch.endOffset(header, pos)
    return true
  }
  let stopped = file.scan(file.landing(endMax === Number.MAX_SAFE_INTEGER ? endMax : endMax - 1), visit)
  // The index led astray: it is not synced with the file.
  if (end === file.baseOffset && stopped > 0) {
    stopped = file.scan({ position: 0, baseOffset: file.baseOffset, lastOffset: -1 }, visit)
  }
  // A settle was interrupted whose records have been deleted since: the file goes with what is below the log start.
  const isDeleted = end < deletedEnd
  if (stopped < bytes && endMax === Number.MAX_SAFE_INTEGER && !isDeleted) {
    context.report(`No batch continues the log at position ${stopped} of ${bytes} in ${file.logPath}.`)
  }
  file.size = stopped
  file.endOffset = Math.max(end, file.baseOffset)
  file.cutIndexes()
  // Below what the checkpoint vouches for the scan has met damage, not a torn write: the bytes behind it are kept.
  if (stopped < bytes && endMax !== Number.MAX_SAFE_INTEGER && (end >= settledOffset || isDeleted)) {
    const handle = context.handles.get(file.logPath)
    handle.truncate(stopped)
    // The note of the truncation may be recycled soon; an interrupted settle is repeated anyway.
    if (truncatedTo === endMax) handle.datasyncNow()
  }
  return end > file.baseOffset || stopped > 0 || isDeleted
}
