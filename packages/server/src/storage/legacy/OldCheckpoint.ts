/**
 * Reads `partitions.checkpoint` of formats 2 to 7. It has each log's offsets and epochs as of one address in the
 * write-ahead log (WAL). Only after a clean shutdown does it also list the files, the WAL's batches and the producers.
 *
 * **Format** Little-endian: magic u32, a u32 CRC-32 of the rest, then only float64 numbers. Lists are prefixed with
 * their length. A producer state is its length in bytes followed by its bytes, padded to a multiple of 8.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type Disk, readWhole } from "../../io/disk/Disk.ts"
import { CHECKPOINT_FILE } from "../directory/Entries.ts"
import { CHECKPOINT_MAGIC, CheckpointLost } from "../manifest/Checkpoint.ts"

/** "CKP2", "CKPC" with the compaction fields, and "CKPR" with the replica fields too. */
const MAGICS = [0x3250_4b43, 0x4350_4b43, 0x5250_4b43]
const HEADER_BYTES = 8
const DROPPED = 1
const HAS_PRODUCERS = 2

export interface OldFile {
  readonly baseOffset: number
  readonly endOffset: number
  readonly size: number
  /** The timestamps are -2 if they were not known. */
  readonly maxTimestamp: number
  readonly maxTimestampOffset: number
  readonly firstTimestamp: number
}

export interface OldBatch {
  readonly baseOffset: number
  readonly endOffset: number
  readonly address: number
  readonly length: number
  readonly maxTimestamp: number
}

export interface CleanLog {
  readonly endOffset: number
  readonly files: ReadonlyArray<OldFile>
  readonly batches: ReadonlyArray<OldBatch>
  /** The result of `ProducerState.encode`, or empty if there are no producers. */
  readonly producers: Uint8Array
}

export interface OldEntry {
  readonly startOffset: number
  readonly highWatermark: number
  /** The end offset of the files. The log never ends before it. */
  readonly flushedOffset: number
  readonly cleanedOffset: number
  readonly deleteHorizonMillis: number
  readonly promised: number
  /** The metadata offset at which the log was created on this node or, if `isDropped`, removed. */
  readonly hostedAt: number
  readonly isDropped: boolean
  /** Whether the log had producer state, which must be rebuilt from the files if no snapshot exists. */
  readonly hasProducers: boolean
  readonly epochs: ReadonlyArray<number>
  readonly clean: CleanLog | undefined
}

export interface OldCheckpoint {
  readonly address: number
  readonly isClean: boolean
  readonly entries: ReadonlyMap<number, OldEntry>
}

/** Returns "imported" if the checkpoint already has the current format. Throws `CheckpointLost` or `DiskError`. */
export const readOldCheckpoint = (disk: Disk["Service"], directory: string): OldCheckpoint | "imported" | undefined => {
  const path = disk.join(directory, CHECKPOINT_FILE)
  if (!disk.exists(path)) return undefined
  const bytes = readWhole(disk, path)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (bytes.length < HEADER_BYTES || view.getUint32(4, true) !== disk.crc32(bytes.subarray(HEADER_BYTES))) {
    throw new CheckpointLost({ path, reason: "has an invalid checksum" })
  }
  if (view.getUint32(0, true) === CHECKPOINT_MAGIC) return "imported"
  const checkpoint = decodeOldCheckpoint(bytes)
  if (checkpoint !== undefined) return checkpoint
  throw new CheckpointLost({ path, reason: "is damaged, or was written by another version", isForeign: true })
}

/** Returns undefined if the magic is unknown. The caller has verified the checksum. */
export const decodeOldCheckpoint = (bytes: Uint8Array): OldCheckpoint | undefined => {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const version = MAGICS.indexOf(view.getUint32(0, true))
  return version < 0 ? undefined : decode(bytes, view, version)
}

/** The fields of each object literal are read in the order in which they are written here. */
const decode = (bytes: Uint8Array, view: DataView, version: number): OldCheckpoint => {
  let at = HEADER_BYTES
  const take = (length: number): number => {
    at += Math.ceil(length / 8) * 8
    return at - Math.ceil(length / 8) * 8
  }
  const next = (): number => view.getFloat64(take(8), true)
  const many = <A>(length: number, read: () => A): Array<A> => Array.from({ length }, read)
  const blob = (length: number): Uint8Array => bytes.subarray(take(length)).subarray(0, length)
  const readClean = (): CleanLog => ({
    endOffset: next(),
    files: many(next(), () => ({
      baseOffset: next(),
      endOffset: next(),
      size: next(),
      maxTimestamp: next(),
      maxTimestampOffset: next(),
      firstTimestamp: next()
    })),
    batches: many(next() / 5, () => ({
      baseOffset: next(),
      endOffset: next(),
      address: next(),
      length: next(),
      maxTimestamp: next()
    })),
    producers: blob(next())
  })
  const readEntry = (): OldEntry => {
    const offsets = { startOffset: next(), highWatermark: next(), flushedOffset: next() }
    const hasClean = next() === 1
    const [cleanedOffset, deleteHorizonMillis] = version > 0 ? [next(), next()] : [0, Number.POSITIVE_INFINITY]
    const [promised, hostedAt, state] = version > 1 ? [next(), next(), next()] : [0, 0, 0]
    const epochs = many(next(), next)
    const clean = hasClean ? readClean() : undefined
    // Before format 7, only the clean part shows whether there were producers.
    const hasProducers = state === HAS_PRODUCERS || (clean?.producers.length ?? 0) > 0
    const isDropped = state === DROPPED
    return {
      ...offsets,
      cleanedOffset,
      deleteHorizonMillis,
      promised,
      hostedAt,
      isDropped,
      hasProducers,
      epochs,
      clean
    }
  }
  const [address, isClean] = [next(), next() === 1]
  const entries = new Map(many(next(), () => [next(), readEntry()] as const))
  assert(at === bytes.length, "a checkpoint with a valid checksum must be read to its end")
  return { address, isClean, entries }
}
