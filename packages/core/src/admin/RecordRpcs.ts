/** Admin calls that read, tail and delete records. They are meant for small volumes; use a Kafka client for more. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ResourceError } from "./AdminErrors.ts"
import { orRowOf } from "./Inputs.ts"

export const RecordHeaderView = Schema.Struct({
  name: Schema.String,
  value: Schema.NullOr(Schema.String),
  /** The value's exact bytes, if they are not valid UTF-8. */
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
  valueBytes: Schema.Int,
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
    /** A case-insensitive text that the key, the value or a header must contain. */
    search: Schema.optional(Schema.String),
    /** The maximum number of records. */
    limit: Schema.optional(Schema.Int),
    /** The size at which values are truncated. Default: 65,536. */
    valueBytesMax: Schema.optional(Schema.Int),
    /** Whether each record also has its exact bytes, in the field `bytes`. Older releases ignore this field. */
    bytes: Schema.optional(Schema.Boolean)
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
  payload: orRowOf(
    Schema.Struct({ topic: Schema.String, partition: Schema.Int, offset: Schema.optional(Schema.Int) }),
    RecordView
  ),
  success: Schema.Struct({ startOffset: Schema.Number }),
  error: ResourceError
})
