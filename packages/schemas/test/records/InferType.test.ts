import { expect, it } from "vitest"
import { inferType } from "../../src/records/InferType.ts"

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
