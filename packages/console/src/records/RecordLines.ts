/** The formats of an export. Each one writes a record as one line. */
import { hexOf } from "../text/Bytes.ts"
import { CSV_START, csvLine } from "../text/Csv.ts"
import { type Decoders, decode, decodeHeader, type Part, type RecordItem, type Shown } from "./Decoders.ts"

export interface ExportFormat {
  readonly title: string
  readonly description: string
  readonly extension: string
  readonly start: string
  readonly lineOf: (record: RecordItem, decoders: Decoders) => string
}

const placeOf = ({ topic, partition, offset, timestampMs }: RecordItem) => ({
  topic,
  partition,
  offset,
  timestamp: timestampMs
})

const headersOf = ({ headers }: RecordItem) =>
  headers.map(({ name, nameBase64, value, valueBase64 }) => ({
    ...(nameBase64 === undefined ? { key: name } : { keyBase64: nameBase64 }),
    ...(valueBase64 === undefined ? { value } : { valueBase64 })
  }))

const exactLine = (record: RecordItem): string => {
  const field = (part: Part) => ({ [record.base64?.includes(part) ? `${part}Base64` : part]: record[part] })
  return `${JSON.stringify({ ...placeOf(record), ...field("key"), ...field("value"), headers: headersOf(record) })}\n`
}

/** JSON is inserted as text, so that its numbers stay exact. A line break in valid JSON is always whitespace. */
function membersOf(part: Part, { as, content, schema }: Shown): string {
  if (as === "hex") return `"${part}Hex":"${hexOf(content, "")}"`
  const member = `"${part}":${as === "JSON" ? content.replace(/[\r\n]/g, " ") : JSON.stringify(content)}`
  return schema === undefined ? member : `${member},"${part}Schema":${JSON.stringify(schema)}`
}

const decodedLine = (record: RecordItem, decoders: Decoders): string => {
  const parts = (["key", "value"] as const).map((part) => membersOf(part, decode(record, part, decoders[part])))
  return `${JSON.stringify(placeOf(record)).slice(0, -1)},${parts.join(",")},"headers":${JSON.stringify(headersOf(record))}}\n`
}

const cellOf = ({ as, content }: Shown): string | null => (as === "hex" ? `0x${hexOf(content, "")}` : content)

function csvLineOf(record: RecordItem, decoders: Decoders): string {
  const headers = record.headers.map((header) => [header.name, cellOf(decodeHeader(header))])
  return csvLine([
    record.partition,
    record.offset,
    record.timestampMs < 0 ? null : new Date(record.timestampMs),
    cellOf(decode(record, "key", decoders.key)),
    cellOf(decode(record, "value", decoders.value)),
    headers.length === 0 ? null : JSON.stringify(headers)
  ])
}

export const FORMATS = {
  decoded: {
    title: "NDJSON, decoded",
    description: "Keys and values appear as the chosen decoders show them, but Avro's dates and times stay numbers.",
    extension: "ndjson",
    start: "",
    lineOf: decodedLine
  },
  exact: {
    title: "NDJSON, exact bytes",
    description: "Binary data is in base64. The command “produce --json --file” reads this format.",
    extension: "ndjson",
    start: "",
    lineOf: exactLine
  },
  csv: {
    title: "CSV",
    description: "Text that a spreadsheet might take for a formula, a number or a date gets a leading apostrophe.",
    extension: "csv",
    start: CSV_START + csvLine(["partition", "offset", "timestamp", "key", "value", "headers"]),
    lineOf: csvLineOf
  }
} as const satisfies Record<string, ExportFormat>
