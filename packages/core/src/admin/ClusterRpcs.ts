/** The cluster as a whole: who is there, what is wrong, and where partitions are to be. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const PartitionTrouble = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  /** -1: nobody. */
  leader: Schema.Int,
  replicas: Schema.Array(Schema.Int),
  inSync: Schema.Array(Schema.Int),
  /** A produce request with acks=all would fail or time out. Absent in responses from older releases, as is `behind`. */
  rejectsWrites: Schema.optional(Schema.Boolean),
  behind: Schema.optional(Schema.Array(Schema.Int))
})

export const NodeProblem = Schema.Struct({
  node: Schema.Int,
  kind: Schema.String,
  message: Schema.String,
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int)
})

export const Cluster = Rpc.make("Cluster", {
  success: Schema.Struct({
    clusterId: Schema.String,
    /** -1: nobody, for now. */
    controller: Schema.Int,
    nodes: Schema.Array(
      Schema.Struct({
        node: Schema.Int,
        host: Schema.String,
        port: Schema.Int,
        rack: Schema.NullOr(Schema.String),
        /** The cluster hears from it. */
        alive: Schema.Boolean,
        leads: Schema.Int,
        replicas: Schema.Int
      })
    ),
    topics: Schema.Int,
    partitions: Schema.Int,
    /** The verdict of `cluster status`. Absent in responses from older releases, as is `problems`. */
    healthy: Schema.optional(Schema.Boolean),
    /** At most 1,000. */
    problems: Schema.optional(Schema.Array(NodeProblem)),
    /** Partitions that reject writes, then under-replicated ones: at most 1,000. */
    trouble: Schema.Array(PartitionTrouble),
    troubleLeftOut: Schema.Int,
    /** Under way; null where the cluster does not tell. */
    moves: Schema.NullOr(
      Schema.Array(
        Schema.Struct({
          topic: Schema.String,
          partition: Schema.Int,
          adding: Schema.Array(Schema.Int),
          removing: Schema.Array(Schema.Int)
        })
      )
    )
  }),
  error: AdminError
})

const Refused = Schema.Array(Schema.Struct({ topic: Schema.String, partition: Schema.Int, reason: Schema.String }))

/** Gives partitions these replicas, the first of which is to lead. Answers which were refused, and why. */
export const Reassign = Rpc.make("Reassign", {
  payload: {
    topic: Schema.String,
    /** Absent: all. */
    partitions: Schema.optional(Schema.Array(Schema.Int)),
    /** Null: stops the move that is under way. */
    replicas: Schema.NullOr(Schema.Array(Schema.Int))
  },
  success: Refused,
  error: AdminError
})

/** Lets the first replica of each partition lead again. Answers those that could not. */
export const ElectPreferred = Rpc.make("ElectPreferred", { success: Refused, error: AdminError })

/** For one that will not come back. Refused while it lives or has replicas. */
export const ForgetNode = Rpc.make("ForgetNode", { payload: { node: Schema.Int }, error: AdminError })

/** Who votes on the metadata, and who leads it (-1: nobody, for now). */
export const Quorum = Rpc.make("Quorum", {
  success: Schema.Struct({ leader: Schema.Int, voters: Schema.Array(Schema.Int), observers: Schema.Array(Schema.Int) }),
  error: AdminError
})

/** Takes the node in when it is there. An observer never votes. */
export const AddNode = Rpc.make("AddNode", {
  payload: { node: Schema.Int, observer: Schema.optional(Schema.Boolean) },
  error: AdminError
})

/** What it has moves to the others, then it leaves. Refused where they are too few for that, unless `fewerReplicas`. */
export const RemoveNode = Rpc.make("RemoveNode", {
  payload: { node: Schema.Int, fewerReplicas: Schema.optional(Schema.Boolean) },
  error: AdminError
})

/** Asks a voter to become the controller. */
export const TransferLeadership = Rpc.make("TransferLeadership", { payload: { node: Schema.Int }, error: AdminError })

const Spreading = Schema.Struct({ moves: Schema.Int, refused: Refused })

/** Gives each node its share of the replicas. */
export const SpreadReplicas = Rpc.make("SpreadReplicas", { success: Spreading, error: AdminError })

export const SetReplicationFactor = Rpc.make("SetReplicationFactor", {
  payload: { topic: Schema.String, replicationFactor: Schema.Int },
  success: Spreading,
  error: AdminError
})
