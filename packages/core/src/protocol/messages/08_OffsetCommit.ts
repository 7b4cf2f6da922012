/**
 * OffsetCommit: stores a group's offsets.
 *
 * - v2-4: a retention time, with -1 for the broker's default. Removed in v5 (KIP-211).
 * - v6: leader epoch of the committed record (KIP-320). v7: static membership (KIP-345). v8: flexible.
 * - v9: consumer groups (KIP-848), with the member epoch in `generationIdOrMemberEpoch`, and STALE_MEMBER_EPOCH.
 * - v10: topic ids instead of names (KIP-848).
 *
 * Generation -1 with an empty member id is a commit from a non-member, which is allowed if the group is empty.
 */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const OffsetCommitRequest = message(
  "OffsetCommitRequest",
  { versions: "2-10", flexible: "8+" },
  {
    groupId: string("0+"),
    generationIdOrMemberEpoch: int32("1+", { default: -1, ignorable: true }),
    memberId: string("1+", { ignorable: true }),
    groupInstanceId: string("7+", { nullable: true, default: null }),
    retentionTimeMs: int64("2-4", { default: -1, ignorable: true }),
    topics: array("0+", {
      name: string("0-9", { ignorable: true }),
      topicId: uuid("10+", { ignorable: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        committedOffset: int64("0+"),
        committedLeaderEpoch: int32("6+", { default: -1, ignorable: true }),
        committedMetadata: string("0+", { nullable: true })
      })
    })
  }
)
export type OffsetCommitRequest = TypeOf<typeof OffsetCommitRequest>

export const OffsetCommitResponse = message(
  "OffsetCommitResponse",
  { versions: "2-10", flexible: "8+" },
  {
    throttleTimeMs: int32("3+", { ignorable: true }),
    topics: array("0+", {
      name: string("0-9", { ignorable: true }),
      topicId: uuid("10+", { ignorable: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+")
      })
    })
  }
)
export type OffsetCommitResponse = TypeOf<typeof OffsetCommitResponse>

export const OffsetCommitApi = changingApi(8, "OffsetCommit", OffsetCommitRequest, OffsetCommitResponse, {
  goesTo: ({ groupId }) => toGroup(groupId)
})
