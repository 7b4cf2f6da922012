/**
 * The service that sends admin requests to the cluster's controller, whichever node that is. It is undefined on a
 * standalone node, which has no other node to move a partition to.
 */
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { AdminRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, type Effect, Layer } from "effect"

export class ControllerRequests extends Context.Service<
  ControllerRequests,
  | {
      /**
       * Sends a request. NONE means that the controller has started the work. The cluster metadata shows when the work is
       * complete.
       */
      readonly request: (request: AdminRequest) => Effect.Effect<ErrorCode>
    }
  | undefined
>()("chronik/ControllerRequests") {
  static readonly layerStandalone: Layer.Layer<ControllerRequests> = Layer.succeed(ControllerRequests, undefined)
}

/** The maximum number of concurrent controller requests per client request. */
export const REQUESTS_AT_ONCE = 64
