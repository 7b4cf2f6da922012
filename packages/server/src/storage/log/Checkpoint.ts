/**
 * `partitions.checkpoint` holds the state of each partition, apart from its batches, as of one address in the
 * write-ahead log (WAL).
 *
 * The log start offset, high watermark and leader epochs are written to the WAL as they change. Before a WAL segment
 * that holds such a record is recycled, a checkpoint taken at or after that record must be on disk. One checkpoint
 * covers all segments before its address, so it is written about once per cycle of the WAL. Recovery loads the
 * checkpoint and skips the WAL records below its address.
 *
 * After a clean shutdown, the checkpoint also has a `clean` part with what recovery would otherwise have to work out:
 * the files, the WAL index and the producers. Startup then reads neither the directories nor the WAL. The `clean` part
 * is used only once, because startup rewrites the checkpoint without it.
 *
 * **Format** Little-endian: magic u32 "CKPR", a u32 CRC-32 of the rest, then only float64 numbers. Lists are prefixed
 * with their length. A producer state is its length in bytes followed by its bytes, padded to a multiple of 8. The
 * format uses plain numbers and no schema, because startup may read 10,000 partitions. The file is written under a
 * temporary name, synced and renamed.
 *
 * A damaged checkpoint fails startup, because continuing without it would bring back deleted records and lose epochs.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type Disk, readWhole } from "../../io/Disk.ts"
import { StorageError } from "./SegmentsContext.ts"

export const CHECKPOINT_FILE = "partitions.checkpoint"
const MAGIC = 0x5250_4b43
/** "CKPC": the older format that lacks `promised`, `hostedAt` and the state field. */
const MAGIC_BEFORE_REPLICAS = 0x4350_4b43
/**
 * "CKP2": the format without compaction state. The magic numbers differ in more than one bit, so a bit flip cannot turn
 * one into another.
 */
const MAGIC_BEFORE_COMPACTION = 0x3250_4b43
const MAGICS = [MAGIC, MAGIC_BEFORE_REPLICAS, MAGIC_BEFORE_COMPACTION]
const HEADER_BYTES = 8
const NUMBER_BYTES = 8
/** The number of values per file in `CleanPartition.files`. */
const FILE_FIELDS = 6
/** The values of the state field. Format 6 knows only `DROPPED`, and reads any other value as "not dropped". */
const DROPPED = 1
const HAS_PRODUCERS = 2

export interface CleanPartition {
  readonly logEndOffset: number
  /**
   * For each file: base offset, end offset, size, largest timestamp, its offset, and first timestamp (-2 if unknown).
   */
  readonly files: ReadonlyArray<ReadonlyArray<number>>
  /** For each batch in the WAL, flattened: base offset, end offset, address, length, and largest timestamp. */
  readonly batches: ReadonlyArray<number>
  /** The result of `ProducerState.encode`, or empty if there are no producers. */
  readonly producers: Uint8Array
}

export interface PartitionEntry {
  readonly logId: number
  readonly logStartOffset: number
  readonly highWatermark: number
  /** The end offset of the segment files. The log never ends before it. */
  readonly flushedOffset: number
  /**
   * The offset up to which the log is compacted, and when its first tombstone may be removed (Infinity if there is
   * none).
   */
  readonly cleanedOffset: number
  readonly deleteHorizonMillis: number
  /**
   * `promised` is the leader epoch below which the replica has promised to reject all requests. `hostedAt` is the
   * metadata offset at which the log was created on this node or, if `dropped`, removed.
   */
  readonly promised: number
  readonly hostedAt: number
  readonly dropped: boolean
  /**
   * Whether the log had producer state. If so and no snapshot exists, recovery must rebuild that state from the files.
   * Never set together with `dropped`.
   */
  readonly hasProducers: boolean
  /** Flattened pairs of leader epoch and start offset. */
  readonly epochs: ReadonlyArray<number>
  readonly clean?: CleanPartition | undefined
}

export interface CheckpointContent {
  /** The WAL address below which the checkpoint reflects every record. */
  readonly address: number
  readonly clean: boolean
  readonly partitions: ReadonlyArray<PartitionEntry>
}

export const encodeCheckpoint = (content: CheckpointContent, crc32: Disk["Service"]["crc32"]): Uint8Array => {
  const bytes = new Uint8Array(HEADER_BYTES + sizeOf(content))
  const output = new Output(bytes)
  output.numbers([content.address, content.clean ? 1 : 0, content.partitions.length])
  for (const partition of content.partitions) {
    const { logId, logStartOffset, highWatermark, flushedOffset, epochs, clean } = partition
    output.numbers([logId, logStartOffset, highWatermark, flushedOffset, clean === undefined ? 0 : 1])
    output.numbers([partition.cleanedOffset, partition.deleteHorizonMillis])
    output.numbers([
      partition.promised,
      partition.hostedAt,
      partition.dropped ? DROPPED : partition.hasProducers ? HAS_PRODUCERS : 0
    ])
    output.list(epochs)
    if (clean === undefined) continue
    output.numbers([clean.logEndOffset, clean.files.length])
    for (const file of clean.files) output.numbers(file)
    output.list(clean.batches)
    output.bytes(clean.producers)
  }
  output.end()
  const view = new DataView(bytes.buffer)
  view.setUint32(0, MAGIC, true)
  view.setUint32(4, crc32(bytes.subarray(HEADER_BYTES)), true)
  return bytes
}

/**
 * Reads the checkpoint, or returns undefined if there is none. Throws `StorageError` if it is damaged and `DiskError`
 * if it cannot be read.
 */
export const readCheckpoint = (disk: Disk["Service"], directory: string): CheckpointContent | undefined => {
  const path = disk.join(directory, CHECKPOINT_FILE)
  if (!disk.exists(path)) return undefined
  const bytes = readWhole(disk, path)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const isDamage = bytes.length < HEADER_BYTES || view.getUint32(4, true) !== disk.crc32(bytes.subarray(HEADER_BYTES))
  if (isDamage || !MAGICS.includes(view.getUint32(0, true))) {
    throw new StorageError({
      path,
      isDamage,
      reason:
        "the checkpoint is damaged or was written by another version. Do not replace it with an older copy. In " +
        "a cluster, start this node with an empty data directory. On a single node, restore the whole data " +
        "directory from a backup."
    })
  }
  return decode(new Input(bytes), view.getUint32(0, true))
}

/** Decodes a checkpoint whose checksum is valid, so any inconsistency is a defect. */
const decode = (input: Input, magic: number): CheckpointContent => {
  const hasCompactionFields = magic !== MAGIC_BEFORE_COMPACTION
  const hasReplicaFields = magic === MAGIC
  const address = input.number()
  const clean = input.number() === 1
  const count = input.number()
  const partitions: Array<PartitionEntry> = []
  for (let i = 0; i < count; i++) {
    const logId = input.number()
    const logStartOffset = input.number()
    const highWatermark = input.number()
    const flushedOffset = input.number()
    const hasClean = input.number() === 1
    const cleanedOffset = hasCompactionFields ? input.number() : 0
    const deleteHorizonMillis = hasCompactionFields ? input.number() : Number.POSITIVE_INFINITY
    const promised = hasReplicaFields ? input.number() : 0
    const hostedAt = hasReplicaFields ? input.number() : 0
    const state = hasReplicaFields ? input.number() : 0
    const epochs = input.list()
    const offsets = { logStartOffset, highWatermark, flushedOffset, cleanedOffset }
    const flags = { dropped: state === DROPPED, hasProducers: state === HAS_PRODUCERS }
    const entry = { logId, ...offsets, deleteHorizonMillis, promised, hostedAt, ...flags, epochs }
    partitions.push(hasClean ? { ...entry, clean: decodeClean(input) } : entry)
  }
  input.end()
  return { address, clean, partitions }
}

const decodeClean = (input: Input): CleanPartition => {
  const logEndOffset = input.number()
  const files: Array<ReadonlyArray<number>> = []
  for (let left = input.number(); left > 0; left--) files.push(input.numbers(FILE_FIELDS))
  return { logEndOffset, files, batches: input.list(), producers: input.bytes() }
}

const padded = (bytes: number): number => Math.ceil(bytes / NUMBER_BYTES) * NUMBER_BYTES

const sizeOf = (content: CheckpointContent): number => {
  let numbers = 3
  let bytes = 0
  for (const { epochs, clean } of content.partitions) {
    numbers += 11 + epochs.length
    if (clean === undefined) continue
    numbers += 4 + FILE_FIELDS * clean.files.length + clean.batches.length
    bytes += padded(clean.producers.length)
  }
  return numbers * NUMBER_BYTES + bytes
}

class Output {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at = HEADER_BYTES

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer)
  }

  numbers(values: ReadonlyArray<number>): void {
    for (const value of values) {
      this.#view.setFloat64(this.#at, value, true)
      this.#at += NUMBER_BYTES
    }
  }

  list(values: ReadonlyArray<number>): void {
    this.numbers([values.length])
    this.numbers(values)
  }

  bytes(value: Uint8Array): void {
    this.numbers([value.length])
    this.#bytes.set(value, this.#at)
    this.#at += padded(value.length)
  }

  end(): void {
    assert(this.#at === this.#bytes.length, "a checkpoint must have exactly its computed size")
  }
}

class Input {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at = HEADER_BYTES

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  number(): number {
    const value = this.#view.getFloat64(this.#at, true)
    this.#at += NUMBER_BYTES
    return value
  }

  numbers(count: number): Array<number> {
    const values: Array<number> = []
    for (let i = 0; i < count; i++) values.push(this.number())
    return values
  }

  list(): Array<number> {
    return this.numbers(this.number())
  }

  /** Returns a copy, so that the file's buffer can be freed. */
  bytes(): Uint8Array {
    const length = this.number()
    const value = this.#bytes.slice(this.#at, this.#at + length)
    this.#at += padded(length)
    return value
  }

  end(): void {
    assert(this.#at === this.#bytes.length, "a checkpoint with a valid checksum must be read to its end")
  }
}
