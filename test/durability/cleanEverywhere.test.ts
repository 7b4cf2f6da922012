import { describe, expect, it } from "vitest"
import { measure, sweep } from "./CrashSweep.ts"
import { cleaning } from "./cleanEverywhere.ts"

const POINTS = 30

describe("a crash at disk operation boundaries during compaction", () => {
  it("is tested on a run that has cleaner passes and replaces files", async () => {
    const { boundaries, coverage } = await measure(cleaning(), 1)
    expect(boundaries).toBeGreaterThan(400)
    expect(coverage.passes).toBeGreaterThan(3)
    expect(coverage.filesReplaced).toBeGreaterThan(10)
    expect(coverage.directBytes).toBeGreaterThan(10_000)
  })

  it("keeps the newest value of every key, moves no offset, and leaves one version of every file", async () => {
    for (const seed of [1, 2]) {
      const report = await sweep(cleaning, { seed, points: POINTS })
      expect(report.failures).toEqual([])
      expect(report.runs).toBeGreaterThanOrEqual(POINTS - 1)
    }
  })
})
