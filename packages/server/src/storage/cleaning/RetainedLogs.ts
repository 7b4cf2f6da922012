/** Presents a partition's log to `core/log/Retention`, with the segments that Kafka would have rolled. */

import type { RetainedLog, RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import type { LogSegment } from "@chronik-effect/core/log/SegmentRolls.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { onAgeClock } from "./Ages.ts"

/** Returns a log's new start, given the segments before its local ones. */
export type TierPlan = (store: PartitionStore, startOffset: number, older: ReadonlyArray<RetentionSegment>) => number

export interface TierRetention {
  /** One round for the tiered logs. */
  readonly round: (plan: TierPlan) => Effect.Effect<void>
  /**
   * Shows tiered logs to `plan` as a round would, and deletes nothing. Its last call for a log has the best view. Returns the
   * logs whose catalog could not be read.
   */
  readonly preview: (
    stores: ReadonlyArray<PartitionStore>,
    plan: TierPlan
  ) => Effect.Effect<ReadonlyArray<PartitionStore>>
}

/** Returns a log's oldest segments for planning. `older` precedes the local ones, of which `filesMax` are examined. */
export const logOf = (
  store: PartitionStore,
  startOffset: number,
  older: ReadonlyArray<RetentionSegment>,
  filesMax: number
): RetainedLog => ({
  segments: older.concat(retentionSegments(store, store.rolls.oldest(startOffset, filesMax))),
  startOffset,
  endOffset: Math.min(store.listener.highWatermark(), store.logEndOffset)
})

/** A file that compaction has reduced to a filler has no age of its own, and expires with the segment after it. */
export const retentionSegments = (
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
