/** Cuts a large batch down to the records of one fetch, so that a member that takes a few does not read them all. */
import { concatBytes, writeInt32 } from "../base/Bytes.ts"
import * as RecordBatch from "../record/RecordBatch.ts"
import { RecordReader } from "../record/Records.ts"
import type { LogBatch } from "./ShareLog.ts"

const TRIMMED_BYTES_MIN = 16 * 1024

/**
 * Returns a batch that has at least the records in a range of offsets. Like a compacted batch, it keeps its base offset
 * and its last offset. A compressed batch stays whole.
 */
export const trimmedBatch = (batch: LogBatch, firstOffset: number, lastOffset: number): Uint8Array => {
  const { bytes } = batch
  const isWhole = firstOffset <= batch.firstOffset && batch.lastOffset <= lastOffset
  if (isWhole || bytes.length < TRIMMED_BYTES_MIN || RecordBatch.codecId(bytes, 0) !== RecordBatch.Codec.NONE)
    return bytes
  const records = new RecordReader(bytes, 0, bytes, RecordBatch.RECORDS_AT, bytes.length)
  let start = RecordBatch.RECORDS_AT
  let end = start
  let count = 0
  while (records.next() && records.offset <= lastOffset) {
    end += records.sizeInBytes
    if (records.offset < firstOffset) start = end
    else count++
  }
  // A new checksum must not hide damage from the client.
  if (count === 0 || records.malformed || !RecordBatch.verifyCrc(bytes, 0)) return bytes
  const trimmed = concatBytes([bytes.subarray(0, RecordBatch.RECORDS_AT), bytes.subarray(start, end)])
  writeInt32(trimmed, RecordBatch.BATCH_LENGTH_AT, trimmed.length - RecordBatch.LOG_OVERHEAD)
  writeInt32(trimmed, RecordBatch.RECORDS_COUNT_AT, count)
  RecordBatch.updateCrc(trimmed, 0)
  return trimmed
}
