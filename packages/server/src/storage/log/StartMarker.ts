/**
 * `<offset>.start`, an empty file in a partition's directory: the files below this offset were removed on purpose.
 *
 * The WAL normally records the log start before any file is removed. A full WAL cannot, and it only gets room again when files are
 * removed. An empty file needs no data block. It stays until the next marker replaces it.
 */
import { DiskError } from "../../io/Disk.ts"
import type { Segments } from "./Segments.ts"

const SUFFIX = ".start"

const offsetOf = (name: string): number => (name.endsWith(SUFFIX) ? Number(name.slice(0, -SUFFIX.length)) || 0 : 0)

/** 0 if the names of a directory include no marker. */
export const markedStart = (names: ReadonlyArray<string>): number =>
  names.reduce((start, name) => Math.max(start, offsetOf(name)), 0)

/** Returns whether it did: the caller then syncs the directory. A failure must not keep a full disk from being freed. */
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
      `Cannot record the log start in ${directory}. A crash before the disk has room again makes the replica look damaged. ${error.message}`
    )
    return false
  }
}
