/** Applies a filter expression to records. It sees the data as the automatic decoder shows it, or as an integer if that is chosen. */
import { type Condition, holds, IS_NUMBER, parseExactly, parseFilter } from "../text/Filter.ts"
import { type Decoders, decode, decodeHeader, type RecordItem, type Shown } from "./Decoders.ts"

export type Matches = (record: RecordItem) => boolean

/** Binary data is an object without fields, so it equals nothing, not even null. */
const dataOf = (shown: Shown): unknown =>
  shown.as === "JSON" ? parseExactly(shown.content) : shown.as === "hex" ? {} : shown.content

/** Avro's dates and times have two forms. A number is compared with the stored one, and other text with the shown one. */
function holdsIn(condition: Condition, shown: Shown): boolean {
  const { path, operator, literal } = condition
  // A whole key or value also contains the text of its JSON.
  const isTextSearch = path.length === 0 && operator === "contains" && typeof literal === "string"
  if (isTextSearch && shown.as === "JSON" && shown.content.includes(literal)) return true
  if (shown.readable === undefined || typeof literal !== "string") return holds(condition, dataOf(shown))
  if (!IS_NUMBER.test(literal)) return holds(condition, parseExactly(shown.readable))
  // A year is both a number and a part of a date.
  return holds(condition, dataOf(shown)) || (operator === "contains" && holds(condition, parseExactly(shown.readable)))
}

function meets(record: RecordItem, condition: Condition, decoders: Decoders): boolean {
  const { root, path, operator } = condition
  if (root === "key" || root === "value")
    return holdsIn(condition, decode(record, root, decoders[root] === "integer" ? "integer" : "automatic"))
  if (root !== "headers") return holds(condition, record[root])
  if (path.length === 0) {
    const all = record.headers.map((header) => ({ [header.name]: dataOf(decodeHeader(header)) }))
    return holds(condition, all.length === 0 ? null : all)
  }
  // Headers have no fields, so a dot is part of the name. A name can repeat.
  const wanted = path.join(".")
  const results = record.headers
    .filter(({ name }) => name === wanted)
    .map((header) => holds({ ...condition, path: [] }, dataOf(decodeHeader(header))))
  if (results.length === 0) return holds(condition, {})
  return operator === "!=" ? results.every(Boolean) : results.some(Boolean)
}

/** An empty text gives neither a test nor a problem. */
export function filterOf(text: string, decoders: Decoders): { readonly matches?: Matches; readonly problem?: string } {
  if (text.trim() === "") return {}
  const filter = parseFilter(text)
  if (typeof filter === "string") return { problem: filter }
  return { matches: (record) => filter.some((conditions) => conditions.every((one) => meets(record, one, decoders))) }
}
