import { expect, it } from "vitest"
import { inferenceOf, inferType } from "../../src/records/InferType.ts"

it.each([
  ['{"type":"record","name":"A","fields":[],"properties":{}}', "", "AVRO"],
  ['"string"', "", "AVRO"],
  ['["null","int"]', "", "AVRO"],
  ['{"type":"array","items":{"type":"long"}}', "", "AVRO"],
  ['{"type":"record",', "", "AVRO"],
  ['{"type":"object"}', "order.json", "JSON"],
  ['{"type":"array","items":{"type":"integer"}}', "", "JSON"],
  ['{"type":["string","null"]}', "", "JSON"],
  ['{"$schema":"http://json-schema.org/draft-07/schema#","type":"string"}', "", "JSON"],
  ['{"type":"string"}', "name.schema.json", "JSON"],
  ["true", "", "JSON"],
  ["// A comment.\nmessage A {}", "", "PROTOBUF"],
  ["{}", "a.proto", "PROTOBUF"],
  ["{}", "a.avsc", "AVRO"]
])("%j in the file %j is %s", (text, fileName, type) => expect(inferType(text, fileName)).toBe(type))

it.each([
  ['{"schema":"\\"int\\""}', "JSON", "wrapper"],
  ['{"subject":"a","version":1,"id":1,"schema":"{}"}', "JSON", "wrapper"],
  ['{"protocol":"P","types":[],"messages":{}}', "JSON", "no-keyword"],
  ['{"title":"A book","items":[1]}', "JSON", "no-keyword"],
  ["true", "JSON", "no-keyword"],
  ["", "PROTOBUF", "no-keyword"],
  ['{"type":"string","maxLength":4}', "AVRO", "ambiguous"],
  ['{"type":"array","items":{"type":"boolean"}}', "AVRO", "ambiguous"],
  ['{"type":"array","items":"string"}', "AVRO", undefined],
  ['{"type":"string","logicalType":"uuid"}', "AVRO", undefined],
  ['{"type":"object","schema":1}', "JSON", undefined],
  ['{"enum":[1]}', "JSON", undefined],
  ["message A {}", "PROTOBUF", undefined]
])("%j is %s, with the doubt %s", (text, type, doubt) => expect(inferenceOf(text)).toEqual({ type, doubt }))

it("doubts a stated type only for a wrapper", () => {
  expect(inferenceOf("{}", "", "JSON")).toEqual({ type: "JSON" })
  expect(inferenceOf('{"type":"string"}', "a.avsc")).toEqual({ type: "AVRO" })
  expect(inferenceOf('{"schema":"{}"}', "a.schema.json").doubt).toBe("wrapper")
})
