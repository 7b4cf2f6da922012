import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { ModelCluster } from "./ModelCluster.ts"

const STEPS = 400
const HEALING_STEPS = 1_500

const run = (seed: number): ModelCluster => {
  const cluster = new ModelCluster(seed, 5, 3)
  for (let i = 0; i < STEPS; i++) cluster.step(true)
  return cluster
}

describe("a controller under node failures, disk losses and controller changes", () => {
  it("never elects a leader that lacks committed records, and converges after healing", async () => {
    await fc.assert(
      fc.property(fc.nat(), (seed) => {
        const cluster = run(seed)
        cluster.heal()
        let missing = cluster.unsettled()
        for (let i = 0; i < HEALING_STEPS && missing !== undefined; i++) {
          cluster.step(false)
          missing = cluster.unsettled()
        }
        expect(missing).toBe(undefined)
      }),
      // The example has a learner that promised a newer epoch than its leader knew of.
      { numRuns: 60, examples: [[47444613]] }
    )
  })

  it("never elects a leader that lacks committed records if half of a replica set lost its disks", () => {
    // One of the first 100 runs elects the wrong leader unless the election checks whether the replica set has just
    // changed.
    for (let seed = 1; seed <= 100; seed++) {
      const cluster = new ModelCluster(seed, 4, 2, true)
      for (let i = 0; i < 250; i++) cluster.step(true)
    }
  })

  it("reaches every situation that it is meant to test", () => {
    const total: Record<string, number> = {}
    for (let seed = 1; seed <= 20; seed++) {
      for (const [what, count] of Object.entries(run(seed).seen)) total[what] = (total[what] ?? 0) + count
    }
    for (const [what, count] of Object.entries(total)) expect(count, what).toBeGreaterThan(5)
  })

  it("is deterministic", () => {
    expect(run(7).trace).toEqual(run(7).trace)
  })
})
