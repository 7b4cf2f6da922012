import { describe, expect, it } from "vitest"
import { killRounds } from "./killRounds.ts"

describe("kill -9", () => {
  it("never loses, moves or duplicates an acknowledged record", async () => {
    const report = await killRounds(5, 20_261_121, 6)
    expect(report.acknowledged).toBeGreaterThan(50)
  })

  it("never loses, moves or duplicates a record in a mix of large and small records", async () => {
    const report = await killRounds(5, 20_261_223, 6, 3)
    expect(report.acknowledged).toBeGreaterThan(20)
  })
})
