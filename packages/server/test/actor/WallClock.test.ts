import { makeWallClock } from "@chronik-effect/server/actor/WallClock.ts"
import { Clock, Effect } from "effect"
import { expect, it } from "vitest"

const DAY_MS = 86_400_000
const START_MS = 20_000 * DAY_MS

it.each([
  ["stays right", 0, 0, 0],
  ["is corrected by less than a day", 0, -0.5, 0],
  ["jumps ahead later", 0, 400, 0],
  ["starts ahead", 400, 0, 400],
  ["starts ahead, and is corrected", 400, -400, 400],
  ["starts ahead, and jumps again", 400, 100, 400]
])("a coordinator whose wall clock %s doubts only what its own clock has seen", (_, gapDays, stepDays, days) => {
  let wallMs = START_MS + gapDays * DAY_MS
  const clock = Object.create(Effect.runSync(Clock.clockWith(Effect.succeed)), {
    currentTimeMillisUnsafe: { value: () => wallMs },
    monotonicTimeNanosUnsafe: { value: () => 0n }
  })
  const doubtedMs = makeWallClock(clock, { lastRunMs: START_MS, jumps: [], save: () => true }).doubtFromNow()
  wallMs += stepDays * DAY_MS
  expect(doubtedMs(START_MS)).toBe(days * DAY_MS)
})
