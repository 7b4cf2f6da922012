/**
 * The partitions that this node hosts. They are created, changed and deleted only by the metadata log.
 *
 * Replicas are created when a CreateTopic command is applied. That happens before the callers that wait for the command
 * are woken, so a caller that learns of a topic finds its partitions already serving.
 *
 * The produce path looks partitions up by topic name and number, using plain maps and no Effect. This module has
 * the layer for a standalone node, which hosts and leads every partition. `ReplicatedPartitions` has the layer for a
 * cluster.
 */
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Context, Effect, Layer } from "effect"
import type { LogLevels } from "../config/LogLevels.ts"
import type { NodeConfig } from "../config/NodeConfig.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Observability } from "../observe/Observability.ts"
import type { PartitionStores } from "../storage/log/PartitionStores.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import type { BatchProposer } from "./BatchProposer.ts"
import { LocalCommit } from "./LocalCommit.ts"
import type { Partition } from "./Partition.ts"
import { type HostedTopic, PartitionRegistry } from "./PartitionRegistry.ts"
import type { Replication } from "./Replication.ts"
import { continueTier } from "./TierReset.ts"

export class Partitions extends Context.Service<
  Partitions,
  {
    /** Returns the local replica, whether it is the leader or a follower. */
    readonly find: (topic: string, partition: number) => Partition | undefined
    readonly findById: (topicId: string, partition: number) => Partition | undefined
    /**
     * Returns the partition if this node leads it. Otherwise returns an error code: the partition has another leader,
     * may have one because this node is cut off, or is unknown.
     */
    readonly serving: (topic: string, partition: number) => Partition | ErrorCode
    readonly servingById: (topicId: string, partition: number) => Partition | ErrorCode
    /**
     * Like `serving`, but also returns a leader that is cut off. It rejects a producer's batch itself, so that it can keep
     * later batches from overtaking the retry.
     */
    readonly leading: (topic: string, partition: number) => Partition | ErrorCode
    readonly leadingById: (topicId: string, partition: number) => Partition | ErrorCode
    /** Returns any leader or follower, for readers of committed records. Its `standing` says what it may tell them. */
    readonly readable: (topic: string, partition: number) => Partition | ErrorCode
    readonly readableById: (topicId: string, partition: number) => Partition | ErrorCode
    /**
     * Registers a listener that is called when this node has committed its epoch as a partition's leader
     * (`Partition.isEpochCommitted`), and when it stops leading. The listener is not called for existing leaderships.
     * Returns a function that unsubscribes.
     */
    readonly onLeadership: (listener: (partition: Partition) => void) => () => void
    /** Like `onLeadership`, for an internal partition whose leader cannot commit, so that its writes may wait for long. */
    readonly onStuck: (listener: (partition: Partition) => void) => () => void
    readonly knows: (topic: string) => boolean
    readonly knowsId: (topicId: string) => boolean
    /** Undefined on a standalone node. */
    readonly replication: Replication | undefined
    /** Completes when every partition of the topic is served by its leader, or when the topic is deleted. */
    readonly awaitServing: (topicId: string) => Effect.Effect<void>
    readonly all: () => Iterable<Partition>
    /** Returns the number of replicas created since startup. */
    readonly replicasCreated: () => number
  }
>()("chronik/Partitions") {}

const lookupIn =
  (topics: ReadonlyMap<string, HostedTopic>, unknown: ErrorCode) =>
  (accepts: (partition: Partition) => boolean) =>
  (key: string, number: number): Partition | ErrorCode => {
    const topic = topics.get(key)
    if (topic === undefined) return unknown
    const partition = topic.partitions[number]
    if (partition !== undefined && accepts(partition)) return partition
    const exists = Number.isInteger(number) && number >= 0 && number < topic.count
    return exists ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }

const serves = (partition: Partition): boolean => partition.serves
const leads = (partition: Partition): boolean => partition.leads
const hasRole = (partition: Partition): boolean => partition.leads || partition.follows

const subscriptionTo =
  <Listener>(listeners: Set<Listener>) =>
  (listener: Listener): (() => void) => {
    listeners.add(listener)
    return () => void listeners.delete(listener)
  }

export const serviceOf = (registry: PartitionRegistry, replication: Replication | undefined): Partitions["Service"] => {
  const { byName, byId } = registry
  const named = lookupIn(byName, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  const identified = lookupIn(byId, ErrorCode.UNKNOWN_TOPIC_ID)
  return {
    find: (topic, partition) => byName.get(topic)?.partitions[partition],
    findById: (topicId, partition) => byId.get(topicId)?.partitions[partition],
    serving: named(serves),
    servingById: identified(serves),
    leading: named(leads),
    leadingById: identified(leads),
    readable: named(hasRole),
    readableById: identified(hasRole),
    replication,
    onLeadership: subscriptionTo(registry.leadershipListeners),
    onStuck: subscriptionTo(registry.stuckListeners),
    knows: (topic) => byName.has(topic),
    knowsId: (topicId) => byId.has(topicId),
    awaitServing: (topicId) =>
      Effect.flatMap(registry.awaitTopic(topicId), () => replication?.controller.awaitLeaders(topicId) ?? Effect.void),
    all: () => registry.all(),
    replicasCreated: () => registry.created
  }
}

export type PartitionServices = NodeConfig | Wal | BatchProposer | MetadataStore | PartitionStores

export const layer: Layer.Layer<Partitions, never, PartitionServices | LogLevels | Observability> = Layer.effect(
  Partitions,
  Effect.gen(function* () {
    const registry = yield* PartitionRegistry.make
    const open = (topic: TopicImage, from = 0): void => {
      for (const image of topic.partitions.slice(from)) {
        const state = registry.openLog(topic, image)
        continueTier(state)
        const partition = registry.add(topic, state, new LocalCommit(state))
        if (state.store.failure !== undefined) registry.failureChanged(partition)
      }
    }
    yield* registry.follow(
      (image) => {
        for (const topic of image.topics()) open(topic)
      },
      (delta, _image, _isFullImage, deleted) => {
        for (const partition of deleted) registry.remove(partition)
        for (const topic of delta.topicsCreated) open(topic)
        for (const { topic, from } of delta.partitionsAdded) open(topic, from)
      }
    )
    return serviceOf(registry, undefined)
  })
)
