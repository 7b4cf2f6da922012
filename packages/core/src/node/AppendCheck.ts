/**
 * Validation of the batches in an append request. Each batch must be complete, at the offsets that the request states,
 * from an epoch that the leader may send, and match its producer's checksum.
 *
 * A follower trusts its leader's decisions, but not the leader's memory or the network. Data written here may later be
 * served to clients, and without this check all replicas would have the same corruption.
 */
import { crc32c } from "../base/Crc32c.ts"
import * as RecordBatch from "../record/RecordBatch.ts"
import type { AppendRequest, Batch } from "../replication/AppendRequest.ts"

/** Returns the reason to reject the request, as a clause for a log message, or undefined if the request is valid. */
export const appendProblem = ({
  batches,
  epoch
}: Pick<AppendRequest<Uint8Array>, "batches" | "epoch">): string | undefined => {
  for (const batch of batches) {
    const problem = batchProblem(batch, epoch)
    if (problem !== undefined) return `the batch at offset ${batch.baseOffset} ${problem}`
  }
  return undefined
}

const batchProblem = (batch: Batch<Uint8Array>, leaderEpoch: number): string | undefined => {
  const { data, baseOffset, endOffset, epoch } = batch
  const isBatch = data.length >= RecordBatch.HEADER_BYTES && RecordBatch.magic(data, 0) === RecordBatch.MAGIC
  if (!isBatch || RecordBatch.sizeInBytes(data, 0) !== data.length) return "is incomplete"
  if (RecordBatch.baseOffset(data, 0) !== baseOffset || RecordBatch.endOffset(data, 0) !== endOffset) {
    return `has a header that gives offsets ${RecordBatch.baseOffset(data, 0)} to ${RecordBatch.endOffset(data, 0)}`
  }
  if (RecordBatch.partitionLeaderEpoch(data, 0) !== epoch || epoch > leaderEpoch) {
    return `has epoch ${RecordBatch.partitionLeaderEpoch(data, 0)}, which does not match the leader's request`
  }
  const computed = crc32c(data, RecordBatch.CRC_START, data.length) >>> 0
  return computed === RecordBatch.crc(data, 0) >>> 0 ? undefined : "has a wrong checksum"
}
