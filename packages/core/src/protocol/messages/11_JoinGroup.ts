/**
 * JoinGroup: joins the next generation of a classic group.
 *
 * - v1: a separate rebalance timeout; v0 uses the session timeout (KIP-62).
 * - v4: the first join returns MEMBER_ID_REQUIRED and an id to rejoin with (KIP-394).
 * - v5: static membership (KIP-345). v6: flexible.
 * - v7: the response includes the protocol type (KIP-559), and `protocolName` is nullable.
 * - v8: a reason for the join (KIP-800). v9: the leader can be told to skip the assignment (KIP-814).
 *
 * Only the response to the leader lists the members.
 */
import { changingApi } from "../codec/Api.ts"
import { array, bool, bytes, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const JoinGroupRequest = message(
  "JoinGroupRequest",
  { versions: "0-9", flexible: "6+" },
  {
    groupId: string("0+"),
    sessionTimeoutMs: int32("0+"),
    rebalanceTimeoutMs: int32("1+", { default: -1, ignorable: true }),
    memberId: string("0+"),
    groupInstanceId: string("5+", { nullable: true, default: null }),
    protocolType: string("0+"),
    protocols: array("0+", {
      name: string("0+", { mapKey: true }),
      metadata: bytes("0+")
    }),
    reason: string("8+", { nullable: true, default: null, ignorable: true })
  }
)
export type JoinGroupRequest = TypeOf<typeof JoinGroupRequest>

export const JoinGroupResponse = message(
  "JoinGroupResponse",
  { versions: "0-9", flexible: "6+" },
  {
    throttleTimeMs: int32("2+", { ignorable: true }),
    errorCode: int16("0+"),
    generationId: int32("0+", { default: -1 }),
    protocolType: string("7+", { nullable: true, default: null, ignorable: true }),
    protocolName: string("0+", { nullable: "7+" }),
    leader: string("0+"),
    skipAssignment: bool("9+"),
    memberId: string("0+"),
    members: array("0+", {
      memberId: string("0+"),
      groupInstanceId: string("5+", { nullable: true, default: null, ignorable: true }),
      metadata: bytes("0+")
    })
  }
)
export type JoinGroupResponse = TypeOf<typeof JoinGroupResponse>

export const JoinGroupApi = changingApi(11, "JoinGroup", JoinGroupRequest, JoinGroupResponse, {
  goesTo: ({ groupId }) => toGroup(groupId)
})
