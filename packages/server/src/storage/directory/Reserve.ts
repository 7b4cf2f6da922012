/**
 * Space that a data directory keeps for itself, so that a broker whose own topics have filled the disk can start and delete
 * some of them.
 *
 * `wal/reserve` is a file of written zeroes. A start that finds the disk full makes it shorter by what a start needs; it grows
 * again, a slice at a time, when the write-ahead log has all that it wants. Besides, the log never takes the last few megabytes
 * of the disk, which are for small files: checkpoints, snapshots, names. A directory that has never held as much as a
 * segment of the log has no reserve yet.
 *
 * A running node draws on it for metadata and for the other frames by which it frees space. It deliberately frees nothing for new
 * records: a full disk refuses them until there is room.
 */
import type { Disk, DiskFile } from "../../io/Disk.ts"

const MIB = 1 << 20
/** A new head of the log, and the small files that a start writes. The log leaves as much free. */
export const START_BYTES = 4 * MIB

const pathOf = (disk: Disk["Service"], walDirectory: string) => disk.join(walDirectory, "reserve")

/** Whether so many bytes may be written for the log without touching what small files need. True where nobody knows. */
export const leavesRoom = (disk: Disk["Service"], walDirectory: string, bytes: number): boolean =>
  (disk.space(walDirectory)?.usableBytes ?? Number.POSITIVE_INFINITY) >= bytes + START_BYTES

/** Before anything is written at a start. Answers the bytes that it gave free. Throws `DiskError`. */
export const makeRoomForStart = (disk: Disk["Service"], walDirectory: string): number =>
  leavesRoom(disk, walDirectory, 0) ? 0 : shrink(disk, walDirectory, START_BYTES, 0)

/** Frees a small part for the log and leaves enough for a start. Returns the bytes freed. Throws `DiskError`. */
export const drawOnReserve = (disk: Disk["Service"], walDirectory: string, segmentBytes: number): number => {
  const part = segmentBytes / 16
  return shrink(disk, walDirectory, Math.min(MIB, part), Math.min(START_BYTES, part))
}

const shrink = (disk: Disk["Service"], walDirectory: string, bytes: number, keptBytes: number): number => {
  const path = pathOf(disk, walDirectory)
  if (!disk.exists(path)) return 0
  const file = disk.open(path, "write")
  try {
    const size = file.size()
    if (size <= keptBytes) return 0
    const left = Math.max(keptBytes, size - bytes)
    file.truncate(left)
    return size - left
  } finally {
    file.close()
  }
}

/** What is to become part of the reserve: to be allocated, synced and closed. */
export interface ReserveSlice {
  readonly file: DiskFile
  readonly position: number
  readonly length: number
}

/** The next slice of the reserve, up to `wholeBytes`; undefined when it is whole or the disk has no room for it. Throws `DiskError`. */
export const openReserve = (
  disk: Disk["Service"],
  walDirectory: string,
  sliceBytes: number,
  wholeBytes: number
): ReserveSlice | undefined => {
  const path = pathOf(disk, walDirectory)
  const file = disk.open(path, disk.exists(path) ? "write" : "create")
  try {
    const size = file.size()
    const length = Math.min(sliceBytes, wholeBytes - size)
    if (length > 0 && leavesRoom(disk, walDirectory, sliceBytes)) return { file, position: size, length }
  } catch (error) {
    file.close()
    throw error
  }
  file.close()
  return undefined
}
