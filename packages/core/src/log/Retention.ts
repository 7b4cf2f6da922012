/**
 * Retention planning: decides from segment statistics which segment files of a partition can be deleted.
 *
 * The rules are Kafka's. Whole segments are deleted, oldest first. A segment is deleted if its largest timestamp is
 * older than `retention.ms`, if the log would still have at least `retention.bytes` without it, or if it lies entirely
 * below the log start offset. Nothing at or beyond `endOffset` (the high watermark) is deleted. The active segment is
 * treated like any other.
 */
import { assert } from "../base/Assert.ts"
import { type ExpiryTime, mayExpire } from "../model/Expiry.ts"

export interface RetentionSegment {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** -1 if no record has a timestamp, in which case the age is unknown. */
  readonly maxTimestamp: number
  /** Whether it stands for several segments, which may be much older than `maxTimestamp`. */
  readonly isGroup?: boolean
}

export interface RetentionLimits {
  /** -1: no limit. */
  readonly retentionMs: number
  /** -1: no limit. */
  readonly retentionBytes: number
}

export interface RetainedLog {
  /** Oldest first. */
  readonly segments: ReadonlyArray<RetentionSegment>
  readonly startOffset: number
  /** Nothing at or beyond this offset is deleted. */
  readonly endOffset: number
}

const hasExpired = (segment: RetentionSegment, retentionMs: number, time: ExpiryTime, heldOffset: number): boolean => {
  // A group may reach back to before any jump.
  const judged = segment.isGroup ? { nowMs: time.nowMs, doubtedMs: () => time.doubtedMs(0) } : time
  // Kafka keeps a segment whose age equals `retention.ms`.
  const keptMs = retentionMs < 0 ? retentionMs : retentionMs + 1
  return mayExpire(judged, keptMs, segment.maxTimestamp, segment.endOffset > heldOffset)
}

/**
 * Returns the log start offset after retention: the end of the last deleted segment, or `startOffset` if nothing is
 * deleted. No record from `heldOffset` on expires by age.
 */
export const planRetention = (
  { segments, startOffset, endOffset }: RetainedLog,
  limits: RetentionLimits,
  time: ExpiryTime,
  heldOffset: number = Number.POSITIVE_INFINITY
): number => {
  let total = 0
  for (const segment of segments) total += segment.bytes
  let start = startOffset
  let excess = limits.retentionBytes < 0 ? -1 : total - limits.retentionBytes
  for (const segment of segments) {
    if (segment.endOffset > endOffset) break
    const below = segment.endOffset <= startOffset
    const oversize = excess >= segment.bytes && segment.bytes > 0
    if (!below && !oversize && !hasExpired(segment, limits.retentionMs, time, heldOffset)) break
    excess -= segment.bytes
    start = Math.max(start, segment.endOffset)
  }
  assert(start === startOffset || start <= endOffset, "retention must delete only committed records")
  return start
}
