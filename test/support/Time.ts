/** Time for tests that must give the same result on a fast host and on a slow or stalled one. */
import { Clock, Effect } from "effect"

/** Options for `vi.waitFor`, which gives up after one second by default. The timeout only catches hangs. */
export const IN_TIME = { timeout: 30_000, interval: 10 }

const TICK_MS = 10
/** The most that one iteration of the event loop adds to `loopMs`. */
export const STEP_MS_MAX = 25

let lastTick: { readonly realMs: number; readonly loopMs: number } | undefined

const tick = (): void => {
  const realMs = performance.now()
  lastTick = { realMs, loopMs: lastTick === undefined ? realMs : loopMsAt(realMs) }
}

const loopMsAt = (realMs: number): number => lastTick!.loopMs + Math.min(STEP_MS_MAX, realMs - lastTick!.realMs)

/** Returns a monotonic time that follows real time while the event loop keeps up, and stops while it is busy or stalled. */
export const loopMs = (): number => {
  if (lastTick === undefined) {
    tick()
    setInterval(tick, TICK_MS).unref()
  }
  return loopMsAt(performance.now())
}

/**
 * Returns a monotonic time in which computing counts for a tenth. It is for code whose time limits a test has scaled
 * down, because the work between them is not scaled down with them.
 */
export const waitingMs = (): number => {
  const { idle, active } = performance.eventLoopUtilization()
  return idle + active / 10
}

/** Returns a clock for code in the test's process, so that its sessions, quotas and time limits cannot outrun the test. */
export const runningClock = (monotonicMs: () => number = loopMs): Clock.Clock => {
  const real = Effect.runSync(Effect.service(Clock.Clock))
  const nanos = () => BigInt(Math.round(monotonicMs() * 1e6))
  return Object.create(real, {
    monotonicTimeNanosUnsafe: { value: nanos },
    monotonicTimeNanos: { value: Effect.sync(nanos) }
  })
}
