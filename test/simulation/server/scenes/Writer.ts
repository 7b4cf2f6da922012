/** A transactional producer that is driven step by step, with transactions v1 or v2 (KIP-890). */

import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup, toTransaction } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Clock, Effect } from "effect"
import { atLeader } from "../../../support/OnePartition.ts"

const TIMEOUT_MS = 5_000
const PAUSE_MS = 20
const GENERATIONS = {
  1: { produce: 11, end: 4, offsets: 4 },
  2: { produce: 12, end: 5, offsets: 5 }
} as const

const orError = (errorCode: number, what: string): Effect.Effect<void, ClientError> =>
  errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, what)

export class Writer {
  readonly transactionalId: string
  readonly generation: 1 | 2
  producerId = -1
  producerEpoch = -1
  readonly #sequences = new Map<string, number>()

  constructor(transactionalId: string, generation: 1 | 2) {
    this.transactionalId = transactionalId
    this.generation = generation
  }

  /** Calls the coordinator, and retries while the previous transaction is still completing. */
  #atCoordinator<A>(
    kafka: KafkaClient,
    call: (connection: Connection) => Effect.Effect<A, ClientError>
  ): Effect.Effect<A, ClientError> {
    return Effect.catch(kafka.at(toTransaction(this.transactionalId), call), (error) =>
      error.code === ErrorCode.CONCURRENT_TRANSACTIONS
        ? Effect.andThen(Effect.sleep(PAUSE_MS), this.#atCoordinator(kafka, call))
        : error
    )
  }

  readonly initialize = (kafka: KafkaClient, transactionTimeoutMs = TIMEOUT_MS) =>
    this.#atCoordinator(kafka, (connection) =>
      Effect.gen({ self: this }, function* (this: Writer) {
        const { transactionalId } = this
        const response = yield* connection.requestIn(InitProducerIdApi, 4, { transactionalId, transactionTimeoutMs })
        yield* orError(response.errorCode, "InitProducerId")
        this.#goOn(response)
      })
    )

  #goOn({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): void {
    this.producerId = producerId
    this.producerEpoch = producerEpoch
    this.#sequences.clear()
  }

  /** Reuses the sequence of the last record, as librdkafka does after an abort if that record's request timed out. */
  rewind(topic: string, partition = 0): void {
    const key = `${topic}/${partition}`
    this.#sequences.set(key, this.#sequences.get(key)! - 1)
  }

  /** Adds a partition to the transaction. Only transactions v1 does this explicitly. */
  readonly join = (kafka: KafkaClient, topic: string, partition = 0) =>
    this.#atCoordinator(kafka, (connection) =>
      Effect.flatMap(
        connection.requestIn(AddPartitionsToTxnApi, 3, {
          v3AndBelowTransactionalId: this.transactionalId,
          v3AndBelowProducerId: this.producerId,
          v3AndBelowProducerEpoch: this.producerEpoch,
          v3AndBelowTopics: [{ name: topic, partitions: [partition] }]
        }),
        (response) =>
          orError(response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode, "AddPartitionsToTxn")
      )
    )

  /** Produces without calling `join`, in either protocol version. */
  readonly write = (kafka: KafkaClient, topic: string, record: RecordInput, partition = 0) =>
    atLeader(kafka, topic, partition, (connection) =>
      Effect.gen({ self: this }, function* (this: Writer) {
        const { transactionalId, producerId, producerEpoch } = this
        const key = `${topic}/${partition}`
        const baseSequence = this.#sequences.get(key) ?? 0
        const timestamp = yield* Clock.currentTimeMillis
        const records = buildBatch([{ timestamp, ...record }], {
          producerId,
          producerEpoch,
          baseSequence,
          transactional: true
        })
        const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
        const request = { transactionalId, acks: -1, timeoutMs: TIMEOUT_MS, topicData }
        const response = yield* connection.requestIn(ProduceApi, GENERATIONS[this.generation].produce, request)
        yield* orError(response.responses[0]!.partitionResponses[0]!.errorCode, `${transactionalId} to ${key}`)
        this.#sequences.set(key, baseSequence + 1)
      })
    )

  readonly send = (kafka: KafkaClient, topic: string, record: RecordInput, partition = 0) =>
    Effect.andThen(
      this.generation === 1 ? this.join(kafka, topic, partition) : Effect.void,
      this.write(kafka, topic, record, partition)
    )

  readonly commitOffset = (kafka: KafkaClient, groupId: string, topic: string, committedOffset: number) =>
    Effect.gen({ self: this }, function* (this: Writer) {
      const { transactionalId, producerId, producerEpoch } = this
      const producer = { transactionalId, producerId, producerEpoch }
      if (this.generation === 1) {
        yield* this.#atCoordinator(kafka, (connection) =>
          Effect.flatMap(connection.requestIn(AddOffsetsToTxnApi, 3, { ...producer, groupId }), ({ errorCode }) =>
            orError(errorCode, "AddOffsetsToTxn")
          )
        )
      }
      const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }]
      yield* kafka.at(toGroup(groupId), (connection) =>
        Effect.flatMap(
          connection.requestIn(TxnOffsetCommitApi, GENERATIONS[this.generation].offsets, {
            ...producer,
            groupId,
            topics
          }),
          (response) => orError(response.topics[0]!.partitions[0]!.errorCode, "TxnOffsetCommit")
        )
      )
    })

  readonly end = (kafka: KafkaClient, committed: boolean) =>
    this.#atCoordinator(kafka, (connection) =>
      Effect.flatMap(this.endAt(connection, committed), ({ errorCode }) =>
        orError(errorCode, `Ending ${this.transactionalId}'s transaction`)
      )
    )

  /** Sends EndTxn to this specific node, and returns its response. */
  readonly endAt = (connection: Connection, committed: boolean) =>
    Effect.gen({ self: this }, function* (this: Writer) {
      const { transactionalId, producerId, producerEpoch, generation } = this
      const request = { transactionalId, producerId, producerEpoch, committed }
      const response = yield* connection.requestIn(EndTxnApi, GENERATIONS[generation].end, request)
      if (generation === 2 && response.errorCode === ErrorCode.NONE) this.#goOn(response)
      return response
    })
}
