/**
 * ShareAcknowledge: acknowledges records without acquiring more (KIP-932).
 *
 * - v2: lock renewal (KIP-1222).
 *
 * It shares its session epoch with ShareFetch.
 */
import { changingApi } from "../codec/Api.ts"
import {
  array,
  bool,
  int8,
  int16,
  int32,
  int64,
  message,
  string,
  struct,
  type TypeOf,
  uuid
} from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"

export const ShareAcknowledgeRequest = message(
  "ShareAcknowledgeRequest",
  { versions: "1-2", flexible: "0+" },
  {
    groupId: string("0+", { nullable: true, default: null }),
    memberId: string("0+", { nullable: true }),
    shareSessionEpoch: int32("0+"),
    isRenewAck: bool("2+"),
    topics: array("0+", {
      topicId: uuid("0+", { mapKey: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+", { mapKey: true }),
        acknowledgementBatches: array("0+", {
          firstOffset: int64("0+"),
          lastOffset: int64("0+"),
          acknowledgeTypes: array("0+", "int8"),
          /** A value of `STANDS_FOR`. Kafka does not have this field, and ignores it. */
          standsFor: int8("0+", { tag: 30_000 })
        })
      })
    })
  }
)
export type ShareAcknowledgeRequest = TypeOf<typeof ShareAcknowledgeRequest>

export const ShareAcknowledgeResponse = message(
  "ShareAcknowledgeResponse",
  { versions: "1-2", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    acquisitionLockTimeoutMs: int32("2+", { ignorable: true }),
    responses: array("0+", {
      topicId: uuid("0+", { mapKey: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: string("0+", { nullable: true, default: null }),
        currentLeader: struct("0+", {
          leaderId: int32("0+"),
          leaderEpoch: int32("0+")
        })
      })
    }),
    nodeEndpoints: array("0+", {
      nodeId: int32("0+", { mapKey: true }),
      host: string("0+"),
      port: int32("0+"),
      rack: string("0+", { nullable: true, default: null })
    })
  }
)
export type ShareAcknowledgeResponse = TypeOf<typeof ShareAcknowledgeResponse>

export const ShareAcknowledgeApi = changingApi(
  79,
  "ShareAcknowledge",
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  { goesTo: toLeaders }
)
