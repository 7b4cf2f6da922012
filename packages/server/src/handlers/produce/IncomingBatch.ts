/**
 * Validates the records of a produce request and converts them to the form in which the topic stores them.
 *
 * A producer's bytes are stored unchanged, unless the topic requires another timestamp or `core/record/Acceptance` has
 * to rewrite them. The records of every batch are validated before the batch is acknowledged, so an unreadable batch is
 * rejected while its producer still has the data.
 *
 * Small batches are decompressed inline, on the main thread. Work that could block the event loop for too long goes to
 * the codec thread (a worker thread): `acceptBatch` then returns a job, and `finishOffThread` interprets the job's
 * result.
 */

import type { CompressionType, TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { acceptRecords, type StoredForm } from "@chronik-effect/core/record/Acceptance.ts"
import type { BatchRules, RecordError } from "@chronik-effect/core/record/BatchRules.ts"
import { CompressionFault, type Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { lz4IsPortable } from "@chronik-effect/core/record/Lz4.ts"
import {
  Codec,
  codecId,
  HEADER_BYTES,
  MAGIC,
  magic,
  recordsCount,
  setLogAppendTime,
  sizeInBytes
} from "@chronik-effect/core/record/RecordBatch.ts"
import {
  makeRejection,
  validateForLog,
  validateHeader,
  ZSTD_PRODUCE_VERSION_MIN
} from "@chronik-effect/core/record/Validation.ts"
import { compress, decompressProduced, estimateContentBytes } from "@chronik-effect/platform/compression/Compression.ts"
import type { AcceptJob, CodecResult } from "../../io/threads/CodecJobs.ts"
import { CodecThreadFailed } from "../../io/threads/CodecThread.ts"
import { seemsTransactional } from "../access/RecordAccess.ts"

export interface RejectedBatch {
  /**
   * Whether Kafka rejects such a batch before it looks up the partition's log. The response then has no log start
   * offset.
   */
  readonly beforeLog: boolean
  readonly errorCode: ErrorCode
  readonly message: string
  readonly recordErrors: ReadonlyArray<RecordError>
}

/**
 * How many more bytes a request may decompress. The caller creates one budget per request, and resets `inlineBytes` in
 * each event-loop tick.
 */
export interface DecompressionBudget {
  inlineBytes: number
  bytes: number
}

/** The maximum decompressed size of a batch. The largest batch that the broker accepts is 16 MiB. */
export const BATCH_DECOMPRESSED_BYTES_MAX: number = 128 * 1024 * 1024
/**
 * The maximum decompressed size of all batches in a request. It limits how long one request can occupy the codec
 * thread.
 */
export const REQUEST_DECOMPRESSED_BYTES_MAX: number = 1024 * 1024 * 1024
/** How much a request may decompress per event-loop tick: about 1 ms of work. */
export const TICK_DECOMPRESSED_BYTES_MAX: number = 512 * 1024
/** Larger batches are decompressed in the codec thread. */
const INLINE_DECOMPRESSED_BYTES_MAX = 256 * 1024
/** The inline limit for batches that must be compressed, which takes ten times as long as decompressing. */
const INLINE_COMPRESSED_BYTES_MAX = 16 * 1024
/**
 * A batch with more records than this goes to the codec thread, because validating it takes over 1 ms whatever the size
 * of the records.
 */
const INLINE_RECORDS_MAX = 50_000

/** Kafka reports a missing transactional id as an authorization failure. */
const NO_TRANSACTIONAL_ID: RejectedBatch = {
  beforeLog: true,
  errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  message: "The record batch is transactional, but the request has no transactional id.",
  recordErrors: []
}

const NO_RECORDS: RejectedBatch = {
  beforeLog: true,
  errorCode: ErrorCode.INVALID_RECORD,
  message: "The request has no records for this partition.",
  recordErrors: []
}

const DECOMPRESSED_TOO_LARGE: RejectedBatch = {
  beforeLog: false,
  errorCode: ErrorCode.MESSAGE_TOO_LARGE,
  message:
    `The batches in this request decompress to more than ${REQUEST_DECOMPRESSED_BYTES_MAX} bytes. Send fewer batches ` +
    "per request.",
  recordErrors: []
}

const CODEC_OF: Record<CompressionType, Codec | undefined> = {
  producer: undefined,
  uncompressed: Codec.NONE,
  gzip: Codec.GZIP,
  snappy: Codec.SNAPPY,
  lz4: Codec.LZ4,
  zstd: Codec.ZSTD
}

/** Returns the batch to store (a view of `records` or a new buffer), a rejection, or a job for the codec thread. */
export const acceptBatch = (
  records: Uint8Array | null,
  settings: TopicSettings,
  apiVersion: number,
  nowMillis: number,
  transactionalId: string | null,
  budget: DecompressionBudget
): Uint8Array | RejectedBatch | AcceptJob => {
  if (records === null) return NO_RECORDS
  if (transactionalId === null && seemsTransactional(records)) return NO_TRANSACTIONAL_ID
  rulesOf(settings, apiVersion, nowMillis)
  let errorCode = validateHeader(records, 0, records.length, rules, rejection)
  if (errorCode !== ErrorCode.NONE) return rejected(errorCode, isMalformed(records, errorCode, apiVersion))
  const size = sizeInBytes(records, 0)
  const batch = size === records.length ? records : records.subarray(0, size)
  errorCode = validateForLog(batch, 0, rules, rejection)
  const logRejection = errorCode === ErrorCode.NONE ? undefined : rejected(errorCode)
  const codec = codecId(batch, 0)
  const target = CODEC_OF[settings.compressionType]
  form.codec = target === codec ? undefined : target
  form.level = levelOf(settings, target)
  if (codec !== Codec.NONE && budget.bytes <= 0) return DECOMPRESSED_TOO_LARGE
  const compresses = form.codec !== undefined && form.codec !== Codec.NONE
  const bytesMax = compresses ? INLINE_COMPRESSED_BYTES_MAX : INLINE_DECOMPRESSED_BYTES_MAX
  const large =
    (codec !== Codec.NONE || compresses) &&
    (size > bytesMax || estimateContentBytes(codec as Codec, batch.subarray(HEADER_BYTES)) > bytesMax)
  if (large || recordsCount(batch, 0) > INLINE_RECORDS_MAX) return logRejection ?? jobOf(batch)
  // A frame that Java cannot read is compressed again, which takes too long for the event loop.
  if (codec === Codec.LZ4 && !lz4IsPortable(batch.subarray(HEADER_BYTES))) return logRejection ?? jobOf(batch)
  codecs.decompressedBytesMax = bytesMax
  codecs.decompressedBytes = 0
  const accepted = acceptRecords(batch, rules, form, codecs, rejection)
  budget.inlineBytes -= codecs.decompressedBytes
  budget.bytes -= codecs.decompressedBytes
  if (accepted instanceof CompressionFault) return logRejection ?? jobOf(batch)
  // As in Kafka, errors in the records take precedence over `logRejection`, the error from checking the batch against the
  // topic's settings.
  if (accepted instanceof Uint8Array) return logRejection ?? applyLogAppendTime(accepted, settings, nowMillis)
  return rejected(accepted)
}

/**
 * Returns the batch to store, or a rejection, from the codec thread's result. If the records are unchanged, the result
 * is only a corrected header, which is written into the original batch.
 */
export const finishOffThread = (
  job: AcceptJob,
  result: CodecResult | CodecThreadFailed,
  settings: TopicSettings,
  nowMillis: number,
  budget: DecompressionBudget
): Uint8Array | RejectedBatch => {
  if (result instanceof CodecThreadFailed) {
    const message = `Cannot decompress the record batch right now (${result.reason}). Try again.`
    return { beforeLog: false, errorCode: ErrorCode.KAFKA_STORAGE_ERROR, message, recordErrors: [] }
  }
  budget.bytes -= result.decompressedBytes ?? 0
  if (result.rejected !== undefined) return { beforeLog: false, ...result.rejected }
  const bytes = result.bytes!
  if (bytes.length > HEADER_BYTES) return applyLogAppendTime(bytes, settings, nowMillis)
  job.bytes.set(bytes)
  return applyLogAppendTime(job.bytes, settings, nowMillis)
}

const applyLogAppendTime = (batch: Uint8Array, settings: TopicSettings, nowMillis: number): Uint8Array => {
  if (settings.timestampType === "LogAppendTime") setLogAppendTime(batch, 0, nowMillis)
  return batch
}

/** Builds a rejection from the shared `rejection` object, and replaces that object for the next call. */
const rejected = (errorCode: ErrorCode, beforeLog = false): RejectedBatch => {
  const { message, recordErrors } = rejection
  rejection = makeRejection()
  return { beforeLog, errorCode, message, recordErrors }
}

/**
 * Whether the records are malformed. Well-formed records are one whole batch with magic 2 and a codec that the request
 * version supports, optionally followed by a fragment of another batch. Kafka checks this before it looks up the log.
 */
const isMalformed = (records: Uint8Array, errorCode: ErrorCode, apiVersion: number): boolean => {
  if (errorCode === ErrorCode.UNSUPPORTED_COMPRESSION_TYPE || records.length < HEADER_BYTES) return true
  if (errorCode === ErrorCode.UNKNOWN_SERVER_ERROR && apiVersion < ZSTD_PRODUCE_VERSION_MIN) return true
  const size = sizeInBytes(records, 0)
  const trailing = records.length - size
  return (
    magic(records, 0) !== MAGIC || trailing < 0 || (trailing >= HEADER_BYTES && trailing >= sizeInBytes(records, size))
  )
}

// Scratch objects that all calls share. This is safe because no call suspends, and none keeps a reference to them.

let rejection = makeRejection()

const rules: { -readonly [K in keyof BatchRules]: BatchRules[K] } = {
  apiVersion: 0,
  now: 0,
  maxMessageBytes: 0,
  maxDecompressedMessageBytes: 0,
  segmentBytes: 0,
  timestampType: "CreateTime",
  timestampBeforeMaxMs: 0,
  timestampAfterMaxMs: 0,
  compacted: false
}

const form: { -readonly [K in keyof StoredForm]: StoredForm[K] } = { codec: undefined, level: undefined }

const decompressInline: Decompressor = (codec, bytes, bytesMax) => {
  const content = decompressProduced(codec, bytes, bytesMax)
  codecs.decompressedBytes = content instanceof CompressionFault ? 0 : content.length
  return content
}
const codecs = { compress, decompress: decompressInline, decompressedBytesMax: 0, decompressedBytes: 0 }

const rulesOf = (settings: TopicSettings, apiVersion: number, now: number): void => {
  rules.apiVersion = apiVersion
  rules.now = now
  rules.maxMessageBytes = settings.maxMessageBytes
  rules.maxDecompressedMessageBytes = settings.maxDecompressedMessageBytes
  rules.segmentBytes = settings.segmentBytes
  rules.timestampType = settings.timestampType
  rules.timestampBeforeMaxMs = settings.timestampBeforeMaxMs
  rules.timestampAfterMaxMs = settings.timestampAfterMaxMs
  rules.compacted = settings.compacts
}

const levelOf = (settings: TopicSettings, codec: Codec | undefined): number | undefined => {
  if (codec === Codec.GZIP) return settings.compressionGzipLevel
  return codec === Codec.ZSTD ? settings.compressionZstdLevel : undefined
}

const jobOf = (bytes: Uint8Array): AcceptJob => ({
  kind: "accept",
  bytes,
  rules: { ...rules },
  form: { ...form },
  bytesMax: BATCH_DECOMPRESSED_BYTES_MAX
})
