import { vi } from "vitest"

const TIMERS = ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate", "clearImmediate"]

/** Vitest's defaults, and the microtasks. `nextTick.vitest.test.mjs` has the only function that is left. */
export const fake = {
  install: () => vi.useFakeTimers({ toFake: [...TIMERS, "Date", "performance", "hrtime", "queueMicrotask"] }),
  uninstall: () => vi.useRealTimers(),
  advance: (ms) => vi.advanceTimersByTime(ms),
  setDate: (ms) => vi.setSystemTime(ms)
}
