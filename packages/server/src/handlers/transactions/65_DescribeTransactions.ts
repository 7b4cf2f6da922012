/**
 * DescribeTransactions (key 65): returns the state and partitions of transactions that this node coordinates.
 * @see KIP-664
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeTransactionsApi,
  type DescribeTransactionsRequest,
  type DescribeTransactionsResponse
} from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { Effect } from "effect"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import type { Handler } from "../request/Handler.ts"

type State = DescribeTransactionsResponse["transactionStates"][number]

export const make = Effect.gen(function* () {
  const coordinator = yield* TransactionCoordinator
  const describe = (transactionalId: string): Effect.Effect<State> => {
    if (transactionalId === "") return Effect.succeed(nothing(transactionalId, ErrorCode.INVALID_REQUEST))
    return Effect.map(coordinator.describe(transactionalId), ({ errorCode, value }) => {
      if (errorCode !== ErrorCode.NONE) return nothing(transactionalId, errorCode)
      if (value === undefined) return nothing(transactionalId, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
      return {
        errorCode,
        transactionalId,
        transactionState: value.stateName,
        transactionTimeoutMs: value.timeoutMs,
        transactionStartTimeMs: value.startedAt,
        producerId: value.producerId,
        producerEpoch: value.producerEpoch,
        topics: [...value.partitions].map(([topic, partitions]) => ({ topic, partitions: [...partitions] }))
      }
    })
  }
  const handler: Handler<DescribeTransactionsRequest, DescribeTransactionsResponse> = {
    api: DescribeTransactionsApi,
    handle: ({ transactionalIds }) =>
      Effect.map(Effect.forEach(transactionalIds, describe), (transactionStates) => ({
        throttleTimeMs: 0,
        transactionStates
      }))
  }
  return handler
})

const nothing = (transactionalId: string, errorCode: ErrorCode): State => ({
  errorCode,
  transactionalId,
  transactionState: "",
  transactionTimeoutMs: 0,
  transactionStartTimeMs: 0,
  producerId: 0,
  producerEpoch: 0,
  topics: []
})
