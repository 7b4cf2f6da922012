/**
 * The `__consumer_offsets` records that this coordinator reads and writes, as plain data.
 *
 * A `null` value is a tombstone. Consumer group records are in `ConsumerRecord.ts`, and share group records in
 * `ShareRecord.ts`. The codec skips all other types.
 */

import type { ConsumerRecord } from "./ConsumerRecord.ts"
import type { ShareRecord } from "./ShareRecord.ts"

export interface GroupMemberRecord {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
  readonly sessionTimeoutMs: number
  readonly subscription: Uint8Array
  readonly assignment: Uint8Array
}

export interface GroupMetadata {
  readonly protocolType: string
  readonly generation: number
  readonly protocol: string | null
  readonly leader: string | null
  /** -1 in records written by old brokers. */
  readonly currentStateTimestamp: number
  readonly members: ReadonlyArray<GroupMemberRecord>
}

/** The records of a partition that were deleted unread, and that the group's commits have passed since. */
export interface UnreadLoss {
  readonly records: number
  /** The offsets below it are counted. */
  readonly endOffset: number
  /** The time of the last commit that passed any. */
  readonly atMs: number
}

export interface CommittedOffset {
  readonly offset: number
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: number
  /** -1 if the offset has no expiration time of its own, so the broker's retention applies. */
  readonly expireTimestamp: number
  readonly topicId: string
  /** Absent if there is none. */
  readonly loss?: UnreadLoss
}

export interface GroupMetadataRecord {
  readonly _tag: "GroupMetadata"
  readonly groupId: string
  readonly value: GroupMetadata | null
}

export interface OffsetRecord {
  readonly _tag: "Offset"
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly value: CommittedOffset | null
  /** If set, the offset takes effect when this producer's transaction commits. */
  readonly producer?: ProducerIdentity
}

export interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
  /** The version of the transaction protocol that the producer uses. */
  readonly transactionVersion: number
}

/** The marker that ends a producer's transaction, for all groups that have offsets in it. */
export interface TransactionEndRecord {
  readonly _tag: "TransactionEnd"
  readonly groupId: ""
  readonly producer: ProducerIdentity
  readonly value: { readonly committed: boolean; readonly coordinatorEpoch: number }
}

export type GroupRecord = GroupMetadataRecord | OffsetRecord | TransactionEndRecord | ConsumerRecord | ShareRecord
