/**
 * Retention deletes old data. One fiber checks all partitions with a delete policy every
 * `log.retention.check.interval.ms`.
 *
 * `core/log/Retention` plans the deletion by segment, using the segments that Kafka would have rolled, whether they are
 * in files or still in the WAL. The log start offset is advanced through the partition, so that fetches see it,
 * and the files are then deleted. Because this fiber runs periodically, it also expires producers, and retries a
 * producer snapshot that a deletion is waiting for.
 */
import { planRetention, type RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import type { LogSegment } from "@chronik-effect/core/log/SegmentRolls.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { Context, Duration, Effect, Layer } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { onAgeClock } from "./Ages.ts"

export interface RetentionOptions {
  /** `log.retention.check.interval.ms`. */
  readonly checkIntervalMs: number
}

export class Retention extends Context.Service<
  Retention,
  {
    /** Runs one round over all partitions now. Returns the number whose log start offset moved. */
    readonly round: Effect.Effect<number>
  }
>()("chronik/Retention") {}

/** The number of partitions to check before yielding to the event loop. */
const STORES_PER_TICK = 64

const make = Effect.fnUntraced(function* (options: RetentionOptions) {
  const stores = yield* PartitionStores
  const round = Effect.gen(function* () {
    let moved = 0
    let seen = 0
    for (const store of [...stores.all()]) {
      if (hasLimits(store)) yield* store.rolls.updateFully()
      if (applyRetention(store, stores.context.nowMillis())) moved++
      if (++seen % STORES_PER_TICK === 0) yield* Effect.yieldNow
    }
    yield* Effect.annotateCurrentSpan({ "chronik.partitions": seen, "chronik.partitions_trimmed": moved })
    return moved
  }).pipe(Effect.withSpan("log retention"))
  yield* supervise(
    { name: "retention", part: "log", waits: { time: "its next round" }, restart: withBackoff },
    Effect.gen(function* () {
      while (true) {
        yield* asIdle(Effect.sleep(Duration.millis(options.checkIntervalMs)))
        yield* round
      }
    })
  )
  return Retention.of({ round })
})

const hasLimits = (store: PartitionStore): boolean => {
  const { deletes, retentionMs, retentionBytes } = store.identity.settings()
  return deletes && (retentionMs >= 0 || retentionBytes >= 0)
}

/** Applies retention to one partition. Returns whether its log start offset moved. */
export const applyRetention = (store: PartitionStore, nowMillis: number): boolean => {
  if (store.deleted) return false
  const { listener } = store
  listener.expireProducers(nowMillis)
  if (store.manifest.awaitsSnapshot) store.saveProducers()
  if (!hasLimits(store)) return false
  const start = planRetention(
    retentionSegments(store),
    store.logStartOffset,
    Math.min(listener.highWatermark(), store.logEndOffset),
    store.identity.settings(),
    nowMillis + store.context.skipped.totalMs()
  )
  if (start <= store.logStartOffset) return false
  listener.startAt(start)
  return true
}

/** A file that compaction has reduced to a filler has no age of its own, and expires with the segment after it. */
const retentionSegments = (store: PartitionStore): ReadonlyArray<RetentionSegment> => {
  const segments: Array<RetentionSegment> = []
  for (const segment of store.rolls.segments().toReversed()) {
    const next = segments.at(-1)
    const own = toRetentionSegment(store, segment)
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

export const layer = (options: RetentionOptions): Layer.Layer<Retention, never, PartitionStores> =>
  Layer.effect(Retention, make(options))
