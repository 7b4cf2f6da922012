/**
 * The log cleaner: one fiber that keeps only the newest record of each key in partitions whose `cleanup.policy`
 * includes `compact`.
 *
 * As in Kafka, it works only on complete segments. The active segment (`log/PartitionStoreSegments`), and with it the
 * last record of the log, stays as it was written. The cleaner also works only on files, never on data that recovery
 * could still find in the write-ahead log. If complete segments that are due for a pass are still in the WAL, it asks
 * the flusher to move them first. Before a pass, a checkpoint records the offset up to which recovery trusts the files.
 *
 * `StoreContext.uncleaned` lists the partitions to look at. A clean partition costs nothing, and one with tombstones
 * costs one comparison per round. A damaged partition is reported and skipped until the next startup. A full disk only
 * ends the current pass.
 *
 * **Scheduling** Each round sorts the due partitions by dirty ratio, as Kafka does. If nothing is due, the cleaner
 * waits for `log.cleaner.backoff.ms`. Broker configs are read in each round.
 */
import { type CleanPlan, planCleaning } from "@chronik-effect/core/log/CleanPlan.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import type { Compressor } from "@chronik-effect/core/record/Compression.ts"
import { Context, Duration, Effect, Layer, Semaphore } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import type { DiskError } from "../../io/Disk.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { Flusher } from "../flush/Flusher.ts"
import { attempt, isShortage } from "../flush/FlusherSync.ts"
import { withPartitionSpan } from "../log/PartitionSpan.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { activeBaseOffset, isOnlyActiveInWal, segmentsOf, updateRollsFully } from "../log/PartitionStoreSegments.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { storageError } from "../log/SegmentFile.ts"
import { finish } from "../log/SegmentSwap.ts"
import { StorageError, type StoreContext } from "../log/SegmentsContext.ts"
import type { WalFailed } from "../wal/Wal.ts"
import { ageClockMillis, segmentOnAgeClock } from "./Ages.ts"
import { closeFiles, heldByAll, runCleanPass } from "./CleanPass.ts"
import type { Throttle } from "./CleanReader.ts"

/** The `log.cleaner.*` broker configs. */
export interface CleanerSettings {
  readonly enabled: boolean
  readonly backoffMs: number
  readonly dedupeBufferBytes: number
  /** The limit for reads and writes combined, or Infinity for no limit. */
  readonly ioBytesPerSecondMax: number
}

export interface LogCleanerOptions {
  readonly compress: Compressor
  /** Read in each round, so that a config change takes effect immediately. */
  readonly settings: () => CleanerSettings
}

export interface CleanerStats {
  /** Completed passes, and passes that were aborted because the log changed. */
  passes: number
  abortedPasses: number
  bytesRead: number
  bytesWritten: number
  /** Files that were replaced by cleaned ones. */
  filesReplaced: number
  /** Partitions that cannot be cleaned. */
  uncleanable: number
}

export class LogCleaner extends Context.Service<
  LogCleaner,
  {
    /** Runs one round now, over all partitions that need it. Returns the number of passes that made progress. */
    readonly round: Effect.Effect<number, WalFailed | StorageError>
    readonly stats: Readonly<CleanerStats>
  }
>()("chronik/LogCleaner") {}

interface Cleaner {
  readonly options: LogCleanerOptions
  readonly context: StoreContext
  readonly stats: CleanerStats
  readonly throttle: Throttle
  /** The partitions for which a warning about missing disk space has already been logged. */
  readonly warned: Set<PartitionStore>
  seed: number
}

interface DuePass {
  readonly store: PartitionStore
  readonly plan: CleanPlan
}

const make = Effect.fnUntraced(function* (options: LogCleanerOptions) {
  const stores = yield* PartitionStores
  const flusher = yield* Flusher
  const { context } = stores
  const stats: CleanerStats = {
    passes: 0,
    abortedPasses: 0,
    bytesRead: 0,
    bytesWritten: 0,
    filesReplaced: 0,
    uncleanable: 0
  }
  const throttle = makeThrottle(() => options.settings().ioBytesPerSecondMax)
  const cleaner: Cleaner = { options, context, stats, throttle, warned: new Set(), seed: 0 }
  const rounds = yield* Semaphore.make(1)

  const round = Effect.gen(function* () {
    for (const store of [...context.uncleaned]) {
      if (isOnlyActiveInWal(store)) continue
      const endOffset = yield* offsetToFlush(cleaner, store)
      if (endOffset !== undefined) yield* flusher.flushNow(store, endOffset)
    }
    const due = [...context.uncleaned].flatMap((store) => duePassOf(cleaner, store))
    if (due.length === 0) return 0
    due.sort((a, b) => b.plan.dirtyRatio - a.plan.dirtyRatio)
    if (due.some(needsCheckpoint)) yield* tryCheckpoint(stores)
    let passes = 0
    for (const one of due) if (yield* clean(cleaner, one)) passes++
    return passes
  }).pipe(rounds.withPermits(1))

  yield* supervise(
    { name: "log cleaner", part: "log", waits: { time: "its next round" }, restart: withBackoff },
    Effect.gen(function* () {
      while (true) {
        const { enabled, backoffMs } = options.settings()
        const passes = enabled && context.uncleaned.size > 0 ? yield* round : 0
        if (passes === 0) yield* asIdle(Effect.sleep(Duration.millis(Math.max(1, backoffMs))))
      }
    })
  )
  return LogCleaner.of({ round, stats })
})

/**
 * Returns whether a pass needs a checkpoint first. Transaction markers are removed only below the checkpointed clean
 * offset.
 */
const needsCheckpoint = ({ store, plan }: DuePass): boolean =>
  plan.filesEndOffset > store.checkpointedOffset ||
  (store.cleanedOffset > store.checkpointedCleanedOffset && !store.producers.transactions.isEmpty)

/**
 * Writes a checkpoint, ignoring a lack of disk space. There is then no space for cleaned files either, so partitions
 * that the checkpoint would have covered wait for the next round.
 */
const tryCheckpoint = (stores: PartitionStores["Service"]) =>
  Effect.catchTag(stores.checkpoint, "StorageError", (error) => (isShortage(error) ? Effect.void : Effect.fail(error)))

/**
 * Returns the offset up to which the log must be flushed, if a pass is due over complete segments that are still in the
 * WAL. If no pass is due, those segments stay in the WAL, to avoid a small file for each segment of a quiet partition.
 */
const offsetToFlush = Effect.fnUntraced(function* (cleaner: Cleaner, store: PartitionStore) {
  const settings = store.identity.settings()
  const { segments, index } = store
  if (store.deleted || !settings.compacts || segments.notCleanable !== undefined || index.size === 0) return undefined
  return yield* updateRollsFully(store).pipe(
    Effect.andThen(
      attempt(() => {
        const endOffset = activeBaseOffset(store)
        if (endOffset <= Math.max(segments.endOffset, store.logStartOffset)) return undefined
        const state = { ...stateOf(store), endOffset: Math.min(endOffset, committedEnd(store)) }
        const all = segmentsOf(store).map((segment) => segmentOnAgeClock(store, segment))
        const plan = planCleaning(all, state, settings, ageClockMillis(cleaner.context))
        return plan !== undefined && plan.filesEndOffset > segments.endOffset ? plan.filesEndOffset : undefined
      })
    ),
    // Ignore read errors here. They are found and reported when the files are examined.
    Effect.orElseSucceed(() => undefined)
  )
})

/**
 * Returns the pass that is due for a partition, if any. Removes the partition from the list if nothing can become due
 * until it is added again.
 */
const duePassOf = (cleaner: Cleaner, store: PartitionStore): ReadonlyArray<DuePass> => {
  const { context, stats } = cleaner
  const settings = store.identity.settings()
  if (store.deleted || !settings.compacts || store.segments.notCleanable !== undefined) {
    context.uncleaned.delete(store)
    return []
  }
  // Skip a failed replica. Compaction would fill a gap with empty batches, which would hide that records are missing.
  if (store.failure !== undefined) return []
  const { segments } = store
  const isClean = segments.endOffset <= store.cleanedOffset
  if (isClean && store.deleteHorizonMillis === Number.POSITIVE_INFINITY) {
    // Keep the partition listed if it has data in the WAL, which may form a complete segment next time.
    if (store.index.size === 0) context.uncleaned.delete(store)
    return []
  }
  const nowMillis = ageClockMillis(context)
  if (isClean && nowMillis < tombstonesDueMillis(store)) return []
  try {
    const plan = planCleaning(cleanableFiles(store), stateOf(store), settings, nowMillis)
    if (plan === undefined) return []
    closeFiles(store, plan)
    return [{ store, plan }]
  } catch (error) {
    const cause = storageError(segments.directory, error)
    if (!(cause instanceof StorageError)) throw error
    markUncleanable(context, stats, store, cause)
    return []
  }
}

const cleanableFiles = (store: PartitionStore) => {
  const { files } = store.segments
  // Leave out the last file if the flusher is appending to it.
  const usable = files.at(-1)?.isBeingWritten && !files.at(-1)?.closed ? files.slice(0, -1) : files
  return usable.map((file) =>
    segmentOnAgeClock(store, {
      baseOffset: file.baseOffset,
      endOffset: file.endOffset,
      bytes: file.size,
      maxTimestamp: file.largestTimestamp().timestamp,
      firstTimestamp: file.firstBatchTimestamp()
    })
  )
}

const stateOf = (store: PartitionStore) => ({
  logStartOffset: store.logStartOffset,
  cleanedOffset: store.cleanedOffset,
  deleteHorizonMillis: tombstonesDueMillis(store),
  endOffset: Math.min(committedEnd(store), activeBaseOffset(store), store.segments.endOffset)
})

/**
 * Returns the time at which the first tombstone may be removed. Tombstones that some replica does not have yet are not
 * considered.
 */
const tombstonesDueMillis = (store: PartitionStore): number => {
  const replicatedOffset = heldByAll(store)
  if (replicatedOffset >= store.cleanedOffset || store.deleteHorizonMillis === Number.POSITIVE_INFINITY) {
    return store.deleteHorizonMillis
  }
  const files = store.segments.files.filter((file) => file.endOffset <= replicatedOffset)
  return Math.min(...files.map((file) => file.deleteHorizonMillis ?? store.deleteHorizonMillis))
}

const committedEnd = (store: PartitionStore): number =>
  Math.min(store.owner?.highWatermark() ?? store.logEndOffset, store.owner?.lastStableOffset() ?? store.logEndOffset)

/** Runs one pass and returns whether it made progress. A failure affects only this partition. */
const clean = Effect.fnUntraced(function* (cleaner: Cleaner, { store, plan }: DuePass) {
  const { context, stats, options } = cleaner
  // Skip the pass if the checkpoint was taken before all of the planned range was in files.
  if (store.deleted || plan.filesEndOffset > store.checkpointedOffset) return false
  const parts = {
    compress: options.compress,
    dedupeBufferBytes: options.settings().dedupeBufferBytes,
    throttle: cleaner.throttle,
    seed: cleaner.seed++
  }
  const pass = Effect.andThen(finish(store.segments), runCleanPass(parts, store, plan, ageClockMillis(context)))
  const described = Effect.tap(pass, ({ bytesRead, bytesWritten }) =>
    Effect.annotateCurrentSpan({ "chronik.bytes_read": bytesRead, "chronik.bytes_written": bytesWritten })
  )
  return yield* withPartitionSpan("log compaction", store, described).pipe(
    Effect.map(({ isAborted, isProgress, bytesRead, bytesWritten, filesReplaced }) => {
      stats.bytesRead += bytesRead
      stats.bytesWritten += bytesWritten
      stats.filesReplaced += filesReplaced
      cleaner.warned.delete(store)
      // Have the removed records erased from the WAL too. Internal topics are exempt: their records are superseded all
      // the time and are not user data.
      if (filesReplaced > 0 && !isInternalTopic(store.identity.topic)) context.dropped(store.logId)
      if (isAborted) stats.abortedPasses++
      else stats.passes++
      return isProgress
    }),
    Effect.catch((error) => Effect.as(handlePassFailure(cleaner, store, error), false))
  )
})

const handlePassFailure = (
  cleaner: Cleaner,
  store: PartitionStore,
  error: DiskError | StorageError
): Effect.Effect<void> => {
  // The files were deleted with the topic.
  if (store.deleted) return Effect.void
  if (!isShortage(error)) {
    return Effect.sync(() => markUncleanable(cleaner.context, cleaner.stats, store, error))
  }
  const isFirstWarning = !cleaner.warned.has(store)
  cleaner.warned.add(store)
  const message =
    `Compaction of ${store.segments.directory} is paused: ${error.message} The log is unchanged. Free some disk ` +
    "space."
  return isFirstWarning ? Effect.logWarning(message) : Effect.void
}

const markUncleanable = (
  context: StoreContext,
  stats: CleanerStats,
  store: PartitionStore,
  error: DiskError | StorageError
): void => {
  store.segments.notCleanable = error.message
  context.uncleaned.delete(store)
  stats.uncleanable++
  store.failIfDamaged(error)
  context.report(
    `Compaction of ${store.segments.directory} is disabled until the next start; other logs are not affected. ` +
      `${error.message}`
  )
}

/** The throttle sleeps once its accumulated delay reaches this. */
const DEBT_MS_MAX = 100

const makeThrottle = (bytesPerSecondMax: () => number): Throttle => {
  let debtMs = 0
  return {
    used: (bytes) =>
      Effect.suspend(() => {
        debtMs += (bytes / Math.max(1, bytesPerSecondMax())) * 1_000
        if (debtMs < DEBT_MS_MAX) return Effect.void
        const pause = debtMs
        debtMs = 0
        return Effect.sleep(Duration.millis(pause))
      })
  }
}

export const layer = (options: LogCleanerOptions): Layer.Layer<LogCleaner, never, PartitionStores | Flusher> =>
  Layer.effect(LogCleaner, make(options))
