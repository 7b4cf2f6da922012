/**
 * OffsetFetch: returns the committed offsets of one group (up to v7) or several groups (from v8).
 *
 * - v2: null topics means all topics; a group-level error code. v5: leader epochs (KIP-320). v6: flexible.
 * - v7: `requireStable`, with UNSTABLE_OFFSET_COMMIT for offsets in an open transaction (KIP-447).
 * - v8: `groups` replaces `groupId` and `topics` (KIP-709).
 * - v9: member id and epoch, validated for consumer groups (KIP-848). v10: topic ids instead of names.
 *
 * A partition without a commit has offset -1 and no error.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const OffsetFetchRequest = message(
  "OffsetFetchRequest",
  { versions: "1-10", flexible: "6+" },
  {
    groupId: string("0-7"),
    topics: array(
      "0-7",
      {
        name: string("0-7"),
        partitionIndexes: array("0-7", "int32")
      },
      { nullable: "2-7" }
    ),
    groups: array("8+", {
      groupId: string("8+"),
      memberId: string("9+", { nullable: true, default: null, ignorable: true }),
      memberEpoch: int32("9+", { default: -1, ignorable: true }),
      topics: array(
        "8+",
        {
          name: string("8-9", { ignorable: true }),
          topicId: uuid("10+", { ignorable: true }),
          partitionIndexes: array("8+", "int32")
        },
        { nullable: true }
      )
    }),
    requireStable: bool("7+"),
    /** chronik-effect only: returns empty metadata, which can otherwise be most of the response. */
    omitsMetadata: bool("8+", { tag: 30_000, ignorable: true })
  }
)
export type OffsetFetchRequest = TypeOf<typeof OffsetFetchRequest>

export const OffsetFetchResponse = message(
  "OffsetFetchResponse",
  { versions: "1-10", flexible: "6+" },
  {
    throttleTimeMs: int32("3+", { ignorable: true }),
    topics: array("0-7", {
      name: string("0-7"),
      partitions: array("0-7", {
        partitionIndex: int32("0-7"),
        committedOffset: int64("0-7"),
        committedLeaderEpoch: int32("5-7", { default: -1, ignorable: true }),
        metadata: string("0-7", { nullable: true }),
        errorCode: int16("0-7")
      })
    }),
    errorCode: int16("2-7", { ignorable: true }),
    groups: array("8+", {
      groupId: string("8+"),
      topics: array("8+", {
        name: string("8-9", { ignorable: true }),
        topicId: uuid("10+", { ignorable: true }),
        partitions: array("8+", {
          partitionIndex: int32("8+"),
          committedOffset: int64("8+"),
          committedLeaderEpoch: int32("8+", { default: -1, ignorable: true }),
          metadata: string("8+", { nullable: true }),
          errorCode: int16("8+")
        })
      }),
      errorCode: int16("8+")
    })
  }
)
export type OffsetFetchResponse = TypeOf<typeof OffsetFetchResponse>

export const OffsetFetchApi = readingApi(9, "OffsetFetch", OffsetFetchRequest, OffsetFetchResponse, {
  goesTo: ({ groupId, groups }) => toGroup(groups?.[0]?.groupId ?? groupId)
})
