/**
 * Checks the keywords of one schema object and turns them into a `Schema`. Compiling a meta-schema for this check would
 * cost the first registration tens of milliseconds.
 *
 * Unknown keywords are annotations, and so is `format`. `Readings.ts` has the keywords that validators disagree about.
 */
import { InvalidSchema } from "../model/SchemaFormat.ts"
import { Decimal } from "./Decimal.ts"
import { type Json, type JsonObject, quote, shorten, sortedEntries } from "./JsonText.ts"
import { unbalanced } from "./PatternSyntax.ts"
import { ANYTHING, type Bound, makeSchema, Schema, TYPES, tighter, valuesOf } from "./Schema.ts"

export type Draft = 4 | 6 | 7 | 2019 | 2020

export const invalidAt = (place: string, reason: string): InvalidSchema =>
  new InvalidSchema(`Invalid JSON Schema at ${shorten(place, 300)}: ${reason}.`)

const pointerStep = (name: string): string => `/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`

/** Typed access to the keywords of one schema object. Each method rejects a value of another type. */
export class Keywords {
  readonly json: JsonObject
  readonly place: string
  /** How many of the keywords that were read are present. */
  found = 0
  readonly read: (json: Json, place: string) => Schema

  constructor(json: JsonObject, place: string, read: (json: Json, place: string) => Schema) {
    this.json = json
    this.place = place
    this.read = read
  }

  get<Value extends Json>(keyword: string, expected: string, is: (value: Json) => value is Value): Value | undefined {
    const value = this.json.get(keyword)
    if (value === undefined) return undefined
    if (!is(value)) throw invalidAt(`${this.place}/${keyword}`, `expected ${expected}, but found ${quote(value)}`)
    this.found++
    return value
  }

  any(keyword: string): Json | undefined {
    return this.get(keyword, "a value", isJson)
  }

  string(keyword: string): string | undefined {
    return this.get(keyword, "a string", isString)
  }

  count(keyword: string, absent: number): number {
    const value = this.get(keyword, "an integer of at least 0", isCount)
    return value === undefined ? absent : Math.min(Number(value.text), Number.MAX_SAFE_INTEGER)
  }

  schema(keyword: string): Schema | undefined {
    const value = this.any(keyword)
    return value === undefined ? undefined : this.read(value, `${this.place}/${keyword}`)
  }

  list(keyword: string, lengthMin: 0 | 1): Array<Schema> | undefined {
    const isList = (value: Json): value is Array<Json> => Array.isArray(value) && value.length >= lengthMin
    const list = this.get(keyword, `${lengthMin === 0 ? "an" : "a non-empty"} array of schemas`, isList)
    return list?.map((item, index) => this.read(item, `${this.place}/${keyword}/${index}`))
  }

  /** Reads in sorted order, so that normalization cannot change which of two equal `$id`s comes first. */
  map(keyword: string, read = this.read): Map<string, Schema> | undefined {
    const members = this.get(keyword, "an object", isObject)
    if (members === undefined) return undefined
    const place = `${this.place}/${keyword}`
    return new Map(sortedEntries(members).map(([name, member]) => [name, read(member, place + pointerStep(name))]))
  }

  dependencies(keyword: string): Map<string, Schema> | undefined {
    return this.map(keyword, (json, place) => {
      if (keyword === "dependentSchemas" || (keyword === "dependencies" && !Array.isArray(json)))
        return this.read(json, place)
      if (!isNames(json)) throw invalidAt(place, `expected an array of property names, but found ${quote(json)}`)
      return makeSchema({ required: new Set(json) })
    })
  }
}

const isJson = (_: Json): _ is Json => true
const isString = (value: Json): value is string => typeof value === "string"
const isBoolean = (value: Json): value is boolean => typeof value === "boolean"
const isNumber = (value: Json): value is Decimal => value instanceof Decimal
const isObject = (value: Json): value is JsonObject => value instanceof Map
const isArray = (value: Json): value is Array<Json> => Array.isArray(value)
const isNames = (value: Json): value is Array<string> => isArray(value) && value.every(isString)
const isCount = (value: Json): value is Decimal => isNumber(value) && value.isInteger && value.sign >= 0
const isPositive = (value: Json): value is Decimal => isNumber(value) && value.sign > 0
const isType = (value: Json): value is string => isString(value) && TYPES.has(value)
const isTypes = (value: Json): value is string | Array<string> =>
  isType(value) || (isArray(value) && value.length > 0 && value.every(isType))
const EXPECTED_TYPES = `one or more of ${[...TYPES.keys()].join(", ")}`

/** Reads everything except identifiers, definitions and references. */
export function readKeywords(keywords: Keywords, draft: Draft): Schema {
  const schema = new Schema()
  for (const annotation of ["title", "description", "format"]) keywords.string(annotation)
  schema.default = keywords.json.get("default")
  schema.allOf = keywords.list("allOf", 1) ?? schema.allOf
  const before = keywords.found
  readValueKeywords(keywords, schema)
  readArrayKeywords(keywords, schema, draft)
  readObjectKeywords(keywords, schema, draft)
  readCombinations(keywords, schema)
  schema.bare = keywords.found === before
  return schema
}

function readValueKeywords(keywords: Keywords, schema: Schema): void {
  const types = keywords.get("type", EXPECTED_TYPES, isTypes)
  if (types !== undefined) schema.types = [types].flat().reduce((all, name) => all | TYPES.get(name)!, 0)
  const listed = keywords.get("enum", "an array", isArray)
  if (listed !== undefined) schema.values = valuesOf(listed)
  const constant = keywords.any("const")
  if (constant !== undefined)
    schema.values = new Map([...valuesOf([constant])].filter(([key]) => schema.values?.has(key) ?? true))
  schema.minimum = readBound(keywords, "minimum", "exclusiveMinimum", 1)
  schema.maximum = readBound(keywords, "maximum", "exclusiveMaximum", -1)
  schema.multipleOf = keywords.get("multipleOf", "a number greater than 0", isPositive)
  schema.minLength = keywords.count("minLength", 0)
  schema.maxLength = keywords.count("maxLength", Infinity)
  schema.pattern = keywords.string("pattern")
  if (schema.pattern !== undefined) checkPattern(schema.pattern, `${keywords.place}/pattern`)
}

/** Generators write draft 4's boolean form under later drafts too. Neither form is ambiguous, so both are accepted. */
function readBound(keywords: Keywords, keyword: string, exclusiveKeyword: string, side: 1 | -1): Bound | undefined {
  const value = keywords.get(keyword, "a number", isNumber)
  const exclusive = keywords.get(exclusiveKeyword, "a number", (one) => isNumber(one) || isBoolean(one))
  const bound = value && { value, exclusive: exclusive === true }
  return exclusive instanceof Decimal ? tighter(bound, { value: exclusive, exclusive: true }, side) : bound
}

function checkPattern(pattern: string, place: string): void {
  const reason = unbalanced(pattern)
  if (reason !== undefined) throw invalidAt(place, `the regular expression ${quote(pattern)} has ${reason}`)
}

function readArrayKeywords(keywords: Keywords, schema: Schema, draft: Draft): void {
  const tuple = Array.isArray(keywords.json.get("items"))
  if (tuple && draft === 2020)
    throw invalidAt(`${keywords.place}/items`, "draft 2020-12 expects one schema here. Use prefixItems for a tuple")
  if (tuple || draft === 2020) schema.prefixItems = keywords.list(tuple ? "items" : "prefixItems", 0) ?? []
  const additional = draft === 2020 ? undefined : keywords.schema("additionalItems")
  schema.items = tuple ? additional : keywords.schema("items")
  schema.minItems = keywords.count("minItems", 0)
  schema.maxItems = keywords.count("maxItems", Infinity)
  schema.uniqueItems = keywords.get("uniqueItems", "true or false", isBoolean) ?? false
  schema.contains = keywords.schema("contains")
  if (draft < 2019) return
  schema.minContains = keywords.count("minContains", 1)
  schema.maxContains = keywords.count("maxContains", Infinity)
  schema.unevaluatedItems = keywords.schema("unevaluatedItems")
}

function readObjectKeywords(keywords: Keywords, schema: Schema, draft: Draft): void {
  schema.properties = keywords.map("properties") ?? schema.properties
  schema.patternProperties = keywords.map("patternProperties") ?? schema.patternProperties
  for (const pattern of schema.patternProperties.keys()) checkPattern(pattern, `${keywords.place}/patternProperties`)
  schema.additionalProperties = keywords.schema("additionalProperties")
  schema.propertyNames = keywords.schema("propertyNames")
  const required = keywords.get("required", "an array of property names", isNames)
  if (required !== undefined) schema.required = new Set(required.toSorted())
  schema.minProperties = keywords.count("minProperties", 0)
  schema.maxProperties = keywords.count("maxProperties", Infinity)
  schema.dependencies = keywords.dependencies("dependencies") ?? schema.dependencies
  if (draft < 2019) return
  schema.unevaluatedProperties = keywords.schema("unevaluatedProperties")
  for (const keyword of ["dependentRequired", "dependentSchemas"]) {
    const added = keywords.dependencies(keyword)
    if (added === undefined) continue
    for (const [name, earlier] of schema.dependencies)
      added.set(name, added.has(name) ? makeSchema({ allOf: [earlier, added.get(name)!] }) : earlier)
    schema.dependencies = new Map(sortedEntries(added))
  }
}

function readCombinations(keywords: Keywords, schema: Schema): void {
  for (const keyword of ["anyOf", "oneOf"] as const) {
    const branches = keywords.list(keyword, 1)
    if (branches !== undefined) schema.unions = [...schema.unions, { keyword, branches }]
  }
  const discriminator = keywords.json.get("discriminator")
  const name = discriminator instanceof Map ? discriminator.get("propertyName") : undefined
  if (typeof name === "string" && schema.unions.length > 0) schema.discriminator = name
  schema.not = keywords.schema("not")
  const test = keywords.schema("if")
  const met = keywords.schema("then") ?? ANYTHING
  const unmet = keywords.schema("else") ?? ANYTHING
  if (test !== undefined) schema.condition = { test, met, unmet }
}
