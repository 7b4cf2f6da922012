/**
 * Client calls that list and describe transactions, and find and abort hanging ones.
 */

import { sorting } from "@chronik-effect/core/base/Work.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import {
  DescribeProducersApi,
  type DescribeProducersResponse
} from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import {
  DescribeTransactionsApi,
  type DescribeTransactionsResponse
} from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import {
  ListTransactionsApi,
  type ListTransactionsResponse
} from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import { onCluster, onTopic, onTransaction } from "@chronik-effect/core/security/Denial.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Clock, Effect } from "effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { unlessMoved } from "./Coordinators.ts"

export type ListedTransaction = ListTransactionsResponse["transactionStates"][number]
export type DescribedTransaction = DescribeTransactionsResponse["transactionStates"][number]

/** An open transaction as its partition knows it. */
export interface OpenTransaction {
  readonly topic: string
  readonly partition: number
  readonly producer: DescribeProducersResponse["topics"][number]["partitions"][number]["activeProducers"][number]
}

/** Lists the transactions of all coordinators, optionally only for `producerIds`. */
export const listTransactions = (
  client: KafkaClient,
  producerIds: ReadonlyArray<number> = []
): Effect.Effect<ReadonlyArray<ListedTransaction>, ClientError> =>
  Effect.flatMap(
    client.atEach(
      (connection) =>
        Effect.filterOrFail(
          connection.request(ListTransactionsApi, { producerIdFilters: [...producerIds], includeCoverage: true }),
          ({ errorCode }) => errorCode === ErrorCode.NONE,
          ({ errorCode }) => brokerError(errorCode, "Listing transactions")
        ),
      unlessMoved("transactions")
    ),
    (parts) => {
      const all = parts.flatMap(({ transactionStates }) => transactionStates)
      return inSlices(sorting(all, (a, b) => (a.transactionalId < b.transactionalId ? -1 : 1)))
    }
  )

export const describeTransaction = (
  client: KafkaClient,
  transactionalId: string
): Effect.Effect<DescribedTransaction, ClientError> =>
  client.atCoordinator(
    transactionalId,
    (connection) =>
      Effect.flatMap(
        connection.request(DescribeTransactionsApi, { transactionalIds: [transactionalId] }),
        ({ transactionStates }) => {
          const [found] = transactionStates
          const code = found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
          return found === undefined || code !== ErrorCode.NONE
            ? Effect.fail(
                brokerError(code, `Describing transaction ${transactionalId}`, null, [
                  onTransaction("DESCRIBE", transactionalId)
                ])
              )
            : Effect.succeed(found)
        }
      ),
    "transaction"
  )

/** Returns the producers that a partition remembers. */
export const describeProducers = (
  client: KafkaClient,
  topic: string,
  partition: number
): Effect.Effect<ReadonlyArray<OpenTransaction["producer"]>, ClientError> =>
  client.atLeader(topic, partition, (connection) =>
    Effect.gen(function* () {
      const request = { topics: [{ name: topic, partitionIndexes: [partition] }] }
      const found = (yield* connection.request(DescribeProducersApi, request)).topics[0]?.partitions[0]
      const code = found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (found !== undefined && code === ErrorCode.NONE) return found.activeProducers
      return yield* brokerError(code, `Describing the producers of ${topic}-${partition}`, found?.errorMessage, [
        onTopic("READ", topic)
      ])
    })
  )

/** Returns the open transactions of one partition. */
export const openTransactions = (
  client: KafkaClient,
  topic: string,
  partition: number
): Effect.Effect<ReadonlyArray<OpenTransaction>, ClientError> =>
  Effect.map(describeProducers(client, topic, partition), (producers) =>
    producers
      .filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0)
      .map((producer) => ({ topic, partition, producer }))
  )

/**
 * Returns the transactions in `open` that no coordinator will complete, because the coordinator does not know the
 * producer or the partition.
 */
export const hangingAmong = Effect.fnUntraced(function* (client: KafkaClient, open: ReadonlyArray<OpenTransaction>) {
  if (open.length === 0) return []
  const known = new Map<number, DescribedTransaction>()
  for (const { transactionalId, producerId } of yield* listTransactions(
    client,
    open.map(({ producer }) => producer.producerId)
  )) {
    known.set(producerId, yield* describeTransaction(client, transactionalId))
  }
  return open.filter(({ topic, partition, producer }) => {
    const transaction = known.get(producer.producerId)
    const takesPart = transaction?.topics.some((one) => one.topic === topic && one.partitions.includes(partition))
    return takesPart !== true
  })
})

/**
 * Returns the hanging transactions in all partitions. It checks only producers that have not written to the partition
 * for `olderThanMs`.
 */
export const findHanging = Effect.fnUntraced(function* (
  client: KafkaClient,
  olderThanMs: number,
  includes: (topic: string) => boolean = () => true
) {
  const beforeMs = (yield* Clock.currentTimeMillis) - olderThanMs
  const old: Array<OpenTransaction> = []
  for (const { name, partitions } of (yield* client.metadata(null)).topics) {
    if (!includes(name!)) continue
    for (const { partitionIndex } of partitions) {
      const open = yield* openTransactions(client, name!, partitionIndex)
      old.push(...open.filter(({ producer }) => producer.lastTimestamp <= beforeMs))
    }
  }
  // A transaction may have ended before its coordinator was asked.
  return yield* Effect.filter(yield* hangingAmong(client, old), ({ topic, partition, producer }) =>
    Effect.map(openTransactions(client, topic, partition), (open) =>
      open.some((one) => one.producer.currentTxnStartOffset === producer.currentTxnStartOffset)
    )
  )
})

/** Aborts a transaction in this partition, as its coordinator would. */
export const abortTransaction = (
  client: KafkaClient,
  { topic, partition, producer }: OpenTransaction
): Effect.Effect<void, ClientError> =>
  client.atLeader(topic, partition, (connection) =>
    Effect.flatMap(
      connection.request(WriteTxnMarkersApi, {
        markers: [
          {
            producerId: producer.producerId,
            producerEpoch: producer.producerEpoch,
            transactionResult: false,
            topics: [{ name: topic, partitionIndexes: [partition] }],
            coordinatorEpoch: Math.max(0, producer.coordinatorEpoch)
          }
        ]
      }),
      ({ markers }) => {
        const code = markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
        return code === ErrorCode.NONE
          ? Effect.void
          : Effect.fail(
              brokerError(code, `Aborting the transaction in ${topic}-${partition}`, null, [onCluster("ALTER")])
            )
      }
    )
  )
