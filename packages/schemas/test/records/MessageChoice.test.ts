import { expect, it } from "vitest"
import { chooseMessage } from "../../src/records/MessageChoice.ts"

const MESSAGES = ["Line", "Order", "Order.Line", "shop.Order"].map((localName) => ({
  localName,
  fullName: `shop.${localName}`
}))

it.each([
  ["shop.Order", undefined, "same", "shop.Order"],
  ["shop.Line", undefined, "same", "shop.Line"],
  ["old.Order.Line", undefined, "same", "shop.Order.Line"],
  ["Order", undefined, "same", "shop.Order"],
  ["shop.BackOrder", undefined, "missing", undefined],
  ["shop.Order", "Order", "same", "Order"],
  ["shop.Order", ".shop.Order", "same", ".shop.Order"],
  ["shop.Order", "Line", "overridden", "Line"],
  ["shop.BackOrder", "Order", "overridden", "Order"],
  [null, undefined, "unknown", undefined],
  [null, "Order", "same", "Order"]
])("a copy of %s with the choice %s is %s", (original, named, _tag, message) => {
  expect(chooseMessage(MESSAGES, original, named)).toEqual({ _tag, message })
})

it("has no doubt about the only message", () => {
  expect(chooseMessage(MESSAGES.slice(0, 1), null, undefined)._tag).toBe("same")
})
