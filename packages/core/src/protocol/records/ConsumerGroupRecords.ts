/**
 * Descriptors for the consumer group records in `__consumer_offsets` (KIP-848). Each independently changing part of a
 * group's state has its own record type.
 *
 * | key type | content |
 * |---|---|
 * | 3 | the group epoch |
 * | 5 | a member's subscription and identity |
 * | 6 | the target assignment epoch |
 * | 7 | a member's target assignment |
 * | 8 | a member's current assignment and pending revocations |
 * | 16 | a regular expression and the topics that it matched |
 *
 * Kafka replaced type 4 (partition metadata) with a hash in type 3 (KIP-1101), so it is not supported. A null value is
 * a tombstone. `classicMemberMetadata` is a tagged struct whose default in Kafka is an empty struct, so null is written
 * explicitly.
 */
import { array, bytes, int8, int32, int64, message, string, struct, type TypeOf, uuid } from "../codec/Descriptor.ts"

export const ConsumerGroupMetadataKey = message(
  "ConsumerGroupMetadataKey",
  { versions: "0", flexible: "none" },
  {
    groupId: string("0")
  }
)
export type ConsumerGroupMetadataKey = TypeOf<typeof ConsumerGroupMetadataKey>

export const ConsumerGroupMetadataValue = message(
  "ConsumerGroupMetadataValue",
  { versions: "0", flexible: "0+" },
  {
    epoch: int32("0+"),
    metadataHash: int64("0+", { tag: 0 })
  }
)
export type ConsumerGroupMetadataValue = TypeOf<typeof ConsumerGroupMetadataValue>

export const ConsumerGroupMemberMetadataKey = message(
  "ConsumerGroupMemberMetadataKey",
  { versions: "0", flexible: "none" },
  {
    groupId: string("0"),
    memberId: string("0")
  }
)
export type ConsumerGroupMemberMetadataKey = TypeOf<typeof ConsumerGroupMemberMetadataKey>

export const ConsumerGroupMemberMetadataValue = message(
  "ConsumerGroupMemberMetadataValue",
  { versions: "0", flexible: "0+" },
  {
    instanceId: string("0+", { nullable: true }),
    rackId: string("0+", { nullable: true }),
    clientId: string("0+"),
    clientHost: string("0+"),
    subscribedTopicNames: array("0+", "string"),
    subscribedTopicRegex: string("0+", { nullable: true }),
    rebalanceTimeoutMs: int32("0+", { default: -1 }),
    serverAssignor: string("0+", { nullable: true }),
    classicMemberMetadata: struct(
      "0+",
      {
        sessionTimeoutMs: int32("0+"),
        supportedProtocols: array("0+", {
          name: string("0+"),
          metadata: bytes("0+")
        })
      },
      { nullable: true, tag: 0 }
    )
  }
)
export type ConsumerGroupMemberMetadataValue = TypeOf<typeof ConsumerGroupMemberMetadataValue>

export const ConsumerGroupTargetAssignmentMetadataKey = message(
  "ConsumerGroupTargetAssignmentMetadataKey",
  { versions: "0", flexible: "none" },
  {
    groupId: string("0")
  }
)
export type ConsumerGroupTargetAssignmentMetadataKey = TypeOf<typeof ConsumerGroupTargetAssignmentMetadataKey>

export const ConsumerGroupTargetAssignmentMetadataValue = message(
  "ConsumerGroupTargetAssignmentMetadataValue",
  { versions: "0", flexible: "0+" },
  {
    assignmentEpoch: int32("0+"),
    assignmentTimestamp: int64("0+", { tag: 0, ignorable: true })
  }
)
export type ConsumerGroupTargetAssignmentMetadataValue = TypeOf<typeof ConsumerGroupTargetAssignmentMetadataValue>

export const ConsumerGroupTargetAssignmentMemberKey = message(
  "ConsumerGroupTargetAssignmentMemberKey",
  { versions: "0", flexible: "none" },
  {
    groupId: string("0"),
    memberId: string("0")
  }
)
export type ConsumerGroupTargetAssignmentMemberKey = TypeOf<typeof ConsumerGroupTargetAssignmentMemberKey>

export const ConsumerGroupTargetAssignmentMemberValue = message(
  "ConsumerGroupTargetAssignmentMemberValue",
  { versions: "0", flexible: "0+" },
  {
    topicPartitions: array("0+", {
      topicId: uuid("0+"),
      partitions: array("0+", "int32")
    })
  }
)
export type ConsumerGroupTargetAssignmentMemberValue = TypeOf<typeof ConsumerGroupTargetAssignmentMemberValue>

export const ConsumerGroupCurrentMemberAssignmentKey = message(
  "ConsumerGroupCurrentMemberAssignmentKey",
  { versions: "0", flexible: "none" },
  {
    groupId: string("0"),
    memberId: string("0")
  }
)
export type ConsumerGroupCurrentMemberAssignmentKey = TypeOf<typeof ConsumerGroupCurrentMemberAssignmentKey>

const topicPartitions = {
  topicId: uuid("0+"),
  partitions: array("0+", "int32"),
  assignmentEpochs: array("0+", "int32", { nullable: true, tag: 0 })
}

export const ConsumerGroupCurrentMemberAssignmentValue = message(
  "ConsumerGroupCurrentMemberAssignmentValue",
  { versions: "0", flexible: "0+" },
  {
    memberEpoch: int32("0+"),
    previousMemberEpoch: int32("0+"),
    state: int8("0+"),
    assignedPartitions: array("0+", topicPartitions),
    partitionsPendingRevocation: array("0+", topicPartitions)
  }
)
export type ConsumerGroupCurrentMemberAssignmentValue = TypeOf<typeof ConsumerGroupCurrentMemberAssignmentValue>

export const ConsumerGroupRegularExpressionKey = message(
  "ConsumerGroupRegularExpressionKey",
  { versions: "0", flexible: "none" },
  {
    groupId: string("0"),
    regularExpression: string("0")
  }
)
export type ConsumerGroupRegularExpressionKey = TypeOf<typeof ConsumerGroupRegularExpressionKey>

export const ConsumerGroupRegularExpressionValue = message(
  "ConsumerGroupRegularExpressionValue",
  { versions: "0", flexible: "0+" },
  {
    topics: array("0+", "string"),
    version: int64("0+"),
    timestamp: int64("0+")
  }
)
export type ConsumerGroupRegularExpressionValue = TypeOf<typeof ConsumerGroupRegularExpressionValue>
