/**
 * The flusher moves data out of the WAL. It rewrites each sealed WAL segment into the segment files of its partitions,
 * and then releases it for recycling.
 *
 * Consider a partition with batches in the WAL segment. If its unflushed data up to that point is 64 KiB or more, the
 * data is appended to its files. Smaller amounts are relocated, which means that the same Batch records are written
 * again at the head of the WAL. Thousands of quiet partitions therefore do not create thousands of tiny files. At most
 * an eighth of a segment is relocated; beyond that, the largest portions go to files.
 *
 * A crash at any point is harmless because of this order:
 * 1. The files are written beyond their confirmed end, and synced.
 * 2. The batches are removed from the WAL index.
 * 3. Once all partitions are done, a checkpoint covers the segment's control records, and the registered dependents
 *    (metadata log, votes, …) move their records.
 * 4. The segment is released. Until then, recovery finds everything in the WAL, and truncates the files where the WAL's
 *    data starts.
 *
 * One fiber flushes the segments in order, each as late as possible (`Lateness`). It yields regularly while copying,
 * and its syncs run in the thread pool, a few at a time. A failed write or sync leaves the files unchanged, and the
 * whole segment is later rewritten from the WAL. A sync is never retried on the same bytes.
 */

import { Context, Deferred, Effect, Exit, Layer, Queue } from "effect"
import { type SupervisedOptions, supervise } from "../../actor/Supervisor.ts"
import type { DiskError } from "../../io/Disk.ts"
import { trimKeptLog } from "../log/DroppedLogs.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { walBatch } from "../log/PartitionStoreRead.ts"
import { rollHere } from "../log/PartitionStoreSegments.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { BUFFER_BYTES } from "../log/SegmentFileBuffers.ts"
import { StorageError } from "../log/SegmentsContext.ts"
import { Wal, WalFailed } from "../wal/Wal.ts"
import { eraseDropped, eraser } from "./Eraser.ts"
import { Lateness } from "./Lateness.ts"
import {
  committedPortion,
  isIn,
  type Portion,
  type PortionParts,
  portionOf,
  settlePortion,
  YIELD_BYTES
} from "./Portions.ts"
import { attempt, settleCuts, syncOwed } from "./SettlerSync.ts"
import { Unsettled } from "./Unsettled.ts"

/** A partition with less than this in the WAL is relocated instead of flushed. */
export const CARRIED_BYTES_MAX = 64 * 1024
/** The share of a segment that relocated records may fill. */
const CARRIED_SHARE = 1 / 8
/**
 * The amount of backlog, as a share of a segment, to copy before returning to sealed segments, for which producers may
 * be waiting.
 */
const BACKLOG_SHARE = 1 / 4
/**
 * The partitions flushed concurrently. Each holds two pooled buffers and at most one pool thread. The number is small
 * because the WAL's syncs queue behind theirs.
 */
const PARTITIONS_AT_ONCE = 2
/**
 * The concurrency while producers are waiting for the flusher. A busy event loop delays each step by a whole tick,
 * during which the disk would be idle.
 */
const PARTITIONS_WHEN_PRESSED = 6

export type SettleError = StorageError | DiskError | WalFailed

/** A sealed WAL segment, as passed to a dependent. */
export interface SettledSegment {
  readonly sequence: number
  readonly startAddress: number
  readonly endAddress: number
}

export interface SettlerStats {
  segments: number
  settledBytes: number
  carriedBytes: number
  carriedBatches: number
}

export class Settler extends Context.Service<
  Settler,
  {
    /** Reports that the WAL has sealed a segment. Call it for each segment, in any order and from any callback. */
    readonly sealed: (sequence: number) => void
    /** Registers another user of the WAL. `settle` must complete when that user no longer needs the segment. */
    readonly dependent: (name: string, settle: (segment: SettledSegment) => Effect.Effect<void, SettleError>) => void
    /** Starts flushing, beginning with the segments that are already sealed. Call it once all partitions are open. */
    readonly begin: () => void
    /**
     * Flushes one partition's committed data now, however small, including data in the open WAL segment. It flushes up
     * to `endOffset`; without one, it flushes everything and rolls the log. Completes after the attempt. Requires
     * `begin`.
     */
    readonly settleNow: (store: PartitionStore, endOffset?: number) => Effect.Effect<void>
    /** Completes when every segment that is sealed now has been released. Requires `begin`. */
    readonly idle: Effect.Effect<void>
    /**
     * Erases all records deleted so far from the WAL. This also happens automatically, an hour after a deletion.
     * Requires `begin`.
     */
    readonly erase: Effect.Effect<void, WalFailed>
    readonly stats: Readonly<SettlerStats>
  }
>()("chronik/Settler") {}

interface Parts extends PortionParts {
  readonly stores: PartitionStores["Service"]
  readonly stats: SettlerStats
  readonly unsettled: Unsettled
  readonly dependents: Map<string, (segment: SettledSegment) => Effect.Effect<void, SettleError>>
}

interface SettleRequest {
  readonly store: PartitionStore
  readonly endOffset: number | undefined
  readonly done: Deferred.Deferred<void>
}

/** The flusher's work other than segments that are due. */
interface Work {
  readonly requests: Array<SettleRequest>
  /** The partitions that cannot use direct writes until their data in the WAL has been flushed. */
  readonly backlogs: Set<PartitionStore>
  /** The callers that are waiting for all sealed segments to be flushed. */
  readonly waiters: Array<Deferred.Deferred<void>>
}

const ERASER_FIBER: SupervisedOptions = {
  name: "eraser",
  part: "log",
  waits: { queue: "deleted records to erase", time: "an hour to pass since the deletion" },
  restart: "always"
}

const make = Effect.gen(function* () {
  const wal = yield* Wal
  const stores = yield* PartitionStores
  const stats: SettlerStats = { segments: 0, settledBytes: 0, carriedBytes: 0, carriedBatches: 0 }
  const parts: Parts = {
    wal,
    stores,
    context: stores.context,
    stats,
    unsettled: new Unsettled(wal.segmentBytes),
    dependents: new Map(),
    bytes: 0,
    bytesDone: 0
  }
  const lateness = new Lateness(wal, stores.context.disk, stores.context.dataDirectory)
  const wakeUps = yield* Queue.sliding<void>(1)
  const work: Work = { requests: [], backlogs: new Set(), waiters: [] }
  let begun = false
  const round = settleAll(parts, work, lateness)
  const wake = () => void Queue.offerUnsafe(wakeUps, undefined)
  stores.context.onBacklog = (store) => {
    work.backlogs.add(store)
    wake()
  }
  const patientRound = waitingForRoom(round, (cause) => makeRoom(parts, cause), wake)
  yield* supervise(
    { name: "flusher", part: "log", waits: { queue: "a sealed segment" }, restart: "always", onDown: wake },
    Effect.gen(function* () {
      while (true) {
        yield* begun ? lateness.news(Queue.take(wakeUps)) : Queue.take(wakeUps)
        if (begun) yield* patientRound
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
  return Settler.of({
    sealed: wake,
    dependent: (name, settle) => void parts.dependents.set(name, settle),
    begin: () => {
      begun = true
      eraseFromStart(stores)
      wake()
    },
    idle,
    erase: Effect.suspend(() => eraseDropped(stores.context, idle)),
    settleNow: (store, endOffset) =>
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
const settleAll = Effect.fnUntraced(function* (
  parts: Parts,
  { requests, backlogs, waiters }: Work,
  lateness: Lateness
) {
  while (true) {
    // No segment is being flushed, so data copied now does not free space for producers.
    parts.bytes = 0
    for (let request = requests.shift(); request !== undefined; request = requests.shift()) {
      yield* settleRequested(parts, request)
    }
    yield* settleBacklogs(parts, backlogs)
    const segment = lateness.oldestDue(waiters.length > 0)
    if (segment === undefined) break
    yield* settleSegment(parts, segment)
    lateness.settled(segment.sequence)
  }
  for (const waiter of waiters.splice(0)) Deferred.doneUnsafe(waiter, Exit.void)
})

/**
 * Called when nothing can be flushed for now. Stops writers from waiting for the flusher, and deletes pending files
 * immediately.
 */
const makeRoom = ({ wal, context, stores }: Parts, cause: string): void => {
  wal.settling(Number.POSITIVE_INFINITY, cause)
  for (const stream of context.keptLogs.keys()) {
    const copy = stores.find(stream)
    if (copy !== undefined) trimKeptLog(context, copy)
  }
  context.removals.hurry()
}

/** Schedules an erase, because deletions from before startup are not remembered. */
const eraseFromStart = (stores: PartitionStores["Service"]): void => {
  for (const { stream } of stores.all()) stores.context.droppedStream ??= stream
}

const TRY_AGAIN_AFTER = "1 second"

const waitingForRoom = (
  round: Effect.Effect<void, SettleError>,
  freeRoom: (cause: string) => void,
  tryAgain: () => void
): Effect.Effect<void, SettleError> => {
  let told = ""
  const done = Effect.tap(round, () =>
    Effect.sync(() => {
      told = ""
    })
  )
  const wait = (problem: string): Effect.Effect<void> => {
    const news = problem !== told
    told = problem
    freeRoom(problem)
    const sentence = `Flushing to segment files is paused: ${problem} Records stay in the write-ahead log and are served from there.`
    return (news ? Effect.logWarning(sentence) : Effect.void).pipe(
      Effect.andThen(Effect.sleep(TRY_AGAIN_AFTER)),
      Effect.andThen(Effect.sync(tryAgain))
    )
  }
  return Effect.catch(done, (error) => (error instanceof WalFailed ? Effect.fail(error) : wait(error.message)))
}

const settleSegment = Effect.fnUntraced(function* (
  parts: Parts,
  segment: { readonly sequence: number; readonly startAddress: number; readonly endAddress: number }
) {
  const { wal, stores, stats } = parts
  // From now on, direct writes must not rely on a record in this segment or copy a batch out of it.
  parts.context.settlingBelow = segment.startAddress + wal.segmentBytes
  // Make the truncation records written so far durable. Only then may files be truncated.
  yield* wal.flushed
  const { files, carried } = plan(parts, segment.sequence)
  parts.bytes = files.reduce((sum, { bytes }) => sum + bytes, 0)
  parts.bytesDone = 0
  wal.settling(0)
  yield* settlePortions(parts, segment.sequence, files)
  const unsettled = files.filter(({ store }) => parts.unsettled.has(store))
  yield* carryPortions(parts, segment.sequence, [...carried, ...unsettled])
  yield* settleAllCuts(parts)
  for (const store of [...stores.touchedIn(segment.sequence)]) {
    if (store.owesSnapshot && !store.deleted) yield* parts.unsettled.watch(store, syncOwed(store))
  }
  yield* stores.coverBelow(segment.startAddress + wal.segmentBytes)
  for (const settle of parts.dependents.values()) yield* settle(segment)
  stores.forgetSegment(segment.sequence)
  stats.segments++
  wal.release(segment.sequence)
})

/**
 * Applies all pending truncations. While a partition's files cannot be truncated, its truncation record is kept in the
 * WAL.
 */
const settleAllCuts = Effect.fnUntraced(function* ({ wal, stores, unsettled }: Parts) {
  for (const store of [...stores.all()]) {
    if (!store.segments.hasCuts) continue
    yield* unsettled.watch(store, settleCuts(wal, store))
    if (!store.segments.hasCuts) continue
    while (!store.repeatCut()) {
      if (wal.full()) {
        const reason = "the write-ahead log has no space left to keep the truncation record."
        return yield* new StorageError({ path: store.segments.directory, reason })
      }
      yield* wal.room
    }
    yield* wal.flushed
  }
})

/** Splits the partitions of a segment into those that are flushed to files and those that are relocated. */
const plan = (parts: Parts, sequence: number): { files: Array<Portion>; carried: Array<Portion> } => {
  const { wal, stores } = parts
  const portions: Array<Portion> = []
  for (const store of stores.touchedIn(sequence)) {
    const portion = portionOf(store, sequence, wal.segmentBytes)
    if (portion !== undefined) portions.push(portion)
  }
  portions.sort((a, b) => a.ownBytes - b.ownBytes)
  let room = wal.segmentBytes * CARRIED_SHARE
  const files: Array<Portion> = []
  const carried: Array<Portion> = []
  for (const portion of portions) {
    if (portion.bytes < CARRIED_BYTES_MAX && portion.ownBytes <= room) {
      room -= portion.ownBytes
      carried.push(portion)
    } else files.push(portion)
  }
  return { files, carried }
}

const settleRequested = (parts: Parts, { store, endOffset, done }: SettleRequest) =>
  parts.unsettled
    .watch(store, settleCommitted(parts, store, endOffset))
    .pipe(Effect.ensuring(Effect.sync(() => Deferred.doneUnsafe(done, Exit.void))))

const settleBacklogs = Effect.fnUntraced(function* (parts: Parts, backlogs: Set<PartitionStore>) {
  const enough = parts.stats.settledBytes + parts.wal.segmentBytes * BACKLOG_SHARE
  for (const store of [...backlogs]) {
    if (parts.stats.settledBytes >= enough) return
    // A replica may know of commits that are not yet durable on its own disk.
    const { logEndOffset, version } = store
    yield* parts.wal.flushed
    backlogs.delete(store)
    if (parts.unsettled.has(store)) continue
    const portion = () => (store.version === version ? committedPortion(store, logEndOffset) : undefined)
    // A resource shortage is reported when the segment is due. It must not keep that segment from being flushed first.
    yield* Effect.catch(parts.unsettled.watch(store, settlePortion(parts, store, portion)), (error) =>
      error instanceof WalFailed ? Effect.fail(error) : Effect.logDebug(error.message)
    )
  }
})

const settleCommitted = Effect.fnUntraced(function* (parts: Parts, store: PartitionStore, endOffset?: number) {
  yield* parts.wal.flushed
  const portion = () => committedPortion(store, endOffset ?? Number.POSITIVE_INFINITY)
  while (!(yield* settlePortion(parts, store, portion))) yield* Effect.yieldNow
  if (endOffset === undefined) rollHere(store)
})

/**
 * Writes, syncs and confirms the portions, and retries partitions that changed meanwhile. Several partitions run
 * concurrently, so that one is written while another waits for its sync.
 */
const settlePortions = (parts: Parts, sequence: number, portions: ReadonlyArray<Portion>) =>
  Effect.forEach(
    portions,
    Effect.fnUntraced(function* ({ store }: Portion) {
      // Retry if the log was truncated or its start moved during the write.
      const { segmentBytes } = parts.wal
      const portion = () => portionOf(store, sequence, segmentBytes)
      const settle = Effect.gen(function* () {
        while (!(yield* settlePortion(parts, store, portion))) yield* Effect.yieldNow
        parts.unsettled.settled(store)
      })
      yield* parts.unsettled.watch(store, settle)
    }),
    { concurrency: parts.wal.isPressed() ? PARTITIONS_WHEN_PRESSED : PARTITIONS_AT_ONCE, discard: true }
  )

/**
 * Relocates small portions to the head of the WAL. Portions for which there is no space are flushed to files instead.
 */
const carryPortions = Effect.fnUntraced(function* (parts: Parts, sequence: number, portions: ReadonlyArray<Portion>) {
  const { wal, stats } = parts
  const moves: Array<{ store: PartitionStore; baseOffset: number; from: number; to: number }> = []
  const refused: Array<Portion> = []
  const input = parts.context.buffers.lease(BUFFER_BYTES)
  yield* Effect.gen(function* () {
    let sinceYield = 0
    for (const { store } of portions) {
      // Use the current index, because the log may have changed since the plan, or while this loop yielded.
      for (let i = 0; i < store.index.size && !store.deleted; i++) {
        const from = store.index.address(i)
        if (!isIn(sequence, wal.segmentBytes, from)) {
          if (i >= store.index.risingFrom && from > sequence * wal.segmentBytes) break
          continue
        }
        let moved = yield* attempt(() => carry(wal, store, i, input.bytes))
        // This partition's files cannot be written, so wait for WAL space. If the WAL is full, the next round retries.
        while (moved < 0 && parts.unsettled.has(store) && !wal.full()) {
          yield* wal.room
          moved = yield* attempt(() => carry(wal, store, i, input.bytes))
        }
        if (moved < 0) {
          const portion = portionOf(store, sequence, wal.segmentBytes)
          if (portion !== undefined) refused.push(portion)
          break
        }
        moves.push({ store, baseOffset: store.index.baseOffset(i), from, to: moved })
        sinceYield += store.index.length(i)
      }
      if (sinceYield < YIELD_BYTES) continue
      sinceYield = 0
      yield* Effect.yieldNow
    }
  }).pipe(Effect.ensuring(Effect.sync(() => input.release())))
  if (moves.length > 0) yield* wal.flushed
  for (const { store, baseOffset, from, to } of moves) {
    const i = store.index.exactly(baseOffset)
    // The batch was truncated or flushed meanwhile, so its new copy is simply not used.
    if (i < 0 || store.index.address(i) !== from) continue
    store.index.moveTo(i, to)
    store.touch(to)
    stats.carriedBytes += store.index.length(i)
    stats.carriedBatches++
  }
  yield* settlePortions(parts, sequence, refused)
  // The segment must not be released while it holds the only copy of any batch.
  const left = refused.find(({ store }) => portionOf(store, sequence, wal.segmentBytes) !== undefined)
  if (left === undefined) return
  const reason = "these files cannot be written, and the write-ahead log has no space left to keep their records."
  return yield* new StorageError({ path: left.store.segments.directory, reason })
})

const carry = (wal: Wal["Service"], store: PartitionStore, i: number, buffer: Uint8Array): number => {
  const length = store.index.length(i)
  // Copy the bytes out first, because reserving space may overwrite their old place in the ring.
  const view = walBatch(store, i, buffer)
  const batch = view.buffer === buffer.buffer ? view : copyInto(buffer, view)
  const to = wal.carry(store.stream, length)
  if (to < 0) return -1
  wal.chunkAt(to).set(batch, wal.placeAt(to))
  // Register the copy immediately. If it is never used, its segment only has one more partition to check.
  store.touch(to)
  return to
}

const copyInto = (buffer: Uint8Array, view: Uint8Array): Uint8Array => {
  if (view.length > buffer.length) return view.slice()
  buffer.set(view)
  return buffer.subarray(0, view.length)
}

export const layer: Layer.Layer<Settler, never, Wal | PartitionStores> = Layer.effect(Settler, make)
