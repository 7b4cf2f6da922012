/**
 * Handles transaction requests from other nodes. If this node is the coordinator, its own requests take the same path.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { partitionSet } from "@chronik-effect/core/transaction/PartitionSet.ts"
import { TRANSACTIONS_V2 } from "@chronik-effect/core/transaction/Transaction.ts"
import { Effect, Layer } from "effect"
import type { Observability } from "../observe/Observability.ts"
import { TransactionCoordinator } from "./TransactionCoordinator.ts"
import { TransactionMarkers } from "./TransactionMarkers.ts"
import { TransactionPeers } from "./TransactionPeers.ts"

type Codes = ReadonlyArray<ErrorCode>
export type CoordinatorRequest = Exclude<TransactionRequest, { readonly _tag: "End" }>

const partitionsOf = ({ topics }: TransactionRequest) =>
  topics.flatMap(({ name: topic, partitions }) => partitions.map((partition) => ({ topic, partition })))

/** Handles a request with this node's transaction coordinator. */
export const handleCoordinatorRequest = (
  coordinator: TransactionCoordinator["Service"],
  request: CoordinatorRequest
): Effect.Effect<Codes> => {
  const { transactionalId, producerId, producerEpoch, topics } = request
  const requested = partitionsOf(request)
  if (request._tag === "Join") {
    const partitions = partitionSet(topics.map(({ name, partitions: numbers }) => [name, numbers]))
    const command = { _tag: "Enrol", transactionalId, producerId, producerEpoch, partitions } as const
    return Effect.map(coordinator.ask({ ...command, clientVersion: TRANSACTIONS_V2 }), ({ errorCode }) =>
      requested.map(() => errorCode)
    )
  }
  return Effect.map(coordinator.verify(transactionalId, request), ({ errorCode, value: isInTransaction }) =>
    requested.map(({ topic, partition }) => {
      if (isInTransaction === undefined) return errorCode
      return isInTransaction(topic, partition) ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE
    })
  )
}

export const layerTransactionHandlers: Layer.Layer<
  never,
  never,
  TransactionCoordinator | TransactionMarkers | TransactionPeers | Observability
> = Layer.effectDiscard(
  Effect.gen(function* () {
    const coordinator = yield* TransactionCoordinator
    const markers = yield* TransactionMarkers
    const peers = yield* TransactionPeers
    yield* peers.serve((request) =>
      request._tag === "End"
        ? markers.writeAll(partitionsOf(request), request)
        : handleCoordinatorRequest(coordinator, request)
    )
  })
)
