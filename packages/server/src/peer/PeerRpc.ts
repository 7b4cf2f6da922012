/**
 * The service for calls to other nodes that have a response (`core/peer/RequestRpcs`). A standalone node lacks the
 * service but loads this module, which therefore imports only the contract's types.
 */
import type { CallTag, ErrorOf, PayloadOf, SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Context, type Effect, Layer, type Scope } from "effect"
import type { Observability } from "../observe/Observability.ts"
import type { Peers, PeerTunnels } from "./Peers.ts"

/** The initial timeout of a call that waits for a commit. It is longer than a typical disk stall. */
export const REQUEST_TIMEOUT_MS = 2_000

export type CallResult<Tag extends CallTag> = Effect.Effect<SuccessOf<Tag>, ErrorOf<Tag>>
export type CallHandler<Tag extends CallTag> = (payload: PayloadOf<Tag>, from: number) => CallResult<Tag>
export type Call = <Tag extends CallTag>(node: number, tag: Tag, payload: PayloadOf<Tag>) => CallResult<Tag>

export class PeerRpc extends Context.Service<
  PeerRpc,
  {
    /**
     * Calls a node once, without a timeout. Interrupting the call interrupts its handler. If the connection is down or
     * breaks, the call fails with `PeerUnavailable`.
     */
    readonly call: Call
    /** Handles a call until the scope closes. Each request runs on its own fiber, in that scope. */
    readonly serve: <Tag extends CallTag>(
      tag: Tag,
      handler: CallHandler<Tag>
    ) => Effect.Effect<void, never, Scope.Scope | Observability>
  }
>()("chronik/PeerRpc") {}

/** The ways to other nodes, for code that also runs on a standalone node. There, the service is undefined. */
export class ClusterPeers extends Context.Service<
  ClusterPeers,
  | {
      readonly rpc: PeerRpc["Service"]
      readonly tunnels: PeerTunnels["Service"]
      readonly outages: Peers["Service"]["outages"]
      /** The current extension of the session timeout. */
      readonly extension: { readonly ms: number }
    }
  | undefined
>()("chronik/ClusterPeers") {
  static readonly layerStandalone: Layer.Layer<ClusterPeers> = Layer.succeed(ClusterPeers, undefined)
}
