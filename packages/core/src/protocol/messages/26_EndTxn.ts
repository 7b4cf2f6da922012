/**
 * EndTxn: commits or aborts a transaction (KIP-98).
 *
 * - v2: PRODUCER_FENCED (KIP-588). v3: flexible. v4: TRANSACTION_ABORTABLE (KIP-890).
 * - v5: bumps the epoch, and returns the producer id and epoch to use next (transactions v2, KIP-890).
 */
import { changingApi } from "../codec/Api.ts"
import { bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toTransaction } from "../codec/Destination.ts"

export const EndTxnRequest = message(
  "EndTxnRequest",
  { versions: "0-5", flexible: "3+" },
  {
    transactionalId: string("0+"),
    producerId: int64("0+"),
    producerEpoch: int16("0+"),
    committed: bool("0+")
  }
)
export type EndTxnRequest = TypeOf<typeof EndTxnRequest>

export const EndTxnResponse = message(
  "EndTxnResponse",
  { versions: "0-5", flexible: "3+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    producerId: int64("5+", { default: -1, ignorable: true }),
    producerEpoch: int16("5+", { default: -1, ignorable: true })
  }
)
export type EndTxnResponse = TypeOf<typeof EndTxnResponse>

export const EndTxnApi = changingApi(26, "EndTxn", EndTxnRequest, EndTxnResponse, {
  goesTo: ({ transactionalId }) => toTransaction(transactionalId)
})
