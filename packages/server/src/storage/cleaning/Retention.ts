/**
 * Retention deletes old data. One fiber checks all partitions with a delete policy, whenever `RetentionSchedule` says so.
 *
 * `core/log/Retention` plans the deletion by segment, using the segments that Kafka would have rolled, whether they are
 * in files or still in the WAL. The log start offset is advanced through the partition, so that fetches see it,
 * and the files are then deleted. Because this fiber runs periodically, it also expires producers, and retries a
 * producer snapshot that a deletion is waiting for.
 *
 * Two mistakes do not delete anything at once: a jump of the wall clock (`core/log/ClockJumps`), and a config change,
 * which the operator has a moment to undo.
 */

import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { KeptByClock, KeptPoints } from "@chronik-effect/core/conditions/ClockConditions.ts"
import { UNDO_MS } from "@chronik-effect/core/config/RetentionChange.ts"
import { isInDoubt } from "@chronik-effect/core/log/ClockJumps.ts"
import { TABLES_PER_EXPIRY } from "@chronik-effect/core/log/ProducerState.ts"
import { planRetention, type RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import { type ExpiryTime, plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Context, Effect, Layer } from "effect"
import { deriveConditions, NodeHealth } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { ageClockMillis, expiryTimeOf } from "./Ages.ts"
import type { Configs, Hold, ReadHolds } from "./Holds.ts"
import { type Kept, KeptRecords } from "./KeptRecords.ts"
import { logOf, retentionSegments, type TierRetention } from "./RetainedLogs.ts"
import { localBytesOf, type Previewed, type Previews, previewLogs } from "./RetentionPreview.ts"
import { type Spared, scheduleRounds } from "./RetentionSchedule.ts"

export interface RetentionOptions {
  /** `log.retention.check.interval.ms`. */
  readonly checkIntervalMs: number
  /** The same while the disk is full. */
  readonly fullCheckIntervalMs?: number | undefined
  /** Whether rounds delete nothing until `respect` is called. */
  readonly awaitsHolds?: boolean
}

export class Retention extends Context.Service<
  Retention,
  {
    /** Runs one round over all partitions now. Returns the number of untiered ones whose log start offset moved. */
    readonly round: Effect.Effect<number>
    /** Like `round`, but spares the postponed topics, as a periodic round does. */
    readonly check: Effect.Effect<number>
    /** Updates the conditions as a round does, but deletes no record. */
    readonly measure: Effect.Effect<void>
    /** Returns what the last round and the last sweep of the archive have kept, if the clock is still in doubt. */
    readonly keptByClock: () => KeptByClock
    /** Sets the function that returns the restore points which stay only because of the clock. */
    readonly watchPoints: (kept: () => KeptPoints | undefined) => void
    /** How long `postpone` spares a topic. */
    readonly undoMs: number
    /** Returns what the round after `undoMs` would do to each log under other configs. It omits a log that it cannot see. */
    readonly preview: (settings: Previewed, configs: Configs) => Effect.Effect<Previews>
    /** Spares a topic for `undoMs`, and then runs a round for it. */
    readonly postpone: (topicId: string) => void
    /** Until this is called, tiered logs keep all their records. */
    readonly delegate: (tiered: TierRetention) => void
    /** Sets how each round learns its holds. */
    readonly respect: (holds: ReadHolds) => void
  }
>()("chronik/Retention") {}

/** The number of segments that one step examines, and so can delete. */
export const SEGMENTS_PER_STEP = 500

/** Scans all of a log's producers. An expired one counts against the node's limit until a scan finds it. */
export const expireAllProducers = Effect.fnUntraced(function* ({ producers, listener, context }: PartitionStore) {
  for (let left = producers.tables.length; left > 0; left -= TABLES_PER_EXPIRY) {
    listener.expireProducers(context.nowMillis())
    yield* pace
  }
})

/** Applies retention step by step, until nothing is left or the topic is spared. Returns whether the log's start moved. */
const applyFully = Effect.fnUntraced(function* (store: PartitionStore, hold: Hold | undefined, skipped: Spared) {
  const step = (): boolean =>
    !skipped.has(store.identity.topicId) && applyRetention(store, store.context.nowMillis(), hold)
  let before = store.logStartOffset
  const isMoved = step()
  while (store.logStartOffset > before) {
    before = store.logStartOffset
    yield* pace
    step()
  }
  return isMoved
})

const make = Effect.fnUntraced(function* (options: RetentionOptions) {
  const stores = yield* PartitionStores
  const { context } = stores
  const health = yield* NodeHealth
  const undoMs = Math.min(UNDO_MS, options.checkIntervalMs)
  let tiers: TierRetention = { round: () => Effect.void, preview: () => Effect.succeed([]) }
  let readHolds: ReadHolds | undefined = options.awaitsHolds ? undefined : () => Effect.succeed(() => undefined)
  const keptRecords = new KeptRecords(context.wallClock)
  yield* deriveConditions(keptRecords.conditions)
  const roundWithout = Effect.fnUntraced(function* (skipped: Spared) {
    if (readHolds === undefined) return 0
    const holdOf = yield* readHolds()
    context.wallClock.settle()
    let moved = 0
    let seen = 0
    const kept = new Map<PartitionStore, Kept>()
    const noteKept = (store: PartitionStore, older: ReadonlyArray<RetentionSegment>, startOffset: number): void => {
      const found = keptOf(store, startOffset, older, holdOf(store, startOffset))
      if (found === undefined) kept.delete(store)
      else kept.set(store, found)
    }
    for (const store of [...stores.all()]) {
      if (store.producers.tables.length > TABLES_PER_EXPIRY) yield* expireAllProducers(store)
      if (hasLimits(store)) yield* store.rolls.updateFully()
      if (yield* applyFully(store, holdOf(store, store.logStartOffset), skipped)) moved++
      noteKept(store, [], store.logStartOffset)
      seen++
      yield* pace
    }
    yield* tiers.round((store, start, older) => {
      noteKept(store, older, start)
      if (skipped.has(store.identity.topicId)) return start
      const log = logOf(store, start, older, SEGMENTS_PER_STEP)
      return planRetention(log, store.identity.settings(), expiryTimeOf(context), holdOf(store, start)?.offset)
    })
    yield* keptRecords.endRound(kept)
    yield* Effect.annotateCurrentSpan({ "chronik.partitions": seen, "chronik.partitions_trimmed": moved })
    return moved
  }, Effect.withSpan("log retention"))
  const preview = (settings: Previewed, configs?: Configs): Effect.Effect<Previews> =>
    readHolds === undefined
      ? Effect.succeed(new Map())
      : Effect.flatMap(readHolds(configs), (holdOf) => previewLogs(settings, { ...options, undoMs, holdOf, tiers }))
  const announce = (topicIds: Spared): Effect.Effect<void> => {
    const changed = [...stores.all()].filter((store) => topicIds.has(store.identity.topicId))
    return Effect.map(preview(new Map(changed.map((store) => [store, store.identity.settings()]))), (previews) => {
      health.expiringBytes = localBytesOf(previews) || undefined
    })
  }
  const schedule = yield* scheduleRounds({ ...options, undoMs, roundWithout, announce })
  return Retention.of({
    round: roundWithout(new Set()),
    measure: Effect.asVoid(roundWithout({ has: () => true })),
    undoMs,
    preview,
    delegate: (tiered) => {
      tiers = tiered
    },
    respect: (holds) => {
      readHolds = holds
    },
    keptByClock: keptRecords.keptByClock,
    watchPoints: keptRecords.watchPoints,
    ...schedule
  })
})

/** Returns what retention would delete without the hold, and also without the doubt. It examines all segments. */
const keptOf = (
  store: PartitionStore,
  startOffset: number,
  older: ReadonlyArray<RetentionSegment>,
  hold: Hold | undefined
): Kept | undefined => {
  if (store.deleted || !hasLimits(store)) return undefined
  if (hold === undefined && !isInDoubt(store.context.wallClock.doubt())) return undefined
  const log = logOf(store, startOffset, older, Number.POSITIVE_INFINITY)
  const expiredBytes = (time: ExpiryTime, heldOffset?: number): number => {
    const end = planRetention(log, store.identity.settings(), time, heldOffset)
    return log.segments.reduce((sum, one) => sum + (one.endOffset <= end ? one.bytes : 0), 0)
  }
  const time = expiryTimeOf(store.context)
  const unheldBytes = expiredBytes(time)
  const heldBytes = unheldBytes - expiredBytes(time, hold?.offset)
  const sparedBytes = expiredBytes(plainTime(time.nowMs)) - unheldBytes
  return heldBytes > 0 || sparedBytes > 0 ? { hold, heldBytes, sparedBytes } : undefined
}

export const hasLimits = (store: PartitionStore): boolean => {
  const { deletes, retentionMs, retentionBytes } = store.identity.settings()
  return deletes && (retentionMs >= 0 || retentionBytes >= 0)
}

/** Applies one step of retention to a partition. Returns whether its log start offset moved. */
export const applyRetention = (store: PartitionStore, nowMillis: number, hold?: Hold): boolean => {
  if (store.deleted) return false
  const { listener } = store
  const time = expiryTimeOf(store.context, nowMillis)
  listener.expireProducers(nowMillis)
  if (store.manifest.awaitsSnapshot) store.storedProducers.save()
  else store.storedProducers.saveAges(nowMillis)
  if (!hasLimits(store) || store.identity.settings().isTiered) return false
  const log = logOf(store, store.logStartOffset, [], SEGMENTS_PER_STEP)
  const start = planRetention(log, store.identity.settings(), time, hold?.offset)
  if (start <= store.logStartOffset) return false
  if (costlyAssertions) assert(start <= listener.highWatermark(), "retention must delete only committed records")
  listener.startAt(start)
  return true
}

/** Returns the offset below which a tiered log need not be on disk. A wrong clock loses nothing here. */
export const offloadOffsetOf = (store: PartitionStore, filesMax: number = SEGMENTS_PER_STEP): number => {
  const { localRetentionMs: retentionMs, localRetentionBytes: retentionBytes, importSource } = store.identity.settings()
  const endOffset = Math.min(store.listener.lastStableOffset(), store.logEndOffset)
  const limits = { retentionMs, retentionBytes }
  // An import's fillers have no timestamps, and must not keep the old records behind them on disk.
  // Neither must a timestamp in the future.
  const segments = retentionSegments(
    store,
    store.rolls.oldest(store.logStartOffset, filesMax),
    ({ maxTimestamp, changedMillis }) => ({
      maxTimestamp: Math.min(maxTimestamp, changedMillis),
      changedMillis: importSource === "" ? changedMillis : 0
    })
  )
  const log = { segments, startOffset: store.logStartOffset, endOffset }
  const offset = planRetention(log, limits, plainTime(ageClockMillis(store.context)))
  // A filler takes its age from the next segment, which may be one that was not examined.
  const firstKept = segments.find(
    (one) => one.endOffset > offset && (one.bytes !== HEADER_BYTES || one === segments.at(-1))
  )
  const isUndecided = firstKept?.endOffset === Number.POSITIVE_INFINITY
  return isUndecided ? offloadOffsetOf(store, 10 * filesMax) : offset
}

/** Returns the size of the segments that the local retention lets go, but that the tier does not have yet. */
export const backlogBytesOf = (store: PartitionStore, tierEnd: number = store.logStartOffset): number => {
  const end = offloadOffsetOf(store)
  if (end <= tierEnd) return 0
  const due = store.rolls.segments().filter(({ endOffset }) => endOffset > tierEnd && endOffset <= end)
  return due.reduce((sum, { bytes }) => sum + bytes, 0)
}

export const layer = (options: RetentionOptions): Layer.Layer<Retention, never, PartitionStores | Observability> =>
  Layer.effect(Retention, make(options))
