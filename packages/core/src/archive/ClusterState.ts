/** The part of the metadata that an archive keeps: everything that does not depend on the cluster's nodes. */
import * as Schema from "effect/Schema"
import type { BrokerConfig } from "../config/BrokerConfig.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"

const { Array: List, Boolean: Flag, Int, String: Text, Struct } = Schema
const Configs = Schema.Record(Text, Text)

export const ArchivedTopic = Struct({
  name: Text,
  topicId: Text,
  internal: Flag,
  partitions: Int,
  replicationFactor: Int,
  configs: Configs
})
export type ArchivedTopic = typeof ArchivedTopic.Type

export const ClusterState = Struct({ topics: List(ArchivedTopic) })
export type ClusterState = typeof ClusterState.Type

/** Equal states have equal JSON, and an election, a restart or an archive commit does not change it. */
export const clusterStateOf = (image: MetadataImage, _broker: BrokerConfig): ClusterState => ({
  topics: [...image.topics()]
    .filter(({ name }) => name !== "__transaction_state")
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, topicId, internal, partitions, configs }) => ({
      name,
      topicId,
      internal,
      partitions: partitions.length,
      replicationFactor: partitions[0]!.replicas.length,
      configs: Object.fromEntries(configs)
    }))
})
