import { expect, it } from "vitest"
import { firstOf } from "../../src/text/Plural.ts"

it("a shortened list counts the rest", () => {
  expect([3, 2].map((max) => firstOf(["a", "b", "c"], max))).toEqual(["a, b, c", "a, b and 1 more"])
})
