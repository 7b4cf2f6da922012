/**
 * WriteTxnMarkers (key 27): ends transactions in partitions that this node leads. Coordinators send it, and operators
 * use it to abort a hanging transaction.
 *
 * Versions: v1 flexible; v2 the producer's transaction protocol version (KIP-1228).
 * @see KIP-98, KIP-664
 */
import {
  WriteTxnMarkersApi,
  type WriteTxnMarkersRequest,
  type WriteTxnMarkersResponse
} from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { Effect } from "effect"
import { TransactionMarkers } from "../../coordinator/TransactionMarkers.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const markers = yield* TransactionMarkers
  const handler: Handler<WriteTxnMarkersRequest, WriteTxnMarkersResponse> = {
    api: WriteTxnMarkersApi,
    handle: (request) =>
      Effect.map(
        Effect.forEach(
          request.markers,
          ({ producerId, producerEpoch, transactionResult, coordinatorEpoch, transactionVersion, topics }) => {
            const end = {
              producerId,
              producerEpoch,
              committed: transactionResult,
              coordinatorEpoch,
              transactionVersion: Math.max(0, transactionVersion)
            }
            const written = Effect.forEach(
              topics,
              ({ name, partitionIndexes }) =>
                Effect.map(
                  Effect.forEach(
                    partitionIndexes,
                    (partitionIndex) =>
                      Effect.map(markers.write(name, partitionIndex, end), (errorCode) => ({
                        partitionIndex,
                        errorCode
                      })),
                    AT_ONCE
                  ),
                  (partitions) => ({ name, partitions })
                ),
              AT_ONCE
            )
            return Effect.map(written, (responded) => ({ producerId, topics: responded }))
          },
          AT_ONCE
        ),
        (responded) => ({ markers: responded })
      )
  }
  return handler
})

const AT_ONCE = { concurrency: "unbounded" } as const
