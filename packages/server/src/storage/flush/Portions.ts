/**
 * A portion is a run of one log's oldest batches in the WAL. This module moves it out of its WAL segment: to the log's
 * files, or to the head of the WAL. `Flusher` decides which logs are moved, where and when.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { ReadonlyLogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import type { SegmentRolls } from "@chronik-effect/core/log/SegmentRolls.ts"
import { Effect, type Semaphore } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { discardWritten } from "../log/Unlisted.ts"
import { lastOfRun, readWalRun, type WalLog, walBatch } from "../log/WalBatches.ts"
import type { SegmentBuilder } from "../segment/SegmentBuilder.ts"
import { BUFFER_BYTES } from "../segment/SegmentFileBuffers.ts"
import { SegmentsWriter } from "../segment/SegmentsWriter.ts"
import { attempt, type StorageError } from "../segment/StorageError.ts"
import { type BackgroundPace, startStep } from "../wal/BackgroundPace.ts"

/** The limits on bytes copied and batches visited before yielding to the event loop. */
export const YIELD_BYTES = 512 * 1024
const YIELD_BATCHES = 1_000
/** A gentle step has this share of those limits. */
const GENTLE_SHARE = 1 / 4
/** A run of this size stays in the CPU's cache while it is read, verified and copied. */
const RUN_BYTES_MAX = 128 * 1024
/** The most files that are listed in one tick. Each edit takes time in proportion to the log's number of files. */
const FILES_AT_ONCE = 32

/** The addresses of a WAL segment. */
export interface AddressRange {
  readonly startAddress: number
  readonly endAddress: number
}

export interface Portion {
  readonly logId: number
  /** The end offset of the log's last batch in the WAL segment, and the size of all batches up to there. */
  readonly endOffset: number
  readonly bytes: number
  /** The bytes that are in the segment itself, which is the cost of relocating them. The others were relocated. */
  readonly ownBytes: number
}

/** Returns the position of the first batch from `i` on that is below `endAddress`, or -1 if there is none. */
const nextBelow = (index: ReadonlyLogIndex, i: number, endAddress: number): number => {
  for (; i < index.size && i <= index.risingFrom; i++) if (index.address(i) < endAddress) return i
  return i < index.size && index.address(i) < endAddress ? i : -1
}

/** Returns the log's portion up to the end of a WAL segment, or undefined if the log has no batch there. */
export const portionOf = (
  logId: number,
  index: ReadonlyLogIndex,
  { endAddress }: AddressRange
): Portion | undefined => {
  let count = 0
  let bytes = 0
  let ownBytes = 0
  for (let i = nextBelow(index, 0, endAddress); i >= 0; i = nextBelow(index, count, endAddress)) {
    while (count <= i) bytes += index.length(count++)
    ownBytes += index.length(i)
  }
  return count === 0 ? undefined : { logId, endOffset: index.endOffsetOf(count - 1), bytes, ownBytes }
}

export interface FlushOptions {
  /** Called with each amount of bytes written. */
  readonly copied?: ((bytes: number) => void) | undefined
  /** Flushes that share it copy one at a time. */
  readonly turn?: Semaphore.Semaphore | undefined
  readonly pace?: BackgroundPace | undefined
}

/**
 * Flushes the batches that end at or below `endOffset`, which it asks before each step, and returns their size. If the log changes
 * meanwhile, the flush starts again at full speed, because regular deletions could keep a gentle one from ever ending.
 */
export const flushBelow = Effect.fnUntraced(function* (
  store: PartitionStore,
  endOffset: (rolls: SegmentRolls) => number,
  options: FlushOptions = {}
): Effect.fn.Return<number, DiskError | StorageError> {
  const { buffers, pending } = store.context
  let bytes = 0
  for (let isDone = false; !isDone;) {
    const flushed = yield* Effect.acquireUseRelease(
      Effect.sync(() => [buffers.lease(BUFFER_BYTES), buffers.lease(BUFFER_BYTES)] as const),
      ([input, output]) => store.withFiles(flushOnce(store, endOffset, input.bytes, output.bytes, options)),
      (leases) => Effect.sync(() => leases.map((lease) => lease.release()))
    )
    if (flushed === undefined) options = { ...options, pace: undefined }
    bytes += flushed?.bytes ?? 0
    isDone = flushed?.isDone === true
  }
  if (bytes > 0 && store.identity.settings().compacts) pending.uncleaned.add(store.logId)
  // Keep the snapshot ahead of the files, so that recovery need not read them and retention can always delete them.
  if (store.manifest.state.unsavedFrom < store.segments.endOffset) store.storedProducers.save()
  return bytes
})

/** Writes, syncs and offers the batches of up to `FILES_AT_ONCE` files. Returns undefined if the log changed meanwhile. */
const flushOnce = Effect.fnUntraced(function* (
  store: PartitionStore,
  endOffset: (rolls: SegmentRolls) => number,
  input: Uint8Array,
  output: Uint8Array,
  { copied, turn, pace }: FlushOptions
): Effect.fn.Return<{ readonly bytes: number; readonly isDone: boolean } | undefined, DiskError | StorageError> {
  assert(store.isFlushing, "only one writer may append to a log's files")
  const rolls = yield* store.rolls.updateFully()
  const { index, segments } = store
  const { generation, unflushedOffset } = store.manifest
  const last = segments.files.at(-1)
  const isStale = () =>
    store.manifest.generation !== generation ||
    index.firstOffset !== unflushedOffset ||
    (last?.isRemoved === true && !last.entry.isClosed)
  const wanted = Math.min(index.indexOf(endOffset(rolls)), index.indexOf(rolls.endOffset))
  const count = Math.min(wanted, index.indexOf(rolls.segments[FILES_AT_ONCE]?.baseOffset ?? rolls.endOffset))
  if (count === 0) return { bytes: 0, isDone: true }
  const { indexIntervalBytes } = store.identity.settings()
  const writer = new SegmentsWriter(segments, indexIntervalBytes, (offset) => rolls.startsAt(offset), output)
  let next = 0
  let total = 0
  const addSome = (): void => {
    // Check in the same tick, because the fiber may have yielded since the caller's check.
    if (isStale()) return
    const [from, before, share] = [next, total, pace?.isGentle() ? GENTLE_SHARE : 1]
    const isInStep = () => total - before < YIELD_BYTES * share && next - from < YIELD_BATCHES * share
    while (next < count && isInStep() && writer.hasSpace(index.length(next))) {
      const address = index.address(next)
      const view = store.context.wal.view(address, index.length(next))
      const lastRead = view
        ? next
        : lastOfRun(store, next, index.endOffsetOf(count - 1), Math.min(RUN_BYTES_MAX, writer.freeBytes))
      const bytes = view ?? readWalRun(store, next, lastRead, input)
      for (; next <= lastRead; next++) {
        writer.add(bytes, index.address(next) - address, index.length(next))
        total += index.length(next)
      }
    }
    copied?.(total - before)
  }
  const copy = Effect.gen(function* () {
    while (next < count && !isStale()) {
      const before = total
      const endStep = startStep()
      yield* attempt(addSome)
      const writes = next === count || !writer.hasSpace(index.length(next))
      yield* writes ? writer.writeGathered() : Effect.yieldNow
      // The WAL's syncs would wait behind one large sync at the end.
      if (writes && next < count && pace?.isGentle() && !isStale()) yield* writer.syncWritten()
      if (pace !== undefined) yield* pace.rest(endStep(total - before))
    }
  })
  return yield* Effect.gen(function* () {
    yield* turn?.withPermit(copy) ?? copy
    const endStep = startStep()
    if (!isStale()) yield* writer.sync()
    assert(next === count || isStale(), "a flush must write all its batches before it lists them")
    if (isStale() || !(yield* attempt(() => listFiles(store, writer, generation)))) return undefined
    if (pace !== undefined) yield* pace.rest(endStep(0))
    return { bytes: total, isDone: count === wanted }
  }).pipe(
    // The files of a log that has changed may have been deleted, so their errors mean nothing.
    Effect.catchIf(isStale, () => Effect.succeed(undefined)),
    Effect.ensuring(Effect.sync(() => discardWritten(store, writer.discard())))
  )
})

/** Offers the synced files to the log's owner. Returns false if it rejects one. */
const listFiles = (store: PartitionStore, writer: SegmentsWriter, generation: number): boolean => {
  const written: Array<SegmentBuilder> = []
  const isListed = writer.commit((file, part) => {
    written.push(part)
    return store.offer({ _tag: "ExtendFile", file, fromOffset: part.before.endOffset }, generation, part.file)
  })
  if (isListed) for (const { file } of written) file.saveIndexes()
  if (isListed && store.isUnread) for (const { file, before } of written) file.evict(before.size, file.size)
  return isListed
}

/**
 * Relocates a log's batches below `endAddress` to the head of the WAL, up to `YIELD_BYTES` of them. `moved` is called
 * with the size of each. Throws `StorageError`.
 */
export const relocateSome = (
  logId: number,
  log: WalLog,
  endAddress: number,
  moved: (bytes: number) => void
): "done" | "more" | "noSpace" => {
  const { buffers, journal } = log.context
  const { index } = log.manifest
  const buffer = buffers.lease(BUFFER_BYTES)
  try {
    let bytes = 0
    for (let i = nextBelow(index, 0, endAddress); i >= 0; i = nextBelow(index, i + 1, endAddress)) {
      if (bytes >= YIELD_BYTES) return "more"
      let batch = walBatch(log, i, buffer.bytes)
      // Copy the bytes out first, because reserving space may overwrite their old place in the commit ring.
      if (batch.length > buffer.bytes.length) batch = batch.slice()
      else if (batch.buffer !== buffer.bytes.buffer) {
        buffer.bytes.set(batch)
        batch = buffer.bytes.subarray(0, batch.length)
      }
      if (!journal.relocate(logId, batch)) return "noSpace"
      assert(index.address(i) >= endAddress, "a relocated batch must leave its segment")
      bytes += batch.length
      moved(batch.length)
    }
    return "done"
  } finally {
    buffer.release()
  }
}
