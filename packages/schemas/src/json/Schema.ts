/**
 * A JSON Schema in one form for all drafts: a graph whose references are resolved and whose annotations are gone.
 *
 * The graph may have cycles, but each cycle passes through a property or an item, so it ends where the data ends.
 */
import { Decimal } from "./Decimal.ts"
import { type Json, printJson } from "./JsonText.ts"

/** A set of types is a bit mask. A number is either an integer or a fraction. */
export const NULL = 1
export const BOOLEAN = 2
export const INTEGER = 4
export const FRACTION = 8
export const STRING = 16
export const ARRAY = 32
export const OBJECT = 64
export const NUMBER = INTEGER | FRACTION
export const ALL_TYPES = 127

export const TYPES: ReadonlyMap<string, number> = new Map([
  ["null", NULL],
  ["boolean", BOOLEAN],
  ["number", NUMBER],
  ["integer", INTEGER],
  ["string", STRING],
  ["array", ARRAY],
  ["object", OBJECT]
])

export const typeNames = (types: number): Array<string> =>
  [...TYPES]
    .filter(([, bits]) =>
      bits === NUMBER ? types & FRACTION : types & bits && !(bits === INTEGER && types & FRACTION)
    )
    .map(([name]) => name)

export function typeOf(value: Json): number {
  if (value instanceof Decimal) return value.isInteger ? INTEGER : FRACTION
  if (value instanceof Map) return OBJECT
  if (Array.isArray(value)) return ARRAY
  return value === null ? NULL : typeof value === "string" ? STRING : BOOLEAN
}

export interface Bound {
  readonly value: Decimal
  readonly exclusive: boolean
}

export interface Union {
  readonly keyword: "anyOf" | "oneOf"
  readonly branches: ReadonlyArray<Schema>
}

export interface Condition {
  readonly test: Schema
  readonly met: Schema
  readonly unmet: Schema
}

/** Values by their canonical text. */
export type Values = ReadonlyMap<string, Json>

export const valuesOf = (values: ReadonlyArray<Json>): Values =>
  new Map(values.map((value) => [printJson(value, "canonical"), value]))

const NONE: ReadonlyArray<never> = []
const NO_SCHEMAS: ReadonlyMap<string, Schema> = new Map()
const NO_NAMES: ReadonlySet<string> = new Set()

/** The initial values accept everything. Maps are sorted by key. Only the parser changes a schema. */
export class Schema {
  types = ALL_TYPES
  /** `enum` and `const`. */
  values: Values | undefined
  minimum: Bound | undefined
  maximum: Bound | undefined
  multipleOf: Decimal | undefined
  minLength = 0
  maxLength = Infinity
  pattern: string | undefined

  prefixItems: ReadonlyArray<Schema> = NONE
  /** The items after `prefixItems`. */
  items: Schema | undefined
  unevaluatedItems: Schema | undefined
  minItems = 0
  maxItems = Infinity
  uniqueItems = false
  contains: Schema | undefined
  minContains = 1
  maxContains = Infinity

  properties = NO_SCHEMAS
  patternProperties = NO_SCHEMAS
  additionalProperties: Schema | undefined
  unevaluatedProperties: Schema | undefined
  propertyNames: Schema | undefined
  required = NO_NAMES
  minProperties = 0
  maxProperties = Infinity
  /** What an object must also match if it has the named property. */
  dependencies = NO_SCHEMAS

  /** Includes the target of `$ref`. */
  allOf: ReadonlyArray<Schema> = NONE
  unions: ReadonlyArray<Union> = NONE
  not: Schema | undefined
  condition: Condition | undefined

  default: Json | undefined
  /** OpenAPI's `discriminator.propertyName`. */
  discriminator: string | undefined
  /** Whether only `allOf` restricts the value. */
  bare = true
}

export const makeSchema = (fields: Partial<Schema>): Schema => Object.assign(new Schema(), { bare: false }, fields)

export const ANYTHING = new Schema()
export const NOTHING = makeSchema({ types: 0 })

/** Returns the subschemas that apply to the same value as `schema`. */
export function inPlace(schema: Schema): Array<Schema> {
  const found = [...schema.allOf, ...schema.dependencies.values()]
  for (const union of schema.unions) for (const branch of union.branches) found.push(branch)
  if (schema.not) found.push(schema.not)
  if (schema.condition) found.push(schema.condition.test, schema.condition.met, schema.condition.unmet)
  return found
}

/** Returns the subschemas that apply to items and properties. An absent keyword keeps its position. */
export const nested = (schema: Schema): Array<Schema | undefined> => [
  schema.items,
  schema.unevaluatedItems,
  schema.contains,
  schema.additionalProperties,
  schema.unevaluatedProperties,
  schema.propertyNames,
  ...schema.prefixItems,
  ...schema.properties.values(),
  ...schema.patternProperties.values()
]

/** Returns whether `bound` excludes everything that `other` excludes. `side` is 1 for a minimum and -1 for a maximum. */
export function isAsTight(bound: Bound | undefined, other: Bound | undefined, side: 1 | -1): boolean {
  if (bound === undefined || other === undefined) return other === undefined
  const order = side * bound.value.compare(other.value)
  return order > 0 || (order === 0 && (bound.exclusive || !other.exclusive))
}

export const tighter = (a: Bound | undefined, b: Bound | undefined, side: 1 | -1): Bound | undefined =>
  isAsTight(a, b, side) ? a : b

export const describeBound = (bound: Bound, side: 1 | -1): string =>
  `${side === 1 ? ">" : "<"}${bound.exclusive ? "" : "="} ${bound.value.text}`
