/**
 * The desired replication factor of a topic that has fewer replicas because there are too few nodes. It is stored as a
 * chronik-effect-specific topic config, which clients can neither see nor change.
 *
 * The config is written when a topic is created before all nodes have registered, and when a node leaves and no other
 * node can take its replicas. Kafka's internal topics, `_schemas` and dead-letter topics take their desired factor from
 * the broker configs. `controller/ReplicationIncrease` adds the missing replicas when nodes join. If an operator
 * explicitly reduces a topic's replicas, the new number becomes the desired factor.
 *
 * The default for new topics is the number of nodes, up to three. The same key among the cluster-wide broker configs
 * holds a lower bound for that default.
 */
import { type BrokerConfig, DEFAULT_FACTOR, REPLICAS_CONFIG } from "../config/BrokerConfig.ts"
import { booleanOf } from "../config/ConfigDefinition.ts"
import { SCHEMAS_TOPIC } from "../model/TopicRoles.ts"
import { type AlterConfigs, ConfigOp, ConfigResource } from "./Command.ts"
import type { MetadataImage, TopicImage } from "./MetadataImage.ts"
import { hasNeverStarted } from "./Protection.ts"
import { SAFE_REPLICAS } from "./Replicas.ts"

export { REPLICAS_CONFIG }

type Topic = Pick<TopicImage, "name" | "configs">

/** Returns the topic's desired replication factor, or 0 if none is recorded. */
export const wantedReplicas = ({ configs }: Pick<TopicImage, "configs">): number =>
  Number(configs.get(REPLICAS_CONFIG) ?? 0)

const OFFSETS_FACTOR = "offsets.topic.replication.factor"

const INTERNAL: ReadonlyMap<string, string> = new Map([
  ["__consumer_offsets", OFFSETS_FACTOR],
  ["__transaction_state", "transaction.state.log.replication.factor"],
  [SCHEMAS_TOPIC, OFFSETS_FACTOR]
])

export const isDeadLetterTopic = ({ configs }: Pick<TopicImage, "configs">): boolean =>
  booleanOf(configs.get("errors.deadletterqueue.group.enable") ?? "false")

/** Returns the replication factor that the broker configs give a topic that grows with the cluster, or else 0. */
export const configuredReplicas = (topic: Topic, broker: BrokerConfig): number => {
  const config = INTERNAL.get(topic.name)
  if (config !== undefined) return broker.integer(config)
  if (!isDeadLetterTopic(topic)) return 0
  const factor = broker.integer(DEFAULT_FACTOR)
  return broker.isSet(DEFAULT_FACTOR) ? factor : Math.max(factor, broker.integer(OFFSETS_FACTOR))
}

/** Like `wantedReplicas`, but falls back to `configuredReplicas`. */
export const effectiveWantedReplicas = (topic: Topic, broker: BrokerConfig): number =>
  topic.configs.has(REPLICAS_CONFIG) ? wantedReplicas(topic) : configuredReplicas(topic, broker)

const commandOf = (resourceType: ConfigResource, resource: string, count: number): AlterConfigs => ({
  _tag: "AlterConfigs",
  resourceType,
  resource,
  changes: [{ name: REPLICAS_CONFIG, op: ConfigOp.SET, value: String(count) }]
})

export const wantedReplicasCommand = (topicId: string, count: number): AlterConfigs =>
  commandOf(ConfigResource.TOPIC, topicId, count)

/** Returns a node's config in this cluster. A node that is down counts for the default, unless it has never completed a start. */
export const configIn = (image: MetadataImage, broker: BrokerConfig): BrokerConfig => {
  const nodes = [...image.brokers.values()].filter(({ nodeId, fenced }) => !fenced || !hasNeverStarted(image, nodeId))
  return broker.under(image.brokerConfigs, Math.min(nodes.length, SAFE_REPLICAS))
}

/** Returns the factor that a topic gets by default. Two replicas survive no failure, so such a topic awaits a third. */
export const defaultReplicas = (broker: BrokerConfig): number => {
  const factor = broker.integer(DEFAULT_FACTOR)
  return factor === 1 || broker.isSet(DEFAULT_FACTOR) ? factor : Math.max(factor, SAFE_REPLICAS)
}

/**
 * Returns the command that sets the default of a new cluster, if one is due. It must precede the first registration in
 * the log, so that no node serves clients without it. `image` must be current: an old cluster also starts out empty.
 */
export const formationCommand = (image: MetadataImage, voters: number): AlterConfigs | undefined =>
  image.brokers.size === 0 && voters >= SAFE_REPLICAS ? commandOf(ConfigResource.BROKER, "", SAFE_REPLICAS) : undefined

/** Returns the configs that are visible to clients. */
export const visibleConfigs = (configs: ReadonlyMap<string, string>): ReadonlyMap<string, string> =>
  configs.has(REPLICAS_CONFIG) ? new Map([...configs].filter(([name]) => name !== REPLICAS_CONFIG)) : configs
