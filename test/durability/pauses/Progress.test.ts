import { expect, it } from "vitest"
import { Progress } from "./Progress.ts"

it("a pause is the longest gap in one partition, and includes a gap that still lasts", () => {
  const progress = new Progress()
  for (const atMs of [1, 12, 13, 19]) progress.add(0, atMs, atMs)
  progress.add(1, 0, 11)
  expect([0, 1, 2].map((partition) => progress.pauseMs(10, 20, [partition]))).toEqual([6, 9, 10])
  expect(progress.pauseMs(10, 20)).toBe(10)
})

it("a record that is delivered again does not end a pause", () => {
  const progress = new Progress()
  progress.add(0, 5, 1)
  progress.add(0, 5, 4)
  expect(progress.pauseMs(0, 8, [0])).toBe(7)
})
