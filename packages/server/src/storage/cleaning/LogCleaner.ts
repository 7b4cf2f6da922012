/**
 * The log cleaner: one fiber that keeps only the newest record of each key in partitions whose `cleanup.policy`
 * includes `compact`.
 *
 * As in Kafka, it works only on complete segments. The active segment (`log/LogRolls`), and with it the
 * last record of the log, stays as it was written. The cleaner also works only on files. If complete segments that are
 * due for a pass are still in the write-ahead log (WAL), it asks the flusher to move them first.
 *
 * `PendingWork.uncleaned` lists the partitions to look at. A clean partition costs nothing, and one with tombstones
 * costs one comparison per round. A damaged partition is reported and skipped until the next startup. A full disk only
 * ends the current pass.
 *
 * **Scheduling** Each round sorts the due partitions by dirty ratio, as Kafka does. If nothing is due, the cleaner
 * waits for `log.cleaner.backoff.ms`. Broker configs are read in each round.
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { type CleanableFile, planCleaning } from "@chronik-effect/core/log/CleanPlan.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import { startOfDeadline } from "@chronik-effect/core/model/Expiry.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import type { Compressor } from "@chronik-effect/core/record/Compression.ts"
import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Context, Duration, Effect, Layer, Queue, Semaphore } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import type { DiskError } from "../../io/disk/Disk.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { deriveConditions } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import { isShortage } from "../directory/Shortage.ts"
import { Flusher } from "../flush/Flusher.ts"
import { withPartitionSpan } from "../log/PartitionSpan.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import type { StoreContext } from "../log/StoreContext.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import type { StorageError } from "../segment/StorageError.ts"
import { BackgroundPace } from "../wal/BackgroundPace.ts"
import { ageClockMillis, expiryTimeOf, onAgeClock } from "./Ages.ts"
import { type DuePass, runCleanPass } from "./CleanPass.ts"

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
    readonly round: Effect.Effect<number>
    readonly stats: Readonly<CleanerStats>
    /** The longest time between two rounds. */
    readonly backoffMs: () => number
    /** Returns the end of the part of a log that the next pass would compact under other settings. */
    readonly preview: (store: PartitionStore, settings: TopicSettings) => number
    /** Sets a function that returns the offset beyond which no further pass may change a log. */
    readonly limitTo: (limit: Cleaner["limit"]) => void
  }
>()("chronik/LogCleaner") {}

interface Cleaner {
  readonly options: LogCleanerOptions
  readonly context: StoreContext
  readonly stats: CleanerStats
  /** Why a partition's last pass has failed. Unless the pass is retried, the partition is skipped until the next startup. */
  readonly failures: WeakMap<PartitionStore, ReasonOf<StorageReason, "compaction-failed">>
  readonly horizons: WeakMap<SegmentFile, number>
  limit: (store: PartitionStore) => number
  seed: number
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
  const cleaner: Cleaner = {
    options,
    context,
    stats,
    failures: new WeakMap(),
    horizons: new WeakMap(),
    limit: ({ logEndOffset }) => logEndOffset,
    seed: 0
  }
  const rounds = yield* Semaphore.make(1)
  yield* deriveConditions(() => failuresOf(cleaner, stores.all()))

  const { uncleaned } = context.pending

  /** Returns the listed partitions that can be cleaned, and removes the others from the list. */
  const candidates = (): ReadonlyArray<PartitionStore> =>
    [...uncleaned].flatMap((logId) => {
      const store = stores.find(logId)
      if (store?.identity.settings().compacts && cleaner.failures.get(store)?.isRetried !== false) return [store]
      uncleaned.delete(logId)
      return []
    })

  const round = Effect.gen(function* () {
    for (const store of candidates()) {
      if (store.rolls.isOnlyActiveInWal) continue
      yield* store.rolls.updateFully()
      const endOffset = offsetToFlush(cleaner, store)
      if (endOffset !== undefined) yield* flusher.flushNow(store, endOffset)
    }
    const due: Array<DuePass> = []
    yield* forEachInSlices(candidates(), (store) => {
      const pass = store.deleted || !store.identity.settings().compacts ? undefined : duePassOf(cleaner, store)
      if (pass !== undefined) due.push(pass)
      else cleaner.failures.delete(store)
    })
    due.sort((a, b) => b.plan.dirtyRatio - a.plan.dirtyRatio)
    let passes = 0
    for (const one of due) if (yield* clean(cleaner, one)) passes++
    return passes
  }).pipe(rounds.withPermits(1))

  yield* supervise(
    { name: "log cleaner", part: "log", waits: { time: "its next round" }, restart: withBackoff },
    Effect.gen(function* () {
      while (true) {
        const { enabled, backoffMs } = options.settings()
        const passes = enabled && uncleaned.size > 0 ? yield* round : 0
        if (passes === 0) yield* asIdle(Effect.sleep(Duration.millis(Math.max(1, backoffMs))))
      }
    })
  )
  return LogCleaner.of({ round, stats, ...controlsOf(cleaner) })
})

const controlsOf = (cleaner: Cleaner): Omit<LogCleaner["Service"], "round" | "stats"> => ({
  limitTo: (limit) => (cleaner.limit = limit),
  backoffMs: () => cleaner.options.settings().backoffMs,
  preview: (store, settings) => {
    const isCleaned = settings.compacts && cleaner.options.settings().enabled && store.failure === undefined
    // The archive holds a pass back only until it has the records.
    const unlimited = { ...cleaner, limit: () => Number.POSITIVE_INFINITY }
    const plan = isCleaned ? planOf(unlimited, store, store.rolls.segments(), store.logEndOffset, settings) : undefined
    return plan?.endOffset ?? 0
  }
})

/**
 * Returns the offset up to which the log must be flushed, if a pass is due over complete segments that are still in the
 * WAL. If no pass is due, those segments stay in the WAL, to avoid a small file for each segment of a quiet partition.
 */
const offsetToFlush = (cleaner: Cleaner, store: PartitionStore): number | undefined => {
  const { segments, rolls } = store
  if (rolls.activeBaseOffset() <= Math.max(segments.endOffset, store.logStartOffset)) return undefined
  const plan = planOf(cleaner, store, rolls.segments(), store.logEndOffset)
  return plan !== undefined && plan.filesEndOffset > segments.endOffset ? plan.filesEndOffset : undefined
}

/**
 * Returns the pass that is due for a partition, if any. Removes the partition from the list if nothing can become due
 * until it is added again.
 */
const duePassOf = (cleaner: Cleaner, store: PartitionStore): DuePass | undefined => {
  const { segments, manifest, context } = store
  const { files, cleanedOffset, deleteHorizonMillis } = manifest.state
  // Skip a failed replica. Compaction would fill a gap with empty batches, which would hide that records are missing.
  if (store.failure !== undefined) return undefined
  const isClean = segments.endOffset <= cleanedOffset
  // Keep the partition listed if it has data in the WAL, which may form a complete segment next time.
  if (isClean && deleteHorizonMillis === Number.POSITIVE_INFINITY && store.index.size === 0) {
    context.pending.uncleaned.delete(store.logId)
  }
  if (isClean && ageClockMillis(context) < tombstonesDueMillis(cleaner, store)) return undefined
  // Leave out the last file if the flusher is appending to it.
  const usable = store.isFlushing && files.at(-1)?.isClosed === false ? files.slice(0, -1) : files
  const plan = planOf(cleaner, store, usable, segments.endOffset)
  if (plan === undefined) return undefined
  if (plan.filesEndOffset >= segments.endOffset) store.closeFile()
  return { store, plan, generation: manifest.generation }
}

const planOf = (
  cleaner: Cleaner,
  store: PartitionStore,
  segments: ReadonlyArray<FileEntry | CleanableFile>,
  endOffset: number,
  settings: TopicSettings = store.identity.settings()
) => {
  const { listener, rolls, manifest } = store
  const { nowMs, doubtedMs } = expiryTimeOf(store.context)
  const dueMs = tombstonesDueMillis(cleaner, store)
  const limit = Math.min(endOffset, cleaner.limit(store))
  const state = {
    logStartOffset: store.logStartOffset,
    cleanedOffset: manifest.state.cleanedOffset,
    deleteHorizonMillis: dueMs + doubtedMs(startOfDeadline(dueMs, settings.deleteRetentionMs)),
    endOffset: Math.min(listener.highWatermark(), listener.lastStableOffset(), rolls.activeBaseOffset(), limit)
  }
  // Spreading each segment would take several times as long.
  const aged = segments.map((segment): CleanableFile => {
    const newest = onAgeClock(store, segment.endOffset - 1, segment.maxTimestamp)
    return {
      baseOffset: segment.baseOffset,
      endOffset: segment.endOffset,
      bytes: "size" in segment ? segment.size : segment.bytes,
      firstTimestamp: onAgeClock(store, segment.baseOffset, segment.firstTimestamp),
      maxTimestamp: newest < 0 ? newest : newest + doubtedMs(newest)
    }
  })
  return planCleaning(aged, state, settings, nowMs)
}

/**
 * Returns the time at which the first tombstone may be removed. Tombstones that some replica does not have yet are not
 * considered.
 */
const tombstonesDueMillis = ({ horizons }: Cleaner, { listener, manifest, segments }: PartitionStore): number => {
  const { cleanedOffset, deleteHorizonMillis } = manifest.state
  const replicatedOffset = listener.heldByAll()
  if (replicatedOffset >= cleanedOffset || deleteHorizonMillis === Number.POSITIVE_INFINITY) return deleteHorizonMillis
  const files = segments.files.filter((file) => file.endOffset <= replicatedOffset)
  return files.reduce(
    (first, file) => Math.min(first, horizons.get(file) ?? deleteHorizonMillis),
    Number.POSITIVE_INFINITY
  )
}

/** Runs one pass and returns whether it made progress. A failure affects only this partition. */
const clean = Effect.fnUntraced(function* (cleaner: Cleaner, due: DuePass) {
  const { context, stats, options, horizons } = cleaner
  const { store } = due
  if (store.deleted) return false
  const { dedupeBufferBytes } = options.settings()
  const bytesPerSecondMax = () => Math.max(1, options.settings().ioBytesPerSecondMax)
  const pace = new BackgroundPace(context.wal.budget, "cleaning", { bytesPerSecondMax })
  const parts = { compress: options.compress, dedupeBufferBytes, pace, horizons, seed: cleaner.seed++ }
  const pass = runCleanPass(parts, due, expiryTimeOf(context))
  const described = Effect.tap(pass, ({ bytesRead, bytesWritten }) =>
    Effect.annotateCurrentSpan({ "chronik.bytes_read": bytesRead, "chronik.bytes_written": bytesWritten })
  )
  return yield* withPartitionSpan("log compaction", store, described).pipe(
    Effect.map(({ isAborted, isProgress, bytesRead, bytesWritten, filesReplaced }) => {
      stats.bytesRead += bytesRead
      stats.bytesWritten += bytesWritten
      stats.filesReplaced += filesReplaced
      cleaner.failures.delete(store)
      // Have the removed records erased from the WAL too. Internal topics are exempt: their records are superseded all
      // the time and are not user data.
      if (filesReplaced > 0 && !isInternalTopic(store.identity.topic))
        Queue.offerUnsafe(context.pending.deletions, undefined)
      if (isAborted) stats.abortedPasses++
      else stats.passes++
      return isProgress
    }),
    Effect.catch((error) => Effect.as(handlePassFailure(cleaner, store, error), false))
  )
})

const handlePassFailure = (
  { stats, failures }: Cleaner,
  store: PartitionStore,
  error: DiskError | StorageError
): Effect.Effect<void> => {
  // The files were deleted with the topic.
  if (store.deleted) return Effect.void
  const { topic, partition } = store.identity
  const isRetried = isShortage(error)
  const reason = { _tag: "compaction-failed", topic, partition, isRetried, cause: error.message } as const
  const { message } = conditionOf(reason)
  const isNew = !failures.has(store)
  failures.set(store, reason)
  if (isRetried) return isNew ? Effect.logWarning(message) : Effect.void
  stats.uncleanable++
  store.failIfDamaged(error)
  return Effect.logError(message)
}

/** A failure no longer matters once nothing asks for the partition to be compacted. */
const failuresOf = ({ failures, options }: Cleaner, stores: Iterable<PartitionStore>): ReadonlyArray<StorageReason> =>
  [...stores].flatMap((store) => {
    const reason = failures.get(store)
    return reason !== undefined && store.identity.settings().compacts && options.settings().enabled ? [reason] : []
  })

export const layer = (
  options: LogCleanerOptions
): Layer.Layer<LogCleaner, never, PartitionStores | Flusher | Observability> => Layer.effect(LogCleaner, make(options))
