import { Clock, Effect } from "effect"

/** Wraps the test's clock, so that its wall time can step while its timers go on. */
export const steppingClock = Clock.clockWith((real) => {
  let offsetMs = 0
  const wallMs = (): number => real.currentTimeMillisUnsafe() + offsetMs
  const clock: Clock.Clock = { ...real, currentTimeMillisUnsafe: wallMs, currentTimeMillis: Effect.sync(wallMs) }
  const step = (byMs: number): void => {
    offsetMs += byMs
  }
  return Effect.succeed({ clock, step })
})
