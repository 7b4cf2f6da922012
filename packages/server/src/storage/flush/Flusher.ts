/**
 * The flusher moves data out of the WAL. It rewrites each sealed WAL segment into the segment files of its partitions,
 * and then releases the WAL segment for recycling.
 *
 * A partition's *portion* is its unflushed data up to the end of that WAL segment. A portion of 64 KiB or more is
 * appended to the partition's files. A smaller portion is *relocated*: its Batch records are written again at the head
 * of the WAL. Thousands of quiet partitions therefore do not create thousands of tiny files. At most an eighth of a
 * segment is relocated; beyond that, the largest portions go to files.
 *
 * A crash at any point is safe because of this order:
 * 1. The files are written beyond their confirmed end, and synced.
 * 2. The batches are removed from the WAL index.
 * 3. Once all partitions are done, a checkpoint covers the segment's control records, and the WAL's other users
 *    (dependents, such as the metadata log) move their records out of the segment.
 * 4. The segment is released. Until then, recovery finds everything in the WAL, and truncates the files where the WAL's
 *    data starts.
 *
 * One fiber flushes the segments in order, each as late as possible (`FlushPolicy`). It yields regularly while copying,
 * and its syncs run in the thread pool, a few at a time. A failed write or sync leaves the files unchanged, and the
 * whole segment is later rewritten from the WAL. A sync is never retried on the same bytes.
 */

import { Context, Deferred, Effect, Exit, Layer, Queue } from "effect"
import { type SupervisedOptions, supervise, withBackoff } from "../../actor/Supervisor.ts"
import type { DiskError } from "../../io/Disk.ts"
import { trimKeptLog } from "../log/DroppedLogs.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { walBatch } from "../log/PartitionStoreRead.ts"
import { rollSegment } from "../log/PartitionStoreSegments.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { BUFFER_BYTES } from "../log/SegmentFileBuffers.ts"
import { StorageError } from "../log/SegmentsContext.ts"
import { Wal, WalFailed } from "../wal/Wal.ts"
import { eraseDropped, eraser } from "./Eraser.ts"
import { attempt, flushTruncations, syncPendingState } from "./FlusherSync.ts"
import { FlushPolicy } from "./FlushPolicy.ts"
import {
  committedPortion,
  flushPortion,
  isInSegment,
  type Portion,
  type PortionParts,
  portionOf,
  YIELD_BYTES
} from "./Portions.ts"
import { Unflushed } from "./Unflushed.ts"

/** A partition with less than this in the WAL is relocated instead of flushed. */
export const RELOCATED_BYTES_MAX = 64 * 1024
/** The share of a segment that relocated records may fill. */
const RELOCATED_SHARE = 1 / 8
/**
 * How much backlog (see `backlogs`) to copy at a time, as a share of a WAL segment. The flusher then returns to
 * sealed segments, for which producers may be waiting.
 */
const BACKLOG_SHARE = 1 / 4
/**
 * The number of partitions flushed concurrently. Each holds two pooled buffers and at most one pool thread. The number
 * is small because the WAL's syncs queue behind the partitions' syncs.
 */
const PARTITIONS_AT_ONCE = 2
/**
 * The concurrency while producers are waiting for the flusher. It is higher because a busy event loop delays each step
 * by a whole tick, during which the disk would be idle.
 */
const PARTITIONS_UNDER_PRESSURE = 6

export type FlushError = StorageError | DiskError | WalFailed

/** A sealed WAL segment, as passed to a dependent. */
export interface SealedSegment {
  readonly sequence: number
  readonly startAddress: number
  readonly endAddress: number
}

export interface FlusherStats {
  segments: number
  flushedBytes: number
  relocatedBytes: number
  relocatedBatches: number
}

export class Flusher extends Context.Service<
  Flusher,
  {
    /** Reports that the WAL has sealed a segment. Call it for each segment, in any order and from any callback. */
    readonly sealed: (sequence: number) => void
    /** Registers another user of the WAL. `flush` must complete when that user no longer needs the segment. */
    readonly dependent: (name: string, flush: (segment: SealedSegment) => Effect.Effect<void, FlushError>) => void
    /** Starts flushing, beginning with the segments that are already sealed. Call it once all partitions are open. */
    readonly start: () => void
    /**
     * Flushes one partition's committed data now, however small, including data in the open WAL segment. It flushes up
     * to `endOffset`; without one, it flushes everything and rolls the log. Completes after the attempt. Requires
     * `start`.
     */
    readonly flushNow: (store: PartitionStore, endOffset?: number) => Effect.Effect<void>
    /** Completes when every segment that is sealed now has been released. Requires `start`. */
    readonly idle: Effect.Effect<void>
    /**
     * Erases all records deleted so far from the WAL. This also happens automatically, an hour after a deletion.
     * Requires `start`.
     */
    readonly erase: Effect.Effect<void, WalFailed>
    readonly stats: Readonly<FlusherStats>
  }
>()("chronik/Flusher") {}

interface Parts extends PortionParts {
  readonly stores: PartitionStores["Service"]
  readonly stats: FlusherStats
  readonly unflushed: Unflushed
  readonly dependents: Map<string, (segment: SealedSegment) => Effect.Effect<void, FlushError>>
}

interface FlushRequest {
  readonly store: PartitionStore
  readonly endOffset: number | undefined
  readonly done: Deferred.Deferred<void>
}

/** The flusher's work other than segments that are due. */
interface Work {
  readonly requests: Array<FlushRequest>
  /**
   * The partitions whose backlog (their data in the WAL) must be flushed before they can write large batches directly
   * to segment files.
   */
  readonly backlogs: Set<PartitionStore>
  /** The callers that are waiting for all sealed segments to be flushed. */
  readonly waiters: Array<Deferred.Deferred<void>>
}

const ERASER_FIBER: SupervisedOptions = {
  name: "eraser",
  part: "log",
  waits: { queue: "deleted records to erase", time: "an hour to pass since the deletion" },
  restart: withBackoff
}

const make = Effect.gen(function* () {
  const wal = yield* Wal
  const stores = yield* PartitionStores
  const stats: FlusherStats = { segments: 0, flushedBytes: 0, relocatedBytes: 0, relocatedBatches: 0 }
  const parts: Parts = {
    wal,
    stores,
    context: stores.context,
    stats,
    unflushed: new Unflushed(wal.segmentBytes),
    dependents: new Map(),
    bytes: 0,
    bytesDone: 0
  }
  const policy = new FlushPolicy(wal, stores.context.disk, stores.context.dataDirectory)
  const wakeUps = yield* Queue.sliding<void>(1)
  const work: Work = { requests: [], backlogs: new Set(), waiters: [] }
  let isStarted = false
  const round = flushAll(parts, work, policy)
  const wake = () => void Queue.offerUnsafe(wakeUps, undefined)
  stores.context.onBacklog = (store) => {
    work.backlogs.add(store)
    wake()
  }
  const retryingRound = retryOnShortage(round, (cause) => freeDiskSpace(parts, cause), wake)
  yield* supervise(
    { name: "flusher", part: "log", waits: { queue: "a sealed segment" }, restart: withBackoff, onDown: wake },
    Effect.gen(function* () {
      while (true) {
        yield* isStarted ? policy.awaitWork(Queue.take(wakeUps)) : Queue.take(wakeUps)
        if (isStarted) yield* retryingRound
      }
    })
  )
  const idle = Effect.suspend(() => {
    const waiter = Deferred.makeUnsafe<void>()
    work.waiters.push(waiter)
    Queue.offerUnsafe(wakeUps, undefined)
    return Deferred.await(waiter)
  })
  yield* supervise(ERASER_FIBER, eraser(stores.context, idle))
  return Flusher.of({
    sealed: wake,
    dependent: (name, flush) => void parts.dependents.set(name, flush),
    start: () => {
      isStarted = true
      scheduleStartupErase(stores)
      wake()
    },
    idle,
    erase: Effect.suspend(() => eraseDropped(stores.context, idle)),
    flushNow: (store, endOffset) =>
      Effect.suspend(() => {
        const done = Deferred.makeUnsafe<void>()
        work.requests.push({ store, endOffset, done })
        Queue.offerUnsafe(wakeUps, undefined)
        return Deferred.await(done)
      }),
    stats
  })
})

/**
 * Flushes until nothing is due. Requests are served between segments, because under a steady load there is always
 * another segment.
 */
const flushAll = Effect.fnUntraced(function* (
  parts: Parts,
  { requests, backlogs, waiters }: Work,
  policy: FlushPolicy
) {
  while (true) {
    // Report no flush progress for this work: no segment is being flushed, so data copied now does not free space for
    // producers.
    parts.bytes = 0
    for (let request = requests.shift(); request !== undefined; request = requests.shift()) {
      yield* flushRequested(parts, request)
    }
    yield* flushBacklogs(parts, backlogs)
    const segment = policy.oldestDue(waiters.length > 0)
    if (segment === undefined) break
    yield* flushSegment(parts, segment)
    policy.markFlushed(segment.sequence)
  }
  for (const waiter of waiters.splice(0)) Deferred.doneUnsafe(waiter, Exit.void)
})

/**
 * Called when nothing can be flushed for now. Stops writers from waiting for the flusher, and deletes pending files
 * immediately.
 */
const freeDiskSpace = ({ wal, context, stores }: Parts, cause: string): void => {
  wal.reportFlushProgress(Number.POSITIVE_INFINITY, cause)
  for (const logId of context.keptLogs.keys()) {
    const copy = stores.find(logId)
    if (copy !== undefined) trimKeptLog(context, copy)
  }
  context.removals.hurry()
}

/** Schedules an erase, because deletions from before startup are not remembered. */
const scheduleStartupErase = (stores: PartitionStores["Service"]): void => {
  for (const { logId } of stores.all()) stores.context.droppedLogId ??= logId
}

const RETRY_DELAY = "1 second"

const retryOnShortage = (
  round: Effect.Effect<void, FlushError>,
  freeSpace: (cause: string) => void,
  tryAgain: () => void
): Effect.Effect<void, FlushError> => {
  let lastWarning = ""
  const done = Effect.tap(round, () =>
    Effect.sync(() => {
      lastWarning = ""
    })
  )
  const wait = (problem: string): Effect.Effect<void> => {
    const isNew = problem !== lastWarning
    lastWarning = problem
    freeSpace(problem)
    const message = `Flushing to segment files is paused: ${problem} Records stay in the write-ahead log and are served from there.`
    return (isNew ? Effect.logWarning(message) : Effect.void).pipe(
      Effect.andThen(Effect.sleep(RETRY_DELAY)),
      Effect.andThen(Effect.sync(tryAgain))
    )
  }
  return Effect.catch(done, (error) => (error instanceof WalFailed ? Effect.fail(error) : wait(error.message)))
}

const flushSegment = Effect.fnUntraced(function* (
  parts: Parts,
  segment: { readonly sequence: number; readonly startAddress: number; readonly endAddress: number }
) {
  const { wal, stores, stats } = parts
  // From now on, direct writes must not rely on a record in this segment or copy a batch out of it.
  parts.context.flushingBelow = segment.startAddress + wal.segmentBytes
  // Make the truncation records written so far durable. Only then may files be truncated.
  yield* wal.awaitDurable
  const { files, relocated } = planSegmentFlush(parts, segment.sequence)
  parts.bytes = files.reduce((sum, { bytes }) => sum + bytes, 0)
  parts.bytesDone = 0
  wal.reportFlushProgress(0)
  yield* flushPortions(parts, segment.sequence, files)
  const unflushed = files.filter(({ store }) => parts.unflushed.has(store))
  yield* relocatePortions(parts, segment.sequence, [...relocated, ...unflushed])
  yield* flushAllTruncations(parts)
  for (const store of [...stores.touchedIn(segment.sequence)]) {
    if (store.needsSnapshot && !store.deleted) yield* parts.unflushed.isolateFailure(store, syncPendingState(store))
  }
  yield* stores.coverBelow(segment.startAddress + wal.segmentBytes)
  for (const flush of parts.dependents.values()) yield* flush(segment)
  stores.forgetSegment(segment.sequence)
  stats.segments++
  wal.release(segment.sequence)
})

/**
 * Applies all pending truncations. While a partition's files cannot be truncated, its truncation record is kept in the
 * WAL.
 */
const flushAllTruncations = Effect.fnUntraced(function* ({ wal, stores, unflushed }: Parts) {
  for (const store of [...stores.all()]) {
    if (!store.segments.hasTruncations) continue
    yield* unflushed.isolateFailure(store, flushTruncations(wal, store))
    if (!store.segments.hasTruncations) continue
    while (!store.repeatTruncation()) {
      if (wal.full()) {
        const reason = "the write-ahead log has no space left to keep the truncation record."
        return yield* new StorageError({ path: store.segments.directory, reason })
      }
      yield* wal.awaitSpace
    }
    yield* wal.awaitDurable
  }
})

/** Splits the partitions of a segment into those that are flushed to files and those that are relocated. */
const planSegmentFlush = (parts: Parts, sequence: number): { files: Array<Portion>; relocated: Array<Portion> } => {
  const { wal, stores } = parts
  const portions: Array<Portion> = []
  for (const store of stores.touchedIn(sequence)) {
    const portion = portionOf(store, sequence, wal.segmentBytes)
    if (portion !== undefined) portions.push(portion)
  }
  portions.sort((a, b) => a.ownBytes - b.ownBytes)
  let space = wal.segmentBytes * RELOCATED_SHARE
  const files: Array<Portion> = []
  const relocated: Array<Portion> = []
  for (const portion of portions) {
    if (portion.bytes < RELOCATED_BYTES_MAX && portion.ownBytes <= space) {
      space -= portion.ownBytes
      relocated.push(portion)
    } else files.push(portion)
  }
  return { files, relocated }
}

const flushRequested = (parts: Parts, { store, endOffset, done }: FlushRequest) =>
  parts.unflushed
    .isolateFailure(store, flushCommitted(parts, store, endOffset))
    .pipe(Effect.ensuring(Effect.sync(() => Deferred.doneUnsafe(done, Exit.void))))

const flushBacklogs = Effect.fnUntraced(function* (parts: Parts, backlogs: Set<PartitionStore>) {
  const flushedBytesLimit = parts.stats.flushedBytes + parts.wal.segmentBytes * BACKLOG_SHARE
  for (const store of [...backlogs]) {
    if (parts.stats.flushedBytes >= flushedBytesLimit) return
    // Wait for the disk first, because a replica may know of commits that are not yet durable on its own disk.
    const { logEndOffset, version } = store
    yield* parts.wal.awaitDurable
    backlogs.delete(store)
    if (parts.unflushed.has(store)) continue
    const portion = () => (store.version === version ? committedPortion(store, logEndOffset) : undefined)
    // Only log a resource shortage here, so that it cannot keep a due segment from being flushed. It is reported when
    // that flush fails.
    yield* Effect.catch(parts.unflushed.isolateFailure(store, flushPortion(parts, store, portion)), (error) =>
      error instanceof WalFailed ? Effect.fail(error) : Effect.logDebug(error.message)
    )
  }
})

const flushCommitted = Effect.fnUntraced(function* (parts: Parts, store: PartitionStore, endOffset?: number) {
  yield* parts.wal.awaitDurable
  const portion = () => committedPortion(store, endOffset ?? Number.POSITIVE_INFINITY)
  while (!(yield* flushPortion(parts, store, portion))) yield* Effect.yieldNow
  if (endOffset === undefined) rollSegment(store)
})

/**
 * Writes, syncs and confirms the portions, and retries partitions that changed meanwhile. Several partitions run
 * concurrently, so that one is written while another waits for its sync.
 */
const flushPortions = (parts: Parts, sequence: number, portions: ReadonlyArray<Portion>) =>
  Effect.forEach(
    portions,
    Effect.fnUntraced(function* ({ store }: Portion) {
      // Retry if the log was truncated or its start moved during the write.
      const { segmentBytes } = parts.wal
      const portion = () => portionOf(store, sequence, segmentBytes)
      const flush = Effect.gen(function* () {
        while (!(yield* flushPortion(parts, store, portion))) yield* Effect.yieldNow
        parts.unflushed.markFlushed(store)
      })
      yield* parts.unflushed.isolateFailure(store, flush)
    }),
    { concurrency: parts.wal.isUnderPressure() ? PARTITIONS_UNDER_PRESSURE : PARTITIONS_AT_ONCE, discard: true }
  )

/**
 * Relocates small portions to the head of the WAL. Portions for which there is no space are flushed to files instead.
 */
const relocatePortions = Effect.fnUntraced(function* (
  parts: Parts,
  sequence: number,
  portions: ReadonlyArray<Portion>
) {
  const { wal, stats } = parts
  const moves: Array<{ store: PartitionStore; baseOffset: number; from: number; to: number }> = []
  const rejected: Array<Portion> = []
  const input = parts.context.buffers.lease(BUFFER_BYTES)
  yield* Effect.gen(function* () {
    let sinceYield = 0
    for (const { store } of portions) {
      // Use the current index, because the log may have changed since the plan, or while this loop yielded.
      for (let i = 0; i < store.index.size && !store.deleted; i++) {
        const from = store.index.address(i)
        if (!isInSegment(sequence, wal.segmentBytes, from)) {
          if (i >= store.index.risingFrom && from > sequence * wal.segmentBytes) break
          continue
        }
        let newAddress = yield* attempt(() => relocate(wal, store, i, input.bytes))
        // This partition's files cannot be written, so wait for WAL space. If the WAL is full, the next round retries.
        while (newAddress < 0 && parts.unflushed.has(store) && !wal.full()) {
          yield* wal.awaitSpace
          newAddress = yield* attempt(() => relocate(wal, store, i, input.bytes))
        }
        if (newAddress < 0) {
          const portion = portionOf(store, sequence, wal.segmentBytes)
          if (portion !== undefined) rejected.push(portion)
          break
        }
        moves.push({ store, baseOffset: store.index.baseOffset(i), from, to: newAddress })
        sinceYield += store.index.length(i)
      }
      if (sinceYield < YIELD_BYTES) continue
      sinceYield = 0
      yield* Effect.yieldNow
    }
  }).pipe(Effect.ensuring(Effect.sync(() => input.release())))
  if (moves.length > 0) yield* wal.awaitDurable
  for (const { store, baseOffset, from, to } of moves) {
    const i = store.index.indexOfExact(baseOffset)
    // The batch was truncated or flushed meanwhile, so its new copy is simply not used.
    if (i < 0 || store.index.address(i) !== from) continue
    store.index.moveTo(i, to)
    store.touch(to)
    stats.relocatedBytes += store.index.length(i)
    stats.relocatedBatches++
  }
  yield* flushPortions(parts, sequence, rejected)
  // The segment must not be released while it holds the only copy of any batch.
  const left = rejected.find(({ store }) => portionOf(store, sequence, wal.segmentBytes) !== undefined)
  if (left === undefined) return
  const reason = "these files cannot be written, and the write-ahead log has no space left to keep their records."
  return yield* new StorageError({ path: left.store.segments.directory, reason })
})

const relocate = (wal: Wal["Service"], store: PartitionStore, i: number, buffer: Uint8Array): number => {
  const length = store.index.length(i)
  // Copy the bytes out first, because reserving space may overwrite their old place in the commit ring (the WAL's
  // memory buffer).
  const view = walBatch(store, i, buffer)
  const batch = view.buffer === buffer.buffer ? view : copyInto(buffer, view)
  const to = wal.relocate(store.logId, length)
  if (to < 0) return -1
  wal.chunkAt(to).set(batch, wal.positionAt(to))
  // Register the copy immediately. If it is never used, its segment only has one more partition to check.
  store.touch(to)
  return to
}

const copyInto = (buffer: Uint8Array, view: Uint8Array): Uint8Array => {
  if (view.length > buffer.length) return view.slice()
  buffer.set(view)
  return buffer.subarray(0, view.length)
}

export const layer: Layer.Layer<Flusher, never, Wal | PartitionStores> = Layer.effect(Flusher, make)
