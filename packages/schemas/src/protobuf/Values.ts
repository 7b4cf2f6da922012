/**
 * Reads and writes messages in the binary format, for records and for a descriptor's options.
 *
 * The message runtime of `@bufbuild/protobuf` is not used for them: it recurses through chains of types, does not check
 * wire types, and does work for every declared field of every message, however few bytes the message has.
 */
import { BinaryReader, type BinaryWriter, WireType } from "@bufbuild/protobuf/wire"
import { NESTING_MAX } from "../model/Limits.ts"
import { InvalidData } from "../model/SchemaFormat.ts"
import {
  type Field,
  isMap,
  type Message,
  messageOf,
  type Oneof,
  type Scalar,
  type Value,
  type Values
} from "./ProtoFile.ts"
import { decodeUtf8 } from "./Scalars.ts"

/** The number of values in one record. A message counts as four, because it takes more memory. */
export const VALUES_MAX = 2_000_000

export type Entries = Array<readonly [Field, ReadonlyArray<Value>]>

const scalarOf = ({ type }: Field): Scalar => (typeof type === "string" ? type : "int32")

function wireTypeOf(type: Scalar): WireType {
  if (type === "string" || type === "bytes") return WireType.LengthDelimited
  if (type === "double" || type === "fixed64" || type === "sfixed64") return WireType.Bit64
  return type === "float" || type === "fixed32" || type === "sfixed32" ? WireType.Bit32 : WireType.Varint
}

export function checkDepth(depth: number): void {
  if (depth > NESTING_MAX) throw new InvalidData(`Messages are nested more than ${NESTING_MAX} levels deep.`)
}

/** Reads messages. All calls share one limit on the number of values. */
export class ValueReader {
  #count = 0
  /** The number of fields that were skipped because their number or their wire type is not in the schema. */
  skipped = 0

  /** Throws `InvalidData`. `depth` is the level of the message, counted from 1. */
  read(type: Message, bytes: Uint8Array, depth: number): Values {
    const reader = new BinaryReader(bytes, decodeUtf8)
    try {
      return this.#message(reader, type, new Map(), bytes.length, 0, depth)
    } catch (error) {
      if (error instanceof InvalidData) throw error
      const reason = error instanceof RangeError ? "a field is cut off" : (error as Error).message
      const at = Math.min(reader.pos, bytes.length)
      throw new InvalidData(`The bytes are not a valid ${type.fullName}: ${reason} at byte ${at}.`, { cause: error })
    }
  }

  /** Reads up to `end`, or up to the end tag of `group` if that is not 0. */
  #message(reader: BinaryReader, type: Message, into: Values, end: number, group: number, depth: number): Values {
    checkDepth(depth)
    this.#spend(3)
    while (reader.pos < end) {
      const [number, wireType] = reader.tag()
      if (wireType === WireType.EndGroup) {
        if (number !== group || reader.pos > end) throw new Error("an end tag has no group")
        return into
      }
      const field = type.byNumber.get(number)
      if (field === undefined || !this.#field(reader, field, wireType, into, end, depth)) {
        this.skipped++
        reader.skip(wireType, number, NESTING_MAX - depth)
      }
    }
    if (reader.pos > end || group !== 0) throw new RangeError()
    return into
  }

  #field(reader: BinaryReader, field: Field, wireType: WireType, into: Values, end: number, depth: number): boolean {
    const message = messageOf(field)
    const scalar = scalarOf(field)
    if (message !== undefined) {
      const isGroup = wireType === WireType.StartGroup
      if (!isGroup && wireType !== WireType.LengthDelimited) return false
      // The occurrences of a singular message are merged.
      const earlier = field.label === "repeated" ? undefined : (into.get(field)?.[0] as Values | undefined)
      const last = isGroup ? end : endOf(reader, end)
      const value = this.#message(reader, message, earlier ?? new Map(), last, isGroup ? field.number : 0, depth + 1)
      this.#add(into, field, value)
    } else if (wireType === wireTypeOf(scalar)) {
      this.#add(into, field, reader[scalar]())
    } else if (wireType === WireType.LengthDelimited && field.label === "repeated") {
      const last = endOf(reader, end)
      while (reader.pos < last) this.#add(into, field, reader[scalar]())
      if (reader.pos > last) throw new RangeError()
    } else return false
    return true
  }

  #add(into: Values, field: Field, value: Value): void {
    this.#spend(1)
    const list = field.label === "repeated" ? into.get(field) : undefined
    // The last member of a oneof wins, so the map must keep the order of arrival.
    if (field.oneof) into.delete(field)
    if (list) list.push(value)
    else into.set(field, [value])
  }

  #spend(count: number): void {
    this.#count += count
    if (this.#count > VALUES_MAX) throw new InvalidData(`The message has more than ${VALUES_MAX} values.`)
  }
}

function endOf(reader: BinaryReader, limit: number): number {
  const end = reader.uint32() + reader.pos
  if (end > limit) throw new RangeError()
  return end
}

const isZero = (value: Value): boolean =>
  Object.is(value, 0) || value === 0n || value === false || value === "" || (value as Uint8Array).length === 0

/** Returns the value of a singular field, or the value that its absence stands for. */
export function valueOrZero(values: Values, field: Field): Value {
  const { type } = field
  const value = values.get(field)?.[0]
  if (value !== undefined) return value
  if (typeof type !== "string") return type.kind === "enum" ? (type.values[0]?.number ?? 0) : new Map()
  if (type === "string") return ""
  if (type === "bytes") return new Uint8Array()
  return type === "bool" ? false : type.endsWith("64") ? 0n : 0
}

/** Returns the fields that are present, in the order of their numbers. */
export function presentEntries(values: Values): Entries {
  const entries: Entries = []
  let chosen: Map<Oneof, Entries[number]> | undefined
  for (const entry of values) {
    const [field, list] = entry
    if (field.oneof) chosen = (chosen ?? new Map()).set(field.oneof, entry)
    else if (list.length > 0 && !(field.traits?.presence === "implicit" && isZero(list[0]!))) entries.push(entry)
  }
  for (const entry of chosen?.values() ?? []) entries.push(entry)
  return entries.sort(([a], [b]) => a.number - b.number)
}

/** Returns the keys and values of a map field. The last entry of a key wins. */
export function mapOf(field: Field, list: ReadonlyArray<Value>): Map<Value, Value> {
  const [key, value] = messageOf(field)!.fields
  return new Map((list as Array<Values>).map((entry) => [valueOrZero(entry, key!), valueOrZero(entry, value!)]))
}

/** Returns options as every compiler passes them on: without those for the source only, and with sorted maps. */
export function optionEntries(values: Values): Entries {
  return presentEntries(values)
    .filter(([field]) => !field.traits?.isSourceOnly)
    .map(([field, list]) => {
      if (!isMap(field)) return [field, list]
      const { fields } = messageOf(field)!
      const pairs = [...mapOf(field, list)].sort(([a], [b]) => (a < b ? -1 : 1))
      return [field, pairs.map((pair): Values => new Map(fields.map((one, at) => [one, [pair[at]!]])))]
    })
}

export function writeValues(writer: BinaryWriter, values: Values, entriesOf = presentEntries): BinaryWriter {
  for (const [field, list] of entriesOf(values)) {
    const scalar = scalarOf(field)
    if (field.traits!.isPacked) {
      writer.tag(field.number, WireType.LengthDelimited).fork()
      for (const value of list) writer[scalar](value as never)
      writer.join()
      continue
    }
    for (const value of list) {
      if (!(value instanceof Map)) writer.tag(field.number, wireTypeOf(scalar))[scalar](value as never)
      else if (field.traits!.isDelimited) {
        writeValues(writer.tag(field.number, WireType.StartGroup), value, entriesOf)
        writer.tag(field.number, WireType.EndGroup)
      } else writeValues(writer.tag(field.number, WireType.LengthDelimited).fork(), value, entriesOf).join()
    }
  }
  return writer
}
