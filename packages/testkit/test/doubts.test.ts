import { Effect } from "effect"
import { expect, onTestFinished, test } from "vitest"
import { Harness } from "../src/harness/Harness.ts"
import { waitFor } from "../src/operations/Wait.ts"

const DOUBTFUL = { value: "doubtful", isDoubtful: true }

/** Waits on checks that have these outcomes. Later checks never end. */
const waitThrough = (timeoutMs: number, ...outcomes: Array<{ value: string } | { saw: string }>) => {
  const harness = new Harness()
  onTestFinished(() => harness.close())
  return waitFor(harness, { what: "it", timeoutMs, check: () => outcomes.shift() ?? Effect.never })
}

test("a wait checks a doubtful result again", async () => {
  expect(await waitThrough(60_000, DOUBTFUL, { value: "certain" })).toBe("certain")
})

test("a wait returns a doubtful result if the second check outlasts the timeout", async () => {
  expect(await waitThrough(200, DOUBTFUL)).toBe("doubtful")
})

test("a wait drops a doubtful result that the second check contradicts", async () => {
  await expect(waitThrough(2_000, DOUBTFUL, { saw: "It lags." })).rejects.toThrow("waiting for it. It lags.")
})
