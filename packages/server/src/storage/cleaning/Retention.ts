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
import { UNDO_MS } from "@chronik-effect/core/config/RetentionChange.ts"
import type { ClockJumps } from "@chronik-effect/core/log/ClockJumps.ts"
import { TABLES_PER_EXPIRY } from "@chronik-effect/core/log/ProducerState.ts"
import { planRetention, type RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import type { LogSegment } from "@chronik-effect/core/log/SegmentRolls.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Clock, Context, Duration, Effect, Layer } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { ClockHistory, type PeerClocks, watchClockJumps } from "../../actor/WallClock.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { deriveConditions } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { ageClockMillis, onAgeClock, withoutJumps } from "./Ages.ts"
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

/** Starts the periodic rounds, and returns `postpone`. */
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
  return (topicId: string): void => void postponed.set(topicId, clock.monotonicTimeNanosUnsafe())
})

const make = Effect.fnUntraced(function* (options: RetentionOptions) {
  const stores = yield* PartitionStores
  const observeJumps = yield* watchClockJumps("always")
  const history = yield* ClockHistory
  let retainTiered: TierRetention = () => Effect.void
  let readHolds: Effect.Effect<Holds> | undefined = options.awaitsHolds ? undefined : Effect.succeed(() => undefined)
  const keptRecords = new KeptRecords()
  yield* deriveConditions(keptRecords.conditions)
  const roundWithout = Effect.fnUntraced(function* (skipped: Pick<ReadonlySet<string>, "has">) {
    if (readHolds === undefined) return 0
    const holdOf = yield* readHolds
    let moved = 0
    let seen = 0
    const kept = new Map<PartitionStore, Kept>()
    const noteKept = (store: PartitionStore, older: ReadonlyArray<RetentionSegment>, startOffset: number): void => {
      const found = keptOf(store, { older, startOffset, jumps: observeJumps(), hold: holdOf(store) })
      if (found === undefined) kept.delete(store)
      else kept.set(store, found)
    }
    for (const store of [...stores.all()]) {
      if (store.producers.tables.length > TABLES_PER_EXPIRY) yield* expireAllProducers(store)
      if (hasLimits(store)) yield* store.rolls.updateFully()
      if (skipped.has(store.identity.topicId)) continue
      const nowMillis = stores.context.nowMillis()
      const jumps = observeJumps()
      const hold = holdOf(store)
      let before = store.logStartOffset
      if (applyRetention(store, nowMillis, jumps, hold)) moved++
      while (store.logStartOffset > before) {
        before = store.logStartOffset
        yield* pace
        if (!skipped.has(store.identity.topicId))
          applyRetention(store, stores.context.nowMillis(), observeJumps(), hold)
      }
      noteKept(store, [], store.logStartOffset)
      seen++
      yield* pace
    }
    yield* retainTiered((store, start, older) => {
      if (skipped.has(store.identity.topicId)) return start
      noteKept(store, older, start)
      return plannedStart(store, stores.context.nowMillis(), observeJumps(), start, older, holdOf(store))
    })
    const { jumpedMs, isAheadOfPeers } = observeJumps()
    const state = isAheadOfPeers ? "ahead-of-peers" : history?.save() ? "stored" : "unstored"
    yield* keptRecords.endRound(kept, jumpedMs > 0 ? { state, jumpedMs } : undefined)
    yield* Effect.annotateCurrentSpan({ "chronik.partitions": seen, "chronik.partitions_trimmed": moved })
    return moved
  }, Effect.withSpan("log retention"))
  return Retention.of({
    round: roundWithout(new Set()),
    delegate: (tiered) => {
      retainTiered = tiered
    },
    respect: (holds) => {
      readHolds = holds
    },
    postpone: yield* repeat(options, roundWithout)
  })
})

interface Keepers {
  readonly older: ReadonlyArray<RetentionSegment>
  readonly startOffset: number
  readonly jumps: ClockJumps
  readonly hold: Hold | undefined
}

/** Returns what retention would delete without the hold, and also without the clock's jumps. It examines all segments. */
const keptOf = (store: PartitionStore, { older, startOffset, jumps, hold }: Keepers): Kept | undefined => {
  if ((hold === undefined && jumps.jumpedMs === 0) || store.deleted || !hasLimits(store)) return undefined
  const segments = older.concat(retentionSegments(store, store.rolls.oldest(startOffset, Number.POSITIVE_INFINITY)))
  const endOffset = Math.min(store.listener.highWatermark(), store.logEndOffset)
  const expiredBytes = (all: ReadonlyArray<RetentionSegment>, heldOffset?: number): number => {
    const limits = store.identity.settings()
    const end = planRetention(all, startOffset, endOffset, limits, ageClockMillis(store.context), heldOffset)
    return all.reduce((sum, one) => sum + (one.endOffset <= end ? one.bytes : 0), 0)
  }
  const younger = segments.map((one) => withoutJumps(one, jumps))
  const unheldBytes = expiredBytes(younger)
  const heldBytes = unheldBytes - expiredBytes(younger, hold?.offset)
  const sparedBytes = expiredBytes(segments) - unheldBytes
  return heldBytes > 0 || sparedBytes > 0 ? { hold, heldBytes, sparedBytes } : undefined
}

export const hasLimits = (store: PartitionStore): boolean => {
  const { deletes, retentionMs, retentionBytes } = store.identity.settings()
  return deletes && (retentionMs >= 0 || retentionBytes >= 0)
}

/** Applies one step of retention to a partition. Returns whether its log start offset moved. */
export const applyRetention = (store: PartitionStore, nowMillis: number, jumps?: ClockJumps, hold?: Hold): boolean => {
  if (store.deleted) return false
  const { listener } = store
  listener.expireProducers(nowMillis)
  if (store.manifest.awaitsSnapshot) store.storedProducers.save()
  else store.storedProducers.saveAges(nowMillis)
  if (!hasLimits(store) || store.identity.settings().isTiered) return false
  const start = plannedStart(store, nowMillis, jumps, store.logStartOffset, [], hold)
  if (start <= store.logStartOffset) return false
  if (costlyAssertions) assert(start <= listener.highWatermark(), "retention must delete only committed records")
  listener.startAt(start)
  return true
}

const plannedStart = (
  store: PartitionStore,
  nowMillis: number,
  jumps?: ClockJumps,
  startOffset: number = store.logStartOffset,
  older: ReadonlyArray<RetentionSegment> = [],
  hold?: Hold
): number =>
  planRetention(
    older
      .concat(retentionSegments(store, store.rolls.oldest(startOffset, SEGMENTS_PER_STEP)))
      .map((one) => withoutJumps(one, jumps)),
    startOffset,
    Math.min(store.listener.highWatermark(), store.logEndOffset),
    store.identity.settings(),
    nowMillis + store.context.skipped.totalMs(),
    hold?.offset
  )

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
  const offset = planRetention(segments, store.logStartOffset, endOffset, limits, ageClockMillis(store.context))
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

export const layer = (
  options: RetentionOptions
): Layer.Layer<Retention, never, PartitionStores | ClockHistory | Observability | PeerClocks> =>
  Layer.effect(Retention, make(options))
