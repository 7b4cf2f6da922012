/** The broker configs that the group state machine uses, and the limits that bound its memory. */
import { textBytes } from "../../memory/StateKinds.ts"

export interface GroupConfig {
  /** `group.initial.rebalance.delay.ms`: how long an empty group waits for more members. 0 disables the delay. */
  readonly initialRebalanceDelayMs: number
  /** `group.min.session.timeout.ms` */
  readonly sessionTimeoutMsMin: number
  /** `group.max.session.timeout.ms` */
  readonly sessionTimeoutMsMax: number
  /** `group.max.size` */
  readonly membersMax: number
  /** `offset.metadata.max.bytes` */
  readonly offsetMetadataBytesMax: number
  /** `offsets.retention.minutes`, in milliseconds. */
  readonly offsetsRetentionMs: number
  /** Returns how much time a test has skipped since a timestamp. It counts only toward the age of offsets. */
  readonly skippedSinceMs?: (timestamp: number) => number
}

/**
 * How long a new member can wait in its first join. It cannot send heartbeats yet, so only this timeout removes a
 * client that has given up.
 */
export const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60_000

/**
 * The maximum number of member ids per group that were handed out (KIP-394) but not yet used to join. If the client
 * never joins, its id counts toward this limit until its session timeout.
 */
export const PENDING_MEMBERS_MAX = 10_000

/** The hard limit on members per group, regardless of `group.max.size`. It is far above any practical group size. */
export const MEMBERS_MAX = 100_000

/** The maximum number of protocols that one member can offer. Real clients send one to four. */
export const PROTOCOLS_MAX = 128

/** The estimated heap of a classic member with one assignor, a few topics and fifty partitions. */
export const ORDINARY_MEMBER_BYTES = 1_600

/** The estimated heap of a group of any type, with room for one ordinary member, and without offsets. */
export const emptyGroupBytes = (groupId: string): number => 2_400 + ORDINARY_MEMBER_BYTES + textBytes(groupId)

/** The maximum number of subscribed topic names, summed over a share group's members. It bounds the assignor's work. */
export const SHARE_SUBSCRIPTIONS_MAX = 100_000

/** The maximum length of a share group's id, which is repeated in the key of each partition's state. */
export const SHARE_GROUP_ID_LENGTH_MAX = 1_024
