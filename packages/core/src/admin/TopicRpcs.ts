/** Admin calls that list, describe and change topics. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const TopicSummary = Schema.Struct({
  topic: Schema.String,
  id: Schema.String,
  /** Whether this is one of Kafka's internal topics. */
  internal: Schema.Boolean,
  partitions: Schema.Int,
  replicationFactor: Schema.Int,
  /** The number of partitions with an out-of-sync replica. */
  underReplicated: Schema.Int,
  /** The number of partitions without a leader. */
  offline: Schema.Int,
  /** The size of the topic's replicas on the node that responded. */
  bytesHere: Schema.Number
})

export const Topics = Rpc.make("Topics", {
  payload: {
    /** A substring of the name. */
    search: Schema.optional(Schema.String),
    /** Default: 100. */
    limit: Schema.optional(Schema.Int)
  },
  success: Schema.Struct({ topics: Schema.Array(TopicSummary), leftOut: Schema.Int }),
  error: AdminError
})

export const TopicPartitionStatus = Schema.Struct({
  partition: Schema.Int,
  /** The leader's node id, or -1 if there is no leader. */
  leader: Schema.Int,
  leaderEpoch: Schema.Int,
  replicas: Schema.Array(Schema.Int),
  inSync: Schema.Array(Schema.Int),
  /** The log start offset, or null while the partition has no leader. */
  startOffset: Schema.NullOr(Schema.Number),
  /** The high watermark: consumers can read up to this offset. */
  endOffset: Schema.NullOr(Schema.Number)
})

export const Topic = Rpc.make("Topic", {
  payload: { topic: Schema.String },
  success: Schema.Struct({
    topic: Schema.String,
    id: Schema.String,
    internal: Schema.Boolean,
    partitions: Schema.Array(TopicPartitionStatus),
    /** The configs that are set on this topic. `Configs` also returns the defaults. */
    configs: Schema.Record(Schema.String, Schema.String)
  }),
  error: AdminError
})

export const CreateTopic = Rpc.make("CreateTopic", {
  payload: {
    topic: Schema.String,
    /** Omitted values use the broker's defaults. */
    partitions: Schema.optional(Schema.Int),
    replicationFactor: Schema.optional(Schema.Int),
    configs: Schema.optional(Schema.Record(Schema.String, Schema.String))
  },
  success: Schema.Struct({ partitions: Schema.Int, replicationFactor: Schema.Int }),
  error: AdminError
})

export const DeleteTopic = Rpc.make("DeleteTopic", { payload: { topic: Schema.String }, error: AdminError })

export const AddPartitions = Rpc.make("AddPartitions", {
  payload: {
    topic: Schema.String,
    /** The new total. */
    partitions: Schema.Int
  },
  error: AdminError
})
