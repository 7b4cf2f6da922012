/** One node under a harness. It can be stopped and started again. */
import { Context, Effect, Layer } from "effect"
import { SkippedTime } from "../actor/SkippedTime.ts"
import type { NodeServices } from "../admin/AdminServer.ts"
import { layerLogging } from "../config/Logging.ts"
import type { LogLevels } from "../config/LogLevels.ts"
import { NodeConfig, type NodeConfigShape, type NodeConfigValues } from "../config/NodeConfig.ts"
import { type Platform, platformOf, Started } from "../Layers.ts"
import type { RunningNode } from "../observe/StartReport.ts"
import { layerStandaloneNode, start } from "../Standalone.ts"
import type { Harness } from "./Harness.ts"
import { layerInterceptor } from "./Interceptor.ts"

/** Returns the layers of a standalone node or of a cluster node. */
export type NodeLayer = (
  config: NodeConfigShape,
  platform: Platform
) => Layer.Layer<Started, unknown, NodeConfig | LogLevels>

export class TestNode {
  readonly harness: Harness
  readonly values: NodeConfigValues
  readonly #layer: NodeLayer
  #running: RunningNode | undefined = undefined
  #services: Context.Context<NodeServices> | undefined = undefined

  constructor(harness: Harness, values: NodeConfigValues, layer: NodeLayer = layerStandaloneNode) {
    this.harness = harness
    this.values = values
    this.#layer = layer
    harness.nodes.push(this)
  }

  get isServing(): boolean {
    return this.#running !== undefined
  }

  /** The current incarnation. Undefined while the node is down. */
  get running(): RunningNode | undefined {
    return this.#running
  }

  async start(): Promise<RunningNode> {
    const { values } = this
    const node = Effect.map(NodeConfig, (config) =>
      this.#layer(config, { ...platformOf(config), interceptor: layerInterceptor(this) })
    )
    const layer = Layer.unwrap(node).pipe(
      Layer.provideMerge(NodeConfig.layer(values)),
      Layer.provide(Layer.succeed(SkippedTime, this.harness.clock.skippedFor(values.nodeId))),
      Layer.provide(layerLogging(values)),
      Layer.tap((started) =>
        Effect.sync(() => {
          this.#services = Context.get(started, Started).nodeRef.node
        })
      )
    )
    this.#running = await start(values, layer)
    this.harness.changed()
    return this.#running
  }

  /** Stops the node gracefully. */
  async stop(): Promise<void> {
    const running = this.#running
    this.#running = undefined
    this.#services = undefined
    await running?.close()
    this.harness.changed()
  }

  /** Runs an effect with this node's services. Resources that the effect acquires live until the node stops. */
  async run<A, E>(effect: Effect.Effect<A, E, NodeServices>): Promise<A> {
    if (this.#services === undefined) throw new Error(`Node ${this.values.nodeId} is not running.`)
    return Effect.runPromiseWith(this.#services)(effect)
  }
}
