/**
 * If a change is compatible, the message runtime of `@bufbuild/protobuf` must read the writer's data with the reader's
 * schema, and find each value that the reader has a field for. `RUNS` sets the number of schema pairs.
 */
import {
  create,
  createFileRegistry,
  type DescField,
  type DescMessage,
  fromBinary,
  ScalarType,
  toBinary
} from "@bufbuild/protobuf"
import { isReflectList, isReflectMap, isReflectMessage, type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect"
import { FeatureSet_FieldPresence, FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt"
import * as fc from "fast-check"
import { expect, it } from "vitest"
import { protobufFormat } from "../../src/protobuf/ProtobufFormat.ts"
import { compiled, parse, source } from "./Samples.ts"

/** Types that are most likely to pass for each other. */
const FAMILIES = [
  ["int32", "uint64", "bool", "sint32", "sint64"],
  ["Small", "Large", "bool", "int64"],
  ["string", "bytes", "a.N"],
  ["fixed32", "sfixed32", "float", "fixed64", "double"],
  ["a.N", "b.N"]
]
const PLACES = ["", "optional", "required", "repeated", "expanded", "delimited", "map", "extension", "x", "y", "absent"]

const slot = fc.record({ family: fc.constantFrom(...FAMILIES), member: fc.nat(59), place: fc.constantFrom(...PLACES) })
type Slot = typeof slot extends fc.Arbitrary<infer One> ? One : never
/** The first three slots are the fields of M. The others are the fields of a.N and b.N. */
type Version = { readonly syntax: string; readonly slots: ReadonlyArray<Slot> }

function fieldText(syntax: string, place: string, type: string, number: number): string {
  const head = `${type} f${number} = ${number}`
  if (place === "x" || place === "y") return `${head};`
  if (place === "map") return `map<string, ${type}> f${number} = ${number};`
  if (place === "expanded" && syntax === "proto3") return `repeated ${head} [packed = false];`
  if (place === "repeated" || place === "expanded") return `repeated ${head};`
  if (syntax === "proto2") return `${place === "required" ? place : "optional"} ${head};`
  if (syntax === "proto3") return `${place === "optional" ? place : ""} ${head};`
  if (place === "required") return `${head} [features.field_presence = LEGACY_REQUIRED];`
  return place === "delimited" && type.endsWith("N") ? `${head} [features.message_encoding = DELIMITED];` : `${head};`
}

function fileText({ syntax, slots }: Version, head: string, name: string): string {
  const fields = slots.map(({ family, member, place }, at) => {
    const type = family[member % family.length]!
    const text = fieldText(syntax, place, name === "N" && type.endsWith("N") ? "bytes" : type, at + 1)
    return {
      place,
      text: place === "extension" && syntax !== "proto3" ? `extensions ${at + 1}; extend ${name} { ${text} }` : text
    }
  })
  const body = [...Map.groupBy(fields, ({ place }) => place)].map(([place, group]) => {
    const text = group.map((one) => one.text).join(" ")
    return place === "absent" ? "" : place.length === 1 ? `oneof ${place} { ${text} }` : text
  })
  return `${syntax.startsWith("proto") ? "syntax" : "edition"} = "${syntax}"; ${head} message ${name} { ${body.join(" ")} }
    enum Small { S0 = 0; } enum Large { L0 = 0; L1 = 1; }`
}

const filesOf = ({ syntax, slots }: Version) => ({
  a: fileText({ syntax, slots: slots.slice(3, 4) }, "package a;", "N"),
  b: fileText({ syntax, slots: slots.slice(4) }, "package b;", "N"),
  m: fileText({ syntax, slots: slots.slice(0, 3) }, 'import "a"; import "b";', "M")
})

function load(files: Record<string, string>): DescMessage {
  const file = Object.entries(files).map(([name, text]) =>
    fromBinary(FileDescriptorProtoSchema, Buffer.from(compiled(source(text, files), name), "base64"))
  )
  // The runtime decodes an extension only on request. It has the same encoding as a field.
  for (const message of file.flatMap((one) => one.messageType)) message.field.push(...message.extension.splice(0))
  return createFileRegistry(create(FileDescriptorSetSchema, { file })).getMessage("M")!
}

const isRequired = (field: DescField): boolean => field.presence === FeatureSet_FieldPresence.LEGACY_REQUIRED

/** Integers may be narrowed, as in a cast, so the numbers are those that every type can hold. */
function valueFor(field: DescField, choose: () => boolean): unknown {
  if (field.message) return fill(field.message, choose)
  if (field.enum) return field.enum.open ? 1 : field.enum.values.at(-1)!.number
  if (field.scalar === ScalarType.BYTES) return Uint8Array.of(choose() ? 0xff : 0x61)
  return field.scalar === ScalarType.STRING ? "a" : field.scalar === ScalarType.BOOL ? true : 1
}

function fill(type: DescMessage, choose: () => boolean): ReflectMessage {
  const message = reflect(type)
  for (const field of type.fields.filter((one) => isRequired(one) || choose())) {
    if (field.fieldKind === "list") message.get(field).add(valueFor(field, choose))
    else if (field.fieldKind === "map") message.get(field).set("k", valueFor(field, choose))
    else message.set(field, valueFor(field, choose))
  }
  return message
}

function plain(value: unknown): unknown {
  if (isReflectList(value) || isReflectMap(value)) return plain([...value.values()][0])
  if (value instanceof Uint8Array) return Buffer.from(value).toString()
  return typeof value === "bigint" || typeof value === "boolean" ? Number(value) : value
}

function expectKept(read: ReflectMessage, written: ReflectMessage): void {
  for (const field of read.fields) {
    // Java and C++ fail to parse a message that lacks a required field.
    if (isRequired(field)) expect(read.isSet(field), `${field} is set`).toBe(true)
    const origin = written.fields.find((one) => one.number === field.number && written.isSet(one))
    if (origin === undefined) continue
    const [is, was] = [plain(read.get(field)), plain(written.get(origin))]
    if (isReflectMessage(is) && isReflectMessage(was)) expectKept(is, was)
    // A closed enum keeps a number that it lacks among the unknown fields.
    else if (field.enum?.open !== false || (was as number) in field.enum.value) expect(is, `${field}`).toBe(was)
  }
}

it("a real reader reads the data of every compatible writer", async () => {
  const numRuns = Number(process.env.RUNS ?? 500)
  const syntax = fc.constantFrom("proto2", "proto3", "2023", "2024")
  const version = fc.record({ syntax, slots: fc.array(slot, { minLength: 5, maxLength: 5 }) })
  const edit = fc.tuple(fc.nat(4), fc.constantFrom("family", "member", "member", "place", "place"))
  let compatible = 0
  const property = fc.property(
    version,
    version,
    fc.array(edit, { minLength: 1, maxLength: 4 }),
    fc.nat(),
    (writer, other, edits, bits) => {
      const slots = [...writer.slots]
      for (const [at, part] of edits) slots[at] = { ...slots[at]!, [part]: other.slots[at]![part] }
      const [from, to] = [filesOf(writer), filesOf({ syntax: (bits % 3 === 0 ? other : writer).syntax, slots })]
      if (protobufFormat.compare(parse(to.m, to), parse(from.m, from), false).length > 0) return
      compatible++
      const [writerType, readerType] = [load(from), load(to)]
      let bit = 0
      for (const choose of [() => true, () => false, () => ((bits >> bit++) & 1) === 1]) {
        const written = fill(writerType, choose)
        expectKept(reflect(readerType, fromBinary(readerType, toBinary(writerType, written.message))), written)
      }
    }
  )
  await fc.assert(property, { numRuns, seed: 1, plugins: [fc.unbiased()] })
  expect(compatible).toBeGreaterThan(numRuns / 3)
})
