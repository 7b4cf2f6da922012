/** Lookups in a Metadata response. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { memoize } from "effect/Function"
import { brokerError, type ClientError } from "./ClientError.ts"
import type { Led } from "./Silence.ts"

export type TopicMetadata = MetadataResponse["topics"][number]
export type PartitionMetadata = TopicMetadata["partitions"][number]
export type Placements = Pick<MetadataResponse, "brokers" | "topics">

/** Many calls may share one response, so it is indexed only once. */
export const topicsOf = memoize(({ topics }: Placements) => new Map(topics.map((topic) => [topic.name, topic])))
export const partitionsOf = memoize(
  ({ partitions }: TopicMetadata) => new Map(partitions.map((one) => [one.partitionIndex, one]))
)

export function partitionIn(metadata: Placements, { topic, partition }: Led): PartitionMetadata | undefined {
  const found = topicsOf(metadata).get(topic)
  return found && partitionsOf(found).get(partition)
}

export const noLeader = (topic: string, { partitionIndex, replicaNodes }: PartitionMetadata): ClientError =>
  brokerError(
    ErrorCode.LEADER_NOT_AVAILABLE,
    `Partition ${partitionIndex} of ${topic}`,
    `none of its replicas (on ${replicaNodes.join(", ")}) is the leader; "cluster status" shows which nodes ` +
      "are down"
  )
