/** Requests for many topics at once. An error of one topic does not affect the others. */

import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered, NOT_OFFERED } from "@chronik-effect/client/connection/Refusal.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { ConfigOp } from "@chronik-effect/core/metadata/Command.ts"
import { NEW_PARTITIONS_MAX } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"

export interface TopicConfigs {
  /** The effective values. */
  readonly all: Configs
  /** The values that are set on the topic. */
  readonly own: Configs
}

/** Null removes a config. */
export type ConfigChanges = ReadonlyArray<readonly [name: string, value: string | null]>

export type Configs = Readonly<Record<string, string>>

export type Failures = ReadonlyArray<readonly [topic: string, error: ClientError]>

export interface NewCopy {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: Configs
}

export const TOPICS_PER_REQUEST = 500
const resourceType = RESOURCE_TYPES.topic

const UNREPORTED: TopicConfigs = { all: {}, own: {} }

/** Returns each topic's configs, or the reason why they cannot be read. They are empty if the cluster reports none. */
export const readConfigs = Effect.fnUntraced(function* (
  client: KafkaClient,
  names: ReadonlyArray<string>,
  configurationKeys: ReadonlyArray<string> | null
): Effect.fn.Return<(topic: string) => TopicConfigs | string, ClientError> {
  const found = new Map<string, TopicConfigs | string>()
  for (const some of chunksOf(names, TOPICS_PER_REQUEST)) {
    const resources = some.map((resourceName) => ({ resourceType, resourceName, configurationKeys }))
    const response = yield* client.at(toAny(), (at) => ifOffered(at.request(DescribeConfigsApi, { resources })))
    if (response === undefined) return () => UNREPORTED
    for (const { resourceName, errorCode, configs } of response.results) {
      const [all, own]: [Record<string, string>, Record<string, string>] = [{}, {}]
      for (const { name, value, configSource } of configs) {
        if (value === null) continue
        all[name] = value
        if (configSource === ConfigSource.TOPIC) own[name] = value
      }
      if (NOT_OFFERED.has(errorCode)) found.set(resourceName, UNREPORTED)
      else found.set(resourceName, errorCode ? brokerError(errorCode, "DescribeConfigs").message : { all, own })
    }
  }
  return (topic) => found.get(topic) ?? "DescribeConfigs: the broker omitted the topic"
})

/** Returns what one broker knows about the topics, with the user's permissions. */
export const describeAt = (
  connection: Connection,
  names: ReadonlyArray<string>
): Effect.Effect<ReadonlyArray<TopicMetadata>, ClientError> =>
  Effect.map(
    connection.request(MetadataApi, {
      topics: names.map((name) => ({ name })),
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: Number(connection.versionOf(MetadataApi)) >= 8
    }),
    ({ topics }) => topics
  )

/** Creates the topics that do not exist, with as many partitions as a request allows. */
export const createCopies = Effect.fnUntraced(function* (
  client: KafkaClient,
  copies: ReadonlyArray<NewCopy>,
  validateOnly: boolean
): Effect.fn.Return<Failures, ClientError> {
  const failures: Array<Failures[number]> = []
  const { timeoutMs } = client
  const widest = copies.reduce((most, { partitions }) => Math.max(most, partitions), 1)
  for (const some of chunksOf(copies, Math.min(TOPICS_PER_REQUEST, NEW_PARTITIONS_MAX / widest))) {
    const topics = some.map(({ name, partitions, replicationFactor, configs }) => ({
      name,
      numPartitions: Math.min(partitions, NEW_PARTITIONS_MAX),
      replicationFactor,
      configs: Object.entries(configs).map(([name, value]) => ({ name, value }))
    }))
    const response = yield* client.send(CreateTopicsApi, { topics, timeoutMs, validateOnly })
    for (const { name, errorCode, errorMessage } of response.topics) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
      failures.push([
        name,
        brokerError(errorCode, `Creating topic ${name} in the target`, errorMessage, [onTopic("CREATE", name)])
      ])
    }
  }
  return failures
})

export const alterCopies = Effect.fnUntraced(function* (
  client: KafkaClient,
  copies: ReadonlyArray<{ readonly name: string; readonly changes: ConfigChanges }>
): Effect.fn.Return<Failures, ClientError> {
  const failures: Array<Failures[number]> = []
  for (const some of chunksOf(copies, TOPICS_PER_REQUEST)) {
    const resources = some.map(({ name: resourceName, changes }) => ({
      resourceType,
      resourceName,
      configs: changes.map(([name, value]) => ({
        name,
        value,
        configOperation: ConfigOp[value === null ? "DELETE" : "SET"]
      }))
    }))
    const { responses } = yield* client.send(IncrementalAlterConfigsApi, { resources })
    for (const { resourceName: name, errorCode, errorMessage } of responses) {
      if (errorCode === ErrorCode.NONE) continue
      failures.push([
        name,
        brokerError(errorCode, `Configuring topic ${name} in the target`, errorMessage, [
          onTopic("ALTER_CONFIGS", name)
        ])
      ])
    }
  }
  return failures
})
