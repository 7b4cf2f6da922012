/**
 * ConsumerGroupHeartbeat: the single request with which a member joins a consumer group, reports its state, receives
 * its assignment and leaves (KIP-848).
 *
 * - v1: subscription by regular expression; the member generates its own id (KIP-1082).
 *
 * The member epoch is 0 to join, -1 to leave, and -2 for a static member to leave temporarily. Null fields mean
 * "unchanged".
 */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, message, string, struct, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const ConsumerGroupHeartbeatRequest = message(
  "ConsumerGroupHeartbeatRequest",
  { versions: "0-1", flexible: "0+" },
  {
    groupId: string("0+"),
    memberId: string("0+"),
    memberEpoch: int32("0+"),
    instanceId: string("0+", { nullable: true, default: null }),
    rackId: string("0+", { nullable: true, default: null }),
    rebalanceTimeoutMs: int32("0+", { default: -1 }),
    subscribedTopicNames: array("0+", "string", { nullable: true, default: null }),
    subscribedTopicRegex: string("1+", { nullable: true, default: null }),
    serverAssignor: string("0+", { nullable: true, default: null }),
    topicPartitions: array(
      "0+",
      {
        topicId: uuid("0+"),
        partitions: array("0+", "int32")
      },
      { nullable: true, default: null }
    )
  }
)
export type ConsumerGroupHeartbeatRequest = TypeOf<typeof ConsumerGroupHeartbeatRequest>

const topicPartitions = {
  topicId: uuid("0+"),
  partitions: array("0+", "int32")
}

export const ConsumerGroupHeartbeatResponse = message(
  "ConsumerGroupHeartbeatResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    memberId: string("0+", { nullable: true, default: null }),
    memberEpoch: int32("0+"),
    heartbeatIntervalMs: int32("0+"),
    assignment: struct(
      "0+",
      {
        topicPartitions: array("0+", topicPartitions)
      },
      { nullable: true, default: null }
    )
  }
)
export type ConsumerGroupHeartbeatResponse = TypeOf<typeof ConsumerGroupHeartbeatResponse>

export const ConsumerGroupHeartbeatApi = changingApi(
  68,
  "ConsumerGroupHeartbeat",
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
  { goesTo: ({ groupId }) => toGroup(groupId) }
)
