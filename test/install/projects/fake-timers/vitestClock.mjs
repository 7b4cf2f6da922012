import { vi } from "vitest"

export const fake = {
  install: () => vi.useFakeTimers(),
  uninstall: () => vi.useRealTimers(),
  advance: (ms) => vi.advanceTimersByTime(ms),
  setDate: (ms) => vi.setSystemTime(ms)
}
