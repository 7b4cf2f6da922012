/** Checks one value against the keywords that need exact numbers or equality. The comparison and the codec share this. */
import { Decimal } from "./Decimal.ts"
import { type Json, printJson, quote } from "./JsonText.ts"
import type { Spend } from "./Patterns.ts"
import { describeBound, isAsTight, type Schema, type Values } from "./Schema.ts"

export interface Violation {
  readonly keyword: "enum" | "minimum" | "maximum" | "multipleOf" | "minLength" | "maxLength" | "uniqueItems"
  /** Completes "The value must ...". */
  readonly must: () => string
}

export function describeValues(values: Values): string {
  const shown: Array<string> = []
  for (const value of values.values()) if (shown.push(quote(value)) === 5) break
  return shown.join(", ") + (values.size > shown.length ? ` and ${values.size - shown.length} more` : "")
}

function keyOf(value: Json, spend: Spend): string {
  const key = printJson(value, "canonical")
  spend(key.length / (value instanceof Map || Array.isArray(value) ? 10 : 100))
  return key
}

export function isMultiple(value: Decimal, divisor: Decimal, spend: Spend): boolean {
  spend(0.5 + (value.digits.length + divisor.digits.length) / 10)
  return value.isMultipleOf(divisor)
}

/** Returns the first keyword that `value` violates. `key` is the value's canonical text, if the caller has it. */
export function violation(schema: Schema, value: Json, spend: Spend, key?: string): Violation | undefined {
  const { values, minimum, maximum, multipleOf, minLength, maxLength } = schema
  spend(0.1)
  if (values !== undefined && !values.has(key ?? keyOf(value, spend)))
    return { keyword: "enum", must: () => `be ${values.size === 1 ? "" : "one of "}${describeValues(values)}` }
  if (value instanceof Decimal) {
    const point = { value, exclusive: false }
    if (!isAsTight(point, minimum, 1)) return { keyword: "minimum", must: () => `be ${describeBound(minimum!, 1)}` }
    if (!isAsTight(point, maximum, -1)) return { keyword: "maximum", must: () => `be ${describeBound(maximum!, -1)}` }
    if (multipleOf !== undefined && !isMultiple(value, multipleOf, spend))
      return { keyword: "multipleOf", must: () => `be a multiple of ${multipleOf.text}` }
  } else if (typeof value === "string" && (minLength > 0 || maxLength < value.length)) {
    spend(value.length / 100)
    let length = 0
    for (const _ of value) length++
    if (length < minLength) return { keyword: "minLength", must: () => `have a length of at least ${minLength}` }
    if (length > maxLength) return { keyword: "maxLength", must: () => `have a length of at most ${maxLength}` }
  } else if (Array.isArray(value) && schema.uniqueItems) {
    spend(value.length / 4)
    if (new Set(value.map((item) => keyOf(item, spend))).size < value.length)
      return { keyword: "uniqueItems", must: () => "have no duplicate items" }
  }
  return undefined
}
