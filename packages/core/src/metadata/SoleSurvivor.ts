/**
 * Disaster recovery (`cluster recover`): rewrites the metadata of a cluster that has lost its majority, so that one
 * surviving node is the whole cluster.
 */

import { HashMap } from "effect"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import { MEMBERSHIP_CONFIG } from "./DesiredMembership.ts"
import { formatInUse } from "./Formats.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "./MetadataImage.ts"
import { recoveredVariables } from "./Ownerships.ts"
import { replicationFactorOf } from "./ReplicationFactor.ts"
import { isTiered } from "./Tiers.ts"
import { REPLICAS_CONFIG, wantedReplicas } from "./WantedReplicas.ts"

/**
 * The state of the survivor's replica of a partition, according to the last metadata that the survivor received.
 *
 * - `only-replica`, `leader`: it has every record that was acknowledged up to then
 * - `in-sync`: it may lack the last records, because a majority can acknowledge without it
 * - `not-in-sync`, `being-copied`: it may lack any number of records
 * - `no-replica`: the partition restarts empty
 */
export type ReplicaState = "only-replica" | "leader" | "in-sync" | "not-in-sync" | "being-copied" | "no-replica"

export interface SurvivingPartition {
  readonly topic: string
  readonly partition: number
  readonly state: ReplicaState
  /** Set for a topic with tiered storage, whose offloaded records need no replica. */
  readonly tiered?: true
}

export interface RecoveryReport {
  readonly node: number
  /** `unchanged` means that the directory already belongs to a single-node cluster. */
  readonly outcome: "planned" | "recovered" | "unchanged"
  /** The cluster id that the directory has now. */
  readonly clusterId: string
  readonly removedNodes: ReadonlyArray<number>
  readonly partitions: ReadonlyArray<SurvivingPartition>
}

/**
 * Added to every leader epoch. The lost nodes may have held elections that the survivor missed, and clients ignore
 * epochs lower than one they have seen.
 */
export const EPOCH_GAP = 1_000
/**
 * Added to the next producer id, because the lost nodes may have issued more ids. If two producers shared an id, the
 * batches of one would look like duplicates of the other's.
 */
const PRODUCER_ID_GAP = 1_000_000_000

const stateOf = (partitionImage: PartitionImage, { node, directoryId }: ReplicaId): ReplicaState => {
  const { replicas, directories, adding, leader, isr } = partitionImage
  if (directories[replicas.indexOf(node)] !== directoryId) return "no-replica"
  if (adding.includes(node)) return "being-copied"
  if (replicas.length === 1) return "only-replica"
  if (leader === node) return "leader"
  return isr.includes(node) ? "in-sync" : "not-in-sync"
}

/** Returns the survivor's state for each partition, sorted by topic name and partition. */
export const survivingPartitions = (image: MetadataImage, self: ReplicaId): ReadonlyArray<SurvivingPartition> =>
  [...image.topics()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, partitions, configs }) =>
      partitions.map((partitionImage) => ({
        topic: name,
        partition: partitionImage.partition,
        state: stateOf(partitionImage, self),
        ...(isTiered({ configs }) && { tiered: true as const })
      }))
    )

/**
 * Returns the single-node image. `offset` must be beyond every entry of the old log. Configs, ACLs, users and quotas
 * are kept. So are the variables, so that the archive continues and `--restore-from` stays accepted.
 */
export const soleSurvivorImage = (
  image: MetadataImage,
  self: ReplicaId,
  clusterId: string,
  offset: number
): MetadataImage => {
  const topics = [...image.topics()].map((topic) => ({
    ...topic,
    configs: withWantedReplicas(topic),
    partitions: topic.partitions.map((partitionImage) => withOnlyReplica(partitionImage, self, offset))
  }))
  const broker = image.brokers.get(self.node)
  // Reset the incarnation number, which is based on the directory's start count. The directory may be an old copy with
  // a lower count than the old cluster had seen.
  const survivor = broker && { ...broker, directoryId: self.directoryId, incarnation: 0, fenced: false }
  const configs = new Map(image.brokerConfigs.get(String(self.node))).set(MEMBERSHIP_CONFIG, "voter")
  return image.with({
    offset,
    clusterId,
    format: formatInUse(image),
    variables: recoveredVariables(image),
    nextProducerId: image.nextProducerId + PRODUCER_ID_GAP,
    topicsByName: HashMap.fromIterable(topics.map((topic) => [topic.name, topic])),
    topicsById: HashMap.fromIterable(topics.map((topic) => [topic.topicId, topic])),
    brokers: new Map(survivor === undefined ? [] : [[self.node, survivor]]),
    brokerConfigs: new Map(image.brokerConfigs).set(String(self.node), configs)
  })
}

/**
 * Records the topic's replication factor, so that the controller restores it when nodes join. Internal topics take
 * their factor from the broker configs.
 */
const withWantedReplicas = (topic: TopicImage): TopicImage["configs"] => {
  const count = replicationFactorOf(topic)
  const isKnown = topic.internal || count <= Math.max(1, wantedReplicas(topic))
  return isKnown ? topic.configs : new Map(topic.configs).set(REPLICAS_CONFIG, String(count))
}

const withOnlyReplica = (
  partitionImage: PartitionImage,
  { node, directoryId }: ReplicaId,
  offset: number
): PartitionImage => ({
  partition: partitionImage.partition,
  logId: partitionImage.logId,
  replicas: [node],
  directories: [directoryId],
  isr: [node],
  leader: node,
  leaderEpoch: partitionImage.leaderEpoch + EPOCH_GAP,
  unclean: false,
  configVersion: partitionImage.configVersion + 1,
  adding: [],
  addedAt: [],
  removing: [],
  target: [],
  electedAt: offset
})
