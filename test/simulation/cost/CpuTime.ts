/** Simulated code takes no time. This module lets a test make some of it slow, on the clock that the node measures with. */
import { vi } from "vitest"
import { simulatedRuntime } from "../server/SimProcess.ts"

/** Returns a function that advances the monotonic clock. `vi.restoreAllMocks` ends its effect. */
export const cpuTime = (): ((ms: number) => void) => {
  const { micros } = simulatedRuntime
  let spentMicros = 0
  vi.spyOn(simulatedRuntime, "micros").mockImplementation(() => micros() + spentMicros)
  return (ms) => {
    spentMicros += ms * 1_000
  }
}
