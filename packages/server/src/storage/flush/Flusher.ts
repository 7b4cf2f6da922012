/**
 * The flusher moves data out of the WAL. It rewrites each sealed WAL segment into the segment files of its partitions,
 * and then releases the WAL segment for recycling.
 *
 * A partition's *portion* is its unflushed data up to the end of that WAL segment. A portion of 64 KiB or more is
 * appended to the partition's files. A smaller portion is *relocated*: its batches are written again at the head
 * of the WAL. Thousands of quiet partitions therefore do not create thousands of tiny files. At most an eighth of a
 * segment is relocated; beyond that, the largest portions go to files. While the flusher is behind, another half of a
 * segment is relocated for the logs that would create many small files, so that those do not stop the writes to others.
 *
 * A segment is released only when the manifest lists no batch in it, the edits that say so are proven, a checkpoint is
 * past it, and the WAL's other users (dependents, such as the metadata log) have moved their records out of it.
 *
 * One fiber flushes the segments in order, when `FlushPolicy` says so and as fast as `WorkBudget` allows. It yields
 * regularly while copying, and its syncs run in the thread pool, a few at a time. A failed write or sync leaves the log unchanged.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import type { SegmentRolls } from "@chronik-effect/core/log/SegmentRolls.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Clock, Context, Deferred, Effect, Exit, Layer, Queue, Semaphore } from "effect"
import { type SupervisedOptions, supervise, withBackoff } from "../../actor/Supervisor.ts"
import type { DiskError } from "../../io/disk/Disk.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { deriveConditions } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import { withPartitionSpan } from "../log/PartitionSpan.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import type { StoreContext } from "../log/StoreContext.ts"
import { attempt, StorageError } from "../segment/StorageError.ts"
import { BackgroundPace, startStep } from "../wal/BackgroundPace.ts"
import { Wal, WalFailed } from "../wal/Wal.ts"
import { SLICE_BYTES } from "../wal/WalFile.ts"
import { eraseDeleted, eraser } from "./Eraser.ts"
import { FlushPolicy, RELOCATED_BYTES_MAX } from "./FlushPolicy.ts"
import { FlushWatch } from "./FlushWatch.ts"
import { type FlushOptions, flushBelow, type Portion, portionOf, relocateSome, YIELD_BYTES } from "./Portions.ts"
import { Unflushed } from "./Unflushed.ts"

/** The share of a segment that relocated records may fill. */
const RELOCATED_SHARE = 1 / 8
/** The share of a segment for the records that `FlushPolicy` puts off. The rest of the segment is still freed. */
const PUT_OFF_SHARE = 1 / 2
/** Those records go to files after all if the WAL has no space for them within this time. Only the flusher can free more. */
const PUT_OFF_WAIT = "10 seconds"
/**
 * How much backlog (`PendingWork.backlogs`) to copy at a time, as a share of a WAL segment. The flusher then returns to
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
     * to `endOffset`; without one, it flushes everything and rolls the log. Completes after the attempt, which ends
     * early if the policy puts the rest off. Requires `start`.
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

interface FlusherParts {
  readonly wal: Wal["Service"]
  readonly context: StoreContext
  readonly stores: PartitionStores["Service"]
  readonly stats: FlusherStats
  readonly policy: FlushPolicy
  readonly unflushed: Unflushed
  readonly watch: FlushWatch
  readonly dependents: Map<string, (segment: SealedSegment) => Effect.Effect<void, FlushError>>
  readonly requests: Array<FlushRequest>
  /** The callers that are waiting for all sealed segments to be flushed. */
  readonly waiters: Array<Deferred.Deferred<void>>
  /** Why the last round has failed, until a segment is flushed or none is waiting. */
  readonly pause: { reason: ReasonOf<StorageReason, "flush-paused"> | undefined }
}

/** The parts of one round of work. */
interface Parts extends FlusherParts {
  readonly pace: BackgroundPace
}

interface FlushRequest {
  readonly store: PartitionStore
  readonly endOffset: number | undefined
  readonly done: Deferred.Deferred<void>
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
  const { context } = stores
  const clock = yield* Clock.Clock
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const warn = (message: string): void => void run(Effect.logWarning(message))
  const parts: FlusherParts = {
    wal,
    stores,
    context,
    stats: { segments: 0, flushedBytes: 0, relocatedBytes: 0, relocatedBatches: 0 },
    policy: new FlushPolicy(wal, context.disk, context.dataDirectory),
    unflushed: new Unflushed(wal.segmentBytes),
    watch: new FlushWatch(() => monotonicMsOf(clock), wal.producersWait, warn),
    dependents: new Map(),
    requests: [],
    waiters: [],
    pause: { reason: undefined }
  }
  yield* deriveConditions(() => (parts.pause.reason === undefined ? parts.watch.conditions() : [parts.pause.reason]))
  let isStarted = false
  const woken = Queue.take(context.pending.flusherWakeUps)
  const wake = () => void Queue.offerUnsafe(context.pending.flusherWakeUps, undefined)
  const round = Effect.catch(flushAll(parts), (error) =>
    error instanceof WalFailed ? Effect.fail(error) : Effect.andThen(pauseAfter(parts, error), Effect.sync(wake))
  )
  yield* supervise(
    { name: "flusher", part: "log", waits: { queue: "a sealed segment" }, restart: withBackoff, onDown: wake },
    Effect.gen(function* () {
      while (true) {
        yield* isStarted ? asIdle(parts.policy.awaitWork(woken)) : woken
        if (isStarted) yield* round
      }
    })
  )
  const ask = (enqueue: (done: Deferred.Deferred<void>) => void) =>
    Effect.suspend(() => {
      const done = Deferred.makeUnsafe<void>()
      enqueue(done)
      wake()
      return Deferred.await(done)
    })
  const idle = ask((done) => parts.waiters.push(done))
  yield* supervise(ERASER_FIBER, eraser(context, idle))
  return Flusher.of({
    sealed: wake,
    dependent: (name, flush) => void parts.dependents.set(name, flush),
    start: () => {
      isStarted = true
      wake()
    },
    idle,
    erase: eraseDeleted(context, idle),
    flushNow: (store, endOffset) => ask((done) => parts.requests.push({ store, endOffset, done })),
    stats: parts.stats
  })
})

/**
 * Flushes until nothing is due. Other work is done between segments, because under a steady load there is always
 * another segment.
 */
const flushAll = Effect.fnUntraced(function* (flusher: FlusherParts) {
  const { wal, requests, waiters, policy } = flusher
  const isUrgent = () =>
    requests.length + waiters.length > 0 || wal.isUnderPressure() || wal.full() || wal.segmentBytes <= SLICE_BYTES
  const parts: Parts = { ...flusher, pace: new BackgroundPace(wal.budget, "flush", { isUrgent }) }
  while (true) {
    parts.watch.restart()
    for (let request = requests.shift(); request !== undefined; request = requests.shift()) {
      yield* flushRequested(parts, request)
    }
    yield* doPendingWork(parts)
    const segment = policy.oldestDue(waiters.length > 0)
    if (segment === undefined) break
    yield* Effect.withSpan(flushSegment(parts, segment), "wal flush", {
      attributes: { "chronik.wal.segment": segment.sequence }
    })
    policy.markFlushed(segment.sequence)
    flusher.pause.reason = undefined
  }
  if (policy.oldestDue(true) === undefined) flusher.pause.reason = undefined
  for (const waiter of waiters.splice(0)) Deferred.doneUnsafe(waiter, Exit.void)
})

/**
 * Called when nothing can be flushed for now. Stops writers from waiting for the flusher, and deletes pending files
 * immediately.
 */
const freeDiskSpace = ({ wal, context, stores }: FlusherParts, cause: FlushError): void => {
  wal.reportFlushProgress(Number.POSITIVE_INFINITY, cause)
  for (const logId of stores.kept.all.keys()) {
    const copy = stores.find(logId)
    if (copy !== undefined) stores.kept.trim(copy)
  }
  context.garbage.hurry()
}

const RETRY_DELAY = "1 second"

const pauseAfter = Effect.fnUntraced(function* (parts: FlusherParts, error: FlushError) {
  const reason = { _tag: "flush-paused", cause: error.message } as const
  const isNew = parts.pause.reason === undefined
  parts.pause.reason = reason
  freeDiskSpace(parts, error)
  if (isNew) yield* Effect.logWarning(conditionOf(reason).message)
  yield* Effect.sleep(RETRY_DELAY)
})

const flushSegment = Effect.fnUntraced(function* (parts: Parts, segment: SealedSegment) {
  const { wal, stores, stats } = parts
  const { journal } = parts.context
  const files = planFiles(parts, portionsOf(parts, segment))
  const bytes = files.reduce((sum, portion) => sum + portion.bytes, 0)
  yield* Effect.annotateCurrentSpan({ "chronik.bytes": bytes, "chronik.partitions": files.length })
  let bytesDone = 0
  wal.reportFlushProgress(0)
  const copied = (more: number): void => {
    bytesDone += more
    wal.reportFlushProgress(bytesDone / bytes)
  }
  const putOff = { bytes: 0, bytesMax: wal.segmentBytes * PUT_OFF_SHARE }
  yield* flushPortions(parts, segment, files, { copied, putOff })
  yield* putOff.bytes === 0
    ? relocatePortions(parts, segment)
    : Effect.timeoutOption(relocatePortions(parts, segment, true), PUT_OFF_WAIT)
  // Flush the portions that found no space in the WAL. Those whose files then fail wait for that space.
  yield* flushPortions(parts, segment, portionsOf(parts, segment))
  yield* relocatePortions(parts, segment)
  const [left] = portionsOf(parts, segment)
  if (left !== undefined) {
    const path = stores.find(left.logId)?.segments.directory ?? parts.context.directory
    return yield* new StorageError({ path, reason: { _tag: "cannot-relocate" } })
  }
  yield* journal.proven
  yield* journal.checkpoint(wal.segments().find(({ sequence }) => sequence > segment.sequence)!.startAddress)
  for (const flush of parts.dependents.values()) yield* flush(segment)
  assert(portionsOf(parts, segment).length === 0, "a released segment must hold no listed batch")
  stats.segments++
  wal.release(segment.sequence)
})

const portionsOf = ({ context }: Parts, segment: SealedSegment): Array<Portion> =>
  [...context.journal.logs].flatMap(([logId, { index }]) => portionOf(logId, index, segment) ?? [])

/** Returns the portions that are flushed to files. The others are relocated. */
const planFiles = ({ wal }: Parts, portions: Array<Portion>): ReadonlyArray<Portion> => {
  let space = wal.segmentBytes * RELOCATED_SHARE
  return portions
    .sort((a, b) => a.ownBytes - b.ownBytes)
    .filter(({ bytes, ownBytes }) => {
      if (bytes >= RELOCATED_BYTES_MAX || ownBytes > space) return true
      space -= ownBytes
      return false
    })
}

/** The bytes of one segment that are relocated because `FlushPolicy` has put off their flush. */
interface PutOff {
  bytes: number
  readonly bytesMax: number
}

/** Flushes several logs at once, so that one is written while another waits for its sync. */
const flushPortions = (
  { wal, stores, stats, unflushed, policy, pace, watch }: Parts,
  segment: SealedSegment,
  portions: ReadonlyArray<Portion>,
  { copied, putOff = { bytes: 0, bytesMax: 0 } }: Pick<FlushOptions, "copied"> & { readonly putOff?: PutOff } = {}
) => {
  // Without turns, the logs copy together and then sync together, so the disk and the event loop wait for each other.
  const turn = wal.isUnderPressure() ? undefined : Semaphore.makeUnsafe(1)
  return Effect.forEach(
    portions.flatMap(({ logId }) => stores.find(logId) ?? []),
    (store) => {
      const newest = policy.newestDue(segment)
      const endOffsetOf = ({ segments }: SegmentRolls): number => {
        watch.check()
        const endOffset = portionOf(store.logId, store.index, newest)?.endOffset ?? 0
        if (!policy.putsOff(segments, endOffset)) return endOffset
        const left = portionOf(store.logId, store.index, segment)
        if (left !== undefined && putOff.bytes + left.ownBytes > putOff.bytesMax) return left.endOffset
        putOff.bytes += left?.ownBytes ?? 0
        return 0
      }
      const flush = watch.during(store, flushBelow(store, endOffsetOf, { copied, turn, pace }))
      const counted = Effect.map(flush, (bytes) => {
        stats.flushedBytes += bytes
        if (bytes > 0) unflushed.markFlushed(store)
      })
      return unflushed.isolateFailure(store, counted)
    },
    { concurrency: wal.isUnderPressure() ? PARTITIONS_UNDER_PRESSURE : PARTITIONS_AT_ONCE, discard: true }
  )
}

/** Relocates what is left in the segment, as far as the WAL has space. */
const relocatePortions = Effect.fnUntraced(function* (parts: Parts, segment: SealedSegment, waitsForAll = false) {
  const { wal, stats, stores, context, unflushed } = parts
  let yieldedAt = stats.relocatedBytes
  let endStep = startStep()
  const moved = (bytes: number): void => {
    stats.relocatedBytes += bytes
    stats.relocatedBatches++
  }
  for (const { logId } of portionsOf(parts, segment)) {
    const manifest = context.journal.logs.get(logId)
    if (manifest === undefined) continue
    const store = stores.find(logId)
    const log = store ?? { context, manifest, segments: context, failIfDamaged: () => {} }
    for (let result = "more"; result === "more";) {
      result = yield* attempt(() => relocateSome(logId, log, segment.endAddress, moved))
      // Wait for space if the log's files cannot take the batches. If the WAL is full, the next round retries.
      const waits = result === "noSpace" && (waitsForAll || store === undefined || unflushed.has(store)) && !wal.full()
      if (waits) result = yield* Effect.as(wal.awaitSpace, "more")
      if (stats.relocatedBytes - yieldedAt < YIELD_BYTES) continue
      yieldedAt = stats.relocatedBytes
      yield* Effect.yieldNow
      yield* parts.pace.rest(endStep(YIELD_BYTES))
      endStep = startStep()
    }
  }
})

/** Flushes a log's committed batches, in any WAL segment. Their WAL copies stay until those segments are recycled. */
const flushCommitted = (
  { stats, policy, watch }: Parts,
  store: PartitionStore,
  endOffset: number,
  options?: FlushOptions
) => {
  const endOffsetOf = ({ segments }: SegmentRolls): number => {
    watch.check()
    return policy.putsOff(segments, endOffset) ? 0 : Math.min(store.listener.highWatermark(), endOffset)
  }
  const counted = Effect.map(watch.during(store, flushBelow(store, endOffsetOf, options)), (bytes) => {
    stats.flushedBytes += bytes
  })
  return withPartitionSpan("partition flush", store, counted)
}

const flushRequested = (parts: Parts, { store, endOffset, done }: FlushRequest) =>
  parts.wal.awaitDurable.pipe(
    Effect.andThen(flushCommitted(parts, store, endOffset ?? Number.POSITIVE_INFINITY)),
    Effect.map(() => (endOffset === undefined ? store.closeFile() : undefined)),
    (flush) => parts.unflushed.isolateFailure(store, flush),
    Effect.ensuring(Effect.sync(() => Deferred.doneUnsafe(done, Exit.void)))
  )

/** Does the work that logs have asked for (`PendingWork`). */
const doPendingWork = Effect.fnUntraced(function* (parts: Parts) {
  const { wal, stores, stats, unflushed } = parts
  const { backlogs, unsaved } = parts.context.pending
  // Only log a resource shortage here, so that it cannot keep a due segment from being flushed. It is reported when
  // that flush fails.
  const tolerantly = (store: PartitionStore, work: Effect.Effect<void, DiskError | StorageError>) =>
    Effect.catch(unflushed.isolateFailure(store, work), (error) => Effect.logDebug(error.message))
  const flushedBytesLimit = stats.flushedBytes + wal.segmentBytes * BACKLOG_SHARE
  for (const logId of [...backlogs]) {
    if (stats.flushedBytes >= flushedBytesLimit) break
    const store = stores.find(logId)
    const endOffset = store?.logEndOffset ?? 0
    // Wait for the disk first, so that these batches can be committed.
    yield* wal.awaitDurable
    backlogs.delete(logId)
    if (store !== undefined && !unflushed.has(store))
      yield* tolerantly(store, flushCommitted(parts, store, endOffset, { pace: parts.pace }))
  }
  for (const logId of [...unsaved]) {
    unsaved.delete(logId)
    const store = stores.find(logId)
    if (store === undefined) continue
    for (const file of store.segments.files) file.saveIndexes()
    yield* tolerantly(store, store.storedProducers.write())
  }
})

export const layer: Layer.Layer<Flusher, never, Wal | PartitionStores | Observability> = Layer.effect(Flusher, make)
