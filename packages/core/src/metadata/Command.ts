/**
 * The commands of the metadata log, as a tagged union. A command is built once and carries every choice that was made
 * (topic ids, epochs, assignments), so `replay` applies it identically on every node.
 *
 * `commandId` identifies a command that may be proposed more than once, such as a forwarded command that is retried
 * after a controller change. Only its first application has an effect. The id is null for commands that are never
 * retried.
 */

import type { Registration } from "../model/Registration.ts"
import type { Acl } from "../security/Acl.ts"
import type { DelegationToken, ScramCredential, ScramMechanism } from "../security/Credentials.ts"
import type { QuotaEntity } from "./ClientQuotas.ts"

export interface NewPartition {
  readonly replicas: ReadonlyArray<number>
  readonly isr: ReadonlyArray<number>
  readonly leader: number
}

/** The leader of a new epoch. */
export interface ElectionOp {
  /** -1 if the partition is offline, with no leader in this epoch. */
  readonly leader: number
  /** Greater than the expected epoch. Epochs in between may have been used up by failed elections (rule 13). */
  readonly leaderEpoch: number
  readonly unclean: boolean
  /**
   * The directory id of the leader's replica, so that the command does not apply to another disk under the same node
   * id. "" if offline.
   */
  readonly directoryId: string
}

/**
 * A change to one partition. Null fields are left unchanged.
 *
 * **Errors** `replay` rejects the whole operation, and lists the partition in its result, unless `expectedEpoch` and
 * `expectedConfigVersion` are current and the change is legal. See `ReplayPartitions`.
 *
 * **Gotchas** The replicas that count toward the quorum may change only after the leader has confirmed the current
 * epoch and config version (rule 17). The confirmation is held in the controller's memory, not in the metadata image.
 * It stays valid while that epoch and version are current, so the two expected values ensure that it still holds when
 * the command is applied.
 */
export interface PartitionOp {
  readonly topicId: string
  readonly partition: number
  readonly expectedEpoch: number
  readonly expectedConfigVersion: number
  readonly election: ElectionOp | null
  /**
   * The in-sync set, which must not include learners (`adding`). Fenced replicas are dropped when the command is
   * applied.
   */
  readonly isr: ReadonlyArray<number> | null
  readonly replicas: ReadonlyArray<number> | null
  readonly adding: ReadonlyArray<number> | null
  readonly removing: ReadonlyArray<number> | null
  readonly target?: ReadonlyArray<number> | null
  /**
   * The directory id that the learner (a replica that is still being added) had when it caught up. Set if this
   * operation makes the learner count toward the quorum.
   */
  readonly countedDirectory?: string | null
  /** The new value of `ReassignmentState.pending`. */
  readonly pending?: number
}

/** The operation codes of Kafka's IncrementalAlterConfigs. */
export const ConfigOp = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const
export type ConfigOp = (typeof ConfigOp)[keyof typeof ConfigOp]

export interface ConfigChange {
  readonly name: string
  readonly op: ConfigOp
  /** Null for DELETE. */
  readonly value: string | null
}

/** Kafka's resource types that have configs in the image. */
export const ConfigResource = { TOPIC: 2, BROKER: 4, CLIENT_METRICS: 16, GROUP: 32 } as const
export type ConfigResource = (typeof ConfigResource)[keyof typeof ConfigResource]

interface Identified {
  readonly commandId?: string | null
}

export interface RegisterNode extends Identified, Registration {
  readonly _tag: "RegisterNode"
}

export interface FenceNode extends Identified {
  readonly _tag: "FenceNode"
  readonly nodeId: number
  readonly incarnation: number
  readonly fenced: boolean
}

export interface UnregisterNode extends Identified {
  readonly _tag: "UnregisterNode"
  readonly nodeId: number
}

export interface CreateTopic extends Identified {
  readonly _tag: "CreateTopic"
  readonly name: string
  readonly topicId: string
  readonly internal: boolean
  /** The full replica assignment. Nodes create the replicas only when they apply this command. */
  readonly partitions: ReadonlyArray<NewPartition>
  readonly configs: ReadonlyArray<readonly [name: string, value: string]>
  /**
   * The offset of the image that the command was built from, if that image may have been stale. The controller rejects
   * the command unless the image is current. The log does not store this field.
   */
  readonly decidedAt?: number
}

export interface DeleteTopic extends Identified {
  readonly _tag: "DeleteTopic"
  readonly topicId: string
}

export interface CreatePartitions extends Identified {
  readonly _tag: "CreatePartitions"
  readonly topicId: string
  /** The number of partitions that the topic must currently have for the command to apply. */
  readonly from: number
  readonly partitions: ReadonlyArray<NewPartition>
}

export interface PartitionOps extends Identified {
  readonly _tag: "PartitionOps"
  readonly ops: ReadonlyArray<PartitionOp>
}

/** Makes `node` the only replica and the leader of a partition whose replicas are all lost (`PartitionReset`). */
export interface ResetPartition extends Identified {
  readonly _tag: "ResetPartition"
  readonly topicId: string
  readonly partition: number
  readonly expectedConfigVersion: number
  readonly node: number
  readonly directoryId: string
}

/** Changes the configs of one resource atomically. */
export interface AlterConfigs extends Identified {
  readonly _tag: "AlterConfigs"
  readonly resourceType: ConfigResource
  /** A topic id (never its name), a broker id as text ("" for all brokers), a group id, or a subscription name. */
  readonly resource: string
  readonly changes: ReadonlyArray<ConfigChange>
}

export interface QuotaChange {
  readonly key: string
  /** Null removes the key. */
  readonly value: number | null
}

/** Changes the quotas of one entity atomically. */
export interface AlterClientQuotas extends Identified {
  readonly _tag: "AlterClientQuotas"
  /** Sorted by type (`sortedEntity`). */
  readonly entity: QuotaEntity
  readonly changes: ReadonlyArray<QuotaChange>
}

export interface AllocateProducerIds extends Identified {
  readonly _tag: "AllocateProducerIds"
  readonly nodeId: number
  readonly count: number
}

export interface SetFeature extends Identified {
  readonly _tag: "SetFeature"
  readonly name: string
  /** 0 disables the feature, even if the release enables it by default. */
  readonly level: number
}

/** Changes a variable of the image, or is rejected unless the variable is `expected`. Null stands for no value. */
export interface CompareAndSet extends Identified {
  readonly _tag: "CompareAndSet"
  readonly name: string
  readonly expected: string | null
  readonly value: string | null
}

/** Ends an upgrade (`Upgrade.ts`). Its encoding never changes, so that every release can tell whether it must stop here. */
export interface RaiseFormat extends Identified {
  readonly _tag: "RaiseFormat"
  readonly format: number
  /** The offset of the image from before the members were asked for their releases. */
  readonly surveyedAt: number
}

export interface TierChange {
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  readonly startOffset: number
  readonly end: { readonly endOffset: number; readonly timeline: string; readonly epoch: number } | null
}

/** A leader moves the start of its partitions' tiers, and the archiver moves their ends (`Tiers.ts`). */
export interface AdvanceTiers extends Identified {
  readonly _tag: "AdvanceTiers"
  readonly tiers: ReadonlyArray<TierChange>
  /** The archiver's variable, which must still have this value. */
  readonly archiver: { readonly name: string; readonly value: string } | null
}

/** Creates ACLs. Existing ACLs are left unchanged. */
export interface CreateAcls extends Identified {
  readonly _tag: "CreateAcls"
  readonly acls: ReadonlyArray<Acl>
}

/** Deletes ACLs. Missing ACLs are ignored. */
export interface DeleteAcls extends Identified {
  readonly _tag: "DeleteAcls"
  readonly acls: ReadonlyArray<Acl>
}

/** Changes the credentials of one user atomically. */
export interface AlterScramCredentials extends Identified {
  readonly _tag: "AlterScramCredentials"
  readonly user: string
  /** A null credential removes the mechanism's credential. */
  readonly changes: ReadonlyArray<{ readonly mechanism: ScramMechanism; readonly credential: ScramCredential | null }>
}

/** Creates a token or changes its expiry. */
export interface PutDelegationToken extends Identified {
  readonly _tag: "PutDelegationToken"
  readonly token: DelegationToken
}

export interface RemoveDelegationTokens extends Identified {
  readonly _tag: "RemoveDelegationTokens"
  readonly tokenIds: ReadonlyArray<string>
}

/** The commands for authorization and authentication. */
export type SecurityCommand =
  CreateAcls | DeleteAcls | AlterScramCredentials | PutDelegationToken | RemoveDelegationTokens

export type Command =
  | RegisterNode
  | FenceNode
  | UnregisterNode
  | CreateTopic
  | DeleteTopic
  | CreatePartitions
  | PartitionOps
  | ResetPartition
  | AlterConfigs
  | AlterClientQuotas
  | AllocateProducerIds
  | SetFeature
  | CompareAndSet
  | AdvanceTiers
  | RaiseFormat
  | SecurityCommand
