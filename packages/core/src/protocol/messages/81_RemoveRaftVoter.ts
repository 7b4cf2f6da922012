/**
 * RemoveRaftVoter: removes a voter from the metadata quorum (KIP-853).
 */
import { changingApi } from "../codec/Api.ts"
import { int16, int32, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const RemoveRaftVoterRequest = message(
  "RemoveRaftVoterRequest",
  { versions: "0", flexible: "0+" },
  { clusterId: string("0+", { nullable: true }), voterId: int32("0+"), voterDirectoryId: uuid("0+") }
)
export type RemoveRaftVoterRequest = TypeOf<typeof RemoveRaftVoterRequest>

export const RemoveRaftVoterResponse = message(
  "RemoveRaftVoterResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, ignorable: true })
  }
)
export type RemoveRaftVoterResponse = TypeOf<typeof RemoveRaftVoterResponse>

export const RemoveRaftVoterApi = changingApi(81, "RemoveRaftVoter", RemoveRaftVoterRequest, RemoveRaftVoterResponse, {
  goesTo: toController
})
