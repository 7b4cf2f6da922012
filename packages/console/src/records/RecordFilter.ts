/** Applies a filter expression to records. It sees the data as the automatic decoder shows it. */
import { holds, parseExactly, parseFilter, type Root } from "../text/Filter.ts"
import { decode, decodeHeader, type RecordItem, type Shown } from "./Decoders.ts"

export type Matches = (record: RecordItem) => boolean

/** Binary data is an object without fields, so it equals nothing, not even null. */
const dataOf = (shown: Shown): unknown =>
  shown.as === "JSON" ? parseExactly(shown.content) : shown.as === "hex" ? {} : shown.content

function rootOf(record: RecordItem, root: Root): unknown {
  if (root === "key" || root === "value") return dataOf(decode(record, root, "automatic"))
  if (root !== "headers") return record[root]
  return Object.fromEntries(record.headers.map((header) => [header.name, dataOf(decodeHeader(header))]))
}

/** An empty text gives neither a test nor a problem. */
export function filterOf(text: string): { readonly matches?: Matches; readonly problem?: string } {
  const conditions = parseFilter(text)
  if (typeof conditions === "string") return { problem: conditions }
  if (conditions.length === 0) return {}
  return { matches: (record) => conditions.every((one) => holds(one, rootOf(record, one.root))) }
}
