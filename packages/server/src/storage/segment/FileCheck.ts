/**
 * Checks that the files of a log exist, have their listed size and leave no gap. Checksums are verified by reads and by
 * the scrub, not here.
 */
import type { ReadonlyLogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import type { Disk } from "../../io/disk/Disk.ts"
import type { SegmentFile } from "./SegmentFile.ts"

/** Opens the file by name, because a cached descriptor outlives a deletion. Throws `DiskError`. */
export const sizeOnDisk = (disk: Disk["Service"], path: string): number => {
  const file = disk.open(path, "read")
  try {
    return file.size()
  } finally {
    file.close()
  }
}

/** Returns an error message if `size` shows that the file is missing (undefined) or too short. */
export const sizeProblem = (file: SegmentFile, size: number | undefined): string | undefined => {
  if (size === undefined) return `The file ${file.logPath} is missing.`
  return size < file.size ? `The file ${file.logPath} has ${size} bytes instead of ${file.size}.` : undefined
}

/** Returns an error message for the first offsets of the log that are neither in a file nor in the WAL. */
export const gapProblem = ({ state, unflushedOffset }: ReadonlyLogManifest, directory: string): string | undefined => {
  let next = state.startOffset
  let gapEnd = unflushedOffset
  for (const { baseOffset, endOffset } of state.files) {
    if (baseOffset > next) {
      gapEnd = baseOffset
      break
    }
    next = Math.max(next, endOffset)
  }
  return next < gapEnd ? `Offsets ${next} to ${gapEnd - 1} are missing from the files in ${directory}.` : undefined
}
