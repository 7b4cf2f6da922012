/** Admin calls that read, tail and write records. They are meant for small volumes; use a Kafka client for more. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const RecordHeaderView = Schema.Struct({
  name: Schema.String,
  value: Schema.NullOr(Schema.String),
  /** The value's exact bytes, if they are not valid UTF-8. When you produce, this field overrides `value`. */
  valueBase64: Schema.optional(Schema.String)
})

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
  valueBytes: Schema.Int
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

/** Streams the records of a topic up to its current end or, with `follow`, indefinitely. */
export const Records = Rpc.make("Records", {
  payload: {
    topic: Schema.String,
    /** Default: all partitions. */
    partitions: Schema.optional(Schema.Array(Schema.Int)),
    /** Default: `earliest`, or `latest` with `follow`. */
    from: Schema.optional(ReadFrom),
    follow: Schema.optional(Schema.Boolean),
    /** A case-insensitive text that the key, the value or a header must contain. */
    search: Schema.optional(Schema.String),
    /** The maximum number of records. */
    limit: Schema.optional(Schema.Int),
    /** The size at which values are truncated. Default: 65,536. */
    valueBytesMax: Schema.optional(Schema.Int)
  },
  success: RecordView,
  error: AdminError,
  stream: true
})

/** Deletes the records of a partition below `offset` (default: all records). Returns the new log start offset. */
export const DeleteRecords = Rpc.make("DeleteRecords", {
  payload: { topic: Schema.String, partition: Schema.Int, offset: Schema.optional(Schema.Int) },
  success: Schema.Struct({ startOffset: Schema.Number }),
  error: AdminError
})

export const RecordToWrite = Schema.Struct({
  key: Schema.optional(Schema.NullOr(Schema.String)),
  /** Null is a tombstone, which deletes the key in a compacted topic. */
  value: Schema.NullOr(Schema.String),
  /** The fields that are base64-encoded. */
  base64: Schema.optional(Schema.Array(Schema.Literals(["key", "value"]))),
  headers: Schema.optional(Schema.Array(RecordHeaderView)),
  /** Default: chosen by hashing the key, as in Kafka's Java client. */
  partition: Schema.optional(Schema.Int)
})

/** Writes records in order. Returns the partition and offset of each record once all are committed. */
export const Produce = Rpc.make("Produce", {
  payload: { topic: Schema.String, records: Schema.Array(RecordToWrite) },
  success: Schema.Array(Schema.Struct({ partition: Schema.Int, offset: Schema.Number })),
  error: AdminError
})
