/**
 * Transaction requests between nodes: verifying or adding partitions at a remote coordinator, and writing markers to
 * remote partitions.
 *
 * A request that times out fails with a retriable error code. All requests are idempotent, so they can be retried.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Effect, Layer } from "effect"
import { makePeerRequests } from "../peer/PeerRequests.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import type { Peers } from "../peer/Peers.ts"

type Codes = ReadonlyArray<ErrorCode>

export interface TransactionPeersShape {
  /** Sends a request to a node. Returns one error code per partition, in request order. */
  readonly ask: (node: number, question: TransactionRequest) => Effect.Effect<Codes>
  /** Sets the handler for requests from other nodes. */
  readonly serve: (respond: (question: TransactionRequest) => Effect.Effect<Codes>) => Effect.Effect<void>
}

const countOf = ({ topics }: TransactionRequest): number =>
  topics.reduce((sum, { partitions }) => sum + partitions.length, 0)

/** The default for a standalone node, where no other node can lead a partition. */
const STANDALONE: TransactionPeersShape = {
  ask: (_node, question) =>
    Effect.succeed(Array.from({ length: countOf(question) }, () => ErrorCode.NOT_LEADER_OR_FOLLOWER)),
  serve: () => Effect.void
}

const unavailableCodes = (question: TransactionRequest): Codes =>
  Array.from({ length: countOf(question) }, () => ErrorCode.COORDINATOR_NOT_AVAILABLE)

export const TransactionPeers = Context.Reference<TransactionPeersShape>("chronik/TransactionPeers", {
  defaultValue: () => STANDALONE
})

/** The implementation for a node in a cluster. */
export const layerTransactionPeers: Layer.Layer<never, never, PeerSwitch | Peers> = Layer.effect(
  TransactionPeers,
  Effect.gen(function* () {
    const requests = yield* makePeerRequests<TransactionRequest, Codes>({
      name: "transaction request",
      part: "transactions",
      requestMessage: (id, question) => ({ _tag: "TransactionQuestion", id, question }),
      responseMessage: (id, errorCodes) => ({ _tag: "TransactionCodes", id, errorCodes }),
      unavailable: unavailableCodes
    })
    yield* requests.serve((question) => STANDALONE.ask(0, question))
    yield* (yield* PeerSwitch).subscribe("transaction", {
      tell: ({ from, message, parent }) =>
        message._tag === "TransactionQuestion"
          ? requests.onRequest(from, message.id, message.question, parent)
          : requests.onResponse(message.id, message.errorCodes)
    })
    const ask = (node: number, question: TransactionRequest): Effect.Effect<Codes> =>
      Effect.map(requests.ask(node, question), (codes) =>
        codes.length === countOf(question) ? codes : unavailableCodes(question)
      )
    return { ask, serve: requests.serve }
  })
)
