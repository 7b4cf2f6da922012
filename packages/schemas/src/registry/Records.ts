/**
 * The records of the topic `_schemas`, in the format of Confluent's registry. Keys and values are JSON. The fields of a
 * key have a fixed order, because compaction compares bytes.
 *
 * A permanent deletion would let compaction remove the highest id. It therefore also writes that id to a NOOP record,
 * which other registries skip.
 */
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import { SCHEMA_TYPES, type SchemaType } from "../model/SchemaFormat.ts"
import { contextOf, qualify, scopeNamed } from "./Subject.ts"

export type JsonObject = Readonly<Record<string, unknown>>

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** Everything that distinguishes one schema from another. Clients interpret `metadata` and `ruleSet`. */
export interface Content {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: ReadonlyArray<Reference>
  readonly metadata: JsonObject | undefined
  readonly ruleSet: JsonObject | undefined
}

export interface Version extends Content {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** Another registry may have stored its own GUID. */
  readonly guid: string | undefined
  readonly deleted: boolean
  /** The timestamp of its record, which the reader of the topic sets before the replay. */
  timestamp?: number | undefined
}

/** A subject, a context such as `:.staging:`, or null for the whole registry. */
export type Scope = string | null

/** In each record, an undefined `value` is a tombstone. */
type Change =
  | {
      readonly type: "SCHEMA"
      readonly subject: string
      readonly version: number
      readonly value?: Version
      readonly hasConfluentGuid?: boolean
    }
  | { readonly type: "CONFIG" | "MODE"; readonly subject: Scope; readonly value?: JsonObject }
  /** Soft-deletes the versions up to `value`. */
  | { readonly type: "DELETE_SUBJECT"; readonly subject: string; readonly value?: number }
  | { readonly type: "HIGHEST_ID"; readonly context: string; readonly value: number }
  /** Only other registries write these. CLEAR_SUBJECT removes the soft-deleted versions of its scope. */
  | { readonly type: "CLEAR_SUBJECT" | "NOOP"; readonly subject: Scope; readonly value?: JsonObject }

/** Only Redpanda's records have `race`. See `Races.ts`. */
export type RegistryRecord = Change & { readonly race?: { readonly key: string; readonly seq: number } }

const HIGHEST_ID = "__highest_id"
const KEY_TYPES: ReadonlyArray<unknown> = ["SCHEMA", "CONFIG", "MODE", "DELETE_SUBJECT", "CLEAR_SUBJECT"]

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value)

export const isInt32 = (value: unknown): value is number => typeof value === "number" && (value | 0) === value

export const isReference = (value: unknown): value is Reference =>
  isObject(value) && typeof value.name === "string" && typeof value.subject === "string" && isInt32(value.version)

/** Returns the fields of a schema as the topic and the REST API have them. Older clients reject unknown empty fields. */
export const contentFields = ({ schemaType, references, metadata, ruleSet, schema }: Content): JsonObject => ({
  schemaType: schemaType === "AVRO" ? undefined : schemaType,
  references: references.length === 0 ? undefined : references,
  metadata,
  ruleSet,
  schema
})

export const keyOf = (record: RegistryRecord): string => {
  if (record.type === "HIGHEST_ID") {
    return JSON.stringify({ keytype: "NOOP", subject: qualify(HIGHEST_ID, record.context), magic: 0 })
  }
  const rest = record.type === "SCHEMA" ? `"version":${record.version},"magic":1` : '"magic":0'
  return `{"keytype":"${record.type}","subject":${JSON.stringify(record.subject)},${rest}}`
}

const fieldsOf = (record: RegistryRecord): JsonObject | undefined => {
  if (record.type === "HIGHEST_ID") return { id: record.value }
  if (record.value === undefined) return undefined
  const subject = record.subject ?? undefined
  if (record.type !== "SCHEMA") {
    return { subject, ...(typeof record.value === "number" ? { version: record.value } : record.value) }
  }
  const { version, id, guid, deleted } = record.value
  return { subject, version, id, guid, ...contentFields(record.value), deleted }
}

export interface EncodedRecord {
  readonly key: string
  readonly value: string | null
}

/** `aliases` has the other spellings of each key. A tombstone is repeated for them, or compaction would keep them. */
export const encodeRecords = (
  records: ReadonlyArray<RegistryRecord>,
  aliases: ReadonlyMap<string, ReadonlySet<string>>
): ReadonlyArray<EncodedRecord> =>
  records.flatMap((record): ReadonlyArray<EncodedRecord> => {
    const [key, fields] = [keyOf(record), fieldsOf(record)]
    if (fields !== undefined) return [{ key, value: JSON.stringify(fields) }]
    return [...(aliases.get(key) ?? []), key].map((one) => ({ key: one, value: null }))
  })

/** Returns undefined for a record that has no meaning here. Throws if the record is malformed. */
export const decodeRecord = (keyText: string, valueText: string | null): RegistryRecord | undefined => {
  const key = objectIn(keyText)
  // Redpanda and Karapace also take an empty value as a tombstone.
  const value = valueText === "" || valueText === "null" ? null : valueText
  const change = changeOf(key, value)
  if (typeof key.seq !== "number") return change
  const race = { key: keyText, seq: key.seq }
  return { ...(change ?? { type: "NOOP", subject: null, ...(value !== null && { value: {} }) }), race }
}

const changeOf = (
  { keytype: type, subject = null, version, seq }: JsonObject,
  valueText: string | null
): Change | undefined => {
  if (subject !== null && typeof subject !== "string") throw new Error("the subject is not a string")
  const isHighestId = type === "NOOP" && subject?.endsWith(HIGHEST_ID) === true
  if (!isHighestId && !KEY_TYPES.includes(type)) return undefined
  const fields = valueText === null ? undefined : objectIn(valueText)
  if (type === "CLEAR_SUBJECT") return fields && { type, subject: subject && qualify(subject), value: {} }
  if (type === "CONFIG" || type === "MODE") {
    const settings = Object.entries(fields ?? {}).filter(([name, value]) => name !== "subject" && value !== null)
    return {
      type,
      subject: scopeNamed(qualify(subject ?? "")),
      ...(fields && { value: Object.fromEntries(settings) })
    }
  }
  if (subject === null) throw new Error("the key has no subject")
  if (type === "SCHEMA") {
    const key = { subject: qualify(subject), version: int32(version, "version") }
    if (fields === undefined) return { type, ...key }
    return {
      type,
      subject: key.subject,
      version: key.version,
      value: versionOf(key, fields),
      hasConfluentGuid: isConfluentContract(fields)
    }
  }
  if (isHighestId) return fields && { type: "HIGHEST_ID", context: contextOf(subject), value: int32(fields.id, "id") }
  // Redpanda deletes all versions.
  const last = (seq === undefined ? fields?.version : undefined) ?? 2 ** 31 - 1
  return {
    type: "DELETE_SUBJECT",
    subject: qualify(subject),
    ...(fields && { value: int32(last, "version") })
  }
}

/**
 * Returns whether a value has metadata or rules in a spelling that only Confluent's registry writes. This registry omits
 * the type AVRO and empty metadata, and sorts the fields.
 */
const isConfluentContract = ({ schemaType, metadata, ruleSet }: JsonObject): boolean =>
  [metadata, ...Object.values(ruleSet ?? {}).flat()].filter(isObject).some((fields) => {
    const [first, second = first] = Object.keys(fields)
    if (schemaType === "AVRO" || (first === undefined && fields === metadata)) return true
    return (first === "tags" || first === "name") && second! < first
  })

export const objectIn = (text: string): JsonObject => {
  const excess = jsonShapeProblem(text)
  if (excess !== undefined) throw new Error(`the key or the value ${excess}`)
  const value: unknown = JSON.parse(text)
  if (!isObject(value)) throw new Error("the key or the value is not a JSON object")
  return value
}

const int32 = (value: unknown, name: string): number => {
  if (!isInt32(value)) throw new Error(`the ${name} is not an integer`)
  return value
}

export const guidOfHex = (hex: string): string =>
  [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join("-")

/** If Confluent's registry encrypts a schema's metadata, it stores the hash of the plain content in base64. */
const guidOfMd5 = (md5: unknown): string | undefined =>
  typeof md5 === "string" && /^[A-Za-z\d+/]{22}==$/.test(md5)
    ? guidOfHex(Uint8Array.fromBase64(md5).toHex())
    : undefined

const NO_REFERENCES: ReadonlyArray<Reference> = []

export const versionOf = (key: Pick<Version, "subject" | "version">, fields: JsonObject): Version => {
  const { schema, guid, metadata, ruleSet } = fields
  const schemaType = SCHEMA_TYPES.find((type) => type === (fields.schemaType ?? "AVRO"))
  const references = fields.references ?? NO_REFERENCES
  if (typeof schema !== "string" || schemaType === undefined) throw new Error("the schema or its type is invalid")
  if (!Array.isArray(references) || !references.every(isReference)) throw new Error("the references are invalid")
  // Printing throws if they are nested too deeply. That must happen here, and not when the version is hashed.
  if (metadata ?? ruleSet) JSON.stringify([metadata, ruleSet])
  return {
    subject: key.subject,
    version: key.version,
    id: int32(fields.id, "id"),
    guid: typeof guid === "string" ? guid : guidOfMd5(fields.md5),
    schemaType,
    schema,
    references,
    metadata: isObject(metadata) ? metadata : undefined,
    ruleSet: isObject(ruleSet) ? ruleSet : undefined,
    deleted: fields.deleted === true
  }
}
