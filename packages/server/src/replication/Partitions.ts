/**
 * The partitions that this node hosts. They are created, changed and deleted only by the metadata log.
 *
 * Replicas are created when a CreateTopic command is applied. That happens before the callers that wait for the command
 * are woken, so a caller that learns of a topic finds its partitions already serving.
 *
 * The produce path looks partitions up by topic name and number, using plain maps and no Effect. In a cluster,
 * `core/node/HostedReplicas` decides which partitions of a topic are on this node, and the replica state machines
 * decide which partitions this node leads.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { reassignmentBytesPerSecond } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { type TopicSettings, topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { intakeShare } from "@chronik-effect/core/metadata/IntakeShare.ts"
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { HostedReplica } from "@chronik-effect/core/node/HostedReplica.ts"
import { defaultReplicaOptions } from "@chronik-effect/core/replication/Assignment.ts"
import { Context, Deferred, Effect, Exit, Layer, Queue, Scope } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { DiskError } from "../io/Disk.ts"
import { monotonicMicros } from "../io/EventLoopTick.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type MeasureSet, Measures } from "../observe/Measures.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { Peers } from "../peer/Peers.ts"
import { PartitionStores } from "../storage/log/PartitionStores.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { AppendQueue } from "./AppendQueue.ts"
import { BatchProposer } from "./BatchProposer.ts"
import { CatchUpThrottle } from "./CatchUpThrottle.ts"
import { FailedReplicas } from "./FailedReplicas.ts"
import { Partition, type ReplicaHandle } from "./Partition.ts"
import { PartitionReplica, type ReplicaParts, recoveredReplica } from "./PartitionReplica.ts"
import { Pause } from "./Pause.ts"
import { ReassignmentThrottle } from "./ReassignmentThrottle.ts"
import { makeReplicaSteps, type ReplicaSteps } from "./ReplicaSteps.ts"
import { Replication, type ReplicationHost } from "./Replication.ts"
import { ReplicaWrites } from "./ReplicaWrites.ts"
import { makeSavedRecords } from "./SavedRecords.ts"

export class Partitions extends Context.Service<
  Partitions,
  {
    /** Returns the local replica, whether it is the leader or a follower. */
    readonly find: (topic: string, partition: number) => Partition | undefined
    readonly findById: (topicId: string, partition: number) => Partition | undefined
    /**
     * Returns the partition if this node leads it. Otherwise returns an error code: the partition has another leader,
     * or is unknown.
     */
    readonly serving: (topic: string, partition: number) => Partition | ErrorCode
    readonly servingById: (topicId: string, partition: number) => Partition | ErrorCode
    /** Like `serving`, but for readers of committed records, which may also fetch from a follower. */
    readonly readable: (topic: string, partition: number) => Partition | ErrorCode
    readonly readableById: (topicId: string, partition: number) => Partition | ErrorCode
    /**
     * Registers a listener that is called when this node has committed its epoch as a partition's leader
     * (`Partition.isEpochCommitted`), and when it stops leading. The listener is not called for existing leaderships.
     * Returns a function that unsubscribes.
     */
    readonly onLeadership: (listener: (partition: Partition) => void) => () => void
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

interface HostedTopic {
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

class LocalPartitions {
  readonly byName = new Map<string, HostedTopic>()
  readonly byId = new Map<string, HostedTopic>()
  readonly awaited = new Map<string, Deferred.Deferred<void>>()
  created = 0
  readonly leadership = new Set<(partition: Partition) => void>()
  /** Set in a cluster, where it decides which partitions are on this node. */
  replication: Replication | undefined
  readonly #wal: Wal["Service"]
  readonly #proposer: BatchProposer["Service"]
  readonly #metadata: MetadataStore["Service"]
  readonly #stores: PartitionStores["Service"]
  readonly #run: (start: Effect.Effect<unknown, never, Scope.Scope>) => void
  readonly #nowMillis: () => number
  readonly #measures: MeasureSet
  readonly #steps: ReplicaSteps
  readonly #failures: FailedReplicas

  constructor(
    wal: Wal["Service"],
    proposer: BatchProposer["Service"],
    metadata: MetadataStore["Service"],
    stores: PartitionStores["Service"],
    run: (start: Effect.Effect<unknown, never, Scope.Scope>) => void,
    nowMillis: () => number,
    measures: MeasureSet,
    steps: ReplicaSteps,
    failures: FailedReplicas
  ) {
    this.#failures = failures
    this.#steps = steps
    this.#measures = measures
    this.#wal = wal
    this.#proposer = proposer
    this.#metadata = metadata
    this.#stores = stores
    this.#run = run
    this.#nowMillis = nowMillis
  }

  applied(delta: MetadataDelta, image: MetadataImage, isFullImage = false): void {
    // Apply deletions first: a topic recreated under the same name comes from a later command, but may be in the same
    // delta.
    for (const topic of delta.topicsDeleted) this.#dropTopic(topic)
    for (const topic of delta.topicsCreated) {
      this.#steps.applied(topic, image.offset)
      this.host(topic)
    }
    if (this.replication !== undefined) this.#replicate(this.replication, delta, image, isFullImage)
    for (const { topic, from } of delta.partitionsAdded) this.#addPartitions(topic, from)
    for (const { topic, partition } of delta.partitionsChanged) this.#updatePartition(topic, partition)
    for (const topic of delta.topicConfigsChanged) this.#reconfigure(topic)
    if (delta.brokerConfigsChanged) for (const topic of image.topics()) this.#reconfigure(topic)
    this.#failures.onMetadataApplied(image)
  }

  #replicate({ hostedReplicas }: Replication, delta: MetadataDelta, image: MetadataImage, isFullImage: boolean): void {
    // Deliver the events that occurred under the previous metadata image before switching to the new one.
    hostedReplicas.handleEvents()
    if (isFullImage) hostedReplicas.restored(image)
    else hostedReplicas.applied(image, delta)
    hostedReplicas.handleEvents()
    this.replication!.wake()
  }

  host(topic: TopicImage): void {
    const hosted: HostedTopic = {
      name: topic.name,
      topicId: topic.topicId,
      settings: topicSettings(topic, this.#metadata.brokerConfig()),
      count: topic.partitions.length,
      partitions: []
    }
    this.byName.set(topic.name, hosted)
    this.byId.set(topic.topicId, hosted)
    if (this.replication === undefined) for (const partition of topic.partitions) this.open(topic, partition)
    const waiter = this.awaited.get(topic.topicId)
    this.awaited.delete(topic.topicId)
    if (waiter !== undefined) Deferred.doneUnsafe(waiter, Exit.void)
  }

  open(topic: TopicImage, image: PartitionImage): Partition {
    const hosted = this.byId.get(topic.topicId)
    assert(hosted !== undefined, "a topic must be known before its partitions are opened")
    const store = this.#stores.open({
      topic: topic.name,
      topicId: topic.topicId,
      partition: image.partition,
      logId: image.logId,
      settings: () => hosted.settings
    })
    const partition = new Partition(
      {
        topic: topic.name,
        topicId: topic.topicId,
        partition: image.partition,
        leaderEpoch: image.leaderEpoch,
        replicas: image.replicas.length - image.adding.length,
        inSyncReplicas: image.isr.length,
        internal: topic.internal,
        logId: image.logId,
        store,
        settings: hosted.settings,
        wal: this.#wal,
        nowMicros: monotonicMicros,
        nowMillis: this.#nowMillis
      },
      this.#run
    )
    store.owner = {
      highWatermark: () => partition.highWatermark,
      lastStableOffset: () => partition.lastStableOffset,
      heldByAll: () => partition.heldByAll,
      startAt: (offset) => partition.startAt(offset),
      rejectAppends: () => store.fail({ kind: "broken", reason: `Cannot write to ${store.segments.directory}.` }),
      failureChanged: () => this.#onFailureChanged(partition)
    }
    if (this.replication === undefined && store.failure !== undefined) this.#onFailureChanged(partition)
    const failed = () => partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
    this.#proposer.register(image.logId, { durable: (endOffset) => partition.durable(endOffset), failed })
    partition.onLeadership = () => {
      if (partition.isEpochCommitted) this.#measures.takeovers.record(partition.takeoverMicros)
      this.#steps.leadership(partition)
      for (const listener of this.leadership) listener(partition)
    }
    hosted.partitions[image.partition] = partition
    this.created++
    this.#steps.created(partition)
    return partition
  }

  /**
   * Opens a replica in a cluster. If an earlier replica's directory cannot be moved aside, it returns undefined instead
   * of throwing, so that other partitions are not affected.
   */
  tryOpen(topic: TopicImage, image: PartitionImage): Partition | undefined {
    try {
      const partition = this.open(topic, image)
      this.#failures.unblock(image.logId)
      return partition
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#failures.block(
        image.logId,
        { topic: topic.name, topicId: topic.topicId, partition: image.partition },
        error
      )
      return undefined
    }
  }

  #onFailureChanged(partition: Partition): void {
    this.#failures.onFailureChanged(partition, this.replication)
    const isOffline = this.replication === undefined && partition.store.failure?.kind === "broken"
    if (isOffline) partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  /**
   * Attaches the state machine. From now on, durable writes are reported to the state machine instead of the partition.
   */
  attachReplica(
    hosted: HostedReplica<Uint8Array, PartitionReplica>,
    replication: Replication,
    handle: ReplicaHandle
  ): void {
    const { partition } = hosted.shell
    partition.attachReplica(handle)
    if (partition.store.failure !== undefined) this.#onFailureChanged(partition)
    this.#proposer.register(partition.logId, {
      durable: (sequence) => {
        replication.hostedReplicas.durable(hosted, sequence)
        partition.locallyDurable()
        replication.wake()
      },
      failed: () => partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
    })
  }

  /** Removes a partition from this node. `at` is the end offset of the metadata entry that removed it. */
  leave(partition: Partition, at: number, writes: ReplicaWrites): void {
    const hosted = this.byId.get(partition.topicId)
    partition.close(hosted === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#proposer.unregister(partition.logId)
    this.#measures.partitionRemoved(partition)
    if (hosted === undefined) return this.#stores.delete(partition.store)
    hosted.partitions[partition.partition] = undefined
    this.#stores.drop(partition.store, at)
    writes.put(() => this.#stores.noteDropped(partition.logId, at))
  }

  #dropTopic(topic: TopicImage): void {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return
    this.byId.delete(topic.topicId)
    if (this.byName.get(topic.name) === hosted) this.byName.delete(topic.name)
    for (const { logId } of topic.partitions) this.#stores.forget(logId)
    // In a cluster, the state machines stop first, and `leave` then removes the partitions.
    if (this.replication !== undefined) return
    for (const partition of localPartitionsOf(hosted)) {
      partition.close(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      this.#proposer.unregister(partition.logId)
      this.#measures.partitionRemoved(partition)
      this.#stores.delete(partition.store)
    }
  }

  #addPartitions(topic: TopicImage, from: number): void {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return
    hosted.count = topic.partitions.length
    if (this.replication !== undefined) return
    for (const partition of topic.partitions.slice(from)) this.open(topic, partition)
  }

  #updatePartition(topic: TopicImage, number: number): void {
    const partition = this.byId.get(topic.topicId)?.partitions[number]
    const image = topic.partitions[number]
    if (partition === undefined || image === undefined) return
    partition.leaderEpoch = image.leaderEpoch
    partition.replicas = image.replicas.length - image.adding.length
    partition.inSyncReplicas = image.isr.length
    partition.wakeReaders()
  }

  #reconfigure(topic: TopicImage): void {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return
    hosted.settings = topicSettings(topic, this.#metadata.brokerConfig())
    for (const partition of localPartitionsOf(hosted)) {
      partition.settings = hosted.settings
      if (hosted.settings.compacts) this.#stores.context.uncleaned.add(partition.store)
    }
  }
}

const servingOf = (
  topic: HostedTopic | undefined,
  number: number,
  unknown: ErrorCode,
  orFollower = false
): Partition | ErrorCode => {
  if (topic === undefined) return unknown
  const partition = topic.partitions[number]
  if (partition?.leads === true || (orFollower && partition?.follows === true)) return partition
  const exists = Number.isInteger(number) && number >= 0 && number < topic.count
  return exists ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

/** This node's connection to the cluster. */
interface ClusterContext {
  readonly host: ReplicationHost
  readonly peers: Peers["Service"]
}

const replicaHandleOf = (
  hosted: HostedReplica<Uint8Array, PartitionReplica>,
  replication: Replication,
  nowMs: () => number,
  writes: ReplicaWrites,
  pauseMsMax: number
): ReplicaHandle => ({
  replica: hosted.replica,
  nowMs,
  hasQueuedWrites: () => writes.isWaiting,
  written: writes.written,
  isIsolated: () => replication.isIsolated(),
  mayBeDeposed: () => replication.mayBeDeposed(),
  pause: new Pause(pauseMsMax, nowMs, replication.pauses),
  appended: () => {
    replication.hostedReplicas.touched(hosted)
    replication.wake()
  }
})

const makeThrottle = Effect.fnUntraced(function* (hosted: LocalPartitions, { nowMs, alarm }: ReplicationHost) {
  const metadata = yield* MetadataStore
  const throttle = new ReassignmentThrottle<PartitionReplica>({
    nowMs,
    alarm,
    bytesPerSecond: () => reassignmentBytesPerSecond(metadata.brokerConfig()),
    bytesPerSecondTo: (peer) => intakeShare(metadata.image(), peer),
    isLearner: ({ partition: { topicId, partition } }, peer) =>
      hosted.replication?.hostedReplicas.get(topicId, partition)?.partitionImage?.adding.includes(peer) === true
  })
  yield* Effect.addFinalizer(() => Effect.sync(() => throttle.stop()))
  return throttle
})

/** Creates the replica state machines of a cluster node, on top of its local logs. */
const makeReplication = Effect.fnUntraced(function* (hostedReplicas: LocalPartitions, { host, peers }: ClusterContext) {
  const metadata = yield* MetadataStore
  const stores = yield* PartitionStores
  const wal = yield* Wal
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const scope = yield* Effect.scope
  const writes = new ReplicaWrites(wal, yield* Queue.unbounded<void>())
  const frames = new AppendQueue(wal, writes, yield* Queue.unbounded<void>())
  const history = new CatchUpThrottle()
  const recorder = yield* FlightRecorder
  // Hold appends for at most a session timeout, which is how long the cluster takes to detect a failed node and elect
  // another leader.
  const pauseMsMax = metadata.brokerConfig().integer("broker.session.timeout.ms")
  const parts: ReplicaParts = {
    wal,
    writes,
    recorder,
    nowMillis: () => clock.currentTimeMillisUnsafe(),
    runFork: (effect) => void runFork(Effect.forkIn(effect, scope, { startImmediately: true })),
    readable: (shell, peer) => replication.readable(shell, peer),
    history,
    saved: yield* makeSavedRecords(stores.context, writes, frames),
    isDegraded: ({ inSyncReplicas, replicas }) => inSyncReplicas < replicas,
    throttle: yield* makeThrottle(hostedReplicas, host),
    unconfirmedBytes: (shell, peer) => replication.unconfirmedBytes(shell, peer),
    drop: (partition, at) => hostedReplicas.leave(partition, at, writes)
  }
  const replication: Replication = new Replication({
    host,
    peers,
    writes,
    frames,
    history,
    options: {
      ...defaultReplicaOptions,
      lagTimeMaxMs: metadata.brokerConfig().integer("replica.lag.time.max.ms")
    },
    image: metadata.image(),
    recorder,
    report: (message) => void runFork(Effect.logError(message)),
    ports: {
      open: (topic, partition) => {
        const opened = hostedReplicas.tryOpen(topic, partition)
        if (opened === undefined) return undefined
        const shell = new PartitionReplica(opened, parts)
        return { shell, recovered: recoveredReplica(shell.partition.store) }
      },
      opened: (hosted) =>
        hostedReplicas.attachReplica(
          hosted,
          replication,
          replicaHandleOf(hosted, replication, host.nowMs, writes, pauseMsMax)
        ),
      since: (_, { logId }) => stores.hostedAt(logId),
      // This is the log's first WAL record. It supersedes anything left by an earlier replica of the partition on this
      // node.
      created: ({ shell }, at) => writes.put(() => shell.partition.store.noteHosted(at)),
      dropped: () => {},
      reaches: peers.isConnected,
      minInSync: (topic) => topicSettings(topic, metadata.brokerConfig()).minInsyncReplicas
    }
  })
  yield* writes.run
  yield* frames.run
  yield* Effect.addFinalizer(() => Effect.sync(() => replication.stop()))
  return replication
})

const make = Effect.fnUntraced(function* (cluster: ClusterContext | undefined) {
  const { nodeId } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const stores = yield* PartitionStores
  const failures = new FailedReplicas(nodeId, stores.context, yield* NodeHealth)
  const scope = yield* Effect.scope
  const context = yield* Effect.context<never>()
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(context)
  const hostedReplicas = new LocalPartitions(
    yield* Wal,
    yield* BatchProposer,
    metadata,
    stores,
    (start) => void runFork(Scope.provide(start, scope)),
    () => clock.currentTimeMillisUnsafe(),
    yield* Measures,
    yield* makeReplicaSteps,
    failures
  )
  if (cluster !== undefined) hostedReplicas.replication = yield* makeReplication(hostedReplicas, cluster)
  for (const topic of metadata.image().topics()) hostedReplicas.host(topic)
  hostedReplicas.replication?.hostedReplicas.restored(metadata.image())
  failures.onMetadataApplied(metadata.image())
  const unsubscribe = metadata.subscribe((delta, image, isFullImage) =>
    hostedReplicas.applied(delta, image, isFullImage)
  )
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      unsubscribe()
      for (const topic of hostedReplicas.byId.values()) {
        for (const partition of localPartitionsOf(topic)) partition.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      }
    })
  )
  return Partitions.of({
    find: (topic, partition) => hostedReplicas.byName.get(topic)?.partitions[partition],
    findById: (topicId, partition) => hostedReplicas.byId.get(topicId)?.partitions[partition],
    serving: (topic, partition) =>
      servingOf(hostedReplicas.byName.get(topic), partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    servingById: (topicId, partition) =>
      servingOf(hostedReplicas.byId.get(topicId), partition, ErrorCode.UNKNOWN_TOPIC_ID),
    readable: (topic, partition) =>
      servingOf(hostedReplicas.byName.get(topic), partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, true),
    readableById: (topicId, partition) =>
      servingOf(hostedReplicas.byId.get(topicId), partition, ErrorCode.UNKNOWN_TOPIC_ID, true),
    replication: hostedReplicas.replication,
    onLeadership: (listener) => {
      hostedReplicas.leadership.add(listener)
      return () => void hostedReplicas.leadership.delete(listener)
    },
    knows: (topic) => hostedReplicas.byName.has(topic),
    knowsId: (topicId) => hostedReplicas.byId.has(topicId),
    awaitServing: (topicId) =>
      Effect.andThen(
        awaitServing(hostedReplicas, metadata, topicId),
        Effect.suspend(() => hostedReplicas.replication?.awaitLeaders(topicId) ?? Effect.void)
      ),
    all: function* () {
      for (const topic of hostedReplicas.byId.values()) yield* localPartitionsOf(topic)
    },
    replicasCreated: () => hostedReplicas.created
  })
})

const awaitServing = (
  hostedReplicas: LocalPartitions,
  metadata: MetadataStore["Service"],
  topicId: string
): Effect.Effect<void> =>
  Effect.suspend(() => {
    if (hostedReplicas.byId.has(topicId) || metadata.image().topicById(topicId) === undefined) return Effect.void
    let waiter = hostedReplicas.awaited.get(topicId)
    if (waiter === undefined) {
      waiter = Deferred.makeUnsafe<void>()
      hostedReplicas.awaited.set(topicId, waiter)
    }
    return Deferred.await(waiter)
  })

export const layer: Layer.Layer<Partitions, never, NodeConfig | Wal | BatchProposer | MetadataStore | PartitionStores> =
  Layer.effect(Partitions, make(undefined))

/** The layer for a node in a cluster. */
export const layerReplicated = (
  host: ReplicationHost
): Layer.Layer<Partitions, never, NodeConfig | Wal | BatchProposer | MetadataStore | PartitionStores | Peers> =>
  Layer.unwrap(Effect.map(Peers, (peers) => Layer.effect(Partitions, make({ host, peers }))))
