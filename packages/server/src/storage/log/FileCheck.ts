/**
 * Checks that the segment files of a log exist and have the expected size. Checksums are verified by reads and by the
 * scrub, not here.
 */
import { OFFSET_ENTRY_BYTES, OffsetIndex } from "@chronik-effect/core/log/OffsetIndex.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { INDEX_SUFFIX, type ScanStart, type SegmentFile } from "./SegmentFile.ts"
import type { Segments } from "./Segments.ts"
import type { StoreContext } from "./SegmentsContext.ts"

/**
 * Returns a file's size, or undefined if it does not exist. Opens the file by name, because a cached descriptor
 * outlives a deletion. Throws `DiskError`.
 */
export const sizeOnDisk = ({ disk }: StoreContext, path: string): number | undefined => {
  if (!disk.exists(path)) return undefined
  const file = disk.open(path, "read")
  try {
    return file.size()
  } finally {
    file.close()
  }
}

/** Returns an error message if `size`, the result of `sizeOnDisk`, shows that the file is missing or too short. */
export const sizeProblem = (file: SegmentFile, size: number | undefined): string | undefined => {
  if (size === undefined) return `The file ${file.logPath} is missing.`
  return size < file.size ? `The file ${file.logPath} has ${size} bytes instead of ${file.size}.` : undefined
}

/** Returns an error message for the first range in [`startOffset`, `endOffset`) that no file covers. */
export const gapProblem = (
  { files, directory }: Segments,
  startOffset: number,
  endOffset: number
): string | undefined => {
  let next = startOffset
  for (const file of files) {
    if (file.baseOffset > next) return missingOffsets(directory, next, file.baseOffset)
    next = Math.max(next, file.endOffset)
  }
  return next < endOffset ? missingOffsets(directory, next, endOffset) : undefined
}

const missingOffsets = (directory: string, from: number, to: number): string =>
  `Offsets ${from} to ${to - 1} are missing from the files in ${directory}.`

/**
 * Returns an error message if a file does not end where the next file starts. After a crash, no list of file sizes
 * exists, so this check is the way to detect a short file or a missing file after it. The full index is loaded only if
 * a scan from its last entry does not reach the expected end. Throws `StorageError` or `DiskError`.
 */
export const endProblem = (file: SegmentFile): string | undefined => {
  const endFrom = (scanStart: ScanStart): number => {
    let end = file.baseOffset
    file.scan(scanStart, (bytes, pos) => {
      end = RecordBatch.endOffset(bytes, pos)
      return end < file.endOffset
    })
    return end
  }
  if (endFrom(lastIndexedScanStart(file)) >= file.endOffset) return undefined
  const end = endFrom(file.scanStart(file.endOffset - 1))
  return end >= file.endOffset
    ? undefined
    : `Offsets ${end} to ${file.endOffset - 1} are missing after ${file.logPath}.`
}

const lastIndexedScanStart = ({ context, path, baseOffset }: SegmentFile): ScanStart => {
  const start = { position: 0, baseOffset, lastOffset: -1 }
  const entries = Math.floor((sizeOnDisk(context, path + INDEX_SUFFIX) ?? 0) / OFFSET_ENTRY_BYTES)
  if (entries === 0) return start
  const entry = new Uint8Array(OFFSET_ENTRY_BYTES)
  const file = context.disk.open(path + INDEX_SUFFIX, "read")
  try {
    file.read(entry, 0, entry.length, (entries - 1) * OFFSET_ENTRY_BYTES)
  } finally {
    file.close()
  }
  const index = new OffsetIndex(baseOffset, entry)
  return index.position(0) <= 0
    ? start
    : { position: index.position(0), baseOffset: -1, lastOffset: index.lastOffset(0) }
}
