/**
 * Searches a log by timestamp, down to the exact record.
 *
 * The largest timestamps of files and batches, and the time index, identify the batch that can contain the result. That
 * batch is read, decompressed if necessary, and scanned. Data below the log start is skipped without being read.
 *
 * A small batch is scanned inline. A batch that decompresses to a large size or has very many records is handled by the
 * codec thread and in steps between event-loop ticks (`cleaning/CleanWork`), one such batch at a time per node. The log
 * may change meanwhile, so the search resumes by offset and not by file position.
 */
import { RECORDS_PER_STEP, type Steps } from "@chronik-effect/core/log/CleanSteps.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { Effect, Semaphore } from "effect"
import { compress } from "../../io/Compression.ts"
import type { DiskError } from "../../io/Disk.ts"
import { CleanWork } from "../cleaning/CleanWork.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { readFailed, walBatch } from "./PartitionStoreRead.ts"
import { type ScanStart, type SegmentFile, storageError } from "./SegmentFile.ts"
import { BUFFER_BYTES } from "./SegmentFileBuffers.ts"
import { StorageError } from "./SegmentsContext.ts"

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
/** The number of batches to scan, and of headers to skip, per tick. */
const BATCHES_PER_TICK = 8
const HEADERS_PER_TICK = 1_000

/** Only one large decompressed batch is in memory at a time, across all searches. */
const largeBatches = Semaphore.makeUnsafe(1)

/** A search that has to resume later, at the batch that contains `from`. */
interface Paused {
  readonly from: number
  /** Whether that batch is too large to scan on the event loop. */
  readonly large: boolean
}

/** A callback for each record of `batch`. Return false to end the scan. */
type Visit = (record: RecordReader, batch: Uint8Array) => boolean

export const offsetForTimestamp = Effect.fnUntraced(function* (
  store: PartitionStore,
  timestamp: number,
  endOffset: number
): Effect.fn.Return<TimestampedOffset | undefined, StorageError> {
  let from = store.logStartOffset
  let hit: TimestampedOffset | undefined
  const visit: Visit = (record, batch) => {
    if (record.timestamp < timestamp || record.offset < store.logStartOffset) return true
    hit = {
      offset: record.offset,
      timestamp: record.timestamp,
      leaderEpoch: RecordBatch.partitionLeaderEpoch(batch, 0)
    }
    return false
  }
  while (hit === undefined) {
    const paused = yield* attempt(store, () => search(store, timestamp, from, endOffset, visit))
    if (paused === undefined) break
    from = paused.from
    if (!paused.large) yield* Effect.yieldNow
    else from = yield* walkLarge(store, from, visit)
  }
  return hit !== undefined && hit.offset < endOffset ? hit : undefined
})

/** Scans the batches that can contain the timestamp, starting at `from`, until `visit` returns false. */
const search = (
  store: PartitionStore,
  timestamp: number,
  from: number,
  endOffset: number,
  visit: Visit
): Paused | undefined => {
  let left = BATCHES_PER_TICK
  let paused: Paused | undefined
  /** Returns false if the search is finished or has to pause. */
  const scanBatch = (batch: Uint8Array): boolean => {
    const baseOffset = RecordBatch.baseOffset(batch, 0)
    const walked = left-- > 0 ? walkInline(store, batch, visit) : "later"
    if (walked === "later" || walked === "large") paused = { from: baseOffset, large: walked === "large" }
    return walked === "whole"
  }
  for (const file of store.segments.files) {
    if (file.baseOffset >= endOffset) return undefined
    if (file.endOffset <= from || file.largestTimestamp().timestamp < timestamp) continue
    let continues = true
    file.scan(
      file.scanStart(Math.max(from, file.timeIndex().offsetBefore(timestamp))),
      (bytes, pos, position, size) => {
        if (RecordBatch.baseOffset(bytes, pos) >= endOffset) return false
        if (RecordBatch.endOffset(bytes, pos) <= from || RecordBatch.maxTimestamp(bytes, pos) < timestamp) return true
        continues = useBatch(store, file, position, size, scanBatch)
        return continues
      }
    )
    if (!continues) return paused
  }
  const { index } = store
  const buffer = store.context.buffers.lease(BUFFER_BYTES)
  try {
    for (let i = index.indexOf(from); i < index.size && index.baseOffset(i) < endOffset; i++) {
      if (index.maxTimestamp(i) >= timestamp && !scanBatch(walBatch(store, i, buffer.bytes))) return paused
    }
  } finally {
    buffer.release()
  }
  return undefined
}

export const maxTimestampOf = Effect.fnUntraced(function* (
  store: PartitionStore,
  endOffset: number
): Effect.fn.Return<TimestampedOffset | undefined, StorageError> {
  const { logStartOffset } = store
  let largest = -1
  const parts: Array<SegmentFile> = []
  const straddling = yield* attempt(store, () => {
    for (const file of store.segments.files) {
      if (file.baseOffset >= endOffset) break
      if (file.baseOffset < logStartOffset || file.endOffset > endOffset) parts.push(file)
      else largest = Math.max(largest, file.largestTimestamp().timestamp)
    }
    const { index } = store
    let straddling = -1
    for (let i = 0; i < index.size && index.endOffsetOf(i) <= endOffset; i++) {
      if (index.baseOffset(i) < logStartOffset) straddling = logStartOffset
      else largest = Math.max(largest, index.maxTimestamp(i))
    }
    return straddling
  })
  const straddlingOffsets = straddling < 0 ? [] : [straddling]
  for (const file of parts) {
    const found = yield* largestWithin(store, file, logStartOffset, endOffset)
    largest = Math.max(largest, found.timestamp)
    if (found.straddling) straddlingOffsets.push(logStartOffset)
  }
  for (const offset of straddlingOffsets) {
    yield* walkLarge(store, offset, (record) => {
      if (record.offset >= logStartOffset) largest = Math.max(largest, record.timestamp)
      return true
    })
  }
  return largest < 0 ? undefined : yield* offsetForTimestamp(store, largest, endOffset)
})

/**
 * Returns the largest timestamp of the whole batches between `logStartOffset` and `endOffset`. `straddling` is whether a batch
 * straddles the log start.
 */
const largestWithin = Effect.fnUntraced(function* (
  store: PartitionStore,
  file: SegmentFile,
  logStartOffset: number,
  endOffset: number
): Effect.fn.Return<{ readonly timestamp: number; readonly straddling: boolean }, StorageError> {
  let timestamp = -1
  let straddling = false
  let scanStart: ScanStart | undefined = yield* attempt(store, () =>
    file.scanStart(Math.max(file.baseOffset, logStartOffset))
  )
  // Keep the file on disk, even if it is removed from the log meanwhile.
  file.retain()
  return yield* Effect.gen(function* () {
    while (scanStart !== undefined) {
      const from: ScanStart = scanStart
      scanStart = yield* attempt(store, () => {
        if (store.deleted) return undefined
        let left = HEADERS_PER_TICK
        let next: ScanStart | undefined
        file.scan(from, (bytes, pos, position) => {
          const baseOffset = RecordBatch.baseOffset(bytes, pos)
          if (RecordBatch.endOffset(bytes, pos) > endOffset) return false
          if (left-- === 0) {
            next = { position, baseOffset, lastOffset: -1 }
            return false
          }
          if (baseOffset >= logStartOffset) timestamp = Math.max(timestamp, RecordBatch.maxTimestamp(bytes, pos))
          else if (RecordBatch.endOffset(bytes, pos) > logStartOffset) straddling = true
          return true
        })
        return next
      })
      if (scanStart !== undefined) yield* Effect.yieldNow
    }
    return { timestamp, straddling }
  }).pipe(Effect.ensuring(Effect.sync(() => file.release())))
})

const attempt = <A>(store: PartitionStore, run: () => A): Effect.Effect<A, StorageError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      const cause = readFailed(store, error)
      return cause instanceof StorageError ? Effect.fail(cause) : Effect.die(error)
    }
  })

const useBatch = <A>(
  store: PartitionStore,
  file: SegmentFile,
  position: number,
  size: number,
  use: (batch: Uint8Array) => A
): A => {
  const buffer = store.context.buffers.lease(size)
  try {
    const length = store.context.handles.get(file.logPath).read(buffer.bytes, 0, size, position)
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
const walkInline = (store: PartitionStore, batch: Uint8Array, visit: Visit): "whole" | "enough" | "large" => {
  if (RecordBatch.recordsCount(batch, 0) > INLINE_RECORDS_MAX) return "large"
  const reader = openRecords(batch, 0, store.context.decompress, INLINE_BYTES_MAX)
  if (reader instanceof CompressionFault) {
    if (reader.kind === "tooLarge") return "large"
    throw unreadableRecordsError(store, batch, reader.message)
  }
  while (reader.next()) if (!visit(reader, batch)) return "enough"
  if (reader.malformed) throw unreadableRecordsError(store, batch, reader.problem)
  return "whole"
}

const unreadableRecordsError = (store: PartitionStore, batch: Uint8Array, problem: string): StorageError =>
  new StorageError({
    path: store.segments.directory,
    reason: `the records of the batch at offset ${RecordBatch.baseOffset(batch, 0)} cannot be read: ${problem}`
  })

/** Scans the batch that contains `offset`, whatever its size. Returns the batch's end offset. */
const walkLarge = (store: PartitionStore, offset: number, visit: Visit): Effect.Effect<number, StorageError> =>
  largeBatches.withPermits(1)(
    Effect.gen(function* () {
      const batch = yield* attempt(store, () => batchAt(store, Math.max(offset, store.logStartOffset)))
      if (batch === undefined) return store.logEndOffset
      const work = new CleanWork(store.context, compress)
      let problem: string | undefined
      const walked = work.run(walk(batch, visit), (found) => {
        problem = found
        return undefined
      })
      if (walked !== undefined && walked !== "stop") yield* Effect.mapError(walked, asStorageError(store))
      if (problem !== undefined) return yield* unreadableRecordsError(store, batch, problem)
      return RecordBatch.endOffset(batch, 0)
    })
  )

const asStorageError =
  (store: PartitionStore) =>
  (error: DiskError | StorageError): StorageError =>
    storageError(store.segments.directory, error) as StorageError

/**
 * Returns a copy of the batch, because the log may change while it is scanned. Returns undefined if the batch no longer
 * exists.
 */
const batchAt = (store: PartitionStore, offset: number): Uint8Array | undefined => {
  const { segments, index } = store
  if (store.deleted || offset >= store.logEndOffset) return undefined
  if (offset < segments.endOffset) {
    const file = segments.find(offset)
    const { position, size } = file.locate(offset)
    return useBatch(store, file, position, size, (batch) => batch.slice())
  }
  const i = index.indexOf(offset)
  return i === index.size ? undefined : walBatch(store, i, new Uint8Array(index.length(i))).slice()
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
