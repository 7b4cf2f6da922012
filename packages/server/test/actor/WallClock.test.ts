import { makeWallClock } from "@chronik-effect/server/actor/WallClock.ts"
import { Clock, Effect } from "effect"
import { expect, it } from "vitest"

const DAY_MS = 86_400_000
const START_MS = 20_000 * DAY_MS

/** The node starts `gapDays` after its last run. Its monotonic clock stands still. */
const start = (gapDays: number) => {
  const wall = { ms: START_MS + gapDays * DAY_MS }
  const clock = Object.create(Effect.runSync(Clock.clockWith(Effect.succeed)), {
    currentTimeMillisUnsafe: { value: () => wall.ms },
    monotonicTimeNanosUnsafe: { value: () => 5_000_000n }
  })
  return { wall, wallClock: makeWallClock(clock, { lastRunMs: START_MS, jumps: [], save: () => true }) }
}

it.each([
  ["stays right", 0, 0, 0],
  ["is set back by less than a day", 0, -0.5, 0],
  ["is set back by weeks", 0, -14, 0],
  ["jumps ahead later", 0, 400, 400],
  ["starts ahead", 400, 0, 400],
  ["starts ahead, and is corrected", 400, -400, 0],
  ["starts ahead, and jumps again", 400, 100, 500]
])("if the wall clock %s, stamps follow it and timers do not", (_, gapDays, stepDays, doubtedDays) => {
  const { wall, wallClock } = start(gapDays)
  wall.ms += stepDays * DAY_MS
  const { timerMs, stampMs, expiry } = wallClock.now()
  expect([timerMs, stampMs, wallClock.stampMs(), expiry.nowMs]).toEqual([5, wall.ms, wall.ms, wall.ms])
  expect(expiry.doubtedMs(START_MS)).toBe(doubtedDays * DAY_MS)
})

it.each([
  [[14, 15], 14],
  [[1], 1],
  [[0.9, 0.9], 0],
  [[0, 400], 0],
  [[-14, -14], 0]
])("with peers that lead by %j days, stamps lead by %d days, and expiry does not", (leadDays, stampDays) => {
  const { wallClock } = start(0)
  for (const [node, days] of leadDays.entries())
    wallClock.hear(node, { wallMs: START_MS + days * DAY_MS, isVouched: true })
  const stampMs = START_MS + stampDays * DAY_MS
  expect(wallClock.now()).toMatchObject({ stampMs, expiry: { nowMs: START_MS } })
  expect(wallClock.stampMs()).toBe(stampMs)
})
