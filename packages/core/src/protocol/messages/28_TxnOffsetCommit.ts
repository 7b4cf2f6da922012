/**
 * TxnOffsetCommit: commits group offsets that become visible when the transaction commits (KIP-98).
 *
 * - v2: leader epochs (KIP-320). v3: flexible; the member and generation are validated (KIP-447).
 * - v4: TRANSACTION_ABORTABLE (KIP-890).
 * - v5: implicitly adds the offsets to the transaction (transactions v2, KIP-890).
 * - v6: topic ids instead of names (KIP-1319).
 */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toGroup } from "../codec/Destination.ts"

export const TxnOffsetCommitRequest = message(
  "TxnOffsetCommitRequest",
  { versions: "0-6", flexible: "3+" },
  {
    transactionalId: string("0+"),
    groupId: string("0+"),
    producerId: int64("0+"),
    producerEpoch: int16("0+"),
    generationIdOrMemberEpoch: int32("3+", { default: -1 }),
    memberId: string("3+"),
    groupInstanceId: string("3+", { nullable: true, default: null }),
    topics: array("0+", {
      name: string("0-5", { ignorable: true }),
      topicId: uuid("6+", { ignorable: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        committedOffset: int64("0+"),
        committedLeaderEpoch: int32("2+", { default: -1, ignorable: true }),
        committedMetadata: string("0+", { nullable: true })
      })
    })
  }
)
export type TxnOffsetCommitRequest = TypeOf<typeof TxnOffsetCommitRequest>

export const TxnOffsetCommitResponse = message(
  "TxnOffsetCommitResponse",
  { versions: "0-6", flexible: "3+" },
  {
    throttleTimeMs: int32("0+"),
    topics: array("0+", {
      name: string("0-5", { ignorable: true }),
      topicId: uuid("6+", { ignorable: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+")
      })
    })
  }
)
export type TxnOffsetCommitResponse = TypeOf<typeof TxnOffsetCommitResponse>

export const TxnOffsetCommitApi = changingApi(28, "TxnOffsetCommit", TxnOffsetCommitRequest, TxnOffsetCommitResponse, {
  goesTo: ({ groupId }) => toGroup(groupId)
})
