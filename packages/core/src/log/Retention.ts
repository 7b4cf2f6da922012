/**
 * Retention planning: decides from segment statistics which segment files of a partition can be deleted.
 *
 * The rules are Kafka's. Whole segments are deleted, oldest first. A segment is deleted if its largest timestamp is
 * older than `retention.ms`, if the log would still have at least `retention.bytes` without it, or if it lies entirely
 * below the log start offset. Nothing at or beyond `endOffset` (the high watermark) is deleted. The active segment is
 * treated like any other.
 */
import { assert } from "../base/Assert.ts"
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

/**
 * Returns the log start offset after retention: the end of the last deleted segment, or `logStartOffset` if nothing is
 * deleted. No record from `heldOffset` on expires by age.
 */
export const planRetention = (
  segments: ReadonlyArray<RetentionSegment>,
  logStartOffset: number,
  endOffset: number,
  limits: RetentionLimits,
  nowMillis: number,
  heldOffset: number = Number.POSITIVE_INFINITY
): number => {
  let total = 0
  for (const segment of segments) total += segment.bytes
  let start = logStartOffset
  let excess = limits.retentionBytes < 0 ? -1 : total - limits.retentionBytes
  for (const segment of segments) {
    if (segment.endOffset > endOffset) break
    const below = segment.endOffset <= logStartOffset
    const expired =
      limits.retentionMs >= 0 && segment.maxTimestamp >= 0 && nowMillis - segment.maxTimestamp > limits.retentionMs
    const oversize = excess >= segment.bytes && segment.bytes > 0
    if (!below && !expired && !oversize) break
    if (!below && !oversize && segment.endOffset > heldOffset) break
    excess -= segment.bytes
    start = Math.max(start, segment.endOffset)
  }
  assert(start === logStartOffset || start <= endOffset, "retention must delete only committed records")
  return start
}
