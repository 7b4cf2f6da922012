/**
 * The partitions that this node hosts: made, changed and ended by what the metadata log says, and by nothing else.
 *
 * Applying a CreateTopic command is the one trigger that makes replicas. The subscription runs inside the apply, before the
 * waiters of the command wake: whoever has been told of a topic finds its partitions serving.
 *
 * Looked up by name and number on the produce path: plain maps, no Effect. With peers `core/node/Hosting` says which of a topic's
 * partitions are here, and its machines which of them this node leads.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { moveBytesPerSecond } from "@chronik-effect/core/config/MoveRate.ts"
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
import { monotonicMicros } from "../io/Turn.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type MeasureSet, Measures } from "../observe/Measures.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { Peers } from "../peer/Peers.ts"
import { PartitionStores } from "../storage/log/PartitionStores.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { BatchProposer } from "./BatchProposer.ts"
import { FailedReplicas } from "./FailedReplicas.ts"
import { FrameQueue } from "./FrameQueue.ts"
import { HistoryReads } from "./HistoryReads.ts"
import { MoveThrottle } from "./MoveThrottle.ts"
import { type Charge, Partition } from "./Partition.ts"
import { PartitionReplica, type ReplicaParts, recoveredReplica } from "./PartitionReplica.ts"
import { Pause } from "./Pause.ts"
import { makeReplicaSteps, type ReplicaSteps } from "./ReplicaSteps.ts"
import { Replication, type ReplicationHost } from "./Replication.ts"
import { ReplicaWrites } from "./ReplicaWrites.ts"
import { makeSavedRecords } from "./SavedRecords.ts"

export class Partitions extends Context.Service<
  Partitions,
  {
    /** Whether led here or only held. */
    readonly find: (topic: string, partition: number) => Partition | undefined
    readonly findById: (topicId: string, partition: number) => Partition | undefined
    /** The partition where it is served, or why not here: led elsewhere, or unknown. */
    readonly serving: (topic: string, partition: number) => Partition | ErrorCode
    readonly servingById: (topicId: string, partition: number) => Partition | ErrorCode
    /** The same for readers of what is committed, who may ask a follower. */
    readonly readable: (topic: string, partition: number) => Partition | ErrorCode
    readonly readableById: (topicId: string, partition: number) => Partition | ErrorCode
    /**
     * Called when a partition begins or ceases to be led here by a leader that knows what is committed; see `Partition.isSettled`.
     * Not for what is there already. Returns the function that ends it.
     */
    readonly onLeadership: (listener: (partition: Partition) => void) => () => void
    readonly knows: (topic: string) => boolean
    readonly knowsId: (topicId: string) => boolean
    /** Undefined for a node on its own. */
    readonly replication: Replication | undefined
    /** Completes when every partition of the topic is served by its leader; also when the topic is deleted meanwhile. */
    readonly awaitServing: (topicId: string) => Effect.Effect<void>
    readonly all: () => Iterable<Partition>
    /** Replicas made since the start (R9). */
    readonly replicasCreated: () => number
  }
>()("chronik/Partitions") {}

interface HostedTopic {
  readonly name: string
  readonly topicId: string
  settings: TopicSettings
  /** How many there are, here or elsewhere. */
  count: number
  /** Those that are here, by number. */
  readonly partitions: Array<Partition | undefined>
}

const here = (topic: HostedTopic): ReadonlyArray<Partition> =>
  topic.partitions.filter((partition) => partition !== undefined)

class Hosted {
  readonly byName = new Map<string, HostedTopic>()
  readonly byId = new Map<string, HostedTopic>()
  readonly awaited = new Map<string, Deferred.Deferred<void>>()
  created = 0
  readonly leadership = new Set<(partition: Partition) => void>()
  /** With peers: which partitions are here is its word. */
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

  applied(delta: MetadataDelta, image: MetadataImage, whole = false): void {
    // Deletions first: a topic that is made anew under its old name comes in a later command, but may share the delta's turn.
    for (const topic of delta.topicsDeleted) this.#drop(topic)
    for (const topic of delta.topicsCreated) {
      this.#steps.applied(topic, image.offset)
      this.host(topic)
    }
    if (this.replication !== undefined) this.#replicate(this.replication, delta, image, whole)
    for (const { topic, from } of delta.partitionsAdded) this.#extend(topic, from)
    for (const { topic, partition } of delta.partitionsChanged) this.#change(topic, partition)
    for (const topic of delta.topicConfigsChanged) this.#reconfigure(topic)
    if (delta.brokerConfigsChanged) for (const topic of image.topics()) this.#reconfigure(topic)
    this.#failures.applied(image)
  }

  #replicate({ hosting }: Replication, delta: MetadataDelta, image: MetadataImage, whole: boolean): void {
    // What became true under the image as it was is told beside that image.
    hosting.handleEvents()
    if (whole) hosting.restored(image)
    else hosting.applied(image, delta)
    hosting.handleEvents()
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
    assert(hosted !== undefined, "a topic is known before its partitions are here")
    const store = this.#stores.open({
      topic: topic.name,
      topicId: topic.topicId,
      partition: image.partition,
      stream: image.stream,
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
        stream: image.stream,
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
      refuseAppends: () => store.fail({ kind: "broken", reason: `Cannot write to ${store.segments.directory}.` }),
      failureChanged: () => this.#failureChanged(partition)
    }
    if (this.replication === undefined && store.failure !== undefined) this.#failureChanged(partition)
    const failed = () => partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
    this.#proposer.register(image.stream, { durable: (endOffset) => partition.durable(endOffset), failed })
    partition.onLeadership = () => {
      if (partition.isSettled) this.#measures.takeovers.record(partition.takeoverMicros)
      this.#steps.leadership(partition)
      for (const listener of this.leadership) listener(partition)
    }
    hosted.partitions[image.partition] = partition
    this.created++
    this.#steps.created(partition)
    return partition
  }

  /** With peers. Undefined if the directory of an earlier replica cannot be moved aside, which must not affect other partitions. */
  tryOpen(topic: TopicImage, image: PartitionImage): Partition | undefined {
    try {
      const partition = this.open(topic, image)
      this.#failures.unblock(image.stream)
      return partition
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#failures.block(
        image.stream,
        { topic: topic.name, topicId: topic.topicId, partition: image.partition },
        error
      )
      return undefined
    }
  }

  #failureChanged(partition: Partition): void {
    this.#failures.changed(partition, this.replication)
    const isOffline = this.replication === undefined && partition.store.failure?.kind === "broken"
    if (isOffline) partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
  }

  /** The machine hears of durable writes, not the partition itself. */
  putInCharge(hosted: HostedReplica<Uint8Array, PartitionReplica>, replication: Replication, charge: Charge): void {
    const { partition } = hosted.shell
    partition.putInCharge(charge)
    if (partition.store.failure !== undefined) this.#failureChanged(partition)
    this.#proposer.register(partition.stream, {
      durable: (sequence) => {
        replication.hosting.durable(hosted, sequence)
        partition.durableHere()
        replication.wake()
      },
      failed: () => partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
    })
  }

  /** This node holds the partition no longer; `at`: by the metadata entry that ends there. */
  leave(partition: Partition, at: number, writes: ReplicaWrites): void {
    const hosted = this.byId.get(partition.topicId)
    partition.close(hosted === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#proposer.unregister(partition.stream)
    this.#measures.left(partition)
    if (hosted === undefined) return this.#stores.delete(partition.store)
    hosted.partitions[partition.partition] = undefined
    this.#stores.drop(partition.store, at)
    writes.put(() => this.#stores.noteDropped(partition.stream, at))
  }

  #drop(topic: TopicImage): void {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return
    this.byId.delete(topic.topicId)
    if (this.byName.get(topic.name) === hosted) this.byName.delete(topic.name)
    for (const { stream } of topic.partitions) this.#stores.forget(stream)
    // With peers the machines end first.
    if (this.replication !== undefined) return
    for (const partition of here(hosted)) {
      partition.close(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      this.#proposer.unregister(partition.stream)
      this.#measures.left(partition)
      this.#stores.delete(partition.store)
    }
  }

  #extend(topic: TopicImage, from: number): void {
    const hosted = this.byId.get(topic.topicId)
    if (hosted === undefined) return
    hosted.count = topic.partitions.length
    if (this.replication !== undefined) return
    for (const partition of topic.partitions.slice(from)) this.open(topic, partition)
  }

  #change(topic: TopicImage, number: number): void {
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
    for (const partition of here(hosted)) {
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

/** This node among its peers. */
interface Among {
  readonly host: ReplicationHost
  readonly peers: Peers["Service"]
}

const chargeOf = (
  hosted: HostedReplica<Uint8Array, PartitionReplica>,
  replication: Replication,
  nowMs: () => number,
  writes: ReplicaWrites,
  pauseMsMax: number
): Charge => ({
  replica: hosted.replica,
  nowMs,
  isHeldUp: () => writes.isWaiting,
  written: writes.written,
  isCutOff: () => replication.isCutOff(),
  isDoubted: () => replication.isDoubted(),
  pause: new Pause(pauseMsMax, nowMs, replication.pauses),
  appended: () => {
    replication.hosting.touched(hosted)
    replication.wake()
  }
})

const makeThrottle = Effect.fnUntraced(function* (hosted: Hosted, { nowMs, alarm }: ReplicationHost) {
  const metadata = yield* MetadataStore
  const throttle = new MoveThrottle<PartitionReplica>({
    nowMs,
    alarm,
    bytesPerSecond: () => moveBytesPerSecond(metadata.brokerConfig()),
    bytesPerSecondTo: (peer) => intakeShare(metadata.image(), peer),
    isLearner: ({ partition: { topicId, partition } }, peer) =>
      hosted.replication?.hosting.get(topicId, partition)?.placed?.adding.includes(peer) === true
  })
  yield* Effect.addFinalizer(() => Effect.sync(() => throttle.stop()))
  return throttle
})

/** With peers: the machines, over the logs that are here. */
const makeReplication = Effect.fnUntraced(function* (hosting: Hosted, { host, peers }: Among) {
  const metadata = yield* MetadataStore
  const stores = yield* PartitionStores
  const wal = yield* Wal
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const scope = yield* Effect.scope
  const writes = new ReplicaWrites(wal, yield* Queue.unbounded<void>())
  const frames = new FrameQueue(wal, writes, yield* Queue.unbounded<void>())
  const history = new HistoryReads()
  const recorder = yield* FlightRecorder
  // So long the others need to see that a node is gone: then another one leads.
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
    throttle: yield* makeThrottle(hosting, host),
    unconfirmedBytes: (shell, peer) => replication.unconfirmedBytes(shell, peer),
    drop: (partition, at) => hosting.leave(partition, at, writes)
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
    report: (sentence) => void runFork(Effect.logError(sentence)),
    ports: {
      open: (topic, partition) => {
        const opened = hosting.tryOpen(topic, partition)
        if (opened === undefined) return undefined
        const shell = new PartitionReplica(opened, parts)
        return { shell, recovered: recoveredReplica(shell.partition.store) }
      },
      opened: (hosted) =>
        hosting.putInCharge(hosted, replication, chargeOf(hosted, replication, host.nowMs, writes, pauseMsMax)),
      since: (_, { stream }) => stores.hostedAt(stream),
      // The first frame of the log: what an earlier life of it left behind is over.
      began: ({ shell }, at) => writes.put(() => shell.partition.store.noteHosted(at)),
      ended: () => {},
      reaches: peers.isConnected,
      minInSync: (topic) => topicSettings(topic, metadata.brokerConfig()).minInsyncReplicas
    }
  })
  yield* writes.run
  yield* frames.run
  yield* Effect.addFinalizer(() => Effect.sync(() => replication.stop()))
  return replication
})

const make = Effect.fnUntraced(function* (among: Among | undefined) {
  const { nodeId } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const stores = yield* PartitionStores
  const failures = new FailedReplicas(nodeId, stores.context, yield* NodeHealth)
  const scope = yield* Effect.scope
  const context = yield* Effect.context<never>()
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(context)
  const hosting = new Hosted(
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
  if (among !== undefined) hosting.replication = yield* makeReplication(hosting, among)
  for (const topic of metadata.image().topics()) hosting.host(topic)
  hosting.replication?.hosting.restored(metadata.image())
  failures.applied(metadata.image())
  const unsubscribe = metadata.subscribe((delta, image, whole) => hosting.applied(delta, image, whole))
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      unsubscribe()
      for (const topic of hosting.byId.values()) {
        for (const partition of here(topic)) partition.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      }
    })
  )
  return Partitions.of({
    find: (topic, partition) => hosting.byName.get(topic)?.partitions[partition],
    findById: (topicId, partition) => hosting.byId.get(topicId)?.partitions[partition],
    serving: (topic, partition) =>
      servingOf(hosting.byName.get(topic), partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    servingById: (topicId, partition) => servingOf(hosting.byId.get(topicId), partition, ErrorCode.UNKNOWN_TOPIC_ID),
    readable: (topic, partition) =>
      servingOf(hosting.byName.get(topic), partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, true),
    readableById: (topicId, partition) =>
      servingOf(hosting.byId.get(topicId), partition, ErrorCode.UNKNOWN_TOPIC_ID, true),
    replication: hosting.replication,
    onLeadership: (listener) => {
      hosting.leadership.add(listener)
      return () => void hosting.leadership.delete(listener)
    },
    knows: (topic) => hosting.byName.has(topic),
    knowsId: (topicId) => hosting.byId.has(topicId),
    awaitServing: (topicId) =>
      Effect.andThen(
        awaitServing(hosting, metadata, topicId),
        Effect.suspend(() => hosting.replication?.awaitLeaders(topicId) ?? Effect.void)
      ),
    all: function* () {
      for (const topic of hosting.byId.values()) yield* here(topic)
    },
    replicasCreated: () => hosting.created
  })
})

const awaitServing = (hosting: Hosted, metadata: MetadataStore["Service"], topicId: string): Effect.Effect<void> =>
  Effect.suspend(() => {
    if (hosting.byId.has(topicId) || metadata.image().topicById(topicId) === undefined) return Effect.void
    let waiter = hosting.awaited.get(topicId)
    if (waiter === undefined) {
      waiter = Deferred.makeUnsafe<void>()
      hosting.awaited.set(topicId, waiter)
    }
    return Deferred.await(waiter)
  })

export const layer: Layer.Layer<Partitions, never, NodeConfig | Wal | BatchProposer | MetadataStore | PartitionStores> =
  Layer.effect(Partitions, make(undefined))

/** With peers. */
export const layerReplicated = (
  host: ReplicationHost
): Layer.Layer<Partitions, never, NodeConfig | Wal | BatchProposer | MetadataStore | PartitionStores | Peers> =>
  Layer.unwrap(Effect.map(Peers, (peers) => Layer.effect(Partitions, make({ host, peers }))))
