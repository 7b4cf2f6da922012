/** Creates the topics of the `topics` option, and looks topics up for the kit's other calls. */

import { replicationFactorOf } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import { createTopic, listTopics, type NewTopic, topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { printedValue } from "@chronik-effect/core/config/PrintedValue.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { withClient } from "../harness/KitClient.ts"

/** Creates topics, and resolves when clients can use them. An existing topic must match its description. */
export async function createTopics(harness: Harness, topics: ReadonlyArray<NewTopic>): Promise<void> {
  for (const topic of topics) await Effect.runPromise(withClient(harness, (client) => ensureTopic(client, topic)))
}

const ensureTopic = (client: KafkaClient, topic: NewTopic): Effect.Effect<unknown, Error> =>
  Effect.catchIf(
    createTopic(client, topic),
    ({ code }) => code === ErrorCode.TOPIC_ALREADY_EXISTS,
    () => checkExisting(client, topic)
  )

const checkExisting = Effect.fnUntraced(function* (client: KafkaClient, topic: NewTopic) {
  const found = yield* client.retry(() => client.topic(topic.name, true))
  const configs = new Map((yield* topicConfigs(client, topic.name)).map(({ name, value }) => [name, value]))
  const settings = [
    { name: "partitions", wanted: topic.partitions, actual: found.partitions.length },
    { name: "replicationFactor", wanted: topic.replicationFactor, actual: yield* replicationFactorOf(client, found) },
    ...[...(topic.configs ?? [])].map(([name, wanted]) => ({ name, wanted, actual: configs.get(name) }))
  ]
  const conflict = settings.find(({ name, wanted, actual }) => wanted !== undefined && !isSame(name, wanted, actual))
  if (conflict === undefined) return
  const message =
    `Topic "${topic.name}" already exists with ${conflict.name} = ${conflict.actual ?? "no value"}, but the topics ` +
    `option asks for ${conflict.wanted}. Change the option, or list only the topic's name.`
  return yield* Effect.fail(new Error(message))
})

/** The broker reports a config in Kafka's spelling. */
const isSame = (name: string, wanted: string | number, actual: string | number | null | undefined): boolean =>
  printedValue(TOPIC_CONFIGS.get(name)?.type ?? "string", String(wanted)) === String(actual) ||
  Number(wanted) === Number(actual ?? Number.NaN)

/** Returns a topic's current metadata, or undefined if it does not exist. `create` asks for automatic creation. */
export const lookUpTopic = (
  client: KafkaClient,
  name: string,
  create = false
): Effect.Effect<TopicMetadata | undefined, ClientError> =>
  client.retry(() =>
    Effect.flatMap(client.metadata([name], create), ({ topics: [topic] }) => {
      if (topic === undefined || topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return Effect.undefined
      return topic.errorCode === ErrorCode.NONE
        ? Effect.succeed(topic)
        : Effect.fail(brokerError(topic.errorCode, `Topic "${name}"`))
    })
  )

/** Says that a topic does not exist, and suggests a similar name. */
export const noSuchTopic = (client: KafkaClient, name: string): Effect.Effect<string, ClientError> =>
  Effect.map(listTopics(client), (topics) => {
    const names = topics.map((topic) => topic.name ?? "")
    return `Topic "${name}" does not exist.${didYouMean(name, names)}`
  })

/** Like `lookUpTopic`, but fails if the topic does not exist. */
export const requireTopic = Effect.fnUntraced(function* (client: KafkaClient, name: string, create = false) {
  const topic = yield* lookUpTopic(client, name, create)
  if (topic !== undefined) return topic
  const reason = create ? "It was not created, because auto.create.topics.enable is false. " : ""
  return yield* Effect.fail(new Error(`${yield* noSuchTopic(client, name)} ${reason}Add it to the topics option.`))
})

export const noSuchPartition = ({ name, partitions }: TopicMetadata, partition: number): string =>
  `Topic "${name}" has no partition ${partition}. Its last partition is ${partitions.length - 1}.`
