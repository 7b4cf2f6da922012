/** DeleteShareGroupOffsets: deletes an empty share group's state for some topics (KIP-932). */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const DeleteShareGroupOffsetsRequest = message(
  "DeleteShareGroupOffsetsRequest",
  { versions: "0", flexible: "0+" },
  {
    groupId: string("0+"),
    topics: array("0+", {
      topicName: string("0+")
    })
  }
)
export type DeleteShareGroupOffsetsRequest = TypeOf<typeof DeleteShareGroupOffsetsRequest>

export const DeleteShareGroupOffsetsResponse = message(
  "DeleteShareGroupOffsetsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    responses: array("0+", {
      topicName: string("0+"),
      topicId: uuid("0+"),
      errorCode: int16("0+"),
      errorMessage: string("0+", { nullable: true, default: null })
    })
  }
)
export type DeleteShareGroupOffsetsResponse = TypeOf<typeof DeleteShareGroupOffsetsResponse>

export const DeleteShareGroupOffsetsApi = changingApi(
  92,
  "DeleteShareGroupOffsets",
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  { goesTo: ({ groupId }) => toGroup(groupId) }
)
