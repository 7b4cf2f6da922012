/** Which version a request finds, for the ways in which clients and other registries print a file. */
import { fromBinary } from "@bufbuild/protobuf"
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt"
import { describe, expect, it } from "vitest"
import { makeProtobufCodec } from "../../src/protobuf/ProtobufCodec.ts"
import { MemoryRegistry } from "../registry/MemoryRegistry.ts"
import { compiled, failure, proto2, proto3, source } from "./Samples.ts"

const TYPE = { schemaType: "PROTOBUF" }
const NOT_FOUND = 40403

function registered(schema: string): MemoryRegistry {
  const registry = new MemoryRegistry()
  expect(registry.register("s", schema, TYPE)).toBe(1)
  return registry
}

/** Returns a registry with versions that another registry has stored. */
function mirrored(...schemas: Array<string>): MemoryRegistry {
  const registry = new MemoryRegistry()
  for (const [at, schema] of schemas.entries()) {
    const version = { subject: "s", version: at + 1 }
    registry.append({
      key: JSON.stringify({ keytype: "SCHEMA", ...version, magic: 1 }),
      value: JSON.stringify({ ...version, id: at + 1, ...TYPE, schema, deleted: false })
    })
  }
  return registry
}

function lookUp(registry: MemoryRegistry, schema: string, normalize = false): number {
  const response = registry.call(`POST /subjects/s?normalize=${normalize}`, { ...TYPE, schema })
  return response.id ?? response
}

const descriptor = (text: string): string => compiled(source(text))
const served = (registry: MemoryRegistry) =>
  fromBinary(
    FileDescriptorProtoSchema,
    Buffer.from(registry.call("GET /schemas/ids/1?format=serialized").schema, "base64")
  )

const m2 = (...members: Array<string>): string => proto2(`message M { ${members.join(" ")} }`)
const m3 = (...members: Array<string>): string => proto3(`message M { ${members.join(" ")} }`)
const MAP = "map<string, int32> tags = 1;"
const ENTRY =
  "repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }"
const N = "message N {}"
const ONEOF = "oneof o { int32 a = 2; }"
const [DATE, PUBLIC] = ['import "google/type/date.proto";', 'import public "google/type/money.proto";']
const extension = (settings: string): string => m2(`extensions 1; extend M { optional int32 a_b = 1 ${settings}; }`)
const meta = (name: string): string =>
  proto3(`package io.confluent; import "confluent/meta.proto"; option (${name}).doc = "a";`)
const custom = (body: string): string =>
  proto2(
    `import "google/protobuf/descriptor.proto"; extend google.protobuf.FileOptions { optional bytes x = 5000; } ${body}`
  )
const EDITION = 'edition = "2024"; export message M { int32 a = 1; }'

it.each([
  ["a map before a nested message", m3(N, MAP), m3(MAP, N)],
  ["a declared map entry", m3(MAP, N), m3(N, ENTRY)],
  ["a map entry in lower case", m3(MAP), m3(ENTRY.replaceAll("Tags", "tags"))],
  ["a oneof after the other fields", m3(ONEOF, MAP), m3(MAP, ONEOF)],
  ["a group after the other fields", m2(N, "optional group G = 2 {}", MAP), m2(MAP, "optional group G = 2 {}", N)],
  ["public imports last", proto3(PUBLIC + DATE), proto3(DATE + PUBLIC)],
  ["a JSON name on an extension", extension(""), extension('[json_name = "aB"]')],
  ["an option's full name without a dot", meta(".confluent.file_meta"), meta("confluent.file_meta")],
  ["a list for a repeated name", proto3("option (a) = { b: 1 b: 2 };"), proto3("option (a) = { b: [1, 2] };")],
  ["bytes without quotes", m2('optional bytes a = 1 [default = "x"];'), m2("optional bytes a = 1 [default = x];")]
])("a lookup and a registration find the version if Java prints %s", (_, stored, sent) => {
  for (const registry of [registered(stored), mirrored(stored)]) {
    expect([lookUp(registry, sent), lookUp(registry, sent, true), registry.register("s", sent, TYPE)]).toEqual([
      1, 1, 1
    ])
  }
})

it.each([
  ["the edition", EDITION, m2("optional int32 a = 1;")],
  ["a standard option", m3("M a = 1 [lazy = true];"), m3("M a = 1;")],
  ["a weak import", proto3('import weak "google/type/date.proto";'), proto3("")],
  ["the escape of a byte", custom('option (x) = "\\351";'), custom('option (x) = "é";')]
])("only a lookup finds the version if Java has lost %s", (_, stored, sent) => {
  const registry = registered(stored)
  expect([lookUp(registry, sent), registry.register("s", sent, TYPE)]).toEqual([1, 2])
})

it.each([
  ["declared map entries", m3(MAP, N), m3(ENTRY, N)],
  ["fields before messages", m3(N, MAP), m3(MAP, N)],
  ["no custom options", custom('option (x) = "a";'), custom("")],
  ["no edition", EDITION, m2("optional int32 a = 1;")],
  ["no groups", m2("optional group G = 1 {}"), m2("optional G g = 1; message G {}")]
])("a descriptor finds the text that Confluent stored with %s", (_, original, stored) => {
  expect(lookUp(mirrored(stored), descriptor(original))).toBe(1)
})

it.each([
  ["an option", custom('option (x) = "a";'), custom("")],
  ["an option in a descriptor", custom('option (x) = "a";'), descriptor(custom('option (x) = "b";'))],
  ["a map's value", m3(MAP), m3(MAP.replace("int32", "int64"))],
  ["a group's field", m2("optional group G = 1 {}"), m2("optional group G = 1 { optional M a = 1; }")]
])("a lookup notices a change of %s", (_, stored, sent) => {
  expect(lookUp(registered(stored), sent, true)).toBe(NOT_FOUND)
})

it("each text keeps the id that another registry gave it", () => {
  const texts = [m3(MAP), m3(ENTRY)]
  expect(texts.map((text) => lookUp(mirrored(...texts), text))).toEqual([1, 2])
})

it("an invalid request does not pass for a valid version", () => {
  const request = { ...TYPE, schema: m2("optional uint32 a = 1 [default = -1];") }
  expect(registered(m2("optional uint32 a = 1;")).text("POST /subjects/s/versions", request)).toContain(
    "of type uint32"
  )
})

describe("message indexes", () => {
  it.each([
    ["messages in another order", m3(N, "message O {}"), m3("message O {}", N), true],
    ["a text that counts an entry", m3(MAP, N), m3(ENTRY, N), false],
    ["a text that does not count an entry", m3(ENTRY, N), m3(MAP, N), false],
    ["a normalizing client that does not count an entry", m3(ENTRY, N), m3(ENTRY, N), true],
    ["a descriptor with the entry elsewhere", m3(MAP, N), descriptor(m3(N, MAP)), true]
  ])("no version is found for %s", (_, stored, sent, normalize) => {
    expect(lookUp(registered(stored), sent, normalize)).toBe(NOT_FOUND)
  })

  it("a descriptor is stored with its map entries only if they shift an index", () => {
    const text = (schema: string): string => registered(schema).call("GET /schemas/ids/1").schema
    expect(text(descriptor(m3(MAP, N)))).toBe(text(m3(ENTRY, N)))
    expect(text(descriptor(m3(N, MAP)))).toBe(text(m3(N, MAP)))
    expect(text(descriptor(`edition = "2023"; message M { ${MAP} ${N} }`))).toContain(MAP)
  })

  it("a descriptor keeps the version that has its maps folded", () => {
    expect(registered(m3(MAP, N)).register("s", descriptor(m3(MAP, N)), TYPE)).toBe(1)
  })

  it("a descriptor with a map between messages finds the text that another registry normalized", () => {
    const registry = mirrored(m3(MAP, N, "message O {}"))
    const sent = descriptor(m3(N, MAP, "message O {}"))
    expect([lookUp(registry, sent, true), lookUp(registry, sent)]).toEqual([1, NOT_FOUND])
  })

  it("a client still finds its version after the config starts to normalize", () => {
    const registry = registered(m3(ENTRY, N))
    registry.call("PUT /config", { normalize: true })
    expect(lookUp(registry, m3(ENTRY, N))).toBe(1)
  })

  it("the descriptor has map entries last only if another registry printed the text", () => {
    const first = (registry: MemoryRegistry) => served(registry).messageType[0]!.nestedType[0]!.name
    expect([registered(m3(MAP, N)), mirrored(m3(MAP, N)), mirrored(m3(ENTRY, N))].map(first)).toEqual([
      "TagsEntry",
      "N",
      "TagsEntry"
    ])
  })

  it("the codec reads a client that skips declared entries, and the messages of a forwarded import", () => {
    const codec = makeProtobufCodec(source('import public "c";', { c: m3(ENTRY, "message N { int32 a = 1; }") }))
    expect(codec.decode(Uint8Array.of(4, 0, 0, 8, 7))).toBe('{"a":7}')
  })
})

describe("a version from another registry that protoc rejects", () => {
  const file = (head: string, type = "int32"): string => proto3(`${head} message M { ${type} a = 1; }`)

  it.each(['import "missing.proto";', "option java_pakage = 1;", "enum E { A = -1; B = 0; }", "enum E {}"])(
    "is found, read and compared: %s",
    (head) => {
      const registry = mirrored(file(head))
      expect(lookUp(registry, `${file(head)}\n`)).toBe(1)
      expect(served(registry).dependency).toEqual([])
      expect(makeProtobufCodec(source(file(head))).decode(Uint8Array.of(0, 8, 7))).toBe('{"a":7}')
      expect(registry.text("POST /subjects/s/versions", { ...TYPE, schema: file("", "string") })).toContain(
        "FIELD_SCALAR_KIND_CHANGED"
      )
      expect(registry.register("s", file(""), TYPE)).toBe(2)
    }
  )

  it("can get the definition of an unknown type, but no other type", () => {
    const registry = mirrored(file("", "N"))
    expect(() => makeProtobufCodec(source(file("", "N")))).toThrow(failure("InvalidSchema", 'resolve the type "N"'))
    expect(registry.text("GET /schemas/ids/1?format=serialized")).toContain("Cannot resolve the type")
    expect(registry.text("POST /subjects/s/versions", { ...TYPE, schema: file("") })).toContain(
      "FIELD_NAMED_TYPE_CHANGED"
    )
    expect(registry.register("s", file(N, "N"), TYPE)).toBe(2)
  })
})

it("format=ignore_extensions omits extensions and custom options, except Confluent's", () => {
  const registry = registered(
    custom('option (x) = "a"; option (confluent.file_meta).doc = "b"; message M { extensions 1; }')
  )
  expect(registry.call("GET /schemas/ids/1?format=ignore_extensions").schema).toMatch(
    /meta.proto";\n\noption \(confluent.file_meta\) = \{ doc: "b" \};\n\nmessage M \{\}\n$/
  )
})
