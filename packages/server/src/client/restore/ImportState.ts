/** Starts and ends the import into topics, by changing their `import.source`. */
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/ClientError.ts"
import { RESOURCE_TYPES } from "@chronik-effect/client/ConfigAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { ConfigOp } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { Effect } from "effect"

const TOPICS_PER_REQUEST = 1_000

/** Sets or removes the source of each topic, and waits until every broker has applied that. */
export const setImportSources = Effect.fnUntraced(function* (
  client: KafkaClient,
  sources: ReadonlyArray<readonly [topic: string, source: string | undefined]>
): Effect.fn.Return<void, ClientError> {
  for (let first = 0; first < sources.length; first += TOPICS_PER_REQUEST) {
    const some = new Map(sources.slice(first, first + TOPICS_PER_REQUEST))
    const resources = [...some].map(([resourceName, value = null]) => ({
      resourceType: RESOURCE_TYPES.topic,
      resourceName,
      configs: [{ name: IMPORT_SOURCE, configOperation: value === null ? ConfigOp.DELETE : ConfigOp.SET, value }],
      configurationKeys: [IMPORT_SOURCE]
    }))
    yield* client.atController((connection) =>
      Effect.flatMap(connection.request(IncrementalAlterConfigsApi, { resources }), ({ responses }) => {
        const failed = responses.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
        if (failed === undefined) return Effect.void
        return brokerError(failed.errorCode, `The configs of topic ${failed.resourceName}`, failed.errorMessage)
      })
    )
    yield* client.atEach((connection) =>
      Effect.flatMap(connection.request(DescribeConfigsApi, { resources }), ({ results }) => {
        const stale = results.find(({ resourceName, configs }) => configs[0]?.value !== some.get(resourceName))
        if (stale === undefined) return Effect.void
        return clientError("timeout", `A broker has not applied the new configs of topic ${stale.resourceName}.`)
      })
    )
  }
})
