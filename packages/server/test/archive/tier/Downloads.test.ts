import { Effect } from "effect"
import { expect, test } from "vitest"
import { Downloads } from "../../../src/archive/tier/Downloads.ts"

test("a download that hangs is reported before it times out", () => {
  let nowMs = 0
  const downloads = new Downloads(
    () => {},
    () => nowMs
  )
  downloads.start("key", "the catalog", 0, Effect.never)
  const reportAt = (timeMs: number) => {
    nowMs = timeMs
    downloads.get("key")
    return downloads.totals.lastFailure?.message
  }
  expect(reportAt(19_999)).toBeUndefined()
  expect(reportAt(20_000)).toContain("Reading the catalog from the archive takes over 20 s")
})
