/**
 * Checks new topics as every other way to create one does. The review has already validated them in a few requests, so
 * this needs no request per topic.
 */
import { nodeCount } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { sizeFindings } from "@chronik-effect/core/config/SizeLimits.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import { observeAndDecide } from "../engine/Engine.ts"
import type { Kind } from "../engine/Plan.ts"
import { type Creation, createTopic, lookAtDefaults } from "../kinds/TopicCreation.ts"
import type { Validated } from "./Requests.ts"

const changeOf = ({ step: { name, topic } }: Validated): Creation => ({
  topic: name,
  partitions: topic.partitions?.value,
  replicationFactor: topic.replicationFactor?.value,
  configs: Object.fromEntries(Array.from(topic.configs, ([key, { typed, value }]) => [key, typed ?? value]))
})

const exceedsSizes = ({ step }: Validated): boolean =>
  sizeFindings(Array.from(step.topic.configs, ([name, { value }]) => ({ name, value }))).length > 0

const creations: Kind<ReadonlyArray<Validated>, ReadonlyArray<Finding>, void, KafkaClient, never> = {
  observe: Effect.fnUntraced(function* (client, all, look) {
    const nodes = yield* look({ _tag: "nodes" }, nodeCount(client))
    const lowersSizes = all.some(exceedsSizes) && (yield* look({ _tag: "size-limits" }, isChronik(client))) === true
    const warnings: Array<Finding> = []
    for (const one of all) {
      const seen = { nodes, lowersSizes, topic: one.topic }
      const change = changeOf(one)
      yield* lookAtDefaults(seen, change, look)
      warnings.push(...createTopic.decide(seen, change).warnings)
    }
    return warnings
  }),
  decide: (warnings, change) => ({ change, effects: [], warnings, basis: {} }),
  perform: () => Effect.void
}

export const creationFindings = (
  client: KafkaClient,
  validated: ReadonlyArray<Validated>
): Effect.Effect<ReadonlyArray<Finding>> =>
  validated.length === 0
    ? Effect.succeed([])
    : Effect.map(observeAndDecide(creations, client, validated), ({ findings }) => findings)
