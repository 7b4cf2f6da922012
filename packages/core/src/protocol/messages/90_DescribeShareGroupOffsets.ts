/**
 * DescribeShareGroupOffsets: returns the start offsets of share groups (KIP-932).
 *
 * - v1: the lag (KIP-1226).
 */
import { readingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const DescribeShareGroupOffsetsRequest = message(
  "DescribeShareGroupOffsetsRequest",
  { versions: "0-1", flexible: "0+" },
  {
    groups: array("0+", {
      groupId: string("0+"),
      topics: array(
        "0+",
        {
          topicName: string("0+"),
          partitions: array("0+", "int32")
        },
        { nullable: true }
      )
    })
  }
)
export type DescribeShareGroupOffsetsRequest = TypeOf<typeof DescribeShareGroupOffsetsRequest>

export const DescribeShareGroupOffsetsResponse = message(
  "DescribeShareGroupOffsetsResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    groups: array("0+", {
      groupId: string("0+"),
      topics: array("0+", {
        topicName: string("0+"),
        topicId: uuid("0+"),
        partitions: array("0+", {
          partitionIndex: int32("0+"),
          startOffset: int64("0+"),
          leaderEpoch: int32("0+"),
          lag: int64("1+", { default: -1, ignorable: true }),
          errorCode: int16("0+"),
          errorMessage: string("0+", { nullable: true, default: null }),
          /** The records that were deleted before the group finished them. Kafka does not have this field. */
          deleted: int64("0+", { tag: 30_000 })
        })
      }),
      errorCode: int16("0+"),
      errorMessage: string("0+", { nullable: true, default: null })
    })
  }
)
export type DescribeShareGroupOffsetsResponse = TypeOf<typeof DescribeShareGroupOffsetsResponse>

export const DescribeShareGroupOffsetsApi = readingApi(
  90,
  "DescribeShareGroupOffsets",
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
  { goesTo: ({ groups }) => toGroup(groups?.[0]?.groupId) }
)
