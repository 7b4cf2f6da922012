/**
 * Logs a warning when a metadata change makes topics lose data, and gives the operator time to undo it. It also
 * warns about the traps of tiered storage.
 *
 * It compares effective settings, so it also covers a changed broker default, and an AlterConfigs request that drops the
 * configs that it does not list. It must start after the node has caught up, or it would warn about past changes.
 */

import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { displayText } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { type LossConfigs, threatOf } from "@chronik-effect/core/config/DataLoss.ts"
import { kafkaOnlyOf } from "@chronik-effect/core/config/KafkaOnlyConfigs.ts"
import { isRestoreSource, LEFT_MIRROR, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { deletionWarning, retentionWarning, subjectOf } from "@chronik-effect/core/config/RetentionChange.ts"
import { TIERED, tierWarnings } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { isSetOnBroker } from "@chronik-effect/core/config/TopicValues.ts"
import { unfinishedModeOf } from "@chronik-effect/core/group/share/UnfinishedWork.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { configsOn } from "@chronik-effect/core/metadata/TieredTopics.ts"
import { isTiered } from "@chronik-effect/core/metadata/Tiers.ts"
import { Effect, Layer } from "effect"
import { Retention } from "../storage/cleaning/Retention.ts"
import { MetadataStore } from "./MetadataStore.ts"

/** A config that only Kafka has, such as a throttle for its tiered storage, is stored and described but not obeyed. */
const kafkaOnlyWarnings = (before: BrokerConfig, after: BrokerConfig): ReadonlyArray<string> =>
  [...new Map([...after.dynamicDefault, ...after.dynamicOwn])]
    .filter(([name, value]) => kafkaOnlyOf(name) !== undefined && value !== before.text(name))
    .map(([name]) => `The broker config ${displayText(name)} has no effect in chronik-effect. Remove it.`)

/** An import only defers a loss, and a disabled tier has a warning of its own. */
const lossConfigsOf = (topic: TopicImage, broker: BrokerConfig): LossConfigs => ({
  text: (name) => (name === IMPORT_SOURCE || name === TIERED ? "" : configsOn(broker, topic).text(name)),
  hasRetentionTime: topic.configs.has("retention.ms") || isSetOnBroker(broker, "retention.ms")
})

export const layerLossWarnings: Layer.Layer<never, never, MetadataStore | Retention> = Layer.effectDiscard(
  Effect.gen(function* () {
    const metadata = yield* MetadataStore
    const retention = yield* Retention
    const run = Effect.runSyncWith(yield* Effect.context<never>())
    let before = { image: metadata.image(), broker: metadata.brokerConfig() }
    const warnAboutTiers = (topics: ReadonlyArray<TopicImage>, since?: typeof before): void => {
      const warnings = topics.flatMap((topic) => {
        const old = since?.image.topicById(topic.topicId)
        const now = configsOn(metadata.brokerConfig(), topic)
        return tierWarnings(now, old && configsOn(before.broker, old)).map((text) => ({ text, name: topic.name }))
      })
      for (const [text, some] of Map.groupBy(warnings, (one) => one.text))
        run(Effect.logWarning(`${subjectOf(some.map(({ name }) => name))} ${text}`))
    }
    // The node's own defaults may have changed since its last start.
    warnAboutTiers([...before.image.topics()].filter(isTiered))
    const unsubscribe = metadata.subscribe((delta, image) => {
      const broker = metadata.brokerConfig()
      const changed = [...(delta.brokerConfigsChanged ? image.topics() : delta.topicConfigsChanged)]
      warnAboutTiers([...new Set([...delta.topicsCreated, ...changed])], before)
      const affected = changed.flatMap((topic) => {
        const old = before.image.topicById(topic.topicId)
        if (old === undefined || isRestoreSource(old.configs.get(IMPORT_SOURCE))) return []
        const threat = threatOf(lossConfigsOf(old, before.broker), lossConfigsOf(topic, broker))
        // Most topics that get a retention time of their own have no unfinished records.
        const isQuiet = threat?.needsShareGroups && unfinishedModeOf(old) === unfinishedModeOf(topic)
        return threat === undefined ? [] : [{ topic, deleted: isQuiet ? undefined : threat.text }]
      })
      for (const { name, topicId, configs } of delta.topicConfigsChanged) {
        const source = before.image.topicById(topicId)?.configs.get(IMPORT_SOURCE)
        if (!source || configs.get(IMPORT_SOURCE)) continue
        retention.postpone(topicId)
        if (mirrorPhase(source) === "mirror") run(Effect.logWarning(`Topic ${name} ${LEFT_MIRROR}`))
      }
      if (delta.brokerConfigsChanged)
        for (const warning of kafkaOnlyWarnings(before.broker, broker)) run(Effect.logWarning(warning))
      before = { image, broker }
      for (const { topic } of affected) retention.postpone(topic.topicId)
      for (const [deleted, some] of Map.groupBy(affected, (one) => one.deleted)) {
        if (deleted === undefined) continue
        run(Effect.logWarning(retentionWarning(subjectOf(some.map(({ topic }) => topic.name)), deleted)))
      }
      for (const warning of delta.topicsDeleted.flatMap(({ name }) => deletionWarning(name) ?? [])) {
        run(Effect.logWarning(warning))
      }
    })
    yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
  })
)
