/** Records from and to JSON. The message runtime of `@bufbuild/protobuf` is the independent implementation. */
import {
  createFileRegistry,
  type DescFile,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
  toJson
} from "@bufbuild/protobuf"
import * as wkt from "@bufbuild/protobuf/wkt"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { makeProtobufCodec } from "../../src/protobuf/ProtobufCodec.ts"
import { serializeProtobuf } from "../../src/protobuf/ProtobufFormat.ts"
import { failure, parse, proto3, sample, source } from "./Samples.ts"

const IMPORTS = ["any", "duration", "field_mask", "struct", "timestamp", "wrappers"] as const
const ALL = proto3(`package t; ${IMPORTS.map((name) => `import "google/protobuf/${name}.proto";`).join("")}
  enum Color { RED = 0; BLUE = 1; }
  message All {
    int32 i32 = 1; uint32 u32 = 2; sint32 s32 = 3; fixed32 f32 = 4; sfixed32 sf32 = 5; int64 i64 = 6; uint64 u64 = 7;
    sint64 s64 = 8; fixed64 f64 = 9; sfixed64 sf64 = 10; float single = 11; double real = 12; bool flag = 13;
    string user_name = 14; bytes raw = 15; Color color = 16; optional int32 maybe = 17; repeated sint64 list = 18;
    repeated All children = 19; map<string, Color> colors = 20; map<bool, string> flags = 21;
    oneof choice { int32 left = 22; string right = 23; }
    google.protobuf.Timestamp at = 24; google.protobuf.Duration span = 25; google.protobuf.Value json = 26;
    google.protobuf.Any any = 27; google.protobuf.Int64Value boxed = 28; google.protobuf.FieldMask mask = 29;
  }`)
const codec = makeProtobufCodec(source(ALL))
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex")
const bytesOf = (digits: string) => Buffer.from(digits.replaceAll(" ", ""), "hex")

it("agrees with another implementation on generated messages", async () => {
  const descriptor = Buffer.from(serializeProtobuf(parse(ALL), "all.proto"), "base64")
  const files = Object.values(wkt).filter((one) => "kind" in one && one.kind === "file") as Array<DescFile>
  const registry = createFileRegistry(fromBinary(wkt.FileDescriptorProtoSchema, descriptor), (name) =>
    files.find((file) => file.proto.name === name)
  )
  const type = registry.getMessage("t.All")!
  const [int, uint] = [fc.integer(), fc.integer({ min: 0, max: 2 ** 32 - 1 })]
  const long = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String)
  const ulong = fc.bigInt(0n, 2n ** 64n - 1n).map(String)
  const text = fc.string({ unit: "grapheme" })
  const dates = { min: new Date("0001-01-01Z"), max: new Date("9999-12-31Z"), noInvalidDate: true }
  const flat = {
    ...{ i32: int, u32: uint, s32: int, f32: uint, sf32: int, i64: long, u64: ulong, s64: long, f64: ulong },
    ...{ sf64: long, flag: fc.boolean(), user_name: text, raw: fc.base64String(), maybe: fc.nat(1), left: fc.nat(1) },
    single: fc.float().map((number) => (Number.isFinite(number) ? number : String(number))),
    real: fc.double().map((number) => (Number.isFinite(number) ? number : String(number))),
    color: fc.constantFrom<JsonValue>("RED", "BLUE", 7),
    list: fc.array(long),
    colors: fc.dictionary(text, fc.constantFrom("RED", "BLUE")),
    flags: fc.dictionary(fc.constantFrom("true", "false"), text),
    at: fc.date(dates).map((date) => date.toISOString()),
    span: int.map((number) => `${(number / 1e6).toFixed(6)}s`),
    json: fc.jsonValue({ maxDepth: 2 }),
    boxed: long,
    mask: fc.constantFrom("", "userName,a.b")
  }
  const inner = fc.record(flat, { requiredKeys: [] })
  const any = inner.map((fields) => ({ "@type": "type.googleapis.com/t.All", ...fields }))
  const outer = fc.record({ ...flat, any, children: fc.array(inner, { maxLength: 2 }) }, { requiredKeys: [] })
  const property = fc.property(outer, (json) => {
    const message = fromJson(type, json as JsonValue, { registry })
    const decoded = codec.decode(Uint8Array.of(0, ...toBinary(type, message)))
    const expected = toJson(type, message, { registry, useProtoFieldName: true })
    // The other implementation prints a float with the digits of a double.
    const widen = (key: string, value: unknown) =>
      key === "single" && typeof value === "number" ? Math.fround(value) : value
    expect(JSON.parse(decoded, widen)).toEqual(expected)
    const reread = fromBinary(type, codec.encode(decoded).subarray(1))
    expect(toJson(type, reread, { registry, useProtoFieldName: true })).toEqual(expected)
  })
  await fc.assert(property, { numRuns: Number(process.env.RUNS ?? 100) })
})

it.each([
  '{"i64":"-9223372036854775808","u64":"18446744073709551615","single":0.1,"maybe":0}',
  '{"user_name":"\ufeffa\\n","colors":{"__proto__":"BLUE"},"json":{"constructor":[null,{}]}}',
  '{"at":"2024-02-29T23:59:59.000000001Z","span":"-0.000001s"}',
  '{"at":{"seconds":"1700000000000000"},"mask":{"paths":["Not_camel"]}}',
  '{"any":{"@type":"example.com/un.Known","value":"CAE="}}',
  '{"any":{"@type":"type.googleapis.com/google.protobuf.Duration","value":"1s"}}',
  '{"any":{"@type":"type.googleapis.com/google.protobuf.Empty"}}'
])("keeps %s", (json) => {
  expect(codec.decode(codec.encode(json))).toBe(json)
})

it("accepts camelCase, numbers for 64-bit integers, null and time zones", () => {
  const json = '{"userName":"a","i64":5,"i32":"1e2","raw":null,"at":"2026-01-01T01:00:00+02:00"}'
  expect(codec.decode(codec.encode(json))).toBe('{"i32":100,"i64":"5","user_name":"a","at":"2025-12-31T23:00:00Z"}')
})

it.each([
  ["skips unknown fields and other wire types", "00 f80701 0d01000000 1002", '{"u32":2}'],
  ["takes the last value of a field and of a oneof", "00 0801 0802 b00101 ba0100 b00103", '{"i32":2,"left":3}'],
  ["reads packed and unpacked values", "00 900101 9201020204", '{"list":["-1","1","2"]}'],
  ["merges the parts of a message", "00 ca01020801 ca01021001", '{"span":"1.000000001s"}'],
  ["completes a map entry, and takes the last", "00 a201021001 a20100", '{"colors":{"":"RED"}}'],
  ["reads a record without indexes as the first message", "0801", '{"i32":1}'],
  ["accepts the long form of the first index", "0200 0801", '{"i32":1}']
])("%s", (_, payload, json) => {
  expect(codec.decode(bytesOf(payload))).toBe(json)
})

it("reads and writes groups, extensions and the features of editions", () => {
  const legacy = makeProtobufCodec(sample("legacy.proto", "protoc"))
  const item = '{"part":[{"raw":"AQ=="}],"id":"0","__proto__":"a","[shop.legacy.Item.rank]":1}'
  expect(hex(legacy.encode(item, "Item"))).toBe(hex(bytesOf("0202 0b0a01010c 3800 5a0161 a00601")))
  expect(legacy.decode(legacy.encode(item, "Item"))).toBe(item)
  const edition = makeProtobufCodec(sample("edition.proto"))
  const event = edition.encode('{"id":0,"name":"","size":0,"codes":[1,2],"cause":{"id":1},"packed":[1,2]}')
  expect(hex(event)).toBe(hex(bytesOf("00 0800 1800 20012002 2b08012c 3a020102")))
  expect(() => edition.encode("{}")).toThrow(failure("InvalidData", "Event lacks the required field id"))
})

it("treats a schema's own google.protobuf.Timestamp as an ordinary message", () => {
  const own = makeProtobufCodec(source(proto3("package google.protobuf; message Timestamp { string text = 1; }")))
  expect(own.decode(own.encode('{"text":"a"}'))).toBe('{"text":"a"}')
})

it.each([
  ['{"children":[{},{"nam":1}]}', 'All.children[1] has the unknown field "nam". t.All has i32, u32'],
  ['{"i32":2147483648}', "All.i32 must be an integer in the range of int32, but is 2147483648"],
  ['{"i32":1.5}', "All.i32 must be an integer"],
  ['{"i64":9007199254740993}', "Write its digits as a string"],
  ['{"single":1e39}', "All.single must be a float"],
  ['{"raw":"a b"}', "All.raw must be base64"],
  ['{"color":"PINK"}', "All.color must be a value of t.Color"],
  ['{"list":[null]}', "All.list[0] must be an integer"],
  ['{"flags":{"yes":""}}', "key must be true or false"],
  ['{"left":1,"right":""}', "sets the oneof choice twice"],
  ['{"user_name":"","userName":""}', "sets the field user_name twice"],
  ['{"at":"2026-02-30T00:00:00Z"}', "All.at must be a Timestamp such as"],
  ['{"at":"2016-12-31T23:59:60Z"}', "All.at must be a Timestamp such as"],
  ['{"at":"9999-12-31T23:59:59-00:01"}', "All.at must be a Timestamp such as"],
  ['{"any":{"@type":"x/un.Known","a":1}}', "is not in the schema"],
  ["[]", "All must be an object, but is an array"],
  ["{", "not valid JSON"]
])("rejects %s", (json, message) => {
  expect(() => codec.encode(json)).toThrow(failure("InvalidData", message))
})

describe("message indexes", () => {
  const nested = makeProtobufCodec(
    source(
      proto3(`package p; message A { message X {} }
        message B { map<string, string> m = 1; message X { int32 x = 1; } message Y { string y = 1; } }`)
    )
  )

  it.each([
    [undefined, "00"],
    ["p.B", "0202"],
    ["A.X", "040000"],
    [".p.B.X", "040200"],
    ["Y", "040202"]
  ])("of %s are %s", (name, prefix) => {
    expect(hex(nested.encode("{}", name))).toBe(prefix)
  })

  it.each([
    ["skips map entries", "040200 0801", "040202 0a0161"],
    ["counts map entries", "040202 0801", "040204 0a0161"]
  ])("are understood from a client that %s", (_, x, y) => {
    expect([x, y].map((payload) => nested.decode(bytesOf(payload)))).toEqual(['{"x":1}', '{"y":"a"}'])
  })

  it("must name a message", () => {
    expect(() => nested.decode(bytesOf("0204"))).toThrow(failure("InvalidData", "message indexes [2]"))
    expect(() => nested.encode("{}", "X")).toThrow(failure("InvalidData", "Choose one of p.A.X, p.B.X"))
    expect(() => nested.encode("{}", "Z")).toThrow(failure("InvalidData", 'no message named "Z"'))
  })
})
