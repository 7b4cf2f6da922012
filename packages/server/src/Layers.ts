/** The layers that a standalone node and a cluster node have in common, and the order in which they start. */

import { ConnectionWatch } from "@chronik-effect/client/connection/ConnectionWatch.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { UNDO_MS } from "@chronik-effect/core/config/RetentionChange.ts"
import { FORMAT_BASE, FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { compress, decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { divideMemory, MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { heapBytesMax, memoryBytes, openFilesMax } from "@chronik-effect/platform/runtime/Host.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Context, Deferred, Effect, Layer } from "effect"
import * as AccessControl from "./access/AccessControl.ts"
import { Deadlines } from "./actor/Deadlines.ts"
import { superviseConnection } from "./actor/SupervisedConnection.ts"
import { WallClock } from "./actor/WallClock.ts"
import type { NodeRef, NodeServices } from "./admin/AdminServer.ts"
import type * as ArchiveCode from "./archive/ArchiveLayer.ts"
import { Archive } from "./archive/service/Archive.ts"
import { type RestoreCode, restoreLayers } from "./ClusterRestore.ts"
import { layerClusterEvents } from "./cluster/ClusterEvents.ts"
import { Upgrade } from "./cluster/Upgrade.ts"
import { usesSasl, usesTls } from "./config/Listeners.ts"
import { layerDevWarnings } from "./config/Logging.ts"
import { NodeConfig, type NodeConfigShape } from "./config/NodeConfig.ts"
import { DIRECTORY_STEPS } from "./coordinator/DirectorySteps.ts"
import { GroupCoordinator } from "./coordinator/GroupCoordinator.ts"
import { ProducerIds } from "./coordinator/ProducerIds.ts"
import { TransactionCoordinator } from "./coordinator/TransactionCoordinator.ts"
import { layerTransactionHandlers } from "./coordinator/TransactionHandlers.ts"
import { TransactionMarkers } from "./coordinator/TransactionMarkers.ts"
import { TransactionVerification } from "./coordinator/TransactionVerification.ts"
import { layerLimitWarnings } from "./handlers/configs/LimitUsage.ts"
import { layerHandlers } from "./handlers/Handlers.ts"
import type { Disk } from "./io/disk/Disk.ts"
import * as DiskMemory from "./io/disk/DiskMemory.ts"
import * as DiskNode from "./io/disk/DiskNode.ts"
import { lastWriteMillis } from "./io/disk/LastWrite.ts"
import { type DescriptorShares, lacksDescriptors, shareDescriptors } from "./io/process/Descriptors.ts"
import { layerStoredState } from "./memory/StoredState.ts"
import { layerLossWarnings } from "./metadata/LossWarnings.ts"
import { MetadataLog, START_BLOCKS } from "./metadata/MetadataLog.ts"
import { MetadataStore } from "./metadata/MetadataStore.ts"
import { checkProtection, layerProtectionRecord } from "./metadata/ProtectionRecord.ts"
import { METADATA_LOG_ID } from "./metadata/RaftRecords.ts"
import { watchRestore } from "./metadata/RestoreWatch.ts"
import { layerStoreChanges } from "./metadata/StoreChanges.ts"
import { layerTierCheck } from "./metadata/TierCheck.ts"
import { AdminPort } from "./network/AdminPort.ts"
import { CurrentAuthenticator } from "./network/Authenticator.ts"
import { makeListenerCertificates } from "./network/Certificates.ts"
import { connectionLimitsOf, connectionRatesOf, inFlightBytesMaxOf } from "./network/ConnectionLimits.ts"
import { KafkaListener, type KafkaListenerOptions } from "./network/KafkaListener.ts"
import { KafkaPort } from "./network/KafkaPort.ts"
import type { RequestHandler } from "./network/RequestHandler.ts"
import { Events } from "./observe/EventLog.ts"
import { makeObservability, type Observability } from "./observe/Observability.ts"
import { FlightRecorder } from "./observe/Recorder.ts"
import { reportSlowRequests } from "./observe/SlowRequests.ts"
import { layerRemoteLosses } from "./progress/RemoteLosses.ts"
import { ClientQuotas } from "./quota/ClientQuotas.ts"
import * as BatchProposer from "./replication/BatchProposer.ts"
import type * as Partitions from "./replication/Partitions.ts"
import { layerNoTiers } from "./replication/TieredLogs.ts"
import { type RegistryPortLayer, registryLayers } from "./SchemaRegistry.ts"
import { makeStarted, Started } from "./Started.ts"
import { ShareGroups } from "./share/ShareGroups.ts"
import { layerIdleProducers } from "./storage/cleaning/IdleProducers.ts"
import * as LogCleaner from "./storage/cleaning/LogCleaner.ts"
import * as Retention from "./storage/cleaning/Retention.ts"
import * as Scrub from "./storage/cleaning/Scrub.ts"
import { layerWallClock } from "./storage/directory/ClockFile.ts"
import { migrate } from "./storage/directory/Migration.ts"
import { markFormat, reachedFormat } from "./storage/directory/NodeFile.ts"
import { NodeIdentity } from "./storage/directory/NodeIdentity.ts"
import * as Flusher from "./storage/flush/Flusher.ts"
import * as PartitionStores from "./storage/log/PartitionStores.ts"
import { expectedWalEnd } from "./storage/manifest/Checkpoint.ts"
import { obsoleteDamageCheck } from "./storage/manifest/ObsoleteDamage.ts"
import { Wal, type WalOptions } from "./storage/wal/Wal.ts"
import * as WalLayer from "./storage/wal/WalLayer.ts"
import { layerExporters, layerRequestSpans, layerTracer } from "./Telemetry.ts"

/** How long a shutdown waits for in-flight responses. The whole shutdown should take at most one second. */
const DRAIN_MS = 300
/** The WAL blocks needed at startup: those of the metadata log, plus one for the registration. */
const WAL_START_BLOCKS = START_BLOCKS + 1
/** The data directory of an ephemeral node on its in-memory disk. */
export const MEMORY_DIRECTORY = "/ephemeral"

/** Wires the layers together: notifies them when the WAL has made data durable and when it seals a segment. */
const WalNotifications = Layer.effectDiscard(
  Effect.gen(function* () {
    const proposer = yield* BatchProposer.BatchProposer
    const log = yield* MetadataLog
    const flusher = yield* Flusher.Flusher
    const metadata = yield* MetadataStore
    proposer.register(METADATA_LOG_ID, { durable: log.durable, failed: log.failed })
    // In a cluster, the metadata log has already started writing, so let it process any writes that became durable
    // before it was registered.
    log.durable()
    proposer.onSealed(log.sealed)
    proposer.onSealed(flusher.sealed)
    flusher.dependent("metadata", (segment) => metadata.releaseSegment(segment))
  })
)

/** Migrates the files of an older version to the current format before any client is served. */
const layerMigration = (directory: string) =>
  Layer.effectDiscard(Effect.flatMap(NodeIdentity, (identity) => migrate(directory, identity, DIRECTORY_STEPS)))

const RETENTION_INTERVAL = "log.retention.check.interval.ms"
const DEDUPE_BYTES = "log.cleaner.dedupe.buffer.size"

/** The log cleaner, with the current broker configs. It waits until the node has checked that none of them is missing. */
const layerCleaning = (checked: Deferred.Deferred<void>) =>
  Layer.unwrap(
    Effect.map(MetadataStore, (metadata) =>
      LogCleaner.layer({
        compress,
        settings: () => {
          const broker = metadata.brokerConfig()
          const isSized = broker.sources(DEDUPE_BYTES)[0]!.source !== ConfigSource.DEFAULT
          return {
            enabled: Deferred.isDoneUnsafe(checked) && broker.boolean("log.cleaner.enable"),
            backoffMs: broker.integer("log.cleaner.backoff.ms"),
            dedupeBufferBytes: isSized ? broker.integer(DEDUPE_BYTES) : MEMORY.cleanerBytes,
            ioBytesPerSecondMax: broker.double("log.cleaner.io.max.bytes.per.second")
          }
        }
      })
    )
  )

const Scrubbing = Layer.unwrap(
  Effect.map(MetadataStore, (metadata) =>
    Scrub.layer(
      () => ({
        bytesPerSecond: metadata.brokerConfig().integer("log.scrub.bytes.per.second"),
        intervalMs: metadata.brokerConfig().integer("log.scrub.interval.ms")
      }),
      (changed) =>
        metadata.subscribe(({ brokerConfigsChanged }) => {
          if (brokerConfigsChanged) changed()
        })
    )
  )
)

/** The Kafka listener, with the current broker configs. It is opened last. */
const layerListener = ({ broker, listeners, gate }: NodeConfigShape, { descriptors, shutdown }: Platform) =>
  Layer.unwrap(
    Effect.map(MetadataStore, (metadata) =>
      KafkaListener.layerOnPort({
        drainMs: DRAIN_MS,
        ...shutdown,
        requestBytesMax: broker.integer("socket.request.max.bytes"),
        connectionLimits: () => ({
          ...connectionLimitsOf(metadata.brokerConfig()),
          descriptors,
          isClosed: gate?.isClosed === true || isRestoring(metadata.image())
        }),
        ...(descriptors && { lacksDescriptors }),
        connectionRates: () => connectionRatesOf(metadata.brokerConfig(), listeners),
        inFlightBytesMax: inFlightBytesMaxOf(broker),
        connectionsMaxIdleMs: broker.integer("connections.max.idle.ms"),
        unauthenticatedBytesMax: broker.integer("sasl.server.max.receive.size")
      })
    )
  )

/** Binds the Kafka ports. Node's TLS module is loaded only if a listener uses TLS. */
const layerPort = (config: NodeConfigShape) => {
  const backlog = config.broker.integer("socket.listen.backlog.size")
  const withTls = config.listeners.filter(({ protocol }) => usesTls(protocol))
  const certificatesByListener = Effect.forEach(withTls, (listener) =>
    Effect.map(makeListenerCertificates(config, listener), (made) => [listener.name, made] as const)
  )
  return Layer.unwrap(
    Effect.map(certificatesByListener, (all) =>
      KafkaPort.layerOf(config.listeners, { backlog, certificates: new Map(all) })
    )
  )
}

/** SASL authentication, loaded only if a listener uses it. */
const layerSaslIfUsed = (config: NodeConfigShape) =>
  config.listeners.some(({ protocol }) => usesSasl(protocol))
    ? Layer.unwrap(
        Effect.promise(async () => {
          const { layerAuthentication } = await import("./security/Authentication.ts")
          return layerAuthentication(config.durability === "ephemeral" ? undefined : config.dataDir)
        })
      )
    : CurrentAuthenticator.layerOff

/** The archive, loaded only if the node has one. It stops after the listener, so that its last point misses nothing. */
const layerArchiveIfUsed = ({ archive, dev }: NodeConfigShape, { objectStore, archiveCode }: Platform) => {
  if (archive === undefined) return Layer.merge(Archive.layerOff, layerNoTiers)
  const code = archiveCode ? Effect.succeed(archiveCode) : Effect.promise(() => import("./archive/ArchiveLayer.ts"))
  return Layer.unwrap(Effect.map(code, ({ layerArchive }) => layerArchive(archive, objectStore?.(archive)))).pipe(
    Layer.provide(layerDevWarnings(dev))
  )
}

/** Returns the directory of the node's files. */
export const directoryOf = (config: NodeConfigShape): string =>
  config.durability === "ephemeral" ? MEMORY_DIRECTORY : config.dataDir

/**
 * Deletes the leftover files of partitions that are not assigned to this node, and starts the flusher. All partitions
 * must be open.
 */
export const startFlushing = Effect.gen(function* () {
  const metadata = yield* MetadataStore
  const stores = yield* PartitionStores.PartitionStores
  const flusher = yield* Flusher.Flusher
  const image = metadata.image()
  const { nodeId } = yield* NodeConfig
  const known = [...image.topics()].flatMap(({ name: topic, topicId, partitions }) =>
    partitions.map(({ partition, logId, replicas }) => {
      return { topic, topicId, partition, logId, isAssigned: replicas.includes(nodeId) }
    })
  )
  stores.sweep(known, image.offset, image.nextLogId)
  flusher.start()
  // The logs were opened with older metadata, which may have had a shorter expiration time.
  yield* Effect.forEach([...stores.all()], Retention.expireAllProducers, { discard: true })
})

/** The platform that a node runs on: this host, unless a simulation supplies another. */
export interface Platform {
  readonly disk: Layer.Layer<Disk>
  /** Whether to lock the data directory, because another process could use it. */
  readonly locks: boolean
  /** The start count of the directory that this one replaces. The node continues from there. */
  readonly startsMin?: number | undefined
  /** When the node's previous run last wrote to the WAL, if that is known. */
  readonly lastRunMillis?: number | undefined
  readonly memoryBytes: number
  /** The size of the heap. Without it, only `memoryBytes` limits the stored state. */
  readonly heapBytes?: number
  /** Whether the node rejects new entries while the heap is full. */
  readonly watchesHeap?: boolean
  readonly descriptors: DescriptorShares | undefined
  /** Overrides of the WAL's sizes, for small logs. */
  readonly wal?: Partial<Omit<WalOptions, "directory" | "durability" | "startBlocks" | "lockLost">>
  /** Overrides how long a shutdown waits for clients. */
  readonly shutdown?: Pick<KafkaListenerOptions, "drainMs" | "lingerMs">
  /** Overrides the batch size at which batches are written directly to segment files. */
  readonly directBytesMin?: number
  /** Stands between the listener and the request handlers. The test kit logs requests and injects faults there. */
  readonly interceptor?: Layer.Layer<
    RequestHandler,
    never,
    RequestHandler | MetadataStore | NodeConfig | Deadlines | GroupCoordinator | Partitions.Partitions
  >
  /** Replaces the real store at a location. */
  readonly objectStore?: (location: string) => ObjectStore
  /** Replaces a dynamic import, which a simulation cannot wait for. */
  readonly restoreCode?: RestoreCode
  readonly archiveCode?: typeof ArchiveCode
  /** Replaces the node's own admin port. The test kit's port stays bound while the node restarts. */
  readonly adminPort?: (nodeRef: NodeRef) => ReturnType<typeof AdminPort.layer>
  /** Wraps the layer of the schema registry's port, for the same purpose. */
  readonly registryPort?: (layer: RegistryPortLayer) => RegistryPortLayer
}

export const platformOf = (config: NodeConfigShape): Platform => {
  const ephemeral = config.durability === "ephemeral"
  return {
    disk: ephemeral ? DiskMemory.layer : DiskNode.layer,
    locks: !ephemeral,
    lastRunMillis: ephemeral ? undefined : lastWriteMillis(`${config.dataDir}/wal`),
    memoryBytes: memoryBytes(),
    heapBytes: heapBytesMax(),
    watchesHeap: true,
    descriptors: shareDescriptors(openFilesMax())
  }
}

export const layerIdentity = (config: NodeConfigShape, { locks, startsMin }: Platform) =>
  NodeIdentity.layer({
    directory: directoryOf(config),
    nodeId: config.nodeId,
    clusterId: config.clusterId,
    lock: locks,
    startsMin,
    holdsUpgrade: config.holdsUpgrade,
    hasPeers: config.peers !== undefined
  })

/** A directory that is neither locked nor known to have had a run does not outlast the process. */
export const layerClock = (config: NodeConfigShape, { locks, lastRunMillis }: Platform) =>
  locks || lastRunMillis !== undefined ? layerWallClock(directoryOf(config), lastRunMillis) : WallClock.layerMemory

/** From this format on, a directory has a manifest, even if only its WAL holds it so far. */
const FORMAT_WITH_MANIFEST = 8
const needsImport = (identity: NodeIdentity["Service"]): boolean => reachedFormat(identity) < FORMAT_WITH_MANIFEST
const loadImporter = Effect.promise(() => import("./storage/legacy/Import.ts"))

/** Prepares the logs of an older data directory. It follows the metadata's recovery, which rejects foreign metadata. */
const layerImport = (config: NodeConfigShape) =>
  Layer.effectDiscard(
    Effect.gen(function* () {
      const file = yield* NodeIdentity
      if (reachedFormat(file) >= FORMAT_UNRAISED) return
      yield* Effect.logInfo(
        `The data directory has format ${reachedFormat(file)} and is converted now, so only releases with format ${FORMAT_BASE} or later can open it.`
      )
      const directory = directoryOf(config)
      if (!needsImport(file)) return yield* markFormat(directory, FORMAT_BASE)
      const { readLogNames } = yield* Effect.promise(() => import("./metadata/LogNames.ts"))
      yield* (yield* loadImporter).importDirectory({
        directory,
        names: yield* readLogNames(directory),
        hasPeers: config.peers !== undefined,
        syncs: config.durability === "durable",
        producerExpirationMs: (yield* MetadataStore).brokerConfig().integer("producer.id.expiration.ms")
      })
    })
  )

const layerWal = (config: NodeConfigShape, platform: Platform) =>
  Layer.effect(
    Wal,
    Effect.gen(function* () {
      const identity = yield* NodeIdentity
      const directory = directoryOf(config)
      const expectedEnd = needsImport(identity)
        ? yield* (yield* loadImporter).expectedOldWalEnd(directory, config.peers !== undefined)
        : yield* expectedWalEnd(directory)
      return yield* WalLayer.make({
        ...platform.wal,
        directory: `${directory}/wal`,
        durability: config.durability,
        startBlocks: WAL_START_BLOCKS,
        stallMs: config.broker.integer("disk.stall.timeout.ms"),
        expectedEnd,
        isObsolete: yield* obsoleteDamageCheck(directory),
        lockLost: identity.lockLost
      })
    })
  )

/** The admin port. Its server is loaded on the first connection. */
const layerAdminPort = ({ admin }: NodeConfigShape, nodeRef: NodeRef) =>
  AdminPort.layer(
    Effect.flatMap(
      Effect.flatMap(
        Effect.promise(() => import("./admin/LoadInSlices.ts")),
        ({ loadAdminServer }) => loadAdminServer
      ),
      ({ makeAdminServer }) => makeAdminServer(typeof admin === "object" ? admin : {}, nodeRef)
    )
  )

/** Makes the node's services available to the admin port, from the moment clients are served until the node stops. */
const layerExposeToAdmin = (nodeRef: NodeRef) =>
  Layer.effectDiscard(
    Effect.gen(function* () {
      const { admin } = yield* NodeConfig
      if (typeof admin === "object") admin.generated?.onServing()
      const node = yield* Effect.context<NodeServices>()
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          nodeRef.node = undefined
        })
      )
      yield* watchRestore((isRestoring) => {
        nodeRef.node = isRestoring ? undefined : node
      })
    })
  )

/** The layers that differ between a standalone node and a cluster node. */
export interface NodeParts<OM, EM, RM, EP, RP, OR, ER, RR, RS> {
  readonly Metadata: Layer.Layer<MetadataLog | MetadataStore | OM, EM, RM>
  readonly Replicas: Layer.Layer<Partitions.Partitions, EP, RP>
  /**
   * Completes when the cluster has registered this incarnation (process run) of the node, and all earlier metadata is
   * applied.
   */
  readonly Registration: Layer.Layer<OR, ER, RR>
  /** What other nodes can call. It starts with the Kafka listener, because a restore needs it. */
  readonly PeerServices: Layer.Layer<never, never, RS>
  /** Completes with the reason if the node has to leave its cluster. */
  readonly rejected?: Effect.Effect<string>
}

/** The node's own instances, to which all of its fibers and layers write. */
export const layerObservability: Layer.Layer<Observability> = Layer.syncContext(() => {
  const services = makeObservability()
  reportSlowRequests(Context.get(services, FlightRecorder), Context.get(services, Events))
  return Context.add(services, ConnectionWatch, (connection) =>
    Effect.provide(superviseConnection(connection), services)
  )
})

/** Starts after the listener, so that its finalizer runs first. */
const ShareShutdown = Layer.effectDiscard(ShareGroups.use((shares) => Effect.addFinalizer(() => shares.beginShutdown)))

/** The group and transaction coordinators. */
const Coordinators = layerTransactionHandlers.pipe(
  Layer.provideMerge(TransactionVerification.layer),
  Layer.provideMerge(TransactionCoordinator.layer),
  Layer.provideMerge(TransactionMarkers.layer),
  Layer.provideMerge(Layer.merge(GroupCoordinator.layer, ProducerIds.layer))
)

/** The partitions' files, and the background work on them. */
const layerLogs = (config: NodeConfigShape, { descriptors, ...platform }: Platform, checked: Deferred.Deferred<void>) =>
  Layer.mergeAll(
    layerCleaning(checked),
    Scrubbing,
    layerIdleProducers(config.broker.integer("producer.id.min.idle.ms")),
    Retention.layer({
      checkIntervalMs: config.broker.integer(RETENTION_INTERVAL),
      fullCheckIntervalMs: config.broker.isSet(RETENTION_INTERVAL) ? undefined : UNDO_MS,
      awaitsHolds: true
    })
  ).pipe(
    Layer.provideMerge(Flusher.layer),
    Layer.provideMerge(
      PartitionStores.layer({
        dataDir: directoryOf(config),
        decompress,
        hasPeers: config.peers !== undefined,
        syncs: config.durability === "durable",
        verifiesRecent: config.broker.boolean("log.verify.recent.reads"),
        warmBytes: divideMemory(platform.memoryBytes).pageCacheBytes,
        producerBytesMax: divideMemory(platform.memoryBytes).producerBytes,
        ...(platform.directBytesMin === undefined ? {} : { directBytesMin: platform.directBytesMin }),
        ...(descriptors === undefined ? {} : { openFilesMax: descriptors.segmentFiles })
      })
    )
  )

/** All layers of a node except its configuration. */
export const layerNode = <OM, EM, RM, EP, RP, OR, ER, RR, RS>(
  config: NodeConfigShape,
  { Metadata, Replicas, Registration, PeerServices, rejected }: NodeParts<OM, EM, RM, EP, RP, OR, ER, RR, RS>,
  platform: Platform = platformOf(config)
) => {
  const { descriptors } = platform
  const directory = directoryOf(config)
  const nodeRef: NodeRef = { node: undefined }
  const registry = registryLayers(config, descriptors)
  const Base = Layer.mergeAll(
    platform.registryPort?.(registry.Port) ?? registry.Port,
    platform.adminPort?.(nodeRef) ?? layerAdminPort(config, nodeRef),
    platform.disk,
    layerStoredState(config, platform),
    Deadlines.layer,
    BatchProposer.layer,
    layerPort(config)
  )
  const Storage = layerWal(config, platform).pipe(
    Layer.provideMerge(layerClock(config, platform)),
    Layer.provideMerge(layerIdentity(config, platform))
  )
  const checked = Deferred.makeUnsafe<void>()
  const Checks = Layer.effectDiscard(Effect.andThen(checkProtection, Deferred.succeed(checked, undefined)))
  const Serving = layerHandlers.pipe(
    Layer.provideMerge(ShareGroups.layer),
    Layer.provideMerge(layerArchiveIfUsed(config, platform)),
    Layer.provideMerge(Coordinators),
    Layer.provideMerge(Layer.provideMerge(Upgrade.layer, layerMigration(directory))),
    Layer.provideMerge(Layer.provide(Checks, layerTierCheck)),
    Layer.provideMerge(Registration)
  )
  const restore = restoreLayers(config, { objectStore: platform.objectStore, rejected }, platform.restoreCode)
  const Listener = registry.Running.pipe(
    Layer.provideMerge(Layer.provideMerge(restore.Completed, PeerServices)),
    Layer.provideMerge(
      Layer.provide(
        layerListener(config, { ...platform, descriptors: registry.descriptors }),
        platform.interceptor ?? Layer.empty
      )
    ),
    Layer.provideMerge(Layer.provideMerge(restore.Claimed, layerSaslIfUsed(config)))
  )
  return layerProtectionRecord.pipe(
    Layer.provideMerge(Layer.effectDiscard(Effect.flatMap(Upgrade, ({ confirmStart }) => confirmStart))),
    Layer.provideMerge(
      Layer.mergeAll(
        layerExposeToAdmin(nodeRef),
        layerExporters(config),
        ShareShutdown,
        config.peers === undefined ? Layer.empty : layerRemoteLosses,
        layerLossWarnings,
        layerLimitWarnings
      )
    ),
    Layer.provideMerge(Layer.effect(Started, makeStarted(nodeRef))),
    Layer.provideMerge(Listener),
    Layer.provideMerge(Serving),
    Layer.provideMerge(layerRequestSpans(config)),
    Layer.provideMerge(ClientQuotas.layer),
    Layer.provideMerge(AccessControl.layer),
    Layer.provideMerge(Replicas),
    Layer.provideMerge(Layer.merge(WalNotifications, layerClusterEvents)),
    Layer.provideMerge(Layer.provide(layerLogs(config, platform, checked), layerImport(config))),
    Layer.provideMerge(layerStoreChanges.pipe(Layer.provideMerge(Metadata))),
    Layer.provideMerge(Storage),
    Layer.provideMerge(Base),
    Layer.provideMerge(Layer.merge(layerObservability, layerTracer(config)))
  )
}
