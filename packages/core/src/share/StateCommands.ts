/**
 * The commands with which a partition's leader loads and stores delivery state at the group's coordinator.
 *
 * A leader first claims a share partition under a new, unique owner id. The coordinator stores that id, and accepts
 * writes only from it. Another claim, an offset reset or a deletion therefore fences the previous owner.
 */
import type { ErrorCode } from "../model/ErrorCode.ts"

export interface SharePartitionId {
  readonly topicId: string
  readonly partition: number
}

/**
 * Makes `owner` the writer of each partition, and returns each state once the claim is committed. A partition gets
 * FENCED_LEADER_EPOCH if it was claimed in a later leader epoch, and UNKNOWN_TOPIC_OR_PARTITION if the group has no
 * state for it. The command gets GROUP_ID_NOT_FOUND if there is no such share group.
 */
export interface ClaimShareState {
  readonly _tag: "ClaimShareState"
  readonly groupId: string
  /** A UUID in Kafka's text form. Each attempt uses a new one. */
  readonly owner: string
  readonly partitions: ReadonlyArray<SharePartitionId & { readonly leaderEpoch: number }>
}

/**
 * Replaces each partition's state. A claim resets the sequence to 0. A write whose sequence is not above the stored one
 * succeeds without a record, so retries are safe and an owner can check its claim cheaply. A partition gets
 * FENCED_STATE_EPOCH if it has another owner or none, or if it or its group no longer exists.
 */
export interface WriteShareState {
  readonly _tag: "WriteShareState"
  readonly groupId: string
  readonly partitions: ReadonlyArray<
    SharePartitionId & { readonly owner: string; readonly sequence: number; readonly state: Uint8Array }
  >
}

/** Returns the committed state of all of a group's partitions, or GROUP_ID_NOT_FOUND. */
export interface ReadShareState {
  readonly _tag: "ReadShareState"
  readonly groupId: string
}

export type ShareStateCommand = ClaimShareState | WriteShareState | ReadShareState

export interface StoredShareState extends SharePartitionId {
  readonly errorCode: ErrorCode
  /** The leader epoch of the latest claim, or 0 if there was none. */
  readonly leaderEpoch: number
  /** An encoded `DeliveryState`. Empty after an error, and in the result of a write. */
  readonly state: Uint8Array
}

export interface ShareStateResult {
  readonly errorCode: ErrorCode
  /** In the order of the command. Empty if the whole command failed. */
  readonly partitions: ReadonlyArray<StoredShareState>
}
