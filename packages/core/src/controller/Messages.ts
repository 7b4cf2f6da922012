/**
 * The controller's inputs from nodes and operators, and its outputs, as plain data. Partitions are identified by topic
 * id, never by topic name (rule 30).
 */

import type { Command } from "../metadata/Command.ts"
import type { RoomReport } from "../metadata/MetadataMemory.ts"
import type { DiskProblem } from "../model/Registration.ts"
import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"

/**
 * A fact that a node reports about one of its replicas, with the leader epoch and config version (the version of the
 * replica set) under which it became true. The controller drops a report if either differs from the metadata image
 * (rule 30). `PromiseAhead` is exempt, because a promised epoch never decreases.
 */
export interface PartitionReport {
  readonly topicId: string
  readonly partition: number
  readonly epoch: number
  readonly configVersion: number
  readonly report: Report
}

export type Report =
  /** From the leader: these replicas are in sync. */
  | { readonly _tag: "InSync"; readonly isr: ReadonlyArray<number> }
  /**
   * From the leader: this version of the replica set is in effect, and a quorum of that set has every committed record
   * (rule 17).
   */
  | { readonly _tag: "Confirmed" }
  /** From the leader: this learner (a new replica) has caught up and may count toward the quorum. */
  | { readonly _tag: "CaughtUp"; readonly node: number; readonly directoryId: string }
  /**
   * From any replica: it has promised to reject leader epochs below `promised`, which is above the image's epoch (rule
   * 12).
   */
  | { readonly _tag: "PromiseAhead"; readonly promised: number }
  /** From the leader: it has lacked a quorum for too long, or has regained it (rule 15). */
  | { readonly _tag: "Quorum"; readonly lacking: boolean }
  /** From the leader: the target has every record and appends are paused, or the transfer was aborted (rule 14). */
  | { readonly _tag: "HandOver"; readonly target: number; readonly ready: boolean }
  /** From the leader: it accepts requests in this epoch (rule 24). */
  | { readonly _tag: "Serves" }
  /** From any replica: it has failed (`node/ReplicaFailure`) or has been repaired. A failed leader is replaced (rule 15). */
  | { readonly _tag: "Offline"; readonly reason: string; readonly replica: "damaged" | "stopped" | "repaired" }

export interface NodeHeartbeat extends RoomReport {
  readonly nodeId: number
  readonly directoryId: string
  readonly incarnation: number
  /** The end offset of the metadata that the node has applied. */
  readonly appliedOffset: number
  /** The send time on the node's own clock. The response echoes it. */
  readonly askedMs: number
  readonly wantsToStop: boolean
  /** Absent while the node's disk is healthy. */
  readonly disk?: DiskProblem
  /**
   * The reports that changed since the last acknowledged heartbeat, or all reports after a controller change or node
   * restart.
   */
  readonly partitions: ReadonlyArray<PartitionReport>
}

export type HeartbeatResponse =
  | { readonly _tag: "Accepted"; readonly fenced: boolean; readonly mayStop: boolean }
  /** `newer-incarnation`: another process has registered with this node id, so this process must exit (rule 20). */
  | { readonly _tag: "Refused"; readonly reason: "newer-incarnation" | "not-registered" | "not-controller" }

export interface PromiseResponse {
  readonly topicId: string
  readonly partition: number
  /** The requested epoch. */
  readonly epoch: number
  /** The directory id of the responding replica. */
  readonly directoryId: string
  readonly answer:
    | { readonly _tag: "Position"; readonly position: OffsetAndEpoch }
    | { readonly _tag: "Refused"; readonly promised: number }
    /** The node has not yet applied the metadata that the request is based on (rule 11). */
    | { readonly _tag: "NotYet" }
    | { readonly _tag: "NotHosted" }
}

/**
 * A batch of promise requests for one node. Each asks a replica to reject leader epochs below `epoch` and to report its
 * log position. The node responds once it has applied the metadata up to `metadataOffset` (rule 11).
 */
export interface PromiseRequest {
  readonly nodeId: number
  readonly metadataOffset: number
  readonly partitions: ReadonlyArray<{ readonly topicId: string; readonly partition: number; readonly epoch: number }>
}

/** Asks the leader `nodeId` to pause appends and let `target` catch up to the last record (rule 14). */
export interface TransferRequest {
  readonly nodeId: number
  readonly topicId: string
  readonly partition: number
  readonly epoch: number
  readonly target: number
}

export interface ControllerReady {
  /**
   * The commands to propose, in order. Report each command's result exactly once, by passing its ticket to
   * `commandEnded`.
   */
  readonly commands: ReadonlyArray<{ readonly ticket: number; readonly command: Command }>
  /** At most one request per node. Requests may be lost; the controller retries. */
  readonly promises: ReadonlyArray<PromiseRequest>
  readonly transfers: ReadonlyArray<TransferRequest>
}

export type OperatorResponse =
  { readonly _tag: "Started" } | { readonly _tag: "Refused"; readonly errorCode: number; readonly message: string }
