/**
 * The start marker is an empty file, `<offset>.start`, in a partition's directory. It shows that the files below this
 * offset were removed on purpose.
 *
 * The WAL normally records the log start before any file is removed. A full WAL cannot do that, and regains space
 * only when files are removed. The marker then records the log start instead. It can be created on a full disk,
 * because an empty file needs no data block. The marker stays until the next one replaces it.
 */
import { DiskError } from "../../io/Disk.ts"
import type { Segments } from "./Segments.ts"

const SUFFIX = ".start"

const offsetOf = (name: string): number => (name.endsWith(SUFFIX) ? Number(name.slice(0, -SUFFIX.length)) || 0 : 0)

/** Returns the marked log start, given the file names in a directory. Returns 0 if there is no marker. */
export const markedStart = (names: ReadonlyArray<string>): number =>
  names.reduce((start, name) => Math.max(start, offsetOf(name)), 0)

/**
 * Writes the marker. Returns true if it was written; the caller must then sync the directory. A failure is only logged,
 * because it must not prevent freeing a full disk.
 */
export const markStart = ({ context, directory, isAbandoned }: Segments, offset: number): boolean => {
  const { disk } = context
  if (isAbandoned) return false
  try {
    const before = markedStart(disk.list(directory))
    if (before >= offset) return false
    const path = disk.join(directory, offset + SUFFIX)
    if (before > 0) disk.rename(disk.join(directory, before + SUFFIX), path)
    else disk.open(path, "create").close()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.warn(
      `Cannot record the log start in ${directory}. If the node crashes before disk space is available again, ` +
        `the replica will look damaged. ${error.message}`
    )
    return false
  }
}
