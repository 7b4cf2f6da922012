/**
 * Turns JSON text into Avro's binary encoding.
 *
 * A missing field takes its default. Defaults follow Avro's own rules: a union's value is never wrapped and belongs to
 * the first branch that fits, a decimal is a string of bytes, and unknown fields are ignored.
 */
import { NESTING_MAX } from "../model/Limits.ts"
import { InvalidData } from "../model/SchemaFormat.ts"
import { BinaryWriter } from "./AvroBinary.ts"
import { type Decimal, decimalOf, twosComplement, unscale } from "./AvroDecimal.ts"
import {
  type AvroType,
  type CollectionType,
  type FixedType,
  type PrimitiveType,
  type RecordType,
  typeName,
  type UnionType
} from "./AvroType.ts"
import {
  BRANCH_STEPS,
  floatOf,
  integerOf,
  isByteString,
  objectBranches,
  scalarBranches,
  VALUES_MAX,
  Walk,
  wrappedBranch
} from "./AvroValues.ts"
import { describe, type Json, JsonNumber, type JsonObject, list, parseJson } from "./ExactJson.ts"

const utf8Encoder = new TextEncoder()

/** A bare number goes to a branch that keeps all its digits, if the union has one. */
const mostExact = (branches: ReadonlyArray<AvroType>): AvroType | undefined =>
  branches.find(({ kind }) => kind !== "float" && kind !== "double") ??
  branches.find(({ kind }) => kind === "double") ??
  branches[0]

class Encoder {
  private readonly walk: Walk
  readonly output: BinaryWriter
  /** Whether the current value is, or is part of, a field's default. */
  private isDefault = false

  constructor(root: AvroType) {
    // The encoder counts a union and its branch as two values, and must accept everything that the decoder returns.
    this.walk = new Walk(root, "encode", 2 * VALUES_MAX)
    this.output = new BinaryWriter(this.walk)
  }

  value(type: AvroType, value: Json): void {
    const { output } = this
    this.walk.spend(1)
    switch (type.kind) {
      case "null":
        return value === null ? undefined : this.expected("null", value)
      case "boolean":
        return output.byte(typeof value === "boolean" ? Number(value) : this.expected("true or false", value))
      case "int":
        return output.long(integerOf(value, "int") ?? this.expected("an int (a 32-bit integer)", value))
      case "long":
        return output.long(integerOf(value, "long") ?? this.expected("a long (a 64-bit integer)", value))
      case "float":
        return output.float(floatOf(value, "float") ?? this.expected("a float", value), 4)
      case "double":
        return output.float(floatOf(value, "double") ?? this.expected("a double", value), 8)
      case "string":
        return this.string(value)
      case "bytes":
      case "fixed":
        return this.bytes(type, value)
      case "enum": {
        const position = typeof value === "string" ? type.positions.get(value) : undefined
        return output.long(position ?? this.expected(`one of the symbols ${list(type.symbols)}`, value))
      }
      case "array":
      case "map":
        return this.collection(type, value)
      case "record":
        return this.record(type, value instanceof Map ? value : this.expected(`an object (${type.fullName})`, value))
      case "union":
        return this.union(type, value)
    }
  }

  private expected(what: string, value: Json): never {
    const found = `expected ${what}, but found ${describe(value)}`
    return this.walk.fail(this.isDefault ? `the schema's default is invalid: ${found}. Give the field a value` : found)
  }

  private inner(type: AvroType, value: Json, step: string | number): void {
    this.walk.enter(step)
    this.value(type, value)
    this.walk.leave()
  }

  private string(value: Json): void {
    if (typeof value !== "string") this.expected("a string", value)
    if (!value.isWellFormed()) this.expected("a string without unpaired surrogates", value)
    this.output.sized(utf8Encoder.encode(value))
  }

  private bytes(type: PrimitiveType | FixedType, value: Json): void {
    const decimal = this.isDefault ? undefined : decimalOf(type)
    if (decimal !== undefined) return this.decimal(type, decimal, value)
    if (!isByteString(value)) this.expected("a string with one character from \\u0000 to \\u00ff per byte", value)
    if (type.kind !== "fixed") this.output.long(value.length)
    else if (value.length !== type.size) this.expected(`a string of ${type.size} bytes`, value)
    for (let i = 0; i < value.length; i++) this.output.byte(value.charCodeAt(i))
  }

  private decimal(type: PrimitiveType | FixedType, decimal: Decimal, value: Json): void {
    const text = value instanceof JsonNumber ? value.text : value
    const { precision, scale } = decimal
    const unscaled =
      (typeof text === "string" ? unscale(text, decimal) : undefined) ??
      this.expected(`a decimal with at most ${precision - scale} digits before the point and ${scale} after it`, value)
    const bytes = twosComplement(unscaled)
    if (type.kind !== "fixed") this.output.long(bytes.length)
    else this.output.repeat(unscaled < 0n ? 0xff : 0, type.size - bytes.length)
    this.output.fixed(bytes)
  }

  private collection(type: CollectionType, value: Json): void {
    if (type.kind === "array") {
      if (!Array.isArray(value)) this.expected("an array", value)
      if (value.length > 0) this.output.long(value.length)
      for (const [i, item] of value.entries()) this.inner(type.element, item, i)
    } else {
      if (!(value instanceof Map)) this.expected("an object (a map)", value)
      if (value.size > 0) this.output.long(value.size)
      for (const [key, item] of value) {
        this.string(key)
        this.inner(type.element, item, key)
      }
    }
    this.output.long(0)
  }

  private record(type: RecordType, object: JsonObject): void {
    const wasDefault = this.isDefault
    for (const key of wasDefault ? [] : object.keys()) {
      if (type.fields.has(key)) continue
      this.walk.enter(key)
      this.walk.fail(`${type.fullName} has no such field. Its fields are: ${list([...type.fields.keys()]) || "none"}`)
    }
    for (const field of type.fields.values()) {
      const isGiven = object.has(field.name)
      const value = isGiven ? object.get(field.name) : field.default
      this.walk.enter(field.name)
      if (value === undefined) this.walk.fail("the field is missing and has no default")
      this.isDefault = wasDefault || !isGiven
      this.value(field.type, value)
      this.walk.leave()
    }
    this.isDefault = wasDefault
  }

  private union(union: UnionType, value: Json): void {
    const wrapped = value instanceof Map && !this.isDefault ? wrappedBranch(union, value) : undefined
    const branch =
      wrapped ??
      this.bareBranch(union, value) ??
      this.expected(`a value of one of the types ${list([...union.positions.keys()])}`, value)
    this.output.long(union.positions.get(typeName(branch))!)
    this.value(branch, wrapped === undefined ? value : ((value as JsonObject).get(typeName(branch)) as Json))
  }

  /** Looks only at the outermost level of the value. Trying each branch in full could take exponential time. */
  private bareBranch(union: UnionType, value: Json): AvroType | undefined {
    if (Array.isArray(value)) return union.branches[union.positions.get("array") ?? -1]
    if (!(value instanceof Map)) {
      const branches = scalarBranches(union, value, this.isDefault, this.walk)
      return this.isDefault ? branches[0] : mostExact(branches)
    }
    const candidates = objectBranches(union)
    if (candidates.length <= 1) return candidates[0]
    const fitting = candidates.filter((branch) => branch.kind !== "record" || this.hasFieldsOf(branch, value))
    if (fitting.length === 1 || this.isDefault) return fitting[0]
    const names = (fitting.length === 0 ? candidates : fitting).map(typeName)
    return this.walk.fail(
      `the object fits ${fitting.length === 0 ? "none" : "each"} of the types ${list(names)}. ` +
        `Name its type, as in {"${names[0]}": {...}}`
    )
  }

  private hasFieldsOf(type: RecordType, object: JsonObject): boolean {
    let given = 0
    this.walk.spend(BRANCH_STEPS)
    for (const field of type.fields.values()) {
      this.walk.spend(BRANCH_STEPS)
      if (object.has(field.name)) given++
      else if (field.default === undefined) return false
    }
    return given === object.size || this.isDefault
  }
}

export const encodeAvro = (root: AvroType, json: string): Uint8Array => {
  const encoder = new Encoder(root)
  // The wrapper of a union can double each level of the record.
  encoder.value(root, parseJson(json, 2 * NESTING_MAX + 2, InvalidData))
  return encoder.output.result()
}
