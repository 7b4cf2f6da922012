/**
 * Client calls that create, list, describe and delete topics, and delete their records.
 */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { CreateTopicsApi, type CreateTopicsResponse } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, notRetriable } from "../connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"
import { atEveryLeader, type LeaderCall } from "../connection/Leaders.ts"
import { PAGED } from "./LogOffsets.ts"

export { EARLIEST, EARLIEST_LOCAL, LATEST } from "./LogOffsets.ts"

export interface NewTopic {
  readonly name: string
  /** Default: the broker's default. */
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  /** The replicas of each partition, preferred leader first. Replaces `partitions` and `replicationFactor`. */
  readonly assignments?: ReadonlyArray<ReadonlyArray<number>> | undefined
  readonly configs?: ReadonlyMap<string, string> | undefined
}

export interface CreatedConfig {
  readonly name: string
  readonly value: string | null
  readonly configSource: number
}

export interface CreatedTopic {
  /** -1 if the broker does not report it. */
  readonly partitions: number
  readonly replicationFactor: number
  /** Empty if the broker does not report them. */
  readonly configs: ReadonlyArray<CreatedConfig>
}

export interface ConfigEntry {
  readonly name: string
  readonly value: string | null
  /** Kafka's `ConfigSource`: 1 if the config is set on the topic, 5 for a default. */
  readonly source: number
}

/** Returns the first timestamp at or after a time. It keeps -1 and -2, which mean the end and the start in Kafka. */
export const timestampOf = (timeMs: number): number =>
  timeMs === -1 || timeMs === -2 ? timeMs : Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, Math.ceil(timeMs)))

const TOPIC_RESOURCE = 2
const BROKER_DEFAULT = -1

export const createTopic = Effect.fn("TopicAdmin.createTopic")(
  (client: KafkaClient, topic: NewTopic, validateOnly = false): Effect.Effect<CreatedTopic, ClientError> =>
    Effect.map(requestTopic(client, topic, validateOnly), (created) => ({
      partitions: created.numPartitions,
      replicationFactor: created.replicationFactor,
      configs: created.configs ?? []
    }))
)

/**
 * Checks that the topic could be created, and returns the configs that it would have. The map is empty if the broker
 * does not report them.
 */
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
  client.send(
    CreateTopicsApi,
    {
      topics: [
        {
          name: topic.name,
          numPartitions: topic.partitions ?? BROKER_DEFAULT,
          replicationFactor: topic.replicationFactor ?? BROKER_DEFAULT,
          assignments: (topic.assignments ?? []).map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
          configs: [...(topic.configs ?? [])].map(([name, value]) => ({ name, value }))
        }
      ],
      timeoutMs: client.timeoutMs,
      validateOnly
    },
    ({ topics: [created] }) => {
      if (created?.errorCode === ErrorCode.NONE) return created
      const code = created?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      return brokerError(code, `Creating topic ${topic.name}`, created?.errorMessage, [onTopic("CREATE", topic.name)])
    }
  )

/** Raises the number of partitions to `count`. */
export const addPartitions = Effect.fn("TopicAdmin.addPartitions")(
  (client: KafkaClient, name: string, count: number, validateOnly = false): Effect.Effect<void, ClientError> => {
    const request = { topics: [{ name, count, assignments: null }], timeoutMs: client.timeoutMs, validateOnly }
    return client.send(CreatePartitionsApi, request, ({ results: [result] }) => {
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (code === ErrorCode.NONE) return undefined
      const error = brokerError(code, `Adding partitions to ${name}`, result?.errorMessage, [onTopic("ALTER", name)])
      return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? notRetriable(error) : error
    })
  }
)

/** With `topicId`, a broker that has topic ids spares a newer topic of the same name. */
export const deleteTopic = Effect.fn("TopicAdmin.deleteTopic")(
  (client: KafkaClient, name: string, topicId = ZERO_UUID): Effect.Effect<void, ClientError> => {
    const requestIn = (version: number) => ({
      ...(version >= 6
        ? { topics: [topicId === ZERO_UUID ? { name } : { name: null, topicId }] }
        : { topicNames: [name] }),
      timeoutMs: client.timeoutMs
    })
    return client.send(DeleteTopicsApi, requestIn, ({ responses: [deleted] }) => {
      const returned = deleted?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      const code = returned === ErrorCode.UNKNOWN_TOPIC_ID ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : returned
      if (code === ErrorCode.NONE) return undefined
      const error = brokerError(code, `Deleting topic ${name}`, deleted?.errorMessage, [onTopic("DELETE", name)])
      // A caller that waits for a topic to appear retries UNKNOWN_TOPIC_OR_PARTITION, but for a deletion that error is
      // final.
      return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? notRetriable(error) : error
    })
  }
)

/**
 * Deletes each partition's records below its offset, or all its records if that is -1. It returns the new log start
 * offsets. `onDeleted` learns of each finished partition, also if another one fails.
 */
export function deleteRecordsBelow(
  client: KafkaClient,
  topic: string,
  offsets: ReadonlyArray<{ readonly partition: number; readonly offset: number }>,
  onDeleted?: (partition: number) => void
): Effect.Effect<ReadonlyArray<number>, ClientError> {
  const places = offsets.map((one) => ({ ...one, topic }))
  const call: LeaderCall<number, (typeof places)[number]> = Effect.fnUntraced(function* (connection, led) {
    const partitions = led.map(({ partition, offset }) => ({ partitionIndex: partition, offset }))
    const request = { topics: [{ name: topic, partitions }], timeoutMs: client.timeoutMs }
    const { topics } = yield* connection.request(DeleteRecordsApi, request, client.timeoutMs)
    const rows = new Map(topics[0]?.partitions.map((row) => [row.partitionIndex, row]))
    return partitions.map(({ partitionIndex: partition, offset }) => {
      const row = rows.get(partition)
      const what = `Deleting records of ${topic}-${partition} below ${offset}`
      const why = row?.errorCode === ErrorCode.POLICY_VIOLATION ? 'the topic\'s cleanup.policy lacks "delete"' : null
      if (row?.errorCode !== ErrorCode.NONE)
        return brokerError(row?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, what, why, [onTopic("DELETE", topic)])
      onDeleted?.(partition)
      return row.lowWatermark
    })
  })
  return atEveryLeader(client, places, { call, ...PAGED })
}

/** Returns all topics, sorted by name. */
export const listTopics = (client: KafkaClient): Effect.Effect<ReadonlyArray<TopicMetadata>, ClientError> =>
  client.retry(() =>
    Effect.map(client.metadata(null), (response) =>
      [...response.topics].sort((a, b) => ((a.name ?? "") < (b.name ?? "") ? -1 : 1))
    )
  )

/**
 * Returns the current metadata of a topic, with or without leaders. It retries while no broker is available, but not if
 * the topic does not exist.
 */
export const findTopic = (client: KafkaClient, name: string): Effect.Effect<TopicMetadata, ClientError> =>
  Effect.andThen(
    client.retry(() => client.metadata([name])),
    client.placement(name)
  )

/** Like `findTopic`, with one request for all names. */
export const findTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  names: ReadonlyArray<string>
): Effect.fn.Return<ReadonlyMap<string, TopicMetadata>, ClientError> {
  if (names.length > 0) yield* client.retry(() => client.metadata([...new Set(names)]))
  const found = yield* Effect.forEach(names, (name) => client.placement(name))
  return new Map(names.map((name, at) => [name, found[at]!]))
})

/** Returns all configs of a topic. */
export const topicConfigs = (
  client: KafkaClient,
  name: string
): Effect.Effect<ReadonlyArray<ConfigEntry>, ClientError> =>
  client.at(toAny(), (connection) =>
    Effect.gen(function* () {
      const response = yield* connection.request(DescribeConfigsApi, {
        resources: [{ resourceType: TOPIC_RESOURCE, resourceName: name, configurationKeys: null }]
      })
      const result = response.results[0]
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (result === undefined || code !== ErrorCode.NONE) {
        return yield* brokerError(code, `Describing the configs of ${name}`, result?.errorMessage, [
          onTopic("DESCRIBE_CONFIGS", name)
        ])
      }
      return result.configs.map((config) => ({ name: config.name, value: config.value, source: config.configSource }))
    })
  )
