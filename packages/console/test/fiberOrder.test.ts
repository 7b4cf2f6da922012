import { expect, it } from "vitest"
import { compareFibers, partsToShow } from "../src/model/FiberOrder.ts"

it("puts stuck fibers and their components first, and keeps the order of the rest", () => {
  const fibers = [
    { id: 4, part: "partitions", activity: "stuck" },
    { id: 3, part: "partitions", activity: "busy" },
    { id: 2, part: "log", activity: "idle" },
    { id: 1, part: "clients", activity: "idle" }
  ]
  const parts = ["clients", "log", "metadata", "partitions"].map((part) => ({ part }))
  expect(partsToShow(parts, fibers).map(({ part }) => part)).toEqual(["partitions", "clients", "log"])
  expect(fibers.toSorted(compareFibers).map(({ id }) => id)).toEqual([4, 1, 2, 3])
})
