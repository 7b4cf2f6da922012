/**
 * The desired replication factor of a topic that has fewer replicas because there are too few nodes. It is stored as a
 * chronik-effect-specific topic config, which clients can neither see nor change.
 *
 * The config is written when a node leaves and no other node can take its replicas. Kafka's internal topics may be
 * created with fewer replicas than configured, and take their desired factor from the broker configs.
 * `controller/ReplicationIncrease` adds the missing replicas when nodes join. If an operator explicitly reduces a
 * topic's replicas, the new number becomes the desired factor.
 */
import type { BrokerConfig } from "../config/BrokerConfig.ts"
import { type AlterConfigs, ConfigOp, ConfigResource } from "./Command.ts"
import type { TopicImage } from "./MetadataImage.ts"

export const REPLICAS_CONFIG = "cluster.replicas"

/** Returns the topic's desired replication factor, or 0 if none is recorded. */
export const wantedReplicas = ({ configs }: Pick<TopicImage, "configs">): number =>
  Number(configs.get(REPLICAS_CONFIG) ?? 0)

const INTERNAL: ReadonlyMap<string, string> = new Map([
  ["__consumer_offsets", "offsets.topic.replication.factor"],
  ["__transaction_state", "transaction.state.log.replication.factor"]
])

/** Like `wantedReplicas`, but falls back to the broker configs for Kafka's internal topics. */
export const effectiveWantedReplicas = (topic: TopicImage, broker: BrokerConfig): number => {
  const config = topic.configs.has(REPLICAS_CONFIG) ? undefined : INTERNAL.get(topic.name)
  return config === undefined ? wantedReplicas(topic) : broker.integer(config)
}

export const wantedReplicasCommand = (topicId: string, count: number): AlterConfigs => ({
  _tag: "AlterConfigs",
  resourceType: ConfigResource.TOPIC,
  resource: topicId,
  changes: [{ name: REPLICAS_CONFIG, op: ConfigOp.SET, value: String(count) }]
})

/** Returns the topic configs that are visible to clients. */
export const visibleConfigs = (configs: ReadonlyMap<string, string>): ReadonlyMap<string, string> =>
  configs.has(REPLICAS_CONFIG) ? new Map([...configs].filter(([name]) => name !== REPLICAS_CONFIG)) : configs
