/**
 * Encodes and decodes the records of `__transaction_state`, byte for byte as Kafka does. Each record holds the whole
 * state of a transactional id, and the newest one wins.
 *
 * A null value deletes the id. As in Kafka, `lastProducerEpoch` is not stored in the log.
 */
import {
  decodeKey,
  decodeVersioned,
  encodeKey,
  encodeVersioned,
  keyType
} from "../protocol/records/CoordinatorRecord.ts"
import { TransactionLogKey, TransactionLogValue } from "../protocol/records/TransactionLog.ts"
import { NO_PARTITIONS, partitionSet } from "./PartitionSet.ts"
import { NO_EPOCH, type Transaction, TransactionState } from "./Transaction.ts"

export interface TransactionRecord {
  readonly transactionalId: string
  readonly value: Transaction | null
}

const TRANSACTION_KEY = 0
const VALUE_VERSION = 1

export const encodeTransactionRecord = ({ transactionalId, value }: TransactionRecord) => ({
  key: encodeKey(TRANSACTION_KEY, TransactionLogKey, { transactionalId }),
  value: value === null ? null : encodeTransaction(value)
})

const encodeTransaction = (value: Transaction): Uint8Array =>
  encodeVersioned(TransactionLogValue, VALUE_VERSION, {
    producerId: value.producerId,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    producerEpoch: value.producerEpoch,
    transactionTimeoutMs: value.timeoutMs,
    transactionStatus: value.state,
    transactionPartitions:
      value.state === TransactionState.Empty
        ? null
        : [...value.partitions].map(([topic, partitionIds]) => ({ topic, partitionIds: [...partitionIds] })),
    transactionLastUpdateTimestampMs: value.updatedAt,
    transactionStartTimestampMs: value.startedAt,
    clientTransactionVersion: value.clientVersion
  })

/**
 * Decodes a record, or returns undefined if its type is unknown. Throws `ProtocolError` if the bytes do not match their
 * type.
 */
export const decodeTransactionRecord = (key: Uint8Array, value: Uint8Array | null): TransactionRecord | undefined => {
  if (keyType(key) !== TRANSACTION_KEY) return undefined
  const { transactionalId } = decodeKey(TransactionLogKey, key)
  return { transactionalId, value: value === null ? null : decodeTransaction(value) }
}

const decodeTransaction = (bytes: Uint8Array): Transaction => {
  const value = decodeVersioned(TransactionLogValue, bytes)
  const partitions = value.transactionPartitions ?? []
  return {
    state: value.transactionStatus as TransactionState,
    producerId: value.producerId,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    producerEpoch: value.producerEpoch,
    lastProducerEpoch: NO_EPOCH,
    timeoutMs: value.transactionTimeoutMs,
    partitions:
      partitions.length === 0
        ? NO_PARTITIONS
        : partitionSet(partitions.map(({ topic, partitionIds }) => [topic, partitionIds])),
    startedAt: value.transactionStartTimestampMs,
    updatedAt: value.transactionLastUpdateTimestampMs,
    clientVersion: value.clientTransactionVersion
  }
}
