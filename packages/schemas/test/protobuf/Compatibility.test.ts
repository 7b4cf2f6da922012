/** Each compatibility rule by example, and the promise behind the rules, with protobufjs as an independent decoder. */
import * as fc from "fast-check"
import protobufjs from "protobufjs"
import { describe, expect, it } from "vitest"
import { INCOMPATIBILITIES_MAX } from "../../src/model/Limits.ts"
import { protobufFormat } from "../../src/protobuf/ProtobufFormat.ts"
import { parse, proto2, proto3, times } from "./Samples.ts"

const compare = (writer: string, reader: string) => protobufFormat.compare(parse(reader), parse(writer), false)
const reasons = (writer: string, reader: string) => compare(writer, reader).map(({ rule, path }) => `${rule} ${path}`)

const OTHERS = "message N {} message O {} enum E { A = 0; } enum F { B = 0; }"
const m2 = (fields: string) => proto2(`package p; message M { ${fields} } ${OTHERS}`)
const m3 = (fields: string) => proto3(`package p; message M { ${fields} } ${OTHERS}`)
const AB = "int32 a = 1; int32 b = 2;"

it.each([
  [proto3("package a;"), proto3("package b;"), "PACKAGE_CHANGED package"],
  [proto3("message A {} message B {}"), proto3("message A {}"), "MESSAGE_REMOVED B"],
  [m3("message Inner {}"), m3(""), "MESSAGE_REMOVED M.Inner"],
  [proto3("message A {}"), proto3("message B {} message A {}"), ""],
  [m2(""), m2("required string a = 1;"), "REQUIRED_FIELD_ADDED M.a"],
  [m2("optional string a = 1;"), m2("required string a = 1;"), "REQUIRED_FIELD_ADDED M.a"],
  [m2("required string a = 1;"), m2(""), "REQUIRED_FIELD_REMOVED M.a"],
  [m2("required string a = 1;"), m2("optional string a = 1;"), ""],
  [
    'edition = "2023"; message M {}',
    'edition = "2023"; message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }',
    "REQUIRED_FIELD_ADDED M.a"
  ],
  [m2("optional bytes a = 1;"), m2("optional string a = 1;"), ""],
  [m2("required int32 a = 1;"), m2("required E a = 1;"), "REQUIRED_ENUM_VALUE_REMOVED M.a"],
  [m2("required F a = 1;"), m2("required E a = 1;"), ""],
  [
    m2("extensions 1; extend M { optional int32 a = 1; }"),
    m2("optional string a = 1;"),
    "FIELD_SCALAR_KIND_CHANGED M.a"
  ],
  [m3("int32 a = 1;"), m3("string b = 2;"), ""],
  [m3(AB), m3("int32 b = 1; int32 a = 2;"), ""],
  [m3("N a = 1;"), m3("O a = 1;"), "FIELD_NAMED_TYPE_CHANGED M.a"],
  [m3("N a = 1;"), m3("bytes a = 1;"), "FIELD_KIND_CHANGED M.a"],
  [m3("E a = 1;"), m3("N a = 1;"), "FIELD_KIND_CHANGED M.a"],
  [m3("repeated N a = 1;"), m3("map<string, N> a = 1;"), "FIELD_KIND_CHANGED M.a"],
  [m2("optional group G = 1 {}"), m2("message G {} optional G g = 1;"), "FIELD_KIND_CHANGED M.g"],
  [m3("map<int32, N> a = 1;"), m3("map<int64, N> renamed = 1;"), ""],
  [m3("map<int32, N> a = 1;"), m3(""), ""],
  [m3("map<int32, N> a = 1;"), m3("map<string, N> a = 1;"), "FIELD_SCALAR_KIND_CHANGED M.a"],
  [m3("map<int32, N> a = 1;"), m3("map<int32, O> a = 1;"), "FIELD_NAMED_TYPE_CHANGED M.a"],
  [proto3("enum E { A = 0; B = 1; }"), proto3("enum E { C = 0; D = 2; }"), ""],
  [m2("optional int32 a = 1;"), m2("repeated int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED M.a"],
  [m2("required E a = 1;"), m2("optional E a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED M.a"],
  [m3("repeated int32 a = 1;"), m3("int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED M.a"],
  [m3("int32 a = 1;"), m3("repeated int32 a = 1;"), ""],
  [m3("optional int32 a = 1;"), m3("int32 a = 1;"), ""],
  [m3("int32 a = 1;"), m3("optional int32 a = 1;"), ""],
  [m2("repeated string a = 1; optional N b = 2;"), m2("optional string a = 1; repeated N b = 2;"), ""],
  [m3(`oneof o { ${AB} }`), m3("oneof o { int32 a = 1; }"), "ONEOF_FIELD_REMOVED M.b"],
  [m3(`oneof o { ${AB} }`), m3("oneof o { int32 a = 1; } int32 b = 2;"), "ONEOF_FIELD_REMOVED M.b"],
  [m3(`oneof o { ${AB} }`), m3(`oneof renamed { ${AB} int32 c = 3; }`), ""],
  [m3(`oneof o { ${AB} }`), m3(""), ""],
  [m3(AB), m3(`oneof o { ${AB} }`), "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.b"],
  [m3(AB), m3("oneof o { int32 a = 1; int32 c = 3; } int32 b = 2;"), ""],
  [m3("oneof o { int32 a = 1; } int32 b = 2;"), m3(`oneof o { ${AB} }`), "FIELD_MOVED_TO_EXISTING_ONEOF M.b"]
])("from %s to %s: %s", (writer, reader, reason) => {
  expect(reasons(writer, reader)).toEqual(reason === "" ? [] : [reason])
})

const GROUPS = [
  ["int32", "int64", "uint32", "uint64", "bool", "E", "F"],
  ["sint32", "sint64"],
  ["string", "bytes"],
  ["fixed32", "sfixed32"],
  ["fixed64", "sfixed64"],
  ["float"],
  ["double"]
]
const groupOf = (type: string) => GROUPS.find((group) => group.includes(type)) ?? [type]

it.each(GROUPS.flat())("%s may change only within its group", (from) => {
  const allowed = GROUPS.flat().filter((to) => compare(m3(`${from} a = 1;`), m3(`${to} a = 1;`)).length === 0)
  expect(allowed).toEqual(from === "bytes" ? [from] : groupOf(from))
})

it("compares the imported messages that fields use", () => {
  const version = (type: string) =>
    parse(proto3('import "c"; message M { q.C c = 1; }'), {
      c: proto3(`package q; message C { C next = 1; ${type} id = 2; } message Unused { ${type} id = 1; }`)
    })
  expect(protobufFormat.compare(version("string"), version("double"), false)).toEqual([
    {
      rule: "FIELD_SCALAR_KIND_CHANGED",
      path: "q.C.id",
      message: "Field 2 is string in the reader, but double in the writer. Use double, or use a new field number."
    }
  ])
})

it("compares a message with its namesake in each package", () => {
  const references = Object.fromEntries(
    Object.entries({ a: "int32", b: "int64", c: "string" }).map(([name, type]) => [
      name,
      proto3(`package ${name}; message Money { ${type} cents = 1; }`)
    ])
  )
  const version = (x: string, y: string) =>
    parse(proto3(`import "a"; import "b"; import "c"; message M { ${x}.Money x = 1; ${y}.Money y = 2; }`), references)
  const paths = (x: string, y: string) =>
    protobufFormat.compare(version(x, y), version("a", "a"), false).map(({ path }) => path)
  expect([paths("b", "b"), paths("c", "b"), paths("b", "c")]).toEqual([[], ["c.Money.cents"], ["c.Money.cents"]])
})

it("compares the messages of a file that only forwards an import", () => {
  const version = (type: string) => parse('import public "c";', { c: proto3(`message C { ${type} id = 1; }`) })
  expect(protobufFormat.compare(version("string"), version("double"), false)).toMatchObject([{ path: "C.id" }])
})

it("limits the number of reasons", () => {
  expect(compare(m3(times(50, (at) => `message X${at} {}`)), m3(""))).toHaveLength(INCOMPATIBILITIES_MAX)
})

interface Slot {
  readonly type: string
  readonly place: string
}
type Version = { readonly isProto3: boolean; readonly slots: ReadonlyArray<Slot | undefined> }

const slot = fc.record({
  type: fc.constantFrom(...GROUPS.flat(), "N", "O"),
  place: fc.constantFrom("", "optional", "required", "repeated", "map", "x", "x", "y")
})
const edit = fc.record({ at: fc.nat(4), to: slot, pick: fc.nat(6), how: fc.constantFrom(0, 1, 2, 3, 3, 4) })
const inOneof = (one: Slot | undefined) => one?.place === "x" || one?.place === "y"

function textOf({ isProto3, slots }: Version): string {
  const fieldsIn = (oneof: string | undefined) =>
    slots.flatMap((one, at) => {
      if (one === undefined || (inOneof(one) ? one.place : undefined) !== oneof) return []
      const label = isProto3 ? one.place.replace("required", "") : one.place || "optional"
      const head = oneof ? one.type : label === "map" ? `map<string, ${one.type}>` : `${label} ${one.type}`
      return [`${head} f${at} = ${at + 1};`]
    })
  const oneofs = ["x", "y"].filter((name) => fieldsIn(name).length > 0)
  return (isProto3 ? proto3 : proto2)(`
      message M { ${fieldsIn(undefined).join(" ")} ${oneofs.map((name) => `oneof ${name} { ${fieldsIn(name).join(" ")} }`).join(" ")} }
      message N { optional int32 v = 1; } message O { optional string v = 1; }
      enum E { A = 0; A1 = 1; } enum F { B = 0; B1 = 1; }`)
}

// The rules let a value change within its group: int64 to int32 truncates, and bytes to string replaces invalid
// UTF-8. Those are the stated exceptions, so the data holds only what the whole group can represent: 1 and "a".
const exampleOf = (type: string): unknown =>
  ({ N: { v: 1 }, O: { v: "a" }, string: "a", bytes: Buffer.from("a"), bool: true })[type] ?? 1
const plain = (value: unknown): unknown =>
  value instanceof Uint8Array ? Buffer.from(value).toString() : value === true ? 1 : value

function expectReadable(writer: Version, reader: Version, chosen: ReadonlyArray<boolean>): void {
  const [from, to] = [writer, reader].map((one) => protobufjs.parse(textOf(one)).root.lookupType("M"))
  const usedOneofs = new Set<string>()
  const set = writer.slots.flatMap((one, at) => {
    if (one === undefined || (!chosen[at] && one.place !== "required") || usedOneofs.has(one.place)) return []
    if (inOneof(one)) usedOneofs.add(one.place)
    return [{ ...one, at, value: exampleOf(one.type) }]
  })
  const shaped = (place: string, value: unknown) =>
    place === "repeated" ? [value] : place === "map" ? { k: value } : value
  const data = Object.fromEntries(set.map(({ at, place, value }) => [`f${at}`, shaped(place, value)]))
  const read = to!.toObject(to!.decode(from!.encode(data).finish()), { longs: Number })
  const kept = set.filter(({ at }) => reader.slots[at] !== undefined)
  for (const { at, value } of kept) {
    const { place } = reader.slots[at]!
    const found = place === "repeated" ? read[`f${at}`]?.[0] : place === "map" ? read[`f${at}`]?.k : read[`f${at}`]
    expect(plain(found)).toEqual(plain(value))
  }
  const oneofs = kept.map(({ at }) => reader.slots[at]).filter(inOneof)
  expect(new Set(oneofs.map((one) => one!.place)).size).toBe(oneofs.length)
}

describe("a backward compatible change", () => {
  // Random changes rarely hit one pair of types, or move two fields at once.
  const places = ["", "repeated", "x", "y"].map((place) => ({ type: "int32", place }))
  it.each([
    ["types", [...GROUPS.flat(), "N", "O"].map((type) => [{ type, place: "" }])],
    ["places", places.flatMap((a) => places.map((b) => [a, b]))]
  ])("leaves old data readable for all pairs of %s", (_, choices) => {
    const versions = choices.map((slots) => ({ isProto3: true, slots }))
    for (const writer of versions) {
      const readers = versions.filter((reader) => compare(textOf(writer), textOf(reader)).length === 0)
      expect(readers).toContain(writer)
      for (const reader of readers) expectReadable(writer, reader, [true, true])
    }
  })

  it("leaves old data readable", async () => {
    let compatible = 0
    const five = <T>(item: fc.Arbitrary<T>) => fc.array(item, { minLength: 5, maxLength: 5 })
    const edits = fc.array(edit, { minLength: 1, maxLength: 3 })
    const numRuns = Number(process.env.RUNS ?? 400)
    const property = fc.property(
      fc.record({ isProto3: fc.boolean(), slots: five(fc.option(slot, { nil: undefined })) }),
      edits,
      five(fc.boolean()),
      (writer, changes, chosen) => {
        const slots = [...writer.slots]
        for (const { at, to, pick, how } of changes) {
          const old = slots[at] ?? to
          const related = groupOf(old.type)[pick % groupOf(old.type).length]!
          slots[at] = [
            undefined,
            to,
            { ...old, type: to.type },
            { ...old, place: to.place },
            { ...old, type: related }
          ][how]
        }
        const reader = { ...writer, slots }
        if (compare(textOf(writer), textOf(reader)).length > 0) return
        compatible++
        expectReadable(writer, reader, chosen)
      }
    )
    await fc.assert(property, { numRuns, seed: 1 })
    expect(compatible).toBeGreaterThan(numRuns / 5)
  })
})
