/**
 * A portion is a run of one partition's oldest batches in the WAL. This module flushes it to the partition's files: the
 * batches are written beyond the confirmed end, synced, and only then removed from the WAL index. `Flusher` decides
 * which partition is flushed and when.
 */
import { Effect, Exit } from "effect"
import type { DiskError } from "../../io/Disk.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { walBatch } from "../log/PartitionStoreRead.ts"
import { updateRollsFully } from "../log/PartitionStoreSegments.ts"
import { BUFFER_BYTES, type PooledBuffer } from "../log/SegmentFileBuffers.ts"
import type { StorageError, StoreContext } from "../log/SegmentsContext.ts"
import { SegmentsWriter } from "../log/SegmentsWriter.ts"
import type { Wal } from "../wal/Wal.ts"
import { applyDurableTruncations, attempt, syncWritten } from "./FlusherSync.ts"

/** The limits on bytes copied and batches visited before yielding to the event loop. */
export const YIELD_BYTES = 512 * 1024
const YIELD_BATCHES = 1_000

export interface PortionParts {
  readonly wal: Wal["Service"]
  readonly context: StoreContext
  readonly stats: { flushedBytes: number }
  /** The total and completed bytes to copy for the WAL segment being flushed. */
  bytes: number
  bytesDone: number
}

/** The first `count` batches in a partition's index, with their size. */
export interface Portion {
  readonly store: PartitionStore
  readonly count: number
  readonly bytes: number
  /** The bytes that are in this WAL segment itself, which is the cost of relocating them. */
  readonly ownBytes: number
  /** Whether some of the batches were relocated (written again at the head of the WAL) earlier. */
  readonly hasRelocated: boolean
}

export const isInSegment = (sequence: number, segmentBytes: number, address: number): boolean =>
  Math.floor(address / segmentBytes) === sequence

/** Returns the partition's batches up to its last batch in the WAL segment, or undefined if it has none left there. */
export const portionOf = (store: PartitionStore, sequence: number, segmentBytes: number): Portion | undefined => {
  const { index } = store
  if (store.deleted) return undefined
  let count = 0
  let bytes = 0
  let ownBytes = 0
  let total = 0
  for (let i = 0; i < index.size; i++) {
    const length = index.length(i)
    total += length
    if (isInSegment(sequence, segmentBytes, index.address(i))) {
      count = i + 1
      bytes = total
      ownBytes += length
    } else if (i >= index.risingFrom && index.address(i) > sequence * segmentBytes) break
  }
  return count === 0 ? undefined : { store, count, bytes, ownBytes, hasRelocated: ownBytes < bytes }
}

/** A portion that is written to files but not yet confirmed. */
interface PendingPortion {
  readonly portion: Portion
  readonly writer: SegmentsWriter
  readonly version: number
}

/**
 * Returns all committed batches below `endOffset`, in any WAL segment. Their WAL copies stay until those segments are
 * recycled.
 */
export const committedPortion = (store: PartitionStore, endOffset: number): Portion | undefined => {
  const { index } = store
  const committed = Math.min(store.owner?.highWatermark() ?? store.logEndOffset, endOffset)
  let count = 0
  let bytes = 0
  // Stop at the first batch that is not durable in the WAL. A replica may know of commits that are not yet on its own
  // disk. If it flushed those batches, nothing would record where the files end after a crash.
  const durable = store.context.wal.durableAddress()
  while (count < index.size && index.endOffsetOf(count) <= committed && index.address(count) < durable) {
    bytes += index.length(count++)
  }
  return count === 0 || store.deleted ? undefined : { store, count, bytes, ownBytes: bytes, hasRelocated: true }
}

/** Flushes a portion. Returns false, with nothing flushed, if the log changed meanwhile. */
export const flushPortion = Effect.fnUntraced(function* (
  parts: PortionParts,
  store: PartitionStore,
  portionNow: () => Portion | undefined
) {
  if (store.segments.hasTruncations) yield* applyDurableTruncations(parts.wal, store)
  yield* updateRollsFully(store)
  const { version } = store
  // Recompute the portion. After a change it may consist of different batches, and batches that are not yet durable
  // must not reach the files.
  const portion = portionNow()
  if (portion === undefined) return true
  store.isFlushing = true
  const writeBuffer = parts.context.buffers.lease(BUFFER_BYTES)
  const input = parts.context.buffers.lease(BUFFER_BYTES)
  const startsSegment = (offset: number) => store.rolls?.startsAt(offset) ?? false
  const writer = new SegmentsWriter(store.segments, store.identity.settings(), startsSegment, writeBuffer.bytes)
  return yield* writePortion(parts, { portion, writer, version }, input).pipe(
    Effect.onExit((exit) =>
      Effect.sync(() => {
        store.isFlushing = false
        writeBuffer.release()
        input.release()
        if (Exit.isFailure(exit)) discard(parts, writer, store)
      })
    )
  )
})

/** Rolls back a failed flush. An error here is only logged, so that it does not hide the original failure. */
const discard = (parts: PortionParts, writer: SegmentsWriter, store: PartitionStore): void => {
  try {
    writer.discard()
  } catch (error) {
    parts.context.report(
      `Cannot roll back the files in ${store.segments.directory} after a failed flush: ${String(error)}`
    )
  }
}

const writePortion = Effect.fnUntraced(function* (parts: PortionParts, written: PendingPortion, input: PooledBuffer) {
  const { portion, writer, version } = written
  const { store, count } = portion
  for (let i = 0; i < count; ) {
    if (store.version !== version || store.deleted) return yield* abort(writer)
    const from = i
    const before = writer.bytes
    i = yield* attempt(() => addBatches(written, from, input.bytes))
    parts.bytesDone += writer.bytes - before
    const isFull = i < count && !writer.hasSpace(store.index.length(i))
    if (isFull || i === count) yield* writeGatheredLater(writer)
    else yield* Effect.yieldNow
    if (parts.bytes > 0) parts.wal.reportFlushProgress(parts.bytesDone / parts.bytes)
  }
  yield* syncWritten(store, writer)
  if (store.version !== version || store.deleted) return yield* abort(writer)
  yield* attempt(() => confirm(parts, written))
  // Request a checkpoint that records how far the files are valid. Relocated copies stay in the WAL longer than this
  // segment, and recovery must not mistake them for the log end when the later batches are only in files. The
  // checkpoint is needed before any segment is recycled, because those later batches may be in an older segment than
  // the copy.
  if (portion.hasRelocated) parts.context.controlWritten(0)
  // Request a checkpoint if the partition has no batch left in the WAL. If its last file is lost, only the checkpoint
  // can tell recovery where the log ends, and elections rely on that offset.
  if (parts.context.hasPeers && store.index.size === 0) parts.context.controlWritten(0)
  return true
})

/** Adds batches, starting at index `i`, up to the limits for one tick. Returns the index of the next batch. */
const addBatches = ({ portion, writer }: PendingPortion, i: number, input: Uint8Array): number => {
  let bytes = 0
  let next = i
  while (next < portion.count && bytes < YIELD_BYTES && next - i < YIELD_BATCHES) {
    const { store } = portion
    if (!writer.hasSpace(store.index.length(next))) return next
    const batch = walBatch(store, next++, input)
    writer.add(batch, 0, batch.length)
    bytes += batch.length
  }
  return next
}

const writeGatheredLater = (writer: SegmentsWriter): Effect.Effect<void, DiskError | StorageError> =>
  Effect.flatMap(
    attempt(() => writer.takeGathered()),
    (write) =>
      write === undefined
        ? Effect.void
        : Effect.callback<void, DiskError>((resume) =>
            write((error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
          )
  ).pipe(Effect.uninterruptible)

const abort = (writer: SegmentsWriter) =>
  Effect.as(
    attempt(() => writer.discard()),
    false
  )

const confirm = (parts: PortionParts, { portion, writer }: PendingPortion): void => {
  const { store, count } = portion
  writer.confirm()
  store.index.dropFirst(count)
  store.rolls?.flushedTo(store.segments.endOffset)
  if (store.identity.settings().compacts) parts.context.uncleaned.add(store)
  parts.stats.flushedBytes += writer.bytes
}
