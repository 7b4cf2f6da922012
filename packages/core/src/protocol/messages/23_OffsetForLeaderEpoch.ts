/**
 * OffsetForLeaderEpoch: returns the end offset of a leader epoch (KIP-101), for truncation and position validation.
 *
 * - v2: the client's current leader epoch (KIP-320). v3: replica id, or -2 for a client. v4: flexible.
 */
import { readingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"

export const OffsetForLeaderEpochRequest = message(
  "OffsetForLeaderEpochRequest",
  { versions: "2-4", flexible: "4+" },
  {
    replicaId: int32("3+", { default: -2, ignorable: true }),
    topics: array("0+", {
      topic: string("0+", { mapKey: true }),
      partitions: array("0+", {
        partition: int32("0+"),
        currentLeaderEpoch: int32("2+", { default: -1, ignorable: true }),
        leaderEpoch: int32("0+")
      })
    })
  }
)
export type OffsetForLeaderEpochRequest = TypeOf<typeof OffsetForLeaderEpochRequest>

export const OffsetForLeaderEpochResponse = message(
  "OffsetForLeaderEpochResponse",
  { versions: "2-4", flexible: "4+" },
  {
    throttleTimeMs: int32("2+", { ignorable: true }),
    topics: array("0+", {
      topic: string("0+", { mapKey: true }),
      partitions: array("0+", {
        errorCode: int16("0+"),
        partition: int32("0+"),
        leaderEpoch: int32("1+", { default: -1, ignorable: true }),
        endOffset: int64("0+", { default: -1 })
      })
    })
  }
)
export type OffsetForLeaderEpochResponse = TypeOf<typeof OffsetForLeaderEpochResponse>

export const OffsetForLeaderEpochApi = readingApi(
  23,
  "OffsetForLeaderEpoch",
  OffsetForLeaderEpochRequest,
  OffsetForLeaderEpochResponse,
  { goesTo: toLeaders }
)
