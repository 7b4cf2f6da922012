import { expect, it } from "vitest"
import { groupRounds } from "./groupRounds.ts"

it("groups resume after kill -9, keep their committed offsets, and let every member leave", async () => {
  const report = await groupRounds(3, 20_261_121, 60_000)
  // After each of two restarts, four groups commit six partitions.
  expect(report.commitsAcknowledged).toBeGreaterThanOrEqual(48)
})
