/**
 * ShareGroupHeartbeat: a member joins a share group, receives its assignment, stays in the group or leaves it (KIP-932).
 *
 * The member epoch is 0 to join and -1 to leave. Null fields mean "unchanged".
 */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, message, string, struct, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const ShareGroupHeartbeatRequest = message(
  "ShareGroupHeartbeatRequest",
  { versions: "1", flexible: "0+" },
  {
    groupId: string("0+"),
    memberId: string("0+"),
    memberEpoch: int32("0+"),
    rackId: string("0+", { nullable: true, default: null }),
    subscribedTopicNames: array("0+", "string", { nullable: true, default: null })
  }
)
export type ShareGroupHeartbeatRequest = TypeOf<typeof ShareGroupHeartbeatRequest>

export const ShareGroupHeartbeatResponse = message(
  "ShareGroupHeartbeatResponse",
  { versions: "1", flexible: "0+" },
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
        topicPartitions: array("0+", {
          topicId: uuid("0+"),
          partitions: array("0+", "int32")
        })
      },
      { nullable: true, default: null }
    )
  }
)
export type ShareGroupHeartbeatResponse = TypeOf<typeof ShareGroupHeartbeatResponse>

export const ShareGroupHeartbeatApi = changingApi(
  76,
  "ShareGroupHeartbeat",
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
  { goesTo: ({ groupId }) => toGroup(groupId) }
)
