/** Reads and prints strict JSON with exact numbers. */
import { type Dialect, type JsonOf, JsonParser, type Reject } from "../model/JsonParser.ts"
import { NESTING_MAX } from "../model/Limits.ts"
import { Decimal } from "./Decimal.ts"

export type Json = JsonOf<Decimal>
export type JsonObject = Map<string, Json>

const STRICT: Dialect<Decimal> = { Number: Decimal, nestingMax: NESTING_MAX, lenient: false }

export const parseJson = (text: string, reject: Reject): Json => new JsonParser(text, STRICT, reject).parse()
export const parseSchemaJson = (text: string, reject: Reject): Json =>
  new JsonParser(text, { ...STRICT, nonFinite: true }, reject).parse()
export const compactJson = (text: string, reject: Reject): string => new JsonParser(text, STRICT, reject).compact()

export const sortedEntries = <Value>(map: ReadonlyMap<string, Value>): Array<[string, Value]> =>
  [...map].sort((a, b) => (a[0] < b[0] ? -1 : 1))

/**
 * Prints JSON without spaces. `sorted` sorts the keys, `numeric` gives equal numbers the same text, and `canonical` does
 * both.
 */
export function printJson(value: Json, style: "given" | "sorted" | "numeric" | "canonical" = "given"): string {
  if (value instanceof Decimal) return style === "canonical" || style === "numeric" ? value.key : value.text
  if (value === null || typeof value !== "object") return JSON.stringify(value)
  // Concatenation does not copy the text at each level of nesting, as `join` would.
  let text = ""
  let comma = ""
  if (Array.isArray(value)) {
    for (const item of value) {
      text += comma + printJson(item, style)
      comma = ","
    }
    return `[${text}]`
  }
  for (const [name, member] of style === "given" || style === "numeric" ? value : sortedEntries(value)) {
    text += `${comma}${JSON.stringify(name)}:${printJson(member, style)}`
    comma = ","
  }
  return `{${text}}`
}

/** Shortens text for a message. */
export const shorten = (text: string, length = 80): string =>
  text.length > length ? `${text.slice(0, length - 3)}...` : text

/** Prints a value for a message. */
export const quote = (value: Json): string => shorten(printJson(typeof value === "string" ? value.slice(0, 80) : value))

/** Returns the part of a field's path that selects a property: `.name`, or `["odd name"]`. */
export const propertyStep = (name: string): string =>
  name.length <= 80 && /^[\w$@-]+$/.test(name) ? `.${name}` : `[${quote(name)}]`
