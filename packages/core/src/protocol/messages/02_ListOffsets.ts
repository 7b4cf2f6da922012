/**
 * ListOffsets: looks up the offset for a timestamp or a special timestamp value (-1 for latest, -2 for earliest).
 *
 * - v2: isolation level. v4: leader epochs (KIP-320). v5: OFFSET_NOT_AVAILABLE. v6: flexible.
 * - v7: -3 for the record with the largest timestamp (KIP-734).
 * - v8: -4 for the earliest local offset (KIP-405).
 * - v9: -5 for the last tiered offset (KIP-1005).
 * - v10: a timeout for remote storage lookups (KIP-1075).
 * - v11: -6 for the earliest offset that is pending upload (KIP-1023).
 */
import { readingApi } from "../codec/Api.ts"
import { array, int8, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"

export const ListOffsetsRequest = message(
  "ListOffsetsRequest",
  { versions: "1-11", flexible: "6+" },
  {
    replicaId: int32("0+"),
    isolationLevel: int8("2+"),
    topics: array("0+", {
      name: string("0+"),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        currentLeaderEpoch: int32("4+", { default: -1, ignorable: true }),
        timestamp: int64("0+")
      })
    }),
    timeoutMs: int32("10+", { ignorable: true })
  }
)
export type ListOffsetsRequest = TypeOf<typeof ListOffsetsRequest>

export const ListOffsetsResponse = message(
  "ListOffsetsResponse",
  { versions: "1-11", flexible: "6+" },
  {
    throttleTimeMs: int32("2+", { ignorable: true }),
    topics: array("0+", {
      name: string("0+"),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        timestamp: int64("1+", { default: -1 }),
        offset: int64("1+", { default: -1 }),
        leaderEpoch: int32("4+", { default: -1 })
      })
    })
  }
)
export type ListOffsetsResponse = TypeOf<typeof ListOffsetsResponse>

export const ListOffsetsApi = readingApi(2, "ListOffsets", ListOffsetsRequest, ListOffsetsResponse, {
  goesTo: toLeaders
})
