/**
 * Descriptors for the share group records in `__consumer_offsets` (KIP-932).
 *
 * | key type | content |
 * |---|---|
 * | 10 | a member's subscription and identity |
 * | 11 | the group epoch |
 * | 12 | the target assignment epoch |
 * | 13 | a member's target assignment |
 * | 14 | a member's current assignment |
 * | 30,000 | the delivery state of one partition |
 *
 * The last type is not Kafka's, and Kafka's formatters skip it. It replaces both the topic `__share_group_state` and
 * type 15, which lists the partitions that have state in that topic.
 */
import { array, bytes, int8, int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"

const KEY = { versions: "0", flexible: "none" } as const
const VALUE = { versions: "0", flexible: "0+" } as const

const group = { groupId: string("0") }
const member = { ...group, memberId: string("0") }
const topicPartitions = array("0+", { topicId: uuid("0+"), partitions: array("0+", "int32") })

export const ShareGroupMemberMetadataKey = message("ShareGroupMemberMetadataKey", KEY, member)
export const ShareGroupMemberMetadataValue = message("ShareGroupMemberMetadataValue", VALUE, {
  rackId: string("0+", { nullable: true }),
  clientId: string("0+"),
  clientHost: string("0+"),
  subscribedTopicNames: array("0+", "string")
})
export type ShareGroupMemberMetadataValue = TypeOf<typeof ShareGroupMemberMetadataValue>

export const ShareGroupMetadataKey = message("ShareGroupMetadataKey", KEY, group)
export const ShareGroupMetadataValue = message("ShareGroupMetadataValue", VALUE, {
  epoch: int32("0+"),
  metadataHash: int64("0+")
})
export type ShareGroupMetadataValue = TypeOf<typeof ShareGroupMetadataValue>

export const ShareGroupTargetAssignmentMetadataKey = message("ShareGroupTargetAssignmentMetadataKey", KEY, group)
export const ShareGroupTargetAssignmentMetadataValue = message("ShareGroupTargetAssignmentMetadataValue", VALUE, {
  assignmentEpoch: int32("0+"),
  assignmentTimestamp: int64("0+", { tag: 0, ignorable: true })
})
export type ShareGroupTargetAssignmentMetadataValue = TypeOf<typeof ShareGroupTargetAssignmentMetadataValue>

export const ShareGroupTargetAssignmentMemberKey = message("ShareGroupTargetAssignmentMemberKey", KEY, member)
export const ShareGroupTargetAssignmentMemberValue = message("ShareGroupTargetAssignmentMemberValue", VALUE, {
  topicPartitions
})
export type ShareGroupTargetAssignmentMemberValue = TypeOf<typeof ShareGroupTargetAssignmentMemberValue>

export const ShareGroupCurrentMemberAssignmentKey = message("ShareGroupCurrentMemberAssignmentKey", KEY, member)
export const ShareGroupCurrentMemberAssignmentValue = message("ShareGroupCurrentMemberAssignmentValue", VALUE, {
  memberEpoch: int32("0+"),
  previousMemberEpoch: int32("0+"),
  state: int8("0+"),
  assignedPartitions: topicPartitions
})
export type ShareGroupCurrentMemberAssignmentValue = TypeOf<typeof ShareGroupCurrentMemberAssignmentValue>

export const SharePartitionKey = message("SharePartitionKey", KEY, {
  ...group,
  topicId: uuid("0"),
  partition: int32("0")
})
export const SharePartitionValue = message("SharePartitionValue", VALUE, {
  /** A metadata offset at which the topic existed. A node with older metadata cannot tell whether it was deleted. */
  metadataOffset: int64("0+"),
  /** The topic's partition count when the group first used it. */
  initialPartitions: int32("0+"),
  leaderEpoch: int32("0+"),
  /** The id of the latest claim, or null if the partition is unclaimed. */
  owner: string("0+", { nullable: true }),
  sequence: int64("0+"),
  /** An encoded `DeliveryState`. */
  state: bytes("0+")
})
export type SharePartitionValue = TypeOf<typeof SharePartitionValue>
