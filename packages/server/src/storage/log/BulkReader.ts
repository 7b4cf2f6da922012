/**
 * Reads a run of whole batches from a segment file into the caller's buffer. The thread pool reads them, and a thread
 * verifies their CRCs, so the event loop sees only their headers. The checks are those of `LogReader.ts`.
 *
 * It reports no damage. A run ends before anything unusual, and an ordinary read from there finds out what that is.
 */
import { isEmptyBatch } from "@chronik-effect/core/record/EmptyBatches.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import { digestOf } from "../../io/threads/Digests.ts"
import { batchSizeAt, type SegmentFile } from "../segment/SegmentFile.ts"
import { attempt } from "../segment/StorageError.ts"
import { emptyRead, type Read } from "./LogReader.ts"
import type { LogView } from "./StoreContext.ts"
import { hasRecordedEpoch } from "./WalBatches.ts"

/** How much is read at a time to find the first batch: twice the default index interval. */
const HEADERS_BYTES = 8 * 1024

export interface BulkRead {
  readonly offset: number
  readonly endOffset: number
  /** Receives the batches at its start, and limits their size. The bytes after them may change too. */
  readonly into: Uint8Array
  /** A shorter run is not worth the thread pool. */
  readonly bytesMin: number
  /** Whether checksums are verified even for recently written bytes. */
  readonly verifiesAll: boolean
}

/** Returns the bytes that were read, which are none if the file has left its log. */
const readAt = (file: SegmentFile, position: number, into: Uint8Array): Effect.Effect<Uint8Array, DiskError> =>
  file.isRemoved
    ? Effect.succeed(into.subarray(0, 0))
    : file.context.handles
        .inPool<number>(file.logPath, (handle, done) => handle.readLater(into, 0, into.length, position, done))
        .pipe(Effect.map((length) => into.subarray(0, length)))

/** Returns the position of the batch that starts at `offset`, if there is one. */
const locate = Effect.fnUntraced(function* (file: SegmentFile, offset: number, scratch: Uint8Array) {
  const start = yield* attempt(() => file.scanStart(offset))
  let { position, baseOffset: expected } = start
  while (expected !== offset) {
    const bytes = yield* readAt(file, position, scratch.subarray(0, HEADERS_BYTES))
    let pos = 0
    while (pos + RecordBatch.HEADER_BYTES <= bytes.length) {
      const size = batchSizeAt(bytes, pos, expected, file.size - position - pos)
      if (size === 0 || (expected < 0 && RecordBatch.lastOffset(bytes, pos) !== start.lastOffset)) return undefined
      if (RecordBatch.baseOffset(bytes, pos) === offset) return position + pos
      expected = RecordBatch.endOffset(bytes, pos)
      pos += size
    }
    if (pos === 0 || expected > offset) return undefined
    position += pos
  }
  return position
})

/** Returns the leading batches that are whole, continue the log from `offset`, and end at or below `endOffset`. */
const leadingBatches = ({ manifest }: LogView, bytes: Uint8Array, offset: number, endOffset: number): Read => {
  let pos = 0
  let nextOffset = offset
  let hasRecords = false
  let hasEmptyBatch = false
  while (pos + RecordBatch.HEADER_BYTES <= bytes.length) {
    const size = batchSizeAt(bytes, pos, nextOffset, bytes.length - pos)
    if (size === 0 || RecordBatch.endOffset(bytes, pos) > endOffset) break
    if (!hasRecordedEpoch(manifest.epochs, bytes, pos)) break
    hasRecords ||= RecordBatch.recordsCount(bytes, pos) > 0
    hasEmptyBatch ||= isEmptyBatch(size)
    nextOffset = RecordBatch.endOffset(bytes, pos)
    pos += size
  }
  return { ...emptyRead(nextOffset), slices: [bytes.subarray(0, pos)], bytes: pos, hasRecords, hasEmptyBatch }
}

/** Returns a position at or shortly after the batch that contains `offset`. Throws `StorageError`. */
const positionAfter = (file: SegmentFile, offset: number): number =>
  offset >= file.endOffset
    ? file.size
    : Math.min(file.size, file.scanStart(offset).position + file.indexGapBytes(offset))

/** Returns a read with one slice at the start of `into`, or undefined if the caller needs an ordinary read. */
export const readBulk: (log: LogView, plan: BulkRead) => Effect.Effect<Read | undefined> = Effect.fnUntraced(
  function* (log: LogView, { offset, endOffset, into, bytesMin, verifiesAll }: BulkRead) {
    const { segments, manifest, context } = log
    if (offset < manifest.state.startOffset || offset >= segments.endOffset) return undefined
    const { generation } = manifest
    const file = segments.find(offset)
    if (file.baseOffset > offset || file.size < bytesMin) return undefined
    const end = yield* attempt(() => positionAfter(file, endOffset))
    if (end - (yield* attempt(() => file.scanStart(offset).position)) < bytesMin) return undefined
    const position = yield* locate(file, offset, into)
    if (position === undefined || position >= end) return undefined
    const bytes = yield* readAt(file, position, into.subarray(0, end - position))
    const read = leadingBatches(log, bytes, offset, Math.min(endOffset, file.endOffset))
    if (read.bytes === 0) return undefined
    const isVerified = !verifiesAll && !context.verifiesRecent && file.isVerified(position, position + read.bytes)
    // The ordinary read, which is shorter or later, must not take these bytes for verified.
    if (!isVerified && !(yield* digestOf("isIntact", read.slices[0]!)))
      return yield* file.damaged(`a batch from position ${position} on has an invalid checksum`)
    if (file.isRemoved || manifest.generation !== generation) return undefined
    file.readEndedAt(read.nextOffset, position + read.bytes)
    return read
  },
  // The ordinary read reports an error that lasts.
  Effect.catch(({ message }) => Effect.as(Effect.logDebug(message), undefined))
)
