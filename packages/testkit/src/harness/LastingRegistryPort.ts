/** The schema registry's port of a test node. The first run binds it, so its URL stays the same until `close`. */

import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { RegistryPortLayer } from "@chronik-effect/server/SchemaRegistry.ts"
import { type Context, Effect, Exit, Layer, Scope } from "effect"

export class LastingRegistryPort {
  readonly #scope = Scope.makeUnsafe()
  #bound: Context.Context<Layer.Success<RegistryPortLayer>> | undefined

  /** Returns the port's layer for one run. */
  readonly layerFor = (layer: RegistryPortLayer): RegistryPortLayer =>
    Layer.effectContext(
      Effect.gen({ self: this }, function* () {
        const config = yield* NodeConfig
        if (!config.broker.boolean("schema.registry.enable")) return yield* Layer.build(layer)
        // The port needs its own logger, because that of a run is silent after a crash.
        this.#bound ??= yield* Layer.buildWithScope(Layer.provide(layer, layerLogging(config)), this.#scope)
        return this.#bound
      })
    )

  /** Closes the port and its connections. */
  close(): Promise<void> {
    return Effect.runPromise(Scope.close(this.#scope, Exit.void))
  }
}
