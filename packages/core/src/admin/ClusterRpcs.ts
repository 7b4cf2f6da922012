/** Admin calls for the whole cluster: its nodes, its problems and the placement of replicas. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const PartitionProblem = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  /** The leader's node id, or -1 if there is no leader. */
  leader: Schema.Int,
  replicas: Schema.Array(Schema.Int),
  inSync: Schema.Array(Schema.Int),
  /** Whether a produce request with acks=all would fail or time out. Older releases omit this field and `behind`. */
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
    /** The controller's node id, or -1 if there is currently no controller. */
    controller: Schema.Int,
    nodes: Schema.Array(
      Schema.Struct({
        node: Schema.Int,
        host: Schema.String,
        port: Schema.Int,
        rack: Schema.NullOr(Schema.String),
        /** Whether the controller receives the node's heartbeats. */
        alive: Schema.Boolean,
        leads: Schema.Int,
        replicas: Schema.Int
      })
    ),
    topics: Schema.Int,
    partitions: Schema.Int,
    /** Whether `cluster status` reports the cluster as healthy. Older releases omit this field and `problems`. */
    healthy: Schema.optional(Schema.Boolean),
    /** The problems of unhealthy nodes, at most 1,000. */
    problems: Schema.optional(Schema.Array(NodeProblem)),
    /** Partitions that reject writes, followed by under-replicated partitions, at most 1,000 in total. */
    trouble: Schema.Array(PartitionProblem),
    troubleLeftOut: Schema.Int,
    /** Reassignments in progress, or null if the cluster does not report them. */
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

const Rejected = Schema.Array(Schema.Struct({ topic: Schema.String, partition: Schema.Int, reason: Schema.String }))

/**
 * Reassigns partitions to these replicas; the first is the preferred leader. Returns the rejected partitions, with
 * reasons.
 */
export const Reassign = Rpc.make("Reassign", {
  payload: {
    topic: Schema.String,
    /** Default: all partitions. */
    partitions: Schema.optional(Schema.Array(Schema.Int)),
    /** Null cancels the reassignment in progress. */
    replicas: Schema.NullOr(Schema.Array(Schema.Int))
  },
  success: Rejected,
  error: AdminError
})

/**
 * Elects the preferred (first) replica of each partition as its leader. Returns the partitions for which that failed.
 */
export const ElectPreferred = Rpc.make("ElectPreferred", { success: Rejected, error: AdminError })

/** Unregisters a node that will not return. Fails if the node is up or still has replicas. */
export const ForgetNode = Rpc.make("ForgetNode", { payload: { node: Schema.Int }, error: AdminError })

/** Describes the metadata quorum. `leader` is -1 if there is currently no leader. */
export const Quorum = Rpc.make("Quorum", {
  success: Schema.Struct({ leader: Schema.Int, voters: Schema.Array(Schema.Int), observers: Schema.Array(Schema.Int) }),
  error: AdminError
})

/** Adds a node, which joins once it is running. An observer never votes. */
export const AddNode = Rpc.make("AddNode", {
  payload: { node: Schema.Int, observer: Schema.optional(Schema.Boolean) },
  error: AdminError
})

/**
 * Decommissions a node: its replicas move to the other nodes, and then it leaves. Fails if too few nodes would remain,
 * unless `fewerReplicas` is set.
 */
export const RemoveNode = Rpc.make("RemoveNode", {
  payload: { node: Schema.Int, fewerReplicas: Schema.optional(Schema.Boolean) },
  error: AdminError
})

/** Asks a voter to become the controller. */
export const TransferLeadership = Rpc.make("TransferLeadership", { payload: { node: Schema.Int }, error: AdminError })

const Spreading = Schema.Struct({ moves: Schema.Int, refused: Rejected })

/** Balances the replicas across the nodes. */
export const SpreadReplicas = Rpc.make("SpreadReplicas", { success: Spreading, error: AdminError })

export const SetReplicationFactor = Rpc.make("SetReplicationFactor", {
  payload: { topic: Schema.String, replicationFactor: Schema.Int },
  success: Spreading,
  error: AdminError
})
