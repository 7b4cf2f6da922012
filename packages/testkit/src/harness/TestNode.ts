/**
 * One node under a harness. Its disk, its ports and its admin server outlive a *run*, which lasts from a start until a
 * stop or a crash.
 *
 * Calls that overlap take effect in order, except that a crash or `close` interrupts a start, because a cluster node
 * without a quorum would never finish starting.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { SkippedTime } from "@chronik-effect/server/actor/SkippedTime.ts"
import type { NodeServices } from "@chronik-effect/server/admin/AdminServer.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import type { LogLevels } from "@chronik-effect/server/config/LogLevels.ts"
import { NodeConfig, type NodeConfigShape } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { CallAdmin, RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import type { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import type { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/disk/DiskMemory.ts"
import * as DiskNode from "@chronik-effect/server/io/disk/DiskNode.ts"
import { CodecPool } from "@chronik-effect/server/io/threads/CodecPool.ts"
import { inlineCodecs } from "@chronik-effect/server/io/threads/CodecThread.ts"
import type { Platform } from "@chronik-effect/server/Layers.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { layerStandaloneNode, start } from "@chronik-effect/server/Standalone.ts"
import type { Started } from "@chronik-effect/server/Started.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect, Layer } from "effect"
import { layerFetchWait } from "./FetchWait.ts"
import { FullDisk } from "./FullDisk.ts"
import { guardDisk } from "./GuardedDisk.ts"
import type { Harness } from "./Harness.ts"
import { layerInterceptor } from "./Interceptor.ts"
import type { IssuedIds } from "./IssuedIds.ts"
import { LastingAdminPort } from "./LastingAdminPort.ts"
import { LastingRegistryPort } from "./LastingRegistryPort.ts"
import { NodeSockets } from "./NodeSockets.ts"
import { testPlatformOf, withTestConfigs } from "./TestDefaults.ts"
import { Turns } from "./Turns.ts"
import { LIMIT_MS, limited } from "./WaitLimit.ts"

/** Recovering or flushing a data directory takes time in proportion to its size. */
const DATA_DIR_LIMIT_MS = 10 * LIMIT_MS

/** Returns the layers of a standalone node or of a cluster node. It is called for each run. */
export type NodeLayer = (
  config: NodeConfigShape,
  platform: Platform
) => Layer.Layer<Started, unknown, NodeConfig | LogLevels>

/** The services that the kit uses. */
export type TestServices = NodeServices | GroupCoordinator | TransactionCoordinator

export async function* noResponses(): AsyncIterable<never> {}

export class TestNode {
  readonly harness: Harness
  /** The settings of the next run. */
  values: NodeConfigValues
  readonly sockets: NodeSockets
  readonly adminPort: LastingAdminPort = new LastingAdminPort()
  /** The disk's content, unless the node has a data directory. It can be replaced while the node is down. */
  memory: DiskMemory.MemoryImage | undefined
  /** The ids that the node knew of when its last run ended. */
  issued: IssuedIds | undefined = undefined
  readonly fullDisk: FullDisk = new FullDisk()
  /** Resolves with the reason when a run fails for the first time. A stop or a crash is not a failure. */
  readonly failed: Promise<string>
  readonly #fail: (reason: string) => void
  readonly #layer: NodeLayer
  readonly #registryPort = new LastingRegistryPort()
  readonly #turns = new Turns()
  #running: RunningNode | undefined = undefined
  /** Aborted when the current run crashes. */
  #power = new AbortController()
  #isClosed = false
  #starts = 0
  #crashes = 0

  constructor(
    harness: Harness,
    values: NodeConfigValues,
    layer: NodeLayer = layerStandaloneNode,
    sockets: NodeSockets = new NodeSockets()
  ) {
    this.harness = harness
    this.values = values
    this.sockets = sockets
    this.memory = values.durability === "ephemeral" ? DiskMemory.emptyImage() : undefined
    this.#layer = layer
    const { promise, resolve } = Promise.withResolvers<string>()
    this.failed = promise
    this.#fail = resolve
    harness.nodes.push(this)
  }

  get isServing(): boolean {
    return this.#running !== undefined
  }

  /** Whether a start or a restart is in progress. */
  get isStarting(): boolean {
    return this.#starts > 0
  }

  /** Whether a call may wait for the node, because its start will finish. */
  get willServe(): boolean {
    return this.isStarting
  }

  /** The current run. Undefined while the node is down. */
  get running(): RunningNode | undefined {
    return this.#running
  }

  knowsTopic(name: string): boolean {
    const services = this.adminPort.node
    return services !== undefined && Context.get(services, MetadataStore).image().topic(name) !== undefined
  }

  /** Starts the node, unless it is running. */
  start(): Promise<RunningNode> {
    return this.#starting("start", async () => {})
  }

  /** Stops the node gracefully, unless it is down. It keeps its ports, but accepts no connections. */
  stop(): Promise<void> {
    return this.#inTurn("stop", () => this.#goDown(false))
  }

  /** Like `stop`, but as after `kill -9`: the connections are destroyed, and the node writes nothing more. */
  crash(): Promise<void> {
    this.#crashes++
    this.#cutPower()
    return this.#inTurn("stop", () => this.#goDown(true))
  }

  /** Stops the node if it is running, and starts it. New connections wait meanwhile. */
  restart({ crash = false }: { crash?: boolean } = {}): Promise<RunningNode> {
    return this.#starting("restart", () => this.#end(crash))
  }

  /** Crashes the node and gives it an empty disk. New connections wait for the next start. */
  erase(): Promise<void> {
    this.#crashes++
    this.#cutPower()
    return this.#inTurn("stop", async () => {
      await this.#end(true)
      this.sockets.setDown(false)
      this.memory &&= DiskMemory.emptyImage()
    })
  }

  /** Stops the node for good, and frees its ports and its memory. */
  close({ crash = false }: { crash?: boolean } = {}): Promise<void> {
    this.#isClosed = true
    if (crash || !this.isServing) this.#cutPower()
    return this.#inTurn("stop and free its ports", async () => {
      try {
        await this.#goDown(crash)
      } finally {
        this.memory &&= DiskMemory.emptyImage()
        await Promise.all([this.sockets.close(), this.adminPort.close(), this.#registryPort.close()])
      }
    })
  }

  /** Runs an effect with this node's services. Resources that the effect acquires live until the node stops. */
  async run<A, E>(effect: Effect.Effect<A, E, TestServices>): Promise<A> {
    const services = this.isServing ? this.adminPort.node : undefined
    if (services === undefined) throw new Error(`Node ${this.values.nodeId} is not running.`)
    // The context has all of the node's services, although its type lists only those that the admin API uses.
    return Effect.runPromiseWith(services as Context.Context<TestServices>)(effect)
  }

  /** Makes an admin call to the current run. It waits for a start or a reset that is in progress. */
  readonly callAdmin: CallAdmin = async (request) => {
    await this.harness.afterRestarts()
    return this.#running?.callAdmin(request) ?? noResponses()
  }

  /** Runs a step after the earlier ones. The node crashes if the step hangs, so that it cannot come up unnoticed. */
  #inTurn<A>(action: string, step: () => Promise<A>): Promise<A> {
    return limited(this.#turns.take(step), {
      what: `node ${this.values.nodeId} to ${action}`,
      limitMs: this.memory === undefined ? DATA_DIR_LIMIT_MS : LIMIT_MS,
      // A cluster node starts only once the test has given it a majority.
      isExplained: () => this.isStarting && !this.willServe && !this.#power.signal.aborted,
      onTimeout: () => {
        this.#crashes++
        this.#cutPower()
      }
    })
  }

  #starting(action: string, before: () => Promise<void>): Promise<RunningNode> {
    const crashes = this.#crashes
    const step = async (): Promise<RunningNode> => {
      await before()
      if (crashes !== this.#crashes) throw this.#interrupted()
      return this.#start()
    }
    this.#starts++
    return this.#inTurn(action, step).finally(() => {
      this.#starts--
      this.harness.changed()
    })
  }

  async #start(): Promise<RunningNode> {
    if (this.#isClosed) throw new Error(`Node ${this.values.nodeId} cannot start, because it has been closed.`)
    if (this.#running !== undefined) return this.#running
    this.#power = new AbortController()
    const { signal } = this.#power
    this.sockets.setDown(false)
    try {
      const running = await start(this.values, this.#layerOfRun(signal), signal)
      this.#running = running
      this.fullDisk.attach(this.#service(Wal))
      void running.failed.then((reason) => this.#running === running && !signal.aborted && this.#fail(reason))
      return running
    } catch (cause) {
      this.sockets.setDown(true)
      throw signal.aborted ? this.#interrupted() : cause
    }
  }

  #interrupted(): Error {
    return new Error(`Node ${this.values.nodeId} was stopped while it was starting.`)
  }

  #layerOfRun(power: AbortSignal): Layer.Layer<Started, unknown> {
    const { values } = this
    const node = Effect.map(NodeConfig, (config) => {
      const plain = this.memory === undefined ? DiskNode.disk : DiskMemory.make(this.memory)
      const disk = guardDisk(plain, (grows) => (power.aborted ? "EIO" : this.fullDisk.errorOf(grows)))
      return this.#layer(config, {
        ...testPlatformOf(config),
        disk: Layer.succeed(Disk, disk),
        adminPort: this.adminPort.layerFor,
        registryPort: this.#registryPort.layerFor,
        interceptor: layerInterceptor(this)
      })
    })
    return Layer.unwrap(node).pipe(
      Layer.provideMerge(NodeConfig.layer(withTestConfigs(values, this.harness.isStrict))),
      Layer.provide(Layer.succeed(SkippedTime, this.harness.clock.skippedFor(values.nodeId))),
      Layer.provide([layerFetchWait(this.harness), Layer.succeed(CodecPool, inlineCodecs)]),
      Layer.provide([layerLogging(values, power), Layer.succeedContext(this.sockets.contextOfRun())])
    )
  }

  #service<I extends NodeServices, S>(key: Context.Key<I, S>): S {
    const services = this.adminPort.node
    assert(services !== undefined, "a node that has started has services")
    return Context.get(services, key)
  }

  #cutPower(): void {
    this.#power.abort()
    this.sockets.cut()
  }

  #goDown(crash: boolean): Promise<void> {
    this.sockets.setDown(true)
    return this.#end(crash)
  }

  async #end(crash: boolean): Promise<void> {
    const running = this.#running
    this.#running = undefined
    if (crash) this.#cutPower()
    if (running === undefined) return
    const { image } = this.#service(MetadataStore)
    try {
      await running.close()
    } finally {
      this.issued = { clusterId: image().clusterId, nextProducerId: image().nextProducerId }
      this.fullDisk.attach(undefined)
      this.harness.changed()
    }
  }
}
