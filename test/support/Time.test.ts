import { expect, it } from "vitest"
import { loopMs, STEP_MS_MAX } from "./Time.ts"

it("stops while the event loop is blocked", () => {
  const before = loopMs()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10 * STEP_MS_MAX)
  expect(loopMs() - before).toBeLessThan(2 * STEP_MS_MAX)
})

it("advances while the event loop runs", async () => {
  const before = loopMs()
  await expect.poll(() => loopMs() - before).toBeGreaterThan(4 * STEP_MS_MAX)
})
