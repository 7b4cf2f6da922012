/**
 * The admin port of a test node. The first incarnation binds it, and it stays bound until `close`. Its HTTP server can
 * therefore respond to a call that replaces the node.
 */
import { Context, Effect, Exit, Layer, Scope } from "effect"
import type { CallGroup } from "../admin/AdminCalls.ts"
import type { NodeRef } from "../admin/AdminServer.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { Platform } from "../Layers.ts"
import { AdminPort } from "../network/AdminPort.ts"

export class LastingAdminPort {
  /** Loads calls to serve besides the admin API. It runs on the port's first connection. */
  moreCalls: (() => Promise<Effect.Effect<CallGroup, never, Scope.Scope>>) | undefined = undefined
  readonly #scope = Scope.makeUnsafe()
  #bound: AdminPort["Service"] | undefined = undefined
  #incarnation: NodeRef = { node: undefined }

  /** The services of the current incarnation. Undefined while the node is down. */
  get node(): NodeRef["node"] {
    return this.#incarnation.node
  }

  /** Returns the port's layer for one incarnation. */
  readonly layerFor: NonNullable<Platform["adminPort"]> = (nodeRef) => {
    this.#incarnation = nodeRef
    return this.#bound === undefined ? Layer.effect(AdminPort, this.#bind()) : Layer.succeed(AdminPort, this.#bound)
  }

  /** Closes the port and its connections. */
  close(): Promise<void> {
    return Effect.runPromise(Scope.close(this.#scope, Exit.void))
  }

  #bind() {
    return Effect.gen({ self: this }, function* () {
      const { admin } = yield* NodeConfig
      const load = Effect.gen({ self: this }, function* () {
        const { makeAdminServer } = yield* Effect.promise(() => import("../admin/AdminServer.ts"))
        const moreCalls = this.moreCalls && (yield* Effect.flatten(Effect.promise(this.moreCalls)))
        return yield* makeAdminServer(typeof admin === "object" ? admin : {}, this, moreCalls)
      })
      this.#bound = Context.get(yield* Layer.buildWithScope(AdminPort.layer(load), this.#scope), AdminPort)
      return this.#bound
    })
  }
}
