/** Reading and writing records. `Soundness.test.ts` also compares the validation with Ajv's. */
import { describe, expect, test } from "vitest"
import { makeJsonCodec } from "../../src/json/JsonCodec.ts"
import { InvalidData } from "../../src/model/SchemaFormat.ts"
import { closed, DRAFT_4, DRAFT_2020, INTEGER, object, STRING, source } from "./Schemas.ts"

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

describe("decode", () => {
  const { decode } = makeJsonCodec(source(STRING))

  test("returns one line with all digits, and does not validate", () => {
    expect(decode(bytes('{\n "id": 9223372036854775807,\t"a b": [ 1.10, "é \\n" ] }\n'))).toBe(
      '{"id":9223372036854775807,"a b":[1.10,"é \\n"]}'
    )
  })

  test.each([
    [bytes(""), "expected a value"],
    [bytes("/* a */ 1"), "expected a value"],
    [bytes('{"a":1'), 'expected "," or "}" at line 1, column 7'],
    [bytes('"a\nb"'), "expected a closing quote"],
    [Uint8Array.of(0x22, 0xff, 0x22), "its bytes are not UTF-8"]
  ])("rejects malformed payload %#", (payload, message) => {
    expect(() => decode(payload)).toThrow(InvalidData)
    expect(() => decode(payload)).toThrow(message)
  })
})

describe("encode", () => {
  const tagged = (kind: string, id: object): object => object({ kind: { const: kind }, id }, { required: ["kind"] })

  test.each<[schema: unknown, valid: string, invalid: string, message: string]>([
    [object({ id: STRING }, { title: "Order", required: ["id"] }), '{"id":"a"}', "{}", "Order.id is required"],
    [object({ a: { items: INTEGER } }), '{"a":[1.0]}', '{"a":[1,1.5]}', "$.a[1] must be of type integer"],
    [closed({ a: {} }), '{"a":1}', '{"a/b":1}', '$["a/b"] is not allowed'],
    [{ enum: ["a", { b: 1 }] }, '{"b":1.0}', '"b"', '$ must be one of "a", {"b":1}'],
    ['{"maximum":9007199254740992}', "9007199254740992", "9007199254740993", "$ must be <= 9007199254740992"],
    [{ ...DRAFT_4, minimum: 0, exclusiveMinimum: true }, "1e-400", "0", "$ must be > 0"],
    [{ multipleOf: 0.01 }, "19.99", "19.995", "$ must be a multiple of 0.01"],
    [{ maxLength: 1 }, '"😀"', '"ab"', "$ must have a length of at most 1"],
    [{ uniqueItems: true }, "[1,2]", '[{"a":1,"b":2},{"b":2,"a":1}]', "$ must have no duplicate items"],
    [{ pattern: "^\\p{L}+\\s\\d$" }, '"é\u00a01"', '"1 1"', "$ must match pattern"],
    [{ pattern: "^(?!\\.)(?!.*\\.\\.)[a-z.]+$" }, '"a.b"', '"a..b"', "$ must match pattern"],
    [
      { oneOf: [tagged("a", STRING), tagged("b", INTEGER)] },
      '{"kind":"a"}',
      '{"kind":"b","id":""}',
      "$.id must be of type integer"
    ],
    [object({ next: { $ref: "#" } }), '{"next":{}}', '{"next":{"next":1}}', "$.next.next must be of type object"],
    [{ ...DRAFT_2020, prefixItems: [STRING], items: false }, '["a"]', '["a",1]', "$ must NOT have more than 1 items"],
    [
      { ...DRAFT_2020, allOf: [object({ a: {} })], unevaluatedProperties: false },
      '{"a":1}',
      '{"b":1}',
      "$.b is not allowed"
    ],
    [{ ...STRING, format: "email" }, '"format is an annotation"', "1", "$ must be of type string"]
  ])("validates against %j", (schema, valid, invalid, message) => {
    const { encode, decode } = makeJsonCodec(source(schema))
    expect(decode(encode(valid))).toBe(valid)
    expect(() => encode(invalid)).toThrow(InvalidData)
    expect(() => encode(invalid)).toThrow(`The record does not match the schema: ${message}`)
  })

  test("validates against references", () => {
    const { encode } = makeJsonCodec(source(object({ id: { $ref: "id.json" } }), { "id.json": INTEGER }))
    expect(encode('{ "id": 1 }')).toEqual(bytes('{"id":1}'))
    expect(() => encode('{"id":"1"}')).toThrow("$.id must be of type integer")
  })

  test("writes only the value that it has validated if a key is repeated", () => {
    expect(makeJsonCodec(source(object({ a: STRING }))).encode('{"a":1,"a":""}')).toEqual(bytes('{"a":""}'))
  })

  test.each(["(a)\\1", "a(?=b)"])("rejects a record that needs the pattern %s, which RE2 cannot run", (pattern) => {
    const { encode } = makeJsonCodec(source(object({ a: { pattern } })))
    expect(encode("{}")).toEqual(bytes("{}"))
    expect(() => encode('{"a":"aab"}')).toThrow("cannot be run")
  })
})
