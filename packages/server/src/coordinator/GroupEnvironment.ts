/**
 * Builds the environment for consumer groups on this node: topics and their permissions, broker and group
 * configuration, and regular expressions. Each lookup reads the current metadata. Only values computed from the broker
 * configuration are cached, until that configuration changes.
 */

import { type ConsumerGroupSettings, consumerGroupSettings } from "@chronik-effect/core/config/GroupConfig.ts"
import { shareGroupSettings } from "@chronik-effect/core/config/ShareGroupSettings.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type {
  AssignorName,
  ConsumerEnvironment,
  MigrationPolicy,
  TopicsView,
  TopicView
} from "@chronik-effect/core/group/state/ConsumerEnvironment.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { RegularExpressions } from "./RegularExpressions.ts"

export const groupEnvironment = (
  metadata: MetadataStore["Service"],
  expressions: RegularExpressions,
  authorizer: Authorizer | undefined
): ConsumerEnvironment => {
  const broker = brokerValues(metadata)
  return {
    topics: () => topicsOf(metadata.image()),
    compileRegex: expressions.compile,
    mayDescribe: (requester, topic) =>
      authorizer === undefined || authorizer.authorize(requester, Operation.DESCRIBE, ResourceType.TOPIC, topic),
    settingsOf: (groupId) => {
      const own = metadata.image().groupConfig(groupId)
      return own === undefined ? broker().settings : consumerGroupSettings(own, metadata.brokerConfig())
    },
    shareSettingsOf: (groupId) => shareGroupSettings(metadata.image().groupConfig(groupId), metadata.brokerConfig()),
    get shareMembersMax() {
      return metadata.brokerConfig().integer("group.share.max.size")
    },
    get membersMax() {
      return broker().membersMax
    },
    get assignors() {
      return broker().assignors
    },
    get migrationPolicy() {
      return broker().migrationPolicy
    }
  }
}

interface BrokerValues {
  readonly settings: ConsumerGroupSettings
  readonly membersMax: number
  readonly assignors: ReadonlyArray<AssignorName>
  readonly migrationPolicy: MigrationPolicy
}

/** Caches the parsed broker settings, because every heartbeat needs them and configs are stored as text. */
const brokerValues = (metadata: MetadataStore["Service"]): (() => BrokerValues) => {
  let config = metadata.brokerConfig()
  const compute = (): BrokerValues => ({
    settings: consumerGroupSettings(undefined, config),
    membersMax: config.integer("group.consumer.max.size"),
    // The casts are safe: the definitions of both keys allow no other values.
    assignors: config.list("group.consumer.assignors") as ReadonlyArray<AssignorName>,
    migrationPolicy: config.text("group.consumer.migration.policy") as MigrationPolicy
  })
  let values = compute()
  return () => {
    const now = metadata.brokerConfig()
    if (now !== config) {
      config = now
      values = compute()
    }
    return values
  }
}

const topicsOf = (image: MetadataImage): TopicsView => ({
  version: image.offset,
  topic: (name) => viewOf(image.topic(name)),
  topicById: (topicId) => viewOf(image.topicById(topicId)),
  names: function* () {
    for (const { name } of image.topics()) yield name
  }
})

const viewOf = (topic: TopicImage | undefined): TopicView | undefined =>
  topic === undefined
    ? undefined
    : {
        name: topic.name,
        topicId: topic.topicId,
        partitions: topic.partitions.length,
        importSource: topic.configs.get(IMPORT_SOURCE)
      }
