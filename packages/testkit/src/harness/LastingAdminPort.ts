/**
 * The admin port of a test node. The first run binds it, and it stays bound until `close`. Its HTTP server can
 * therefore respond to a call that replaces the node.
 */

import type { NodeRef } from "@chronik-effect/server/admin/AdminServer.ts"
import type { CallGroup } from "@chronik-effect/server/admin/calls/AdminCalls.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { Platform } from "@chronik-effect/server/Layers.ts"
import { AdminPort } from "@chronik-effect/server/network/AdminPort.ts"
import { Context, Effect, Exit, Layer, Scope } from "effect"

export class LastingAdminPort {
  /** Loads calls to serve besides the admin API. It runs on the port's first connection. */
  moreCalls: (() => Promise<Effect.Effect<CallGroup, never, Scope.Scope>>) | undefined = undefined
  readonly #scope = Scope.makeUnsafe()
  #bound: AdminPort["Service"] | undefined = undefined
  #run: NodeRef = { node: undefined }

  /** The services of the current run. Undefined while the node is down. */
  get node(): NodeRef["node"] {
    return this.#run.node
  }

  /** Returns the port's layer for one run. */
  readonly layerFor: NonNullable<Platform["adminPort"]> = (nodeRef) => {
    this.#run = nodeRef
    return this.#bound === undefined ? Layer.effect(AdminPort, this.#bind()) : Layer.succeed(AdminPort, this.#bound)
  }

  /** Closes the port and its connections. */
  close(): Promise<void> {
    return Effect.runPromise(Scope.close(this.#scope, Exit.void))
  }

  #bind() {
    return Effect.gen({ self: this }, function* () {
      const config = yield* NodeConfig
      const { admin } = config
      const load = Effect.gen({ self: this }, function* () {
        const { makeAdminServer } = yield* Effect.promise(() => import("@chronik-effect/server/admin/AdminServer.ts"))
        const moreCalls = this.moreCalls && (yield* Effect.flatten(Effect.promise(this.moreCalls)))
        return yield* makeAdminServer(typeof admin === "object" ? admin : {}, this, moreCalls)
      })
      // The port needs its own logger, because that of a run is silent after a crash.
      const layer = Layer.provide(AdminPort.layer(load), layerLogging(config))
      this.#bound = Context.get(yield* Layer.buildWithScope(layer, this.#scope), AdminPort)
      return this.#bound
    })
  }
}
