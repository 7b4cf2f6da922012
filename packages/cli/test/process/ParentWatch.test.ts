import { afterEach, expect, it, vi } from "vitest"
import { watchParent } from "../../src/process/ParentWatch.ts"

afterEach(() => void vi.useRealTimers().unstubAllGlobals())

it.each([
  [true, 0],
  [false, 1]
])("with a SIGHUP just after the timer (%s), reports the exit of npm %i times", (hangsUp, calls) => {
  const child = { env: { npm_lifecycle_event: "npx" }, ppid: process.ppid }
  vi.useFakeTimers().stubGlobal("process", Object.setPrototypeOf(child, process))
  const onExit = vi.fn()
  const stop = watchParent(onExit)
  child.ppid = -1
  vi.advanceTimersToNextTimer()
  if (hangsUp) stop()
  vi.runAllTimers()
  expect(onExit).toHaveBeenCalledTimes(calls)
})
