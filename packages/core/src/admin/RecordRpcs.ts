/** Admin calls that read, tail and delete records. They are meant for small volumes; use a Kafka client for more. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ResourceError } from "./AdminErrors.ts"
import { SchemaTypeName } from "./SchemaRpcs.ts"

/** The default of `valueBytesMax`. */
export const VALUE_BYTES_MAX = 65_536

export const RecordHeaderView = Schema.Struct({
  name: Schema.String,
  /** The name's exact bytes, if `name` does not have them. */
  nameBase64: Schema.optional(Schema.String),
  value: Schema.NullOr(Schema.String),
  /** The value's exact bytes, if they are not valid UTF-8. */
  valueBase64: Schema.optional(Schema.String)
})

/** A key or value that names a schema. It has either `json` or `error`. */
export const DecodedView = Schema.Struct({
  /** The record names its schema either by id or by GUID. */
  schemaId: Schema.optional(Schema.Int),
  schemaGuid: Schema.optional(Schema.String),
  /** Absent if the schema could not be loaded. */
  type: Schema.optional(SchemaTypeName),
  /** The data as one line of JSON. It is text, so that 64-bit integers keep all their digits. */
  json: Schema.optional(Schema.String),
  /** True if `json` was truncated, and is therefore not valid JSON. */
  truncated: Schema.optional(Schema.Boolean),
  /** Why the data could not be decoded. Binary data may also just happen to start like a schema id. */
  error: Schema.optional(Schema.String)
})
export type DecodedView = typeof DecodedView.Type

export const RecordView = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  offset: Schema.Number,
  /** Milliseconds since the Unix epoch, set by the producer or on append. */
  timestampMs: Schema.Number,
  key: Schema.NullOr(Schema.String),
  value: Schema.NullOr(Schema.String),
  /** The fields that are not valid UTF-8 and are therefore base64-encoded. */
  base64: Schema.optional(Schema.Array(Schema.Literals(["key", "value"]))),
  headers: Schema.Array(RecordHeaderView),
  /** The size of the whole value. `value` may be truncated. */
  valueBytes: Schema.Int,
  /** The size of `value` in bytes, if it is truncated. Older releases omit this field. */
  truncatedAt: Schema.optional(Schema.Int),
  /** The decoded key, if the key names a schema and the node has a registry. */
  decodedKey: Schema.optional(DecodedView),
  /** The decoded value, if the value names a schema and the node has a registry. */
  decodedValue: Schema.optional(DecodedView),
  /** The exact and complete bytes, if the request set `bytes`. In JSON they are base64-encoded. */
  bytes: Schema.optional(
    Schema.Struct({
      key: Schema.NullOr(Schema.Uint8Array),
      value: Schema.NullOr(Schema.Uint8Array),
      headers: Schema.Array(Schema.Struct({ name: Schema.String, value: Schema.NullOr(Schema.Uint8Array) }))
    })
  )
})
export type RecordView = typeof RecordView.Type

/**
 * The start position in each partition: an offset, a number of records before the end, or a time in milliseconds since
 * the Unix epoch.
 */
export const ReadFrom = Schema.Union([
  Schema.Literals(["earliest", "latest"]),
  Schema.Struct({ offset: Schema.Int }),
  Schema.Struct({ last: Schema.Int }),
  Schema.Struct({ timeMs: Schema.Number })
])

/** Streams the committed records of a topic up to its current end or, with `follow`, indefinitely. */
export const Records = Rpc.make("Records", {
  payload: {
    topic: Schema.String,
    /** Default: all partitions. */
    partitions: Schema.optional(Schema.Array(Schema.Int)),
    /** Default: `earliest`, or `latest` with `follow`. */
    from: Schema.optional(ReadFrom),
    /** Whether to wait for new records instead of stopping at the end of the topic. */
    follow: Schema.optional(Schema.Boolean),
    /** A case-insensitive text that the key, the value, their decoded JSON or a header must contain. */
    search: Schema.optional(Schema.String),
    /** The maximum number of records. */
    limit: Schema.optional(Schema.Int),
    /** The size at which values and their decoded JSON are truncated. Default: 65,536. */
    valueBytesMax: Schema.optional(Schema.Int),
    /** Whether each record also has its exact bytes, in the field `bytes`. Older releases ignore this field. */
    bytes: Schema.optional(Schema.Boolean),
    /** Whether to decode keys and values that name a schema. Default: true. */
    decode: Schema.optional(Schema.Boolean)
  },
  success: RecordView,
  error: ResourceError,
  stream: true
})

/**
 * Deletes the records of a partition below `offset`, and returns the new log start offset. Without `offset`, it deletes
 * all records.
 */
export const DeleteRecords = Rpc.make("DeleteRecords", {
  payload: Schema.Struct({ topic: Schema.String, partition: Schema.Int, offset: Schema.optional(Schema.Int) }),
  success: Schema.Struct({ startOffset: Schema.Number }),
  error: ResourceError
})
