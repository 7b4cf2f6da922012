/** Creates the topic `_schemas`, and checks that an existing one is safe to write to. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { REPLICAS_CONFIG } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/schemas/registry/Records.ts"
import { Effect, Result } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import { commit, decide } from "../metadata/TopicCreation.ts"

/** Returns the topic, after creating it if necessary. Fails with the reason. */
export const ensureTopic = Effect.fnUntraced(function* (store: MetadataStore["Service"]) {
  const existing = store.image().topic(SCHEMAS_TOPIC)
  if (existing !== undefined) return existing
  const replicationFactor = store.brokerConfig().integer("offsets.topic.replication.factor")
  const decision = yield* decide(store, {
    name: SCHEMAS_TOPIC,
    numPartitions: 1,
    replicationFactor,
    allowFewerReplicas: true,
    assignments: [],
    configs: [
      { name: "cleanup.policy", value: "compact" },
      { name: "max.message.bytes", value: String(MAX_MESSAGE_BYTES_LIMIT) },
      { name: "segment.bytes", value: String(4 * MAX_MESSAGE_BYTES_LIMIT) },
      { name: "unclean.leader.election.enable", value: "false" }
    ]
  })
  if (Result.isFailure(decision)) return yield* Effect.fail(decision.failure.message)
  const command = decision.success
  // With too few nodes, the controller adds the missing replicas when nodes join.
  const isShort = command.partitions[0]!.replicas.length < replicationFactor
  const configs = isShort
    ? [...command.configs, [REPLICAS_CONFIG, String(replicationFactor)] as const]
    : command.configs
  const created = yield* commit(store, { ...command, configs })
  return Result.isSuccess(created) ? created.success : yield* Effect.fail(created.failure.message)
})

/** Returns a message if the topic would lose or hide schemas. A client may have created it with other settings. */
export const topicProblem = (topic: TopicImage, broker: BrokerConfig): string | undefined => {
  if (topic.partitions.length > 1) {
    return (
      `The topic ${SCHEMAS_TOPIC} has ${topic.partitions.length} partitions, but the schema registry reads only the ` +
      "first. Create the topic again with one partition."
    )
  }
  if (!topicSettings(topic, broker).deletes) return undefined
  return (
    `The cleanup policy of the topic ${SCHEMAS_TOPIC} is "delete". Unless a restore is in progress, run ` +
    `"chronik-effect topic alter ${SCHEMAS_TOPIC} --config cleanup.policy=compact".`
  )
}
