/**
 * Prints a schema as Java's `Schema.toString()` does. Clients compare this text, and a schema's GUID is its hash.
 *
 * This is not Avro's Parsing Canonical Form, which drops defaults, docs, aliases and logical types.
 */
import { NESTING_MAX } from "../model/Limits.ts"
import { qualify, reject } from "./AvroNames.ts"
import {
  type AvroSchema,
  type AvroType,
  type Field,
  isNamed,
  type Name,
  type NamedType,
  PRIMITIVES
} from "./AvroType.ts"
import { isInteger, type Json, JsonNumber, type JsonObject } from "./ExactJson.ts"

const KEYWORDS: ReadonlySet<string> = new Set([...PRIMITIVES, "record", "enum", "array", "map", "union", "fixed"])

/** Formats a finite number as Java's `Double.toString` does: `1.0`, `0.001`, `1.0E-4`, `1.0E7`. */
export const formatDouble = (value: number): string => {
  if (value === 0) return Object.is(value, -0) ? "-0.0" : "0.0"
  if (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7) return Number.isInteger(value) ? `${value}.0` : String(value)
  const shortest = value.toExponential()
  return (shortest.includes(".") ? shortest : value.toExponential(1)).replace(/e\+?/, "E")
}

const printNumber = (number: JsonNumber): string => {
  if (isInteger(number)) return number.text === "-0" ? "0" : number.text
  const value = Number(number.text)
  return Number.isFinite(value) ? formatDouble(value) : `"${value}"`
}

/** Java writes the hexadecimal digits of an escape in upper case. */
const quote = (text: string): string => {
  const json = JSON.stringify(text)
  if (!json.includes("\\u")) return json
  return json.replace(/\\(?:\\|u(\w{4}))/g, (all, hex?: string) => (hex ? `\\u${hex.toUpperCase()}` : all))
}

const relativeName = (name: Name, namespace: string): string =>
  name.namespace === namespace && !KEYWORDS.has(name.name) ? name.name : name.fullName

/** Java prints an alias in the null namespace without its leading dot, which moves it into the type's namespace. */
const aliasName = (alias: Name, namespace: string): string =>
  relativeName(alias.namespace === "" ? qualify(alias.name, namespace, "an alias", "") : alias, namespace)

const docOf = (doc: string | undefined): string => (doc === undefined ? "" : `,"doc":${quote(doc)}`)

/** Returns the depth inside one more bracket or brace. */
const inside = (depth: number): number =>
  depth < NESTING_MAX
    ? depth + 1
    : reject(
        "",
        `with each type defined at its first use, the text nests more than ${NESTING_MAX} levels deep. ` +
          "Define types before they are used"
      )

/**
 * `sorted` sorts properties, aliases and the keys of JSON objects. `loose` is never stored: it also drops a type's empty
 * doc, and gives equal numbers the same text. `lossy` also drops the defaults that Confluent's normalization loses.
 */
export type Style = "given" | "sorted" | "loose" | "lossy"

const firstKind = (type: AvroType): string => (type.kind === "union" ? (type.branches[0] ?? type) : type).kind

/** A number or a string is lost unless it fits the type, or a union's first branch. */
const isLost = ({ type, default: value }: Field): boolean => {
  const kind = firstKind(type)
  if (kind === "float" || kind === "double") return false
  if (value instanceof JsonNumber) return !isInteger(value) || (kind !== "int" && kind !== "long")
  return typeof value === "string" && !["string", "enum", "bytes", "fixed"].includes(kind)
}

/** A float keeps only some of its default's digits. */
const roundedDefault = (type: AvroType, value: Json): Json => {
  const kind = firstKind(type)
  if (!(value instanceof JsonNumber) || (kind !== "float" && kind !== "double")) return value
  const number = kind === "float" ? Math.fround(Number(value.text)) : Number(value.text)
  return Number.isFinite(number) ? new JsonNumber(formatDouble(number)) : value
}

class Printer {
  private readonly defined: Set<NamedType>
  /** The full names of the types whose definitions have ended. */
  private readonly finished: Set<string>
  private readonly normalize: boolean
  private readonly loose: boolean
  private readonly lossy: boolean

  constructor(referenced: ReadonlySet<NamedType>, style: Style) {
    this.defined = new Set(referenced)
    this.finished = new Set(Array.from(referenced, ({ fullName }) => fullName))
    this.normalize = style !== "given"
    this.lossy = style === "lossy"
    this.loose = this.lossy || style === "loose"
  }

  type(type: AvroType, namespace: string, depth: number): string {
    if (isNamed(type)) {
      return this.defined.has(type) ? this.use(type, namespace) : this.definition(type, namespace, inside(depth))
    }
    if (type.kind === "union") {
      const inner = inside(depth)
      return `[${type.branches.map((branch) => this.type(branch, namespace, inner)).join(",")}]`
    }
    if ("element" in type) {
      const element = `"${type.kind === "array" ? "items" : "values"}":${this.type(type.element, namespace, inside(depth))}`
      return `{"type":"${type.kind}",${element}${this.members(type.properties, inside(depth))}}`
    }
    if (type.properties.size === 0) return `"${type.kind}"`
    return `{"type":"${type.kind}"${this.members(type.properties, inside(depth))}}`
  }

  /** Avro has no way to name the null namespace, so a name without a dot can resolve to the wrong type, or to none. */
  private use(type: NamedType, namespace: string): string {
    const name = relativeName(type, namespace)
    if (namespace === "" || name.includes(".")) return `"${name}"`
    const isUnambiguous =
      type.namespace === ""
        ? this.finished.has(name) && !this.finished.has(`${namespace}.${name}`)
        : this.finished.has(type.fullName) || !this.finished.has(name)
    if (isUnambiguous) return `"${name}"`
    return reject(
      type.fullName,
      `the stored text could not refer to this type inside the namespace ${namespace}. Give the type ${name} a namespace`
    )
  }

  private definition(type: NamedType, namespace: string, depth: number): string {
    this.defined.add(type)
    const kind = type.kind === "record" && type.isError && !this.loose ? "error" : type.kind
    let text = `{"type":"${kind}","name":"${type.name}"`
    if (type.namespace !== namespace) text += `,"namespace":"${type.namespace}"`
    if (!this.loose || type.doc !== "") text += docOf(type.doc)
    if (type.kind === "record") {
      const inner = inside(depth)
      const fields = [...type.fields.values()].map((field) => this.field(field, type.namespace, inside(inner)))
      text += `,"fields":[${fields.join(",")}]`
    } else if (type.kind === "enum") {
      text += `,"symbols":${this.json([...type.symbols], depth)}`
      if (type.default !== undefined) text += `,"default":"${type.default}"`
    } else text += `,"size":${type.size}`
    this.finished.add(type.fullName)
    const aliases = new Set(type.aliases.map((alias) => aliasName(alias, type.namespace)))
    return `${text}${this.members(type.properties, depth)}${this.aliases([...aliases], depth)}}`
  }

  private field(field: Field, namespace: string, depth: number): string {
    let text = `{"name":"${field.name}","type":${this.type(field.type, namespace, depth)}${docOf(field.doc)}`
    if (field.default !== undefined && !(this.lossy && isLost(field))) {
      text += `,"default":${this.json(this.loose ? roundedDefault(field.type, field.default) : field.default, depth)}`
    }
    if (field.order !== "ascending") text += `,"order":"${field.order}"`
    return `${text}${this.aliases([...field.aliases], depth)}${this.members(field.properties, depth)}}`
  }

  private aliases(names: Array<string>, depth: number): string {
    return names.length === 0 ? "" : `,"aliases":${this.json(this.normalize ? names.sort() : names, depth)}`
  }

  /** Prints each member with a leading comma. */
  private members(object: JsonObject, depth: number): string {
    let text = ""
    for (const key of this.normalize ? [...object.keys()].sort() : object.keys()) {
      text += `,${quote(key)}:${this.json(object.get(key) as Json, depth)}`
    }
    return text
  }

  private json(value: Json, depth: number): string {
    if (value instanceof JsonNumber) {
      return this.loose && Number.isSafeInteger(Number(value.text)) ? String(Number(value.text)) : printNumber(value)
    }
    if (typeof value === "string") return quote(value)
    if (value === null || typeof value === "boolean") return String(value)
    const inner = inside(depth)
    if (value instanceof Map) return `{${this.members(value, inner).slice(1)}}`
    return `[${value.map((item) => this.json(item, inner)).join(",")}]`
  }
}

/** Prints a referenced type by its name. */
export const printAvro = (schema: AvroSchema, style: Style): string =>
  new Printer(schema.referenced, style).type(schema.root, "", 0)
