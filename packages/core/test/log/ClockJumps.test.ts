import { ClockJumps } from "@chronik-effect/core/log/ClockJumps.ts"
import { expect, it } from "vitest"

const DAY = 86_400_000
const START = 20_000 * DAY

it("counts time that has passed, and steps of less than a day", () => {
  const jumps = new ClockJumps(START, 0)
  jumps.observe(START + 30 * DAY, 30 * DAY)
  jumps.observe(START + 31 * DAY - 1, 30 * DAY)
  expect([jumps.jumpedMs, jumps.excludedMs(START)]).toEqual([0, 0])
})

it("excludes a jump from the age of earlier data only, however long the node runs", () => {
  const jumps = new ClockJumps(START, 0)
  jumps.observe(START + 4 * DAY, 0)
  jumps.observe(START + 104 * DAY, 100 * DAY)
  const timestamps = [-1, START, START + DAY, START + 4 * DAY]
  expect(timestamps.map((timestamp) => jumps.excludedMs(timestamp))).toEqual([0, 4 * DAY, 4 * DAY, 0])
})

it("adds up jumps, and forgets them when the clock is set back", () => {
  const jumps = new ClockJumps(START, 0)
  jumps.observe(START + 10 * DAY, 0)
  jumps.observe(START + 30 * DAY, 0)
  expect(jumps.excludedMs(START)).toBe(30 * DAY)
  jumps.observe(START + 5_000, 0)
  expect(jumps.excludedMs(START)).toBe(0)
  jumps.observe(START - 30 * DAY, 0)
  expect(jumps.excludedMs(START - 40 * DAY)).toBe(0)
})

it("counts a step of exactly a day as a jump, and splits the data halfway", () => {
  const jumps = new ClockJumps(START, 5)
  jumps.observe(START + DAY, 5)
  jumps.observe(START + DAY + 1_000, 5)
  expect([jumps.jumpedMs, jumps.isAheadOfPeers]).toEqual([DAY, false])
  expect([0, START + DAY / 2 - 1, START + DAY / 2].map((time) => jumps.excludedMs(time))).toEqual([DAY, DAY, 0])
})

it.each([
  [DAY - 60_000, 0],
  [DAY + 1_000, DAY]
])("with a clock %i ms ahead of the other nodes, excludes %i ms from the age of all data", (aheadMs, excludedMs) => {
  const jumps = new ClockJumps(START, 0)
  jumps.observe(START, 0, START - aheadMs)
  expect([jumps.jumpedMs, jumps.excludedMs(START), jumps.isAheadOfPeers]).toEqual([
    excludedMs,
    excludedMs,
    excludedMs > 0
  ])
})
