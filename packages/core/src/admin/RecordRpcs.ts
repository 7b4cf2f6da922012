/** Records: what is in a topic, what comes, and a few of one's own. For amounts there are Kafka's clients. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const RecordHeaderView = Schema.Struct({
  name: Schema.String,
  value: Schema.NullOr(Schema.String),
  /** The exact bytes, if they are not valid UTF-8. When a record is written, it takes precedence over `value`. */
  valueBase64: Schema.optional(Schema.String)
})

export const RecordView = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  offset: Schema.Number,
  /** Milliseconds since 1970, as the producer or the log says. */
  timestampMs: Schema.Number,
  key: Schema.NullOr(Schema.String),
  value: Schema.NullOr(Schema.String),
  /** Which of the two are no text, and stand here in base64. */
  base64: Schema.optional(Schema.Array(Schema.Literals(["key", "value"]))),
  headers: Schema.Array(RecordHeaderView),
  /** Of the whole value, of which `value` may be the beginning only. */
  valueBytes: Schema.Int
})
export type RecordView = typeof RecordView.Type

/** Where to begin, in each partition: a time in milliseconds since 1970, an offset, or so many records before the end. */
export const ReadFrom = Schema.Union([
  Schema.Literals(["earliest", "latest"]),
  Schema.Struct({ offset: Schema.Int }),
  Schema.Struct({ last: Schema.Int }),
  Schema.Struct({ timeMs: Schema.Number })
])

/** The records of a topic, to its present end or, with `follow`, as they come. */
export const Records = Rpc.make("Records", {
  payload: {
    topic: Schema.String,
    /** Absent: all. */
    partitions: Schema.optional(Schema.Array(Schema.Int)),
    /** Default: `earliest`, and `latest` with `follow`. */
    from: Schema.optional(ReadFrom),
    follow: Schema.optional(Schema.Boolean),
    /** Only those with this text in key, value or a header, whatever its case. */
    search: Schema.optional(Schema.String),
    /** Ends after so many. */
    limit: Schema.optional(Schema.Int),
    /** Longer values are cut. Default 65,536. */
    valueBytesMax: Schema.optional(Schema.Int)
  },
  success: RecordView,
  error: AdminError,
  stream: true
})

/** Everything of a partition below `offset` goes; without one, all that there is. Answers the first offset that is left. */
export const DeleteRecords = Rpc.make("DeleteRecords", {
  payload: { topic: Schema.String, partition: Schema.Int, offset: Schema.optional(Schema.Int) },
  success: Schema.Struct({ startOffset: Schema.Number }),
  error: AdminError
})

export const RecordToWrite = Schema.Struct({
  key: Schema.optional(Schema.NullOr(Schema.String)),
  /** Null deletes the key in a compacted topic. */
  value: Schema.NullOr(Schema.String),
  /** Which of the two are given in base64. */
  base64: Schema.optional(Schema.Array(Schema.Literals(["key", "value"]))),
  headers: Schema.optional(Schema.Array(RecordHeaderView)),
  /** Absent: that of the key, as Kafka's clients choose it. */
  partition: Schema.optional(Schema.Int)
})

/** Writes records in their order, and answers when all are committed: where each of them is. */
export const Produce = Rpc.make("Produce", {
  payload: { topic: Schema.String, records: Schema.Array(RecordToWrite) },
  success: Schema.Array(Schema.Struct({ partition: Schema.Int, offset: Schema.Number })),
  error: AdminError
})
