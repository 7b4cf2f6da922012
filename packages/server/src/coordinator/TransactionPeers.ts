/**
 * Transaction requests between nodes: verifying or adding partitions at a remote coordinator, and writing markers to
 * remote partitions.
 *
 * A request without a response gets a retriable error code. All requests are idempotent, so they can be retried.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Effect, Layer, type Scope } from "effect"
import { GrowingTimeout } from "../actor/GrowingTimeout.ts"
import type { Observability } from "../observe/Observability.ts"
import { PeerRpc, REQUEST_TIMEOUT_MS } from "../peer/PeerRpc.ts"

type Codes = ReadonlyArray<ErrorCode>

export interface TransactionPeersShape {
  /** Sends a request to a node. Returns one error code per partition, in request order. */
  readonly ask: (node: number, question: TransactionRequest) => Effect.Effect<Codes>
  /** Sets the handler for requests from other nodes. */
  readonly serve: (
    respond: (question: TransactionRequest) => Effect.Effect<Codes>
  ) => Effect.Effect<void, never, Scope.Scope | Observability>
}

const countOf = ({ topics }: TransactionRequest): number =>
  topics.reduce((sum, { partitions }) => sum + partitions.length, 0)

/** The implementation for a standalone node, where no other node can lead a partition. */
const STANDALONE: TransactionPeersShape = {
  ask: (_node, question) =>
    Effect.succeed(Array.from({ length: countOf(question) }, () => ErrorCode.NOT_LEADER_OR_FOLLOWER)),
  serve: () => Effect.void
}

const unavailableCodes = (question: TransactionRequest): Codes =>
  Array.from({ length: countOf(question) }, () => ErrorCode.COORDINATOR_NOT_AVAILABLE)

export class TransactionPeers extends Context.Service<TransactionPeers, TransactionPeersShape>()(
  "chronik/TransactionPeers"
) {
  static readonly layerStandalone: Layer.Layer<TransactionPeers> = Layer.succeed(TransactionPeers, STANDALONE)
}

/** The implementation for a node in a cluster. */
export const layerTransactionPeers: Layer.Layer<TransactionPeers, never, PeerRpc> = Layer.effect(
  TransactionPeers,
  Effect.map(PeerRpc, ({ call, serve }): TransactionPeersShape => {
    const timeout = new GrowingTimeout(REQUEST_TIMEOUT_MS)
    return {
      ask: (node, request) => {
        // A client can send such an id, but no coordinator assigns one, and the call cannot carry it.
        if (!Number.isSafeInteger(request.producerId))
          return Effect.succeed(new Array<ErrorCode>(countOf(request)).fill(ErrorCode.INVALID_PRODUCER_ID_MAPPING))
        const unavailable = () => Effect.succeed(unavailableCodes(request))
        const asked = call(node, "Transaction", { request }).pipe(
          Effect.filterOrElse((codes) => codes.length === countOf(request), unavailable),
          Effect.catchTag("PeerUnavailable", unavailable)
        )
        return timeout.limit(asked, unavailable)
      },
      serve: (respond) => serve("Transaction", ({ request }) => respond(request))
    }
  })
)
