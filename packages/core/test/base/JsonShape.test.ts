import { expect, it } from "vitest"
import { JSON_NESTING_MAX, JSON_VALUES_MAX, jsonShapeProblem } from "../../src/base/JsonShape.ts"

const nested = (levels: number, open = "[", close = "]"): string => `${open.repeat(levels)}1${close.repeat(levels)}`
const listOf = (count: number, item: string): string => `[${Array(count).fill(item)}]`

it.each([
  ["[", "]"],
  ['{"a":', "}"],
  ['["]\\"]\\\\",', "]"],
  ['[/*/ "] */', "]"],
  ['[// "]\r', "]"]
])("limits the nesting of %j", (open, close) => {
  expect(jsonShapeProblem(nested(JSON_NESTING_MAX, open, close))).toBeUndefined()
  expect(jsonShapeProblem(nested(JSON_NESTING_MAX + 1, open, close))).toContain("levels of nesting")
})

it.each(["{}", "[ ]", '"a:[,"', "-1.5e+3", " null "])("limits the number of values such as %s", (item) => {
  expect(jsonShapeProblem(listOf(JSON_VALUES_MAX - 1, item))).toBeUndefined()
  expect(jsonShapeProblem(listOf(JSON_VALUES_MAX, item))).toContain("JSON values")
})

it("counts no keys, and the values of all lines", () => {
  expect(jsonShapeProblem(`{${Array(JSON_VALUES_MAX - 1).fill('"a" : "b"')}}`)).toBeUndefined()
  expect(jsonShapeProblem("1\n".repeat(JSON_VALUES_MAX + 1))).toContain("JSON values")
})

it.each(["", '"\\', "/*", "/", "]]", JSON.stringify(nested(5_000))])("leaves the syntax to the parser (%#)", (text) => {
  expect(jsonShapeProblem(text)).toBeUndefined()
})
