/** The rules for names, and the table of named types that a schema shares with its references. */
import { InvalidSchema } from "../model/SchemaFormat.ts"
import { type AvroType, type Field, isNamed, type Name, type NamedType } from "./AvroType.ts"
import { describe, isInteger, type Json, JsonNumber } from "./ExactJson.ts"

/** Every use of a name costs the length of its namespace, so without a limit parsing would take quadratic time. */
export const NAME_CHARACTERS_MAX = 1_000

const IDENTIFIER = /^[\p{L}_][\p{L}\p{Nd}_]*$/u
/** Java tests each UTF-16 code unit, so it rejects letters outside the Basic Multilingual Plane. */
const SURROGATE = /[\ud800-\udfff]/

/** Throws `InvalidSchema`. `path` is the enclosing type or field, and is empty at the top level. */
export const reject = (path: string, reason: string): never => {
  throw new InvalidSchema(`Invalid Avro schema${path === "" ? "" : ` at ${path}`}: ${reason}.`)
}

const checkLength = (name: string, path: string): void => {
  if (name.length <= NAME_CHARACTERS_MAX) return
  reject(path, `the name ${describe(name)} has more than ${NAME_CHARACTERS_MAX} characters. Shorten it`)
}

export const identifier = (name: Json | undefined, what: string, path: string): string => {
  if (typeof name !== "string") return reject(path, `${what} must be a string, but found ${describe(name)}`)
  checkLength(name, path)
  if (IDENTIFIER.test(name) && !SURROGATE.test(name)) return name
  return reject(
    path,
    `${describe(name)} is not valid as ${what}. Use only letters, digits and "_", and do not start with a digit`
  )
}

/** Splits a name. A name that contains a dot has its own namespace, and any other name takes `inherited`. */
export const qualify = (text: string, inherited: string, what: string, path: string): Name => {
  const dot = text.lastIndexOf(".")
  const name = identifier(text.slice(dot + 1), what, path)
  const namespace = dot < 0 ? inherited : text.slice(0, dot)
  const fullName = namespace === "" ? name : `${namespace}.${name}`
  checkLength(fullName, path)
  return { name, namespace, fullName }
}

export const sameJson = (a: Json | undefined, b: Json | undefined): boolean => {
  if (a instanceof JsonNumber && b instanceof JsonNumber) {
    if (isInteger(a) !== isInteger(b)) return false
    return isInteger(a) ? BigInt(a.text) === BigInt(b.text) : Object.is(Number(a.text), Number(b.text))
  }
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, i) => sameJson(item, b[i]))
  if (a instanceof Map && b instanceof Map) {
    return a.size === b.size && [...a].every(([key, value]) => sameJson(value, b.get(key)))
  }
  return a === b
}

/** Compares named types by identity, because `define` has already replaced a repeated definition with the first. */
const sameType = (a: AvroType, b: AvroType): boolean => {
  if (isNamed(a) || isNamed(b) || a.kind !== b.kind) return a === b
  if (a.kind === "union" || b.kind === "union") {
    const [left, right] = [a, b].map((type) => (type.kind === "union" ? type.branches : []))
    return left!.length === right!.length && left!.every((branch, i) => sameType(branch, right![i]!))
  }
  if ("element" in a && "element" in b && !sameType(a.element, b.element)) return false
  return sameJson(a.properties, b.properties)
}

const sameField = (a: Field, b: Field): boolean =>
  a.name === b.name &&
  a.order === b.order &&
  sameJson(a.default, b.default) &&
  sameJson(a.properties, b.properties) &&
  sameType(a.type, b.type)

/** Follows Java's `Schema.equals`, which ignores docs, aliases and an enum's default. */
const sameDefinition = (a: NamedType, b: NamedType): boolean => {
  if (!sameJson(a.properties, b.properties)) return false
  if (a.kind === "fixed" && b.kind === "fixed") return a.size === b.size
  if (a.kind === "enum" && b.kind === "enum") return sameJson([...a.symbols], [...b.symbols])
  if (a.kind !== "record" || b.kind !== "record" || a.fields.size !== b.fields.size) return false
  const others = [...b.fields.values()]
  return [...a.fields.values()].every((field, i) => sameField(field, others[i]!))
}

export class NamedTypes {
  readonly byFullName = new Map<string, NamedType>()

  /** Adds a type and returns it. If an equal definition exists, returns that definition instead. */
  define(type: NamedType, path: string): NamedType {
    const first = this.byFullName.get(type.fullName)
    if (first === undefined) this.byFullName.set(type.fullName, type)
    else if (!sameDefinition(first, type)) {
      reject(path, `${type.fullName} is defined twice. Rename one definition, or replace it with the type's name`)
    }
    return first ?? type
  }
}
