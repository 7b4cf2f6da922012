/**
 * Searches a log by timestamp, down to the exact record.
 *
 * The largest timestamps of files and batches, and the time index, identify the batch that can contain the result. That
 * batch is read, decompressed if necessary, and scanned. Data below the log start is skipped without being read.
 *
 * A small batch is scanned inline. A batch that decompresses to a large size or has very many records is handled by the
 * codec thread and in steps between event-loop ticks (`CleanWork`), one such batch at a time per node. The log
 * may change meanwhile, so the search resumes by offset and not by file position.
 */

import { RECORDS_PER_STEP, type Steps } from "@chronik-effect/core/log/CleanSteps.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, Semaphore } from "effect"
import type { HeaderVisitor, SegmentFile } from "../segment/SegmentFile.ts"
import { BUFFER_BYTES } from "../segment/SegmentFileBuffers.ts"
import { attempt, StorageError, storageError } from "../segment/StorageError.ts"
import { CleanWork } from "./CleanWork.ts"
import type { LogView } from "./StoreContext.ts"
import { readFailed, walBatch } from "./WalBatches.ts"

export interface TimestampedOffset {
  readonly offset: number
  readonly timestamp: number
  readonly leaderEpoch: number
}

/** The maximum decompressed size of one batch's records. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024
/** The maximum decompressed size and record count for an inline scan, which takes about a millisecond. */
const INLINE_BYTES_MAX = 256 * 1024
const INLINE_RECORDS_MAX = 10_000
/** The number of batches to scan, and of headers to skip, per step. */
const BATCHES_PER_STEP = 8
const HEADERS_PER_STEP = 1_000

/** Only one large decompressed batch is in memory at a time, across all searches. */
const largeBatches = Semaphore.makeUnsafe(1)

/** A search that has to resume later, at the batch that contains `from`. */
interface Paused {
  readonly from: number
  /** Whether that batch is too large to scan on the event loop. */
  readonly large: boolean
}

/** A callback for each record of `batch`. Return false to end the scan. */
export type Visit = (record: RecordReader, batch: Uint8Array) => boolean

export const hitOf = ({ offset, timestamp }: RecordReader, batch: Uint8Array): TimestampedOffset => ({
  offset,
  timestamp,
  leaderEpoch: RecordBatch.partitionLeaderEpoch(batch, 0)
})

export const offsetForTimestamp = Effect.fnUntraced(function* (
  log: LogView,
  timestamp: number,
  endOffset: number,
  fromOffset: number
): Effect.fn.Return<TimestampedOffset | undefined, StorageError> {
  const startOffset = (): number => Math.max(fromOffset, log.manifest.state.startOffset)
  let from = startOffset()
  let hit: TimestampedOffset | undefined
  const visit: Visit = (record, batch) => {
    if (record.timestamp < timestamp || record.offset < startOffset()) return true
    hit = hitOf(record, batch)
    return false
  }
  while (hit === undefined) {
    const paused = yield* reading(log, () => search(log, timestamp, from, endOffset, visit))
    if (paused === undefined) break
    from = paused.from
    if (!paused.large) yield* pace
    else from = yield* walkLarge(log, from, visit)
  }
  return hit !== undefined && hit.offset < endOffset ? hit : undefined
})

/** Scans the batches that can contain the timestamp, starting at `from`, until `visit` returns false. */
const search = (log: LogView, timestamp: number, from: number, endOffset: number, visit: Visit): Paused | undefined => {
  let left = BATCHES_PER_STEP
  let paused: Paused | undefined
  /** Returns false if the search is finished or has to pause. */
  const scanBatch = (batch: Uint8Array): boolean => {
    const baseOffset = RecordBatch.baseOffset(batch, 0)
    const walked = left-- > 0 ? walkInline(log, batch, visit) : "later"
    if (walked === "later" || walked === "large") paused = { from: baseOffset, large: walked === "large" }
    return walked === "whole"
  }
  for (const file of log.segments.files) {
    if (file.baseOffset >= endOffset) return undefined
    if (file.endOffset <= from || file.entry.maxTimestamp < timestamp) continue
    let continues = true
    scanFrom(file, Math.max(from, file.timeIndex().offsetBefore(timestamp)), (bytes, pos, position, size) => {
      if (RecordBatch.baseOffset(bytes, pos) >= endOffset) return false
      if (RecordBatch.endOffset(bytes, pos) <= from || RecordBatch.maxTimestamp(bytes, pos) < timestamp) return true
      continues = useBatch(log, file, position, size, scanBatch)
      return continues
    })
    if (!continues) return paused
  }
  const { index } = log.manifest
  const buffer = log.context.buffers.lease(BUFFER_BYTES)
  try {
    for (let i = index.indexOf(from); i < index.size && index.baseOffset(i) < endOffset; i++) {
      if (index.maxTimestamp(i) >= timestamp && !scanBatch(walBatch(log, i, buffer.bytes))) return paused
    }
  } finally {
    buffer.release()
  }
  return undefined
}

export const maxTimestampOf = Effect.fnUntraced(function* (
  log: LogView,
  endOffset: number,
  fromOffset: number
): Effect.fn.Return<TimestampedOffset | undefined, StorageError> {
  const { segments, manifest } = log
  const startOffset = Math.max(fromOffset, manifest.state.startOffset)
  let largest = -1
  let straddles = false
  let from = startOffset
  const consider = (baseOffset: number, end: number, timestamp: number): boolean => {
    if (end > endOffset) return false
    if (baseOffset >= startOffset) largest = Math.max(largest, timestamp)
    else straddles ||= end > startOffset
    from = Math.max(from, end)
    return true
  }
  /** Considers the next part of the file that holds `from`. Returns false at `endOffset`. */
  const considerFile = (): boolean => {
    const file = segments.find(from)
    if (file.baseOffset >= startOffset && consider(file.baseOffset, file.endOffset, file.entry.maxTimestamp))
      return true
    const before = from
    let left = HEADERS_PER_STEP
    scanFrom(file, from, (bytes, pos) => {
      const timestamp = RecordBatch.maxTimestamp(bytes, pos)
      return (
        consider(RecordBatch.baseOffset(bytes, pos), RecordBatch.endOffset(bytes, pos), timestamp) &&
        (from === before || --left > 0)
      )
    })
    return from > before
  }
  while (from < segments.endOffset && (yield* reading(log, considerFile))) yield* pace
  const { index } = manifest
  for (let i = index.indexOf(from); i < index.size; i++)
    consider(index.baseOffset(i), index.endOffsetOf(i), index.maxTimestamp(i))
  if (straddles) {
    yield* walkLarge(log, startOffset, (record) => {
      if (record.offset >= startOffset) largest = Math.max(largest, record.timestamp)
      return true
    })
  }
  return largest < 0 ? undefined : yield* offsetForTimestamp(log, largest, endOffset, fromOffset)
})

/** Scans those of the batches that have a timestamp of at least `wanted()`. Their bytes must not change meanwhile. */
export const walkBatches = Effect.fnUntraced(function* (
  log: LogView,
  batches: Uint8Array,
  wanted: () => number,
  visit: Visit
): Effect.fn.Return<void, StorageError> {
  for (let pos = 0; pos < batches.length; pos += RecordBatch.sizeInBytes(batches, pos)) {
    if (RecordBatch.maxTimestamp(batches, pos) < wanted()) continue
    const batch = batches.subarray(pos, pos + RecordBatch.sizeInBytes(batches, pos))
    const walked = yield* Effect.try({
      try: () => walkInline(log, batch, visit),
      catch: (error) => storageError(log.segments.directory, error)
    })
    if (walked === "large") yield* largeBatches.withPermit(walkInSteps(log, batch, visit))
    yield* pace
  }
})

/** Visits headers until `visit` returns false. Throws at a damaged one, because the result may lie behind it. */
const scanFrom = (file: SegmentFile, offset: number, visit: HeaderVisitor): void => {
  let continues = true
  const end = file.scan(file.scanStart(offset), (bytes, pos, position, size) => {
    continues = visit(bytes, pos, position, size)
    return continues
  })
  if (continues && end < file.size) throw file.damaged(`there is no valid next batch at position ${end}`)
}

const reading = <A>(log: LogView, run: () => A): Effect.Effect<A, StorageError> =>
  Effect.mapError(attempt(run), (error) => readFailed(log, error))

const useBatch = <A>(
  log: LogView,
  file: SegmentFile,
  position: number,
  size: number,
  use: (batch: Uint8Array) => A
): A => {
  const buffer = log.context.buffers.lease(size)
  try {
    const length = log.context.handles.get(file.logPath).read(buffer.bytes, 0, size, position)
    const batch = buffer.bytes.subarray(0, size)
    if (length < size || !RecordBatch.verifyCrc(batch, 0)) {
      throw file.damaged(`the batch at position ${position} has an invalid checksum`)
    }
    return use(batch)
  } finally {
    buffer.release()
  }
}

/**
 * Scans a batch inline. Returns `whole` if all records were visited, `enough` if `visit` stopped the scan, and `large`
 * if the batch is too large.
 */
const walkInline = (log: LogView, batch: Uint8Array, visit: Visit): "whole" | "enough" | "large" => {
  if (RecordBatch.recordsCount(batch, 0) > INLINE_RECORDS_MAX) return "large"
  const reader = openRecords(batch, 0, log.context.decompress, INLINE_BYTES_MAX)
  if (reader instanceof CompressionFault) {
    if (reader.kind === "tooLarge") return "large"
    throw unreadableRecordsError(log, batch, reader.message)
  }
  while (reader.next()) if (!visit(reader, batch)) return "enough"
  if (reader.malformed) throw unreadableRecordsError(log, batch, reader.problem)
  return "whole"
}

const unreadableRecordsError = (log: LogView, batch: Uint8Array, problem: string): StorageError =>
  new StorageError({
    path: log.segments.directory,
    reason: { _tag: "invalid-records", offset: RecordBatch.baseOffset(batch, 0), detail: problem }
  })

/** Scans the batch that contains `offset`, whatever its size. Returns the batch's end offset. */
const walkLarge = (log: LogView, offset: number, visit: Visit): Effect.Effect<number, StorageError> =>
  largeBatches.withPermits(1)(
    Effect.gen(function* () {
      const batch = yield* reading(log, () => batchAt(log, Math.max(offset, log.manifest.state.startOffset)))
      if (batch === undefined) return log.manifest.state.endOffset
      yield* walkInSteps(log, batch, visit)
      return RecordBatch.endOffset(batch, 0)
    })
  )

const walkInSteps = Effect.fnUntraced(function* (
  log: LogView,
  batch: Uint8Array,
  visit: Visit
): Effect.fn.Return<void, StorageError> {
  let problem: string | undefined
  const walked = new CleanWork(log.context, compress).run(walk(batch, visit), (found) => {
    problem = found
    return undefined
  })
  if (walked !== undefined && walked !== "stop")
    yield* Effect.mapError(walked, (error) => storageError(log.segments.directory, error))
  if (problem !== undefined) return yield* unreadableRecordsError(log, batch, problem)
})

/**
 * Returns a copy of the batch, because the log may change while it is scanned. Returns undefined if the batch no longer
 * exists.
 */
const batchAt = (log: LogView, offset: number): Uint8Array | undefined => {
  const { segments } = log
  const { index, state } = log.manifest
  if (offset >= state.endOffset) return undefined
  if (offset < segments.endOffset) {
    const file = segments.find(offset)
    const { position, size } = file.locate(offset)
    return useBatch(log, file, position, size, (batch) => batch.slice())
  }
  const i = index.indexOf(offset)
  return i === index.size ? undefined : walBatch(log, i, new Uint8Array(index.length(i))).slice()
}

/** Scans a batch in steps. Returns an error message if the batch is malformed. */
function* walk(batch: Uint8Array, visit: Visit): Steps<string | undefined> {
  const codec = RecordBatch.codecId(batch, 0) as RecordBatch.Codec
  const storedRecords = batch.subarray(RecordBatch.RECORDS_AT)
  const records =
    codec === RecordBatch.Codec.NONE
      ? storedRecords
      : (yield { kind: "decompress", codec, bytes: storedRecords, bytesMax: DECOMPRESSED_BYTES_MAX })!
  if (records instanceof CompressionFault) return records.message
  const reader = openRecords(batch, 0, () => records, DECOMPRESSED_BYTES_MAX)
  if (reader instanceof CompressionFault) return reader.message
  while (reader.next()) {
    if (!visit(reader, batch)) return undefined
    if (reader.index % RECORDS_PER_STEP === RECORDS_PER_STEP - 1) yield undefined
  }
  return reader.malformed ? reader.problem : undefined
}
