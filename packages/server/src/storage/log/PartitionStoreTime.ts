/**
 * Searches by timestamp, accurate to the record.
 *
 * The largest timestamps of files and batches and the time index say which batch can hold the answer; that batch is read,
 * decompressed if need be, and its records are walked. What lies below the log start is passed over unread.
 *
 * A small batch is looked into where the search meets it. One that unfolds to much, or holds very many records, is looked into
 * by the codec thread and in steps between the turns of the event loop (`cleaning/CleanWork`), one at a time on the node. The
 * log may change meanwhile: the search goes on by offset, not by place.
 */
import { RECORDS_A_STEP, type Steps } from "@chronik-effect/core/log/CleanSteps.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { Effect, Semaphore } from "effect"
import { compress } from "../../io/Compression.ts"
import type { DiskError } from "../../io/Disk.ts"
import { CleanWork } from "../cleaning/CleanWork.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { readFailed, walBatch } from "./PartitionStoreRead.ts"
import { type Landing, type SegmentFile, storageError } from "./SegmentFile.ts"
import { BUFFER_BYTES } from "./SegmentFileBuffers.ts"
import { StorageError } from "./SegmentsContext.ts"

export interface TimestampedOffset {
  readonly offset: number
  readonly timestamp: number
  readonly leaderEpoch: number
}

/** What the records of one batch may unpack to. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024
/** The same, and how many there may be, where the event loop looks into it: about a millisecond. */
const HERE_BYTES_MAX = 256 * 1024
const HERE_RECORDS_MAX = 10_000
/** Batches that are looked into, and headers that are passed, in one turn. */
const BATCHES_A_TURN = 8
const HEADERS_A_TURN = 1_000

/** One unfolded batch is in memory at a time, whoever asks. */
const largeBatches = Semaphore.makeUnsafe(1)

/** The search has to go on elsewhere or later, from the batch that holds `from` on. */
interface Paused {
  readonly from: number
  /** That batch is too large for the event loop. */
  readonly large: boolean
}

/** Looks at a record of `batch`: false ends the walk. */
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

/** Looks into the batches from the one at `from` on that can hold the time, until `visit` has enough. */
const search = (
  store: PartitionStore,
  timestamp: number,
  from: number,
  endOffset: number,
  visit: Visit
): Paused | undefined => {
  let left = BATCHES_A_TURN
  let paused: Paused | undefined
  /** False: enough for now, or for good. */
  const look = (batch: Uint8Array): boolean => {
    const baseOffset = RecordBatch.baseOffset(batch, 0)
    const walked = left-- > 0 ? walkHere(store, batch, visit) : "later"
    if (walked === "later" || walked === "large") paused = { from: baseOffset, large: walked === "large" }
    return walked === "whole"
  }
  for (const file of store.segments.files) {
    if (file.baseOffset >= endOffset) return undefined
    if (file.endOffset <= from || file.largestTimestamp().timestamp < timestamp) continue
    let goesOn = true
    file.scan(file.landing(Math.max(from, file.timeIndex().offsetBefore(timestamp))), (bytes, pos, position, size) => {
      if (RecordBatch.baseOffset(bytes, pos) >= endOffset) return false
      if (RecordBatch.endOffset(bytes, pos) <= from || RecordBatch.maxTimestamp(bytes, pos) < timestamp) return true
      goesOn = useBatch(store, file, position, size, look)
      return goesOn
    })
    if (!goesOn) return paused
  }
  const { index } = store
  const buffer = store.context.buffers.lease(BUFFER_BYTES)
  try {
    for (let i = index.indexOf(from); i < index.size && index.baseOffset(i) < endOffset; i++) {
      if (index.maxTimestamp(i) >= timestamp && !look(walBatch(store, i, buffer.bytes))) return paused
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
  const cut = yield* attempt(store, () => {
    for (const file of store.segments.files) {
      if (file.baseOffset >= endOffset) break
      if (file.baseOffset < logStartOffset || file.endOffset > endOffset) parts.push(file)
      else largest = Math.max(largest, file.largestTimestamp().timestamp)
    }
    const { index } = store
    let cut = -1
    for (let i = 0; i < index.size && index.endOffsetOf(i) <= endOffset; i++) {
      if (index.baseOffset(i) < logStartOffset) cut = logStartOffset
      else largest = Math.max(largest, index.maxTimestamp(i))
    }
    return cut
  })
  const cuts = cut < 0 ? [] : [cut]
  for (const file of parts) {
    const found = yield* largestWithin(store, file, logStartOffset, endOffset)
    largest = Math.max(largest, found.timestamp)
    if (found.cut) cuts.push(logStartOffset)
  }
  for (const offset of cuts) {
    yield* walkLarge(store, offset, (record) => {
      if (record.offset >= logStartOffset) largest = Math.max(largest, record.timestamp)
      return true
    })
  }
  return largest < 0 ? undefined : yield* offsetForTimestamp(store, largest, endOffset)
})

/** Of the whole batches between `logStartOffset` and `endOffset`; `cut`: there is one that begins before the log. */
const largestWithin = Effect.fnUntraced(function* (
  store: PartitionStore,
  file: SegmentFile,
  logStartOffset: number,
  endOffset: number
): Effect.fn.Return<{ readonly timestamp: number; readonly cut: boolean }, StorageError> {
  let timestamp = -1
  let cut = false
  let landing: Landing | undefined = yield* attempt(store, () =>
    file.landing(Math.max(file.baseOffset, logStartOffset))
  )
  // The file stays on the disk, whatever becomes of it in the log.
  file.retain()
  return yield* Effect.gen(function* () {
    while (landing !== undefined) {
      const from: Landing = landing
      landing = yield* attempt(store, () => {
        if (store.deleted) return undefined
        let left = HEADERS_A_TURN
        let next: Landing | undefined
        file.scan(from, (bytes, pos, position) => {
          const baseOffset = RecordBatch.baseOffset(bytes, pos)
          if (RecordBatch.endOffset(bytes, pos) > endOffset) return false
          if (left-- === 0) {
            next = { position, baseOffset, lastOffset: -1 }
            return false
          }
          if (baseOffset >= logStartOffset) timestamp = Math.max(timestamp, RecordBatch.maxTimestamp(bytes, pos))
          else if (RecordBatch.endOffset(bytes, pos) > logStartOffset) cut = true
          return true
        })
        return next
      })
      if (landing !== undefined) yield* Effect.yieldNow
    }
    return { timestamp, cut }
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
      throw file.damaged(`the batch at position ${position} has a wrong checksum`)
    }
    return use(batch)
  } finally {
    buffer.release()
  }
}

/** `whole`: all records were visited, `enough`: `visit` wants no more, `large`: nothing was done. */
const walkHere = (store: PartitionStore, batch: Uint8Array, visit: Visit): "whole" | "enough" | "large" => {
  if (RecordBatch.recordsCount(batch, 0) > HERE_RECORDS_MAX) return "large"
  const reader = openRecords(batch, 0, store.context.decompress, HERE_BYTES_MAX)
  if (reader instanceof CompressionFault) {
    if (reader.kind === "tooLarge") return "large"
    throw broken(store, batch, reader.message)
  }
  while (reader.next()) if (!visit(reader, batch)) return "enough"
  if (reader.malformed) throw broken(store, batch, reader.problem)
  return "whole"
}

const broken = (store: PartitionStore, batch: Uint8Array, problem: string): StorageError =>
  new StorageError({
    path: store.segments.directory,
    reason: `the records of the batch at offset ${RecordBatch.baseOffset(batch, 0)} cannot be read: ${problem}`
  })

/** The same for a batch of any size, which holds `offset`. Answers the offset behind it. */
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
      if (problem !== undefined) return yield* broken(store, batch, problem)
      return RecordBatch.endOffset(batch, 0)
    })
  )

const asStorageError =
  (store: PartitionStore) =>
  (error: DiskError | StorageError): StorageError =>
    storageError(store.segments.directory, error) as StorageError

/** A copy: the log goes on while it is looked into. undefined: nothing is there any more. */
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

/** Answers what is wrong with the batch. */
function* walk(batch: Uint8Array, visit: Visit): Steps<string | undefined> {
  const codec = RecordBatch.codecId(batch, 0) as RecordBatch.Codec
  const packed = batch.subarray(RecordBatch.RECORDS_AT)
  const records =
    codec === RecordBatch.Codec.NONE
      ? packed
      : (yield { kind: "decompress", codec, bytes: packed, bytesMax: DECOMPRESSED_BYTES_MAX })!
  if (records instanceof CompressionFault) return records.message
  const reader = openRecords(batch, 0, () => records, DECOMPRESSED_BYTES_MAX)
  if (reader instanceof CompressionFault) return reader.message
  while (reader.next()) {
    if (!visit(reader, batch)) return undefined
    if (reader.index % RECORDS_A_STEP === RECORDS_A_STEP - 1) yield undefined
  }
  return reader.malformed ? reader.problem : undefined
}
