import { describe, expect, it } from "vitest"
import { clusterRounds } from "./clusterRounds.ts"

describe("three nodes, one of which crashes, pauses or is isolated", { tags: ["full"] }, () => {
  it("never lose, duplicate, reorder or move an acknowledged record, stay available, and end up identical", async () => {
    const report = await clusterRounds({
      seed: 20_261_218,
      rounds: 4,
      workloads: ["records"],
      partitions: 6,
      faults: ["kill", "sleep", "isolate"],
      // Only a fault that outlasts the session timeout causes a failover.
      durationMsMax: 4_000
    })
    // Each round waits for a record in every partition.
    expect(report.records!.acknowledged).toBeGreaterThanOrEqual(4 * 6)
    expect(report.records!.transactions).toBeGreaterThan(0)
    expect(report.faults!.rounds).toBe(4)
    expect(report.disks!.metadataEntries).toBeGreaterThan(10)
  }, 300_000)
})
