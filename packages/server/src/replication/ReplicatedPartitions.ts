/**
 * The `Partitions` layer for a node in a cluster. `core/node/HostedReplicas` decides which partitions of a topic are on
 * this node, and their replica state machines decide which partitions this node leads.
 */

import { reassignmentBytesPerSecond } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { intakeShare } from "@chronik-effect/core/metadata/IntakeShare.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { isTiered } from "@chronik-effect/core/metadata/Tiers.ts"
import { isWritableWithout, needsFullReplicas } from "@chronik-effect/core/metadata/UnhealthyNodes.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import { defaultReplicaOptions } from "@chronik-effect/core/replication/Assignment.ts"
import { Effect, Layer, Queue } from "effect"
import { ClusterTiming } from "../actor/ClusterTiming.ts"
import type { LogLevels } from "../config/LogLevels.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import type { PeerRpc } from "../peer/PeerRpc.ts"
import { Peers } from "../peer/Peers.ts"
import { AppendQueue } from "./AppendQueue.ts"
import { CatchUpThrottle } from "./CatchUpThrottle.ts"
import type { FollowerReads } from "./FollowerReads.ts"
import type { Partition } from "./Partition.ts"
import { PartitionRegistry } from "./PartitionRegistry.ts"
import { PartitionReplica, type ReplicaParts } from "./PartitionReplica.ts"
import { type PartitionServices, Partitions, serviceOf } from "./Partitions.ts"
import { startProducerAges } from "./ProducerAges.ts"
import { ReassignmentThrottle } from "./ReassignmentThrottle.ts"
import { Replication, type ReplicationHost, type ReplicationParts } from "./Replication.ts"
import { recoveredReplica } from "./ReplicaWriter.ts"
import { ReplicaWrites } from "./ReplicaWrites.ts"
import { makeSavedRecords } from "./SavedRecords.ts"

const FIRST_PROBE_DELAY_MS = 250
/** If consumers are not sent to followers, a high watermark can wait much longer for a record to travel with. */
const UNREAD_FOLLOWERS = { highWatermarkDelayMs: 250 }

const makeThrottle = Effect.fnUntraced(function* ({ nowMs, alarm }: ReplicationHost) {
  const metadata = yield* MetadataStore
  const throttle = new ReassignmentThrottle<FollowerReads>({
    nowMs,
    alarm,
    bytesPerSecond: () => reassignmentBytesPerSecond(metadata.brokerConfig()),
    bytesPerSecondTo: (peer) => intakeShare(metadata.image(), peer),
    isLearner: (reads, peer) => reads.isLearner(peer)
  })
  yield* Effect.addFinalizer(() => Effect.sync(() => throttle.stop()))
  return throttle
})

/** Lets `HostedReplicas` open logs. `parts` is a function, because the replicas' parts refer to `HostedReplicas`. */
const portsOf = (registry: PartitionRegistry, parts: () => ReplicaParts): ReplicationParts["ports"] => ({
  open: (topic, image) => {
    const state = registry.openLog(topic, image)
    const shell = new PartitionReplica(state, parts(), (commit) => registry.add(topic, state, commit))
    return { shell, recovered: recoveredReplica(state.store) }
  },
  opened: (hosted) => {
    const { partition } = hosted.shell
    hosted.shell.attach(hosted)
    if (partition.store.failure !== undefined) registry.failureChanged(partition)
  },
  since: (_, { logId }) => registry.parts.stores.context.journal.logs.get(logId)?.state.hostedAt ?? 0,
  created: ({ shell }, at) => shell.partition.store.noteHosted(at),
  dropped: () => {},
  minInSync: (topic) => topicSettings(topic, registry.parts.metadata.brokerConfig()).minInsyncReplicas
})

/** What the registry does when a replica gains or loses its leadership, or leaves this node. */
const eventsOf = (registry: PartitionRegistry): Pick<ReplicaParts, "tookOver" | "deposed" | "stuck" | "drop"> => {
  const { measures, steps, stores } = registry.parts
  const announce = (partition: Partition): void => {
    for (const listener of registry.leadershipListeners) listener(partition)
  }
  return {
    tookOver: (partition, takeoverMicros) => {
      measures.takeovers.record(takeoverMicros)
      steps.tookOver(partition, takeoverMicros)
      announce(partition)
    },
    deposed: (partition) => {
      steps.deposed(partition)
      announce(partition)
    },
    stuck: (partition) => {
      for (const listener of registry.stuckListeners) listener(partition)
    },
    drop: (partition, at) => {
      if (!registry.remove(partition)) stores.drop(partition.store, at)
    }
  }
}

const isTieredWithoutMajority = (image: MetadataImage, topicId: string, index: number): boolean => {
  const topic = image.topicById(topicId)
  const partition = topic && isTiered(topic) ? topic.partitions[index] : undefined
  return partition !== undefined && !isWritableWithout(image.brokers, partition, () => false)
}

const fullReplicasCheck =
  (metadata: MetadataStore["Service"]): ReplicaParts["needsFullReplicas"] =>
  (topicId, index) => {
    const image = metadata.image()
    const topic = image.topicById(topicId)
    const partition = topic?.partitions[index]
    if (topic === undefined || partition === undefined) return false
    return needsFullReplicas(image.brokers, partition, topicSettings(topic, metadata.brokerConfig()).minInsyncReplicas)
  }

/**
 * Selects the commits for which a full follower uses its reserve. A tiered log frees space only through a leader that has
 * committed its epoch. A group's leader admits only essential batches once it needs full followers, but a batch that it
 * admitted earlier must commit first.
 */
const freesSpace =
  ({ metadata, wal }: PartitionRegistry["parts"]) =>
  (request: AppendRequest<Uint8Array>): boolean => {
    const { topicId, partition, previous, epoch } = request
    if (metadata.image().topic(OFFSETS_TOPIC)?.topicId === topicId)
      return fullReplicasCheck(metadata)(topicId, partition) && wal.admitsEssential()
    return previous.epoch < epoch && isTieredWithoutMajority(metadata.image(), topicId, partition)
  }

const make = Effect.fnUntraced(function* (host: ReplicationHost) {
  const registry = yield* PartitionRegistry.make
  const { wal, proposer, metadata, stores, spawn, fork } = registry.parts
  const broker = metadata.brokerConfig()
  const lagTimeMaxMs = broker.integer("replica.lag.time.max.ms")
  const firstProbeDelayMs = Math.min(FIRST_PROBE_DELAY_MS, lagTimeMaxMs / 10)
  const watermarks = broker.text("replica.selector.class") ? {} : UNREAD_FOLLOWERS
  const recorder = yield* FlightRecorder
  const { msAt, replicas } = yield* ClusterTiming
  const peers = yield* Peers
  const health = yield* NodeHealth
  const history = new CatchUpThrottle()
  const writes = new ReplicaWrites(wal, yield* Queue.unbounded<void>(), () => replication.wake())
  const noteCopy = yield* startProducerAges((topicId, index) => registry.byId.get(topicId)?.partitions[index])
  const frames = new AppendQueue(
    wal,
    writes,
    yield* Queue.unbounded<void>(),
    (request) => {
      if (request._tag === "Frame") noteCopy(request)
      replication.accept(request)
    },
    freesSpace(registry.parts)
  )
  const replication: Replication = new Replication({
    host,
    peers,
    proposer,
    spawn,
    frames,
    recorder,
    options: { ...defaultReplicaOptions, firstProbeDelayMs, ...watermarks, ...replicas, lagTimeMaxMs },
    image: metadata.image(),
    partitions: () => registry.all(),
    warn: (message) => fork(Effect.logWarning(message)),
    report: (message) => fork(Effect.logError(message)),
    ports: portsOf(registry, () => parts)
  })
  const parts: ReplicaParts = {
    node: replication,
    msAt,
    // Hold appends for at most a session timeout, which is how long the cluster takes to detect a failed node and elect
    // another leader.
    pauseMsMax: broker.integer("broker.session.timeout.ms"),
    writes,
    recorder,
    fork,
    history,
    needsFullReplicas: fullReplicasCheck(metadata),
    saved: yield* makeSavedRecords(stores.context, writes, frames),
    throttle: yield* makeThrottle(host),
    cluster: {
      contact: () => health.contact,
      brokers: () => metadata.image().brokers,
      isLost: (peer) => replication.isLost(peer)
    },
    ...eventsOf(registry)
  }
  yield* writes.run
  yield* frames.run
  yield* Effect.addFinalizer(() => Effect.sync(() => replication.stop()))
  yield* registry.follow(
    (image) => replication.hostedReplicas.restored(image),
    (delta, image, isFullImage) => replication.applied(image, isFullImage ? undefined : delta)
  )
  return serviceOf(registry, replication)
})

export const layer = (
  host: ReplicationHost
): Layer.Layer<Partitions, never, PartitionServices | Peers | PeerRpc | LogLevels | Observability> =>
  Layer.effect(Partitions, make(host))
