import { setTimeout as pause } from "node:timers/promises"
import { expect, it } from "vitest"
import { runningMs } from "./Time.ts"

const counted = async (work: () => unknown): Promise<number> => {
  const since = runningMs()
  await work()
  return runningMs() - since
}

it("a process that stands still is not charged for it", async () => {
  expect(await counted(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300))).toBeLessThan(150)
})

it("work counts, and so does waiting", async () => {
  const compute = () => {
    const since = process.threadCpuUsage()
    while (process.threadCpuUsage(since).user < 100_000) Math.hypot(...new Array(1_000).fill(1))
  }
  expect(await counted(compute)).toBeGreaterThan(90)
  const wait = async () => {
    for (let i = 0; i < 10; i++) await pause(10)
  }
  expect(await counted(wait)).toBeGreaterThan(80)
})
