/** Checks and creates a topic. The creation returns the same findings, so a caller need not check first. */
import { nodeCount } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { fewReplicasFindings } from "@chronik-effect/client/health/FewReplicas.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
import { sizeFindings } from "@chronik-effect/core/config/SizeLimits.ts"
import { type EffectiveConfigs, isTierConfig, tierFindings } from "@chronik-effect/core/config/TierConfigs.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import { observeAndDecide } from "../engine/Engine.ts"
import { counted, type Kind, type Look, present } from "../engine/Plan.ts"

export type Creation = Input<"CreateTopic">

export interface SeenCreation {
  /** The number of nodes in the cluster. */
  readonly nodes: number | undefined
  /** Whether the broker lowers a size config that exceeds its limit. */
  readonly lowersSizes: boolean
  /** The broker's response to the creation, or to its validation. It includes the defaults that apply. */
  readonly topic: Admin.CreatedTopic
}

export interface Created {
  /** -1 if the broker does not report it. */
  readonly partitions: number
  readonly replicationFactor: number
  readonly findings: ReadonlyArray<Finding>
}

const UNREPORTED = { message: 'The broker did not report them. That needs "describe-configs" on the topic.' }

const configsOf = ({ configs = {} }: Creation): ReadonlyArray<{ readonly name: string; readonly value: string }> =>
  Object.entries(configs).map(([name, value]) => ({ name, value: toConfigUnit(name, String(value)) }))

const newTopicOf = (change: Creation): Admin.NewTopic => ({
  name: change.topic,
  partitions: change.partitions,
  replicationFactor: change.replicationFactor,
  configs: new Map(configsOf(change).map(({ name, value }) => [name, value]))
})

/** Fails if the broker would reject the creation. */
export const validateCreation = (client: KafkaClient, change: Creation): Effect.Effect<unknown, ClientError> =>
  Admin.createTopic(client, newTopicOf(change), true)

const effectiveOf = ({ configs }: Admin.CreatedTopic): EffectiveConfigs => ({
  text: (key) => configs.find(({ name }) => name === key)?.value ?? "",
  isOwn: (key) => configs.some(({ name, configSource }) => name === key && configSource === ConfigSource.TOPIC)
})

const sizeOf = (reported: number, asked = -1): number | undefined => [reported, asked].find((size) => size > 0)

/** Reports an unknown if a check needs a default that the broker has not reported. */
export function lookAtDefaults({ nodes, topic }: SeenCreation, change: Creation, look: Look): Effect.Effect<void> {
  const lacksReplicas = sizeOf(topic.replicationFactor, change.replicationFactor) === undefined && nodes !== 1
  const lacksConfigs = topic.configs.length === 0 && Object.keys(change.configs ?? {}).some(isTierConfig)
  return lacksReplicas || lacksConfigs
    ? look({ _tag: "topic-defaults", topic: change.topic }, Effect.fail(UNREPORTED))
    : Effect.void
}

const observeWith = Effect.fnUntraced(function* (
  client: KafkaClient,
  change: Creation,
  look: Look,
  validateOnly: boolean
): Effect.fn.Return<SeenCreation, ClientError> {
  const configs = configsOf(change)
  const nodes = yield* look({ _tag: "nodes" }, nodeCount(client))
  const exceedsLimit = sizeFindings(configs).length > 0
  const lowersSizes = exceedsLimit && (yield* look({ _tag: "size-limits" }, isChronik(client))) === true
  const topic = yield* Admin.createTopic(client, newTopicOf(change), validateOnly)
  const seen = { nodes, lowersSizes, topic }
  return yield* Effect.as(lookAtDefaults(seen, change, look), seen)
})

/** Returns the likely mistakes of a creation. They need no broker, so a creation without one needs no plan first. */
export const creationWarnings = ({ configs = {} }: Pick<Creation, "configs">): ReadonlyArray<Finding> =>
  Object.entries(configs).flatMap(([name, value]) => unitFindings(name, String(value).trim()))

export const createTopic: Kind<Creation, SeenCreation, Created> = {
  observe: (client, change, look) => observeWith(client, change, look, true),
  decide: ({ nodes, lowersSizes, topic: made }, change) => {
    const { topic } = change
    const partitions = sizeOf(made.partitions, change.partitions)
    const replicas = sizeOf(made.replicationFactor, change.replicationFactor)
    const sizes = present([
      !!partitions && counted(partitions, "partition"),
      !!replicas && counted(replicas, "replica")
    ])
    const text = `Topic ${topic} will be created${sizes.length > 0 ? ` with ${sizes.join(" and ")}` : ""}.`
    return {
      change,
      effects: [{ kind: "partitions", topic, from: null, to: partitions, text }],
      warnings: [
        ...creationWarnings(change),
        ...(lowersSizes ? sizeFindings(configsOf(change)) : []),
        ...tierFindings(topic, effectiveOf(made)),
        ...(replicas === undefined || nodes === undefined ? [] : fewReplicasFindings(topic, replicas, nodes))
      ],
      // The broker itself rejects a topic that exists by now.
      basis: {}
    }
  },
  perform: (client, change) =>
    Effect.map(observeAndDecide(creating, client, change), ({ seen: { topic }, findings }) => ({
      partitions: topic.partitions,
      replicationFactor: topic.replicationFactor,
      findings
    }))
}

/** Observes the creation itself, because a validation would count against the quota of mutations too. */
const creating: Kind<Creation, SeenCreation, Created> = {
  ...createTopic,
  observe: (client, change, look) => observeWith(client, change, look, false)
}
