/**
 * AddPartitionsToTxn: adds partitions to a transaction before they are written to (KIP-98).
 *
 * - v0-3: one transaction, sent by producers in the `v3And...` fields. v2: PRODUCER_FENCED. v3: flexible.
 * - v4: multiple transactions, and verification without adding (`verifyOnly`), intended for brokers (KIP-890).
 * - v5: TRANSACTION_ABORTABLE.
 *
 * The @platformatic/kafka client also sends v4 and v5.
 */
import { changingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toTransaction } from "../codec/Destination.ts"

const addPartitionsToTxnTopic = {
  name: string("0+", { mapKey: true }),
  partitions: array("0+", "int32")
}

export const AddPartitionsToTxnRequest = message(
  "AddPartitionsToTxnRequest",
  { versions: "0-5", flexible: "3+" },
  {
    transactions: array("4+", {
      transactionalId: string("4+", { mapKey: true }),
      producerId: int64("4+"),
      producerEpoch: int16("4+"),
      verifyOnly: bool("4+"),
      topics: array("4+", addPartitionsToTxnTopic)
    }),
    v3AndBelowTransactionalId: string("0-3"),
    v3AndBelowProducerId: int64("0-3"),
    v3AndBelowProducerEpoch: int16("0-3"),
    v3AndBelowTopics: array("0-3", addPartitionsToTxnTopic)
  }
)
export type AddPartitionsToTxnRequest = TypeOf<typeof AddPartitionsToTxnRequest>

const addPartitionsToTxnPartitionResult = {
  partitionIndex: int32("0+", { mapKey: true }),
  partitionErrorCode: int16("0+")
}

const addPartitionsToTxnTopicResult = {
  name: string("0+", { mapKey: true }),
  resultsByPartition: array("0+", addPartitionsToTxnPartitionResult)
}

export const AddPartitionsToTxnResponse = message(
  "AddPartitionsToTxnResponse",
  { versions: "0-5", flexible: "3+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("4+", { ignorable: true }),
    resultsByTransaction: array("4+", {
      transactionalId: string("4+", { mapKey: true }),
      topicResults: array("4+", addPartitionsToTxnTopicResult)
    }),
    resultsByTopicV3AndBelow: array("0-3", addPartitionsToTxnTopicResult)
  }
)
export type AddPartitionsToTxnResponse = TypeOf<typeof AddPartitionsToTxnResponse>

export const AddPartitionsToTxnApi = changingApi(
  24,
  "AddPartitionsToTxn",
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
  {
    goesTo: (request) => toTransaction(request.transactions?.[0]?.transactionalId ?? request.v3AndBelowTransactionalId)
  }
)
