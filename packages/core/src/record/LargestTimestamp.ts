/**
 * Computes a batch's largest timestamp from its records instead of its header. `Acceptance.ts` corrects the header of
 * new batches, but in batches stored by earlier releases, `maxTimestamp` may be -1 or cover only some records.
 */
import { CompressionFault, type Decompressor } from "./Compression.ts"
import * as RecordBatch from "./RecordBatch.ts"
import { RecordScan } from "./RecordScan.ts"

const scan = new RecordScan()

/**
 * Returns the largest timestamp, or -1 if no record has one. Falls back to the header if the records are unreadable, or
 * if they are compressed and `decompress` is undefined.
 */
export function largestTimestamp(
  bytes: Uint8Array,
  pos: number,
  decompress: Decompressor | undefined,
  decompressedBytesMax: number
): number {
  const headerTimestamp = RecordBatch.maxTimestamp(bytes, pos)
  if (RecordBatch.isLogAppendTime(bytes, pos) || RecordBatch.hasDeleteHorizon(bytes, pos)) return headerTimestamp
  const codec = RecordBatch.codecId(bytes, pos)
  const end = pos + RecordBatch.sizeInBytes(bytes, pos)
  let records = bytes.subarray(pos + RecordBatch.RECORDS_AT, end)
  if (codec !== RecordBatch.Codec.NONE) {
    if (decompress === undefined || !RecordBatch.isCodec(codec)) return headerTimestamp
    const decompressed = decompress(codec, records, decompressedBytesMax)
    if (decompressed instanceof CompressionFault) return headerTimestamp
    records = decompressed
  }
  const count = RecordBatch.recordsCount(bytes, pos)
  if (count <= 0 || !scan.scan(records, 0, records.length, count)) return headerTimestamp
  return Math.max(RecordBatch.NO_TIMESTAMP, RecordBatch.baseTimestamp(bytes, pos) + scan.timestampDeltaMax)
}
