/** Parsing and printing. `test/schemas/avro.test.ts` compares both with Java on generated schemas. */
import { describe, expect, it } from "vitest"
import { avroFormat } from "../../src/avro/AvroFormat.ts"
import { InvalidSchema, type SchemaSource } from "../../src/model/SchemaFormat.ts"
import { array, enumOf, field, fixed, record, source, times } from "./Schemas.ts"

const raw = (text: string): SchemaSource => ({ text, references: [] })
const print = (schema: SchemaSource, normalize = false) => avroFormat.print(avroFormat.parse(schema), normalize)
const rejects = (schema: SchemaSource, message: string) => {
  expect(() => avroFormat.parse(schema)).toThrow(InvalidSchema)
  expect(() => avroFormat.parse(schema)).toThrow(message)
}

describe("the stored text", () => {
  it.each([
    ["shortens a primitive", '{"type": "string", "doc": "x"}', '"string"'],
    ["drops a byte order mark", '\ufeff"int"\r\n', '"int"'],
    [
      "allows hyphens and leading digits in a namespace",
      '{"type":"fixed","name":"my-db.2024.F","size":1}',
      '{"type":"fixed","name":"F","namespace":"my-db.2024","size":1}'
    ],
    ["allows control characters at the end", '"int"\0\x1a', '"int"'],
    [
      "unwraps the use of a name",
      source(record("a.Outer$.R", field("f", ["null", { type: "R", p: 1 }]))).text,
      '{"type":"record","name":"R","namespace":"a.Outer$","fields":[{"name":"f","type":["null","R"]}]}'
    ],
    ["allows comments", '/* a */ [ // b\n"int"]\n', '["int"]'],
    [
      "keeps the order of properties and the digits of integers",
      '{"z":9223372036854775807,"1":{"__proto__":1,"0":2},"type":"long"}',
      '{"type":"long","z":9223372036854775807,"1":{"__proto__":1,"0":2}}'
    ],
    [
      "prints other numbers and escapes as Java does",
      '{"type":"int","p":[1.10,1e3,1e7,0.0001,-0,1e999,"\\u001f\\/\\u00e9"]}',
      '{"type":"int","p":[1.1,1000.0,1.0E7,1.0E-4,0,"Infinity","\\u001F/é"]}'
    ],
    [
      "orders attributes, and omits an inherited namespace",
      '{"aliases":["a.Q"],"p":1,"fields":[{"p":1,"aliases":["g"],"order":"IGNORE","default":"wrong","doc":"d",' +
        '"type":{"size":1,"name":"a.F","type":"fixed"},"name":"f"}],"doc":"d","name":"a.R","type":"record"}',
      '{"type":"record","name":"R","namespace":"a","doc":"d","fields":[{"name":"f","type":{"type":"fixed","name":"F",' +
        '"size":1},"doc":"d","default":"wrong","order":"ignore","aliases":["g"],"p":1}],"p":1,"aliases":["Q"]}'
    ],
    [
      "defines a type at its first use",
      source([array("F"), fixed("F", 1)]).text,
      '[{"type":"array","items":{"type":"fixed","name":"F","size":1}},"F"]'
    ],
    [
      "merges equal definitions",
      source([fixed("F", 1), array(fixed("F", 1))]).text,
      '[{"type":"fixed","name":"F","size":1},{"type":"array","items":"F"}]'
    ],
    [
      "moves an alias out of the null namespace",
      source({ ...fixed("a.F", 1), aliases: [".G", "G", ".map"] }).text,
      '{"type":"fixed","name":"F","namespace":"a","size":1,"aliases":["G","a.map"]}'
    ]
  ])("%s", (_, text, stored) => {
    expect(print(raw(text))).toBe(stored)
    expect(print(raw(stored))).toBe(stored)
  })

  it("names the types of direct and indirect references", () => {
    const references = [enumOf("a.Kind", "X"), record("a.Card", field("kind", "Kind"))]
    expect(print(source(["a.Card", "a.Kind"], ...references))).toBe('["a.Card","a.Kind"]')
    expect(print(source(record("a.R", field("f", "a.Card")), ...references))).toBe(
      '{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":"Card"}]}'
    )
  })

  it("sorts properties and aliases, but not fields or symbols, if it is normalized", () => {
    const fields = [
      field("z", enumOf("E", "B", "A"), { aliases: ["y", "x"], q: { b: 1, a: 2 }, p: 1 }),
      field("a", "E")
    ]
    expect(print(source({ ...record("R", ...fields), b: 1, a: 2 }), true)).toBe(
      '{"type":"record","name":"R","fields":[{"name":"z","type":{"type":"enum","name":"E","symbols":["B","A"]},' +
        '"aliases":["x","y"],"p":1,"q":{"a":2,"b":1}},{"name":"a","type":"E"}],"a":2,"b":1}'
    )
  })
})

describe("an invalid schema", () => {
  it.each([
    ["", "line 1, column 1: expected a value"],
    ['{\n  "type": "int",\n}', "line 3, column 1: expected a property name"],
    ['"int" "int"', "expected the end"],
    ['"int', "expected a closing quote"],
    ['"\\x"', "invalid escape"],
    ["/* open", "the comment does not end"],
    ["[01]", 'expected "," or "]"']
  ])("%j: %s", (text, message) => rejects(raw(text), message))

  it.each([
    [record("a.R", field("f", "Nope")), 'at a.R.f: the type "a.Nope" is not defined'],
    [record("R", field("f", "int"), field("f", "int")), "at R: the field f appears twice"],
    [record("R", field("a-b", "int")), '"a-b" is not valid as a field name'],
    [record("R", field("f", "int", { order: "up" })), 'at R.f: "order" must be'],
    [record("R", field("f", "float", { default: "x" })), 'the default "x" is not a number'],
    [record("R", field("f", { type: "S" })), "Undefined schema: S"],
    [record("my app.R"), '"my app" is not valid as a part of a namespace'],
    [record("int"), "is a primitive type"],
    [{ type: "record", name: "R" }, '"fields" must be an array'],
    [{ type: "array" }, 'the array has no "items"'],
    [enumOf("E", "A", "A"), "the symbol A appears twice"],
    [{ ...enumOf("E", "A"), default: "B" }, "not one of the enum's symbols"],
    [fixed("F", -1), '"size" must be an integer'],
    [[["int"]], "cannot contain another union"],
    [[array("int"), array("long")], "contains array twice"],
    [[fixed("F", 1), array(fixed("F", 2))], "F is defined twice"],
    [[record("R", field("f", "a.S")), record("a.S", field("f", "R"))], "Give the type R a namespace"],
    [[fixed("R", 1), record("a.R", field("f", ["null", "a.R"]))], "Give the type R a namespace"]
  ])("%j: %s", (schema, message) => rejects(source(schema), message))

  it("names the invalid reference", () => rejects(source("int", "Nope"), 'The reference "reference0" is invalid'))
})

it("rejects a bad default or namespace only in the optional validation", () => {
  const validate = (name: string, value: unknown) => {
    const schema = avroFormat.parse(source(record(name, field("f", "int", { default: value }))))
    return () => avroFormat.validate!(schema)
  }
  expect(validate("a.R", 1)).not.toThrow()
  expect(validate("a.R", null)).toThrow("at a.R.f: the default, null, does not fit")
  expect(validate("my-db.R", 1)).toThrow('"my-db" is not valid as a part of a namespace')
})

describe("limits", () => {
  const nested = (depth: number) => raw(`${'{"type":"array","items":'.repeat(depth)}"int"${"}".repeat(depth)}`)

  it("limits nesting", () => {
    expect(print(nested(200))).toBe(nested(200).text)
    rejects(nested(201), "more than 200 levels")
    rejects(raw("[".repeat(1_000_000)), "more than 200 levels")
  })

  it("rejects a flat chain of names whose stored text would nest too deeply", () => {
    const chain = times(10_000, (i) => record(`R${i}`, field("f", i === 9_999 ? "int" : `R${i + 1}`)))
    rejects(source(chain), "Define types before they are used")
    expect(print(source(chain.toReversed()))).toBe(source(chain.toReversed()).text)
  })

  it("limits the length of names and numbers", () => {
    rejects(source({ ...record("R"), namespace: "n".repeat(100_000) }), "more than 1000 characters")
    rejects(raw(`{"type":"int","p":${"1".repeat(100_000)}}`), "a number of more than 1000 characters")
  })
})
