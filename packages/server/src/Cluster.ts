/**
 * A node in a cluster: the layers of `Layers.ts` plus a replicated metadata log, a replica state machine per partition,
 * and a controller on the node that leads the metadata log.
 *
 * This module is loaded only if peers are configured. A standalone node needs none of it.
 */

import { peersUseTls } from "@chronik-effect/core/config/PeerTls.ts"
import { startsOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { sharedAddresses } from "@chronik-effect/core/metadata/SharedAddresses.ts"
import { STARTS_PER_MOVE } from "@chronik-effect/core/node/AddressChange.ts"
import { campaignsFirst } from "@chronik-effect/core/raft/Bootstrap.ts"
import { Deferred, Effect, Exit, Layer, Scope } from "effect"
import { ClusterTiming } from "./actor/ClusterTiming.ts"
import { supervise } from "./actor/Supervisor.ts"
import { WallClock } from "./actor/WallClock.ts"
import { serveViews } from "./admin/handlers/ViewCalls.ts"
import { serveTraces } from "./admin/traces/TraceCalls.ts"
import { serveWays } from "./admin/way/OwnWay.ts"
import { Archive } from "./archive/service/Archive.ts"
import { BrokerLifecycle } from "./cluster/BrokerLifecycle.ts"
import { watchCatchUp } from "./cluster/CatchUpWatch.ts"
import { ClusterBootstrap, SelfIdentity } from "./cluster/ClusterBootstrap.ts"
import { NodeRemoved } from "./cluster/ClusterFile.ts"
import { ClusterHost } from "./cluster/ClusterHost.ts"
import { patienceOf } from "./cluster/ControllerSettings.ts"
import { convertCluster } from "./cluster/Conversion.ts"
import { CurrentExtension } from "./cluster/CurrentExtension.ts"
import { abandonDirectory, damageOf } from "./cluster/DamagedStart.ts"
import {
  DirectoryReplaced,
  errorFor,
  errorForRefusal,
  markDirectory,
  NodeMoved,
  warnAboutReplacement
} from "./cluster/DirectoryReview.ts"
import { layerFailovers } from "./cluster/Failovers.ts"
import { LostHistory } from "./cluster/LostHistory.ts"
import { deriveMemberConditions } from "./cluster/MemberConditions.ts"
import { serveRebuildPlans } from "./cluster/RebuildPlans.ts"
import { trackRebuilds } from "./cluster/RebuildProgress.ts"
import { explainSlowStartup } from "./cluster/SlowStartup.ts"
import { makeStaleIncarnationCheck } from "./cluster/StaleIncarnations.ts"
import { layerLogging } from "./config/Logging.ts"
import { NodeConfig, type NodeConfigShape } from "./config/NodeConfig.ts"
import type { NodeConfigValues, PeerSetting } from "./config/NodeSettings.ts"
import type { RunningNode } from "./config/StartReport.ts"
import { layerTransactionPeers } from "./coordinator/TransactionPeers.ts"
import {
  directoryOf,
  layerClock,
  layerIdentity,
  layerNode,
  layerObservability,
  type Platform,
  platformOf,
  startFlushing
} from "./Layers.ts"
import { liveBrokerViews } from "./metadata/ClusterView.ts"
import { ControllerRequests } from "./metadata/ControllerRequests.ts"
import { MetadataLog } from "./metadata/MetadataLog.ts"
import { MetadataError } from "./metadata/MetadataState.ts"
import { MetadataStore } from "./metadata/MetadataStore.ts"
import { KafkaListener } from "./network/KafkaListener.ts"
import { KafkaPort } from "./network/KafkaPort.ts"
import { layerPeerSecurity } from "./network/PeerSecurity.ts"
import { asIdle } from "./observe/Fibers.ts"
import { layerNetworkPartition, layerPartitionedCalls } from "./peer/NetworkPartition.ts"
import * as PeerLinks from "./peer/PeerLinks.ts"
import { ClusterPeers, PeerRpc } from "./peer/PeerRpc.ts"
import { type PeerEvents, PeerSwitch } from "./peer/PeerSwitch.ts"
import { Peers, PeerTunnels } from "./peer/Peers.ts"
import { layerPeerRpc } from "./peer/rpc/Layer.ts"
import { BatchProposer } from "./replication/BatchProposer.ts"
import * as Partitions from "./replication/Partitions.ts"
import * as ReplicatedPartitions from "./replication/ReplicatedPartitions.ts"
import { start } from "./Standalone.ts"
import { serveKafkaTunnels } from "./security/UserTunnel.ts"
import { NodeIdentity } from "./storage/directory/NodeIdentity.ts"
import { PartitionStores } from "./storage/log/PartitionStores.ts"

/** The peer port, and a connection to each peer. */
const layerPeers = (config: NodeConfigShape, peers: ReadonlyArray<PeerSetting>) => {
  const port = config.peerPort ?? peers.find(({ node }) => node === config.nodeId)?.port ?? 0
  const sessionMs = config.broker.integer("broker.session.timeout.ms")
  const Links = Layer.unwrap(
    Effect.map(Effect.all([SelfIdentity, CurrentExtension, WallClock]), ([own, extension, clock]) =>
      PeerLinks.layer({
        host: config.peerHost ?? config.host,
        port,
        sessionMs: () => sessionMs + extension.ms,
        secret: config.clusterSecret,
        previousSecret: config.previousClusterSecret,
        identity: () => {
          const { wallMs, isVouched } = clock.told()
          return { ...own.current, wallMs: isVouched ? wallMs : undefined }
        }
      })
    )
  ).pipe(Layer.provide(peersUseTls(config.broker) ? layerPeerSecurity(config) : Layer.empty))
  const Connecting = Layer.effectDiscard(
    Effect.map(Peers, ({ reach }) => reach(peers.filter(({ node }) => node !== config.nodeId)))
  )
  const { dev } = config
  const Calls = layerPeerRpc(sessionMs)
  const Reachable = Layer.effect(
    ClusterPeers,
    Effect.all({
      rpc: PeerRpc,
      tunnels: PeerTunnels,
      outages: Effect.map(Peers, ({ outages }) => outages),
      extension: CurrentExtension
    })
  )
  return Layer.merge(Connecting, Reachable).pipe(
    Layer.provideMerge(dev === undefined ? Calls : Layer.provide(layerPartitionedCalls(dev.isPartitioned), Calls)),
    Layer.provideMerge(PeerSwitch.layer),
    Layer.provideMerge(
      dev === undefined ? Links : layerNetworkPartition(dev.isPartitioned).pipe(Layer.provideMerge(Links))
    ),
    Layer.provideMerge(CurrentExtension.layer),
    Layer.provideMerge(
      SelfIdentity.layer(
        peers.map(({ node }) => node),
        config.clusterId,
        config.joinsOnly
      )
    )
  )
}

/** The metadata log, replicated across the nodes. */
const layerMetadata = (config: NodeConfigShape, peers: ReadonlyArray<PeerSetting>) => {
  const directory = directoryOf(config)
  const Shared = Layer.unwrap(
    Effect.gen(function* () {
      const { self, clusterId, bootstrap } = yield* ClusterBootstrap
      const links = yield* Peers
      const host = yield* ClusterHost
      const network = {
        options: patienceOf(config.broker, yield* ClusterTiming),
        liveness: { heardMs: (yield* PeerSwitch).heardMs, extension: yield* CurrentExtension },
        send: (message: Parameters<typeof links.send<"raft">>[2]) => links.send(message.to.node, "raft", message)
      }
      const { listeners } = yield* KafkaPort
      const { directoryFormat } = yield* NodeIdentity
      return MetadataStore.layer({ clusterId, host, listeners }).pipe(
        Layer.provideMerge(
          MetadataLog.layerShared({ directory: `${directory}/metadata`, self, bootstrap, network, directoryFormat })
        )
      )
    })
  )
  const Listening = Layer.effectDiscard(
    Effect.gen(function* () {
      const incoming = yield* PeerSwitch
      const { shared, image } = yield* MetadataStore
      if (shared === undefined) return yield* Effect.die("the metadata log of a cluster is shared")
      const { log } = shared
      const isStale = makeStaleIncarnationCheck(log, image)
      const history = yield* LostHistory
      const links = yield* Peers
      const raft = {
        tell: (message: PeerEvents["raft"]) => {
          // Check the sender now, because another process may have connected by the time that Raft reads the message.
          const sender = incoming.senders.get(message.from.node)
          if (sender === undefined || !isStale(sender)) log.step(message, history)
        }
      }
      const campaignIfFirst = () => {
        if (campaignsFirst(log.configuration(), config.nodeId, links.isConnected)) log.campaign()
      }
      incoming.restrictTo({ image, configuration: log.configuration }, isStale)
      yield* incoming.subscribe("forward", shared.mailbox)
      yield* incoming.subscribe("raft", raft)
      yield* incoming.subscribe("connected", { tell: campaignIfFirst })
      yield* incoming.subscribe("disconnected", {
        tell: ({ node }) => {
          if (!links.isConnected(node)) log.disconnected(node)
        }
      })
      // A leader's last message can be read after its connection has broken, and makes it look alive again.
      yield* incoming.subscribe("exited", { tell: ({ node }) => log.disconnected(node) })
      for (const preVote of incoming.takeEarlyPreVotes()) raft.tell(preVote)
      campaignIfFirst()
    })
  )
  return Layer.merge(Listening, layerFailovers).pipe(
    Layer.provideMerge(LostHistory.layer),
    Layer.provideMerge(Shared),
    Layer.provideMerge(
      ClusterBootstrap.layer({ directory, voters: peers.map(({ node }) => node), joinsOnly: config.joinsOnly })
    ),
    Layer.provideMerge(ClusterHost.layer),
    Layer.provideMerge(layerPeers(config, peers))
  )
}

/** The partitions with their replica state machines, which receive messages from the replicas on other nodes. */
const Replicas = Layer.unwrap(Effect.map(ClusterHost, ReplicatedPartitions.layer)).pipe(
  Layer.tap((context) =>
    Effect.gen(function* () {
      const incoming = yield* PeerSwitch
      const { replication } = yield* Effect.provide(Partitions.Partitions, context)
      if (replication === undefined) return
      yield* incoming.subscribe("replica", { tell: (message) => replication.receive(message) })
      yield* incoming.subscribe("connected", { tell: () => replication.wake() })
      yield* incoming.subscribe("disconnected", { tell: ({ node }) => replication.disconnected(node) })
      yield* incoming.subscribe("exited", { tell: ({ node }) => replication.exited(node) })
    })
  )
)

/** The hooks into the broker lifecycle that `startCluster` uses to stop the node and to detect its rejection. */
export interface Lifecycle {
  /** Transfers the node's leaderships. Does nothing until the node has joined the cluster. */
  leave: (timeoutMs: number) => Effect.Effect<void>
  readonly rejected: Deferred.Deferred<string>
}

/** Lets the handlers send requests to the controller without depending on the broker lifecycle. */
const ControllerRequestsLayer = Layer.effect(
  ControllerRequests,
  Effect.map(BrokerLifecycle, ({ request }) => ControllerRequests.of({ request }))
)

export const makeLifecycle = (): Lifecycle => ({ leave: () => Effect.void, rejected: Deferred.makeUnsafe<string>() })

/** How long a shutdown may spend on leadership transfers. */
const LEADERSHIP_TRANSFER_MS = 1_000

/**
 * Warns if nodes advertise the same address. Clients would loop: a broker that does not lead a partition would redirect
 * them to the leader's address, which is also its own.
 */
const warnAboutSharedAddresses = Effect.fnUntraced(function* ({ nodeId, listeners }: NodeConfigShape) {
  const { image } = yield* MetadataStore
  for (const { name } of listeners) {
    const brokers = liveBrokerViews(image(), name).map(({ nodeId, endpoint }) => ({ nodeId, ...endpoint }))
    for (const { address, nodes } of sharedAddresses(brokers)) {
      if (!nodes.includes(nodeId)) continue
      yield* Effect.logWarning(
        `Nodes ${nodes.join(", ")} all advertise ${address} on listener ${name}, so clients will reach the ` +
          "wrong node. Give each node its own address with --advertised-addr or the listener's advertised= " +
          "option."
      )
    }
  }
})

const layerRegistration = (config: NodeConfigShape, lifecycle: Lifecycle, hasReplaced: boolean) => {
  const directory = directoryOf(config)
  return Layer.effectDiscard(
    Effect.gen(function* () {
      const node = yield* BrokerLifecycle
      const { failure } = yield* BatchProposer
      const metadata = yield* MetadataStore
      const rejected = Effect.flatMap(node.refused, (objection) =>
        objection === undefined
          ? errorForRefusal(directory, node.claim)
          : Effect.succeed(errorFor(directory, objection))
      )
      const removed = Effect.as(
        markDirectory(directory, { removed: true }),
        new NodeRemoved({ directory, node: config.nodeId })
      )
      const history = yield* LostHistory
      const { logs } = (yield* PartitionStores).context.journal
      history.logsRead((logId) => logs.get(logId)?.epochs.latestEpoch ?? -1)
      const ended = Effect.raceAllFirst([rejected, Effect.andThen(node.removed, removed), history.forked, node.failure])
      // A disk failure at this point fails the start. Otherwise the node would wait forever to register.
      const startError = yield* Effect.raceAllFirst([
        Effect.as(explainSlowStartup(config, node.registered), undefined),
        ended,
        Effect.flatMap(failure, Effect.fail),
        Effect.flatMap(
          metadata.failure,
          (reason) => new MetadataError({ reason: "stopped", message: `This node cannot start: ${reason}` })
        )
      ])
      if (startError !== undefined) return yield* startError
      if (node.hasMoved) return yield* new NodeMoved({ starts: startsOf(node.claim.incarnation) + STARTS_PER_MOVE })
      yield* convertCluster()
      lifecycle.leave = node.leave
      yield* warnAboutSharedAddresses(config)
      if (hasReplaced) yield* warnAboutReplacement(config, directory)
      yield* deriveMemberConditions
      yield* watchCatchUp
      yield* startFlushing
      yield* trackRebuilds(directory)
      yield* supervise(
        { name: "membership", waits: { deferred: "a membership change" }, restart: "never" },
        Effect.map(asIdle(ended), (error) => Deferred.doneUnsafe(lifecycle.rejected, Exit.succeed(error.message)))
      )
    })
  ).pipe(
    Layer.provideMerge(ControllerRequestsLayer),
    Layer.provideMerge(layerTransactionPeers),
    Layer.provideMerge(BrokerLifecycle.layer)
  )
}

/** The services that other members can call over the peer port. */
const PeerServices = Layer.effectDiscard(
  Effect.gen(function* () {
    const { connectInProcess } = yield* KafkaListener
    const { isMember } = yield* PeerSwitch
    serveKafkaTunnels(yield* PeerTunnels, isMember, connectInProcess)
    yield* serveTraces
    yield* serveWays
    yield* serveRebuildPlans
    yield* serveViews
  })
)

/** Archives the newest records before a shutdown, while the node still leads its partitions. */
const layerLastPoint = (lifecycle: Lifecycle) =>
  Layer.effectDiscard(
    Effect.zipWith(Archive, Effect.context<never>(), (archive, context) => {
      const { leave } = lifecycle
      if (archive !== undefined)
        lifecycle.leave = (timeoutMs) =>
          Effect.andThen(Effect.provide(archive.trySync(), context), () => leave(timeoutMs))
    })
  )

/**
 * Builds a layer in a scope of its own. If the build fails, everything that it has acquired is closed, so the build can
 * be retried.
 */
const buildRetryable = <A, E, R>(layer: Layer.Layer<A, E, R>) =>
  Effect.flatMap(Effect.flatMap(Effect.scope, Scope.fork), (scope) =>
    Effect.onError(Layer.buildWithScope(Layer.fresh(layer), scope), (cause) =>
      Scope.close(scope, Exit.failCause(cause))
    )
  )

/**
 * A cluster node with the given configuration. The node starts over if it needs a higher start count, because it has moved
 * or its directory replaces another. If it finds its files damaged, it abandons them and starts a second time.
 */
export const layerClusterNode = (
  config: NodeConfigShape,
  lifecycle: Lifecycle,
  platform: Platform = platformOf(config)
) => {
  const peers = config.peers ?? []
  const directory = directoryOf(config)
  const startAfter = (startsMin: number | undefined, hasReplaced: boolean) => {
    const Registration = layerRegistration(config, lifecycle, hasReplaced)
    const rejected = Deferred.await(lifecycle.rejected)
    const parts = { Metadata: layerMetadata(config, peers), Replicas, Registration, PeerServices, rejected }
    return buildRetryable(
      Layer.provideMerge(layerLastPoint(lifecycle), layerNode(config, parts, { ...platform, startsMin }))
    )
  }
  // A registration of the previous directory can commit late, and raise the start count a second time.
  const startFrom = (startsMin: number | undefined, hasReplaced: boolean): ReturnType<typeof startAfter> =>
    Effect.catch(startAfter(startsMin, hasReplaced), (error) => {
      if (error instanceof NodeMoved) return startFrom(error.starts, hasReplaced)
      const mustRise = error instanceof DirectoryReplaced && error.starts !== startsMin
      return mustRise ? startFrom(error.starts, true) : Effect.fail(error)
    })
  const start = startFrom(undefined, false)
  const PeerAccess = layerPeers(config, peers).pipe(
    Layer.provideMerge(layerClock(config, platform)),
    Layer.provideMerge(layerIdentity(config, platform)),
    Layer.provideMerge(Layer.merge(platform.disk, layerObservability))
  )
  return Layer.effectContext(
    Effect.catch(start, (error) =>
      Effect.gen(function* () {
        const damage = damageOf(error)
        if (damage === undefined) return yield* Effect.fail(error)
        yield* Effect.provide(abandonDirectory(directory, peers, damage), Layer.fresh(PeerAccess))
        return yield* start
      })
    )
  )
}

/** A complete cluster node as a layer. It accepts clients once the layer is built. */
const layer = (values: Partial<NodeConfigValues>, lifecycle: Lifecycle) =>
  Layer.unwrap(Effect.map(NodeConfig, (config) => layerClusterNode(config, lifecycle))).pipe(
    Layer.provideMerge(NodeConfig.layer(values)),
    Layer.provide(
      layerLogging({
        auditsAtEveryLevel: values.auditsAtEveryLevel,
        logFormat: values.logFormat ?? "pretty",
        logLevel: values.logLevel ?? "info"
      })
    )
  )

export const startCluster = async (values: NodeConfigValues): Promise<RunningNode> => {
  const lifecycle = makeLifecycle()
  const node = await start(values, layer(values, lifecycle))
  let closing: Promise<void> | undefined
  return {
    ...node,
    failed: Promise.race([node.failed, Effect.runPromise(Deferred.await(lifecycle.rejected))]),
    // Leadership is transferred first, so that clients find the new leaders while the old leader still responds.
    close: () => (closing ??= Effect.runPromise(lifecycle.leave(LEADERSHIP_TRANSFER_MS)).then(node.close))
  }
}
