/** One file of the write-ahead log: its names, and what is known of it. `WalSegments` decides what becomes of it. */
import type { Effect } from "effect"
import { type Disk, type DiskError, type DiskFile, diskCallback } from "../../io/Disk.ts"

export interface WalSegmentFile {
  readonly sequence: number
  path: string
  readonly file: DiskFile
  /** Bytes from the start that exist as written zeroes or old blocks. */
  filled: number
  /** Up to there the file may hold blocks of an earlier use, or of this one once it is released. */
  staleBytes: number
  readonly startAddress: number
  /** End of the last block; meaningful once it is no longer the head. */
  endAddress: number
  sealed: boolean
  released: boolean
  /** On disk since this start. */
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
  return enlist({ file: disk.open(path, "create"), filled: 0, staleBytes: 0 }, sequence, path, segmentBytes)
}

/** A file under a (new) number: everything that belonged to its last use is forgotten. */
export function enlist(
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

/** Most of a young log is: it need not be written again. */
export const isZero = (file: DiskFile, position: number, length: number): boolean => {
  const bytes = Buffer.alloc(length)
  file.read(bytes, 0, length, position)
  return Buffer.compare(bytes, Buffer.alloc(length)) === 0
}

export const synced = (file: DiskFile): Effect.Effect<void, DiskError> => diskCallback((done) => file.datasync(done))
