import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it } from "vitest"
import { countCalls } from "./CallCount.ts"

it("counts each call of product code, even after V8 has optimized it, and no call of test code", () => {
  const random = new Prng(1)
  const draw = (times: number) => {
    for (let i = 0; i < times; i++) random.uint32()
  }
  draw(5_000_000)
  const once = countCalls(() => draw(1))
  expect(once).toBeGreaterThan(0)
  expect(countCalls(() => draw(100_000))).toBe(100_000 * once)
  expect(countCalls(() => draw(0))).toBe(0)
})
