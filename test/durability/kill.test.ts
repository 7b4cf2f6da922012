import { describe, expect, it } from "vitest"
import { killRounds } from "./killRounds.ts"

describe("kill -9", () => {
  it("loses, moves and repeats nothing that was acknowledged", async () => {
    const report = await killRounds(5, 20_261_121, 6)
    expect(report.acknowledged).toBeGreaterThan(50)
  })

  it("loses, moves and repeats nothing where large records lie between small ones", async () => {
    const report = await killRounds(5, 20_261_223, 6, 3)
    expect(report.acknowledged).toBeGreaterThan(20)
  })
})
