/**
 * A lazy reader for the records in a batch.
 *
 * A `RecordReader` iterates in place: `next()` parses one record, and the fields describe it until the following call.
 * Keys, values and headers are views of the batch (or of the decompressed bytes), created only on request. The bytes
 * come from clients or from disk, so the reader never throws: if a record does not parse, it stops and sets
 * `malformed`.
 *
 * It checks only the structure. Offset order, required keys and timestamp ranges are checked in `Validation.ts`.
 *
 * ```
 * record = length varint, attributes int8, timestampDelta varlong, offsetDelta varint, key, value, headers
 * key, value = length varint (-1: null), bytes       headers = count varint, { key length varint, key, value }
 * ```
 */
import { utf8Text } from "../base/Bytes.ts"
import { readVarint, readVarlong, type VarintCursor } from "../base/Varint.ts"
import { CompressionFault, type Decompressor } from "./Compression.ts"
import * as RecordBatch from "./RecordBatch.ts"

const BYTE_ORDER_MARK_START = 0xef

export interface RecordHeader {
  readonly key: string
  /**
   * The exact bytes of the key. The reader sets them only if `key` might not encode back to them, because of invalid
   * UTF-8 or a byte order mark.
   */
  readonly keyBytes?: Uint8Array
  readonly value: Uint8Array | null
}

/** A fully decoded record, for cold paths and tests. */
export interface ReadRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: ReadonlyArray<RecordHeader>
}

export class RecordReader {
  /** The zero-based index of the current record, or -1 before the first `next()`. */
  index = -1
  attributes = 0
  offsetDelta = 0
  offset = 0
  /** The record's timestamp, or the batch's if it uses log append time. */
  timestamp = 0
  keyStart = 0
  /** -1 for a null key. */
  keyLength = -1
  valueStart = 0
  /** -1 for a null value. */
  valueLength = -1
  headersCount = 0
  /** The size of the current record, including its length field. */
  sizeInBytes = 0
  /** Whether the bytes failed to parse as the declared number of records. `problem` holds the reason. */
  malformed = false
  problem = ""

  readonly bytes: Uint8Array
  /** The position of the first record in `bytes`. */
  readonly recordsStart: number
  private readonly count: number
  private readonly baseOffset: number
  private readonly baseTimestamp: number
  /** The batch's log append time, or NaN if each record has its own timestamp. */
  private readonly appendTime: number
  private readonly cursor: VarintCursor
  private contentStart = 0
  private headersStart = 0
  private headersEnd = 0

  /** Creates a reader for the records in `bytes[start, end)`, whose batch header is at `header[pos]`. */
  constructor(header: Uint8Array, pos: number, bytes: Uint8Array, start: number, end: number) {
    this.bytes = bytes
    this.recordsStart = start
    this.cursor = { bytes, pos: start, end }
    this.count = RecordBatch.recordsCount(header, pos)
    this.baseOffset = RecordBatch.baseOffset(header, pos)
    this.baseTimestamp = RecordBatch.baseTimestamp(header, pos)
    this.appendTime = RecordBatch.isLogAppendTime(header, pos) ? RecordBatch.maxTimestamp(header, pos) : Number.NaN
  }

  /** Advances to the next record. Returns false after the last one, or if the bytes are malformed. */
  next(): boolean {
    if (this.malformed) return false
    const { cursor } = this
    const index = this.index + 1
    if (index >= this.count) {
      if (cursor.pos !== cursor.end)
        this.fail(`there are extra bytes after the ${this.count} records that the header declares`)
      return false
    }
    const start = cursor.pos
    const length = readVarint(cursor)
    const end = cursor.pos + length
    if (!(length >= 0 && end <= cursor.end)) return this.fail(`record ${index} is longer than the remaining bytes`)
    if (!this.parse(end)) return this.fail(`record ${index} does not match its declared length of ${length} bytes`)
    this.index = index
    this.sizeInBytes = end - start
    return true
  }

  private parse(end: number): boolean {
    const { bytes, cursor } = this
    if (cursor.pos >= end) return false
    this.attributes = bytes[cursor.pos++]!
    const timestampDelta = readVarlong(cursor)
    const offsetDelta = readVarint(cursor)
    this.contentStart = cursor.pos
    const keyLength = readVarint(cursor)
    const keyStart = cursor.pos
    if (keyLength > 0) cursor.pos += keyLength
    if (!(keyLength >= -1 && cursor.pos < end)) return false
    const valueLength = readVarint(cursor)
    const valueStart = cursor.pos
    if (valueLength > 0) cursor.pos += valueLength
    if (!(valueLength >= -1 && cursor.pos < end)) return false
    const headersCount = readVarint(cursor)
    if (!(headersCount >= 0 && cursor.pos <= end)) return false
    const headersStart = cursor.pos
    // This check usually also catches a malformed timestamp or offset delta: the cursor does not advance past such a
    // delta, so the lengths do not add up.
    if (!this.skipHeaders(headersCount, end) || cursor.pos !== end) return false
    if (Number.isNaN(timestampDelta) || Number.isNaN(offsetDelta)) return false
    this.offsetDelta = offsetDelta
    this.offset = this.baseOffset + offsetDelta
    this.timestamp = Number.isNaN(this.appendTime) ? this.baseTimestamp + timestampDelta : this.appendTime
    this.keyLength = keyLength < 0 ? -1 : keyLength
    this.keyStart = keyStart
    this.valueLength = valueLength < 0 ? -1 : valueLength
    this.valueStart = valueStart
    this.headersCount = headersCount
    this.headersStart = headersStart
    this.headersEnd = end
    return true
  }

  private skipHeaders(count: number, end: number): boolean {
    const { cursor } = this
    for (let i = 0; i < count; i++) {
      const keyLength = readVarint(cursor)
      if (!(keyLength >= 0)) return false
      cursor.pos += keyLength
      const valueLength = readVarint(cursor)
      if (!(valueLength >= -1)) return false
      if (valueLength > 0) cursor.pos += valueLength
      if (cursor.pos > end) return false
    }
    return true
  }

  /** Returns the key as a view, which is valid as long as the batch's bytes are. */
  key(): Uint8Array | null {
    return this.keyLength < 0 ? null : this.bytes.subarray(this.keyStart, this.keyStart + this.keyLength)
  }

  /** Returns the value as a view, which is valid as long as the batch's bytes are. */
  value(): Uint8Array | null {
    return this.valueLength < 0 ? null : this.bytes.subarray(this.valueStart, this.valueStart + this.valueLength)
  }

  /** Returns the encoded key, value and headers as a view, which is valid as long as the batch's bytes are. */
  content(): Uint8Array {
    return this.bytes.subarray(this.contentStart, this.headersEnd)
  }

  headers(): ReadonlyArray<RecordHeader> {
    const headers: Array<RecordHeader> = []
    const cursor: VarintCursor = { bytes: this.bytes, pos: this.headersStart, end: this.headersEnd }
    for (let i = 0; i < this.headersCount; i++) {
      const keyLength = readVarint(cursor)
      const keyStart = cursor.pos
      cursor.pos += keyLength
      const valueLength = readVarint(cursor)
      const valueStart = cursor.pos
      if (valueLength > 0) cursor.pos += valueLength
      const keyBytes = this.bytes.subarray(keyStart, keyStart + keyLength)
      const key = utf8Text(keyBytes)
      const value = valueLength < 0 ? null : this.bytes.subarray(valueStart, valueStart + valueLength)
      const isExact = keyBytes[0] !== BYTE_ORDER_MARK_START && !key.includes("\ufffd")
      headers.push(isExact ? { key, value } : { key, keyBytes, value })
    }
    return headers
  }

  private fail(problem: string): false {
    this.malformed = true
    this.problem = problem
    return false
  }
}

/**
 * Opens a reader for the batch at `bytes[pos]`. The batch must be complete, but its CRC need not have been checked.
 * Compressed records are decompressed immediately, up to `decompressedBytesMax` bytes.
 */
export function openRecords(
  bytes: Uint8Array,
  pos: number,
  decompress: Decompressor,
  decompressedBytesMax: number
): RecordReader | CompressionFault {
  const start = pos + RecordBatch.RECORDS_AT
  const end = pos + RecordBatch.sizeInBytes(bytes, pos)
  const codec = RecordBatch.codecId(bytes, pos)
  if (codec === RecordBatch.Codec.NONE) return new RecordReader(bytes, pos, bytes, start, end)
  if (!RecordBatch.isCodec(codec)) return new CompressionFault("corrupt", `Compression codec ${codec} does not exist.`)
  const records = decompress(codec, bytes.subarray(start, end), decompressedBytesMax)
  if (records instanceof CompressionFault) return records
  return new RecordReader(bytes, pos, records, 0, records.length)
}

/** Decodes all records of a batch, or returns undefined if it is corrupt. For cold paths and tests. */
export function readAllRecords(
  bytes: Uint8Array,
  pos: number,
  decompress: Decompressor,
  decompressedBytesMax: number
): ReadonlyArray<ReadRecord> | undefined {
  const reader = openRecords(bytes, pos, decompress, decompressedBytesMax)
  if (reader instanceof CompressionFault) return undefined
  const records: Array<ReadRecord> = []
  while (reader.next()) {
    const { offset, timestamp } = reader
    records.push({ offset, timestamp, key: reader.key(), value: reader.value(), headers: reader.headers() })
  }
  return reader.malformed ? undefined : records
}
