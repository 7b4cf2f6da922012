/** Admin calls that read, tail and delete records. They are meant for small volumes; use a Kafka client for more. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ResourceError } from "./AdminErrors.ts"
import { Finding } from "./Reasons.ts"
import { SchemaTypeName } from "./SchemaRpcs.ts"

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
  /** If the request set `readable`: `json` with Avro's dates and times as ISO 8601 text. Absent if it has none. */
  readable: Schema.optional(Schema.String),
  /** True if `json` or `readable` was truncated, and is therefore not valid JSON. */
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
  /** The size of `value` in bytes, if it is truncated. */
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

/**
 * Streams the committed records of a topic up to its current end or, with `follow`, indefinitely. An open transaction
 * hides the later records of its partition. The admin clients then pass the findings to the request's `onFindings`, or
 * emit a process warning. Over plain HTTP, the findings are in the response header `x-chronik-findings`.
 */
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
    /** The size at which values and their decoded JSON are truncated. By default, they are whole. */
    valueBytesMax: Schema.optional(Schema.Int),
    /** Whether each record also has its exact bytes, in the field `bytes`. */
    bytes: Schema.optional(Schema.Boolean),
    /** Whether to decode keys and values that name a schema. Default: true. */
    decode: Schema.optional(Schema.Boolean),
    /** Whether Avro data with dates or times also gets the field `readable`, which a search then covers too. */
    readable: Schema.optional(Schema.Boolean)
  },
  success: RecordView,
  error: ResourceError,
  stream: true
})

/** The offsets of one partition from `startOffset` up to, but not including, `endOffset`. */
export const RecordRange = Schema.Struct({ partition: Schema.Int, startOffset: Schema.Int, endOffset: Schema.Int })

/** Returns the committed offsets of each partition of a topic, as input for `scanRecords`. */
export const RecordRanges = Rpc.make("RecordRanges", {
  payload: {
    topic: Schema.String,
    /** Starts each range at the first record with this timestamp or a later one. */
    timeMs: Schema.optional(Schema.Number)
  },
  success: Schema.Struct({
    topicId: Schema.String,
    ranges: Schema.Array(RecordRange),
    /** The partitions whose offsets are unknown. */
    missing: Schema.Array(Schema.Struct({ partition: Schema.Int, problem: Schema.String })),
    /** Has an `open-transaction` for each range that ends at one, and so hides later records. Absent if there is none. */
    findings: Schema.optional(Schema.Array(Finding))
  }),
  error: ResourceError
})

export const ScannedRange = Schema.Struct({
  partition: Schema.Int,
  /** In the order of the scan. */
  records: Schema.Array(RecordView),
  /** Where to continue: the range's next `startOffset` or, with `backward`, its next `endOffset`. */
  position: Schema.Int,
  /** The approximate time at `position`, or null if the scan has passed no record. */
  timestampMs: Schema.NullOr(Schema.Number)
})
export type ScannedRange = typeof ScannedRange.Type

/**
 * Reads one step of a page or a search, for about 250 ms, 1,000 records or 4 MiB. The result omits the ranges that the
 * step has not reached. It passes over deleted records, so use `records` to copy a topic.
 */
export const ScanRecords = Rpc.make("ScanRecords", {
  payload: {
    topic: Schema.String,
    /** Makes the call fail if the topic has another id. */
    topicId: Schema.optional(Schema.String),
    ranges: Schema.Array(RecordRange),
    /** Whether to read each range from its end. */
    backward: Schema.optional(Schema.Boolean),
    /** A case-insensitive text that the key, the value, their decoded JSON or a header must contain. */
    search: Schema.optional(Schema.String),
    /** The maximum number of records per range. */
    limit: Schema.optional(Schema.Int),
    /** The size at which values and their decoded JSON are truncated. By default, they are whole. */
    valueBytesMax: Schema.optional(Schema.Int),
    /** Whether Avro data with dates or times also gets the field `readable`, which a search then covers too. */
    readable: Schema.optional(Schema.Boolean)
  },
  success: Schema.Array(ScannedRange),
  error: ResourceError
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
