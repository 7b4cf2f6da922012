/**
 * The service that sends admin requests to the cluster's controller, whichever node that is. A standalone node does not
 * have this service, because it has no other node to move a partition to.
 */
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { OperatorOrder } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, type Effect } from "effect"

export class ControllerOrders extends Context.Service<
  ControllerOrders,
  {
    /** Sends a request. NONE means that the controller has started the work. Completion shows in the metadata image. */
    readonly order: (order: OperatorOrder) => Effect.Effect<ErrorCode>
  }
>()("chronik/ControllerOrders") {}

/** The maximum number of concurrent controller requests per client request. */
export const ORDERS_AT_ONCE = 64
