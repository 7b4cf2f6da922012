/** Applies a filter expression to records. It sees the data as the automatic decoder shows it, or as an integer if that is chosen. */
import { holds, parseExactly, parseFilter, type Root } from "../text/Filter.ts"
import { type Decoders, decode, decodeHeader, type RecordItem, type Shown } from "./Decoders.ts"

export type Matches = (record: RecordItem) => boolean

/** Binary data is an object without fields, so it equals nothing, not even null. */
const dataOf = (shown: Shown): unknown =>
  shown.as === "JSON" ? parseExactly(shown.content) : shown.as === "hex" ? {} : shown.content

function rootOf(record: RecordItem, root: Root, decoders: Decoders): unknown {
  if (root === "key" || root === "value")
    return dataOf(decode(record, root, decoders[root] === "integer" ? "integer" : "automatic"))
  if (root !== "headers") return record[root]
  return Object.fromEntries(record.headers.map((header) => [header.name, dataOf(decodeHeader(header))]))
}

/** An empty text gives neither a test nor a problem. */
export function filterOf(text: string, decoders: Decoders): { readonly matches?: Matches; readonly problem?: string } {
  const conditions = parseFilter(text)
  if (typeof conditions === "string") return { problem: conditions }
  if (conditions.length === 0) return {}
  return { matches: (record) => conditions.every((one) => holds(one, rootOf(record, one.root, decoders))) }
}
