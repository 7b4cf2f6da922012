/**
 * The reserve is disk space that a data directory sets aside, so that a broker whose topics have filled the disk can
 * still start and delete some of them.
 *
 * `wal/reserve` is a file of random bytes, because a file system may store zeros in almost no space. If the disk is full
 * at startup, the file is shortened by the amount that startup needs. It grows back, one slice at a time, once the
 * write-ahead log (WAL) has all the space that it needs. In addition, the WAL never uses the last few megabytes of the
 * disk, which are left for checkpoints, snapshots and directory entries. Until a directory has held a full WAL segment,
 * its reserve is only enough for a startup.
 *
 * A running node draws on the reserve only for the changes with which an operator frees space: metadata, deletions of
 * records, and deletions and resets of groups. Clients' records, commits and acknowledgements are rejected until space is
 * available.
 */
import type { Disk, DiskError, DiskFile } from "../../io/disk/Disk.ts"

const MIB = 1 << 20
/** The space for a new WAL head segment and the small files that startup writes. The WAL leaves this much free. */
export const START_BYTES = 4 * MIB
/** No disk takes this many bytes in this time. */
const PLENTY_BYTES = 2048 * MIB
const PLENTY_LASTS_MICROS = 100_000
const PEEK_BYTES = 16

const pathOf = (disk: Disk["Service"], walDirectory: string) => disk.join(walDirectory, "reserve")

/**
 * Returns whether the WAL may write `bytes` without using the space kept for small files. Returns true if the free
 * space is unknown.
 */
export const leavesSpace = (disk: Disk["Service"], walDirectory: string, bytes: number): boolean =>
  (disk.space(walDirectory)?.usableBytes ?? Number.POSITIVE_INFINITY) >= bytes + START_BYTES

/** `leavesSpace` for frequent writes. It makes no system call if the disk had plenty of space a moment ago. */
export const makeSpaceCheck = (disk: Disk["Service"], directory: string): ((bytes: number) => boolean) => {
  let plentyUntilMicros = Number.NEGATIVE_INFINITY
  return (bytes) => {
    const now = disk.nowMicros()
    if (now < plentyUntilMicros) return true
    const usable = disk.space(directory)?.usableBytes
    if (usable !== undefined && usable >= PLENTY_BYTES) plentyUntilMicros = now + PLENTY_LASTS_MICROS
    return usable === undefined || usable >= bytes + START_BYTES
  }
}

/**
 * Frees space for startup if necessary, and returns the bytes freed. Call it before writing anything. Throws
 * `DiskError`.
 */
export const freeSpaceForStartup = (disk: Disk["Service"], walDirectory: string): number =>
  leavesSpace(disk, walDirectory, 0) ? 0 : shrink(disk, walDirectory, START_BYTES, 0)

/** Returns the part of the reserve that only a startup may use. */
export const startReserveBytes = (segmentBytes: number): number => Math.min(START_BYTES, segmentBytes / 16)

/**
 * Frees a part of the reserve for the WAL, keeping enough for a startup. The part is larger than the space that a
 * segment keeps for edits, so one call is enough to begin a segment. Returns the bytes freed. Throws `DiskError`.
 */
export const drawOnReserve = (disk: Disk["Service"], walDirectory: string, segmentBytes: number): number =>
  shrink(disk, walDirectory, Math.min(MIB, segmentBytes / 4), startReserveBytes(segmentBytes))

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

/** The next part of the reserve. The caller must fill, sync and close it. */
export interface ReserveSlice {
  readonly file: DiskFile
  readonly position: number
  readonly length: number
}

/**
 * Opens the next slice of the reserve, up to `totalBytes` in total. Returns undefined if the reserve is complete or the
 * disk has no space. Throws `DiskError`.
 */
export const openReserve = (
  disk: Disk["Service"],
  walDirectory: string,
  sliceBytes: number,
  totalBytes: number
): ReserveSlice | undefined => {
  const path = pathOf(disk, walDirectory)
  const file = disk.open(path, disk.exists(path) ? "write" : "create")
  try {
    const size = file.size()
    const zeros = disk.incompressible === undefined ? undefined : lastZeros(file, size, sliceBytes)
    const position = zeros ?? size
    const length = Math.min(sliceBytes, (zeros === undefined ? totalBytes : size) - position)
    if (length > 0 && leavesSpace(disk, walDirectory, sliceBytes)) return { file, position, length }
  } catch (error) {
    file.close()
    throw error
  }
  file.close()
  return undefined
}

/**
 * Returns the position of the last slice of zeros, with which 0.2.0 filled the reserve. They are replaced from the end,
 * which a startup frees first. One read of the first slice therefore shows whether any are left.
 */
const lastZeros = (file: DiskFile, size: number, sliceBytes: number): number | undefined => {
  const bytes = new Uint8Array(PEEK_BYTES)
  const isZeros = (position: number): boolean =>
    file.read(bytes, 0, PEEK_BYTES, position) === PEEK_BYTES && bytes.every((byte) => byte === 0)
  if (!isZeros(0)) return undefined
  let position = Math.floor(size / sliceBytes) * sliceBytes
  while (!isZeros(position)) position -= sliceBytes
  return position
}

/** Writes a slice in the thread pool. */
export const fillReserve = (
  disk: Disk["Service"],
  { file, position, length }: ReserveSlice,
  done: (error: DiskError | undefined) => void
): void => {
  if (disk.incompressible === undefined) file.allocateLater(position, length, done)
  else file.writeLater(disk.incompressible(length), 0, length, position, done)
}
