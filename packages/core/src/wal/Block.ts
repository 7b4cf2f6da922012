/**
 * The on-disk format of the write-ahead log: blocks of WAL records.
 *
 * A block is the unit of one write and one sync. It starts at a multiple of 512 bytes, so that a torn write cannot
 * touch a sector of the previous block, and it never crosses the end of a chunk, one of the fixed-size parts of a
 * segment file. The bytes after a block may be zeros or old data. All numbers are little-endian:
 * ```
 *  0 crc u32             covers byte 4 to the end of the block, except the parts described below
 *  4 magic u32           "CWAL"
 *  8 version u16 = 1     10 flags u16: 1 = clean stop, the log ends here on purpose
 * 12 chunkLog2 u8        13 segmentChunks u8        14 zero u16
 * 16 sequence u64        increases by 1 with each block, and is never reset
 * 24 durableSequence u64 the last block known to be durable when this block was written
 * 32 address u64         this block's position in the log; old blocks in a recycled file have a different address
 * 40 length u32          including this header
 * 44 record count u32    48 previousCrc u32: the CRC of the previous block     52 zero u32
 * 56 salt u64            random, new at each start of the node
 * 64 records             each: kind u8, stream id u32 (the log id), length u32, payload verbatim
 * ```
 * **Bytes excluded from the CRC-32.** For a Batch record of 2 KiB or more, the CRC covers only the batch header (61
 * bytes). The rest is protected by the batch's own CRC-32C, which is part of that header. Checksumming it twice cost a
 * third of the throughput with 1 MiB batches. A block is therefore valid if its CRC matches *and* every excluded batch
 * matches its own CRC. `previousCrc` still ties a block to every byte of the previous block.
 *
 * These functions work on buffers that the caller owns, and allocate only views for the checksums. `Scanner.ts` reads
 * the log back.
 */
import { assert } from "../base/Assert.ts"

/** Kinds 4 to 10 occur only in data directories of formats 2 to 7. */
export const WalRecordKind = {
  /** A record batch that is appended to a log, exactly as consumers receive it. */
  Batch: 1,
  Metadata: 2,
  Vote: 3,
  /** A copy of an earlier Batch record, which replaces it. */
  Relocated: 11,
  /** Any other change to a log (`log/Edit`). */
  Edit: 12,
  /** An empty record. Its writer learns when everything before it is durable. */
  Mark: 13
} as const
export type WalRecordKind = (typeof WalRecordKind)[keyof typeof WalRecordKind]

export const isBatchKind = (kind: number): boolean => kind === WalRecordKind.Batch || kind === WalRecordKind.Relocated

/** "CWAL" as a little-endian integer. */
export const MAGIC = 0x4c415743
export const VERSION = 1
export const CLEAN_STOP = 1
export const BLOCK_HEADER_BYTES = 64
export const RECORD_HEADER_BYTES = 9
export const BLOCK_ALIGNMENT = 512
/** The space reserved for headers in a chunk, so that the largest record always fits in an empty chunk. */
export const CHUNK_OVERHEAD_BYTES = 4096

/** The length from which the block's CRC covers only the header of a Batch record. */
const BATCH_COVERED_WHOLE_BELOW = 2048
export const BATCH_HEADER_BYTES = 61

/**
 * The WAL's sizes. A segment file consists of `segmentChunks` chunks, and a chunk holds whole blocks. Every block
 * header stores both sizes, so a log with other sizes is rejected with a clear error.
 */
export interface Geometry {
  readonly chunkBytes: number
  readonly segmentChunks: number
}

export const segmentBytesOf = (geometry: Geometry) => geometry.chunkBytes * geometry.segmentChunks

export const alignUp = (address: number) => Math.ceil(address / BLOCK_ALIGNMENT) * BLOCK_ALIGNMENT

export function assertGeometry(geometry: Geometry): void {
  const { chunkBytes, segmentChunks } = geometry
  assert(
    chunkBytes >= 8192 && 2 ** Math.log2(chunkBytes) === chunkBytes,
    "the WAL chunk size must be a power of two >= 8 KiB"
  )
  assert(
    Number.isInteger(Math.log2(chunkBytes)) && chunkBytes <= 2 ** 30,
    "the WAL chunk size must be a power of two <= 1 GiB"
  )
  assert(
    Number.isInteger(segmentChunks) && segmentChunks >= 1 && segmentChunks <= 255,
    "a WAL segment must have 1 to 255 chunks"
  )
}

export interface BlockHeader {
  crc: number
  version: number
  flags: number
  chunkLog2: number
  segmentChunks: number
  sequence: number
  durableSequence: number
  address: number
  length: number
  recordCount: number
  previousCrc: number
  saltLow: number
  saltHigh: number
}

export const emptyHeader = (): BlockHeader => ({
  crc: 0,
  version: VERSION,
  flags: 0,
  chunkLog2: 0,
  segmentChunks: 0,
  sequence: 0,
  durableSequence: 0,
  address: 0,
  length: 0,
  recordCount: 0,
  previousCrc: 0,
  saltLow: 0,
  saltHigh: 0
})

const TWO_32 = 2 ** 32

const setUint64 = (view: DataView, at: number, value: number) => {
  view.setUint32(at, value % TWO_32, true)
  view.setUint32(at + 4, Math.floor(value / TWO_32), true)
}

const getUint64 = (view: DataView, at: number) => view.getUint32(at, true) + view.getUint32(at + 4, true) * TWO_32

/** Writes every header field except the CRC, which is computed over the result. */
export function encodeHeader(view: DataView, at: number, header: BlockHeader): void {
  assert(header.sequence > header.durableSequence, "a block cannot be durable before it is written")
  view.setUint32(at + 4, MAGIC, true)
  view.setUint16(at + 8, header.version, true)
  view.setUint16(at + 10, header.flags, true)
  view.setUint8(at + 12, header.chunkLog2)
  view.setUint8(at + 13, header.segmentChunks)
  view.setUint16(at + 14, 0, true)
  setUint64(view, at + 16, header.sequence)
  setUint64(view, at + 24, header.durableSequence)
  setUint64(view, at + 32, header.address)
  view.setUint32(at + 40, header.length, true)
  view.setUint32(at + 44, header.recordCount, true)
  view.setUint32(at + 48, header.previousCrc, true)
  view.setUint32(at + 52, 0, true)
  view.setUint32(at + 56, header.saltLow, true)
  view.setUint32(at + 60, header.saltHigh, true)
}

export function decodeHeader(view: DataView, at: number, into: BlockHeader): void {
  into.crc = view.getUint32(at, true)
  into.version = view.getUint16(at + 8, true)
  into.flags = view.getUint16(at + 10, true)
  into.chunkLog2 = view.getUint8(at + 12)
  into.segmentChunks = view.getUint8(at + 13)
  into.sequence = getUint64(view, at + 16)
  into.durableSequence = getUint64(view, at + 24)
  into.address = getUint64(view, at + 32)
  into.length = view.getUint32(at + 40, true)
  into.recordCount = view.getUint32(at + 44, true)
  into.previousCrc = view.getUint32(at + 48, true)
  into.saltLow = view.getUint32(at + 56, true)
  into.saltHigh = view.getUint32(at + 60, true)
}

export function encodeRecordHeader(bytes: Uint8Array, at: number, kind: number, logId: number, length: number): void {
  bytes[at] = kind
  bytes[at + 1] = logId
  bytes[at + 2] = logId >>> 8
  bytes[at + 3] = logId >>> 16
  bytes[at + 4] = logId >>> 24
  bytes[at + 5] = length
  bytes[at + 6] = length >>> 8
  bytes[at + 7] = length >>> 16
  bytes[at + 8] = length >>> 24
}

export const recordLogId = (bytes: Uint8Array, at: number) =>
  (bytes[at + 1]! | (bytes[at + 2]! << 8) | (bytes[at + 3]! << 16) | (bytes[at + 4]! << 24)) >>> 0

export const recordLength = (bytes: Uint8Array, at: number) =>
  (bytes[at + 5]! | (bytes[at + 6]! << 8) | (bytes[at + 7]! << 16) | (bytes[at + 8]! << 24)) >>> 0

/** Returns whether the block's CRC covers only the batch header of such a record. */
export const isExcludedFromCrc = (kind: number, length: number) =>
  isBatchKind(kind) && length >= BATCH_COVERED_WHOLE_BELOW

/** zlib's CRC-32. `seed` is the CRC of the preceding bytes. */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number

/**
 * Computes the CRC of the block at `bytes[start, end)`. `gaps` holds `gapCount` ascending (from, to) pairs, the byte
 * ranges to exclude.
 */
export function blockCrc(
  bytes: Uint8Array,
  start: number,
  end: number,
  gaps: ArrayLike<number>,
  gapCount: number,
  crc32: Crc32
): number {
  let crc = 0
  let from = start + 4
  for (let i = 0; i < gapCount; i++) {
    crc = crc32(bytes.subarray(from, gaps[2 * i]!), crc)
    from = gaps[2 * i + 1]!
  }
  return crc32(bytes.subarray(from, end), crc)
}
