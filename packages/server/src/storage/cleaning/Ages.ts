/**
 * The clock by which retention and compaction judge the age of records. It is the wall clock, unless a test has skipped
 * time (`SkippedTime`). A record then ages only by the time that was skipped after it arrived.
 */
import type { ExpiryTime } from "@chronik-effect/core/model/Expiry.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import type { StoreContext } from "../log/StoreContext.ts"

export const ageClockMillis = (context: StoreContext): number => context.nowMillis() + context.skipped.totalMs()

/** Reads this clock together with its doubt. `nowMillis` must have been read in the same tick. */
export const expiryTimeOf = (context: StoreContext, nowMillis: number = context.nowMillis()): ExpiryTime => ({
  nowMs: nowMillis + context.skipped.totalMs(),
  doubtedMs: context.wallClock.doubt().doubtedMs
})

/** Converts the timestamp of the record at `offset` to this clock. A missing timestamp stays -1. */
export const onAgeClock = ({ context, identity }: PartitionStore, offset: number, timestamp: number): number =>
  timestamp < 0 ? timestamp : timestamp + context.skipped.beforeMs(identity, offset)

interface Timed {
  readonly baseOffset: number
  readonly endOffset: number
  readonly firstTimestamp: number
  readonly maxTimestamp: number
}

/** Converts the timestamps of a segment to this clock. */
export const segmentOnAgeClock = <Segment extends Timed>(store: PartitionStore, segment: Segment): Segment => ({
  ...segment,
  firstTimestamp: onAgeClock(store, segment.baseOffset, segment.firstTimestamp),
  maxTimestamp: onAgeClock(store, segment.endOffset - 1, segment.maxTimestamp)
})
