/**
 * ShareFetch: acknowledges records and acquires more, within a share session (KIP-932).
 *
 * - v2: the record-limit acquire mode (KIP-1206) and lock renewal (KIP-1222).
 *
 * The session epoch is 0 to open a session and -1 to close it. The response has whole batches, and the member owns only
 * the offsets in `acquiredRecords`.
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
  records,
  string,
  struct,
  type TypeOf,
  uuid
} from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"

export const ShareFetchRequest = message(
  "ShareFetchRequest",
  { versions: "1-2", flexible: "0+" },
  {
    groupId: string("0+", { nullable: true, default: null }),
    memberId: string("0+", { nullable: true }),
    shareSessionEpoch: int32("0+"),
    maxWaitMs: int32("0+"),
    minBytes: int32("0+"),
    maxBytes: int32("0+", { default: 0x7fffffff }),
    maxRecords: int32("1+"),
    batchSize: int32("1+"),
    shareAcquireMode: int8("2+", { ignorable: true }),
    isRenewAck: bool("2+"),
    topics: array("0+", {
      topicId: uuid("0+", { mapKey: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+", { mapKey: true }),
        partitionMaxBytes: int32("0"),
        acknowledgementBatches: array("0+", {
          firstOffset: int64("0+"),
          lastOffset: int64("0+"),
          acknowledgeTypes: array("0+", "int8"),
          /** A value of `STANDS_FOR`. Kafka does not have this field, and ignores it. */
          standsFor: int8("0+", { tag: 30_000 })
        })
      })
    }),
    forgottenTopicsData: array("0+", {
      topicId: uuid("0+"),
      partitions: array("0+", "int32")
    })
  }
)
export type ShareFetchRequest = TypeOf<typeof ShareFetchRequest>

export const ShareFetchResponse = message(
  "ShareFetchResponse",
  { versions: "1-2", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    acquisitionLockTimeoutMs: int32("1+"),
    responses: array("0+", {
      topicId: uuid("0+", { mapKey: true }),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: string("0+", { nullable: true, default: null }),
        acknowledgeErrorCode: int16("0+"),
        acknowledgeErrorMessage: string("0+", { nullable: true, default: null }),
        currentLeader: struct("0+", {
          leaderId: int32("0+"),
          leaderEpoch: int32("0+")
        }),
        records: records("0+"),
        acquiredRecords: array("0+", {
          firstOffset: int64("0+"),
          lastOffset: int64("0+"),
          deliveryCount: int16("0+")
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
export type ShareFetchResponse = TypeOf<typeof ShareFetchResponse>

export const ShareFetchApi = changingApi(78, "ShareFetch", ShareFetchRequest, ShareFetchResponse, { goesTo: toLeaders })
