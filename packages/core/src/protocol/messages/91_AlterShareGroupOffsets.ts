/** AlterShareGroupOffsets: sets the start offsets of an empty share group (KIP-932). */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const AlterShareGroupOffsetsRequest = message(
  "AlterShareGroupOffsetsRequest",
  { versions: "0", flexible: "0+" },
  {
    groupId: string("0+"),
    topics: array("0+", {
      topicName: string("0+", { mapKey: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        startOffset: int64("0+")
      })
    })
  }
)
export type AlterShareGroupOffsetsRequest = TypeOf<typeof AlterShareGroupOffsetsRequest>

export const AlterShareGroupOffsetsResponse = message(
  "AlterShareGroupOffsetsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    responses: array("0+", {
      topicName: string("0+", { mapKey: true }),
      topicId: uuid("0+"),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: string("0+", { nullable: true, default: null })
      })
    })
  }
)
export type AlterShareGroupOffsetsResponse = TypeOf<typeof AlterShareGroupOffsetsResponse>

export const AlterShareGroupOffsetsApi = changingApi(
  91,
  "AlterShareGroupOffsets",
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  { goesTo: ({ groupId }) => toGroup(groupId) }
)
