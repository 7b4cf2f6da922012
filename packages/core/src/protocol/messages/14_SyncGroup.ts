/**
 * SyncGroup: the leader submits the assignment for a generation, and each member receives its part.
 *
 * - v3: static membership (KIP-345). v4: flexible.
 * - v5: both sides send the protocol type and name, which must match (KIP-559).
 */
import { changingApi } from "../codec/Api.ts"
import { array, bytes, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const SyncGroupRequest = message(
  "SyncGroupRequest",
  { versions: "0-5", flexible: "4+" },
  {
    groupId: string("0+"),
    generationId: int32("0+"),
    memberId: string("0+"),
    groupInstanceId: string("3+", { nullable: true, default: null }),
    protocolType: string("5+", { nullable: true, default: null, ignorable: true }),
    protocolName: string("5+", { nullable: true, default: null, ignorable: true }),
    assignments: array("0+", {
      memberId: string("0+"),
      assignment: bytes("0+")
    })
  }
)
export type SyncGroupRequest = TypeOf<typeof SyncGroupRequest>

export const SyncGroupResponse = message(
  "SyncGroupResponse",
  { versions: "0-5", flexible: "4+" },
  {
    throttleTimeMs: int32("1+", { ignorable: true }),
    errorCode: int16("0+"),
    protocolType: string("5+", { nullable: true, default: null, ignorable: true }),
    protocolName: string("5+", { nullable: true, default: null, ignorable: true }),
    assignment: bytes("0+")
  }
)
export type SyncGroupResponse = TypeOf<typeof SyncGroupResponse>

export const SyncGroupApi = changingApi(14, "SyncGroup", SyncGroupRequest, SyncGroupResponse, {
  goesTo: ({ groupId }) => toGroup(groupId)
})
