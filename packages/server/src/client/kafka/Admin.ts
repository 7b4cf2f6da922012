/**
 * Topics from the outside: create, list, describe, delete; offsets of partitions.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { CreateTopicsApi, type CreateTopicsResponse } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, notRetriable } from "./ClientError.ts"
import type { KafkaClient, TopicMetadata } from "./KafkaClient.ts"

export interface NewTopic {
  readonly name: string
  /** Absent: the broker's default. */
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  /** The nodes of each partition, its first leader first; instead of the two numbers. */
  readonly assignments?: ReadonlyArray<ReadonlyArray<number>> | undefined
  readonly configs?: ReadonlyMap<string, string> | undefined
}

export interface CreatedTopic {
  /** -1 from brokers that do not say. */
  readonly partitions: number
  readonly replicationFactor: number
}

export interface ConfigEntry {
  readonly name: string
  readonly value: string | null
  /** `ConfigSource` of Kafka: 1 is set on the topic itself, 5 a default. */
  readonly source: number
}

export const EARLIEST = -2
export const LATEST = -1

const TOPIC_RESOURCE = 2
const BROKER_DEFAULT = -1

export const createTopic = (client: KafkaClient, topic: NewTopic): Effect.Effect<CreatedTopic, ClientError> =>
  Effect.map(requestTopic(client, topic, false), (made) => ({
    partitions: made.numPartitions,
    replicationFactor: made.replicationFactor
  }))

/** Checks that the topic could be created, and returns the configs that it would have; none if the broker does not say. */
export const validateTopic = (
  client: KafkaClient,
  topic: NewTopic
): Effect.Effect<ReadonlyMap<string, string | null>, ClientError> =>
  Effect.map(
    requestTopic(client, topic, true),
    ({ configs }) => new Map((configs ?? []).map(({ name, value }) => [name, value]))
  )

const requestTopic = (
  client: KafkaClient,
  topic: NewTopic,
  validateOnly: boolean
): Effect.Effect<CreateTopicsResponse["topics"][number], ClientError> =>
  client.atController((connection) =>
    Effect.gen(function* () {
      const answer = yield* connection.request(
        CreateTopicsApi,
        {
          topics: [
            {
              name: topic.name,
              numPartitions: topic.partitions ?? BROKER_DEFAULT,
              replicationFactor: topic.replicationFactor ?? BROKER_DEFAULT,
              assignments: (topic.assignments ?? []).map((brokerIds, partitionIndex) => ({
                partitionIndex,
                brokerIds
              })),
              configs: [...(topic.configs ?? [])].map(([name, value]) => ({ name, value }))
            }
          ],
          timeoutMs: client.timeoutMs,
          validateOnly
        },
        client.timeoutMs
      )
      const made = answer.topics[0]
      const code = made?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (made === undefined || code !== ErrorCode.NONE) {
        return yield* brokerError(code, `Creating topic ${topic.name}`, made?.errorMessage)
      }
      return made
    })
  )

/** Raises the number of partitions to `count`. */
export const addPartitions = (client: KafkaClient, name: string, count: number): Effect.Effect<void, ClientError> =>
  client.atController((connection) =>
    Effect.gen(function* () {
      const request = { topics: [{ name, count, assignments: null }], timeoutMs: client.timeoutMs, validateOnly: false }
      const answer = yield* connection.request(CreatePartitionsApi, request, client.timeoutMs)
      const result = answer.results[0]
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (code === ErrorCode.NONE) return
      const error = brokerError(code, `Adding partitions to ${name}`, result?.errorMessage)
      return yield* code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? notRetriable(error) : error
    })
  )

export const deleteTopic = (client: KafkaClient, name: string): Effect.Effect<void, ClientError> =>
  client.atController((connection) =>
    Effect.gen(function* () {
      const version = connection.versionOf(DeleteTopicsApi)
      if (typeof version !== "number") return yield* version
      const named = version >= 6 ? { topics: [{ name }] } : { topicNames: [name] }
      const request = { ...named, timeoutMs: client.timeoutMs }
      const answer = yield* connection.requestIn(DeleteTopicsApi, version, request, client.timeoutMs)
      const gone = answer.responses[0]
      const code = gone?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (code === ErrorCode.NONE) return
      const error = brokerError(code, `Deleting topic ${name}`, gone?.errorMessage)
      // Retriable for one who waits for a topic to appear; here it is the answer.
      return yield* code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? notRetriable(error) : error
    })
  )

/** Everything below `offset` (-1: all that there is) goes. Gives the first offset that is left. */
export const deleteRecords = (
  client: KafkaClient,
  name: string,
  partition: number,
  offset: number
): Effect.Effect<number, ClientError> =>
  client.atLeader(name, partition, (connection) =>
    Effect.gen(function* () {
      const topics = [{ name, partitions: [{ partitionIndex: partition, offset }] }]
      const answer = yield* connection.request(
        DeleteRecordsApi,
        { topics, timeoutMs: client.timeoutMs },
        client.timeoutMs
      )
      const deleted = answer.topics[0]?.partitions[0]
      const code = deleted?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (deleted === undefined || code !== ErrorCode.NONE) {
        return yield* brokerError(code, `Deleting records of ${name}-${partition} below ${offset}`)
      }
      return deleted.lowWatermark
    })
  )

/** All topics, by name. */
export const listTopics = (client: KafkaClient): Effect.Effect<ReadonlyArray<TopicMetadata>, ClientError> =>
  client.atAny(() =>
    Effect.map(client.metadata(null), (answer) =>
      [...answer.topics].sort((a, b) => ((a.name ?? "") < (b.name ?? "") ? -1 : 1))
    )
  )

/** One topic as it is now, with or without leaders. A broker is waited for; a topic that does not exist is not. */
export const findTopic = (client: KafkaClient, name: string): Effect.Effect<TopicMetadata, ClientError> =>
  Effect.andThen(
    client.atAny(() => client.metadata([name])),
    client.placement(name)
  )

/** The configs of a topic that the broker knows. */
export const topicConfigs = (
  client: KafkaClient,
  name: string
): Effect.Effect<ReadonlyArray<ConfigEntry>, ClientError> =>
  client.atAny((connection) =>
    Effect.gen(function* () {
      const answer = yield* connection.request(DescribeConfigsApi, {
        resources: [{ resourceType: TOPIC_RESOURCE, resourceName: name, configurationKeys: null }]
      })
      const result = answer.results[0]
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (result === undefined || code !== ErrorCode.NONE) {
        return yield* brokerError(code, `Describing the configs of ${name}`, result?.errorMessage)
      }
      return result.configs.map((config) => ({ name: config.name, value: config.value, source: config.configSource }))
    })
  )

const READ_COMMITTED = 1

/** How far a reader of committed records gets now: an open transaction may be in its way. */
export const readableEnd = (client: KafkaClient, name: string, partition: number): Effect.Effect<number, ClientError> =>
  listOffset(client, name, partition, LATEST, READ_COMMITTED)

/** The offset of one partition: `EARLIEST`, `LATEST`, or of the first record at or after a time in milliseconds. */
export const listOffset = (
  client: KafkaClient,
  name: string,
  partition: number,
  timestamp: number,
  isolationLevel = 0
): Effect.Effect<number, ClientError> =>
  client.atLeader(name, partition, (connection) =>
    Effect.gen(function* () {
      const answer = yield* connection.request(ListOffsetsApi, {
        replicaId: -1,
        isolationLevel,
        topics: [{ name, partitions: [{ partitionIndex: partition, timestamp }] }],
        timeoutMs: client.timeoutMs
      })
      const found = answer.topics[0]?.partitions[0]
      const code = found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (found === undefined || code !== ErrorCode.NONE) {
        return yield* brokerError(code, `The offset of ${name}-${partition}`)
      }
      return found.offset
    })
  )
