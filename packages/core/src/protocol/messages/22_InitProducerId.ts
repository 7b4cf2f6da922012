/**
 * InitProducerId: assigns a producer id and epoch. With a transactional id, it also fences earlier producers (KIP-98).
 *
 * - v2: flexible. v3: a producer can send its current id to bump the epoch (KIP-360).
 * - v4: PRODUCER_FENCED (KIP-588). v5: TRANSACTION_ABORTABLE (KIP-890). v6: two-phase commit (KIP-939).
 */
import { changingApi } from "../codec/Api.ts"
import { bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toAny, toTransaction } from "../codec/Destination.ts"

export const InitProducerIdRequest = message(
  "InitProducerIdRequest",
  { versions: "0-6", flexible: "2+" },
  {
    transactionalId: string("0+", { nullable: true }),
    transactionTimeoutMs: int32("0+"),
    producerId: int64("3+", { default: -1 }),
    producerEpoch: int16("3+", { default: -1 }),
    enable2Pc: bool("6+"),
    keepPreparedTxn: bool("6+")
  }
)
export type InitProducerIdRequest = TypeOf<typeof InitProducerIdRequest>

export const InitProducerIdResponse = message(
  "InitProducerIdResponse",
  { versions: "0-6", flexible: "2+" },
  {
    throttleTimeMs: int32("0+", { ignorable: true }),
    errorCode: int16("0+"),
    producerId: int64("0+", { default: -1 }),
    producerEpoch: int16("0+"),
    ongoingTxnProducerId: int64("6+", { default: -1 }),
    ongoingTxnProducerEpoch: int16("6+", { default: -1 })
  }
)
export type InitProducerIdResponse = TypeOf<typeof InitProducerIdResponse>

/** The timeout in a request that only aborts a transaction. No producer could work with it, so the audit log tells them apart. */
export const TERMINATION_TIMEOUT_MS = 1

// Version 6 (two-phase commit) is not advertised, because it is unstable in Kafka.
export const InitProducerIdApi = changingApi(22, "InitProducerId", InitProducerIdRequest, InitProducerIdResponse, {
  goesTo: ({ transactionalId }) => (typeof transactionalId === "string" ? toTransaction(transactionalId) : toAny()),
  maxVersion: 5
})
