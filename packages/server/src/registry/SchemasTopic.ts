/** Creates the topic `_schemas`, and checks that an existing one is safe to write to. */

import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/metadata/RegistryNodes.ts"
import { Data, Effect, Result } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import { createTopic } from "../metadata/TopicCreation.ts"

/** The cluster has rejected the creation of the topic. */
export class TopicNotCreated extends Data.TaggedError("TopicNotCreated")<{ readonly message: string }> {}

/** Returns the topic, after creating it if necessary. Fails with the reason. */
export const ensureTopic = Effect.fnUntraced(function* (store: MetadataStore["Service"]) {
  const existing = store.image().topic(SCHEMAS_TOPIC)
  if (existing !== undefined) return existing
  const created = yield* createTopic(store, {
    name: SCHEMAS_TOPIC,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [],
    configs: []
  })
  return Result.isSuccess(created) ? created.success : yield* new TopicNotCreated({ message: created.failure.message })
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
