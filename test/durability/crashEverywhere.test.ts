import { describe, expect, it } from "vitest"
import { measure, sweep } from "./CrashSweep.ts"
import { appending } from "./crashEverywhere.ts"

const POINTS = 120

describe("a crash at disk operation boundaries", () => {
  it("is tested on a run that flushes, relocates, recycles and snapshots", async () => {
    const { boundaries, coverage } = await measure(appending(), 1)
    expect(boundaries).toBeGreaterThan(800)
    expect(coverage.flushedSegments).toBeGreaterThan(5)
    expect(coverage.relocatedBatches).toBeGreaterThan(10)
    expect(coverage.directBytes).toBeGreaterThan(10_000)
    expect(coverage.snapshots).toBeGreaterThan(0)
    expect(coverage.producerFiles).toBeGreaterThan(0)
  })

  it("never loses, moves, duplicates or invents a record, across two crashes with every kind of loss", async () => {
    for (const seed of [1, 2]) {
      const report = await sweep(appending, { seed, points: POINTS })
      expect(report.failures).toEqual([])
      expect(report.runs).toBeGreaterThanOrEqual(POINTS - 1)
    }
  })
})
