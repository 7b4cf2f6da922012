/** One file of the write-ahead log: its names and its state. `WalSegments` manages its lifecycle. */
import { Effect } from "effect"
import { type Disk, type DiskError, type DiskFile, diskCallback } from "../../io/disk/Disk.ts"

/** The size of one fill step, which is small enough not to affect commit latency. */
export const SLICE_BYTES = 1 << 20

export interface WalFolder {
  readonly disk: Disk["Service"]
  readonly directory: string
  readonly segmentBytes: number
  /** Whether blocks, file names and zero fills must be synced. */
  readonly syncs: boolean
}

export interface WalSegmentFile {
  readonly sequence: number
  readonly path: string
  readonly file: DiskFile
  /** The number of bytes from the start of the file that are preallocated: written as zeros or as old blocks. */
  readonly filled: number
  /**
   * The position up to which the file may hold obsolete blocks: blocks from an earlier use of the file or, once the
   * segment is released, from the current use.
   */
  readonly staleBytes: number
  readonly startAddress: number
  /** The end of the last block. Meaningful once the segment is no longer the head. */
  readonly endAddress: number
  readonly sealed: boolean
  readonly released: boolean
  /** The number of records written to it since startup. */
  readonly frames: number
}

export const liveName = (sequence: number) => `${String(sequence).padStart(20, "0")}.wal`
export const freeName = (sequence: number) => `${String(sequence).padStart(20, "0")}.free`

/** Returns the state of a file that holds no live block yet. Its first `filled` bytes count as stale. */
export const segmentOf = (
  file: DiskFile,
  path: string,
  sequence: number,
  filled: number,
  segmentBytes: number
): WalSegmentFile => ({
  sequence,
  path,
  file,
  filled,
  staleBytes: filled,
  startAddress: sequence * segmentBytes,
  endAddress: sequence * segmentBytes,
  sealed: false,
  released: false,
  frames: 0
})

export function createSegment({ disk, directory, segmentBytes }: WalFolder, sequence: number): WalSegmentFile {
  const path = disk.join(directory, liveName(sequence))
  return segmentOf(disk.open(path, "create"), path, sequence, 0, segmentBytes)
}

/** Reuses a file under a new sequence number. */
export function renameAsLive(folder: WalFolder, from: WalSegmentFile, sequence: number): WalSegmentFile {
  const path = folder.disk.join(folder.directory, liveName(sequence))
  folder.disk.rename(from.path, path)
  return { ...segmentOf(from.file, path, sequence, from.filled, folder.segmentBytes), staleBytes: from.staleBytes }
}

export function renameAsFree({ disk, directory }: WalFolder, from: WalSegmentFile): WalSegmentFile {
  const path = disk.join(directory, freeName(from.sequence))
  disk.rename(from.path, path)
  return { ...from, path }
}

export const segmentAt = (
  segments: ReadonlyArray<WalSegmentFile>,
  address: number,
  segmentBytes: number
): WalSegmentFile | undefined =>
  segments.find(({ startAddress }) => address >= startAddress && address < startAddress + segmentBytes)

/** Ends a step of background work on a file, so that other fibers run before the next step. */
export const syncOrYield = (file: DiskFile, syncs: boolean): Effect.Effect<void, DiskError> =>
  syncs ? diskCallback((done) => file.datasync(done)) : Effect.yieldNow
