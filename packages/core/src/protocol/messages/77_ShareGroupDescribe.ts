/** ShareGroupDescribe: describes share groups, with their members and assignments (KIP-932). */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, message, string, struct, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const ShareGroupDescribeRequest = message(
  "ShareGroupDescribeRequest",
  { versions: "1", flexible: "0+" },
  {
    groupIds: array("0+", "string"),
    includeAuthorizedOperations: bool("0+")
  }
)
export type ShareGroupDescribeRequest = TypeOf<typeof ShareGroupDescribeRequest>

export const ShareGroupDescribeResponse = message(
  "ShareGroupDescribeResponse",
  { versions: "1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    groups: array("0+", {
      errorCode: int16("0+"),
      errorMessage: string("0+", { nullable: true, default: null }),
      groupId: string("0+"),
      groupState: string("0+"),
      groupEpoch: int32("0+"),
      assignmentEpoch: int32("0+"),
      assignorName: string("0+"),
      members: array("0+", {
        memberId: string("0+"),
        rackId: string("0+", { nullable: true, default: null }),
        memberEpoch: int32("0+"),
        clientId: string("0+"),
        clientHost: string("0+"),
        subscribedTopicNames: array("0+", "string"),
        assignment: struct("0+", {
          topicPartitions: array("0+", {
            topicId: uuid("0+"),
            topicName: string("0+"),
            partitions: array("0+", "int32")
          })
        })
      }),
      authorizedOperations: int32("0+", { default: -2147483648 })
    })
  }
)
export type ShareGroupDescribeResponse = TypeOf<typeof ShareGroupDescribeResponse>

export const ShareGroupDescribeApi = readingApi(
  77,
  "ShareGroupDescribe",
  ShareGroupDescribeRequest,
  ShareGroupDescribeResponse,
  { goesTo: ({ groupIds }) => toGroup(groupIds?.[0]) }
)
