/**
 * Decides which empty batches a consumer gets: **only the last one, and only if its partition's response has no records.**
 *
 * Compaction, restores and repairs cover each gap in a log with an empty batch, and compaction can empty a producer's
 * last batch. Kafka stores far fewer of them, and kafka-go panics if it gets several in a row. A consumer needs none to
 * pass a gap before a record. It needs one to pass a gap at the end of the log.
 *
 * A transaction marker has a record, so it is always sent. Followers and the archive get the stored bytes.
 */
import { HEADER_BYTES, sizeInBytes } from "./RecordBatch.ts"

/** Decides by the size, because a damaged count must not hide records from the client, which verifies the checksum. */
export const isEmptyBatch = (batchBytes: number): boolean => batchBytes === HEADER_BYTES

/** Returns views of the batches that a consumer gets. Each slice must hold whole batches. */
export function batchesForConsumer(slices: ReadonlyArray<Uint8Array>): Array<Uint8Array> {
  const runs: Array<Uint8Array> = []
  for (const slice of slices) {
    let start = 0
    for (let pos = 0, end = 0; pos < slice.length; pos = end) {
      end = pos + sizeInBytes(slice, pos)
      if (!isEmptyBatch(end - pos)) continue
      if (start < pos) runs.push(slice.subarray(start, pos))
      start = end
    }
    if (start < slice.length) runs.push(slice.subarray(start))
  }
  return runs.length > 0 ? runs : lastBatchOf(slices)
}

function lastBatchOf(slices: ReadonlyArray<Uint8Array>): Array<Uint8Array> {
  const slice = slices.findLast(({ length }) => length > 0)
  if (slice === undefined) return []
  let pos = 0
  while (pos + sizeInBytes(slice, pos) < slice.length) pos += sizeInBytes(slice, pos)
  return [slice.subarray(pos)]
}

/** Returns whether the rule allows a consumer to get all of these batches. */
export function isFitForConsumer(slices: ReadonlyArray<Uint8Array>): boolean {
  return sizeOf(batchesForConsumer(slices)) === sizeOf(slices)
}

export const sizeOf = (slices: ReadonlyArray<Uint8Array>): number => slices.reduce((sum, { length }) => sum + length, 0)
