import { describe, expect, it } from "vitest"
import { clusterRounds } from "./clusterRounds.ts"

describe("kill -9", () => {
  it("never loses, moves or duplicates an acknowledged record", async () => {
    const report = await clusterRounds({ workloads: ["producers"], rounds: 5, seed: 20_261_121 })
    expect(report.producers!.acknowledged).toBeGreaterThan(50)
  })

  it("never loses, moves or duplicates a record in a mix of large and small records", async () => {
    const report = await clusterRounds({
      workloads: ["producers"],
      rounds: 5,
      seed: 20_261_223,
      largeEvery: 3
    })
    expect(report.producers!.acknowledged).toBeGreaterThan(20)
  })

  it("lets groups resume with their committed offsets, and lets every member leave", async () => {
    const report = await clusterRounds({ workloads: ["groups"], rounds: 3, seed: 20_261_121, recoveryMsMax: 60_000 })
    // After each of two restarts, four groups commit six partitions.
    expect(report.groups!.commits).toBeGreaterThanOrEqual(48)
  })
})
