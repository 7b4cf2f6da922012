/** Reads a log's batches from the write-ahead log (WAL), and verifies those that have left the commit ring. */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { ReadonlyLeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { BUFFER_BYTES } from "../segment/SegmentFileBuffers.ts"
import { damageError, type StorageError, storageError } from "../segment/StorageError.ts"
import type { LogView } from "./StoreContext.ts"

/**
 * A gap of up to this size between two batches of a partition is read too, which is cheaper than another system call.
 */
const RUN_GAP_BYTES = 4 * 1024

/** The part of a log that its batches in the WAL can be read with. */
export type WalLog = Pick<LogView, "context" | "manifest" | "failIfDamaged"> & {
  readonly segments: Pick<LogView["segments"], "directory">
}

/** Returns the error to throw for a failed read. Fails the replica if the error shows damage. */
export const readFailed = (log: WalLog, error: unknown): StorageError => {
  const cause = storageError(log.segments.directory, error)
  log.failIfDamaged(cause)
  return cause
}

export const hasRecordedEpoch = (epochs: ReadonlyLeaderEpochs, bytes: Uint8Array, pos: number): boolean => {
  const recordedEpoch = epochs.epochAt(RecordBatch.baseOffset(bytes, pos))
  const epoch = RecordBatch.partitionLeaderEpoch(bytes, pos)
  // The first entry also stands for the epochs before the log start, and for those that were merged up to format 14.
  return (
    recordedEpoch < 0 ||
    recordedEpoch === epoch ||
    (recordedEpoch === epochs.firstEpoch && epoch >= 0 && epoch < recordedEpoch)
  )
}

/** Throws `StorageError` unless the bytes at `pos` are batch `i` of the index. */
export const checkWalBatch = (
  { manifest: { index, epochs }, segments }: WalLog,
  i: number,
  bytes: Uint8Array,
  pos: number
): void => {
  const isExpected =
    RecordBatch.sizeInBytes(bytes, pos) === index.length(i) &&
    RecordBatch.baseOffset(bytes, pos) === index.baseOffset(i) &&
    RecordBatch.verifyCrc(bytes, pos) &&
    hasRecordedEpoch(epochs, bytes, pos)
  if (isExpected) return
  const detail = `the batch at offset ${index.baseOffset(i)} is damaged in the WAL (address ${index.address(i)})`
  throw damageError(segments.directory, detail)
}

/**
 * Returns the last batch of the run that starts with batch `first`. A run has left the ring, and can be read into a
 * pooled buffer with one system call. The limits do not apply to its first batch.
 */
export const lastOfRun = (
  { context: { wal }, manifest: { index } }: WalLog,
  first: number,
  endOffset: number,
  maxBytes: number
): number => {
  const from = index.address(first)
  const segment = Math.floor(from / wal.segmentBytes)
  let last = first
  let end = from + index.length(first)
  let bytes = index.length(first)
  for (let i = first + 1; i < index.size && index.endOffsetOf(i) <= endOffset; i++) {
    const address = index.address(i)
    bytes += index.length(i)
    const next = address + index.length(i)
    if (address < end || address - end > RUN_GAP_BYTES || next - from > BUFFER_BYTES || bytes > maxBytes) break
    if (Math.floor(next / wal.segmentBytes) !== segment || wal.view(address, index.length(i)) !== undefined) break
    last = i
    end = next
  }
  return last
}

/**
 * Reads and verifies a run, into `buffer` if it fits. Returns the WAL's bytes from the address of batch `first` on.
 * Throws `StorageError`.
 */
export const readWalRun = (log: WalLog, first: number, last: number, buffer: Uint8Array): Uint8Array => {
  const { index } = log.manifest
  const from = index.address(first)
  const length = index.address(last) + index.length(last) - from
  const into = length <= buffer.length ? buffer : new Uint8Array(length)
  try {
    log.context.wal.read(from, length, into, 0)
    for (let i = first; i <= last; i++) checkWalBatch(log, i, into, index.address(i) - from)
  } catch (error) {
    throw readFailed(log, error)
  }
  return into
}

/** Returns batch `i`, as a view of the ring or else read into `buffer` and verified. Throws `StorageError`. */
export const walBatch = (log: WalLog, i: number, buffer: Uint8Array): Uint8Array => {
  const { index } = log.manifest
  const length = index.length(i)
  if (costlyAssertions) assert(i >= 0 && i < index.size, "only a listed batch may be read from the WAL")
  return log.context.wal.view(index.address(i), length) ?? readWalRun(log, i, i, buffer).subarray(0, length)
}
