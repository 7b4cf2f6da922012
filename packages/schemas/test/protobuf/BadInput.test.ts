/** Hostile schemas and records fail with the format's own errors, and large valid ones do not exhaust the stack. */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { NESTING_MAX, REFERENCES_MAX } from "../../src/model/Limits.ts"
import { InvalidData, InvalidSchema } from "../../src/model/SchemaFormat.ts"
import { makeProtobufCodec } from "../../src/protobuf/ProtobufCodec.ts"
import { protobufFormat, serializeProtobuf } from "../../src/protobuf/ProtobufFormat.ts"
import { VALUES_MAX } from "../../src/protobuf/Values.ts"
import { failure, parse, proto2, proto3, SAMPLES, sample, source, times } from "./Samples.ts"

const numRuns = Number(process.env.RUNS ?? 300)
const LONG = "x".repeat(1000)
const WITH_OPTION = proto2(`import "google/protobuf/descriptor.proto"; message R { optional R r = 1; }
  extend google.protobuf.FileOptions { optional R r = 5000; }`)

/** Nests empty messages in one field. */
function nested(number: number, depth: number): Uint8Array {
  const writer = new BinaryWriter()
  for (let level = 0; level < depth; level++) writer.tag(number, WireType.LengthDelimited).fork()
  for (let level = 0; level < depth; level++) writer.join()
  return writer.finish()
}

const inField = (number: number, bytes: Uint8Array): Uint8Array =>
  new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(bytes).finish()
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64")

/** Returns undefined if the input is rejected in the expected way. */
function attempt<Result>(run: () => Result, expected: typeof InvalidSchema | typeof InvalidData): Result | undefined {
  try {
    return run()
  } catch (error) {
    if (error instanceof expected) return undefined
    throw error
  }
}

describe("schemas", () => {
  it.each([
    ["nothing", " \n", "The schema is empty"],
    ["garbage base64", "+///".repeat(1000), "neither .proto text nor a base64"],
    ["an Avro schema", '{"type":"string"}', "Line 1, column 1: expected syntax"],
    ["an open comment", "/* ".padEnd(100_000, "/ "), "no closing */"],
    ["an open string", `import "${"\\\\".repeat(100_000)}`, "no closing quote"],
    ["nested messages", "message M {".repeat(50_000), "nested more than 200"],
    ["nested groups", `message M {${"optional group G = 1 {".repeat(40_000)}`, "nested more than 200"],
    ["a nested option", `option (a) = ${"{a".repeat(100_000)}`, "nested more than 200"],
    ["a long option path", `${WITH_OPTION} option (r)${".r".repeat(10_000)} = {};`, "nested more than 200"],
    ["a nested descriptor", base64(inField(4, nested(3, 5000))), "recursion depth"],
    ["empty messages", base64(Buffer.alloc(10_000, Uint8Array.of(0x22, 0))), "without a name"],
    ["shared options", `message M { extensions 1${times(1000, (at) => `, ${at + 2}`)} [(a) = 1]; }`, "Split the"],
    ["a long number", `message M { optional int32 a = ${"9".repeat(500_000)}; }`, "longer than 1024"],
    ["a long full name", `message ${LONG} { message ${LONG} {} }`, "longer than 1024"],
    ["a deep package", `package a${".a".repeat(10_000)};`, "more than 101 parts"],
    [
      "many uses of a long name",
      proto3(`package ${LONG}; message M { ${times(9000, (at) => `M f${at} = ${at + 1};`)} }`),
      "Use shorter names"
    ]
  ])("rejects %s", (_, text, message) => {
    expect(() => parse(text)).toThrow(failure("InvalidSchema", message))
  })

  it("rejects an option whose printed text would be huge", () => {
    const text = proto2(`import "google/protobuf/descriptor.proto"; message R { repeated R ${LONG} = 1; }
      extend google.protobuf.FileOptions { optional R r = 5000; } option (r) = { ${LONG}: [{}${",{}".repeat(5000)}] };`)
    expect(() => protobufFormat.print(parse(text), false)).toThrow(failure("InvalidSchema", "Split it"))
  })

  it("rejects import cycles and endless chains, and reads each file of a dense graph once", () => {
    const cycle = { a: 'import "b";', b: 'import "a";' }
    expect(() => parse('import "a";', cycle)).toThrow(failure("InvalidSchema", '"a" imports itself'))
    const graph = (length: number) =>
      Object.fromEntries(
        Array.from({ length }, (_, at) => [
          `${at}`,
          `${times(Math.min(2, length - at - 1), (step) => `import public "${at + step + 1}";`)} message M${at} {}`
        ])
      )
    const text = `import "0"; message M { optional M${REFERENCES_MAX - 1} last = 1; }`
    expect(protobufFormat.print(parse(text, graph(REFERENCES_MAX)), false)).toContain(".M999 last")
    expect(() => parse(text, graph(20_000))).toThrow(failure("InvalidSchema", "A chain of imports"))
  })

  it.each([
    ["a chain of types", times(5000, (at) => `message M${at} { M${(at + 1) % 5000} next = 1; }`)],
    [
      "a wide message",
      `message M { ${times(5000, (at) => `reserved ${2 * at + 2}; optional M f${at} = ${2 * at + 1};`)} }`
    ],
    ["the deepest message", `${"message M {".repeat(NESTING_MAX)} map<int32, M> m = 1; ${"}".repeat(NESTING_MAX)}`]
  ])("handles %s", (_, body) => {
    const schema = parse(proto3(body))
    const descriptor = serializeProtobuf(schema, "a.proto")
    expect(protobufFormat.print(parse(descriptor), true)).toBe(protobufFormat.print(schema, true))
    expect(protobufFormat.compare(parse(descriptor), schema, false)).toEqual([])
    expect(makeProtobufCodec(source(descriptor)).decode(Uint8Array.of(0))).toBe("{}")
  })

  const edits = fc.array(fc.tuple(fc.noBias(fc.nat()), fc.noBias(fc.nat())), { minLength: 1, maxLength: 2 })

  /** The registry parses stored text again, so whatever it accepts must print as text that gives the same result. */
  function expectRejectedOrStable(name: string, text: string): void {
    const reparse = (text: string) => protobufFormat.parse({ ...sample(name), text })
    const schema = attempt(() => reparse(text), InvalidSchema)
    if (schema === undefined) return
    if (schema.problem !== undefined) {
      // Another registry may have stored it.
      protobufFormat.identify!(schema, true, "version")
      protobufFormat.withoutExtensions!(schema)
      protobufFormat.compare(schema, schema, false)
      attempt(() => serializeProtobuf(schema, "a.proto"), InvalidSchema)
      return
    }
    for (const normalize of [false, true]) {
      const printed = protobufFormat.print(schema, normalize)
      expect(protobufFormat.print(reparse(printed), normalize)).toBe(printed)
      expect(protobufFormat.compare(reparse(printed), schema, false)).toEqual([])
    }
    expect(protobufFormat.compare(reparse(serializeProtobuf(schema, "a.proto")), schema, false)).toEqual([])
  }

  it("rejects a damaged descriptor, or prints it as valid text", async () => {
    const property = fc.property(fc.constantFrom(...SAMPLES), edits, (name, changes) => {
      const bytes = Buffer.from(sample(name, "buf").text, "base64")
      for (const [at, byte] of changes) bytes[at % bytes.length] = byte % (byte % 3 === 0 ? 256 : 20)
      expectRejectedOrStable(name, base64(bytes))
    })
    await fc.assert(property, { numRuns, seed: 1 })
  })

  it("rejects damaged text, or prints it as valid text", async () => {
    const property = fc.property(fc.constantFrom(...SAMPLES), edits, (name, changes) => {
      const words = sample(name).text.split(/\b/)
      for (const [at, from] of changes) words[at % words.length] = words[from % (2 * words.length)] ?? ""
      expectRejectedOrStable(name, words.join(""))
    })
    await fc.assert(property, { numRuns, seed: 1 })
  })
})

describe("records", () => {
  const codec = makeProtobufCodec(
    source(
      proto3(`import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
        message M { M m = 1; repeated M list = 2; repeated E names = 3; google.protobuf.Any any = 4;
          google.protobuf.Value json = 5; map<sint64, float> map = 6; string text = 7; }
        enum E { ${LONG} = 0; }`)
    )
  )
  const record = (bytes: Uint8Array): Uint8Array => Buffer.concat([Uint8Array.of(0), bytes])
  const nestedAny = (depth: number): Uint8Array =>
    depth === 0
      ? new Uint8Array()
      : inField(4, Buffer.concat([inField(1, Buffer.from("/M")), inField(2, nestedAny(depth - 1))]))

  it.each([
    ["no bytes", () => new Uint8Array(), "message indexes"],
    ["a huge count of indexes", () => Uint8Array.of(0xfe, 0xff, 0xff, 0xff, 0x0f), "message indexes"],
    ["a negative index", () => Uint8Array.of(2, 1), "message indexes [-1]"],
    ["a huge length", () => Uint8Array.of(0, 0x3a, 0xff, 0xff, 0xff, 0xff, 0x07), "cut off"],
    ["a field that overruns its message", () => Uint8Array.of(0, 0x0a, 2, 0x3a, 1, 0x61), "cut off"],
    ["an end tag without a group", () => Uint8Array.of(0, 0x0c), "end tag"],
    ["nested messages", () => record(nested(1, 5000)), "nested more than 200"],
    ["nested unknown groups", () => record(Buffer.alloc(100_000, 0x7b)), "recursion depth"],
    ["nested Any messages", () => record(nestedAny(NESTING_MAX)), "nested more than 200"],
    ["too many messages", () => record(Buffer.alloc(VALUES_MAX, Uint8Array.of(0x0a, 0))), "values"],
    ["too much output", () => record(inField(3, new Uint8Array(20_000))), "JSON is longer than"]
  ])("rejects %s", (_, payload, message) => {
    expect(() => codec.decode(payload())).toThrow(failure("InvalidData", message))
  })

  it.each([`${'{"m":'.repeat(10_000)}{}${"}".repeat(10_000)}`, `{"json":${"[".repeat(10_000)}${"]".repeat(10_000)}}`])(
    "rejects deep JSON %#",
    (json) => {
      expect(() => codec.encode(json)).toThrow(failure("InvalidData", "nested more than 200"))
    }
  )

  it("encodes the deepest record that it decodes", () => {
    const deepest = record(nested(1, NESTING_MAX - 1))
    expect(Buffer.from(codec.encode(codec.decode(deepest)))).toEqual(deepest)
  })

  it("rejects damaged bytes, or decodes them to JSON that it can encode", async () => {
    const json = '{"m":{"list":[{}]},"any":{"@type":"/M","text":"a"},"json":{"a":[1,null]},"map":{"-1":0.5}}'
    const valid = codec.encode(json)
    const edit = fc.tuple(fc.nat(valid.length - 1), fc.nat(255))
    const property = fc.property(fc.array(edit, { minLength: 1, maxLength: 3 }), (changes) => {
      const bytes = valid.slice()
      for (const [at, byte] of changes) bytes[at] = byte
      const decoded = attempt(() => codec.decode(bytes), InvalidData)
      if (decoded !== undefined) expect(JSON.parse(codec.decode(codec.encode(decoded)))).toEqual(JSON.parse(decoded))
    })
    await fc.assert(property, { numRuns, seed: 1 })
  })
})
