/** Admin calls for the whole cluster: its nodes, its problems and the placement of replicas. */

import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ArchiveStatus } from "../archive/Status.ts"
import { SEVERITIES } from "../conditions/Row.ts"
import { PROBLEM_KINDS } from "../model/Problem.ts"
import { DescribeError, RequestError, ResourceError } from "./AdminErrors.ts"
import { openLiterals } from "./Literals.ts"
import { Reason } from "./Reasons.ts"

export const PartitionProblem = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  /** The leader's node id, or -1 if there is no leader. */
  leader: Schema.Int,
  replicas: Schema.Array(Schema.Int),
  inSync: Schema.Array(Schema.Int),
  /** Whether a produce request with acks=all would fail or time out. */
  rejectsWrites: Schema.Boolean,
  behind: Schema.Array(Schema.Int)
})

export const ClusterNode = Schema.Struct({
  node: Schema.Int,
  host: Schema.String,
  port: Schema.Int,
  rack: Schema.NullOr(Schema.String),
  /** Whether the controller receives the node's heartbeats. */
  alive: Schema.Boolean,
  /** The number of partitions that the node leads. */
  leads: Schema.Int,
  replicas: Schema.Int,
  /** Absent if the node did not respond. */
  release: Schema.optional(
    Schema.Struct({
      version: Schema.String,
      /** The newest data format that the release supports. */
      format: Schema.Int,
      /** The format of the node's data directory. The node can return to any release that supports it. */
      directoryFormat: Schema.Int,
      /** Whether the node runs with `--hold-upgrade`, or has done so during this upgrade. */
      holdsUpgrade: Schema.Boolean
    })
  ),
  /** Absent if the node did not report it. */
  disk: Schema.optional(
    Schema.Struct({
      /** The size of the node's segment files and write-ahead log. */
      usedBytes: Schema.Number,
      /** The free space and the size of the file system. Null for a node that keeps its data in memory. */
      freeBytes: Schema.NullOr(Schema.Number),
      totalBytes: Schema.NullOr(Schema.Number)
    })
  )
})

export const NodeProblem = Schema.Struct({
  node: Schema.Int,
  /** `down` and `unreachable` describe a node that returned no report. */
  kind: openLiterals([...PROBLEM_KINDS, "down", "unreachable"]),
  message: Schema.String,
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int)
})

/** A state that lasts until something changes. docs/troubleshooting.md has a section for each code. */
export const Condition = Schema.Struct({
  /** The tag of the reason. Newer nodes may add codes. */
  code: Schema.String,
  /** `unknown` means that a check could not be made. */
  severity: openLiterals(SEVERITIES),
  reason: Reason,
  /** The reason in words, which may change between releases. */
  message: Schema.String,
  /** The part of the message that says what is wrong. Absent, like `advice`, if the node has sent only the message. */
  observation: Schema.optional(Schema.String),
  /** The part of the message that says what follows and what to do. Each entry has whole sentences. */
  advice: Schema.optional(Schema.Array(Schema.String)),
  remedy: Schema.String,
  /** The node that has the condition. Absent if it belongs to the cluster. */
  node: Schema.optional(Schema.Int),
  /** The code of the condition from which this one follows, if that is in the same list. */
  causedBy: Schema.optional(Schema.String),
  /** The number of further conditions with this code and node that the list leaves out. */
  omitted: Schema.optional(Schema.Int)
})

/**
 * Returns the cluster's health: its nodes, controller, problems, unhealthy partitions and reassignments in progress.
 */
export const Cluster = Rpc.make("Cluster", {
  success: Schema.Struct({
    clusterId: Schema.String,
    /** The controller's node id, or -1 if there is currently no controller. */
    controller: Schema.Int,
    nodes: Schema.Array(ClusterNode),
    topics: Schema.Int,
    partitions: Schema.Int,
    /**
     * Whether `cluster status` reports the cluster as healthy. Absent if that is unknown, because the user may not read
     * every node's report.
     */
    healthy: Schema.optional(Schema.Boolean),
    /** All lasting conditions, at most 20 per code and node. Not all affect `healthy`. */
    conditions: Schema.Array(Condition),
    /** The problems of unhealthy nodes, at most 1,000. */
    problems: Schema.Array(NodeProblem),
    /** The nodes whose problems are not included, because the user lacks `describe-configs` on the cluster. */
    unchecked: Schema.optional(Schema.Array(Schema.Int)),
    /** Sentences about timeouts, throttles and limits, which do not affect `healthy`. Absent if there are none. */
    warnings: Schema.optional(Schema.Array(Schema.String)),
    /** Partitions that reject writes, followed by under-replicated partitions, at most 1,000 in total. */
    trouble: Schema.Array(PartitionProblem),
    troubleLeftOut: Schema.Int,
    /** Absent if the cluster has no archive. Its problems do not affect `healthy`. */
    archive: Schema.optional(
      Schema.Struct({
        /** Null if the cluster has had an archive, but no node runs with `--archive`. */
        status: Schema.NullOr(ArchiveStatus),
        problems: Schema.Array(Schema.String)
      })
    ),
    /** Absent if no node has reported its release. An upgrade does not affect `healthy`. */
    upgrade: Schema.optional(
      Schema.Struct({
        state: openLiterals(["none", "in-progress", "held"]),
        /** The data format that the cluster uses. */
        format: Schema.Int,
        /** The newest data format that a node is known to support. */
        targetFormat: Schema.Int,
        /** The nodes whose release does not support `targetFormat`. */
        older: Schema.Array(Schema.Int),
        /** The nodes that are down, are out of disk space, or have not reported their release. */
        unknown: Schema.Array(Schema.Int),
        heldBy: Schema.Array(Schema.Int)
      })
    ),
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
  error: DescribeError
})

/** Waits until the archive has everything that was committed before the call. Fails if an upload fails. */
export const SyncArchive = Rpc.make("SyncArchive", { success: ArchiveStatus, error: RequestError })

/**
 * Ends an upgrade that a node holds. Afterward, no node can return to the previous release. Fails if a node is down or
 * has not been upgraded.
 */
export const FinishUpgrade = Rpc.make("FinishUpgrade", {
  success: Schema.Struct({
    /** The data format that the cluster uses now. */
    format: Schema.Int,
    /** False if no upgrade was in progress. */
    changed: Schema.Boolean
  }),
  error: RequestError
})

/** A partition for which a change was rejected. */
export const Refused = Schema.Struct({ topic: Schema.String, partition: Schema.Int, reason: Schema.String })

/** Reassigns partitions of a topic to the given replicas, and returns the partitions that were rejected. */
export const Reassign = Rpc.make("Reassign", {
  payload: {
    topic: Schema.String,
    /** Default: all partitions. */
    partitions: Schema.optional(Schema.Array(Schema.Int)),
    /** The first replica is the preferred leader. Null cancels the reassignment in progress. */
    replicas: Schema.NullOr(Schema.Array(Schema.Int))
  },
  success: Schema.Array(Refused),
  error: ResourceError
})

/**
 * Elects the preferred (first) replica of each partition as its leader, and returns the partitions for which that
 * failed.
 */
export const ElectPreferred = Rpc.make("ElectPreferred", { success: Schema.Array(Refused), error: RequestError })

/** Unregisters a node that will not return. Fails if the node is up or still has replicas. */
export const ForgetNode = Rpc.make("ForgetNode", {
  payload: Schema.Struct({ node: Schema.Int }),
  error: RequestError
})

/** Describes the metadata quorum: its leader, voters and observers. */
export const Quorum = Rpc.make("Quorum", {
  success: Schema.Struct({
    /** The controller's node id, or -1 if there is currently no controller. */
    leader: Schema.Int,
    voters: Schema.Array(Schema.Int),
    observers: Schema.Array(Schema.Int)
  }),
  error: DescribeError
})

/**
 * Adds a node to the cluster. The node joins once it is running. With `observer`, it never votes in the metadata
 * quorum.
 */
export const AddNode = Rpc.make("AddNode", {
  payload: { node: Schema.Int, observer: Schema.optional(Schema.Boolean) },
  error: RequestError
})

/**
 * Starts to decommission a node: its replicas move to the other nodes, and then it leaves the cluster. Fails if too few
 * nodes would remain for all replicas, unless `fewerReplicas` is set.
 */
export const RemoveNode = Rpc.make("RemoveNode", {
  payload: Schema.Struct({ node: Schema.Int, fewerReplicas: Schema.optional(Schema.Boolean) }),
  error: RequestError
})

/** Asks a voter to become the controller. Call `quorum` to see whether the transfer has completed. */
export const TransferLeadership = Rpc.make("TransferLeadership", {
  payload: Schema.Struct({ node: Schema.Int }),
  error: RequestError
})

export const Spreading = Schema.Struct({
  /** The number of partitions to be reassigned. Call `cluster` to see which are still in progress. */
  moves: Schema.Int,
  refused: Schema.Array(Refused)
})

/** Starts reassignments that balance the replicas across all nodes that are up. */
export const SpreadReplicas = Rpc.make("SpreadReplicas", { success: Spreading, error: RequestError })

/** Starts reassignments that change the replication factor of a topic. */
export const SetReplicationFactor = Rpc.make("SetReplicationFactor", {
  payload: { topic: Schema.String, replicationFactor: Schema.Int },
  success: Spreading,
  error: ResourceError
})

/**
 * Recreates a partition that has lost all of its replicas, with an empty log. Fails if a replica may still exist. New
 * records reuse the lost offsets, so the call also moves the partition's groups back. Stop their consumers first.
 */
export const ResetPartition = Rpc.make("ResetPartition", {
  payload: {
    topic: Schema.String,
    partition: Schema.Int,
    /** Whether to reset the partition, or to give up the damaged batches of its only replica. By default, the call only describes what would be lost. */
    execute: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({
    done: Schema.Boolean,
    /** A description of the data that is lost. */
    message: Schema.String
  }),
  error: ResourceError
})

/** Describes the data directory of a node: the space on its file system, and the size of each replica. */
export const DiskUsage = Rpc.make("DiskUsage", {
  payload: { node: Schema.Int },
  success: Schema.Struct({
    directory: Schema.String,
    /** Both sizes are null for an ephemeral node. */
    totalBytes: Schema.NullOr(Schema.Number),
    usableBytes: Schema.NullOr(Schema.Number),
    replicas: Schema.Array(Schema.Struct({ topic: Schema.String, partition: Schema.Int, bytes: Schema.Number }))
  }),
  error: RequestError
})

/** Lists Kafka's feature flags, such as `group.version`, with their current and supported levels. */
export const Features = Rpc.make("Features", {
  success: Schema.Array(
    Schema.Struct({ feature: Schema.String, level: Schema.Int, minLevel: Schema.Int, maxLevel: Schema.Int })
  ),
  error: DescribeError
})

/** Sets the level of a feature flag for the whole cluster. A lower level than the current one requires `downgrade`. */
export const UpdateFeature = Rpc.make("UpdateFeature", {
  payload: {
    feature: Schema.String,
    level: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 32_767 })),
    downgrade: Schema.optional(Schema.Boolean)
  },
  error: RequestError
})
