/** CommitMirrorOffsets: stores a group's offsets from another cluster (docs/internals/mirror.md). */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"
import { OffsetCommitApi } from "../messages/08_OffsetCommit.ts"

export const CommitMirrorOffsetsRequest = message(
  "CommitMirrorOffsetsRequest",
  { versions: "0", flexible: "0+" },
  {
    groupId: string("0+"),
    /** "mirror" or "cutover". Each topic's `import.source` must name this phase and this cluster. */
    phase: string("0+"),
    sourceClusterId: string("0+"),
    topics: array("0+", {
      name: string("0+"),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        /** -1 deletes the offset. */
        offset: int64("0+"),
        /** The offset to replace, or -1 for none. If the group has another one, the error is STALE_MEMBER_EPOCH. */
        expectedOffset: int64("0+"),
        metadata: string("0+")
      })
    })
  }
)
export type CommitMirrorOffsetsRequest = TypeOf<typeof CommitMirrorOffsetsRequest>

export const CommitMirrorOffsetsResponse = message(
  "CommitMirrorOffsetsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    topics: array("0+", {
      name: string("0+"),
      partitions: array("0+", { partitionIndex: int32("0+"), errorCode: int16("0+") })
    })
  }
)
export type CommitMirrorOffsetsResponse = TypeOf<typeof CommitMirrorOffsetsResponse>

export const CommitMirrorOffsetsApi = {
  ...changingApi(30_002, "CommitMirrorOffsets", CommitMirrorOffsetsRequest, CommitMirrorOffsetsResponse, {
    goesTo: ({ groupId }) => toGroup(groupId)
  }),
  reportedAs: OffsetCommitApi
}
