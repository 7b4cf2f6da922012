/**
 * AddPartitionsToTxn (key 24): adds partitions to a transaction before the producer writes to them.
 *
 * Versions: v0 to v3 one transaction, sent by producers; v2 PRODUCER_FENCED; v4 multiple transactions, and a
 * verify-only mode that brokers use before they accept a transaction's first batch.
 *
 * Either all partitions are added or none. If a partition does not exist, the others get OPERATION_NOT_ATTEMPTED.
 * @see KIP-98, KIP-890
 */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AddPartitionsToTxnApi,
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse
} from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { partitionSet } from "@chronik-effect/core/transaction/PartitionSet.ts"
import { Effect } from "effect"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { downgradeFenced } from "./TransactionErrors.ts"

const FENCED_FROM = 2
const BATCHED_FROM = 4

type Transaction = AddPartitionsToTxnRequest["transactions"][number]
type TopicResults = AddPartitionsToTxnResponse["resultsByTopicV3AndBelow"]

export const make = Effect.gen(function* () {
  const coordinator = yield* TransactionCoordinator
  const metadata = yield* MetadataStore

  const verified = (transaction: Transaction): Effect.Effect<TopicResults> =>
    Effect.map(coordinator.verify(transaction.transactionalId, transaction), ({ errorCode, value: takesPart }) =>
      resultsOf(transaction, (topic, partition) => {
        if (takesPart === undefined) return errorCode
        return takesPart(topic, partition) ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE
      })
    )

  const added = (transaction: Transaction): Effect.Effect<TopicResults> => {
    const { transactionalId, producerId, producerEpoch, topics } = transaction
    const partitions = partitionSet(topics.map(({ name, partitions: numbers }) => [name, numbers]))
    const producer = { transactionalId, producerId, producerEpoch }
    return Effect.map(coordinator.ask({ _tag: "Enrol", ...producer, partitions, clientVersion: 0 }), ({ errorCode }) =>
      resultsOf(transaction, () => errorCode)
    )
  }

  /** Adds or verifies all of the partitions, or none of them. */
  const resultsFor = (transaction: Transaction): Effect.Effect<TopicResults> => {
    const exists = existsIn(metadata.image())
    if (transaction.topics.every(({ name, partitions }) => partitions.every((partition) => exists(name, partition)))) {
      return transaction.verifyOnly ? verified(transaction) : added(transaction)
    }
    const errorOf = (topic: string, partition: number) =>
      exists(topic, partition) ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return Effect.succeed(resultsOf(transaction, errorOf))
  }

  const handler: Handler<AddPartitionsToTxnRequest, AddPartitionsToTxnResponse> = {
    api: AddPartitionsToTxnApi,
    handle: (request, { apiVersion }) => {
      if (apiVersion < BATCHED_FROM) {
        const transaction: Transaction = {
          transactionalId: request.v3AndBelowTransactionalId,
          producerId: request.v3AndBelowProducerId,
          producerEpoch: request.v3AndBelowProducerEpoch,
          verifyOnly: false,
          topics: request.v3AndBelowTopics
        }
        return Effect.map(resultsFor(transaction), (results) => ({
          throttleTimeMs: 0,
          errorCode: ErrorCode.NONE,
          resultsByTransaction: [],
          resultsByTopicV3AndBelow: inVersion(results, apiVersion)
        }))
      }
      return Effect.map(
        Effect.forEach(request.transactions, (transaction) =>
          Effect.map(resultsFor(transaction), (topicResults) => ({
            transactionalId: transaction.transactionalId,
            topicResults
          }))
        ),
        (resultsByTransaction) => ({
          throttleTimeMs: 0,
          errorCode: ErrorCode.NONE,
          resultsByTransaction,
          resultsByTopicV3AndBelow: []
        })
      )
    }
  }
  return handler
})

const existsIn =
  (image: MetadataImage) =>
  (topic: string, partition: number): boolean =>
    image.topic(topic)?.partitions[partition] !== undefined

const resultsOf = ({ topics }: Transaction, codeOf: (topic: string, partition: number) => ErrorCode): TopicResults =>
  topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partition) => ({
      partitionIndex: partition,
      partitionErrorCode: codeOf(name, partition)
    }))
  }))

const inVersion = (topics: TopicResults, apiVersion: number): TopicResults =>
  apiVersion >= FENCED_FROM
    ? topics
    : topics.map(({ name, resultsByPartition }) => ({
        name,
        resultsByPartition: resultsByPartition.map(({ partitionIndex, partitionErrorCode }) => ({
          partitionIndex,
          partitionErrorCode: downgradeFenced(partitionErrorCode as ErrorCode, false)
        }))
      }))
