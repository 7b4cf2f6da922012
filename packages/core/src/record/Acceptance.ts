/**
 * Validates the records of a produced batch and converts the batch to the form in which the topic stores it.
 *
 * The broker recomputes the header fields that can be derived from the records, instead of trusting the client, because
 * lookups, retention and compaction depend on them:
 * - `maxTimestamp` is set to the largest record timestamp. Some clients send -1 or skip records without a timestamp.
 * - The delete-horizon bit is cleared. Only compaction may set it, because it changes the meaning of `baseTimestamp`.
 * - Records are renumbered 0 … n-1.
 *
 * The batch is also recompressed if the topic requires another codec, or if Java consumers could not read its LZ4
 * frame. The code is pure and synchronous, so the same function handles small batches on the event loop and large ones
 * in the codec thread.
 */
import { writeInt16, writeInt32, writeInt64 } from "../base/Bytes.ts"
import { readVarint, readVarlong, varintSize, writeVarint } from "../base/Varint.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { BatchRules, Rejection } from "./BatchRules.ts"
import { CompressionFault, type Compressor } from "./Compression.ts"
import { lz4IsPortable } from "./Lz4.ts"
import * as RecordBatch from "./RecordBatch.ts"
import { RecordScan } from "./RecordScan.ts"
import { type Decompression, reject, rejectFault, validateRecords } from "./Validation.ts"

const { Codec } = RecordBatch

/** The form in which a topic stores batches. */
export interface StoredForm {
  /** Undefined keeps the producer's codec. */
  readonly codec: RecordBatch.Codec | undefined
  /** Undefined uses the codec's default level. */
  readonly level: number | undefined
}

export interface Codecs extends Decompression {
  readonly compress: Compressor
}

/** One shared instance is enough, because nothing suspends between a scan and the use of its result. */
const scan = new RecordScan()

/**
 * Returns the batch to store: either `batch` itself with its header corrected in place, or a new array. On an error,
 * `rejection` holds the reason and `batch` is unchanged. `batch` must be exactly one batch with a valid header.
 *
 * If the records exceed the decompression limit, returns the `tooLarge` fault instead of an error code, because a retry
 * with a higher limit might succeed.
 */
export function acceptRecords(
  batch: Uint8Array,
  rules: BatchRules,
  form: StoredForm,
  codecs: Codecs,
  rejection: Rejection
): Uint8Array | ErrorCode | CompressionFault {
  const codec = RecordBatch.codecId(batch, 0) as RecordBatch.Codec
  const plain = codec === Codec.NONE
  const records = plain
    ? batch
    : codecs.decompress(codec, batch.subarray(RecordBatch.RECORDS_AT), codecs.decompressedBytesMax)
  if (records instanceof CompressionFault) {
    return records.kind === "tooLarge" ? records : rejectFault(records, rejection)
  }
  const start = plain ? RecordBatch.RECORDS_AT : 0
  const code = validateRecords(batch, 0, records, start, records.length, rules, scan, rejection)
  if (code !== ErrorCode.NONE) return code
  const target = form.codec ?? codec
  const isPortable = codec !== Codec.LZ4 || lz4IsPortable(batch.subarray(RecordBatch.RECORDS_AT))
  if (target === codec && scan.inOrder && isPortable) return correctHeader(batch, rules) ? withCrc(batch) : batch
  const numbered = scan.inOrder ? records.subarray(start) : renumberRecords(records, start)
  const stored = rebuildBatch(batch, numbered, target, form.level, codecs, rules.maxMessageBytes)
  if (stored.length <= rules.maxMessageBytes) {
    correctHeader(stored, rules)
    return withCrc(stored)
  }
  return reject(
    rejection,
    ErrorCode.MESSAGE_TOO_LARGE,
    `After recompression, the batch is larger than max.message.bytes=${rules.maxMessageBytes}.`
  )
}

/** Corrects the header in place. Returns true if it changed anything, in which case the CRC is stale. */
function correctHeader(batch: Uint8Array, rules: BatchRules): boolean {
  let corrected = false
  if (RecordBatch.hasDeleteHorizon(batch, 0)) {
    const attributes = RecordBatch.attributes(batch, 0) & ~RecordBatch.DELETE_HORIZON_FLAG
    writeInt16(batch, RecordBatch.ATTRIBUTES_AT, attributes)
    corrected = true
  }
  // Leave `maxTimestamp` alone for a LogAppendTime topic, which sets it when the batch is appended.
  if (rules.timestampType !== "CreateTime") return corrected
  const largest = Math.max(RecordBatch.NO_TIMESTAMP, RecordBatch.baseTimestamp(batch, 0) + scan.timestampDeltaMax)
  if (RecordBatch.maxTimestamp(batch, 0) === largest) return corrected
  writeInt64(batch, RecordBatch.MAX_TIMESTAMP_AT, largest)
  return true
}

function withCrc(batch: Uint8Array): Uint8Array {
  RecordBatch.updateCrc(batch, 0)
  return batch
}

/**
 * Builds a batch from the header of `batch` and `records`, compressed with `codec`. The CRC is stale. If the records
 * exceed `bytesMax`, returns them without a header, and the caller rejects them for their size.
 */
function rebuildBatch(
  batch: Uint8Array,
  records: Uint8Array,
  codec: RecordBatch.Codec,
  level: number | undefined,
  { compress }: Codecs,
  bytesMax: number
): Uint8Array {
  // Avoid copying a batch that will be rejected for its size.
  const fits = codec !== Codec.NONE || records.length <= bytesMax
  const body = fits ? compress(codec, records, level) : records
  if (body.length > bytesMax) return body
  const stored = new Uint8Array(RecordBatch.HEADER_BYTES + body.length)
  stored.set(batch.subarray(0, RecordBatch.HEADER_BYTES))
  stored.set(body, RecordBatch.HEADER_BYTES)
  writeInt32(stored, RecordBatch.BATCH_LENGTH_AT, stored.length - RecordBatch.LOG_OVERHEAD)
  const attributes = (RecordBatch.attributes(batch, 0) & ~RecordBatch.CODEC_MASK) | codec
  writeInt16(stored, RecordBatch.ATTRIBUTES_AT, attributes)
  return stored
}

/** Returns the records from `start` on, renumbered with offset deltas 0 … n-1. The records must be well formed. */
function renumberRecords(bytes: Uint8Array, start: number): Uint8Array {
  // Twice the size is enough: a record is at least 7 bytes, and its offset and length fields grow by at most 4.
  const output = new Uint8Array(2 * (bytes.length - start))
  const cursor = { bytes, pos: start, end: bytes.length }
  let at = 0
  for (let index = 0; cursor.pos < cursor.end; index++) {
    const length = readVarint(cursor)
    const from = cursor.pos
    const end = from + length
    cursor.pos++
    readVarlong(cursor)
    const offsetAt = cursor.pos
    readVarint(cursor)
    at = writeVarint(output, at, length - (cursor.pos - offsetAt) + varintSize(index))
    output.set(bytes.subarray(from, offsetAt), at)
    at = writeVarint(output, at + offsetAt - from, index)
    output.set(bytes.subarray(cursor.pos, end), at)
    at += end - cursor.pos
    cursor.pos = end
  }
  return output.subarray(0, at)
}
