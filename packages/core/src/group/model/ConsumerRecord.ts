/**
 * The records of a consumer group (KIP-848), as plain data. Each independently changing part of the state has its own
 * record type.
 *
 * A `null` value is a tombstone. Values are immutable, because the group, the log and tests share them. A group's
 * records are its entire durable state, so the inverse of a record is the previous record with the same key.
 */

export interface JoinProtocol {
  readonly name: string
  readonly metadata: Uint8Array
}

/** topicId → partitions, ascending. */
export type Partitions = ReadonlyMap<string, ReadonlyArray<number>>

/**
 * topicId → partition → the epoch at which the partition was assigned to the member. An offset commit for the partition
 * with an older member epoch is rejected.
 */
export type EpochPartitions = ReadonlyMap<string, ReadonlyMap<number, number>>

/** The extra metadata of a member that uses the classic JoinGroup, SyncGroup and Heartbeat requests. */
export interface ClassicMemberMetadata {
  readonly sessionTimeoutMs: number
  /** In the member's order of preference; at least one. All carry the same subscription. */
  readonly supportedProtocols: ReadonlyArray<JoinProtocol>
}

export interface MemberMetadata {
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted and distinct. */
  readonly subscribedTopicNames: ReadonlyArray<string>
  /** "" or null if there is none. */
  readonly subscribedTopicRegex: string | null
  readonly rebalanceTimeoutMs: number
  /** null means the broker's default. */
  readonly serverAssignor: string | null
  /** null if the member uses the consumer protocol. */
  readonly classic: ClassicMemberMetadata | null
}

/** A member's reconciliation state. The numbers are stored in the log. */
export const MemberState = {
  /** The member has the full assignment for its epoch. */
  STABLE: 0,
  /** The member must revoke partitions before it can advance to the next epoch. */
  UNREVOKED_PARTITIONS: 1,
  /** The member is at the target epoch and is waiting for other members to release partitions. */
  UNRELEASED_PARTITIONS: 2
} as const
export type MemberState = (typeof MemberState)[keyof typeof MemberState]

export interface CurrentAssignment {
  /** -2 for a static member that has left temporarily. */
  readonly memberEpoch: number
  readonly previousMemberEpoch: number
  /** A `MemberState`. An unknown value is preserved, and the member is forced to rejoin. */
  readonly state: number
  readonly assigned: EpochPartitions
  readonly pendingRevocation: EpochPartitions
}

export interface ResolvedRegex {
  /** Sorted. */
  readonly topics: ReadonlyArray<string>
  /** The version of the topic metadata that the expression was resolved against. It never decreases. */
  readonly version: number
  readonly timestamp: number
}

interface Of<Tag extends string, Value> {
  readonly _tag: Tag
  readonly groupId: string
  readonly value: Value | null
}

export interface GroupEpoch {
  readonly epoch: number
  /**
   * A hash of the subscribed topics at the last refresh. The hash function is up to the broker that writes the record.
   */
  readonly metadataHash: number
}

export interface TargetEpoch {
  readonly assignmentEpoch: number
  /** 0 in records from brokers that did not write this field. */
  readonly assignmentTimestamp: number
}

export type GroupEpochRecord = Of<"ConsumerGroupMetadata", GroupEpoch>
export type MemberMetadataRecord = Of<"ConsumerGroupMemberMetadata", MemberMetadata> & { readonly memberId: string }
export type TargetEpochRecord = Of<"ConsumerGroupTargetAssignmentMetadata", TargetEpoch>
export type TargetMemberRecord = Of<"ConsumerGroupTargetAssignmentMember", Partitions> & { readonly memberId: string }
export type CurrentMemberRecord = Of<"ConsumerGroupCurrentMemberAssignment", CurrentAssignment> & {
  readonly memberId: string
}
export type RegexRecord = Of<"ConsumerGroupRegularExpression", ResolvedRegex> & { readonly regularExpression: string }

export type ConsumerRecord =
  GroupEpochRecord | MemberMetadataRecord | TargetEpochRecord | TargetMemberRecord | CurrentMemberRecord | RegexRecord

export const isConsumerRecord = (record: { readonly _tag: string }): record is ConsumerRecord =>
  record._tag.startsWith("ConsumerGroup")

export const NO_PARTITIONS: Partitions = new Map()
export const NO_EPOCH_PARTITIONS: EpochPartitions = new Map()
