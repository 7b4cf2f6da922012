/**
 * DescribeProducers (key 61): returns the producer state of partitions, which helps to debug hanging transactions and
 * sequence errors.
 *
 * The last timestamp is the time at which this node appended the producer's last batch. The transaction start offset is
 * -1 without an open transaction, and the coordinator epoch is -1 before the first marker. An invalid topic name gets
 * INVALID_TOPIC_EXCEPTION.
 * @see KIP-664
 */

import { sorting, type Work } from "@chronik-effect/core/base/Work.ts"
import { mostActive } from "@chronik-effect/core/log/ActiveProducers.ts"
import { topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeProducersApi,
  type DescribeProducersRequest,
  type DescribeProducersResponse
} from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"
import type { Handler } from "../request/Handler.ts"

type Response = DescribeProducersResponse["topics"][number]["partitions"][number]

/**
 * The maximum number of producers returned per partition. The API has no pagination, so a partition with more returns
 * the most active ones.
 */
const PRODUCERS_MAX = 50_000

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const { context } = yield* PartitionStores
  const store = yield* MetadataStore
  const { nodeId } = yield* NodeConfig

  function* describe(topic: string, partitionIndex: number): Work<Response> {
    const empty = (errorCode: ErrorCode, errorMessage: string | null): Response => ({
      partitionIndex,
      errorCode,
      errorMessage,
      activeProducers: []
    })
    const problem = topicNameProblem(topic)
    if (problem !== undefined) return empty(ErrorCode.INVALID_TOPIC_EXCEPTION, problem)
    const partition = partitions.readable(topic, partitionIndex)
    if (typeof partition === "number") {
      // A new replica that waits for its copy has an empty log.
      const isNew = store.image().topic(topic)?.partitions[partitionIndex]?.target.includes(nodeId)
      if (isNew && partitions.find(topic, partitionIndex) === undefined) return empty(ErrorCode.NONE, null)
      const message = partitions.knows(topic) ? null : "This server does not host this topic-partition."
      return empty(partition, message)
    }
    // A client that wants the leader must look elsewhere. One that asks a follower wants its state, even if it is behind.
    if (partition.leads && !partition.serves) return empty(ErrorCode.NOT_LEADER_OR_FOLLOWER, null)
    const { transactions } = partition.store.producers
    const active = yield* mostActive(partition.store.producers, context.nowMillis(), PRODUCERS_MAX)
    const described = yield* sorting(active, (a, b) => a.producerId - b.producerId)
    const activeProducers = described.map((producer) => ({
      producerId: producer.producerId,
      producerEpoch: producer.epoch,
      lastSequence: producer.lastSequence,
      lastTimestamp: producer.lastAppendMillis,
      coordinatorEpoch: transactions.coordinatorEpochOf(producer.producerId),
      currentTxnStartOffset: transactions.firstOffsetOf(producer.producerId)
    }))
    return { partitionIndex, errorCode: ErrorCode.NONE, errorMessage: null, activeProducers }
  }

  const handler: Handler<DescribeProducersRequest, DescribeProducersResponse> = {
    api: DescribeProducersApi,
    handle: ({ topics }) =>
      Effect.forEach(topics, ({ name, partitionIndexes }) =>
        Effect.forEach(partitionIndexes, (index) => inSlices(describe(name, index))).pipe(
          Effect.map((partitions) => ({ name, partitions }))
        )
      ).pipe(Effect.map((described) => ({ throttleTimeMs: 0, topics: described })))
  }
  return handler
})
