import { Cause, Exit } from "effect"
import { expect, it } from "vitest"
import { streamEndOf } from "../../src/scoped/StreamEnd.ts"

it.each([Exit.void, Exit.interrupt(), Exit.fail(Cause.Done())])("a stream that ends with %j has stopped", (exit) => {
  expect(streamEndOf([exit])).toEqual({ _tag: "Stopped" })
})

it("the innermost failure counts, without its interruptions", () => {
  const inner = Exit.failCause(Cause.combine(Cause.interrupt(), Cause.fail("inner")))
  expect(streamEndOf([Exit.interrupt(), inner, Exit.die("outer")])).toEqual({
    _tag: "Failed",
    cause: Cause.fail("inner")
  })
})
