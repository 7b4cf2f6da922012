import { collisionsAmong } from "@chronik-effect/core/metadata/NameCollisions.ts"
import { expect, it } from "vitest"

it("rejects each later name that differs from an earlier one only in dots and underscores", () => {
  expect([...collisionsAmong(["a.b_c", "a-b-c", "a_b.c", "a.b_c", "a.b.c"])]).toEqual([
    ["a_b.c", expect.stringContaining("a_b.c collides with a.b_c")],
    ["a.b.c", expect.stringContaining("a.b.c collides with a.b_c")]
  ])
})
