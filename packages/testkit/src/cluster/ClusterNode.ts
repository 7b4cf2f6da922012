/** One node of a test cluster: the layers of `Cluster.ts` on the cluster's network and clock. */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Addresses } from "@chronik-effect/platform/net/NetClient.ts"
import { type Lifecycle, layerClusterNode, makeLifecycle } from "@chronik-effect/server/Cluster.ts"
import { BrokerLifecycle } from "@chronik-effect/server/cluster/BrokerLifecycle.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { type Listen, Ports } from "@chronik-effect/server/io/net/Net.ts"
import { ControllerRequests } from "@chronik-effect/server/metadata/ControllerRequests.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { NodeHealth, type ProblemList } from "@chronik-effect/server/observe/NodeHealth.ts"
import { ClusterPeers, PeerRpc } from "@chronik-effect/server/peer/PeerRpc.ts"
import { PeerTunnels } from "@chronik-effect/server/peer/Peers.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Started } from "@chronik-effect/server/Started.ts"
import { Clock, Context, Deferred, Effect, Layer } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { NodeSockets } from "../harness/NodeSockets.ts"
import { type NodeLayer, TestNode } from "../harness/TestNode.ts"
import { limited } from "../harness/WaitLimit.ts"
import type { ClusterTime } from "./ClusterTime.ts"
import type { PeerInterface } from "./PeerNetwork.ts"
import { Suspension } from "./Suspension.ts"
import type { Topology } from "./Topology.ts"
import { Tunnels } from "./Tunnels.ts"

/** A node is `starting` until a controller has registered it. */
export type NodeState = "starting" | "running" | "paused" | "down"

/** What the cluster uses of a running node. */
export interface NodeView {
  readonly metadata: MetadataStore["Service"]
  readonly partitions: Partitions["Service"]
  readonly listener: KafkaListener["Service"]
  readonly health: ProblemList
  readonly controller: NonNullable<ControllerRequests["Service"]>
}

export interface ClusterParts {
  readonly harness: Harness
  readonly topology: Topology
  readonly time: ClusterTime
  /** Called whenever something in a node's view may have changed. */
  readonly onProgress: () => void
}

/** How long a graceful stop may spend on leadership transfers. */
const LEADERSHIP_TRANSFER_MS = 1_000

/** Adds what a crash of a cluster node must cut, beyond its TCP connections. */
class ClusterSockets extends NodeSockets {
  readonly suspension = new Suspension()
  peers: PeerInterface | undefined = undefined
  isCut = false

  override cut(): void {
    this.isCut = true
    super.cut()
    this.peers?.close()
    // The node needs its timers to free its resources.
    this.suspension.resume()
  }
}

export class ClusterNode extends TestNode {
  readonly id: number
  readonly #parts: ClusterParts
  readonly #sockets: ClusterSockets
  readonly #tunnels: Tunnels
  #lifecycle: Lifecycle = makeLifecycle()
  #view: NodeView | undefined = undefined

  constructor(parts: ClusterParts, values: NodeConfigValues) {
    const sockets = new ClusterSockets({ refusesAtOnce: true })
    super(parts.harness, values, (config, platform) => this.#layerOfRun(config, platform), sockets)
    this.id = values.nodeId
    this.#parts = parts
    this.#sockets = sockets
    this.#tunnels = new Tunnels((peer) => parts.topology.canReach(this.id, peer))
    parts.topology.nodes.push(this)
    parts.topology.onChange(() => this.#tunnels.closeBroken())
  }

  get state(): NodeState {
    if (this.#sockets.suspension.isPaused) return "paused"
    if (this.running !== undefined && !this.#sockets.isCut) return "running"
    return this.isStarting ? "starting" : "down"
  }

  /** The kit uses a node outside the majority only if there is no majority. */
  override get isServing(): boolean {
    const majority = this.#parts.topology.majority()
    return this.state === "running" && (majority.length === 0 || majority.includes(this))
  }

  override get willServe(): boolean {
    return this.state === "starting" && this.#parts.topology.majority().includes(this)
  }

  /** Undefined unless the state is `running`. */
  get view(): NodeView | undefined {
    return this.state === "running" ? this.#view : undefined
  }

  pause(): void {
    this.#sockets.suspension.pause()
  }

  resume(): void {
    this.#sockets.suspension.resume()
  }

  /** Moves the node's leaderships to other nodes, as a graceful shutdown does first. */
  leave(): Promise<void> {
    return limited(Effect.runPromise(this.#lifecycle.leave(LEADERSHIP_TRANSFER_MS)), {
      what: `node ${this.id} to hand over its partitions`
    })
  }

  /** Stops the node gracefully, unless it is paused and therefore cannot. */
  shutDown(): Promise<void> {
    return this.state === "paused" ? this.crash() : this.stop()
  }

  #layerOfRun(...[config, platform]: Parameters<NodeLayer>): ReturnType<NodeLayer> {
    const lifecycle = makeLifecycle()
    this.#lifecycle = lifecycle
    this.#sockets.isCut = false
    const node = layerClusterNode(config, lifecycle, platform)
    const watched = Effect.map(Layer.build(node), (services) => {
      const started = Context.get(services, Started)
      const { nodeRef } = started
      const tunnels = this.#tunnels.over(Context.get(services, PeerTunnels))
      const rpc = this.#tunnels.overCalls(Context.get(services, PeerRpc))
      const [peers, controller] = [Context.get(services, ClusterPeers), Context.get(services, ControllerRequests)]
      assert(peers !== undefined && controller !== undefined, "a cluster node has peers and a controller")
      nodeRef.node &&= Context.add(nodeRef.node, ClusterPeers, { ...peers, rpc, tunnels })
      this.#view = {
        metadata: Context.get(services, MetadataStore),
        partitions: Context.get(services, Partitions),
        listener: Context.get(services, KafkaListener),
        health: Context.get(services, NodeHealth),
        controller
      }
      Context.get(services, BrokerLifecycle).watch(this.#parts.onProgress)
      this.#view.partitions.onLeadership(this.#parts.onProgress)
      return { ...started, failure: Effect.raceFirst(started.failure, Deferred.await(lifecycle.rejected)) }
    })
    return Layer.effect(Started, watched).pipe(
      Layer.provide(this.#parts.time.layer),
      Layer.provide(Layer.effectContext(this.#surroundings()))
    )
  }

  /** Returns the network and the clock of one run. */
  #surroundings() {
    return Effect.gen({ self: this }, function* () {
      const { suspension } = this.#sockets
      const peers = this.#parts.topology.network.attach(this.id)
      this.#sockets.peers = peers
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          peers.close()
          this.#view = undefined
        })
      )
      const listenTcp = yield* Ports
      const listen: Listen = (options) =>
        options.host === peers.listening.host
          ? Effect.succeed(peers.listening)
          : Effect.map(listenTcp(options), (bound) => suspension.portOf(bound))
      return Context.make(Ports, listen).pipe(
        Context.add(Addresses, peers.connect),
        Context.add(Clock.Clock, suspension.clockOf(yield* Clock.Clock))
      )
    })
  }
}
