import { expect, it } from "vitest"
import { parseLines } from "../src/api/Ndjson.ts"

it("skips the keep-alive lines of an idle stream", () => {
  expect(parseLines([""])).toEqual({ items: [], failed: undefined })
  expect(parseLines(['{"a":1}', "", '{"failed":2}'])).toEqual({ items: [{ a: 1 }, { failed: 2 }], failed: undefined })
})

it("separates the error that ends a stream from its items", () => {
  const failed = { _tag: "NotFound", message: "The topic was deleted." }
  expect(parseLines(['{"a":1}', JSON.stringify({ failed })])).toEqual({ items: [{ a: 1 }], failed })
})
