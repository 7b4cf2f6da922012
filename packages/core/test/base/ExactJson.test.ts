import { runInNewContext } from "node:vm"
import { expect, it } from "vitest"
import { exactJson } from "../../src/base/ExactJson.ts"

const json = (value: unknown) => exactJson("send()", "value", value)

class Money {
  readonly #cents = 1
  get cents() {
    return this.#cents
  }
}
class Euros extends Money {}
class Ping {}
class Order {
  readonly id = 1
  total() {}
}

it.each<[string, unknown]>([
  ["NaN", Number.NaN],
  ["Infinity", Number.POSITIVE_INFINITY],
  ["-Infinity", Number.NEGATIVE_INFINITY],
  ["a BigInt", 1n],
  ["a function", () => {}],
  ["a symbol", Symbol()],
  ["an Error", new RangeError("no")],
  ["an Error of another realm", runInNewContext("new Error('no')")],
  ["a DOMException", new DOMException("no")],
  ["a Map", new Map()],
  ["a Set", new Set()],
  ["a RegExp", /a/],
  ["a Promise", Promise.resolve()],
  ["an iterator", [1].values()],
  ["Headers", new Headers()],
  ["a Response", new Response()],
  ["an ArrayBuffer", new ArrayBuffer(1)],
  ["a typed array", Uint8Array.of(1)],
  ["a boxed NaN", Object(Number.NaN)],
  ["an invalid Date", new Date(Number.NaN)],
  ["private fields", new Money()],
  ["inherited private fields", new Euros()],
  ["an array with a property", Object.assign([1], { total: 1 })],
  ["a toJSON that returns NaN", { toJSON: () => Number.NaN }],
  ["a toJSON that returns nothing", { toJSON: () => {} }]
])("rejects %s at any depth, and names its path", (_, part) => {
  expect(() => json(part)).toThrow(/^send\(\): value (must|is|has) /)
  const nested = () => json({ before: [{}], a: [{}, { "b c": { d: part } }] })
  expect(nested).toThrow(TypeError)
  expect(nested).toThrow('send(): value.a[1]["b c"].d ')
})

it("rejects undefined unless it is a property", () => {
  expect(() => json(undefined)).toThrow("value must be a JSON value, not undefined.")
  for (const list of [[undefined], new Array(1)]) expect(() => json({ list })).toThrow("value.list[0] must be")
})

it("rejects a cycle, but not an object that occurs twice", () => {
  const shared: { self?: unknown } = {}
  expect(json([shared, shared])).toBe("[{},{}]")
  shared.self = [shared]
  expect(() => json({ shared })).toThrow("value.shared.self[0] refers to an object that contains it.")
})

it.each<unknown>([
  { a: undefined, b: null, c: [1.5, "\ud83d", true, []], "": {} },
  new Date(0),
  { url: new URL("https://example.com"), bytes: Buffer.of(1) },
  [new Order(), new Ping(), Object.create(null), Object.create(Object.create(null))],
  runInNewContext("({ a: [{}] })"),
  Object.assign(new Error("no"), { toJSON: () => "no" })
])("writes the value %# as JSON does", (value) => {
  expect(json(value)).toBe(JSON.stringify(value))
})

it("keeps the sign of zero", () => {
  expect(JSON.parse(json([-0, 0]))).toEqual([-0, 0])
})
