/** AlterMembership: sets a node's desired membership (`metadata/DesiredMembership`). */
import { changingApi } from "../codec/Api.ts"
import { bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"
import { IncrementalAlterConfigsApi } from "../messages/44_IncrementalAlterConfigs.ts"

export const AlterMembershipRequest = message(
  "AlterMembershipRequest",
  { versions: "0", flexible: "0+" },
  {
    /** It has 64 bits, so that any integer from a user can be encoded, and the broker rejects a wrong one. */
    nodeId: int64("0+"),
    /** "member", "voter", "observer" or "leaving". */
    membership: string("0+"),
    validateOnly: bool("0+")
  }
)
export type AlterMembershipRequest = TypeOf<typeof AlterMembershipRequest>

export const AlterMembershipResponse = message(
  "AlterMembershipResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null })
  }
)
export type AlterMembershipResponse = TypeOf<typeof AlterMembershipResponse>

export const AlterMembershipApi = {
  ...changingApi(30_004, "AlterMembership", AlterMembershipRequest, AlterMembershipResponse, { goesTo: toAny }),
  reportedAs: IncrementalAlterConfigsApi
}
