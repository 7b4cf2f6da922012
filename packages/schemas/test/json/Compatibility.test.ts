/** The comparison beyond single rules: rewritten schemas, defaults, the LENIENT policy and references. */
import { describe, expect, test } from "vitest"
import { jsonFormat } from "../../src/json/JsonFormat.ts"
import { INCOMPATIBILITIES_MAX } from "../../src/model/Limits.ts"
import { closed, compare, DRAFT_4, DRAFT_2020, INTEGER, NUMBER, object, STRING, source, times } from "./Schemas.ts"

const broken = (reader: unknown, writer: unknown, lenient = false): Array<string> =>
  compare(reader, writer, lenient).map(({ rule, path }) => `${rule} ${path}`)

test.each<[string, unknown, unknown]>([
  ["annotations", { ...STRING, title: "A", description: "a", format: "email", "x-own": 1 }, STRING],
  ["a type list and a union", { type: ["string", "null"] }, { oneOf: [{ type: "null" }, STRING] }],
  ["an enum and a union of constants", { enum: ["a", "b"] }, { oneOf: [{ const: "b" }, { const: "a" }] }],
  ["boolean and its values", { type: "boolean" }, { enum: [true, false] }],
  ["spellings of a number", '{"enum":[1.0,{"a":10}]}', '{"enum":[{"a":1e1},1]}'],
  ["bounds on integers", { ...INTEGER, exclusiveMinimum: 0 }, { ...INTEGER, minimum: 1 }],
  ["a definition and its copy", { $ref: "#/definitions/a", definitions: { a: STRING } }, STRING],
  ["allOf and its sum", { allOf: [object({ a: STRING }), object({ b: NUMBER })] }, object({ a: STRING, b: NUMBER })],
  ["an unrestricted property and none", object({ a: {} }), object({})],
  [
    "a named property and its pattern",
    object({ xa: STRING }, { patternProperties: { "^x": STRING } }),
    object({}, { patternProperties: { "^x": STRING } })
  ],
  ["bounds in drafts 4 and 7", { ...DRAFT_4, minimum: 0, exclusiveMinimum: true }, { exclusiveMinimum: 0 }],
  [
    "tuples in drafts 7 and 2020-12",
    { items: [STRING], additionalItems: false },
    { ...DRAFT_2020, prefixItems: [STRING], items: false }
  ]
])("%s are compatible in both directions", (_, a, b) => {
  expect([broken(a, b), broken(b, a)]).toEqual([[], []])
})

test.each<[string, unknown, unknown]>([
  ["TYPE_CHANGED $", STRING, NUMBER],
  ["PATTERN_CHANGED $", { pattern: "^a+$" }, { pattern: "^a*$" }],
  ["ENUM_NARROWED $", '{"const":9007199254740993}', '{"const":9007199254740992}']
])("%s holds in both directions", (expected, a, b) => {
  expect([broken(a, b), broken(b, a)]).toEqual([[expected], [expected]])
})

test("the writer's listed values are checked one by one", () => {
  const reader = { ...STRING, pattern: "^[A-Z]+$", maxLength: 3 }
  expect(broken(reader, { enum: ["EUR", "USD"] })).toEqual([])
  expect(broken(reader, { enum: ["EUR", "usd"] })).toEqual(["PATTERN_ADDED $"])
  expect(broken(reader, { enum: ["EURO"] })).toEqual(["MAX_LENGTH_NARROWED $"])
})

test("the number of reasons is limited", () => {
  expect(compare({ required: times(100, String) }, {})).toHaveLength(INCOMPATIBILITIES_MAX)
})

describe("a newly required property", () => {
  const required = { required: ["a"] }
  const withDefault = { ...STRING, default: "" }

  test("needs a default", () => {
    expect(broken(closed({ a: STRING }, required), closed({}))).toEqual(["REQUIRED_PROPERTY_ADDED $.a"])
    expect(broken(closed({ a: withDefault }, required), closed({}))).toEqual([])
    expect(broken(object({ a: withDefault }, required), object({ a: STRING }))).toEqual([])
  })

  test.each([null, 1, "too long"])("cannot have the default %j, which its schema rejects", (value) => {
    expect(compare(closed({ a: { ...STRING, maxLength: 3, default: value } }, required), closed({}))).toMatchObject([
      { rule: "REQUIRED_PROPERTY_ADDED", message: expect.stringContaining("correct its default") }
    ])
  })

  test("may have its default in a definition", () => {
    const reader = closed({ a: { $ref: "#/$defs/a" } }, { ...required, $defs: { a: withDefault } })
    expect(broken(reader, closed({}))).toEqual([])
  })

  test("still cannot be added to an open object", () => {
    const reader = object({ a: withDefault }, required)
    expect(broken(reader, object({}))).toEqual(["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL $.a"])
    expect(broken(reader, object({}), true)).toEqual([])
  })

  test("gets no help from its default under not", () => {
    const excluded = object({ a: { default: "" } }, required)
    expect(broken({ not: object({}) }, { not: excluded })).toEqual(["NOT_EXTENDED $"])
  })
})

describe("the LENIENT policy", () => {
  const before = object({ id: STRING }, { required: ["id"] })
  const after = object({ id: STRING, note: STRING }, { required: ["id"] })

  test.each<[string, (one: object) => object]>([
    ["the root", (one) => one],
    ["an item of a property", (one) => object({ lines: { type: "array", items: one } })],
    ["a branch", (one) => ({ anyOf: [one, { type: "null" }] })]
  ])("allows an optional property in %s", (_, wrap) => {
    expect(broken(wrap(after), wrap(before))).toEqual([expect.stringMatching(/^PROPERTY_ADDED_TO_OPEN.*\.note$/)])
    expect(broken(wrap(after), wrap(before), true)).toEqual([])
    expect(broken(wrap(before), wrap(after), true)).toEqual([])
  })

  test.each([
    ["closing an object", closed({ id: STRING }), before],
    ["restricting unnamed properties", { ...before, additionalProperties: NUMBER }, before],
    ["narrowing an unnamed property", object({ a: INTEGER }), object({}, { additionalProperties: NUMBER })],
    ["a new pattern", { ...before, patternProperties: { "^x": NUMBER } }, before],
    ["removing a property from a closed object", closed({}), closed({ id: STRING })],
    ["a new property with a dependency", { ...after, dependencies: { note: ["author"] } }, before]
  ])("allows %s", (_, reader, writer) => {
    expect(broken(reader, writer)).not.toEqual([])
    expect(broken(reader, writer, true)).toEqual([])
  })

  test("finds the right one among closed branches", () => {
    const branch = (id: object): object => closed({ id }, { required: ["id"] })
    expect(broken({ oneOf: [closed({}), branch(NUMBER)] }, branch(INTEGER), true)).toEqual([])
  })

  test("allows a branch that requires a new property", () => {
    const branches = ["card", "iban", "cash"].map((name) => object({ [name]: STRING }, { required: [name] }))
    expect(broken({ oneOf: branches }, { oneOf: branches.slice(0, 2) })).toEqual(["ONE_OF_AMBIGUOUS $"])
    expect(broken({ oneOf: branches }, { oneOf: branches.slice(0, 2) }, true)).toEqual([])
  })

  test.each([
    ["REQUIRED_PROPERTY_ADDED $.note", { ...after, required: ["id", "note"] }, before],
    ["TYPE_CHANGED $.id", object({ id: NUMBER }), before],
    ["TYPE_CHANGED $.*", { additionalProperties: NUMBER }, { additionalProperties: STRING }],
    ["TYPE_CHANGED $.id", { additionalProperties: NUMBER }, { anyOf: [before] }],
    [
      "PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL $.a",
      object({ a: NUMBER }),
      object({}, { additionalProperties: STRING })
    ],
    ["DEPENDENCY_NARROWED $.b", { dependencies: { a: ["b"] } }, before]
  ])("still reports %s", (expected, reader, writer) => {
    expect(broken(reader, writer, true)).toEqual([expected])
  })
})

test("a discriminator keeps the branches of a oneOf apart, although it is not required", () => {
  const branches = ["cat", "dog", "fish"].map((kind) => object({ kind: { const: kind }, [kind]: STRING }))
  const pair = (more: object) =>
    [
      { oneOf: branches, ...more },
      { oneOf: branches.slice(0, 2), ...more }
    ] as const
  expect(broken(...pair({ discriminator: { propertyName: "kind" } }))).toEqual([])
  expect(broken(...pair({}))).toEqual(["ONE_OF_AMBIGUOUS $"])
})

describe("a keyword that some validators ignore", () => {
  const event = (id: object, beside: object): object => ({ ...beside, $ref: "#/$defs/a", $defs: { a: object({ id }) } })

  test.each([
    ["TYPE_CHANGED $.id", event(INTEGER, { type: "array" }), event(STRING, { type: "array" })],
    ["REQUIRED_PROPERTY_ADDED $.id", event(STRING, { required: ["id"] }), event(STRING, {})],
    ["REQUIRED_PROPERTY_ADDED $.id", { required: ["id"] }, event(STRING, { required: ["id"] })],
    ["ENUM_ADDED $", { const: 1 }, { ...DRAFT_4, const: 1 }],
    [
      "DEPENDENCY_NARROWED $.b",
      { ...DRAFT_2020, dependentRequired: { a: ["b"] } },
      { ...DRAFT_2020, dependencies: { a: ["b"] } }
    ]
  ])("does not hide %s", (expected, reader, writer) => {
    expect(broken(reader, writer)).toEqual([expected])
  })

  test("does not prevent a compatible change", () => {
    expect(broken(event(NUMBER, { required: ["id"] }), event(INTEGER, { required: ["id"] }))).toEqual([])
  })

  test("counts in a reference that takes its draft from the root", () => {
    const parse = (item: object) =>
      jsonFormat.parse(source({ ...DRAFT_2020, $ref: "a" }, { a: { prefixItems: [item] } }))
    expect(jsonFormat.compare(parse(INTEGER), parse(STRING), false)).toMatchObject([{ rule: "TYPE_CHANGED" }])
  })
})

describe("references", () => {
  const tree = (value: object): object => object({ value, children: { type: "array", items: { $ref: "#" } } })

  test("a circular schema is compared to its end", () => {
    expect(broken(tree(NUMBER), tree(INTEGER))).toEqual([])
    expect(broken(tree(INTEGER), tree(NUMBER))).toEqual(["TYPE_NARROWED $.value"])
  })

  test("cycles of different lengths are compared", () => {
    const list = (value: object, next: object = { $ref: "#" }): object => object({ value, next })
    expect(broken(list(NUMBER), list(NUMBER, list(INTEGER)))).toEqual([])
    expect(broken(list(NUMBER, list(INTEGER)), list(NUMBER))).toEqual(["TYPE_NARROWED $.next.value"])
  })

  test("what was assumed inside a cycle is dropped if the cycle is incompatible", () => {
    const $defs = (value: object): object => ({
      a: object({ b: { $ref: "#/$defs/b" }, value }),
      b: object({ a: { $ref: "#/$defs/a" } })
    })
    const [a, b] = [{ $ref: "#/$defs/a" }, { $ref: "#/$defs/b" }]
    // The union hides the failure of `a`, so only `b` can report it.
    const reader = object(
      { first: { anyOf: [object({ a }), { type: "object" }] }, second: b },
      { $defs: $defs(INTEGER) }
    )
    const writer = object({ first: object({ a }), second: b }, { $defs: $defs(NUMBER) })
    expect(broken(reader, writer)).toEqual(["TYPE_NARROWED $.second.a.value"])
  })

  test("the same text is incompatible if its reference has changed", () => {
    const order = object({ customer: { $ref: "customer.json" } }, { title: "Order" })
    const [narrow, wide] = [INTEGER, NUMBER].map((age) =>
      jsonFormat.parse(source(order, { "customer.json": object({ age }) }))
    )
    expect(jsonFormat.compare(wide!, narrow!, false)).toEqual([])
    expect(jsonFormat.compare(narrow!, wide!, false)).toMatchObject([{ path: "Order.customer.age" }])
  })
})
