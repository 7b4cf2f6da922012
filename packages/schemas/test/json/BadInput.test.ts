/** Schemas and records that would take exponential time, overflow the stack or reach an object's prototype. */
import { describe, expect, test } from "vitest"
import { makeJsonCodec } from "../../src/json/JsonCodec.ts"
import { jsonFormat } from "../../src/json/JsonFormat.ts"
import { DECODED_CHARACTERS_MAX, NESTING_MAX } from "../../src/model/Limits.ts"
import { InvalidData, InvalidSchema } from "../../src/model/SchemaFormat.ts"
import { chain, closed, compare, DRAFT_2020, INTEGER, NUMBER, object, STRING, source, times } from "./Schemas.ts"

const encode = (schema: unknown, json: string): string =>
  new TextDecoder().decode(makeJsonCodec(source(schema)).encode(json))

function expectError(run: () => unknown, type: new () => Error, message: string): void {
  expect(run).toThrow(expect.objectContaining({ name: type.name, message: expect.stringContaining(message) }))
}

describe("nesting", () => {
  const schema = (levels: number, type: string): string =>
    `${'{"items":'.repeat(levels - 1)}{"type":"${type}"}${"}".repeat(levels - 1)}`
  const record = (levels: number): string => "[".repeat(levels) + "]".repeat(levels)
  const tooDeep = `more than ${NESTING_MAX} levels of nesting`

  test("a schema may reach the limit", () => {
    expect(compare(schema(NESTING_MAX, "number"), schema(NESTING_MAX, "integer"))).toEqual([])
    expectError(() => jsonFormat.parse(source(schema(NESTING_MAX + 1, "number"))), InvalidSchema, tooDeep)
    expectError(() => jsonFormat.parse(source({}, { a: "[".repeat(100_000) })), InvalidSchema, tooDeep)
  })

  test("a record may reach the limit", () => {
    const codec = makeJsonCodec(source({ items: { $ref: "#" } }))
    expect(codec.decode(codec.encode(record(NESTING_MAX)))).toBe(record(NESTING_MAX))
    expectError(() => codec.encode(record(NESTING_MAX + 1)), InvalidData, tooDeep)
    expectError(() => codec.decode(new TextEncoder().encode(record(100_000))), InvalidData, tooDeep)
  })
})

test("sizes are limited", () => {
  const { decode } = makeJsonCodec(source({}))
  expectError(() => decode(new Uint8Array(DECODED_CHARACTERS_MAX + 1)), InvalidData, "is longer than")
  expectError(() => compare(`{"minimum":${"1".repeat(1_001)}}`, {}), InvalidSchema, "more than 1000 characters")
  expectError(() => compare({ $id: "a".repeat(2_001) }, {}), InvalidSchema, "more than 2000 characters")
})

test("a huge exponent is not expanded", () => {
  expect(compare('{"multipleOf":1e-999999999999}', '{"multipleOf":1e999999999999}')).toEqual([])
  expectError(() => encode({ multipleOf: 3 }, "1e999999999999"), InvalidData, "must be a multiple of 3")
})

describe("a chain of 3,000 references", () => {
  const alias = (next: object): object => next
  const items = (next: object): object => ({ items: next })

  test("is followed to its end", () => {
    expect(compare(chain(3_000, alias, INTEGER), NUMBER)).toMatchObject([{ rule: "TYPE_NARROWED" }])
    expect(compare(chain(3_000, items, NUMBER), chain(3_000, items, NUMBER))).toEqual([])
  })

  test("is rejected if it is a loop", () => {
    expectError(() => compare(chain(3_000, alias, { $ref: "#" }), {}), InvalidSchema, "leads back to itself")
  })

  test("does not overflow the stack", () => {
    for (const link of [items, (a: object) => object({ a })])
      expectError(
        () => compare(chain(3_000, link, NUMBER), chain(3_000, link, INTEGER)),
        InvalidSchema,
        "too long a chain"
      )
    expectError(() => encode(chain(3_000, alias, NUMBER), "1"), InvalidData, "Cannot validate the record")
  })
})

describe("exponential combinations", () => {
  test("2^60 paths to the same definition are compared once", () => {
    const paths = (last: object): object => chain(60, (next) => object({ a: next, b: next }), last)
    expect(compare(paths(NUMBER), paths(INTEGER))).toEqual([])
  })

  test.each([
    [0, 20_000],
    [40_000, 200_000]
  ])("2^40 cases with a description of %i characters are rejected after %i steps", (length, steps) => {
    const allOf = times(40, (index) => ({ anyOf: [{ required: [`a${index}`] }, { required: [`b${index}`] }] }))
    const reader = { anyOf: [{ required: ["b39"] }, { required: ["a39"] }] }
    const run = (): unknown => compare({ ...reader, description: "a".repeat(length) }, { type: "object", allOf })
    expectError(run, InvalidSchema, `takes more than ${steps} steps`)
  })

  test.each([{}, { ...DRAFT_2020, unevaluatedProperties: false }])("validation stops: %j", (more) => {
    const schema = { ...chain(60, (next) => ({ allOf: [next, next] }), NUMBER), ...more }
    expectError(() => encode(schema, "1"), InvalidData, "validation takes more than")
  })
})

describe("patterns", () => {
  const text = `${"a".repeat(1_000)}!`

  test.each(["^(a+)+$", "^(a|aa)*$", "^(?=(a*)*b)"])("%s does not backtrack", (pattern) => {
    expect(compare({ pattern }, { const: text })).toMatchObject([{ rule: "PATTERN_ADDED" }])
    expect(compare({ patternProperties: { [pattern]: false } }, closed({ [text]: STRING }))).toEqual([])
    expectError(() => encode({ pattern }, `"${text}"`), InvalidData, "must match pattern")
  })

  test.each([
    ["its repetitions are too large", "((a{1000}){1000}){1000}"],
    ["it has more than 4000 characters", "a".repeat(4_001)],
    ["it has more than 16 lookaheads", `^${"(?=a)".repeat(17)}`]
  ])("a pattern is not compiled if %s", (reason, pattern) => {
    expect(compare({ pattern }, { pattern, maxLength: 1 })).toEqual([])
    expectError(() => encode({ pattern }, '"a"'), InvalidData, reason)
  })
})

test.each(["__proto__", "constructor", "toString"])("%s is an ordinary name", (name) => {
  const schema = (type: object): object =>
    closed({ [name]: { $ref: `#/$defs/${name}` } }, { required: [name], $defs: { [name]: type } })
  expect(jsonFormat.print(jsonFormat.parse(source(schema(NUMBER))), false)).toBe(JSON.stringify(schema(NUMBER)))
  expect(compare(schema(INTEGER), schema(NUMBER))).toMatchObject([{ rule: "TYPE_NARROWED", path: `$.${name}` }])
  expectError(() => compare({ $ref: `#/${name}` }, {}), InvalidSchema, "nothing is defined there")

  expect(encode(schema(NUMBER), `{"${name}":1}`)).toBe(`{"${name}":1}`)
  expectError(() => encode(schema(NUMBER), "{}"), InvalidData, `$.${name} is required`)
  expectError(() => encode(schema(NUMBER), `{"${name}":{}}`), InvalidData, `$.${name} must be of type number`)
  for (const strict of [closed({ a: {} }), { ...DRAFT_2020, anyOf: [object({ a: {} })], unevaluatedProperties: false }])
    expectError(() => encode(strict, `{"${name}":1}`), InvalidData, `$.${name} is not allowed`)
})
