/**
 * Expresses `unevaluatedProperties` and `unevaluatedItems` through `additionalProperties` and `items`.
 *
 * What counts as evaluated depends on the branches that a value matches. The result errs on the safe side: for the
 * reader, no branch evaluates anything, and for the writer, all branches do.
 */
import type { Spend } from "./Patterns.ts"
import { ANYTHING, inPlace, makeSchema, type Schema } from "./Schema.ts"

export function unevaluatedAsAdditional(schema: Schema, side: "reader" | "writer", spend: Spend): Schema {
  const properties = new Map<string, Schema>()
  const patternProperties = new Map<string, Schema>()
  let additionalProperties = schema.unevaluatedProperties
  let items = schema.unevaluatedItems
  let prefixLength = 0
  const found = new Set([schema])
  for (const one of found) {
    const next = side === "reader" ? one.allOf : inPlace(one)
    spend(1 + (next.length + one.properties.size + one.patternProperties.size + one.prefixItems.length) / 5)
    for (const part of next) found.add(part)
    for (const name of one.properties.keys()) properties.set(name, ANYTHING)
    for (const pattern of one.patternProperties.keys()) patternProperties.set(pattern, ANYTHING)
    prefixLength = Math.max(prefixLength, one.prefixItems.length)
    if (one.additionalProperties || (one !== schema && one.unevaluatedProperties)) additionalProperties = undefined
    if (one.items || (one !== schema && one.unevaluatedItems) || (side === "writer" && one.contains)) items = undefined
  }
  const prefixItems = new Array<Schema>(prefixLength).fill(ANYTHING)
  return makeSchema({ properties, patternProperties, additionalProperties, prefixItems, items })
}
