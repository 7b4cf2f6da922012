/** Reads and changes the `import.source` of topics, which marks an unfinished import. */

import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { ImportMarks } from "@chronik-effect/core/conditions/ClusterConditions.ts"
import { OPEN_RESTORE } from "@chronik-effect/core/config/MirrorSource.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { ConfigOp } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { Effect } from "effect"

const TOPICS_PER_REQUEST = 1_000

const resourceOf = (resourceName: string) => ({
  resourceType: RESOURCE_TYPES.topic,
  resourceName,
  configurationKeys: [IMPORT_SOURCE]
})

/** Leaves out the topics whose configs the user may not describe. */
export const importMarks = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<Pick<TopicMetadata, "name">>
): Effect.fn.Return<ImportMarks, ClientError> {
  const sources = new Map<string, string>()
  const open: Array<string> = []
  const configurationKeys = [IMPORT_SOURCE, OPEN_RESTORE.name]
  for (let first = 0; first < topics.length; first += TOPICS_PER_REQUEST) {
    const resources = topics
      .slice(first, first + TOPICS_PER_REQUEST)
      .map(({ name }) => ({ ...resourceOf(name!), configurationKeys }))
    const { results } = yield* client.send(DescribeConfigsApi, { resources }, undefined, { to: toAny() })
    for (const { resourceName, configs } of results) {
      const source = configs.find(({ name }) => name === IMPORT_SOURCE)?.value
      if (source) sources.set(resourceName, source)
      else if (isOpenRestore(configs)) open.push(resourceName)
    }
  }
  return { sources, open }
})

export const importSources = (
  client: KafkaClient,
  topics: ReadonlyArray<Pick<TopicMetadata, "name">>
): Effect.Effect<ReadonlyMap<string, string>, ClientError> =>
  Effect.map(importMarks(client, topics), ({ sources }) => sources)

export const isOpenRestore = (
  configs: ReadonlyArray<{ readonly name: string; readonly value: string | null }>
): boolean => configs.some(({ name, value }) => name === OPEN_RESTORE.name && value === OPEN_RESTORE.value)

/** Sets or removes the source of each topic, and waits until every broker has applied that. */
export const setImportSources = (
  client: KafkaClient,
  sources: ReadonlyArray<readonly [topic: string, source: string | undefined]>
): Effect.Effect<void, ClientError> =>
  changeSources(
    client,
    sources.map(([topic, source]) => [topic, { value: source ?? null, source }])
  )

/**
 * Changes the phase of mirrored topics, and waits until every live broker has applied that. "" stands for no source.
 * It fails with INVALID_UPDATE_VERSION if a topic has neither source. Other topics may have changed even then.
 */
export const swapImportSources = (
  client: KafkaClient,
  swaps: ReadonlyArray<readonly [topic: string, old: string, next: string]>
): Effect.Effect<void, ClientError> =>
  changeSources(
    client,
    swaps.map(([topic, old, next]) => [topic, { value: `${old}>${next}`, source: next || undefined }])
  )

/** Sends each `value`, and waits for the resulting `source`. */
const changeSources = Effect.fnUntraced(function* (
  client: KafkaClient,
  sources: ReadonlyArray<readonly [topic: string, { value: string | null; source: string | undefined }]>
): Effect.fn.Return<void, ClientError> {
  for (let first = 0; first < sources.length; first += TOPICS_PER_REQUEST) {
    const some = new Map(sources.slice(first, first + TOPICS_PER_REQUEST))
    const resources = [...some].map(([resourceName, { value }]) => ({
      ...resourceOf(resourceName),
      configs: [{ name: IMPORT_SOURCE, configOperation: value === null ? ConfigOp.DELETE : ConfigOp.SET, value }]
    }))
    yield* client.send(IncrementalAlterConfigsApi, { resources }, ({ responses }) => {
      const failed = responses.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
      if (failed === undefined) return Effect.void
      return brokerError(failed.errorCode, `The configs of topic ${failed.resourceName}`, failed.errorMessage, [
        onTopic("ALTER_CONFIGS", failed.resourceName)
      ])
    })
    yield* client.atEach((connection) =>
      Effect.flatMap(connection.request(DescribeConfigsApi, { resources }), ({ results }) => {
        const stale = results.find(({ resourceName, configs }) => configs[0]?.value !== some.get(resourceName)?.source)
        if (stale === undefined) return Effect.void
        if (stale.errorCode !== ErrorCode.NONE)
          return brokerError(stale.errorCode, `Describing the configs of ${stale.resourceName}`, stale.errorMessage, [
            onTopic("DESCRIBE_CONFIGS", stale.resourceName)
          ])
        return clientError("timeout", `A broker has not applied the new configs of topic ${stale.resourceName}.`)
      })
    )
  }
})
