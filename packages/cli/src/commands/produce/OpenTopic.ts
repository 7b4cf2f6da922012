/** Finds the topic that `produce` writes to, and the registry that may have its subjects. */
import { nodeCount } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { fewReplicasFindings } from "@chronik-effect/client/health/FewReplicas.ts"
import { nearest } from "@chronik-effect/core/base/Suggest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { warningsFrom } from "@chronik-effect/plans/engine/Plan.ts"
import { WRITE_SENTENCES, type WriteTarget } from "@chronik-effect/plans/kinds/WriteChecks.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { warnAboutFindings } from "../../connect/Confirm.ts"
import { lacksRegistryPassword, registrySettingsOf } from "../../connect/RegistrySettings.ts"
import { timeoutOf } from "../../connect/WithClient.ts"
import { discoverRegistry, givenRegistry } from "../../connect/WithRegistry.ts"

/** The broker may auto-create the topic, as it does for other producers. */
export const partitionsOf = (
  client: KafkaClient,
  topic: string
): Effect.Effect<TopicMetadata["partitions"], ClientError> =>
  client.atAny(() =>
    Effect.gen(function* () {
      const response = yield* client.metadata([topic], true)
      const found = response.topics[0]
      const code = found?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      if (found === undefined || code !== ErrorCode.NONE) return yield* brokerError(code, `Topic ${topic}`)
      return found.partitions
    })
  )

/** Returns the topic's partition count, and warns if that creates the topic, because its name may be misspelled. */
export const openTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<number, ClientError> {
  const [before] = (yield* client.atAny(() => client.metadata([topic]))).topics
  if (before?.errorCode === ErrorCode.NONE) return before.partitions.length
  const all = yield* partitionsOf(client, topic)
  if (before?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return all.length
  const others = (yield* listTopics(client)).flatMap(({ name }) => (name === null || name === topic ? [] : [name]))
  warnAboutFindings([
    ...warningsFrom(WRITE_SENTENCES, [
      { _tag: "topic-created", topic, partitions: all.length, similar: nearest(topic, others) }
    ]),
    ...fewReplicasFindings(topic, all[0]?.replicaNodes.length ?? 0, yield* nodeCount(client))
  ])
  return all.length
})

/** The registry serves only an optional check, so this never asks for its password. */
export const registryOf = (parsed: Parsed, client: KafkaClient): WriteTarget["registry"] =>
  Effect.gen(function* () {
    if (lacksRegistryPassword(parsed)) return undefined
    const timeoutMs = timeoutOf(parsed)
    const settings = yield* Effect.tryPromise(() => registrySettingsOf(parsed))
    if (settings.urls !== undefined)
      return givenRegistry(parsed, settings.urls, settings.authorization, timeoutMs).client
    if (!(yield* mayDescribeConfigs(client))) return undefined
    return (yield* discoverRegistry(parsed, client, settings, timeoutMs))?.client
  })
