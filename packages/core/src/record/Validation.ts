/**
 * Validates a produced batch before it is appended to a log, with Kafka's rules in Kafka's order.
 *
 * `validateHeader` checks the 61 header bytes and the CRC. `validateRecords` checks every record, which the caller must
 * decompress first. `validateForLog` checks the rules that depend on the log. Each returns the `ErrorCode` of the first
 * rule that fails (shown here by number):
 *
 * 1. Shape: exactly one batch (87) with magic 2 (87; 2 for an impossible magic or size).
 *    Before Produce v7, the codec must be known (-1) and must not be zstd (76).
 * 2. Base offset 0 (87), size (10), CRC (2), a known codec (-1).
 * 3. A record count above 0 that equals lastOffsetDelta + 1 (87), not a control batch (87),
 *    a sequence if there is a producer id (87), no log append time (32).
 * 4. Records that decompress, are not too large, parse and fill the batch (87), keys (87), timestamps (32).
 * 5. A size that fits in a segment (18), an epoch if there is a producer id (47).
 *
 * The results were compared with Kafka 4.3.1 on 60 malformed batches. Three differences are intentional:
 * - Data that cannot be decompressed gets 87 and a message (Kafka: -1).
 * - A negative epoch gets 47 for an unknown producer too, not only for a known one (Kafka: -1).
 * - The log-append-time bit from a producer always gets 32 (Kafka clears it on a CreateTime topic).
 *
 * Sequence order, producer epochs and transactions are checked by the producer state, not here. The caller's bytes are
 * never modified; `Acceptance.ts` corrects harmless header errors. Kafka accepts and drops a truncated second batch
 * after the first, so the caller must append exactly `sizeInBytes` bytes, not the whole field.
 */
import { readInt8, readInt32 } from "../base/Bytes.ts"
import { readVarint } from "../base/Varint.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { BatchRules, Rejection } from "./BatchRules.ts"
import type { CompressionFault, Decompressor } from "./Compression.ts"
import * as RecordBatch from "./RecordBatch.ts"
import { explainRecords } from "./RecordProblems.ts"
import type { RecordScan } from "./RecordScan.ts"

/** The decompressor and its output limit. */
export interface Decompression {
  readonly decompress: Decompressor
  readonly decompressedBytesMax: number
}

const RECORD_OVERHEAD_V0 = 14
export const ZSTD_PRODUCE_VERSION_MIN = 7

const INCOMPLETE = 0
const CORRUPT = -1

export function makeRejection(): Rejection {
  return { message: "", recordErrors: [] }
}

/** Runs all checks that do not need the records. */
export function validateHeader(
  bytes: Uint8Array,
  start: number,
  end: number,
  rules: BatchRules,
  rejection?: Rejection
): ErrorCode {
  const shape = validateShape(bytes, start, end, rules.apiVersion, rejection)
  if (shape !== ErrorCode.NONE) return shape
  const content = validateContent(bytes, start, rules, rejection)
  return content === ErrorCode.NONE ? validateFields(bytes, start, rejection) : content
}

/**
 * Validates the uncompressed records in `records[start, end)`, whose validated header is at `header[pos]`. On success,
 * `scan` holds the results of the scan.
 */
export function validateRecords(
  header: Uint8Array,
  pos: number,
  records: Uint8Array,
  start: number,
  end: number,
  rules: BatchRules,
  scan: RecordScan,
  rejection?: Rejection
): ErrorCode {
  const compressed = RecordBatch.codecId(header, pos) !== RecordBatch.Codec.NONE
  const limit = rules.maxDecompressedMessageBytes
  const size = compressed && limit !== undefined ? firstSizeAbove(limit, records, start, end) : undefined
  if (size !== undefined) {
    const message = `A record has ${size} bytes after decompression, more than max.decompressed.message.bytes=${limit}.`
    return reject(rejection, ErrorCode.INVALID_RECORD, message)
  }
  if (
    scan.scan(records, start, end, RecordBatch.recordsCount(header, pos)) &&
    !(compressed && (scan.attributes & RecordBatch.CODEC_MASK) !== 0) &&
    !(rules.compacted && scan.recordsWithoutKey > 0) &&
    (rules.timestampType === "LogAppendTime" ||
      areTimestampsInRange(RecordBatch.baseTimestamp(header, pos), scan, rules))
  ) {
    return ErrorCode.NONE
  }
  return explainRecords(header, pos, records, start, end, rules, rejection)
}

/** Returns the first record size above `limit`. Stops at a malformed length, which the scan rejects. */
function firstSizeAbove(limit: number, bytes: Uint8Array, start: number, end: number): number | undefined {
  const cursor = { bytes, pos: start, end }
  while (end - cursor.pos > limit) {
    const size = readVarint(cursor)
    if (size > limit) return size
    if (!(size > 0)) break
    cursor.pos += size
  }
  return undefined
}

/**
 * Whether all timestamps are in range. A timestamp beyond 2^53 is inexact and cannot be re-encoded. A batch without
 * timestamps has -1, which is never too old.
 */
function areTimestampsInRange(base: number, scan: RecordScan, rules: BatchRules): boolean {
  const last = base + scan.timestampDeltaMax
  if (last > Number.MAX_SAFE_INTEGER || last - rules.now > rules.timestampAfterMaxMs) return false
  return rules.now - (base + scan.timestampDeltaMin) <= rules.timestampBeforeMaxMs
}

/** Runs the checks that depend on the log. As in Kafka, they come after the record checks. */
export function validateForLog(bytes: Uint8Array, pos: number, rules: BatchRules, rejection?: Rejection): ErrorCode {
  const size = RecordBatch.sizeInBytes(bytes, pos)
  if (rules.segmentBytes !== undefined && size > rules.segmentBytes) {
    return reject(
      rejection,
      ErrorCode.RECORD_LIST_TOO_LARGE,
      `The batch of ${size} bytes is larger than a segment of ${rules.segmentBytes} bytes.`
    )
  }
  if (RecordBatch.producerId(bytes, pos) > RecordBatch.NO_PRODUCER_ID && RecordBatch.producerEpoch(bytes, pos) < 0) {
    return reject(
      rejection,
      ErrorCode.INVALID_PRODUCER_EPOCH,
      `The record batch has a producer id, but its producer epoch is ${RecordBatch.producerEpoch(bytes, pos)}.`
    )
  }
  return ErrorCode.NONE
}

/** Rejects records that cannot be decompressed. */
export function rejectFault(fault: CompressionFault, rejection?: Rejection): ErrorCode {
  const code = fault.kind === "tooLarge" ? ErrorCode.MESSAGE_TOO_LARGE : ErrorCode.INVALID_RECORD
  return reject(rejection, code, fault.message)
}

/**
 * Returns the size of the batch at `pos` as a log reader would see it: INCOMPLETE (0) if it is truncated, or CORRUPT
 * (-1) if its length or magic is impossible. Magic 0 and 1 share the layout of the first 17 bytes.
 */
function batchSizeAt(bytes: Uint8Array, pos: number, end: number): number {
  if (end - pos < RecordBatch.LOG_OVERHEAD) return INCOMPLETE
  const length = readInt32(bytes, pos + RecordBatch.BATCH_LENGTH_AT)
  if (length < RECORD_OVERHEAD_V0) return CORRUPT
  if (end - pos <= RecordBatch.MAGIC_AT) return INCOMPLETE
  const magic = readInt8(bytes, pos + RecordBatch.MAGIC_AT)
  if (magic < 0 || magic > RecordBatch.MAGIC) return CORRUPT
  return end - pos < RecordBatch.LOG_OVERHEAD + length ? INCOMPLETE : RecordBatch.LOG_OVERHEAD + length
}

function validateShape(
  bytes: Uint8Array,
  start: number,
  end: number,
  apiVersion: number,
  rejection: Rejection | undefined
): ErrorCode {
  const size = batchSizeAt(bytes, start, end)
  if (size === CORRUPT)
    return reject(rejection, ErrorCode.CORRUPT_MESSAGE, "The records have an invalid length or magic byte.")
  if (size === INCOMPLETE) {
    return reject(
      rejection,
      ErrorCode.INVALID_RECORD,
      "A produce request must have one complete record batch per partition."
    )
  }
  if (RecordBatch.magic(bytes, start) !== RecordBatch.MAGIC) {
    return reject(rejection, ErrorCode.INVALID_RECORD, "Only record batches with magic 2 are accepted.")
  }
  if (apiVersion < ZSTD_PRODUCE_VERSION_MIN) {
    const codec = validateCodec(bytes, start, rejection)
    if (codec !== ErrorCode.NONE) return codec
    if (RecordBatch.codecId(bytes, start) === RecordBatch.Codec.ZSTD) {
      return reject(
        rejection,
        ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
        `Produce requests of version ${apiVersion} cannot use zstd; it requires version ` +
          `${ZSTD_PRODUCE_VERSION_MIN}.`
      )
    }
  }
  const following = batchSizeAt(bytes, start + size, end)
  if (following === CORRUPT) {
    return reject(
      rejection,
      ErrorCode.CORRUPT_MESSAGE,
      "The record batch is followed by bytes that are not a valid batch."
    )
  }
  if (following !== INCOMPLETE) {
    return reject(
      rejection,
      ErrorCode.INVALID_RECORD,
      "A produce request must have exactly one record batch per partition."
    )
  }
  return ErrorCode.NONE
}

function validateContent(
  bytes: Uint8Array,
  pos: number,
  rules: BatchRules,
  rejection: Rejection | undefined
): ErrorCode {
  const baseOffset = RecordBatch.baseOffset(bytes, pos)
  if (baseOffset !== 0) {
    return reject(
      rejection,
      ErrorCode.INVALID_RECORD,
      `The base offset of a produced batch must be 0, but is ${baseOffset}.`
    )
  }
  const size = RecordBatch.sizeInBytes(bytes, pos)
  if (size > rules.maxMessageBytes) {
    return reject(
      rejection,
      ErrorCode.MESSAGE_TOO_LARGE,
      `The record batch has ${size} bytes, more than max.message.bytes=${rules.maxMessageBytes}.`
    )
  }
  // This also fails for a batch shorter than its header, so later checks can safely read the whole header.
  if (!RecordBatch.verifyCrc(bytes, pos)) {
    return reject(rejection, ErrorCode.CORRUPT_MESSAGE, "The CRC of the record batch does not match its contents.")
  }
  return validateCodec(bytes, pos, rejection)
}

function validateCodec(bytes: Uint8Array, pos: number, rejection: Rejection | undefined): ErrorCode {
  const codec = RecordBatch.codecId(bytes, pos)
  return RecordBatch.isCodec(codec)
    ? ErrorCode.NONE
    : reject(rejection, ErrorCode.UNKNOWN_SERVER_ERROR, `Compression codec ${codec} does not exist.`)
}

function validateFields(bytes: Uint8Array, pos: number, rejection: Rejection | undefined): ErrorCode {
  const count = RecordBatch.recordsCount(bytes, pos)
  const lastOffsetDelta = RecordBatch.lastOffsetDelta(bytes, pos)
  if (count <= 0 || count !== lastOffsetDelta + 1) {
    return reject(
      rejection,
      ErrorCode.INVALID_RECORD,
      `The record batch has offsets 0 to ${lastOffsetDelta} but declares ${count} records.`
    )
  }
  if (RecordBatch.isControl(bytes, pos)) {
    return reject(rejection, ErrorCode.INVALID_RECORD, "Clients are not allowed to write control records.")
  }
  const sequence = RecordBatch.baseSequence(bytes, pos)
  const producerId = RecordBatch.producerId(bytes, pos)
  // Reject a producer id beyond 2^53. No broker assigns one, and as a double it would collide with neighboring ids and
  // could not be re-encoded.
  if (producerId > Number.MAX_SAFE_INTEGER) {
    return reject(rejection, ErrorCode.INVALID_RECORD, "The record batch has a producer id beyond 2^53.")
  }
  if (producerId > RecordBatch.NO_PRODUCER_ID && sequence < 0) {
    return reject(
      rejection,
      ErrorCode.INVALID_RECORD,
      `The record batch has a producer id, but its sequence number is ${sequence}.`
    )
  }
  if (RecordBatch.isLogAppendTime(bytes, pos)) {
    return reject(rejection, ErrorCode.INVALID_TIMESTAMP, "Producers must not set the timestamp type to LogAppendTime.")
  }
  if (!(Math.abs(RecordBatch.baseTimestamp(bytes, pos)) <= Number.MAX_SAFE_INTEGER)) {
    return reject(rejection, ErrorCode.INVALID_TIMESTAMP, "The record batch has a base timestamp beyond 2^53.")
  }
  return ErrorCode.NONE
}

export function reject(rejection: Rejection | undefined, code: ErrorCode, message: string): ErrorCode {
  if (rejection !== undefined) rejection.message = message
  return code
}
