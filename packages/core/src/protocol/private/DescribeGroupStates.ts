/**
 * DescribeGroupStates: asks a coordinator for the state of each partition of some groups, or for the causes of conditions
 * in all its groups.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker, toGroup } from "../codec/Destination.ts"
import { DescribeGroupsApi } from "../messages/15_DescribeGroups.ts"

export const DescribeGroupStatesRequest = message(
  "DescribeGroupStatesRequest",
  { versions: "0", flexible: "0+" },
  {
    groupId: string("0+", { nullable: true, default: null }),
    /** Only with a `groupId`. A node of 0.2.0 ignores them. */
    moreGroupIds: array("0+", "string", { tag: 0 }),
    /** Whether the response should have the `rebalances` and `throttled` of the group of `groupId`. */
    includeMembers: bool("0+", { tag: 1 })
  }
)
export type DescribeGroupStatesRequest = TypeOf<typeof DescribeGroupStatesRequest>

export const DescribeGroupStatesResponse = message(
  "DescribeGroupStatesResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    /** Whether a coordinator partition is loading or has no leader, or a share group's leaders were too slow. */
    isPartial: bool("0+"),
    items: array("0+", {
      groupId: string("0+"),
      topic: string("0+"),
      /** For a named group, a `StatePosition`. For all groups, a `Cause`. A newer node may add fields and tags. */
      json: string("0+")
    }),
    /** The clients that the group of `groupId` has recently rejected. */
    rejections: array(
      "0+",
      {
        clientId: string("0+"),
        clientHost: string("0+"),
        errorCode: int16("0+"),
        reason: string("0+"),
        attempts: int64("0+"),
        ageMs: int32("0+")
      },
      { tag: 0 }
    ),
    /** Those of `moreGroupIds` that the response covers. The client asks again for the others. */
    moreGroups: array("0+", { groupId: string("0+"), errorCode: int16("0+") }, { tag: 1 }),
    /** The last rebalances, the newest first. */
    rebalances: array(
      "0+",
      { epoch: int32("0+"), ageMs: int64("0+"), trigger: string("0+"), cause: string("0+") },
      { tag: 2 }
    ),
    /** The members that a quota throttles, and whether every node has said that there are no others. */
    throttled: array("0+", { memberId: string("0+"), quota: string("0+") }, { tag: 3 }),
    listsAllThrottled: bool("0+", { tag: 4 })
  }
)
export type DescribeGroupStatesResponse = TypeOf<typeof DescribeGroupStatesResponse>

export const DescribeGroupStatesApi = {
  ...readingApi(30_007, "DescribeGroupStates", DescribeGroupStatesRequest, DescribeGroupStatesResponse, {
    goesTo: ({ groupId }) => (typeof groupId === "string" ? toGroup(groupId) : toChosenBroker())
  }),
  reportedAs: DescribeGroupsApi
}
