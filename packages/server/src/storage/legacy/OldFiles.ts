/**
 * Finds the valid bytes of a log's files in formats 2 to 7. A file's name is its base offset, and it ends where the
 * next one starts. All functions throw `DiskError` or `StorageError`.
 */

import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Disk, DiskFile } from "../../io/disk/Disk.ts"
import type { StoreContext } from "../log/StoreContext.ts"
import { sizeOnDisk } from "../segment/FileCheck.ts"
import { baseOffsetIn, LOG_SUFFIX, segmentName } from "../segment/Names.ts"
import { batchSizeAt, type HeaderVisitor, type SegmentContext, SegmentFile } from "../segment/SegmentFile.ts"
import type { OldFile } from "./OldCheckpoint.ts"
import type { DirectBatch } from "./OldWal.ts"

const SWAP_NAME = /^(\d{20})\.(\d+)\.swap$/

export const logName = (baseOffset: number): string => segmentName({ baseOffset, id: 0 }) + LOG_SUFFIX

/**
 * Returns whether all batches of a direct write are in their file. They may exist only in the page cache, even after a
 * failed sync, so they are rewritten. The caller syncs the file.
 */
export const secureDirectWrite = (disk: Disk["Service"], directory: string, write: DirectBatch): boolean => {
  const path = disk.join(directory, logName(write.file))
  if (!disk.exists(path)) return false
  const file = disk.open(path, "write")
  try {
    let end = -1
    for (let { position } = write; end < write.endOffset;) {
      const batch = readBatch(file, position, end)
      if (batch === undefined) return false
      file.write(batch, 0, batch.length, position)
      end = RecordBatch.endOffset(batch, 0)
      position += batch.length
    }
    return end === write.endOffset
  } finally {
    file.close()
  }
}

const readBatch = (file: DiskFile, position: number, baseOffset: number): Uint8Array | undefined => {
  const header = new Uint8Array(RecordBatch.HEADER_BYTES)
  if (file.read(header, 0, header.length, position) < header.length) return undefined
  const batch = new Uint8Array(batchSizeAt(header, 0, baseOffset, file.size() - position))
  const isWhole = batch.length > 0 && file.read(batch, 0, batch.length, position) === batch.length
  return isWhole && RecordBatch.verifyCrc(batch, 0) ? batch : undefined
}

/**
 * Completes the compactions that a crash interrupted: `<base>.<end>.swap` replaces the files with those offsets. A swap
 * that overlaps another one was built from it, so the larger one is completed last.
 *
 * After a clean shutdown, a swap counts only if it is one of the `listed` files, whose last rename a power loss undid.
 */
export const completeSwaps = (
  { disk, inform }: Pick<StoreContext, "disk" | "inform">,
  directory: string,
  listed?: ReadonlyArray<OldFile>
): void => {
  const names = disk.list(directory)
  const isMissing = (base: number, end: number): boolean | undefined =>
    listed?.some((file) => file.baseOffset === base && file.endOffset === end && !names.includes(logName(base)))
  const swaps = names.flatMap((name) => {
    const match = SWAP_NAME.exec(name)
    const [base, end] = [Number(match?.[1]), Number(match?.[2])]
    return match === null || isMissing(base, end) === false ? [] : [{ name, base, end }]
  })
  for (const { name, base, end } of swaps.sort((a, b) => a.end - a.base - (b.end - b.base))) {
    inform(`Deleting the files in ${directory} that the compacted file ${name} replaces.`)
    disk.syncDirectory(directory)
    for (const old of disk.list(directory)) {
      if (baseOffsetIn(old) >= base && baseOffsetIn(old) < end) disk.remove(disk.join(directory, old))
    }
    disk.syncDirectory(directory)
    disk.rename(disk.join(directory, name), disk.join(directory, logName(base)))
  }
}

/** Runs `use` on a file, and then drops its indexes, so that they are never saved. */
const withFile = <A>(
  context: SegmentContext,
  directory: string,
  entry: FileEntry,
  use: (file: SegmentFile) => A
): A => {
  const file = new SegmentFile(context, directory, entry)
  try {
    return use(file)
  } finally {
    file.markRemoved()
    context.handles.close(file.logPath)
  }
}

/** Scans from about `offset`. The index is not synced with its file, so a wrong entry means scanning from the start. */
const scanFrom = (file: SegmentFile, offset: number, visit: HeaderVisitor): void => {
  const start = file.scanStart(offset)
  if (file.scan(start, visit) === start.position) file.scan(file.start, visit)
}

export const scanFile = (
  context: SegmentContext,
  directory: string,
  entry: FileEntry,
  offset: number,
  visit: HeaderVisitor
): void => withFile(context, directory, entry, (file) => scanFrom(file, Math.max(offset, entry.baseOffset), visit))

/** Returns the entry for a file's batches below `endMax`. It is closed if the file has further bytes. */
export const measureFile = (
  context: SegmentContext,
  directory: string,
  baseOffset: number,
  endMax: number
): FileEntry => {
  const bytes = sizeOnDisk(context.disk, context.disk.join(directory, logName(baseOffset)))
  // These are upper bounds, which the scans below narrow.
  const times = { firstTimestamp: -1, maxTimestamp: Number.MAX_SAFE_INTEGER, maxTimestampOffset: baseOffset }
  const whole = { baseOffset, id: 0, endOffset: endMax, size: bytes, ...times, isClosed: false }
  return withFile(context, directory, whole, (file) => {
    let [size, endOffset, firstTimestamp] = [0, baseOffset, -1]
    file.scan(file.start, (header, pos) => {
      firstTimestamp = RecordBatch.maxTimestamp(header, pos)
      return false
    })
    scanFrom(file, endMax - 1, (header, pos, position, length) => {
      if (RecordBatch.endOffset(header, pos) > endMax) return false
      endOffset = RecordBatch.endOffset(header, pos)
      size = position + length
      return true
    })
    return { ...file.entryUpTo(size, endOffset), firstTimestamp, isClosed: size < bytes }
  })
}

/** Returns the entry for a file that a clean shutdown listed. It keeps its offsets and size even if it is missing. */
export const restoreFile = (context: SegmentContext, directory: string, old: OldFile): FileEntry => {
  const { disk } = context
  const path = disk.join(directory, logName(old.baseOffset))
  const bytes = disk.exists(path) ? sizeOnDisk(disk, path) : -1
  const hasTimes = old.maxTimestamp > -2 && old.firstTimestamp > -2
  const times = hasTimes || bytes < 0 ? old : measureFile(context, directory, old.baseOffset, old.endOffset)
  return {
    ...old,
    id: 0,
    firstTimestamp: Math.max(times.firstTimestamp, -1),
    maxTimestamp: Math.max(times.maxTimestamp, -1),
    maxTimestampOffset: Math.max(times.maxTimestampOffset, old.baseOffset),
    isClosed: bytes !== old.size
  }
}
