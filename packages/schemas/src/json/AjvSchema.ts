/**
 * Writes one `Schema` as a draft 2020-12 schema for Ajv, with two keywords that `Validator.ts` defines:
 *
 * - `exact` counts the work, and checks the keywords of `ValueChecks.ts`.
 * - `lazy` stands for a subschema that is compiled when a value first reaches it. Ajv needs about a millisecond per
 *   subschema, and a record uses only a small part of a large schema.
 */
import type { AnySchema, SchemaObject } from "ajv"
import { ALL_TYPES, ANYTHING, NOTHING, type Schema, typeNames } from "./Schema.ts"

/** The value of the keywords `exact` and `lazy`. A function, because Ajv searches objects for `$id`s. */
export type Handle = () => Schema

const PROTO = "__proto__"

const present = (keywords: SchemaObject): SchemaObject =>
  Object.fromEntries(Object.entries(keywords).filter(([, value]) => value !== undefined))
const atLeast = (count: number): number | undefined => (count > 0 ? count : undefined)
const atMost = (count: number): number | undefined => (count < Infinity ? count : undefined)

/** Ajv loses track of what `if` has evaluated when a branch is `true`, so each branch gets a keyword. */
function conditional(test: AnySchema, ...branches: [met: AnySchema, unmet: AnySchema]): SchemaObject {
  const [met, unmet] = branches.map((branch) => (branch === true ? { exact: () => ANYTHING } : branch))
  // biome-ignore lint/suspicious/noThenProperty: the keyword of JSON Schema
  return { if: test, then: met, else: unmet }
}

/** `written` is called for each subschema. */
export function toAjvSchema(schema: Schema, written: () => void, tracked = false): AnySchema {
  written()
  if (schema === ANYTHING || schema === NOTHING) return schema === ANYTHING
  const child = (one: Schema | undefined): AnySchema | undefined => {
    if (one === undefined) return undefined
    written()
    return one === ANYTHING || one === NOTHING ? one === ANYTHING : { lazy: () => one }
  }
  // For the `unevaluated` keywords, Ajv must see all the subschemas that apply to the same value.
  const tracks = tracked || schema.unevaluatedItems !== undefined || schema.unevaluatedProperties !== undefined
  const beside = (one: Schema): AnySchema => (tracks ? toAjvSchema(one, written, true) : child(one)!)
  const { condition } = schema
  // Each group of keywords gets its own entry. Beside each other, Ajv skips `contains` after a short tuple, and fails
  // on `patternProperties` after a union.
  const groups = [objectKeywords(schema, child), arrayKeywords(schema, child), containsKeywords(schema, child)]
  const allOf = [
    ...groups.map(present).filter((group) => Object.keys(group).length > 0),
    ...schema.allOf.map(beside),
    ...schema.unions.map(({ keyword, branches }) => ({ [keyword]: branches.map(beside) })),
    ...[...schema.dependencies].map(([name, one]) =>
      conditional({ type: "object", required: [name] }, beside(one), true)
    ),
    ...(condition ? [conditional(beside(condition.test), beside(condition.met), beside(condition.unmet))] : [])
  ]
  return present({
    exact: () => schema,
    type: schema.types === ALL_TYPES ? undefined : typeNames(schema.types),
    not: child(schema.not),
    allOf: allOf.length > 0 ? allOf : undefined,
    pattern: schema.pattern,
    unevaluatedItems: child(schema.unevaluatedItems),
    unevaluatedProperties: child(schema.unevaluatedProperties)
  })
}

type Child = (schema: Schema | undefined) => AnySchema | undefined

function arrayKeywords(schema: Schema, child: Child): SchemaObject {
  return {
    prefixItems: schema.prefixItems.length > 0 ? schema.prefixItems.map(child) : undefined,
    items: child(schema.items),
    minItems: atLeast(schema.minItems),
    maxItems: atMost(schema.maxItems)
  }
}

function containsKeywords(schema: Schema, child: Child): SchemaObject {
  return {
    contains: child(schema.contains),
    minContains: schema.contains && schema.minContains,
    maxContains: schema.contains && atMost(schema.maxContains)
  }
}

function objectKeywords(schema: Schema, child: Child): SchemaObject {
  const object = (entries: ReadonlyArray<readonly [string, Schema]>): object | undefined =>
    entries.length > 0 ? Object.fromEntries(entries.map(([key, one]) => [key, child(one)])) : undefined
  // Ajv skips the key `__proto__`, so a pattern stands in for it.
  const patterns = [...schema.patternProperties].map(
    ([pattern, one]) => [pattern === PROTO ? `(${PROTO})` : pattern, one] as const
  )
  if (schema.properties.has(PROTO)) patterns.push([`^(?:${PROTO})$`, schema.properties.get(PROTO)!])
  return {
    properties: object([...schema.properties].filter(([name]) => name !== PROTO)),
    patternProperties: object(patterns),
    additionalProperties: child(schema.additionalProperties),
    propertyNames: child(schema.propertyNames),
    required: schema.required.size > 0 ? [...schema.required] : undefined,
    minProperties: atLeast(schema.minProperties),
    maxProperties: atMost(schema.maxProperties)
  }
}
