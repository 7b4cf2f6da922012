/**
 * Builds record batches for the coordinator logs, transaction markers, compaction, clients and tests.
 *
 * Records are appended to a growing array that the builder owns. `finish` copies them out once, compressed if
 * requested, after a header with the correct CRC. `reset` keeps the array, so a builder can be reused.
 *
 * The builder never splits a batch: the caller must check `sizeInBytes` against its limit.
 */
import { assert } from "../base/Assert.ts"
import { utf8Bytes, writeInt16, writeInt32, writeInt64 } from "../base/Bytes.ts"
import { varintSize, varlongSize, writeVarint, writeVarlong } from "../base/Varint.ts"
import type { Compressor } from "./Compression.ts"
import * as RecordBatch from "./RecordBatch.ts"
import type { RecordHeader } from "./Records.ts"

export interface RecordInput {
  /** In milliseconds. Defaults to the timestamp of the batch's first record, or -1 (no timestamp). */
  readonly timestamp?: number
  readonly key?: Uint8Array | null
  readonly value?: Uint8Array | null
  readonly headers?: ReadonlyArray<RecordHeader>
}

export interface BatchOptions {
  /** Defaults to 0, as in a produce request. */
  readonly baseOffset?: number
  /** Defaults to -1; the leader fills it in. */
  readonly partitionLeaderEpoch?: number
  readonly codec?: RecordBatch.Codec
  /** Required if `codec` is not NONE. */
  readonly compress?: Compressor
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly transactional?: boolean
  readonly control?: boolean
  /** Sets this timestamp for the whole batch, along with the log-append-time flag. */
  readonly logAppendTime?: number
  /** Sets the delete-horizon flag. The horizon itself is stored in baseTimestamp, so pass it to the constructor. */
  readonly deleteHorizon?: boolean
  /** For compaction: the batch keeps its original last offset even if its last records were removed. */
  readonly lastOffset?: number
}

const RESERVED_BYTES_FIRST = 1024
const NO_HEADERS: ReadonlyArray<RecordHeader> = []

export class BatchBuilder {
  private bytes: Uint8Array
  private pos = RecordBatch.RECORDS_AT
  private recordsCount = 0
  private lastOffsetDelta = -1
  private baseTimestamp: number | undefined
  private maxTimestamp = RecordBatch.NO_TIMESTAMP

  /**
   * `baseTimestamp` defaults to the first record's timestamp. Only compaction and delete horizons need another value.
   */
  constructor(baseTimestamp?: number, reservedBytes: number = RESERVED_BYTES_FIRST) {
    this.bytes = new Uint8Array(reservedBytes)
    this.baseTimestamp = baseTimestamp
  }

  get count(): number {
    return this.recordsCount
  }

  /** The current uncompressed size of the batch. */
  get sizeInBytes(): number {
    return this.pos
  }

  reset(baseTimestamp?: number): void {
    this.pos = RecordBatch.RECORDS_AT
    this.recordsCount = 0
    this.lastOffsetDelta = -1
    this.baseTimestamp = baseTimestamp
    this.maxTimestamp = RecordBatch.NO_TIMESTAMP
  }

  /** Appends a record with the next offset. The key, value and headers are copied. */
  append(record: RecordInput, defaultTimestamp?: number): void {
    this.appendAt(this.lastOffsetDelta + 1, record, defaultTimestamp)
  }

  /** Appends a record at `offsetDelta` from the base offset. Compaction uses this to leave gaps. */
  appendAt(offsetDelta: number, record: RecordInput, defaultTimestamp?: number): void {
    const headers = record.headers ?? NO_HEADERS
    const timestamp = record.timestamp ?? defaultTimestamp ?? this.baseTimestamp ?? RecordBatch.NO_TIMESTAMP
    let pos = this.startRecord(offsetDelta, timestamp, contentSize(record))
    const { bytes } = this
    pos = writeField(bytes, pos, record.key ?? null)
    pos = writeField(bytes, pos, record.value ?? null)
    pos = writeVarint(bytes, pos, headers.length)
    for (let i = 0; i < headers.length; i++) {
      pos = writeField(bytes, pos, keyBytesOf(headers[i]!))
      pos = writeField(bytes, pos, headers[i]!.value)
    }
    assert(pos === this.pos, "a record's size must match its length field")
  }

  /**
   * Appends a record from another batch, with the next offset. `content` is the record's encoded key, value and
   * headers, as `RecordReader.content` returns them.
   */
  appendEncoded(timestamp: number, content: Uint8Array): void {
    const pos = this.startRecord(this.lastOffsetDelta + 1, timestamp, content.length)
    this.bytes.set(content, pos)
  }

  /** Starts a record and returns the position at which the caller must write its `contentBytes`. */
  private startRecord(offsetDelta: number, timestamp: number, contentBytes: number): number {
    assert(
      offsetDelta > this.lastOffsetDelta && offsetDelta <= 0x7fff_ffff,
      "record offsets must increase within a batch"
    )
    this.baseTimestamp ??= timestamp
    const timestampDelta = timestamp - this.baseTimestamp
    const length = 1 + varlongSize(timestampDelta) + varintSize(offsetDelta) + contentBytes
    const end = this.pos + varintSize(length) + length
    this.reserve(end)
    const { bytes } = this
    let pos = writeVarint(bytes, this.pos, length)
    bytes[pos++] = 0
    pos = writeVarlong(bytes, pos, timestampDelta)
    this.pos = end
    this.recordsCount++
    this.lastOffsetDelta = offsetDelta
    if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
    return writeVarint(bytes, pos, offsetDelta)
  }

  /** Returns the whole batch in a new array. The builder keeps its records until `reset`. */
  finish(options: BatchOptions = {}): Uint8Array {
    const codec = options.codec ?? RecordBatch.Codec.NONE
    let records: Uint8Array = this.bytes.subarray(RecordBatch.RECORDS_AT, this.pos)
    if (codec !== RecordBatch.Codec.NONE) {
      assert(options.compress !== undefined, "a compressed batch needs a compressor")
      records = options.compress(codec, records)
    }
    const batch = new Uint8Array(RecordBatch.RECORDS_AT + records.length)
    batch.set(records, RecordBatch.RECORDS_AT)
    this.writeHeader(batch, codec, options)
    RecordBatch.updateCrc(batch, 0)
    return batch
  }

  /** Like `finish`, but may return the builder's own array. The builder must not be used afterwards. */
  finishInPlace(options: BatchOptions): Uint8Array {
    const { bytes } = this
    const isPlain = (options.codec ?? RecordBatch.Codec.NONE) === RecordBatch.Codec.NONE
    if (!isPlain || this.pos !== bytes.length) return this.finish(options)
    this.writeHeader(bytes, RecordBatch.Codec.NONE, options)
    RecordBatch.updateCrc(bytes, 0)
    return bytes
  }

  private writeHeader(batch: Uint8Array, codec: number, options: BatchOptions): void {
    const baseOffset = options.baseOffset ?? 0
    const lastOffsetDelta = options.lastOffset === undefined ? this.lastOffsetDelta : options.lastOffset - baseOffset
    assert(
      lastOffsetDelta >= this.lastOffsetDelta && lastOffsetDelta >= 0,
      "a batch must end at or after its last record"
    )
    assert(options.control !== true || codec === RecordBatch.Codec.NONE, "a control batch must not be compressed")
    const attributes =
      codec |
      (options.logAppendTime === undefined ? 0 : RecordBatch.LOG_APPEND_TIME_FLAG) |
      (options.transactional === true ? RecordBatch.TRANSACTIONAL_FLAG : 0) |
      (options.control === true ? RecordBatch.CONTROL_FLAG : 0) |
      (options.deleteHorizon === true ? RecordBatch.DELETE_HORIZON_FLAG : 0)
    writeInt64(batch, RecordBatch.BASE_OFFSET_AT, baseOffset)
    writeInt32(batch, RecordBatch.BATCH_LENGTH_AT, batch.length - RecordBatch.LOG_OVERHEAD)
    writeInt32(
      batch,
      RecordBatch.PARTITION_LEADER_EPOCH_AT,
      options.partitionLeaderEpoch ?? RecordBatch.NO_LEADER_EPOCH
    )
    batch[RecordBatch.MAGIC_AT] = RecordBatch.MAGIC
    writeInt16(batch, RecordBatch.ATTRIBUTES_AT, attributes)
    writeInt32(batch, RecordBatch.LAST_OFFSET_DELTA_AT, lastOffsetDelta)
    writeInt64(batch, RecordBatch.BASE_TIMESTAMP_AT, this.baseTimestamp ?? RecordBatch.NO_TIMESTAMP)
    writeInt64(batch, RecordBatch.MAX_TIMESTAMP_AT, options.logAppendTime ?? this.maxTimestamp)
    writeInt64(batch, RecordBatch.PRODUCER_ID_AT, options.producerId ?? RecordBatch.NO_PRODUCER_ID)
    writeInt16(batch, RecordBatch.PRODUCER_EPOCH_AT, options.producerEpoch ?? RecordBatch.NO_PRODUCER_EPOCH)
    writeInt32(batch, RecordBatch.BASE_SEQUENCE_AT, options.baseSequence ?? RecordBatch.NO_SEQUENCE)
    writeInt32(batch, RecordBatch.RECORDS_COUNT_AT, this.recordsCount)
  }

  private reserve(end: number): void {
    if (end <= this.bytes.length) return
    const grown = new Uint8Array(Math.max(end, 2 * this.bytes.length))
    grown.set(this.bytes.subarray(0, this.pos))
    this.bytes = grown
  }
}

/** Builds one batch of `records` with consecutive offsets. Without compression, it copies each byte once. */
export function buildBatch(
  records: ReadonlyArray<RecordInput>,
  options: BatchOptions = {},
  defaultTimestamp?: number
): Uint8Array {
  const baseTimestamp = records[0]?.timestamp ?? defaultTimestamp ?? RecordBatch.NO_TIMESTAMP
  let size = RecordBatch.RECORDS_AT
  for (let at = 0; at < records.length; at++) {
    const record = records[at]!
    const timestampDelta = (record.timestamp ?? defaultTimestamp ?? baseTimestamp) - baseTimestamp
    const length = 1 + varlongSize(timestampDelta) + varintSize(at) + contentSize(record)
    size += varintSize(length) + length
  }
  const builder = new BatchBuilder(undefined, size)
  for (let at = 0; at < records.length; at++) builder.append(records[at]!, defaultTimestamp)
  return builder.finishInPlace(options)
}

/** The size of a record's encoded key, value and headers. */
function contentSize({ key = null, value = null, headers = NO_HEADERS }: RecordInput): number {
  let size = fieldSize(key) + fieldSize(value) + varintSize(headers.length)
  for (let i = 0; i < headers.length; i++) size += fieldSize(keyBytesOf(headers[i]!)) + fieldSize(headers[i]!.value)
  return size
}

const HEADER_KEYS_MAX = 256
const HEADER_KEY_LENGTH_MAX = 128
/** A program uses few header keys, each for many records. */
const headerKeys = new Map<string, Uint8Array>()

function keyBytesOf({ key, keyBytes }: RecordHeader): Uint8Array {
  const known = keyBytes ?? headerKeys.get(key)
  if (known !== undefined) return known
  const bytes = utf8Bytes(key)
  if (headerKeys.size === HEADER_KEYS_MAX) headerKeys.clear()
  if (key.length <= HEADER_KEY_LENGTH_MAX) headerKeys.set(key, bytes)
  return bytes
}

function fieldSize(field: Uint8Array | null): number {
  return field === null ? 1 : varintSize(field.length) + field.length
}

function writeField(bytes: Uint8Array, pos: number, field: Uint8Array | null): number {
  if (field === null) return writeVarint(bytes, pos, -1)
  const start = writeVarint(bytes, pos, field.length)
  bytes.set(field, start)
  return start + field.length
}
