/**
 * Real nodes in the test's process. `startNode` starts one node. A `Site` has the nodes of one test, with ports and
 * directories that outlast a restart.
 */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { embeddedBrokerOf } from "@chronik-effect/embedded/broker/Started.ts"
import { layerClusterNode, makeLifecycle } from "@chronik-effect/server/Cluster.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import type { LogLevels } from "@chronik-effect/server/config/LogLevels.ts"
import { defaultNodeConfig, NodeConfig, type NodeConfigShape } from "@chronik-effect/server/config/NodeConfig.ts"
import type { AdminSetting, NodeConfigValues, PeerSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import { type Platform, platformOf } from "@chronik-effect/server/Layers.ts"
import { layerStandaloneNode, layerWithoutCluster, start } from "@chronik-effect/server/Standalone.ts"
import type { Started } from "@chronik-effect/server/Started.ts"
import { Context, Effect, Layer } from "effect"
import { expect, vi } from "vitest"
import { commandLine } from "./CommandLine.ts"
import { freePort } from "./Ports.ts"

export interface NodeOptions extends Partial<Omit<NodeConfigValues, "broker">> {
  /** Broker configs, by Kafka's names. */
  readonly config?: Readonly<Record<string, string | number | boolean>>
  /** Wraps the real disk, to inject faults. */
  readonly disk?: (real: Disk["Service"]) => Disk["Service"]
  readonly platform?: Partial<Platform>
  /** Replaces services that have a default, such as the clock, and those that a standalone node has in place of peers. */
  readonly overrides?: Context.Context<never>
  /** Wraps the node's layer, for example to provide a clock or a tunable. */
  readonly around?: <E>(node: Layer.Layer<Started, E>) => Layer.Layer<Started, E>
}

/** The services that both kinds of node have. */
export type NodeServices =
  | Extract<Layer.Success<ReturnType<typeof layerStandaloneNode>>, Layer.Success<ReturnType<typeof layerClusterNode>>>
  | NodeConfig

/** `close` stops the node without moving its leaderships first. */
export interface SiteNode extends RunningNode, AsyncDisposable {
  readonly admin: AdminApi
  readonly services: Context.Context<NodeServices>
  /** Moves the node's leaderships and then stops it, as SIGTERM does. */
  readonly shutDown: () => Promise<void>
}

export const ANY_PORT: AdminSetting = { host: "127.0.0.1", port: 0, exactly: true }

/** No case may depend on how full the host's disk is. */
const SPACE = { totalBytes: 100 * 2 ** 30, usableBytes: 50 * 2 ** 30 }
/** As long as `serve` waits. */
const LEADERSHIP_TRANSFER_MS = 1_000

const platformWith = (config: NodeConfigShape, { disk, platform }: NodeOptions): Platform => {
  const usual = platformOf(config)
  const wrapped = disk && Layer.provide(Layer.effect(Disk, Effect.map(Disk, disk)), usual.disk)
  return { ...usual, disk: wrapped ?? usual.disk, ...platform }
}

/** Starts a node that the caller must close. By default it picks a port, logs nothing, and without `dataDir` is in memory. */
export async function startNode(options: NodeOptions = {}): Promise<SiteNode> {
  const { config = {}, overrides = Context.empty(), around, disk: _disk, platform: _platform, ...given } = options
  const values: NodeConfigValues = {
    ...defaultNodeConfig,
    kafkaPort: 0,
    durability: given.dataDir === undefined ? "ephemeral" : "durable",
    logLevel: "none",
    broker: new Map(Object.entries(config).map(([name, value]) => [name, String(value)])),
    ...given
  }
  const lifecycle = makeLifecycle()
  const replaced = Layer.succeedContext(overrides)
  let services: Context.Context<NodeServices> | undefined
  const layerOf = (
    config: NodeConfigShape
  ): Layer.Layer<Exclude<NodeServices, NodeConfig>, unknown, LogLevels | NodeConfig> =>
    config.peers === undefined
      ? layerStandaloneNode(config, platformWith(config, options), Layer.merge(layerWithoutCluster, replaced))
      : layerClusterNode(config, lifecycle, platformWith(config, options))
  const layer = Layer.unwrap(Effect.map(NodeConfig, layerOf)).pipe(
    Layer.provideMerge(NodeConfig.layer(values)),
    Layer.provide([layerLogging(values), replaced]),
    Layer.tap((built) =>
      Effect.sync(() => {
        services = built
      })
    )
  )
  const node = await start(values, around?.(layer) ?? layer)
  return {
    ...node,
    admin: embeddedBrokerOf(node).adminClient,
    services: services!,
    shutDown: () => Effect.runPromise(lifecycle.leave(LEADERSHIP_TRANSFER_MS)).then(node.close),
    [Symbol.asyncDispose]: node.close
  }
}

export class Site implements AsyncDisposable {
  /** For the nodes' data directories, and for any other files of the test. */
  readonly folder: string = mkdtempSync(join(tmpdir(), "chronik-site-"))
  /** Added to every command, for example to log in. */
  flags: ReadonlyArray<string> = []
  /** Runs its callbacks before the nodes stop. It removes the faults that would keep them from stopping. */
  readonly beforeStop: DisposableStack = new DisposableStack()
  /** Runs its callbacks after the nodes have stopped. */
  readonly cleanup: AsyncDisposableStack = new AsyncDisposableStack()
  readonly #running = new Map<number, SiteNode>()
  readonly #ports = new Map<number, number>()
  #peers: ReadonlyArray<PeerSetting> | undefined = undefined

  /** The running nodes, by ascending id. */
  get nodes(): ReadonlyArray<SiteNode> {
    return [...this.#running.values()].sort((a, b) => a.report.nodeId - b.report.nodeId)
  }

  get bootstrap(): string {
    return this.nodes.map(({ host, port }) => `${host}:${port}`).join()
  }

  get peers(): ReadonlyArray<PeerSetting> | undefined {
    return this.#peers
  }

  node(id = 1): SiteNode {
    const node = this.#running.get(id)
    if (node === undefined) throw new Error(`Node ${id} is not running.`)
    return node
  }

  dataDir(id = 1): string {
    return join(this.folder, `node-${id}`)
  }

  /** Starts a node, by default node 1. It is standalone unless `startCluster` was called. Earlier options do not carry over. */
  async start(options: NodeOptions = {}): Promise<SiteNode> {
    const { nodeId = 1, disk = (real) => real } = options
    if (!this.#ports.has(nodeId)) this.#ports.set(nodeId, await freePort())
    const node = await startNode({
      nodeId,
      dataDir: this.dataDir(nodeId),
      kafkaPort: this.#ports.get(nodeId)!,
      admin: ANY_PORT,
      peers: this.#peers,
      ...options,
      disk: (real) => disk({ ...real, space: () => SPACE })
    })
    this.#running.set(nodeId, node)
    return node
  }

  /** Makes the nodes 1 to `count` a cluster, without starting them. */
  async planCluster(count: number): Promise<ReadonlyArray<PeerSetting>> {
    const peers: Array<PeerSetting> = []
    for (let node = 1; node <= count; node++) peers.push({ node, host: "127.0.0.1", port: await freePort() })
    this.#peers = peers
    return peers
  }

  /** Starts the nodes 1 to `count` as a cluster, and waits until it is healthy. */
  async startCluster(count = 3, optionsOf: (id: number) => NodeOptions = () => ({})): Promise<void> {
    const peers = await this.planCluster(count)
    await Promise.all(peers.map(({ node }) => this.start({ nodeId: node, ...optionsOf(node) })))
    const healthy = { healthy: true, nodes: { length: count } }
    // `expect.poll` does not work in a hook.
    await vi.waitFor(async () => expect(await this.node().admin.cluster()).toMatchObject(healthy), 60_000)
  }

  /** Starts a node that is new to the cluster. Nodes that start later have it among their peers. */
  async join(options: NodeOptions & { readonly nodeId: number }): Promise<SiteNode> {
    this.#peers = [...(this.#peers ?? []), { node: options.nodeId, host: "127.0.0.1", port: await freePort() }]
    return this.start({ joinsOnly: true, ...options })
  }

  /** Stops a node without moving its leaderships first. */
  async stop(id = 1): Promise<void> {
    const node = this.node(id)
    this.#running.delete(id)
    await node.close()
  }

  /** Moves a node's leaderships and then stops it. */
  async shutDown(id = 1): Promise<void> {
    await this.node(id).shutDown()
    this.#running.delete(id)
  }

  async restart(options: NodeOptions = {}): Promise<SiteNode> {
    await this.stop(options.nodeId)
    return this.start(options)
  }

  /** Runs a command against the running nodes, expects it to succeed, and returns its output. */
  async run(...argv: ReadonlyArray<string>): Promise<string> {
    const printed = await commandLine(...argv, "-b", this.bootstrap, ...this.flags)
    expect(printed, `${argv.join(" ")}: ${printed.stderr}`).toMatchObject({ code: 0 })
    return printed.stdout
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.beforeStop.dispose()
    await Promise.all(this.nodes.map((node) => node.close()))
    await this.cleanup.disposeAsync()
    rmSync(this.folder, { recursive: true })
  }
}
