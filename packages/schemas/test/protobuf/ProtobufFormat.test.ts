/** Parsing and printing, against the descriptors of real compilers. `test/schemas/protobufCorpus.ts` checks more files. */
import { createFileRegistry, fromBinary, toJson } from "@bufbuild/protobuf"
import {
  FileDescriptorProtoSchema,
  file_google_protobuf_descriptor,
  file_google_protobuf_timestamp
} from "@bufbuild/protobuf/wkt"
import protobufjs from "protobufjs"
import { describe, expect, it } from "vitest"
import type { SchemaSource } from "../../src/model/SchemaFormat.ts"
import { protobufFormat } from "../../src/protobuf/ProtobufFormat.ts"
import { compiled, FORMS, failure, parse, proto2, proto3, SAMPLES, sample, source } from "./Samples.ts"

const printed = (from: SchemaSource, normalize = false) => protobufFormat.print(protobufFormat.parse(from), normalize)
const decoded = (base64: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"))

/** Loads a descriptor as Confluent's JavaScript client does, and returns it as JSON with its custom options. */
function loaded(base64: string) {
  const imports = [file_google_protobuf_descriptor.proto, file_google_protobuf_timestamp.proto]
  imports.push(decoded(sample("legacy.proto", "buf").text))
  const registry = createFileRegistry(decoded(base64), (name) => imports.find((file) => file.name === name))
  const json = JSON.stringify(toJson(FileDescriptorProtoSchema, decoded(base64), { registry }))
  return JSON.parse(json.replace("1e+30", "1e30"))
}

describe.each(SAMPLES)("%s", (name) => {
  it("gives the descriptor that buf makes", () => {
    expect(loaded(compiled(sample(name), name))).toEqual(loaded(sample(name, "buf").text))
  })

  it.each([false, true])("prints the same from text and from descriptors, normalize %s", (normalize) => {
    const text = printed(sample(name), normalize)
    for (const form of FORMS) {
      for (const references of FORMS) expect(printed(sample(name, form, references), normalize)).toBe(text)
    }
    expect(printed({ ...sample(name), text }, normalize)).toBe(text)
    expect(printed({ ...sample(name), text: compiled(sample(name)) }, normalize)).toBe(text)
  })

  it("loses nothing in print", () => {
    expect(compiled({ ...sample(name), text: printed(sample(name)) })).toBe(compiled(sample(name)))
  })

  it("prints text in which protobufjs finds the first message first", () => {
    // protobufjs cannot read a group in a oneof, however it is written.
    const { root, package: packageName } = protobufjs.parse(printed(sample(name)).replace("group Pick = 4 {}", ""))
    const first = (root.lookup(packageName!) as protobufjs.Namespace).nestedArray[0]!
    expect(first.name).toBe(decoded(sample(name, "buf").text).messageType[0]!.name)
  })
})

describe("print", () => {
  it("keeps messages in their positions among map entries when it sorts fields", () => {
    expect(printed(sample("order.proto"), true)).toBe(`syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "legacy.proto";

message Order {
  option (shop.legacy.note) = { text: "an order" };

  message Line {
    string sku = 1;
  }

  .google.protobuf.Timestamp created_at = 1;
  map<bool, .shop.Status> flags = 2;

  message Address {
    string city = 1;
  }

  optional string coupon = 3;

  oneof payment {
    .shop.legacy.Item voucher = 4;
    string card = 5;
  }

  repeated int32 sizes = 6 [packed = false];
  .shop.Order Order = 7;
  map<string, .shop.Order.Line> lines_by_sku = 9;
  optional int32 _rank = 10;
}

enum Status {
  NEW = 0;
  PAID = 1;
}
`)
  })

  it.each([
    ["fields", "message M { int32 a = 1; int32 b = 2; }", "message M { int32 b = 2; int32 a = 1; }"],
    ["enums", "enum E { A = 0; } enum F { B = 0; }", "enum F { B = 0; } enum E { A = 0; }"],
    ["enum values", "enum E { A = 0; B = 1; C = 2; }", "enum E { A = 0; C = 2; B = 1; }"],
    ["reserved ranges", "message M { reserved 1 to 3; }", "message M { reserved 3, 1 to 2; }"],
    ["undefined options", "option (a) = 1; option (b) = 2;", "option (b) = 2; option (a) = 1;"]
  ])("removes the order of %s only if it normalizes", (_, a, b) => {
    expect(printed(source(proto3(a)), true)).toBe(printed(source(proto3(b)), true))
    expect(printed(source(proto3(a)))).not.toBe(printed(source(proto3(b))))
  })

  it("never moves a message, a group or the default of an enum", () => {
    const text = proto2(
      `message Z { optional group B = 2 {} optional group A = 1 {} } message Y {} enum E { V = 2; U = 1; }`
    )
    expect(printed(source(text), true)).toBe(printed(source(text)))
  })

  it("folds a declared map entry unless that shifts the index of a message", () => {
    const entry = "message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }"
    const declared = (after: string) => source(proto3(`message M { repeated TagsEntry tags = 1; ${entry} ${after} }`))
    const folded = (after: string) => source(proto3(`message M { map<string, int32> tags = 1; ${after} }`))
    expect(printed(declared(""))).toBe(printed(folded("")))
    expect(printed(declared("message N {}"), true)).toBe(printed(folded("message N {}"), true))
    expect(printed(declared("message N {}"))).toMatch(/option map_entry = true;.*message N/s)
    expect(compiled(declared("message N {}"))).toBe(compiled(folded("message N {}")))
  })

  it("converts confluent.field_meta in both directions", () => {
    const options = '(confluent.field_meta).tags = "PII", (confluent.field_meta).params = { key: "k" value: "v" }'
    const from = source(proto3(`import "confluent/meta.proto"; message M { string a = 1 [${options}]; }`))
    expect(printed(source(compiled(from)))).toContain(
      'string a = 1 [(confluent.field_meta) = { params: { key: "k", value: "v" }, tags: ["PII"] }];'
    )
  })

  it("adds the import that Kafka Connect omits for confluent.field_meta", () => {
    const body = 'message M { int32 a = 1 [(confluent.field_meta) = { params: [{ value: "v", key: "k" }] }]; }'
    const from = source(proto3(body))
    expect(printed(from)).toBe(printed(source(proto3(`import "confluent/meta.proto"; ${body}`))))
    expect(printed(source(compiled(from)))).toBe(printed(from))
  })

  it("reads a synthetic oneof as an optional field", () => {
    const text = (body: string) => printed(source(proto3(`message M { ${body} }`)))
    expect(text("oneof _a { optional int32 a = 1; }")).toBe(text("optional int32 a = 1;"))
    expect(() => text("oneof o { optional int32 a = 1; }")).toThrow(failure("InvalidSchema", "cannot be optional"))
  })

  it("keeps an option without a definition in the text", () => {
    const text = proto3("message M { int32 a = 1 [(my.rule).size = { min: -1 in: ['a', B] }]; }")
    expect(printed(source(text))).toContain('[(my.rule).size = { min: -1, in: ["a", B] }]')
  })

  it("starts the name of an option with a dot if an inner name hides it", () => {
    const text = proto2(`package p; import "google/protobuf/descriptor.proto";
      extend google.protobuf.FieldOptions { optional int32 x = 5000; }
      message M { message p {} optional int32 a = 1 [(x) = 1]; }`)
    expect(printed(source(text))).toContain("[(.p.x) = 1]")
  })
})

it.each([
  ['edition = "2024"; export message M { local enum E { A = 0; } }', "export message M {\n  local enum E {"],
  ['edition = "2024"; import option "a.proto";', 'import option "a.proto";'],
  ['edition = "2023"; message local { local a = 1; }', ".local a = 1;"],
  [proto3("message M { int32 a_b = 1; int32 aB = 2; }"), "int32 aB = 2;"],
  [proto3("enum E { A = 0; } enum F { A = 0; }"), "enum F {\n  A = 0;"],
  [
    proto3('import "google/type/date.proto"; import "google/type/date.proto";'),
    '\n\nimport "google/type/date.proto";\n'
  ],
  [
    proto3(`import "google/protobuf/any.proto"; import "google/protobuf/descriptor.proto"; message M { repeated int32 a = 1; }
      extend google.protobuf.FileOptions { google.protobuf.Any x = 5000; } option (x) = { [a.com/M] { a: [1, 2] } };`),
    'option (x) = { type_url: "a.com/M", value: "\\n\\002\\001\\002" };'
  ]
])("accepts %s as text and as a descriptor", (text, part) => {
  expect(printed(source(text))).toContain(part)
  expect(printed(source(compiled(source(text))))).toBe(printed(source(text)))
})

it.each([
  "option php_generic_services = true;",
  "option features.(pb.other).flag = true;",
  'message M {\n  int32 a = 1 [edition_defaults = { edition: "2023", value: "A" }];\n}'
])("keeps an option from another version of protoc: %s", (body) => {
  expect(printed(source(proto3(body)))).toBe(`syntax = "proto3";\n\n${body}\n`)
})

describe("imports", () => {
  it.each([
    ["google/protobuf/struct.proto", "google.protobuf.Value"],
    ["google/protobuf/api.proto", "google.protobuf.Api"],
    ["google/type/datetime.proto", "google.type.DateTime"],
    ["google/type/dayofweek.proto", "google.type.DayOfWeek"],
    ["confluent/type/decimal.proto", "confluent.type.Decimal"],
    ["confluent/types/decimal.proto", "confluent.type.Decimal"]
  ])("%s needs no reference", (file, type) => {
    expect(printed(source(proto3(`import "${file}"; message M { ${type} a = 1; }`)))).toContain(`.${type} a = 1;`)
  })

  it("prefers a reference to a built-in file", () => {
    const references = { "google/type/date.proto": proto3("message Mine {}") }
    const text = proto3('import "google/type/date.proto"; message M { Mine a = 1; }')
    expect(printed(source(text, references))).toContain(".Mine a")
  })

  it("passes on only public imports", () => {
    const text = proto3('import "b"; message M { C c = 1; }')
    const references = (modifier: string) => ({ c: proto3("message C {}"), b: proto3(`import ${modifier} "c";`) })
    expect(printed(source(text, references("public")))).toContain(".C c")
    expect(() => parse(text, references(""))).toThrow(failure("InvalidSchema", 'Import "c", which defines it'))
  })

  it("names the reference that has a type if the import has another name", () => {
    const text = proto3('import "dir/c.proto"; message M { C c = 1; }')
    expect(() => parse(text, { "c.proto": proto3("message C {}") })).toThrow(
      failure("InvalidSchema", 'Import "c.proto"')
    )
  })

  it("names the reference that is invalid", () => {
    const error = failure("InvalidSchema", 'The imported file "c" is invalid. Line 1')
    expect(() => parse('import "b";', { c: "message {", b: 'import "c";' })).toThrow(error)
  })
})

it.each([
  [
    'import "a.proto"; message M { optional A a = 1; }',
    'Cannot resolve the import "a.proto". Register that file, and add a reference'
  ],
  [proto3("message M { a.B b = 1; }"), 'Cannot resolve the type "a.B" of M.b. Define it, or import'],
  [proto3("package a; message B {} message M { message a {} a.B b = 1; }"), 'Cannot resolve the type "a.B"'],
  [proto3("message M {\n  int32 a = 1\n}"), 'Line 3, column 1: expected ";", but found "}"'],
  ['edition = "UNSTABLE";', "Use proto2, proto3, or edition 2023"],
  ['edition = "2024"; message M { local int32 a = 1; }', "expected message or enum"],
  [proto3("enum E { A = 0; B = 2147483648; }"), "expected a 32-bit integer"],
  ["message M { int32 a = 1; }", "needs a label in proto2"],
  [proto3("message M { required int32 a = 1; }"), "only proto2 allows"],
  [proto3("message M { int32 a = 1 [default = 2]; }"), "proto3 does not allow"],
  [proto2("message M { optional uint32 a = 1 [default = -1]; }"), "must be a value of type uint32"],
  [proto3("message M { int32 a = 1; int32 b = 1; }"), "M.a and M.b both have the number 1"],
  [proto3("message M { int32 a = 19000; }"), "except 19000 to 19999"],
  [proto3("message M { reserved 1 to 3; int32 a = 2; }"), "M.a has the reserved number 2"],
  [proto3("message M { reserved 'a'; int32 a = 2; }"), "M.a has a reserved name"],
  [proto3("message M { reserved 1 to 3, 3; }"), "overlaps"],
  [proto3("message M { map<float, M> a = 1; }"), "must be an integer, a bool or a string"],
  [proto3("message M { map<int32, M> a = 1; AEntry b = 2; }"), "uses the map entry M.AEntry directly"],
  [proto3("message M { oneof o {} }"), "has no fields"],
  [proto3("enum E { A = 1; }"), "must be 0 in proto3"],
  [proto3("enum E { A = 0; B = 0; }"), "allow_alias"],
  [proto3("enum E { A = 0; } message A {}"), "A is defined twice"],
  [proto3("enum E { A = 0; A = 1; }"), "have the same name"],
  [proto2("message M {} extend M { optional int32 a = 1; }"), "not in an extension range of M"],
  [proto3("option java_pakage = 'a';"), "not a field of google.protobuf.FileOptions"],
  [proto3("option java_package = 'a'; option java_package = 'b';"), "exactly one value"],
  [proto3("option java_package = '\\q';"), "invalid escape"]
])("rejects %s", (text, message) => {
  expect(() => parse(text)).toThrow(failure("InvalidSchema", message))
})
