/**
 * Compaction: one fiber that keeps the newest record of each key of partitions whose `cleanup.policy` names `compact`.
 *
 * It works on complete segments only, as Kafka does: the active one (`log/PartitionStoreSegments`) stays as it was written, and
 * with it the last record of the log. And on files only, never on what may still be found in the write-ahead log by a start:
 * where a pass is due over segments that are complete but lie there, the settler is asked to move them first, and before a pass
 * a checkpoint says up to where files are believed.
 *
 * What it is called for is in `StoreContext.uncleaned`; a partition that is clean costs nothing, one with tombstones a
 * comparison of numbers a round. A damaged partition is reported and left alone until the next start; a full disk ends the
 * pass, and nothing else.
 *
 * **Shape** a round sorts what is due by its dirty share, as Kafka does; a partition with nothing due waits
 * `log.cleaner.backoff.ms`. Broker configs are read at each round.
 */
import { type CleanPlan, planCleaning } from "@chronik-effect/core/log/CleanPlan.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import type { Compressor } from "@chronik-effect/core/record/Compression.ts"
import { Context, Duration, Effect, Layer, Semaphore } from "effect"
import { supervise } from "../../actor/Supervisor.ts"
import type { DiskError } from "../../io/Disk.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { activeBaseOffset, followed, isOnlyActiveInWal, segmentsOf } from "../log/PartitionStoreSegments.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { storageError } from "../log/SegmentFile.ts"
import { finish } from "../log/SegmentSwap.ts"
import { StorageError, type StoreContext } from "../log/SegmentsContext.ts"
import { Settler } from "../settling/Settler.ts"
import { attempt, isShortage } from "../settling/SettlerSync.ts"
import type { WalFailed } from "../wal/Wal.ts"
import { closeFiles, heldByAll, runCleanPass } from "./CleanPass.ts"
import type { Throttle } from "./CleanReader.ts"

/** Broker configs `log.cleaner.*`. */
export interface CleanerSettings {
  readonly enabled: boolean
  readonly backoffMs: number
  readonly dedupeBufferBytes: number
  /** Read and written together; Infinity: no limit. */
  readonly ioBytesPerSecondMax: number
}

export interface LogCleanerOptions {
  readonly compress: Compressor
  /** Read at each round, so that a changed config counts at once. */
  readonly settings: () => CleanerSettings
}

export interface CleanerStats {
  /** Passes that came to their end, and those that the log was changed under. */
  passes: number
  voidPasses: number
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
    /** One round over all partitions that need it, now. Answers how many passes have brought something. */
    readonly round: Effect.Effect<number, WalFailed | StorageError>
    readonly stats: Readonly<CleanerStats>
  }
>()("chronik/LogCleaner") {}

interface Cleaner {
  readonly options: LogCleanerOptions
  readonly context: StoreContext
  readonly stats: CleanerStats
  readonly throttle: Throttle
  /** Of partitions whose cleaning waits for room on the disk: told once. */
  readonly told: Set<PartitionStore>
  seed: number
}

interface Due {
  readonly store: PartitionStore
  readonly plan: CleanPlan
}

const make = Effect.fnUntraced(function* (options: LogCleanerOptions) {
  const stores = yield* PartitionStores
  const settler = yield* Settler
  const { context } = stores
  const stats: CleanerStats = {
    passes: 0,
    voidPasses: 0,
    bytesRead: 0,
    bytesWritten: 0,
    filesReplaced: 0,
    uncleanable: 0
  }
  const throttle = makeThrottle(() => options.settings().ioBytesPerSecondMax)
  const cleaner: Cleaner = { options, context, stats, throttle, told: new Set(), seed: 0 }
  const rounds = yield* Semaphore.make(1)

  const round = Effect.gen(function* () {
    for (const store of [...context.uncleaned]) {
      if (isOnlyActiveInWal(store)) continue
      const endOffset = yield* wantedFromWal(cleaner, store)
      if (endOffset !== undefined) yield* settler.settleNow(store, endOffset)
    }
    const due = [...context.uncleaned].flatMap((store) => look(cleaner, store))
    if (due.length === 0) return 0
    due.sort((a, b) => b.plan.dirtyRatio - a.plan.dirtyRatio)
    if (due.some(needsCheckpoint)) yield* checkpointed(stores)
    let passes = 0
    for (const one of due) if (yield* clean(cleaner, one)) passes++
    return passes
  }).pipe(rounds.withPermits(1))

  yield* supervise(
    { name: "log cleaner", part: "log", waits: { time: "its next round" }, restart: "always" },
    Effect.gen(function* () {
      while (true) {
        const { enabled, backoffMs } = options.settings()
        const passes = enabled && context.uncleaned.size > 0 ? yield* round : 0
        if (passes === 0) yield* Effect.sleep(Duration.millis(Math.max(1, backoffMs)))
      }
    })
  )
  return LogCleaner.of({ round, stats })
})

/** Markers go only below what it says is clean. */
const needsCheckpoint = ({ store, plan }: Due): boolean =>
  plan.filesEndOffset > store.checkpointedOffset ||
  (store.cleanedOffset > store.checkpointedCleanedOffset && !store.producers.transactions.isEmpty)

/** Without room for a checkpoint there is none for cleaned files either: what is not covered waits for the next round. */
const checkpointed = (stores: PartitionStores["Service"]) =>
  Effect.catchTag(stores.checkpoint, "StorageError", (error) => (isShortage(error) ? Effect.void : Effect.fail(error)))

/**
 * Up to where the log must be in files, because a pass is due over segments that are complete and still in the write-ahead
 * log. Without a pass they stay there: a small file for each segment of a quiet partition would serve nobody.
 */
const wantedFromWal = Effect.fnUntraced(function* (cleaner: Cleaner, store: PartitionStore) {
  const settings = store.identity.settings()
  const { segments, index } = store
  if (store.deleted || !settings.compacts || segments.notCleanable !== undefined || index.size === 0) return undefined
  return yield* followed(store).pipe(
    Effect.andThen(
      attempt(() => {
        const endOffset = activeBaseOffset(store)
        if (endOffset <= Math.max(segments.endOffset, store.logStartOffset)) return undefined
        const state = { ...stateOf(store), endOffset: Math.min(endOffset, committedEnd(store)) }
        const plan = planCleaning(segmentsOf(store), state, settings, cleaner.context.nowMillis())
        return plan !== undefined && plan.filesEndOffset > segments.endOffset ? plan.filesEndOffset : undefined
      })
    ),
    // What cannot be read is found and reported by the look at the files.
    Effect.orElseSucceed(() => undefined)
  )
})

/** What is due for one partition. Takes it off the list when nothing will be until somebody puts it there again. */
const look = (cleaner: Cleaner, store: PartitionStore): ReadonlyArray<Due> => {
  const { context, stats } = cleaner
  const settings = store.identity.settings()
  if (store.deleted || !settings.compacts || store.segments.notCleanable !== undefined) {
    context.uncleaned.delete(store)
    return []
  }
  // Compaction would cover a gap with empty batches, and so hide that records are missing.
  if (store.failure !== undefined) return []
  const { segments } = store
  const isClean = segments.endOffset <= store.cleanedOffset
  if (isClean && store.deleteHorizonMillis === Number.POSITIVE_INFINITY) {
    // What is in the write-ahead log may be complete next time.
    if (store.index.size === 0) context.uncleaned.delete(store)
    return []
  }
  const nowMillis = context.nowMillis()
  if (isClean && nowMillis < tombstonesDueMillis(store)) return []
  try {
    const plan = planCleaning(cleanableFiles(store), stateOf(store), settings, nowMillis)
    if (plan === undefined) return []
    closeFiles(store, plan)
    return [{ store, plan }]
  } catch (error) {
    const cause = storageError(segments.directory, error)
    if (!(cause instanceof StorageError)) throw error
    giveUp(context, stats, store, cause)
    return []
  }
}

const cleanableFiles = (store: PartitionStore) => {
  const { files } = store.segments
  // The settler is appending to it.
  const usable = files.at(-1)?.isBeingWritten && !files.at(-1)?.closed ? files.slice(0, -1) : files
  return usable.map((file) => ({
    baseOffset: file.baseOffset,
    endOffset: file.endOffset,
    bytes: file.size,
    maxTimestamp: file.largestTimestamp().timestamp,
    firstTimestamp: file.firstBatchTimestamp()
  }))
}

const stateOf = (store: PartitionStore) => ({
  logStartOffset: store.logStartOffset,
  cleanedOffset: store.cleanedOffset,
  deleteHorizonMillis: tombstonesDueMillis(store),
  endOffset: Math.min(committedEnd(store), activeBaseOffset(store), store.segments.endOffset)
})

/** When the first tombstone may go; those that a replica lacks wait for it. */
const tombstonesDueMillis = (store: PartitionStore): number => {
  const held = heldByAll(store)
  if (held >= store.cleanedOffset || store.deleteHorizonMillis === Number.POSITIVE_INFINITY) {
    return store.deleteHorizonMillis
  }
  const files = store.segments.files.filter((file) => file.endOffset <= held)
  return Math.min(...files.map((file) => file.deleteHorizonMillis ?? store.deleteHorizonMillis))
}

const committedEnd = (store: PartitionStore): number =>
  Math.min(store.owner?.highWatermark() ?? store.logEndOffset, store.owner?.lastStableOffset() ?? store.logEndOffset)

/** Whether a pass has brought something. Whatever goes wrong concerns this partition only. */
const clean = Effect.fnUntraced(function* (cleaner: Cleaner, { store, plan }: Due) {
  const { context, stats, options } = cleaner
  // The checkpoint may have been taken before a part of it was in files.
  if (store.deleted || plan.filesEndOffset > store.checkpointedOffset) return false
  const parts = {
    compress: options.compress,
    dedupeBufferBytes: options.settings().dedupeBufferBytes,
    throttle: cleaner.throttle,
    seed: cleaner.seed++
  }
  const pass = Effect.andThen(finish(store.segments), runCleanPass(parts, store, plan, context.nowMillis()))
  return yield* pass.pipe(
    Effect.map(({ isVoid, isProgress, bytesRead, bytesWritten, filesReplaced }) => {
      stats.bytesRead += bytesRead
      stats.bytesWritten += bytesWritten
      stats.filesReplaced += filesReplaced
      cleaner.told.delete(store)
      // The coordinators' own records are superseded all the time, and nobody's data.
      if (filesReplaced > 0 && !isInternalTopic(store.identity.topic)) context.dropped(store.stream)
      if (isVoid) stats.voidPasses++
      else stats.passes++
      return isProgress
    }),
    Effect.catch((error) => Effect.as(failed(cleaner, store, error), false))
  )
})

const failed = (cleaner: Cleaner, store: PartitionStore, error: DiskError | StorageError): Effect.Effect<void> => {
  // The files went with the topic.
  if (store.deleted) return Effect.void
  if (!isShortage(error)) {
    return Effect.sync(() => giveUp(cleaner.context, cleaner.stats, store, error))
  }
  const isNews = !cleaner.told.has(store)
  cleaner.told.add(store)
  const sentence = `Compaction of ${store.segments.directory} waits: ${error.message} The log stays as it is; free some space.`
  return isNews ? Effect.logWarning(sentence) : Effect.void
}

const giveUp = (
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
    `The log in ${store.segments.directory} is not compacted any more until the next start; all others are. ${error.message}`
  )
}

/** Debt beyond a tenth of a second is slept off. */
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

export const layer = (options: LogCleanerOptions): Layer.Layer<LogCleaner, never, PartitionStores | Settler> =>
  Layer.effect(LogCleaner, make(options))
