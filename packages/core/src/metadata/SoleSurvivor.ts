/** The metadata of a cluster that has lost its majority, rewritten so that one node is the whole cluster (`cluster recover`). */
import { HashMap } from "effect"
import type { ReplicaId } from "../replication/Frame.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "./MetadataImage.ts"
import { STANDING_CONFIG } from "./Standing.ts"
import { REPLICAS_CONFIG, wantedReplicas } from "./WantedReplicas.ts"

/**
 * The survivor's replica of a partition, as the last metadata that it received describes it.
 *
 * - `only-replica`, `leader`: it has every record that was acknowledged up to then
 * - `in-sync`: it may lack the last records, because a majority can acknowledge without it
 * - `not-in-sync`, `being-copied`: it may lack any number of records
 * - `no-replica`: the partition starts again empty
 */
export type ReplicaState = "only-replica" | "leader" | "in-sync" | "not-in-sync" | "being-copied" | "no-replica"

export interface SurvivingPartition {
  readonly topic: string
  readonly partition: number
  readonly state: ReplicaState
}

export interface RecoveryReport {
  readonly node: number
  /** `unchanged`: the directory is a cluster of one already. */
  readonly outcome: "planned" | "recovered" | "unchanged"
  /** As the directory has it now. */
  readonly clusterId: string
  readonly removedNodes: ReadonlyArray<number>
  readonly partitions: ReadonlyArray<SurvivingPartition>
}

/** The lost nodes may have held elections that the survivor never heard of, and clients ignore epochs below one that they have seen. */
const EPOCH_GAP = 1_000
/** They may also have given out producer IDs. If two producers share one, the batches of one pass for duplicates of the other's. */
const PRODUCER_ID_GAP = 1_000_000_000

const stateOf = (placed: PartitionImage, { node, directoryId }: ReplicaId): ReplicaState => {
  const { replicas, directories, adding, leader, isr } = placed
  if (directories[replicas.indexOf(node)] !== directoryId) return "no-replica"
  if (adding.includes(node)) return "being-copied"
  if (replicas.length === 1) return "only-replica"
  if (leader === node) return "leader"
  return isr.includes(node) ? "in-sync" : "not-in-sync"
}

/** By topic name and partition. */
export const survivingPartitions = (image: MetadataImage, self: ReplicaId): ReadonlyArray<SurvivingPartition> =>
  [...image.topics()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, partitions }) =>
      partitions.map((placed) => ({ topic: name, partition: placed.partition, state: stateOf(placed, self) }))
    )

/** `offset`: beyond every entry of the old log. Configs, ACLs, users and quotas stay. */
export const soleSurvivorImage = (
  image: MetadataImage,
  self: ReplicaId,
  clusterId: string,
  offset: number
): MetadataImage => {
  const topics = [...image.topics()].map((topic) => ({
    ...topic,
    configs: withWantedReplicas(topic),
    partitions: topic.partitions.map((placed) => placedOn(placed, self, offset))
  }))
  const broker = image.brokers.get(self.node)
  // The directory may be an old copy whose start count the old cluster had passed.
  const own = broker && { ...broker, directoryId: self.directoryId, incarnation: 0, fenced: false }
  const configs = new Map(image.brokerConfigs.get(String(self.node))).set(STANDING_CONFIG, "voter")
  return image.with({
    offset,
    clusterId,
    nextProducerId: image.nextProducerId + PRODUCER_ID_GAP,
    topicsByName: HashMap.fromIterable(topics.map((topic) => [topic.name, topic])),
    topicsById: HashMap.fromIterable(topics.map((topic) => [topic.topicId, topic])),
    brokers: new Map(own === undefined ? [] : [[self.node, own]]),
    brokerConfigs: new Map(image.brokerConfigs).set(String(self.node), configs)
  })
}

/** The controller gives a topic its replicas back when nodes join. Broker configs say how many the internal topics want. */
const withWantedReplicas = (topic: TopicImage): TopicImage["configs"] => {
  const count = topic.partitions.reduce(
    (most, { replicas, target }) => Math.max(most, target.length || replicas.length),
    0
  )
  const isKnown = topic.internal || count <= Math.max(1, wantedReplicas(topic))
  return isKnown ? topic.configs : new Map(topic.configs).set(REPLICAS_CONFIG, String(count))
}

const placedOn = (placed: PartitionImage, { node, directoryId }: ReplicaId, offset: number): PartitionImage => ({
  partition: placed.partition,
  stream: placed.stream,
  replicas: [node],
  directories: [directoryId],
  isr: [node],
  leader: node,
  leaderEpoch: placed.leaderEpoch + EPOCH_GAP,
  unclean: false,
  configVersion: placed.configVersion + 1,
  adding: [],
  addedAt: [],
  removing: [],
  target: [],
  electedAt: offset
})
