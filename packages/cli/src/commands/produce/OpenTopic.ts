/** Finds the topic that `produce` writes to, and the registry that may have its subjects. */

import { nodeCount } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { creatingOnDemand } from "@chronik-effect/client/admin/Denials.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { isPermitted, mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import { replicationFactorOf } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import { createTopic, listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { fewReplicasFindings } from "@chronik-effect/client/health/FewReplicas.ts"
import { didYouMean, nearest } from "@chronik-effect/core/base/Suggest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { warningsFrom } from "@chronik-effect/plans/engine/Plan.ts"
import { type CheckedTarget, WRITE_SENTENCES } from "@chronik-effect/plans/kinds/WriteChecks.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { warnAboutFindings } from "../../connect/Confirm.ts"
import { lacksRegistryPassword, registrySettingsOf } from "../../connect/RegistrySettings.ts"
import { timeoutOf } from "../../connect/WithClient.ts"
import { discoverRegistry, givenRegistry } from "../../connect/WithRegistry.ts"

/** The broker may auto-create the topic, as it does for other producers. */
export const findOrCreate = (client: KafkaClient, topic: string): Effect.Effect<TopicMetadata, ClientError> =>
  client
    .retry(() =>
      Effect.gen(function* () {
        const response = yield* client.metadata([topic], true)
        const found = response.topics[0]
        const code = found?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if (found === undefined || code !== ErrorCode.NONE) return yield* brokerError(code, `Topic ${topic}`)
        return found
      })
    )
    .pipe(creatingOnDemand(client, topic))

/**
 * Fails if the node has no room for the topic, because a Metadata response only says that the topic is unknown.
 * `findOrCreate` reports any other obstacle.
 */
const requireRoom = (client: KafkaClient, name: string): Effect.Effect<unknown, ClientError> =>
  Effect.when(createTopic(client, { name }, true), isChronik(client)).pipe(
    Effect.provideService(RetryMsMax, 1_000),
    Effect.catchIf(
      ({ code }) => code !== ErrorCode.POLICY_VIOLATION,
      () => Effect.void
    )
  )

/** Returns the topic's partition count, and warns if that creates the topic, because its name may be misspelled. */
export const openTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<number, ClientError> {
  const [before] = (yield* client.retry(() => client.metadata([topic]))).topics
  if (before?.errorCode === ErrorCode.NONE) return before.partitions.length
  const [attempt] = (yield* client.retry(() => client.metadata([topic], true))).topics
  if (attempt?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) yield* requireRoom(client, topic)
  const found = yield* findOrCreate(client, topic)
  const all = found.partitions
  if (before?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return all.length
  const others = (yield* listTopics(client)).flatMap(({ name }) => (name === null || name === topic ? [] : [name]))
  warnAboutFindings([
    ...warningsFrom(WRITE_SENTENCES, [
      { _tag: "topic-created", topic, partitions: all.length, similar: nearest(topic, others) }
    ]),
    ...fewReplicasFindings(topic, yield* replicationFactorOf(client, found), yield* nodeCount(client))
  ])
  return all.length
})

/** Returns the partition count like `openTopic`, but only warns that a missing topic would be created. */
export const previewTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<number, ClientError> {
  const [found] = (yield* client.retry(() => client.metadata([topic]))).topics
  const code = found?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  if (found !== undefined && code === ErrorCode.NONE) {
    if (yield* isPermitted(client, Operation.WRITE, topic)) return found.partitions.length
    return yield* brokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `Producing to ${topic}`)
  }
  if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return yield* brokerError(code, `Topic ${topic}`)
  const configs = (yield* mayDescribeConfigs(client))
    ? yield* describeConfigs(client, { kind: "broker", name: String(yield* client.anyNodeId()) })
    : []
  const creates = configs.find(({ name }) => name === "auto.create.topics.enable")?.value
  if (creates === "false") return yield* brokerError(code, `Topic ${topic}`)
  // A broker reports its default only to a user who may describe the topic's configs.
  const { partitions } = yield* createTopic(client, { name: topic }, true)
  const size = partitions > 0 ? ` with ${plural(partitions, "partition")}` : ""
  const condition = creates === undefined ? ", if the broker creates topics automatically" : ""
  const others = (yield* listTopics(client)).flatMap(({ name }) => name ?? [])
  warn(`Topic ${topic} does not exist, so it will be created${size}${condition}.${didYouMean(topic, others)}`)
  return Math.max(1, partitions)
})

/** The registry serves only an optional check, so this never asks for its password. */
export const registryOf = (parsed: Parsed, client: KafkaClient): CheckedTarget["registry"] =>
  Effect.gen(function* () {
    if (lacksRegistryPassword(parsed)) return undefined
    const timeoutMs = timeoutOf(parsed)
    const settings = yield* Effect.tryPromise(() => registrySettingsOf(parsed))
    if (settings.urls !== undefined)
      return givenRegistry(parsed, settings.urls, settings.authorization, timeoutMs).client
    if (!(yield* mayDescribeConfigs(client))) return undefined
    return (yield* discoverRegistry(parsed, client, settings, timeoutMs))?.client
  })
