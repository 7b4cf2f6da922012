/**
 * The rules of an import request, which appends batches at the offsets in their headers (docs/internals/restore.md).
 *
 * An imported batch was already accepted by another log, so no topic config applies to it, and it may have any form
 * that compaction leaves. It must still be readable, and must not affect any producer's state.
 */
import { MAX_MESSAGE_BYTES_LIMIT } from "../config/TopicConfig.ts"
import { CompressionFault } from "./Compression.ts"
import { readMarker } from "./ControlRecord.ts"
import * as RecordBatch from "./RecordBatch.ts"
import { openRecords } from "./Records.ts"
import type { Decompression } from "./Validation.ts"

export const IMPORT_BATCHES_MAX = 4_096
/** Each 2^31 offsets of a gap take a batch and a file, and offsets must stay far from 2^53. */
const END_OFFSET_MAX = 2 ** 48
/** Compaction could not write such a timestamp again. */
const INEXACT_TIMESTAMP = "has a timestamp beyond 2^53"

/** Returns why the bytes are not consecutive batches that can be imported, or undefined. */
export const importProblem = (bytes: Uint8Array, codecs: Decompression): string | undefined => {
  let next: number | undefined
  for (let pos = 0, count = 0; pos < bytes.length; pos += RecordBatch.sizeInBytes(bytes, pos)) {
    if (++count > IMPORT_BATCHES_MAX) return `The request has more than ${IMPORT_BATCHES_MAX} batches.`
    if (bytes.length - pos < RecordBatch.HEADER_BYTES) return "The last batch is incomplete."
    const baseOffset = RecordBatch.baseOffset(bytes, pos)
    const problem = headerProblem(bytes, pos, next ?? baseOffset) ?? recordsProblem(bytes, pos, codecs)
    if (problem !== undefined) return `The batch at offset ${baseOffset} ${problem}.`
    next = RecordBatch.endOffset(bytes, pos)
  }
  return undefined
}

const headerProblem = (bytes: Uint8Array, pos: number, expectedOffset: number): string | undefined => {
  if (RecordBatch.magic(bytes, pos) !== RecordBatch.MAGIC) return "does not have magic 2"
  if (!RecordBatch.verifyCrc(bytes, pos)) return "is incomplete or has a wrong checksum"
  if (RecordBatch.sizeInBytes(bytes, pos) > MAX_MESSAGE_BYTES_LIMIT)
    return `has more than ${MAX_MESSAGE_BYTES_LIMIT} bytes`
  if (RecordBatch.baseOffset(bytes, pos) !== expectedOffset) return `must start at offset ${expectedOffset}`
  const endOffset = RecordBatch.endOffset(bytes, pos)
  if (expectedOffset < 0 || endOffset <= expectedOffset || endOffset > END_OFFSET_MAX)
    return "does not have a range of offsets between 0 and 2^48"
  if (RecordBatch.producerId(bytes, pos) !== RecordBatch.NO_PRODUCER_ID || RecordBatch.isTransactional(bytes, pos))
    return "has a producer id or is transactional"
  if (RecordBatch.isControl(bytes, pos) && readMarker(bytes, pos)?.committed !== true)
    return "is a control batch other than a commit marker"
  if (![RecordBatch.baseTimestamp(bytes, pos), RecordBatch.maxTimestamp(bytes, pos)].every(Number.isSafeInteger))
    return INEXACT_TIMESTAMP
  return RecordBatch.recordsCount(bytes, pos) < 0 ? "has a negative number of records" : undefined
}

const recordsProblem = (bytes: Uint8Array, pos: number, codecs: Decompression): string | undefined => {
  const reader = openRecords(bytes, pos, codecs.decompress, codecs.decompressedBytesMax)
  if (reader instanceof CompressionFault) return `cannot be decompressed (${reader.message})`
  const lastOffsetDelta = RecordBatch.lastOffsetDelta(bytes, pos)
  for (let previous = -1; reader.next(); previous = reader.offsetDelta) {
    if (reader.offsetDelta <= previous || reader.offsetDelta > lastOffsetDelta)
      return `has a misplaced record with offset ${reader.offset}`
    if (reader.timestamp > Number.MAX_SAFE_INTEGER) return INEXACT_TIMESTAMP
  }
  return reader.malformed ? `is malformed: ${reader.problem}` : undefined
}
