/**
 * Default settings for the topics of the coordinators and the schema registry. They apply however the topic is created: by the first
 * FindCoordinator request, by a Metadata request, or by an operator who leaves some settings unspecified.
 *
 * These topics are compacted. With the usual time-based retention, committed offsets would be deleted after a week.
 */

import type { BrokerConfig } from "../config/BrokerConfig.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "../config/TopicConfig.ts"
import { SCHEMAS_TOPIC } from "../model/TopicRoles.ts"
import type { TopicRequest } from "./TopicRequest.ts"

type Settings = Pick<TopicRequest, "numPartitions" | "replicationFactor" | "configs">

const schemasSettings = (broker: BrokerConfig): Settings => ({
  numPartitions: 1,
  replicationFactor: broker.integer("offsets.topic.replication.factor"),
  configs: [
    { name: "cleanup.policy", value: "compact" },
    { name: "max.message.bytes", value: String(MAX_MESSAGE_BYTES_LIMIT) },
    { name: "segment.bytes", value: String(4 * MAX_MESSAGE_BYTES_LIMIT) },
    { name: "unclean.leader.election.enable", value: "false" }
  ]
})

const SETTINGS = new Map<string, (broker: BrokerConfig) => Settings | undefined>([
  [SCHEMAS_TOPIC, (broker) => (broker.boolean("schema.registry.enable") ? schemasSettings(broker) : undefined)],
  [
    "__consumer_offsets",
    (broker) => ({
      numPartitions: broker.integer("offsets.topic.num.partitions"),
      replicationFactor: broker.integer("offsets.topic.replication.factor"),
      configs: [
        { name: "cleanup.policy", value: "compact" },
        { name: "compression.type", value: "producer" },
        { name: "segment.bytes", value: broker.text("offsets.topic.segment.bytes") ?? null }
      ]
    })
  ],
  [
    "__transaction_state",
    (broker) => ({
      numPartitions: broker.integer("transaction.state.log.num.partitions"),
      replicationFactor: broker.integer("transaction.state.log.replication.factor"),
      configs: [
        { name: "cleanup.policy", value: "compact" },
        { name: "compression.type", value: "uncompressed" },
        { name: "unclean.leader.election.enable", value: "false" },
        { name: "min.insync.replicas", value: broker.text("transaction.state.log.min.isr") ?? null },
        { name: "segment.bytes", value: broker.text("transaction.state.log.segment.bytes") ?? null }
      ]
    })
  ]
])

/** Fills in the unspecified settings if the request is for a coordinator topic. */
export const withCoordinatorSettings = (request: TopicRequest, broker: BrokerConfig): TopicRequest => {
  const defaults = SETTINGS.get(request.name)?.(broker)
  if (defaults === undefined) return request
  const specified = new Set(request.configs.map(({ name }) => name))
  const configs = [...request.configs, ...defaults.configs.filter(({ name }) => !specified.has(name))]
  if (request.assignments.length > 0) return { ...request, configs }
  const { numPartitions, replicationFactor } = request
  return {
    ...request,
    numPartitions: numPartitions === -1 ? defaults.numPartitions : numPartitions,
    replicationFactor: replicationFactor === -1 ? defaults.replicationFactor : replicationFactor,
    allowFewerReplicas: request.allowFewerReplicas ?? replicationFactor === -1,
    configs
  }
}
