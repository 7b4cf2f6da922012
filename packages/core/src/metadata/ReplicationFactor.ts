/**
 * A topic's replication factor: the most replicas that one of its partitions has once its reassignment ends.
 *
 * The length of a replica list is no replication factor, because a moving partition lists its old and its new replicas.
 * A topic that lacks nodes may be due to grow beyond its factor (`WantedReplicas`).
 */
import type { PartitionImage, TopicImage } from "./MetadataImage.ts"

/** Returns the target replicas during a reassignment, and the current replicas otherwise. */
export const intendedReplicas = ({ replicas, target }: PartitionImage): ReadonlyArray<number> =>
  target.length > 0 ? target : replicas

/** Returns the number of intended replicas of each partition. Clients get it from `client/admin/ReplicationFactors`. */
export const replicaCountsOf = ({ partitions }: Pick<TopicImage, "partitions">): ReadonlyArray<number> =>
  partitions.map((partition) => intendedReplicas(partition).length)

/** Takes the largest count, so that a new partition or a copy is as safe as each of the topic's partitions. */
export const factorOfCounts = (counts: ReadonlyArray<number>): number =>
  counts.reduce((most, count) => Math.max(most, count), 0)

export const replicationFactorOf = (topic: Pick<TopicImage, "partitions">): number =>
  factorOfCounts(replicaCountsOf(topic))
