/**
 * The admin calls that write records. They are meant for small volumes; use a Kafka client for more.
 *
 * JSON has no bytes, so a client sends a `Uint8Array` as base64 and marks the field. Nodes of every release accept that.
 */

import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import * as SchemaGetter from "effect/SchemaGetter"
import { ResourceError } from "./AdminErrors.ts"
import { acceptsWhole } from "./Inputs.ts"
import { Finding } from "./Reasons.ts"
import { RecordView } from "./RecordRpcs.ts"
import { VersionNumber } from "./SchemaRpcs.ts"
import { truncationProblem, wholeValueOf } from "./TruncatedValues.ts"

const recordWith = <Data extends Schema.Top>(data: Data) =>
  Schema.Struct({
    /** Text is written as UTF-8. */
    key: Schema.optional(Schema.NullOr(data)),
    /** Null is a tombstone, which deletes the key from a compacted topic. Without `partition`, it goes to all partitions there. */
    value: Schema.NullOr(data),
    /** The fields whose text is base64-encoded bytes. */
    base64: Schema.optional(Schema.Array(Schema.Literals(["key", "value"]))),
    /** An object, or a list, in which a name may repeat. */
    headers: Schema.optional(
      Schema.Union([
        Schema.Array(
          Schema.Struct({
            name: Schema.String,
            /** The name's bytes in base64. This field overrides `name`. */
            nameBase64: Schema.optional(Schema.String),
            value: Schema.NullOr(data),
            /** The value's bytes in base64. This field overrides `value`. */
            valueBase64: Schema.optional(Schema.String)
          })
        ),
        Schema.Record(Schema.String, Schema.NullOr(data))
      ])
    ),
    /** Default: chosen by hashing the key, as in Kafka's Java client. */
    partition: Schema.optional(Schema.Int),
    /** The record's timestamp, in milliseconds since the Unix epoch. Default: the current time on the node. */
    createTimeMs: Schema.optional(Schema.Int.check(Schema.isGreaterThanOrEqualTo(0))),
    /** This field and the next two come with a row from `records`. They reveal and complete a truncated value. */
    valueBytes: Schema.optional(Schema.Unknown),
    truncatedAt: Schema.optional(Schema.Unknown),
    bytes: Schema.optional(Schema.Unknown)
  }).annotate(acceptsWhole(RecordView, "valueBytes"))

const JsonRecord = recordWith(Schema.String)
const TypedRecord = recordWith(Schema.Union([Schema.String, Schema.Uint8Array]))

export type RecordToProduce = typeof TypedRecord.Type
type Header = Extract<RecordToProduce["headers"], ReadonlyArray<unknown>>[number]

/** Returns a record's headers as a list. */
export const headersOf = ({ headers = [] }: RecordToProduce): ReadonlyArray<Header> =>
  isList(headers) ? headers : Object.entries(headers).map(([name, value]) => ({ name, value }))

const isList = (headers: RecordToProduce["headers"]): headers is ReadonlyArray<Header> => Array.isArray(headers)

const toBase64 = Schema.encodeSync(Schema.Uint8ArrayFromBase64)
const isBytes = Schema.is(Schema.Uint8Array)
const textOf = (data: string | Uint8Array | null): string | null => (isBytes(data) ? toBase64(data) : data)

/** Completes a truncated value, and drops the fields that only describe it. If it cannot, the check rejects the row. */
const completed = (row: RecordToProduce): RecordToProduce => {
  const { valueBytes: _size, truncatedAt: _cut, bytes: _bytes, ...record } = row
  const value = wholeValueOf(row)
  return value === undefined ? row : { ...record, value }
}

const toJson = (record: RecordToProduce): typeof JsonRecord.Type => ({
  ...record,
  key: textOf(record.key ?? null),
  value: textOf(record.value),
  base64: (["key", "value"] as const).filter((name) => isBytes(record[name]) || record.base64?.includes(name)),
  headers: headersOf(record).map(({ value, ...header }) =>
    isBytes(value)
      ? { ...header, value: null, valueBase64: header.valueBase64 ?? toBase64(value) }
      : { ...header, value }
  )
})

/**
 * A record to write. A record that `records` returned is also valid. It keeps its partition, and gets a new timestamp
 * unless you set `createTimeMs`. If it has `truncatedAt`, it is rejected, unless it was read with `bytes: true` and its
 * value is unchanged.
 */
export const RecordToProduce = JsonRecord.pipe(
  Schema.decodeTo(Schema.toType(TypedRecord).check(Schema.makeFilter(truncationProblem)), {
    decode: SchemaGetter.transform((record): RecordToProduce => completed(record)),
    encode: SchemaGetter.transform((record) => toJson(completed(record)))
  })
)

const Places = Schema.Array(
  Schema.Struct({
    partition: Schema.Int,
    offset: Schema.Number,
    /** What you should know about the write, such as a check that could not be made. Only the first row can have it. */
    findings: Schema.optional(Schema.Array(Finding))
  })
)

const WRITE = {
  topic: Schema.String,
  records: Schema.Array(RecordToProduce),
  /** Whether to write records that are already older than the topic's retention. By default, the call rejects them. */
  allowExpired: Schema.optional(Schema.Boolean),
  /** Whether to write keys and values without a schema although the topic has a subject for them. By default, the call rejects them. */
  allowUnencoded: Schema.optional(Schema.Boolean)
}

/**
 * Writes records to a topic, and returns the partition and offset of each record once all are committed. For a tombstone
 * that goes to all partitions, it returns the place in the partition of the key's hash.
 */
export const Produce = Rpc.make("Produce", {
  payload: WRITE,
  success: Places,
  error: ResourceError
})

export const SchemaChoice = Schema.Struct({
  subject: Schema.String,
  /** Default: the latest. */
  version: Schema.optional(VersionNumber),
  /** The name of a Protobuf message. Default: the first one in the schema. */
  message: Schema.optional(Schema.String)
})

/**
 * Like `Produce`, but encodes keys, values or both with a registered schema. They must be JSON text or null. If one does
 * not match its schema, nothing is written.
 */
export const ProduceWithSchema = Rpc.make("ProduceWithSchema", {
  payload: {
    ...WRITE,
    keySchema: Schema.optional(SchemaChoice),
    valueSchema: Schema.optional(SchemaChoice)
  },
  success: Places,
  error: ResourceError
})

/**
 * Appends a copy of a committed record to its own partition, with the same bytes in its key, value and headers, and a new
 * timestamp. It rejects the internal topics of Kafka, the registry, the mirror and the job queue.
 */
export const ResendRecord = Rpc.make("ResendRecord", {
  payload: {
    topic: Schema.String,
    /** Makes the call fail if the topic has another id. */
    topicId: Schema.optional(Schema.String),
    partition: Schema.Int,
    offset: Schema.Int,
    /**
     * Appends a tombstone for the record's key instead. It deletes the key only if the topic is compacted, and then
     * goes to all partitions. It has no headers, except the one that names the key's schema.
     */
    tombstone: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({
    partition: Schema.Int,
    offset: Schema.Number,
    /** What you should know about the write. Absent if there is nothing. */
    findings: Schema.optional(Schema.Array(Finding))
  }),
  error: ResourceError
})
