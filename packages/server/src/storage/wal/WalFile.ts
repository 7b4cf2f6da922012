/** One file of the write-ahead log: its names and its state. `WalSegments` manages its lifecycle. */
import type { Effect } from "effect"
import { type Disk, type DiskError, type DiskFile, diskCallback } from "../../io/Disk.ts"

export interface WalSegmentFile {
  readonly sequence: number
  path: string
  readonly file: DiskFile
  /**
   * The number of bytes from the start of the file that are preallocated, which means written as zeros or as old
   * blocks.
   */
  filled: number
  /**
   * The position up to which the file may hold obsolete blocks: blocks from an earlier use of the file or, once the
   * segment is released, from the current use.
   */
  staleBytes: number
  readonly startAddress: number
  /** The end of the last block. Meaningful once the segment is no longer the head. */
  endAddress: number
  sealed: boolean
  released: boolean
  /** The number of records written to it since startup. */
  frames: number
}

export const liveName = (sequence: number) => `${String(sequence).padStart(20, "0")}.wal`
export const freeName = (sequence: number) => `${String(sequence).padStart(20, "0")}.free`

export function createSegment(
  disk: Disk["Service"],
  sequence: number,
  path: string,
  segmentBytes: number
): WalSegmentFile {
  return asSegment({ file: disk.open(path, "create"), filled: 0, staleBytes: 0 }, sequence, path, segmentBytes)
}

/** Returns the state of a reused file under a new sequence number, discarding the state of its previous use. */
export function asSegment(
  from: Pick<WalSegmentFile, "file" | "filled" | "staleBytes">,
  sequence: number,
  path: string,
  segmentBytes: number
): WalSegmentFile {
  const startAddress = sequence * segmentBytes
  return {
    sequence,
    path,
    file: from.file,
    filled: from.filled,
    staleBytes: from.staleBytes,
    startAddress,
    endAddress: startAddress,
    sealed: false,
    released: false,
    frames: 0
  }
}

/** Returns whether a range is all zeros. That is true for most of a new WAL, which then need not be overwritten. */
export const isZero = (file: DiskFile, position: number, length: number): boolean => {
  const bytes = Buffer.alloc(length)
  file.read(bytes, 0, length, position)
  return Buffer.compare(bytes, Buffer.alloc(length)) === 0
}

export const syncFile = (file: DiskFile): Effect.Effect<void, DiskError> => diskCallback((done) => file.datasync(done))
