/**
 * Produce: appends record batches, one batch per partition.
 *
 * - v3: transactional id; record format 2 only (KIP-98). Older versions use older formats and are not decoded.
 * - v5: log start offset in the response (KIP-107).
 * - v7: zstd compression (KIP-110).
 * - v8: per-record errors and an error message in the response (KIP-467).
 * - v9: flexible.
 * - v10: the new leader in tagged fields of the response (KIP-951).
 * - v11: TRANSACTION_ABORTABLE (KIP-890).
 * - v12: a transactional produce implicitly adds its partition to the transaction (transactions v2, KIP-890).
 * - v13: topic ids instead of names (KIP-516). Exactly one of `name` and `topicId` is on the wire.
 *
 * `records` can be null on the wire; the handler rejects that with INVALID_RECORD. With acks=0 there is no response.
 */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, records, string, struct, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"

export const ProduceRequest = message(
  "ProduceRequest",
  { versions: "3-13", flexible: "9+" },
  {
    transactionalId: string("3+", { nullable: true, default: null }),
    acks: int16("0+"),
    timeoutMs: int32("0+"),
    topicData: array("0+", {
      name: string("0-12", { ignorable: true, mapKey: true }),
      topicId: uuid("13+", { ignorable: true, mapKey: true }),
      partitionData: array("0+", {
        index: int32("0+"),
        records: records("0+", { nullable: true })
      })
    })
  }
)
export type ProduceRequest = TypeOf<typeof ProduceRequest>

export const ProduceResponse = message(
  "ProduceResponse",
  { versions: "3-13", flexible: "9+" },
  {
    responses: array("0+", {
      name: string("0-12", { ignorable: true, mapKey: true }),
      topicId: uuid("13+", { ignorable: true, mapKey: true }),
      partitionResponses: array("0+", {
        index: int32("0+"),
        errorCode: int16("0+"),
        baseOffset: int64("0+"),
        logAppendTimeMs: int64("2+", { default: -1, ignorable: true }),
        logStartOffset: int64("5+", { default: -1, ignorable: true }),
        recordErrors: array(
          "8+",
          {
            batchIndex: int32("8+"),
            batchIndexErrorMessage: string("8+", { nullable: true, default: null })
          },
          { ignorable: true }
        ),
        errorMessage: string("8+", { nullable: true, default: null, ignorable: true }),
        currentLeader: struct(
          "10+",
          {
            leaderId: int32("10+", { default: -1 }),
            leaderEpoch: int32("10+", { default: -1 })
          },
          { tag: 0 }
        )
      })
    }),
    throttleTimeMs: int32("1+", { ignorable: true }),
    nodeEndpoints: array(
      "10+",
      {
        nodeId: int32("10+", { mapKey: true }),
        host: string("10+"),
        port: int32("10+"),
        rack: string("10+", { nullable: true, default: null })
      },
      { tag: 0 }
    )
  }
)
export type ProduceResponse = TypeOf<typeof ProduceResponse>

// Versions 0-2 are advertised because librdkafka before 2.11.1 silently stops compressing if the minimum is above 0
// (KAFKA-18659). They are not decoded, because they use the older record formats.
export const ProduceApi = changingApi(0, "Produce", ProduceRequest, ProduceResponse, {
  goesTo: toLeaders,
  minVersion: 0
})
