import { expect, test } from "vitest"
import { durationMs } from "../../src/rules/Duration.ts"

test.each([
  [0, 0],
  ["500ms", 500],
  ["1.5 seconds", 1_500],
  ["1 minute", 60_000],
  ["7 days", 604_800_000]
])("%s is %d ms", (duration, ms) => {
  expect(durationMs("timeout", duration)).toBe(ms)
})

test.each([-1, Number.NaN, Number.POSITIVE_INFINITY, "", "5", "-5 s", "5 years", null])("rejects %j", (duration) => {
  expect(() => durationMs("timeout", duration)).toThrow("timeout must be a number of milliseconds")
})
