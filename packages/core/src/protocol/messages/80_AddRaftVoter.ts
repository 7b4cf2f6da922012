/**
 * AddRaftVoter: adds a voter to the metadata quorum (KIP-853).
 *
 * - v1: whether the response waits until the new voter set is committed (KIP-1186).
 */
import { changingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, message, string, type TypeOf, uint16, uuid } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const AddRaftVoterRequest = message(
  "AddRaftVoterRequest",
  { versions: "0-1", flexible: "0+" },
  {
    clusterId: string("0+", { nullable: true }),
    timeoutMs: int32("0+"),
    voterId: int32("0+"),
    voterDirectoryId: uuid("0+"),
    listeners: array("0+", { name: string("0+", { mapKey: true }), host: string("0+"), port: uint16("0+") }),
    ackWhenCommitted: bool("1+", { default: true })
  }
)
export type AddRaftVoterRequest = TypeOf<typeof AddRaftVoterRequest>

export const AddRaftVoterResponse = message(
  "AddRaftVoterResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, ignorable: true })
  }
)
export type AddRaftVoterResponse = TypeOf<typeof AddRaftVoterResponse>

export const AddRaftVoterApi = changingApi(80, "AddRaftVoter", AddRaftVoterRequest, AddRaftVoterResponse, {
  goesTo: toController
})
