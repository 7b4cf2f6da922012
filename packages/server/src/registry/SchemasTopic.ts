/** Creates the topic `_schemas`, and checks that an existing one is safe to write to. */

import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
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

/** Returns a condition if the topic would lose or hide schemas. A client may have created it with other settings. */
export const topicProblem = (topic: TopicImage, broker: BrokerConfig): NodeReason | undefined =>
  topic.partitions.length > 1 || topicSettings(topic, broker).deletes
    ? { _tag: "schema-topic-unsafe", topic: SCHEMAS_TOPIC, partitions: topic.partitions.length }
    : undefined
