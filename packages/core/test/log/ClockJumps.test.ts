import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ClockJumps, recentJumps } from "@chronik-effect/core/log/ClockJumps.ts"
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

it("ages data only by the time that has passed, through jumps and restarts", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new Prng(seed)
    const records: Array<readonly [timestamp: number, writtenMs: number]> = []
    let [jumps, wallMs] = [new ClockJumps(START, 0), START]
    for (let nowMs = 0; nowMs < 29 * DAY; nowMs += DAY / 4, wallMs += DAY / 4) {
      records.push([wallMs, nowMs])
      if (random.chance(0.5)) jumps = new ClockJumps(wallMs, nowMs, recentJumps(jumps.all, wallMs))
      if (random.chance(seed / 50)) wallMs += (1 + random.below(400)) * DAY
      jumps.observe(wallMs, nowMs)
      const errors = records.map(([timestamp, at]) => wallMs - timestamp - jumps.excludedMs(timestamp) - (nowMs - at))
      expect(Math.max(...errors)).toBe(0)
      if (jumps.all.length !== 64) expect(Math.min(...errors)).toBe(0)
      expect(jumps.all.length).toBeLessThanOrEqual(64)
    }
  }
})

it("accepts a jump at a restart after 30 days of running", () => {
  const jumps = [
    { toMs: START, byMs: DAY },
    { toMs: START + 101 * DAY, byMs: 100 * DAY }
  ]
  expect([129, 130, 131].map((days) => recentJumps(jumps, START + days * DAY).length)).toEqual([2, 1, 0])
})
