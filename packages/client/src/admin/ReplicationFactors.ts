/** Finds out the replication factors of topics, by the rule of `core/metadata/ReplicationFactor`. */

import { factorOfCounts } from "@chronik-effect/core/metadata/ReplicationFactor.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"
import { ifOffered } from "../connection/Refusal.ts"
import { type ClusterStatus, listReassignments, movesByPartition, settledReplicas } from "./ClusterAdmin.ts"
import { isPermitted } from "./Permitted.ts"

export interface ReplicationFactors {
  readonly factorOf: (topic: TopicMetadata) => number
  /** Whether all partitions of the topic have the same number of replicas once their reassignments end. */
  readonly isUniform: (topic: TopicMetadata) => boolean
}

const hasCounts = ({ replicaCounts, partitions }: TopicMetadata): boolean => replicaCounts.length === partitions.length

/** Returns null if the broker does not tell this client. Only Kafka's controller knows, and it may be down. */
const visibleMoves = (client: KafkaClient): Effect.Effect<ClusterStatus["moves"], ClientError> =>
  ifOffered(isPermitted(client, Operation.DESCRIBE)).pipe(
    Effect.flatMap((mayList) => (mayList === false ? Effect.succeed(null) : client.at(toAny(), listReassignments))),
    Effect.timeoutOrElse({ duration: client.timeoutMs / 4, orElse: () => Effect.succeed(null) })
  )

/**
 * A node puts the counts into its metadata, so this function sends no request. Apache Kafka is asked
 * for its reassignments instead. If it does not tell, the factor is the length of the shortest replica list, which is
 * too high only if all partitions are moving.
 */
export const replicationFactors = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<TopicMetadata>
): Effect.fn.Return<ReplicationFactors, ClientError> {
  const moves = topics.every(hasCounts) ? null : yield* visibleMoves(client)
  const moveOf = movesByPartition(moves)
  const countsOf = (topic: TopicMetadata): ReadonlyArray<number> =>
    hasCounts(topic)
      ? topic.replicaCounts
      : topic.partitions.map(
          ({ partitionIndex: partition, replicaNodes }) =>
            settledReplicas(replicaNodes, moveOf({ topic: topic.name ?? "", partition })).length
        )
  return {
    factorOf: (topic) =>
      hasCounts(topic) || moves !== null ? factorOfCounts(countsOf(topic)) : Math.min(...new Set(countsOf(topic))),
    isUniform: (topic) => new Set(countsOf(topic)).size <= 1
  }
})

export const replicationFactorOf = (client: KafkaClient, topic: TopicMetadata): Effect.Effect<number, ClientError> =>
  Effect.map(replicationFactors(client, [topic]), ({ factorOf }) => factorOf(topic))
