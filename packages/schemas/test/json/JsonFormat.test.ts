/** Parsing, printing and resolving references. */
import { describe, expect, test } from "vitest"
import { jsonFormat } from "../../src/json/JsonFormat.ts"
import { InvalidSchema } from "../../src/model/SchemaFormat.ts"
import { closed, compare, DRAFT_4, DRAFT_2019, DRAFT_2020, INTEGER, object, STRING, source } from "./Schemas.ts"

const print = (text: string, normalize: boolean): string => jsonFormat.print(jsonFormat.parse(source(text)), normalize)

describe("print", () => {
  const text = `{ "type": "object",
    "properties": { "b": { "maximum": 9223372036854775807 }, "1": { "enum": [2.50, 1e3, "\\u00e9\\n"] } },
    "x-own": { "z": null, "a": true } }`

  test("removes spaces, and keeps the order of keys and the digits of numbers", () => {
    expect(print(text, false)).toBe(
      '{"type":"object","properties":{"b":{"maximum":9223372036854775807},"1":{"enum":[2.50,1e3,"é\\n"]}},"x-own":{"z":null,"a":true}}'
    )
  })

  test("sorts keys, but not arrays, to normalize", () => {
    expect(print(text, true)).toBe(
      '{"properties":{"1":{"enum":[2.50,1e3,"é\\n"]},"b":{"maximum":9223372036854775807}},"type":"object","x-own":{"a":true,"z":null}}'
    )
  })

  test.each([false, true])("does not change its own output (normalize: %s)", (normalize) => {
    for (const one of [text, "true", '{"const":"\\ud800"}', '{"title":"a","title":"b"}'])
      expect(print(print(one, normalize), normalize)).toBe(print(one, normalize))
  })
})

test.each<[unknown, string]>([
  ["", "not valid JSON: expected a value at line 1, column 1"],
  ['{\n  "type": "string",\n}', "expected a property name in double quotes at line 3, column 1"],
  ["{} {}", "expected the end of the text"],
  ['{"title":"\\x"}', "invalid escape sequence"],
  ['{"minimum":01}', 'expected "," or "}"'],
  ['"string"', 'at #: expected an object or a boolean, but found "string"'],
  [{ type: "record" }, "at #/type: expected one or more of null, boolean, number, integer, string, array, object"],
  [object({ "a/b": { minLength: -1 } }), "at #/properties/a~1b/minLength: expected an integer of at least 0"],
  [{ required: true }, "at #/required: expected an array of property names"],
  [{ anyOf: [] }, "at #/anyOf: expected a non-empty array of schemas"],
  [{ multipleOf: 0 }, "at #/multipleOf: expected a number greater than 0"],
  [{ dependencies: { a: [1] } }, "at #/dependencies/a: expected an array of property names"],
  [{ pattern: "(a" }, 'at #/pattern: the regular expression "(a" has an unclosed "("'],
  [{ patternProperties: { "[a": {} } }, 'has an unclosed "["'],
  [{ ...DRAFT_2020, items: [STRING] }, "Use prefixItems for a tuple"],
  [{ $ref: "#/definitions/a", definitions: { a: { type: "int" } } }, "at #/definitions/a/type: expected one"],
  [{ ...DRAFT_2020, $defs: { a: { $ref: "#/b" } } }, 'cannot resolve "#/b"'],
  [{ $ref: "#/definitions/a" }, 'at #/$ref: cannot resolve "#/definitions/a", because nothing is defined there'],
  [{ $ref: "#" }, "leads back to itself"],
  [
    object({ a: { anyOf: [STRING, { $ref: "#/properties/a" }] } }),
    "at #/properties/a/anyOf/1/$ref: the reference leads"
  ]
])("parse rejects %j", (schema, message) => {
  const parse = (): unknown => jsonFormat.parse(source(schema))
  expect(parse).toThrow(InvalidSchema)
  expect(parse).toThrow(message)
})

test("a schema without $schema is draft 7, which does not know the later keywords", () => {
  const later = { prefixItems: [false], unevaluatedProperties: false, dependentRequired: { a: ["b"] } }
  expect(compare(later, {})).toEqual([])
  expect(compare({ ...DRAFT_2020, ...later }, {})).toHaveLength(3)
})

describe("$ref", () => {
  const BASE = "https://shop.invalid/schemas/"

  test.each<[string, object, Record<string, unknown>?]>([
    ["an escaped pointer", { $ref: "#/definitions/a~1b~0%20c", definitions: { "a/b~ c": INTEGER } }],
    ["a pointer with a literal percent sign", { $ref: "#/definitions/100%", definitions: { "100%": INTEGER } }],
    ["a pointer into an unknown keyword", { $ref: "#/components/1", components: [STRING, INTEGER] }],
    ["$defs in definitions", { $ref: "#/$defs/a", definitions: { a: INTEGER } }],
    ["beside an invalid keyword", { $ref: "#/$defs/a", required: true, $defs: { a: INTEGER } }],
    ["among unused errors", { $ref: "#/$defs/a", $defs: { a: INTEGER, b: { type: "int" }, c: { $ref: "#/d" } } }],
    ["in an unknown draft", { $schema: "http://json-schema.org/draft-05/schema#", $ref: "#/a", a: INTEGER }],
    ["an id of draft 4", { ...DRAFT_4, $ref: "#a", definitions: { b: { id: "#a", ...INTEGER } } }],
    ["an $anchor", { ...DRAFT_2019, $ref: "#a", $defs: { b: { $anchor: "a", ...INTEGER } } }],
    ["an embedded $id", { $id: `${BASE}order`, $ref: "id", definitions: { a: { $id: `${BASE}id`, ...INTEGER } } }],
    ["a reference by its name", { $ref: "id.json" }, { "id.json": INTEGER }],
    ["a reference that is named by a URL", { $id: `${BASE}order`, $ref: "id" }, { [`${BASE}id`]: INTEGER }],
    ["a reference by its $id", { $ref: `${BASE}id` }, { other: { $id: `${BASE}id`, ...INTEGER } }],
    ["a pointer into a reference", { $ref: "a#/$defs/b" }, { a: { $defs: { b: { $ref: "#/$defs/c" }, c: INTEGER } } }],
    ["an indirect reference", { $ref: "x/a.json" }, { "x/b.json": INTEGER, "x/a.json": { $ref: "./b.json" } }],
    ["a reference in another draft", { ...DRAFT_2020, $ref: "a" }, { a: { ...DRAFT_4, ...INTEGER, items: [{}] } }]
  ])("resolves %s", (_, schema, references) => {
    const reader = jsonFormat.parse(source(schema, references))
    const reasons = (writer: object) => jsonFormat.compare(reader, jsonFormat.parse(source(writer)), false)
    expect(reasons(INTEGER)).toEqual([])
    expect(reasons(STRING)).toMatchObject([{ rule: "TYPE_CHANGED" }])
  })

  test.each([
    [{ ...DRAFT_2019, $recursiveAnchor: true }, { $recursiveRef: "#" }],
    [{ ...DRAFT_2020, $dynamicAnchor: "node" }, { $dynamicRef: "#node" }]
  ])("a dynamic reference leads to the root: %j", (anchor, next) => {
    const reader = source({ ...anchor, $ref: "list", required: ["id"] }, { list: object({ next }, anchor) })
    const writer = source(closed({ id: {}, next: closed({}) }, { required: ["id"] }))
    const reasons = jsonFormat.compare(jsonFormat.parse(reader), jsonFormat.parse(writer), false)
    expect(reasons).toMatchObject([{ rule: "REQUIRED_PROPERTY_ADDED", path: "$.next.id" }])
  })

  test("an error in a reference names the reference", () => {
    expect(() => jsonFormat.parse(source({}, { "a.json": "{" }))).toThrow('The reference "a.json" is not valid JSON')
    expect(() => jsonFormat.parse(source({}, { "a.json": { type: 1 } }))).toThrow("at a.json#/type")
  })

  test.each([`${BASE}id.json`, "id.json"])("%s is not fetched", ($ref) => {
    expect(() => jsonFormat.parse(source({ $ref }))).toThrow(
      `Schemas are never fetched: register that schema, and add a reference named "${$ref}"`
    )
  })
})
