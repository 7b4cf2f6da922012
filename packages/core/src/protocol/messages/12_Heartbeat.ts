/**
 * Heartbeat: keeps a member of a classic group alive. REBALANCE_IN_PROGRESS tells the member to rejoin.
 *
 * - v3: static membership (KIP-345). v4: flexible.
 */
import { changingApi } from "../codec/Api.ts"
import { int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const HeartbeatRequest = message(
  "HeartbeatRequest",
  { versions: "0-4", flexible: "4+" },
  {
    groupId: string("0+"),
    generationId: int32("0+"),
    memberId: string("0+"),
    groupInstanceId: string("3+", { nullable: true, default: null })
  }
)
export type HeartbeatRequest = TypeOf<typeof HeartbeatRequest>

export const HeartbeatResponse = message(
  "HeartbeatResponse",
  { versions: "0-4", flexible: "4+" },
  {
    throttleTimeMs: int32("1+", { ignorable: true }),
    errorCode: int16("0+")
  }
)
export type HeartbeatResponse = TypeOf<typeof HeartbeatResponse>

export const HeartbeatApi = changingApi(12, "Heartbeat", HeartbeatRequest, HeartbeatResponse, {
  goesTo: ({ groupId }) => toGroup(groupId)
})
