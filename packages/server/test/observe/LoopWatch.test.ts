import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { LoopWatch } from "@chronik-effect/server/observe/LoopWatch.ts"
import { expect, it, onTestFinished, vi } from "vitest"

it("ticks every 5 ms after its start, a burst or a stall, and otherwise every 20 ms until a second is quiet", () => {
  vi.useFakeTimers({ now: 0, toFake: ["setTimeout", "clearTimeout", "Date"] })
  let stalledMs = 0
  const micros = vi.spyOn(runtime, "micros").mockImplementation(() => (Date.now() + stalledMs) * 1000)
  const watch = new LoopWatch()
  watch.retain()
  onTestFinished(() => {
    watch.release()
    micros.mockRestore()
    vi.useRealTimers()
  })
  const ticksIn = (ms: number, requests: number): number => {
    const before = watch.delays.count
    for (let i = 0; i < requests; i++) watch.touch()
    vi.advanceTimersByTime(ms)
    return watch.delays.count - before
  }
  expect([ticksIn(500, 1), ticksIn(500, 39), ticksIn(520, 40), ticksIn(500, 1)]).toEqual([100, 25, 101, 25])
  expect(watch.pauses.between(0, 1e9)).toEqual([])
  stalledMs = 20
  expect([ticksIn(520, 1), ticksIn(5_000, 1), watch.isRunning]).toEqual([101, 52, false])
})
