/** Reads all configs of many topics. */
import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { ConfigEntry } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"

const TOPICS_PER_REQUEST = 200

const configsAt = Effect.fnUntraced(function* (connection: Connection, names: ReadonlyArray<string>) {
  const resourceType = RESOURCE_TYPES.topic
  const resources = names.map((resourceName) => ({ resourceType, resourceName, configurationKeys: null }))
  const { results } = yield* connection.request(DescribeConfigsApi, { resources })
  const found = new Map(results.map((result) => [result.resourceName, result]))
  return yield* Effect.forEach(names, (name) => {
    const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage, configs = [] } = found.get(name) ?? {}
    return errorCode === ErrorCode.NONE
      ? Effect.succeed(configs.map(({ name, value, configSource }) => ({ name, value, source: configSource })))
      : brokerError(errorCode, `Describing the configs of ${name}`, errorMessage, [onTopic("DESCRIBE_CONFIGS", name)])
  })
})

/** Returns a list for each topic, in order. */
export const configsOfTopics = (
  client: KafkaClient,
  names: ReadonlyArray<string>
): Effect.Effect<ReadonlyArray<ReadonlyArray<ConfigEntry>>, ClientError> =>
  Effect.map(
    Effect.forEach(chunksOf(names, TOPICS_PER_REQUEST), (page) => client.at(toAny(), (at) => configsAt(at, page))),
    (pages) => pages.flat()
  )
