import { expect, it } from "vitest"
import { acknowledgments, longestGapMs } from "./Gaps.ts"

it("reads the complete acknowledgment lines of one partition", () => {
  const output = "ack 1 100\nack 11 105\nerror no ack 1 107\nack 1 110\nack 1 12"
  expect(acknowledgments(output, 1)).toEqual([100, 110])
})

it("measures the first gap from the kill, and ignores earlier gaps", () => {
  expect(longestGapMs([0, 990, 1_300, 1_305], 1_000)).toBe(300)
})

it("finds the gap after an acknowledgment that was in flight during the kill", () => {
  expect(longestGapMs([995, 1_001, 1_401, 1_406], 1_000)).toBe(400)
})
