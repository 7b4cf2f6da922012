import { expect, it } from "vitest"
import { Arrivals } from "../../src/log/Arrivals.ts"

it("never makes a record older than it is, and keeps most of its age over a day of writes", () => {
  const arrivals = new Arrivals(0, 0)
  const seconds = 86_400
  for (let end = 1; end <= seconds; end++) arrivals.reached(end, 1_000 * end)
  for (const age of [20, 900, 3_600, 80_000]) {
    const seemsAge = seconds - arrivals.timeOf(seconds - age - 1) / 1_000
    expect(seemsAge).toBeLessThanOrEqual(age)
    expect(seemsAge).toBeGreaterThan(0.6 * age)
  }
})

it("keeps the two sides of an idle time apart", () => {
  const arrivals = new Arrivals(5, 1_000)
  arrivals.reached(6, 2_000)
  for (let end = 7; end < 1_000; end++) arrivals.reached(end, 9_000_000 + 1_000 * end)
  expect([arrivals.timeOf(0), arrivals.timeOf(5), arrivals.endAt(0), arrivals.endAt(5_000_000)]).toEqual([
    1_000, 2_000, 5, 6
  ])
})

it("keeps at most 48 samples", () => {
  const arrivals = new Arrivals(0, 0)
  const ends = Array.from({ length: 100 }, (_, end) => end)
  for (const end of ends) arrivals.reached(end, 1_000 * end)
  expect(new Set(ends.map((end) => arrivals.endAt(1_000 * end))).size).toBe(48)
})

it("ignores a watermark that is still catching up with the log, and starts again after a reset", () => {
  const arrivals = new Arrivals(5, 1_000)
  arrivals.reached(3, 2_000)
  expect([arrivals.startMs, arrivals.lastMs]).toEqual([1_000, 1_000])
  arrivals.reached(9, 3_000)
  arrivals.reached(2, 4_000)
  expect([arrivals.startMs, arrivals.endAt(9_000)]).toEqual([4_000, 2])
})

it("keeps one sample per second, dates its records by the last of them, and ignores a commit without records", () => {
  const arrivals = new Arrivals(0, 0)
  for (const [end, nowMs] of [
    [1, 100],
    [2, 1_099],
    [3, 1_100],
    [3, 5_000]
  ] as const)
    arrivals.reached(end, nowMs)
  expect([0, 1, 2, 3].map((offset) => arrivals.timeOf(offset))).toEqual([1_099, 1_099, 1_100, 1_100])
  expect([1_098, 1_099, 1_100].map((timeMs) => arrivals.endAt(timeMs))).toEqual([0, 2, 3])
  expect([arrivals.startMs, arrivals.lastMs]).toEqual([0, 1_100])
})

it("does not let time run backward if the clock does", () => {
  const arrivals = new Arrivals(0, 5_000)
  arrivals.reached(1, 1_000)
  expect(arrivals.timeOf(0)).toBe(5_000)
})
