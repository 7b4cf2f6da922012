/**
 * Time for tests on a machine that is shared, and may stand still for seconds at any moment.
 *
 * `runningMs` leaves that out: a timer is due every few milliseconds, and of a longer gap only so much counts as the process has
 * computed in it. So work counts, and so does a wait for a timer, a socket or another process; a call that blocks this one does not.
 */
import { Clock, Effect } from "effect"

/** For `vi.waitFor`, which by itself gives up after a second. A limit for what hangs, not a measure. */
export const IN_TIME = { timeout: 30_000, interval: 10 }

const TICK_MS = 10
/** Up to so long a gap counts whole. */
const GAP_MS_MAX = 25

const computedMs = (): number => {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

let last: { readonly atMs: number; readonly computedMs: number } | undefined
let stoodMs = 0

const tick = (atMs: number): void => {
  const now = { atMs, computedMs: computedMs() }
  if (last === undefined) setInterval(() => tick(performance.now()), TICK_MS).unref()
  else stoodMs += Math.max(0, atMs - last.atMs - Math.max(GAP_MS_MAX, now.computedMs - last.computedMs))
  last = now
}

const stoodUntil = (atMs: number): number => {
  if (last === undefined || atMs - last.atMs > GAP_MS_MAX) tick(atMs)
  return stoodMs
}

/** For how long this process has stood still since it first asked. */
export const stoodStillMs = (): number => stoodUntil(performance.now())

/** As `performance.now()`, without that. Never goes back. */
export const runningMs = (): number => {
  const atMs = performance.now()
  return atMs - stoodUntil(atMs)
}

/** For a node in this process: its sessions, deadlines and quotas stand still when the test that must keep up with them does. */
export const runningClock = (): Clock.Clock => {
  const real = Effect.runSync(Effect.service(Clock.Clock))
  const nanos = () => BigInt(Math.round(runningMs() * 1e6))
  return Object.create(real, {
    monotonicTimeNanosUnsafe: { value: nanos },
    monotonicTimeNanos: { value: Effect.sync(nanos) }
  })
}
