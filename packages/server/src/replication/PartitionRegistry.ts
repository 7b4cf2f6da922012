/**
 * The topics that this node knows, and their partitions on this node. The registry opens, configures and removes
 * partitions. Its layer decides which partitions belong here, and gives each its commit path.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type TopicSettings, topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { tierOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Deferred, Effect, Exit } from "effect"
import { Actor } from "../actor/Actor.ts"
import { logAssertion } from "../actor/Assertions.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { Measures } from "../observe/Measures.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { PartitionStores } from "../storage/log/PartitionStores.ts"
import { Wal } from "../storage/wal/Wal.ts"
import type { Fork } from "./Appender.ts"
import { BatchProposer } from "./BatchProposer.ts"
import type { CommitPath } from "./CommitPath.ts"
import { FailedReplicas } from "./FailedReplicas.ts"
import { Partition } from "./Partition.ts"
import { type PartitionConfig, PartitionState } from "./PartitionState.ts"
import { makeReplicaSteps } from "./ReplicaSteps.ts"

export interface HostedTopic {
  readonly name: string
  readonly topicId: string
  settings: TopicSettings
  /** The topic's total number of partitions, on all nodes. */
  count: number
  /** The partitions on this node, by partition number. */
  readonly partitions: Array<Partition | undefined>
}

const localPartitionsOf = (topic: HostedTopic): ReadonlyArray<Partition> =>
  topic.partitions.filter((partition) => partition !== undefined)

const configOf = (
  { leaderEpoch, replicas, adding, isr }: PartitionImage,
  settings: TopicSettings
): PartitionConfig => ({
  leaderEpoch,
  replicas: replicas.length - adding.length,
  inSyncReplicas: isr.length,
  settings
})

/** Opens and removes the partitions that a metadata change affects. `deleted` are those of the deleted topics. */
export type Placement = (
  delta: MetadataDelta,
  image: MetadataImage,
  isFullImage: boolean,
  deleted: ReadonlyArray<Partition>
) => void

const makeParts = Effect.gen(function* () {
  const { nodeId } = yield* NodeConfig
  const stores = yield* PartitionStores
  const scope = yield* Effect.scope
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const fork: Fork = (effect) =>
    void runFork(Effect.forkIn(Effect.tapCause(effect, logAssertion), scope, { startImmediately: true }))
  return {
    wal: yield* Wal,
    proposer: yield* BatchProposer,
    metadata: yield* MetadataStore,
    stores,
    spawn: yield* Actor.spawner,
    fork,
    nowMillis: (): number => clock.currentTimeMillisUnsafe(),
    measures: yield* Measures,
    passages: (yield* FlightRecorder).passages,
    steps: yield* makeReplicaSteps,
    failures: new FailedReplicas(nodeId, stores.kept, yield* NodeHealth)
  }
})

export class PartitionRegistry {
  static readonly make = Effect.map(makeParts, (parts) => new PartitionRegistry(parts))

  readonly parts: Effect.Success<typeof makeParts>
  readonly byName = new Map<string, HostedTopic>()
  readonly byId = new Map<string, HostedTopic>()
  readonly leadershipListeners = new Set<(partition: Partition) => void>()
  readonly stuckListeners = new Set<(partition: Partition) => void>()
  /** The number of partitions opened since startup. */
  created = 0
  /** Waiters for topics that are in the metadata image but not here yet, by topic id. */
  readonly #awaited = new Map<string, Deferred.Deferred<void>>()
  #variables: MetadataImage["variables"] | undefined

  private constructor(parts: Effect.Success<typeof makeParts>) {
    this.parts = parts
  }

  /** Loads the current metadata, and follows its changes until the scope closes. Then it closes all partitions. */
  readonly follow = Effect.fnUntraced(
    { self: this },
    function* (this: PartitionRegistry, openAll: (image: MetadataImage) => void, place: Placement) {
      const { metadata, failures } = this.parts
      for (const topic of metadata.image().topics()) this.#addTopic(topic)
      openAll(metadata.image())
      failures.onMetadataApplied(metadata.image())
      const unsubscribe = metadata.subscribe((delta, image, isFullImage) =>
        this.#applied(delta, image, isFullImage === true, place)
      )
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          unsubscribe()
          for (const partition of this.all()) partition.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        })
      )
    }
  );

  *all(): Iterable<Partition> {
    for (const topic of this.byId.values()) yield* localPartitionsOf(topic)
  }

  /** Completes when this node has applied the creation of the topic, or the topic is gone. */
  awaitTopic(topicId: string): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (this.byId.has(topicId) || this.parts.metadata.image().topicById(topicId) === undefined) return Effect.void
      const waiter = this.#awaited.getOrInsertComputed(topicId, () => Deferred.makeUnsafe<void>())
      return Deferred.await(waiter)
    })
  }

  /** Opens a partition's log. Pass the result to `add`. */
  openLog(topic: TopicImage, image: PartitionImage): PartitionState {
    const hosted = this.byId.get(topic.topicId)
    assert(hosted !== undefined, "a topic must be known before its partitions are opened")
    const store = this.parts.stores.open({
      topic: topic.name,
      topicId: topic.topicId,
      partition: image.partition,
      logId: image.logId,
      settings: () => hosted.settings
    })
    const tier = tierOf(this.parts.metadata.image(), topic.topicId, image.partition)
    const { wal, proposer, passages, nowMillis } = this.parts
    const shared = { wal, batches: proposer.batches, passages, nowMillis }
    return new PartitionState(store, { ...configOf(image, hosted.settings), tier }, shared)
  }

  /** Creates the partition's actor, and connects it to its store and to the batch proposer. */
  add({ topicId, internal }: TopicImage, state: PartitionState, commit: CommitPath): Partition {
    const { spawn, fork, proposer, steps } = this.parts
    const { store } = state
    const partition = new Partition({ internal, state, commit, spawn, fork })
    const { actor } = partition
    store.listen({
      isLeader: () => partition.leads,
      highWatermark: () => partition.highWatermark,
      lastStableOffset: () => partition.lastStableOffset,
      heldByAll: () => partition.heldByAll,
      startAt: (offset) => actor.signal({ _tag: "Retain", offset }),
      expireProducers: (nowMillis) => actor.signal({ _tag: "ExpireProducers", nowMillis }),
      failureChanged: () => this.failureChanged(partition)
    })
    proposer.register(store.logId, {
      durable: (sequence) => actor.signal({ _tag: "Synced", sequence }),
      failed: () => partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
    })
    this.byId.get(topicId)!.partitions[partition.partition] = partition
    this.created++
    steps.created(partition)
    return partition
  }

  failureChanged(partition: Partition): void {
    this.parts.failures.onFailureChanged(partition)
    partition.failureChanged()
  }

  /** Closes a partition and forgets it. If its topic still exists, returns false and leaves its log to the caller. */
  remove(partition: Partition): boolean {
    const { proposer, measures, stores } = this.parts
    const hosted = this.byId.get(partition.topicId)
    partition.close(hosted === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    proposer.unregister(partition.logId)
    measures.partitionRemoved(partition)
    if (hosted === undefined) stores.delete(partition.store)
    else hosted.partitions[partition.partition] = undefined
    return hosted === undefined
  }

  #applied(delta: MetadataDelta, image: MetadataImage, isFullImage: boolean, place: Placement): void {
    // Apply deletions first: a topic recreated under the same name comes from a later command, but may be in the same
    // delta.
    const deleted = delta.topicsDeleted.flatMap((topic) => this.#dropTopic(topic))
    for (const topic of delta.topicsCreated) {
      this.parts.steps.applied(topic, image.offset)
      this.#addTopic(topic)
    }
    // A partition must have its tier before it leads.
    this.#updateTiers(image)
    place(delta, image, isFullImage, deleted)
    for (const { topic } of delta.partitionsAdded) {
      const hosted = this.byId.get(topic.topicId)
      if (hosted !== undefined) hosted.count = topic.partitions.length
    }
    for (const { topic, partition } of delta.partitionsChanged) this.#configure(topic, partition)
    for (const topic of delta.brokerConfigsChanged ? image.topics() : delta.topicConfigsChanged)
      this.#reconfigure(topic)
    this.parts.failures.onMetadataApplied(image)
    for (const { topicId } of delta.topicsCreated) {
      const waiter = this.#awaited.get(topicId)
      this.#awaited.delete(topicId)
      if (waiter !== undefined) Deferred.doneUnsafe(waiter, Exit.void)
    }
  }

  #updateTiers(image: MetadataImage): void {
    if (image.variables === this.#variables) return
    this.#variables = image.variables
    for (const { topicId, partition, tier: before, actor } of this.all()) {
      const tier = tierOf(image, topicId, partition)
      if (tier !== before) actor.signal({ _tag: "Configure", config: { tier } })
    }
  }

  #addTopic(topic: TopicImage): void {
    const hosted: HostedTopic = {
      name: topic.name,
      topicId: topic.topicId,
      settings: topicSettings(topic, this.parts.metadata.brokerConfig()),
      count: topic.partitions.length,
      partitions: []
    }
    this.byName.set(topic.name, hosted)
    this.byId.set(topic.topicId, hosted)
  }

  #dropTopic(topic: TopicImage): ReadonlyArray<Partition> {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return []
    this.byId.delete(topic.topicId)
    if (this.byName.get(topic.name) === hosted) this.byName.delete(topic.name)
    for (const { logId } of topic.partitions) this.parts.stores.forget(logId)
    return localPartitionsOf(hosted)
  }

  #configure(topic: TopicImage, number: number): void {
    const hosted = this.byId.get(topic.topicId)
    const image = topic.partitions[number]
    if (hosted === undefined || image === undefined) return
    hosted.partitions[number]?.actor.signal({ _tag: "Configure", config: configOf(image, hosted.settings) })
  }

  #reconfigure(topic: TopicImage): void {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return
    hosted.settings = topicSettings(topic, this.parts.metadata.brokerConfig())
    for (const partition of localPartitionsOf(hosted)) {
      partition.actor.signal({ _tag: "Configure", config: { settings: hosted.settings } })
      if (hosted.settings.compacts) this.parts.stores.context.pending.uncleaned.add(partition.logId)
    }
  }
}
