import { SLICE_MICROS_MAX, SLICE_MICROS_MIN, SliceQueue } from "@chronik-effect/core/base/SliceQueue.ts"
import { sorting } from "@chronik-effect/core/base/Work.ts"
import { Effect, Fiber } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { installCountedSlices } from "../../../../test/support/CountedSlices.ts"
import { forEachInSlices, inSlices, nextSlice } from "../../src/runtime/Slices.ts"

const range = (length: number): Array<number> => Array.from({ length }, (_, index) => index)

it("shares one slice per tick among all jobs, which take turns", async () => {
  const slices: Array<Array<number>> = [[]]
  onTestFinished(installCountedSlices(10, () => slices.push([])))
  const job = (id: number) =>
    Effect.andThen(
      nextSlice,
      forEachInSlices(range(30), () => slices.at(-1)!.push(id))
    )
  await Effect.runPromise(Effect.forEach(range(50), job, { concurrency: "unbounded" }))
  expect(slices.flat()).toHaveLength(1_500)
  expect(Math.max(...slices.map(({ length }) => length))).toBe(10)
  expect(slices.slice(1, 51).map(([id]) => id)).toEqual(range(50))
})

it("completes short work without a pause, and stops work that is interrupted", async () => {
  onTestFinished(installCountedSlices(10))
  let steps = 0
  Effect.runSync(forEachInSlices(range(3), () => steps++))
  const fiber = Effect.runFork(forEachInSlices(range(100), () => steps++))
  await Effect.runPromise(Effect.andThen(Fiber.interrupt(fiber), nextSlice))
  expect(steps).toBe(11)
})

it.each([
  [0, SLICE_MICROS_MIN],
  [2_500, 2_500],
  [1_000_000, SLICE_MICROS_MAX]
])("follows %i µs of other work with a slice of %i µs", (otherMicros, expected) => {
  const ticks: Array<() => void> = []
  let [now, used] = [0, 0]
  const queue = new SliceQueue(
    () => now,
    (tick) => ticks.push(tick)
  )
  queue.wait(() => {
    for (; !queue.isOver(); now++) used++
  })
  now += SLICE_MICROS_MIN + otherMicros
  ticks.shift()!()
  expect(used).toBe(expected)
  ticks.shift()!()
  expect(ticks).toEqual([])
})

it("sorts like `toSorted`, with a bounded number of comparisons per slice", async () => {
  const counts = [0]
  onTestFinished(installCountedSlices(1, () => counts.push(0)))
  const keyOf = (item: number): number => (item * 7_919) % 1_000
  const compare = (a: number, b: number): number => {
    counts[counts.length - 1]!++
    return keyOf(a) - keyOf(b)
  }
  const sorted = await Effect.runPromise(inSlices(sorting(range(20_001), compare)))
  expect(Math.max(...counts)).toBeLessThan(5_000)
  expect(sorted).toEqual(range(20_001).toSorted(compare))
})
