/**
 * Retention deletes old data. One fiber checks all partitions with a delete policy every
 * `log.retention.check.interval.ms`.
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
import { planRetention, type RetainedLog, type RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import type { LogSegment } from "@chronik-effect/core/log/SegmentRolls.ts"
import { type ExpiryTime, plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Clock, Context, Duration, Effect, Layer } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { deriveConditions } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { ageClockMillis, expiryTimeOf, onAgeClock } from "./Ages.ts"
import type { Hold, Holds } from "./Holds.ts"
import { type Kept, KeptRecords } from "./KeptRecords.ts"

export interface RetentionOptions {
  /** `log.retention.check.interval.ms`. */
  readonly checkIntervalMs: number
  /** Whether rounds delete nothing until `respect` is called. */
  readonly awaitsHolds?: boolean
}

/** One round for the tiered logs. `plan` returns a log's new start, given the segments before its local ones. */
export type TierRetention = (
  plan: (store: PartitionStore, startOffset: number, older: ReadonlyArray<RetentionSegment>) => number
) => Effect.Effect<void>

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
    /** Makes the next periodic round skip a topic, if that round begins within `UNDO_MS`. */
    readonly postpone: (topicId: string) => void
    /** Until this is called, tiered logs keep all their records. */
    readonly delegate: (tiered: TierRetention) => void
    /** Sets how each round learns its holds. */
    readonly respect: (holds: Effect.Effect<Holds>) => void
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

/** Starts the periodic rounds. */
const repeat = Effect.fnUntraced(function* (
  options: RetentionOptions,
  roundWithout: (skipped: Pick<ReadonlySet<string>, "has">) => Effect.Effect<number>
) {
  const clock = yield* Clock.Clock
  const undoMs = Math.min(UNDO_MS, options.checkIntervalMs)
  /** When each topic was postponed, on the monotonic clock. Every periodic round removes the expired entries. */
  const postponed = new Map<string, bigint>()
  yield* supervise(
    { name: "retention", part: "log", waits: { time: "its next round" }, restart: withBackoff },
    Effect.gen(function* () {
      while (true) {
        yield* asIdle(Effect.sleep(Duration.millis(postponed.size > 0 ? undoMs : options.checkIntervalMs)))
        const dueNanos = clock.monotonicTimeNanosUnsafe() - BigInt(undoMs) * 1_000_000n
        for (const [topicId, atNanos] of postponed) if (atNanos <= dueNanos) postponed.delete(topicId)
        yield* roundWithout(postponed)
      }
    })
  )
  return {
    check: roundWithout(postponed),
    postpone: (topicId: string): void => void postponed.set(topicId, clock.monotonicTimeNanosUnsafe())
  }
})

const make = Effect.fnUntraced(function* (options: RetentionOptions) {
  const stores = yield* PartitionStores
  const { context } = stores
  let retainTiered: TierRetention = () => Effect.void
  let readHolds: Effect.Effect<Holds> | undefined = options.awaitsHolds ? undefined : Effect.succeed(() => undefined)
  const keptRecords = new KeptRecords(context.wallClock)
  yield* deriveConditions(keptRecords.conditions)
  const roundWithout = Effect.fnUntraced(function* (skipped: Pick<ReadonlySet<string>, "has">) {
    if (readHolds === undefined) return 0
    const holdOf = yield* readHolds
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
      const hold = holdOf(store, store.logStartOffset)
      let before = store.logStartOffset
      if (!skipped.has(store.identity.topicId) && applyRetention(store, context.nowMillis(), hold)) moved++
      while (store.logStartOffset > before) {
        before = store.logStartOffset
        yield* pace
        if (!skipped.has(store.identity.topicId)) applyRetention(store, context.nowMillis(), hold)
      }
      noteKept(store, [], store.logStartOffset)
      seen++
      yield* pace
    }
    yield* retainTiered((store, start, older) => {
      noteKept(store, older, start)
      if (skipped.has(store.identity.topicId)) return start
      const log = logOf(store, start, older, SEGMENTS_PER_STEP)
      return planRetention(log, store.identity.settings(), expiryTimeOf(context), holdOf(store, start)?.offset)
    })
    yield* keptRecords.endRound(kept)
    yield* Effect.annotateCurrentSpan({ "chronik.partitions": seen, "chronik.partitions_trimmed": moved })
    return moved
  }, Effect.withSpan("log retention"))
  return Retention.of({
    round: roundWithout(new Set()),
    measure: Effect.asVoid(roundWithout({ has: () => true })),
    delegate: (tiered) => {
      retainTiered = tiered
    },
    respect: (holds) => {
      readHolds = holds
    },
    keptByClock: keptRecords.keptByClock,
    watchPoints: keptRecords.watchPoints,
    ...(yield* repeat(options, roundWithout))
  })
})

/** Returns a log's oldest segments for planning. `older` precedes the local ones, of which `filesMax` are examined. */
const logOf = (
  store: PartitionStore,
  startOffset: number,
  older: ReadonlyArray<RetentionSegment>,
  filesMax: number
): RetainedLog => ({
  segments: older.concat(retentionSegments(store, store.rolls.oldest(startOffset, filesMax))),
  startOffset,
  endOffset: Math.min(store.listener.highWatermark(), store.logEndOffset)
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

/** A file that compaction has reduced to a filler has no age of its own, and expires with the segment after it. */
const retentionSegments = (
  store: PartitionStore,
  all: ReadonlyArray<LogSegment>,
  timesOf?: (segment: LogSegment) => Partial<LogSegment>
): ReadonlyArray<RetentionSegment> => {
  const segments: Array<RetentionSegment> = []
  for (const segment of all.toReversed()) {
    const next = segments.at(-1)
    const own = toRetentionSegment(store, timesOf === undefined ? segment : { ...segment, ...timesOf(segment) })
    const isEmptied = segment.maxTimestamp < 0 && segment.bytes === HEADER_BYTES
    segments.push(isEmptied && next !== undefined ? { ...own, maxTimestamp: next.maxTimestamp } : own)
  }
  return segments.reverse()
}

/**
 * Returns a segment's input for retention planning. Records without timestamps count as being as old as the last
 * observed change to their segment.
 */
const toRetentionSegment = (
  store: PartitionStore,
  { baseOffset, endOffset, bytes, maxTimestamp, changedMillis }: LogSegment
): RetentionSegment => ({
  baseOffset,
  endOffset,
  bytes,
  maxTimestamp: onAgeClock(store, endOffset - 1, maxTimestamp < 0 ? changedMillis : maxTimestamp)
})

export const layer = (options: RetentionOptions): Layer.Layer<Retention, never, PartitionStores | Observability> =>
  Layer.effect(Retention, make(options))
