import { Hour, SharedSlots } from "@chronik-effect/server/observe/Hour.ts"
import { MINUTE_MICROS } from "@chronik-effect/server/observe/Rows.ts"
import { expect, it } from "vitest"

it("all APIs together keep 256 requests per minute beyond their 8 slowest, and report the rest as cut", () => {
  const shared = new SharedSlots()
  const hours = Array.from({ length: 40 }, () => new Hour((sequence) => sequence, 0, shared))
  for (const minute of [1, 2]) {
    const now = minute * MINUTE_MICROS
    for (const hour of hours) for (let i = 1; i <= 30; i++) hour.offer(i, i, `client-${i}`, `topic-${i}`, now)
    expect(hours.flatMap((hour) => hour.kept(now))).toHaveLength(minute * (40 * 8 + 256))
  }
  const now = 2 * MINUTE_MICROS
  expect(hours.at(-1)!.kept(now).slice(0, 8)).toEqual([30, 29, 28, 27, 26, 25, 24, 23])
  expect(hours.at(-1)!.cuts(now).at(-1)!.scoreMax).toBe(22)
})

it("a request that got no place keeps out neither a slower one, nor another client's", () => {
  const hour = new Hour((sequence) => sequence, 0)
  for (let i = 0; i < 8; i++) hour.offer(i, 100, "bulk", "clicks", 0)
  hour.offer(8, 50, "bulk", "clicks", 0)
  hour.offer(9, 40, "shop", "clicks", 0)
  hour.offer(10, 50, "bulk", "clicks", 0)
  hour.offer(11, 200, "bulk", "clicks", 0)
  expect(hour.kept(0)).toEqual([11, 0, 1, 2, 3, 4, 5, 6, 9])
})
