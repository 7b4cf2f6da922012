/**
 * How a record names its schema, in the wire format of Confluent's serializers.
 *
 * ```
 * prefix = 0, id int32 | 1, GUID (16 bytes)
 * ```
 * The prefix starts the key or the value, or else is in the header `__key_schema_id` or `__value_schema_id`. For
 * Protobuf, the message indexes follow the prefix in either place.
 */

export type RecordPart = "key" | "value"

/** A schema's id, or its GUID in the form of a UUID. */
export type SchemaHandle = number | string

export interface Framed {
  readonly schema: SchemaHandle
  /** The input of `RecordCodec.decode`. */
  readonly payload: Uint8Array
}

type Headers = ReadonlyArray<{ readonly key: string; readonly value: Uint8Array | null }>

const ID_PREFIX_BYTES = 5
const GUID_PREFIX_BYTES = 17

/** Prints 16 bytes as a UUID. */
const guidText = (bytes: Uint8Array): string => bytes.toHex().replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")

/** Returns the schema that the prefix at `start` names, or undefined if there is no prefix. */
export const schemaAt = (bytes: Uint8Array, start: number, length: number): SchemaHandle | undefined => {
  if (length >= ID_PREFIX_BYTES && bytes[start] === 0) {
    return (bytes[start + 1]! << 24) | (bytes[start + 2]! << 16) | (bytes[start + 3]! << 8) | bytes[start + 4]!
  }
  if (length < GUID_PREFIX_BYTES || bytes[start] !== 1) return undefined
  return guidText(bytes.subarray(start + 1, start + GUID_PREFIX_BYTES))
}

export const schemaHeaderOf = (part: RecordPart): string => `__${part}_schema_id`

/** Returns the prefix that a header holds for this part of the record. */
export const headerPrefix = (headers: Headers, part: RecordPart): Uint8Array | undefined =>
  headers.findLast(({ key }) => key === schemaHeaderOf(part))?.value ?? undefined

/** Splits a key or a value into its schema and its payload. Returns undefined if it names no schema. */
export const unframe = (bytes: Uint8Array, headers: Headers, part: RecordPart): Framed | undefined => {
  const header = headerPrefix(headers, part)
  const prefixed = header ?? bytes
  const schema = schemaAt(prefixed, 0, prefixed.length)
  if (schema === undefined) return undefined
  const rest = prefixed.subarray(typeof schema === "number" ? ID_PREFIX_BYTES : GUID_PREFIX_BYTES)
  return { schema, payload: header === undefined ? rest : concat(rest, bytes) }
}

export const frame = (id: number, payload: Uint8Array): Uint8Array =>
  concat(Uint8Array.of(0, id >> 24, id >> 16, id >> 8, id), payload)

const concat = (head: Uint8Array, tail: Uint8Array): Uint8Array => {
  const bytes = new Uint8Array(head.length + tail.length)
  bytes.set(head)
  bytes.set(tail, head.length)
  return bytes
}
