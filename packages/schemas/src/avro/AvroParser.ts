/**
 * Parses an Avro schema as Apache Avro's Java library 1.12.1 does with the validation of defaults turned off.
 *
 * A name may be used before its definition, so such names are resolved after the whole text has been read.
 */
import { NESTING_MAX } from "../model/Limits.ts"
import { InvalidSchema, type SchemaSource } from "../model/SchemaFormat.ts"
import { identifier, NamedTypes, qualify, reject } from "./AvroNames.ts"
import { formatDouble, printAvro } from "./AvroPrinter.ts"
import {
  type AvroSchema,
  type AvroType,
  type CollectionType,
  type EnumType,
  type Field,
  type FixedType,
  isPrimitiveKind,
  type Named,
  type RecordType,
  typeName,
  type UnionType
} from "./AvroType.ts"
import { describe, isInteger, type Json, JsonNumber, type JsonObject, parseJson } from "./ExactJson.ts"

const TYPE_KEYS = new Set("type name namespace doc aliases fields symbols items values size".split(" "))
const ENUM_KEYS = new Set([...TYPE_KEYS, "default"])
const FIELD_KEYS = new Set(["name", "type", "doc", "default", "order", "aliases"])
const ORDERS = ["ascending", "descending", "ignore"]
/** The largest array in Java. */
const FIXED_BYTES_MAX = 2 ** 31 - 9
/** The decimal forms that Java's `Double.parseDouble` accepts. */
const JAVA_DOUBLE = /^[+-]?(?:NaN|Infinity|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?[fFdD]?)$/
/** Java accepted these before 1.12. Debezium makes namespaces of topic names, and reflection of names with "$". */
const NAMESPACE_PART = /^[\w$-]+$/
const NO_PROPERTIES: JsonObject = new Map()

const optionalText = (json: JsonObject, key: string): string | undefined => {
  const value = json.get(key)
  return typeof value === "string" ? value : undefined
}

const requiredText = (json: JsonObject, key: string, path: string): string =>
  optionalText(json, key) ?? reject(path, `"${key}" must be a string, but found ${describe(json.get(key))}`)

const requiredArray = (json: JsonObject, key: string, path: string): Array<Json> => {
  const value = json.get(key)
  return Array.isArray(value) ? value : reject(path, `"${key}" must be an array, but found ${describe(value)}`)
}

const propertiesOf = (json: JsonObject, reserved: ReadonlySet<string>): JsonObject => {
  const entries = [...json].filter(([key]) => !reserved.has(key))
  return entries.length === 0 ? NO_PROPERTIES : new Map(entries)
}

const aliasesOf = (json: JsonObject, path: string): Array<string> => {
  if (!json.has("aliases")) return []
  return [...new Set(requiredArray(json, "aliases", path))].map((alias) =>
    typeof alias === "string" ? alias : reject(path, `an alias must be a string, but found ${describe(alias)}`)
  )
}

const namedOf = (json: JsonObject, inherited: string, reserved: ReadonlySet<string>, path: string): Named => {
  const space = optionalText(json, "namespace") ?? inherited
  const { name, namespace, fullName } = qualify(requiredText(json, "name", path), space, "a type name", path)
  if (isPrimitiveKind(fullName)) reject(path, `"${fullName}" is a primitive type. Choose another name`)
  if (namespace !== inherited && namespace !== "") {
    for (const part of namespace.split(".")) {
      if (!NAMESPACE_PART.test(part)) identifier(part, "a part of a namespace", fullName)
    }
  }
  const aliases = aliasesOf(json, fullName).map((alias) => qualify(alias, namespace, "an alias", fullName))
  const doc = optionalText(json, "doc")
  return { name, namespace, fullName, aliases, doc, properties: propertiesOf(json, reserved) }
}

const parseEnum = (json: JsonObject, named: Named): EnumType => {
  const path = named.fullName
  const symbols = requiredArray(json, "symbols", path).map((symbol) => identifier(symbol, "an enum symbol", path))
  const positions = new Map<string, number>()
  for (const symbol of symbols) {
    if (positions.has(symbol)) reject(path, `the symbol ${symbol} appears twice`)
    positions.set(symbol, positions.size)
  }
  const fallback = optionalText(json, "default")
  if (fallback !== undefined && !positions.has(fallback)) {
    reject(path, `the default ${describe(fallback)} is not one of the enum's symbols`)
  }
  return { kind: "enum", symbols, positions, default: fallback, ...named }
}

const parseFixed = (json: JsonObject, named: Named): FixedType => {
  const value = json.get("size")
  const size = value instanceof JsonNumber && isInteger(value) ? Number(value.text) : -1
  if (size < 0 || size > FIXED_BYTES_MAX) {
    reject(named.fullName, `"size" must be an integer from 0 to ${FIXED_BYTES_MAX}, but found ${describe(value)}`)
  }
  return { kind: "fixed", size, ...named }
}

/** Converts a string default of a float or double field to a number, as Java does. */
const defaultOf = (value: Json | undefined, type: AvroType, path: string): Json | undefined => {
  if (typeof value !== "string" || (type.kind !== "float" && type.kind !== "double")) return value
  if (!JAVA_DOUBLE.test(value.trim())) reject(path, `the default ${describe(value)} is not a number`)
  const number = Number.parseFloat(value)
  return Number.isFinite(number) ? new JsonNumber(formatDouble(number)) : String(number)
}

const indexBranches = (union: UnionType, path: string): void => {
  for (const branch of union.branches) {
    if (branch.kind === "union") reject(path, "a union cannot contain another union. Merge the two unions")
    const name = typeName(branch)
    if (union.positions.has(name)) reject(path, `the union contains ${name} twice`)
    union.positions.set(name, union.positions.size)
  }
}

/** Parses one text: the schema itself, or one of its references. */
class TextParser {
  private readonly types: NamedTypes
  private readonly unions: Array<readonly [UnionType, string]> = []
  /** One function per use of a name whose definition was not complete yet. */
  readonly resolutions: Array<() => void> = []

  constructor(types: NamedTypes) {
    this.types = types
  }

  parse(text: string): AvroType {
    // Editors on Windows start a file with a byte order mark.
    const json = parseJson(text.replace(/^\ufeff/, ""), NESTING_MAX, InvalidSchema)
    let root: AvroType = this.type(json, "", "", (type) => {
      root = type
    })
    for (const resolve of this.resolutions) resolve()
    for (const [union, path] of this.unions) indexBranches(union, path)
    return root
  }

  /** If `json` is a name that is not defined yet, returns a placeholder, and calls `replace` later. */
  private type(json: Json | undefined, namespace: string, path: string, replace: (type: AvroType) => void): AvroType {
    if (json instanceof Map) return this.object(json, namespace, path, replace)
    if (Array.isArray(json)) return this.union(json, namespace, path)
    if (typeof json !== "string") {
      return reject(path, `a type must be a name, an object or an array, but found ${describe(json)}`)
    }
    if (isPrimitiveKind(json)) return { kind: json, properties: NO_PROPERTIES }
    const fullName = namespace === "" || json.includes(".") ? json : `${namespace}.${json}`
    // As in Java, a name falls back to the null namespace only if that type's definition is already complete.
    const known = this.types.byFullName.get(fullName) ?? this.types.byFullName.get(json)
    if (known !== undefined) return known
    // Clients' tests look for the words in parentheses, which are Java's.
    this.resolutions.push(() =>
      replace(
        this.types.byFullName.get(fullName) ??
          reject(
            path,
            `the type ${describe(fullName)} is not defined (Undefined schema: ${json.slice(0, 100)}). ` +
              "Define it, or add a reference that defines it"
          )
      )
    )
    // The placeholder equals no other type, so a definition that contains one cannot be repeated. Java does the same.
    const name = { name: json, namespace, fullName }
    return { kind: "fixed", size: 0, aliases: [], doc: undefined, properties: NO_PROPERTIES, ...name }
  }

  private object(json: JsonObject, namespace: string, path: string, replace: (type: AvroType) => void): AvroType {
    const kind = requiredText(json, "type", path)
    if (isPrimitiveKind(kind)) return { kind, properties: propertiesOf(json, TYPE_KEYS) }
    switch (kind) {
      case "array":
      case "map":
        return this.collection(json, kind, namespace, path)
      case "record":
      case "error":
        return this.types.define(this.record(json, namedOf(json, namespace, TYPE_KEYS, path), kind === "error"), path)
      case "enum":
        return this.types.define(parseEnum(json, namedOf(json, namespace, ENUM_KEYS, path)), path)
      case "fixed":
        return this.types.define(parseFixed(json, namedOf(json, namespace, TYPE_KEYS, path)), path)
      default:
        // The use of a named type. Java drops the other attributes.
        return this.type(kind, namespace, path, replace)
    }
  }

  private collection(json: JsonObject, kind: "array" | "map", namespace: string, path: string): CollectionType {
    const key = kind === "array" ? "items" : "values"
    if (!json.has(key)) reject(path, `the ${kind} has no "${key}"`)
    const element = this.type(json.get(key), namespace, path, (type) => {
      collection.element = type
    })
    const collection: CollectionType = { kind, element, properties: propertiesOf(json, TYPE_KEYS) }
    return collection
  }

  private union(json: ReadonlyArray<Json>, namespace: string, path: string): UnionType {
    const branches: Array<AvroType> = json.map((branch, i) =>
      this.type(branch, namespace, path, (type) => {
        branches[i] = type
      })
    )
    const union: UnionType = { kind: "union", branches, positions: new Map() }
    this.unions.push([union, path])
    return union
  }

  private record(json: JsonObject, named: Named, isError: boolean): RecordType {
    const fields = new Map<string, Field>()
    for (const item of requiredArray(json, "fields", named.fullName)) {
      const field = this.field(item, named)
      if (fields.has(field.name)) reject(named.fullName, `the field ${field.name} appears twice`)
      fields.set(field.name, field)
    }
    return { kind: "record", isError, fields, ...named }
  }

  private field(json: Json, record: Named): Field {
    if (!(json instanceof Map)) return reject(record.fullName, `a field must be an object, but found ${describe(json)}`)
    const name = identifier(json.get("name"), "a field name", record.fullName)
    const path = `${record.fullName}.${name}`
    const type = this.type(json.get("type"), record.namespace, path, (resolved) => {
      field.type = resolved
    })
    const order = json.has("order") ? requiredText(json, "order", path).toLowerCase() : "ascending"
    if (!ORDERS.includes(order)) reject(path, `"order" must be ascending, descending or ignore`)
    const field: Field = {
      name,
      type,
      order,
      doc: optionalText(json, "doc"),
      default: defaultOf(json.get("default"), type, path),
      aliases: aliasesOf(json, path),
      properties: propertiesOf(json, FIELD_KEYS)
    }
    return field
  }
}

export const parseAvro = (source: SchemaSource): AvroSchema => {
  const types = new NamedTypes()
  for (const { name, text } of source.references) {
    try {
      new TextParser(types).parse(text)
    } catch (cause) {
      if (!(cause instanceof InvalidSchema)) throw cause
      throw new InvalidSchema(`The reference ${describe(name)} is invalid. ${cause.message}`, { cause })
    }
  }
  const referenced = new Set(types.byFullName.values())
  const parser = new TextParser(types)
  const characters = source.references.reduce((sum, { text }) => sum + text.length, source.text.length)
  const schema = { root: parser.parse(source.text), referenced, characters }
  // The stored text defines each type at its first use, and that order can be impossible to parse.
  if (parser.resolutions.length > 0) printAvro(schema, "given")
  return schema
}
