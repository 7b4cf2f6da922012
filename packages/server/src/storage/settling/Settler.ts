/**
 * Moves data out of the WAL: a sealed segment is rewritten into the segment files of its partitions, then recycled.
 *
 * For each partition that has batches in the segment: if the part of its log up to there is 64 KiB or more, it is appended
 * to its files; smaller leftovers are carried forward, as the same Batch frames at the head of the WAL, so that thousands of
 * quiet partitions do not make thousands of tiny files. Carried bytes are at most an eighth of a segment: beyond that the
 * largest go to files.
 *
 * Order, and why a crash anywhere is harmless: files are written beyond their confirmed end and synced; only then does the
 * index let go of the WAL; only when all partitions are done, a checkpoint covers the segment's other frames and the
 * registered dependents (metadata log, votes, …) have moved theirs, is the segment released. Until then recovery finds
 * everything in the WAL and cuts the files where the WAL begins.
 *
 * One fiber, segments in order, each as late as may be (`Lateness`). It yields after each megabyte; syncs run in the thread pool,
 * few at a time. A failed write or sync leaves the files as they were; the whole segment is rewritten
 * later from the WAL, a sync is never repeated on the same bytes.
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

/** A partition with less than this in the WAL is carried forward instead of settled. */
export const CARRIED_BYTES_MAX = 64 * 1024
/** Part of a segment that carried frames may fill. */
const CARRIED_SHARE = 1 / 8
/** Of a segment: so much of backlogs is copied before the segments, for which producers may wait, have their turn again. */
const BACKLOG_SHARE = 1 / 4
/** Each holds two pooled buffers and at most one thread of the pool. Few, for the log's own syncs wait behind theirs at the disk. */
const PARTITIONS_AT_ONCE = 2
/** While producers wait for the settler: between its steps lie whole turns of a busy loop, in which the disk would be idle. */
const PARTITIONS_WHEN_PRESSED = 6

export type SettleError = StorageError | DiskError | WalFailed

/** A sealed segment, as a dependent sees it. */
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
    /** The WAL has sealed a segment: called for each, in any order, from any callback. */
    readonly sealed: (sequence: number) => void
    /** Something else that lives in the WAL: `settle` completes when the segment is no longer needed for it. */
    readonly dependent: (name: string, settle: (segment: SettledSegment) => Effect.Effect<void, SettleError>) => void
    /** All partitions are open: begins with the segments that were sealed before. */
    readonly begin: () => void
    /**
     * Moves what is committed of one partition into files now, also out of the open segment and however little it is: up to
     * `endOffset`, or everything, and then the log goes on in a new segment. Completes when that was tried; needs `begin`.
     */
    readonly settleNow: (store: PartitionStore, endOffset?: number) => Effect.Effect<void>
    /** Completes when every segment that is sealed now is released. Needs `begin`. */
    readonly idle: Effect.Effect<void>
    /** Rids the WAL of what was dropped from the logs until now; happens by itself an hour after. Needs `begin`. */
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

/** What the settler is asked for, besides segments that are due. */
interface Work {
  readonly requests: Array<SettleRequest>
  /** Partitions whose large batches are written twice until what they have in the WAL is in files. */
  readonly backlogs: Set<PartitionStore>
  /** For all sealed segments. */
  readonly waiters: Array<Deferred.Deferred<void>>
}

const ERASER_FIBER: SupervisedOptions = {
  name: "eraser",
  part: "log",
  waits: { queue: "something to erase", time: "an hour to pass since something was deleted" },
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
    { name: "settler", part: "log", waits: { queue: "a sealed segment" }, restart: "always", onDown: wake },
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

/** Requests have their turn between segments: under a steady load there is always another one. */
const settleAll = Effect.fnUntraced(function* (
  parts: Parts,
  { requests, backlogs, waiters }: Work,
  lateness: Lateness
) {
  while (true) {
    // No segment is in hand: what is copied now makes no room for producers.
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

/** Nothing can be settled for now: nobody is to wait for it, and what is to be removed goes at once. */
const makeRoom = ({ wal, context, stores }: Parts, cause: string): void => {
  wal.settling(Number.POSITIVE_INFINITY, cause)
  for (const stream of context.keptLogs.keys()) {
    const copy = stores.find(stream)
    if (copy !== undefined) trimKeptLog(context, copy)
  }
  context.removals.hurry()
}

/** Nobody remembers what was dropped before the start. */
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
    const sentence = `Settling waits: ${problem} Records stay in the write-ahead log and are served from there.`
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
  // From now on nobody relies on a frame in it, nor takes a batch out of it.
  parts.context.settlingBelow = segment.startAddress + wal.segmentBytes
  // Truncations noted so far become durable here: only then may files be cut.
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

/** What the files of one partition refuse is known from the WAL for as long as they do. */
const settleAllCuts = Effect.fnUntraced(function* ({ wal, stores, unsettled }: Parts) {
  for (const store of [...stores.all()]) {
    if (!store.segments.hasCuts) continue
    yield* unsettled.watch(store, settleCuts(wal, store))
    if (!store.segments.hasCuts) continue
    while (!store.repeatCut()) {
      if (wal.full()) {
        const reason = "the write-ahead log has no room left to remember what was cut."
        return yield* new StorageError({ path: store.segments.directory, reason })
      }
      yield* wal.room
    }
    yield* wal.flushed
  }
})

/** Splits the partitions of a segment into those that go to files and those that are carried forward. */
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
    // A replica may know of more that is committed than its own disk has.
    const { logEndOffset, version } = store
    yield* parts.wal.flushed
    backlogs.delete(store)
    if (parts.unsettled.has(store)) continue
    const portion = () => (store.version === version ? committedPortion(store, logEndOffset) : undefined)
    // A shortage is told when its segment is due, and must not keep that from going first.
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

/** Writes, syncs and confirms; partitions that changed meanwhile are done again. Several partitions at a time: while one waits for its sync another one is written. */
const settlePortions = (parts: Parts, sequence: number, portions: ReadonlyArray<Portion>) =>
  Effect.forEach(
    portions,
    Effect.fnUntraced(function* ({ store }: Portion) {
      // Again when the log was cut or its start moved under the writer.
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

/** Repeats small leftovers at the head of the WAL. What finds no room there goes to files after all. */
const carryPortions = Effect.fnUntraced(function* (parts: Parts, sequence: number, portions: ReadonlyArray<Portion>) {
  const { wal, stats } = parts
  const moves: Array<{ store: PartitionStore; baseOffset: number; from: number; to: number }> = []
  const refused: Array<Portion> = []
  const input = parts.context.buffers.lease(BUFFER_BYTES)
  yield* Effect.gen(function* () {
    let sinceYield = 0
    for (const { store } of portions) {
      // Counted anew: the log may have changed since the plan, and again between two turns of this loop.
      for (let i = 0; i < store.index.size && !store.deleted; i++) {
        const from = store.index.address(i)
        if (!isIn(sequence, wal.segmentBytes, from)) {
          if (i >= store.index.risingFrom && from > sequence * wal.segmentBytes) break
          continue
        }
        let moved = yield* attempt(() => carry(wal, store, i, input.bytes))
        // Its files are no way out, so it waits for room; in a full log the next round tries again.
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
    // Cut, or settled to files, in the meantime: the copy at the head is then simply not used.
    if (i < 0 || store.index.address(i) !== from) continue
    store.index.moveTo(i, to)
    store.touch(to)
    stats.carriedBytes += store.index.length(i)
    stats.carriedBatches++
  }
  yield* settlePortions(parts, sequence, refused)
  // The segment must not go while anything lies in it alone.
  const left = refused.find(({ store }) => portionOf(store, sequence, wal.segmentBytes) !== undefined)
  if (left === undefined) return
  const reason = "the write-ahead log has no room left to keep what these files do not take."
  return yield* new StorageError({ path: left.store.segments.directory, reason })
})

const carry = (wal: Wal["Service"], store: PartitionStore, i: number, buffer: Uint8Array): number => {
  const length = store.index.length(i)
  // Reserving may turn the ring over the old place: get the bytes out first.
  const view = walBatch(store, i, buffer)
  const batch = view.buffer === buffer.buffer ? view : copyInto(buffer, view)
  const to = wal.carry(store.stream, length)
  if (to < 0) return -1
  wal.chunkAt(to).set(batch, wal.placeAt(to))
  // Registered at once: should the swap never come, its segment has one partition more to look at.
  store.touch(to)
  return to
}

const copyInto = (buffer: Uint8Array, view: Uint8Array): Uint8Array => {
  if (view.length > buffer.length) return view.slice()
  buffer.set(view)
  return buffer.subarray(0, view.length)
}

export const layer: Layer.Layer<Settler, never, Wal | PartitionStores> = Layer.effect(Settler, make)
