import { planRetention, type RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import { describe, expect, it } from "vitest"

/** Segments of 100 bytes and ten offsets each. */
const segmentsOf = (timestamps: ReadonlyArray<number>): ReadonlyArray<RetentionSegment> =>
  timestamps.map((maxTimestamp, i) => ({ baseOffset: i * 10, endOffset: i * 10 + 10, bytes: 100, maxTimestamp }))

const DEFAULTS = {
  segments: segmentsOf([1_000, 2_000, 3_000, 4_000]),
  startOffset: 0,
  endOffset: 40,
  retentionMs: -1,
  retentionBytes: -1,
  nowMs: 4_000,
  doubtedMs: (_sinceMs: number): number => 0,
  heldOffset: Number.POSITIVE_INFINITY
}

type Row = readonly [rule: string, given: Partial<typeof DEFAULTS>, startOffset: number]

const check = (...[, given, startOffset]: Row): void => {
  const all = { ...DEFAULTS, ...given }
  expect(planRetention(all, all, all, all.heldOffset)).toBe(startOffset)
}

// The rules of `UnifiedLog.deleteOldSegments`.
describe("as in Kafka", () => {
  it.each<Row>([
    ["nothing is deleted without limits", { nowMs: 1e12 }, 0],
    ["a segment stays while its age equals retention.ms", { retentionMs: 1_000, nowMs: 3_000 }, 10],
    ["a segment goes a millisecond later", { retentionMs: 1_000, nowMs: 3_001 }, 20],
    ["retention.ms=0 keeps only the current millisecond", { retentionMs: 0 }, 30],
    ["the active segment expires too", { retentionMs: 0, nowMs: 4_001 }, 40],
    ["a segment goes if exactly retention.bytes remain", { retentionBytes: 300 }, 10],
    ["a segment stays if fewer would remain", { retentionBytes: 301 }, 0],
    ["only whole segments go", { retentionBytes: 150 }, 20],
    ["retention.bytes=0 deletes the active segment too", { retentionBytes: 0 }, 40],
    ["the time deletes more than the size", { retentionBytes: 300, retentionMs: 500 }, 30],
    ["the size deletes more than the time", { retentionBytes: 100, retentionMs: 2_500 }, 30],
    ["the size stops at the high watermark", { retentionBytes: 0, endOffset: 25 }, 20],
    ["the time stops at the high watermark", { retentionMs: 0, endOffset: 9 }, 0],
    ["a future timestamp keeps all later segments", { segments: segmentsOf([1, 9e9, 1, 1]), retentionMs: 1 }, 10],
    [
      "the size deletes a future timestamp, and the time continues behind it",
      { segments: segmentsOf([9e9, 1, 1, 4_000]), retentionMs: 1, retentionBytes: 300 },
      30
    ],
    ["the log start never moves back", { startOffset: 25 }, 25],
    [
      "a segment below the log start goes, however new its records are",
      { segments: segmentsOf([9e9, 2_000, 3_000]), startOffset: 10, retentionMs: 1_500 },
      20
    ],
    ["a segment that has the log start counts with its full size", { startOffset: 15, retentionBytes: 200 }, 20]
  ])("%s", check)
})

describe("beyond Kafka", () => {
  const beforeJump = (sinceMs: number): number => (sinceMs < 1_500 ? 2_001 : 0)
  const group = [{ ...segmentsOf([2_000])[0]!, isGroup: true }]
  it.each<Row>([
    ["a segment of unknown age stays", { segments: segmentsOf([-1]), retentionMs: 1 }, 0],
    ["a hold keeps the segment of its offset", { retentionMs: 1, heldOffset: 19 }, 10],
    ["a hold keeps no earlier segment", { retentionMs: 1, heldOffset: 20 }, 20],
    ["a hold does not stop retention.bytes", { retentionMs: 1, retentionBytes: 200, heldOffset: 0 }, 20],
    ["time in doubt does not count", { retentionMs: 999, doubtedMs: beforeJump }, 0],
    ["the rest of the time counts, and later data ages normally", { retentionMs: 998, doubtedMs: beforeJump }, 30],
    ["a doubt does not stop retention.bytes", { retentionBytes: 200, doubtedMs: () => 1e12 }, 20],
    ["a group may have data from before a jump", { segments: group, retentionMs: 999, doubtedMs: beforeJump }, 0]
  ])("%s", check)
})
