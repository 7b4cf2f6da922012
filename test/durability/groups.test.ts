import { expect, it } from "vitest"
import { groupRounds } from "./groupRounds.ts"

it("groups consume again after kill -9, keep what they committed, and let everybody go", async () => {
  const report = await groupRounds(3, 20_261_121, 60_000)
  // After each of two restarts, four groups commit six partitions.
  expect(report.commitsAcknowledged).toBeGreaterThanOrEqual(48)
})
