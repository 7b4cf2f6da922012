/**
 * A record as one line of JSON: `consume --json` writes it, and `produce --json` reads it back to the same bytes.
 *
 * Bytes that are valid UTF-8 are a string (`value`); other bytes are base64 (`valueBase64`). Headers are an object of name → values if
 * that keeps their order and bytes, and a list of `{ key, value }` otherwise. A decoded part adds fields such as
 * `valueSchemaId` and `valueJson`, and for Protobuf `valueMessage`.
 */

import type { DecodedParts } from "@chronik-effect/client/registry/RecordDecoder.ts"
import type { CopiedRecord } from "@chronik-effect/client/registry/RecordEncoder.ts"
import type { ReadRecord, RecordHeader } from "@chronik-effect/core/record/Records.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { decodeBase64 } from "@chronik-effect/platform/input/Base64.ts"
import type { RecordPart } from "@chronik-effect/schemas/records/Framing.ts"

export interface PartitionedRecord extends CopiedRecord {
  readonly partition?: number
}

type Fields = Readonly<Record<string, unknown>>
type Invalid = (reason: string) => Error

const HEADER_FIELDS = ["key", "keyBase64", "value", "valueBase64"]
const DECODED_FIELDS = ["keySchemaId", "keyMessage", "keyJson", "valueSchemaId", "valueMessage", "valueJson"]
const FIELDS = [...HEADER_FIELDS, ...DECODED_FIELDS, "headers", "partition", "timestamp", "offset", "topic"]

/** The fields of each part. Building these names for each line would cost more than parsing it. */
const NAMES = {
  key: { base64: "keyBase64", json: "keyJson", message: "keyMessage", flag: "--key-schema" },
  value: { base64: "valueBase64", json: "valueJson", message: "valueMessage", flag: "--schema" }
} as const

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const withoutMark = new TextDecoder("utf-8", { fatal: true })

const field = (name: string, bytes: Uint8Array | null): Record<string, string | null> => {
  if (bytes === null) return { [name]: null }
  try {
    return { [name]: strict.decode(bytes) }
  } catch {
    return { [`${name}Base64`]: Buffer.from(bytes).toString("base64") }
  }
}

const headersAsJson = (headers: ReadonlyArray<RecordHeader>): object => {
  const list = headers.map(({ key, keyBytes, value }) => ({
    ...(keyBytes === undefined ? { key } : field("key", keyBytes)),
    ...field("value", value)
  })) as ReadonlyArray<{ readonly key?: string; readonly value?: string | null }>
  const byName: Record<string, Array<string | null>> = Object.create(null)
  for (const { key, value } of list) {
    if (key === undefined || value === undefined) return list
    byName[key] ??= []
    byName[key].push(value)
  }
  // Use the object only if it preserves the order of the headers. An object groups repeated names, and lists names that
  // look like integers first.
  const order = Object.entries(byName).flatMap(([key, values]) => values.map(() => key))
  return order.every((key, i) => key === list[i]!.key) ? byName : list
}

export const recordAsJson = (topic: string, partition: number, record: ReadRecord): string =>
  JSON.stringify({
    topic,
    partition,
    offset: record.offset,
    timestamp: record.timestamp,
    ...field("key", record.key),
    ...field("value", record.value),
    headers: headersAsJson(record.headers)
  })

/** Adds the decoded parts to a record's line. Their JSON is copied as text, so that numbers keep all their digits. */
export function withDecodedFields(line: string, decoded: DecodedParts): string {
  const fields = (["key", "value"] as const).map((part) => {
    const { schema, json, message } = decoded[part] ?? {}
    const named = message === undefined ? "" : `,"${part}Message":${JSON.stringify(message)}`
    return json === undefined ? "" : `,"${part}SchemaId":${JSON.stringify(schema)}${named},"${part}Json":${json}`
  })
  return `${line.slice(0, -1)}${fields.join("")}}`
}

/**
 * Parses a JSON line into a record. `offset` and `topic` are accepted and ignored, so that the output of `consume
 * --json` can be produced again. So are the decoded fields, except for the `encoded` parts, which get a new schema.
 */
export function recordOfJson(
  line: Uint8Array,
  invalid: Invalid,
  encoded: ReadonlyArray<RecordPart> = []
): PartitionedRecord {
  let text: string
  let parsed: unknown
  try {
    text = withoutMark.decode(line)
    parsed = JSON.parse(text)
  } catch (error) {
    throw invalid(error instanceof Error ? endSentence(error.message, "") : String(error))
  }
  const fields = fieldsOf(parsed, FIELDS, "it", invalid)
  // Parsing may have rounded numbers, and dropped or reordered members, unless printing gives the same text.
  const members = JSON.stringify(parsed) === text ? undefined : uniqueMembers(text, invalid)
  const sourceOf = (name: string) => members?.get(name) ?? JSON.stringify(fields[name])
  const bytes = (name: RecordPart) => {
    const { base64, json, flag } = NAMES[name]
    if (json in fields) {
      if (encoded.includes(name)) return Buffer.from(sourceOf(json))
      if (!(name in fields || base64 in fields)) throw invalid(`"${json}" without "${name}" needs ${flag}`)
    }
    return bytesOf(fields, name, invalid, () => sourceOf(name))
  }
  const { partition, timestamp } = fields
  if (partition !== undefined && !(Number.isSafeInteger(partition) && (partition as number) >= 0)) {
    throw invalid('"partition" must be a whole number, 0 or more')
  }
  if (timestamp !== undefined && !Number.isSafeInteger(timestamp)) {
    throw invalid('"timestamp" must be a time in milliseconds')
  }
  const record: { -readonly [Name in keyof PartitionedRecord]: PartitionedRecord[Name] } = {
    key: bytes("key"),
    value: bytes("value"),
    headers: headersOf(fields.headers, members?.get("headers"), invalid)
  }
  const { originals } = originalsOf(fields, invalid)
  if (originals !== undefined) record.originals = originals
  if (partition !== undefined) record.partition = partition as number
  if (timestamp !== undefined) record.timestamp = timestamp as number
  return record
}

function originalsOf(fields: Fields, invalid: Invalid): Pick<CopiedRecord, "originals"> {
  let originals: CopiedRecord["originals"]
  for (const part of ["key", "value"] as const) {
    const names = NAMES[part]
    const message = fields[names.message] ?? null
    if (message !== null && typeof message !== "string") throw invalid(`"${names.message}" must be a string`)
    if (message !== null || names.json in fields) originals = { ...originals, [part]: message }
  }
  return originals === undefined ? {} : { originals }
}

function fieldsOf(value: unknown, names: ReadonlyArray<string>, what: string, invalid: Invalid): Fields {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw invalid(`${what} is not an object`)
  const unknown = Object.keys(value).find((name) => !names.includes(name))
  if (unknown !== undefined) throw invalid(`there is no field "${unknown}"`)
  return value as Fields
}

/** Returns the bytes of the key or value. If the field is not a string, `source` returns the text to store. */
function bytesOf(fields: Fields, name: "key" | "value", invalid: Invalid, source: () => string): Uint8Array | null {
  const base64 = fields[NAMES[name].base64] ?? null
  if (base64 !== null) {
    const bytes = typeof base64 === "string" ? decodeBase64(base64) : undefined
    if (bytes === undefined) throw invalid(`"${name}Base64" is not valid base64`)
    const text = fields[name] ?? ""
    if (text !== "" && text !== Buffer.from(bytes).toString()) throw invalid(`"${name}" and "${name}Base64" differ`)
    return bytes
  }
  const value = fields[name] ?? null
  if (value === null) return null
  if (typeof value !== "string") return Buffer.from(source())
  if (!value.isWellFormed()) throw invalid(`"${name}" has an unpaired surrogate, which UTF-8 cannot represent`)
  return Buffer.from(value)
}

/** The last header at each position, with its JSON value. Most lines repeat the headers of the line before. */
const lastHeaders: Array<{ readonly header: RecordHeader; readonly value: unknown }> = []
let lastList: ReadonlyArray<RecordHeader> = []

/** `source` is the text of the headers, if parsing may have dropped a repeated name. */
function headersOf(headers: unknown, source: string | undefined, invalid: Invalid): ReadonlyArray<RecordHeader> {
  if (headers === undefined) return []
  if (typeof headers !== "object" || headers === null) throw invalid('"headers" must be an object or a list')
  const notText = (): never => {
    throw invalid("the name and the value of a header must be strings")
  }
  const headerOf = (fields: Fields): RecordHeader => {
    const keyBytes = bytesOf(fields, "key", invalid, notText) ?? notText()
    const key = fields.keyBase64 === undefined ? (fields.key as string) : Buffer.from(keyBytes).toString()
    return { key, keyBytes, value: bytesOf(fields, "value", invalid, notText) }
  }
  if (Array.isArray(headers)) return headers.map((one) => headerOf(fieldsOf(one, HEADER_FIELDS, "a header", invalid)))
  const entries: ReadonlyArray<readonly [string, unknown]> =
    source === undefined ? Object.entries(headers) : membersOf(source).map(([key, json]) => [key, JSON.parse(json)])
  const list: Array<RecordHeader> = []
  for (const [key, values] of entries)
    for (const value of Array.isArray(values) ? values : [values]) {
      const last = lastHeaders[list.length]
      const header = last?.header.key === key && last.value === value ? last.header : headerOf({ key, value })
      if (header !== last?.header) lastHeaders[list.length] = { header, value }
      list.push(header)
    }
  if (list.length !== lastList.length || list.some((header, at) => header !== lastList[at])) lastList = list
  return lastList
}

/** A string, a punctuation mark, or a number or literal. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]|[^\s"{}[\]:,]+/g

function uniqueMembers(text: string, invalid: Invalid): ReadonlyMap<string, string> {
  const members = new Map<string, string>()
  for (const [name, source] of membersOf(text)) {
    if ((members.get(name) ?? source) !== source) throw invalid(`it has two values for "${name}"`)
    members.set(name, source)
  }
  return members
}

/** Returns the members of the valid JSON object `text` in order, each with its source text without whitespace. */
function membersOf(text: string): ReadonlyArray<readonly [name: string, source: string]> {
  let depth = 0
  let member: Array<string> = []
  const found: Array<readonly [string, string]> = []
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === "}" || token === "]") depth--
    if (depth === 0 || (depth === 1 && token === ",")) {
      if (member.length > 0) found.push([JSON.parse(member[0]!), member.slice(2).join("")])
      member = []
    } else member.push(token.includes("\\") ? JSON.stringify(JSON.parse(token)) : token)
    if (token === "{" || token === "[") depth++
  }
  return found
}
