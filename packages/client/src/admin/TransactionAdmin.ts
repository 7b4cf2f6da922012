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
import { brokerError, type ClientError, errorIn } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atEveryLeader, atLeaders, isError, type LeaderCall, type Place } from "../connection/Leaders.ts"
import { resultOf } from "../connection/Send.ts"
import { byPartition } from "./ClusterAdmin.ts"
import { unlessMoved } from "./Coordinators.ts"

export type ListedTransaction = ListTransactionsResponse["transactionStates"][number]
export type DescribedTransaction = DescribeTransactionsResponse["transactionStates"][number]

/** Bounds how long one request occupies a broker. */
const PARTITIONS_PER_REQUEST = 1_000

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

const describedIn = ({ transactionStates: [found] }: DescribeTransactionsResponse, transactionalId: string) =>
  errorIn(found, `Describing transaction ${transactionalId}`, [onTransaction("DESCRIBE", transactionalId)]) ?? found!

export const describeTransaction = (
  client: KafkaClient,
  transactionalId: string
): Effect.Effect<DescribedTransaction, ClientError> =>
  client.send(DescribeTransactionsApi, { transactionalIds: [transactionalId] }, (response) =>
    describedIn(response, transactionalId)
  )

/** Asks once, on a connection to the id's coordinator. */
export const describeTransactionAt = (
  connection: Connection,
  transactionalId: string
): Effect.Effect<DescribedTransaction, ClientError> =>
  Effect.flatMap(connection.request(DescribeTransactionsApi, { transactionalIds: [transactionalId] }), (response) =>
    resultOf(describedIn(response, transactionalId))
  )

type Producers = ReadonlyArray<OpenTransaction["producer"]>

/** Asks one leader for the producers that its partitions remember. */
const producersAt: LeaderCall<Producers> = (connection, led) => {
  const topics = Array.from(
    Map.groupBy(led, ({ topic }) => topic),
    ([name, places]) => ({ name, partitionIndexes: places.map(({ partition }) => partition) })
  )
  return Effect.map(connection.request(DescribeProducersApi, { topics }), (response) => {
    const producersOf = byPartition(
      response.topics.flatMap(({ name: topic, partitions }) =>
        partitions.map((one) => ({ ...one, topic, partition: one.partitionIndex }))
      )
    )
    return led.map(({ topic, partition }) => {
      const found = producersOf({ topic, partition })
      const what = `Describing the producers of ${topic}-${partition}`
      return errorIn(found, what, [onTopic("READ", topic)]) ?? found!.activeProducers
    })
  })
}

/** Returns the producers that each partition remembers. */
export const describeProducers = (
  client: KafkaClient,
  places: ReadonlyArray<Place>
): Effect.Effect<ReadonlyArray<Producers>, ClientError> =>
  places.length === 0
    ? Effect.succeed([])
    : atEveryLeader(client, places, { call: producersAt, partitionsMax: PARTITIONS_PER_REQUEST })

const openIn = ({ topic, partition }: Place, producers: Producers): ReadonlyArray<OpenTransaction> =>
  producers.flatMap((producer) => (producer.currentTxnStartOffset < 0 ? [] : { topic, partition, producer }))

export const openTransactions = (
  client: KafkaClient,
  places: ReadonlyArray<Place>
): Effect.Effect<ReadonlyArray<OpenTransaction>, ClientError> =>
  Effect.map(describeProducers(client, places), (all) => places.flatMap((place, at) => openIn(place, all[at]!)))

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

type Includes = (topic: string) => boolean

const allPlaces = (client: KafkaClient, includes: Includes): Effect.Effect<ReadonlyArray<Place>, ClientError> =>
  Effect.map(client.metadata(null), ({ topics }) =>
    topics.flatMap(({ name, partitions }) =>
      includes(name!) ? partitions.map(({ partitionIndex }) => ({ topic: name!, partition: partitionIndex })) : []
    )
  )

/**
 * Returns the hanging transactions in all partitions. It checks only producers that have not written to the partition
 * for `olderThanMs`.
 */
export const findHanging = Effect.fnUntraced(function* (
  client: KafkaClient,
  olderThanMs: number,
  includes: Includes = () => true
) {
  const beforeMs = (yield* Clock.currentTimeMillis) - olderThanMs
  return yield* hangingSince(client, yield* openTransactions(client, yield* allPlaces(client, includes)), beforeMs)
})

/** Like `findHanging`, but it asks each partition once, and returns those without an answer as `unchecked`. */
export const findHangingWhereAvailable = Effect.fnUntraced(function* (
  client: KafkaClient,
  olderThanMs: number,
  includes: Includes
) {
  const beforeMs = (yield* Clock.currentTimeMillis) - olderThanMs
  const places = yield* allPlaces(client, includes)
  const options = { call: producersAt, partitionsMax: PARTITIONS_PER_REQUEST, timeoutMs: client.timeoutMs / 2 }
  const results = places.length === 0 ? [] : yield* atLeaders(client, places, options)
  const open = results.flatMap((result, at) => (isError(result) ? [] : openIn(places[at]!, result)))
  const unchecked = places.filter((_, at) => isError(results[at]))
  return { hanging: yield* hangingSince(client, open, beforeMs), unchecked }
})

const hangingSince = Effect.fnUntraced(function* (
  client: KafkaClient,
  open: ReadonlyArray<OpenTransaction>,
  beforeMs: number
) {
  const old = open.filter(({ producer }) => producer.lastTimestamp <= beforeMs)
  const hanging = yield* hangingAmong(client, old)
  // A transaction may have ended before its coordinator was asked.
  const nameOf = ({ topic, partition, producer }: OpenTransaction): string =>
    `${topic} ${partition} ${producer.currentTxnStartOffset}`
  const distinct = new Map(hanging.map(({ topic, partition }) => [`${topic} ${partition}`, { topic, partition }]))
  const stillOpen = new Set((yield* openTransactions(client, [...distinct.values()])).map(nameOf))
  return hanging.filter((one) => stillOpen.has(nameOf(one)))
})

/** Aborts a transaction in this partition, as its coordinator would. */
export function abortTransaction(
  client: KafkaClient,
  { topic, partition, producer }: OpenTransaction
): Effect.Effect<void, ClientError> {
  const marker = {
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    transactionResult: false,
    topics: [{ name: topic, partitionIndexes: [partition] }],
    coordinatorEpoch: Math.max(0, producer.coordinatorEpoch)
  }
  const call: LeaderCall<null> = (connection) =>
    Effect.map(connection.request(WriteTxnMarkersApi, { markers: [marker] }), ({ markers }) => {
      const code = markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      const what = `Aborting the transaction in ${topic}-${partition}`
      return [code === ErrorCode.NONE ? null : brokerError(code, what, null, [onCluster("ALTER")])]
    })
  return Effect.asVoid(atEveryLeader(client, [{ topic, partition }], { call }))
}
