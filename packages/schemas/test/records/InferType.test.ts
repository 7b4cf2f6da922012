import * as Result from "effect/Result"
import { expect, it } from "vitest"
import { inferType, type TypeClues } from "../../src/records/InferType.ts"

/** Returns the type, or why there is none. */
const outcomeOf = (text: string, clues: Partial<TypeClues> = {}): string =>
  Result.merge(inferType(text, { option: "--type", ...clues }))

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
  ['{"type":"array","items":"string"}', "", "AVRO"],
  ['{"type":"string","logicalType":"uuid"}', "", "AVRO"],
  ['{"type":"string"}', "a.avsc", "AVRO"],
  ['{"type":"object","schema":1}', "", "JSON"],
  ['{"enum":[1]}', "", "JSON"],
  ["// A comment.\nmessage A {}", "", "PROTOBUF"],
  ["{}", "a.proto", "PROTOBUF"],
  ["{}", "a.avsc", "AVRO"]
])("%j in the file %j is %s", (text, fileName, type) => expect(outcomeOf(text, { fileName })).toBe(type))

it.each([
  ['{"schema":"\\"int\\""}', "looks like a request"],
  ['{"subject":"a","version":1,"id":1,"schema":"{}"}', "looks like a request"],
  ['{"protocol":"P","types":[],"messages":{}}', "has no keyword"],
  ['{"title":"A book","items":[1]}', "has no keyword"],
  ["true", "has no keyword"],
  ["a note", "has no keyword"],
  [" \n", "is empty"],
  ['{"type":"string","maxLength":4}', "both as Avro and as JSON Schema. State its type with --type."],
  ['{"type":"array","items":{"type":"boolean"}}', "both as Avro and as JSON Schema"]
])("%j gets no type, because it %s", (text, why) => expect(outcomeOf(text)).toContain(why))

it("rejects a stated type only for a wrapper and an empty text", () => {
  expect(outcomeOf("{}", { stated: "JSON" })).toBe("JSON")
  expect(outcomeOf('{"schema":"{}"}', { fileName: "a.schema.json" })).toContain("looks like a request")
  expect(outcomeOf("", { stated: "PROTOBUF" })).toContain("is empty")
})
