import { type CleanableFile, type CleanState, groupFiles, planCleaning } from "@chronik-effect/core/log/CleanPlan.ts"
import { describe, expect, it } from "vitest"

const LIMITS = { minCompactionLagMs: 0, maxCompactionLagMs: Number.MAX_SAFE_INTEGER, minCleanableDirtyRatio: 0.5 }
const STATE: CleanState = {
  logStartOffset: 0,
  cleanedOffset: 0,
  deleteHorizonMillis: Number.POSITIVE_INFINITY,
  endOffset: 1_000
}
const NOW = 100_000

/** Files of 100 offsets each. */
const files = (...bytes: ReadonlyArray<number>): ReadonlyArray<CleanableFile> =>
  bytes.map((size, i) => ({
    baseOffset: i * 100,
    endOffset: (i + 1) * 100,
    bytes: size,
    maxTimestamp: i * 1_000,
    firstTimestamp: i * 1_000
  }))

const plan = (sizes: ReadonlyArray<number>, state: Partial<CleanState> = {}, limits: Partial<typeof LIMITS> = {}) =>
  planCleaning(files(...sizes), { ...STATE, ...state }, { ...LIMITS, ...limits }, NOW)

describe("planCleaning", () => {
  it("has nothing to do without files, or if all are clean", () => {
    expect(plan([])).toBe(undefined)
    expect(plan([10, 10], { cleanedOffset: 200 })).toBe(undefined)
  })

  it("is due when the dirty share is above the ratio, and not at it", () => {
    expect(plan([10, 10], { cleanedOffset: 100 })).toBe(undefined)
    expect(plan([10, 11], { cleanedOffset: 100 })).toMatchObject({ reason: "dirty", dirtyFrom: 100, endOffset: 200 })
    expect(plan([10, 1], { cleanedOffset: 100 }, { minCleanableDirtyRatio: 0 })).toMatchObject({ dirtyBytes: 1 })
    expect(plan([5])).toMatchObject({ dirtyFrom: 0, endOffset: 100, dirtyRatio: 1 })
  })

  it("ends before the file that holds the first uncleanable offset", () => {
    expect(plan([10, 10, 10], { endOffset: 299 })).toMatchObject({ endOffset: 200 })
    expect(plan([10, 10, 10], { endOffset: 300 })).toMatchObject({ endOffset: 300 })
    expect(plan([10], { endOffset: 99 })).toBe(undefined)
  })

  it("leaves files alone whose newest record is younger than min.compaction.lag.ms", () => {
    expect(plan([10, 10, 10], {}, { minCompactionLagMs: NOW - 1_500 })).toMatchObject({ endOffset: 200 })
    expect(plan([10, 10, 10], {}, { minCompactionLagMs: NOW - 1_000 })).toMatchObject({ endOffset: 200 })
    expect(plan([10, 10, 10], {}, { minCompactionLagMs: NOW - 999 })).toMatchObject({ endOffset: 100 })
    expect(plan([10], {}, { minCompactionLagMs: NOW + 1 })).toBe(undefined)
  })

  it("is due by max.compaction.lag.ms whatever the ratio", () => {
    const state = { cleanedOffset: 100 }
    expect(plan([1_000, 1], state, { maxCompactionLagMs: NOW - 1_000 })).toBe(undefined)
    expect(plan([1_000, 1], state, { maxCompactionLagMs: NOW - 1_001 })).toMatchObject({ reason: "maxLag" })
  })

  it("is due when a tombstone has expired, even with nothing dirty", () => {
    const state = { cleanedOffset: 200, deleteHorizonMillis: NOW + 1 }
    expect(plan([10, 10], state)).toBe(undefined)
    const due = plan([10, 10], { ...state, deleteHorizonMillis: NOW })
    expect(due).toMatchObject({ reason: "deleteHorizon", dirtyFrom: 200, endOffset: 200, dirtyBytes: 0 })
    const partly = plan([10, 10], { cleanedOffset: 100, deleteHorizonMillis: NOW })
    expect(partly).toMatchObject({ reason: "deleteHorizon", dirtyFrom: 100, endOffset: 100, dirtyBytes: 0 })
  })

  it("skips a file that it has no information on, even for tombstones", () => {
    const state = { cleanedOffset: 200, deleteHorizonMillis: NOW }
    expect(plan([10], state)).toMatchObject({ reason: "deleteHorizon", endOffset: 200, filesEndOffset: 100 })
  })

  it("treats a file in which a pass ended as dirty from that point", () => {
    expect(plan([10, 10], { cleanedOffset: 50 })).toMatchObject({ dirtyFrom: 50, endOffset: 200, dirtyRatio: 1 })
  })

  it("begins at the first file when the log start has moved past what was cleaned", () => {
    const truncation = files(10, 10, 10).slice(1)
    expect(planCleaning(truncation, { ...STATE, cleanedOffset: 20 }, LIMITS, NOW)).toMatchObject({ dirtyFrom: 100 })
  })
})

describe("groupFiles", () => {
  const limits = { segmentBytes: 100, segmentIndexBytes: 1 << 20, indexIntervalBytes: 4096 }
  const sizes = (groups: ReadonlyArray<ReadonlyArray<CleanableFile>>) =>
    groups.map((group) => group.map((f) => f.bytes))

  it("merges adjacent files up to segment.bytes, and leaves a larger one alone", () => {
    expect(sizes(groupFiles(files(40, 60, 1, 99, 1, 500, 3, 4), limits))).toEqual([
      [40, 60],
      [1, 99],
      [1],
      [500],
      [3, 4]
    ])
  })

  it("respects the index size and 31-bit offsets", () => {
    expect(sizes(groupFiles(files(50, 50), { ...limits, indexIntervalBytes: 10, segmentIndexBytes: 79 }))).toEqual([
      [50],
      [50]
    ])
    const far = files(1, 1).map((file, i) => (i === 0 ? file : { ...file, endOffset: 2_147_483_648 }))
    expect(groupFiles(far, limits).length).toBe(2)
  })

  it("never closes a gap that lost data left", () => {
    const [a, , c] = files(1, 1, 1)
    expect(groupFiles([a!, c!], limits).length).toBe(2)
  })
})

it("measures max.compaction.lag.ms from the first dirty file that has a timestamp", () => {
  const limits = { ...LIMITS, maxCompactionLagMs: NOW - 1, minCleanableDirtyRatio: 1 }
  expect(plan([10, 10], {}, limits)?.reason).toBe("maxLag")
  const afterFiller = { ...files(10)[0]!, firstTimestamp: -1 }
  expect(planCleaning([afterFiller], STATE, limits, NOW)?.reason).toBe("maxLag")
  expect(planCleaning([{ ...afterFiller, maxTimestamp: -1 }], STATE, limits, NOW)).toBe(undefined)
})

it("plans no pass for tombstones if their files are gone", () => {
  expect(plan([10], { deleteHorizonMillis: 0 }, { minCleanableDirtyRatio: 1 })).toBe(undefined)
})

it("merges files at large offsets, up to exactly a full index", () => {
  const late = files(100, 100, 100).map((file) => ({
    ...file,
    baseOffset: file.baseOffset + 2 ** 40,
    endOffset: file.endOffset + 2 ** 40
  }))
  const groups = groupFiles(late, { segmentBytes: 1_000, segmentIndexBytes: 16, indexIntervalBytes: 100 })
  expect(groups.map(({ length }) => length)).toEqual([2, 1])
})
