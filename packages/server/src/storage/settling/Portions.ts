/**
 * The oldest batches that one partition has in the WAL, and their way into its files: written beyond the confirmed end, synced, and
 * only then taken out of the index. Which partition and when is the `Settler`'s to say.
 */
import { Effect, Exit } from "effect"
import type { DiskError } from "../../io/Disk.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { walBatch } from "../log/PartitionStoreRead.ts"
import { followed } from "../log/PartitionStoreSegments.ts"
import { BUFFER_BYTES, type PooledBuffer } from "../log/SegmentFileBuffers.ts"
import type { StorageError, StoreContext } from "../log/SegmentsContext.ts"
import { SegmentsWriter } from "../log/SegmentsWriter.ts"
import type { Wal } from "../wal/Wal.ts"
import { applyDurableCuts, attempt, syncWritten } from "./SettlerSync.ts"

/** What the event loop waits for at a time: bytes that are copied and written, and batches that are looked at. */
export const YIELD_BYTES = 512 * 1024
const YIELD_BATCHES = 1_000

export interface PortionParts {
  readonly wal: Wal["Service"]
  readonly context: StoreContext
  readonly stats: { settledBytes: number }
  /** Of the segment in hand: to be copied, and copied. */
  bytes: number
  bytesDone: number
}

/** The first `count` batches of a partition's index, with what they weigh. */
export interface Portion {
  readonly store: PartitionStore
  readonly count: number
  readonly bytes: number
  /** Bytes that lie in the segment itself: what carrying would cost. */
  readonly ownBytes: number
  /** Some of it was carried forward before. */
  readonly hasCarried: boolean
}

export const isIn = (sequence: number, segmentBytes: number, address: number): boolean =>
  Math.floor(address / segmentBytes) === sequence

/** Everything of the partition up to its last batch in the segment; undefined when it has none there any more. */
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
    if (isIn(sequence, segmentBytes, index.address(i))) {
      count = i + 1
      bytes = total
      ownBytes += length
    } else if (i >= index.risingFrom && index.address(i) > sequence * segmentBytes) break
  }
  return count === 0 ? undefined : { store, count, bytes, ownBytes, hasCarried: ownBytes < bytes }
}

/** A portion written to files and not yet confirmed. */
interface Written {
  readonly portion: Portion
  readonly writer: SegmentsWriter
  readonly version: number
}

/** Everything that is committed below `endOffset`, wherever it lies; its copies stay in the WAL until their segments go. */
export const committedPortion = (store: PartitionStore, endOffset: number): Portion | undefined => {
  const { index } = store
  const committed = Math.min(store.owner?.highWatermark() ?? store.logEndOffset, endOffset)
  let count = 0
  let bytes = 0
  // A replica may know of more that is committed than its own disk has: after a crash nothing would say where the files end.
  const durable = store.context.wal.durableAddress()
  while (count < index.size && index.endOffsetOf(count) <= committed && index.address(count) < durable) {
    bytes += index.length(count++)
  }
  return count === 0 || store.deleted ? undefined : { store, count, bytes, ownBytes: bytes, hasCarried: true }
}

/** False: the log has changed meanwhile, and nothing of it counts. */
export const settlePortion = Effect.fnUntraced(function* (
  parts: PortionParts,
  store: PartitionStore,
  portionNow: () => Portion | undefined
) {
  if (store.segments.hasCuts) yield* applyDurableCuts(parts.wal, store)
  yield* followed(store)
  const { version } = store
  // Counted anew: after a change other batches may be there, and not yet durable ones must not get into files.
  const portion = portionNow()
  if (portion === undefined) return true
  store.isSettling = true
  const gather = parts.context.buffers.lease(BUFFER_BYTES)
  const input = parts.context.buffers.lease(BUFFER_BYTES)
  const beginsAt = (offset: number) => store.rolls?.beginsAt(offset) ?? false
  const writer = new SegmentsWriter(store.segments, store.identity.settings(), beginsAt, gather.bytes)
  return yield* writePortion(parts, { portion, writer, version }, input).pipe(
    Effect.onExit((exit) =>
      Effect.sync(() => {
        store.isSettling = false
        gather.release()
        input.release()
        if (Exit.isFailure(exit)) discard(parts, writer, store)
      })
    )
  )
})

/** What a failed attempt left behind is no reason to lose why it failed. */
const discard = (parts: PortionParts, writer: SegmentsWriter, store: PartitionStore): void => {
  try {
    writer.discard()
  } catch (error) {
    parts.context.report(
      `The files in ${store.segments.directory} could not be cut back after a failed settle: ${String(error)}`
    )
  }
}

const writePortion = Effect.fnUntraced(function* (parts: PortionParts, written: Written, input: PooledBuffer) {
  const { portion, writer, version } = written
  const { store, count } = portion
  for (let i = 0; i < count; ) {
    if (store.version !== version || store.deleted) return yield* voided(writer)
    const from = i
    const before = writer.bytes
    i = yield* attempt(() => addSome(written, from, input.bytes))
    parts.bytesDone += writer.bytes - before
    const isFull = i < count && !writer.hasRoom(store.index.length(i))
    if (isFull || i === count) yield* flushLater(writer)
    else yield* Effect.yieldNow
    if (parts.bytes > 0) parts.wal.settling(parts.bytesDone / parts.bytes)
  }
  yield* syncWritten(store, writer)
  if (store.version !== version || store.deleted) return yield* voided(writer)
  yield* attempt(() => confirm(parts, written))
  // The copies that were carried forward outlive this segment in the WAL. Recovery must not take them for the end of the
  // log when what followed them is in files only: the checkpoint says up to where files are right. Before any segment
  // goes: what follows a copy may lie in an older segment than the copy does.
  if (portion.hasCarried) parts.context.controlWritten(0)
  // Only the checkpoint can now tell a start where the log ends if its last file is lost, and an election relies on that.
  if (parts.context.hasPeers && store.index.size === 0) parts.context.controlWritten(0)
  return true
})

/** As many batches as the event loop may wait for, from the `i`th on. Answers which is the next one. */
const addSome = ({ portion, writer }: Written, i: number, input: Uint8Array): number => {
  let bytes = 0
  let next = i
  while (next < portion.count && bytes < YIELD_BYTES && next - i < YIELD_BATCHES) {
    const { store } = portion
    if (!writer.hasRoom(store.index.length(next))) return next
    const batch = walBatch(store, next++, input)
    writer.add(batch, 0, batch.length)
    bytes += batch.length
  }
  return next
}

const flushLater = (writer: SegmentsWriter): Effect.Effect<void, DiskError | StorageError> =>
  Effect.flatMap(
    attempt(() => writer.takeGathered()),
    (write) =>
      write === undefined
        ? Effect.void
        : Effect.callback<void, DiskError>((resume) =>
            write((error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
          )
  ).pipe(Effect.uninterruptible)

const voided = (writer: SegmentsWriter) =>
  Effect.as(
    attempt(() => writer.discard()),
    false
  )

const confirm = (parts: PortionParts, { portion, writer }: Written): void => {
  const { store, count } = portion
  writer.confirm()
  store.index.dropFirst(count)
  store.rolls?.settledTo(store.segments.endOffset)
  if (store.identity.settings().compacts) parts.context.uncleaned.add(store)
  parts.stats.settledBytes += writer.bytes
}
