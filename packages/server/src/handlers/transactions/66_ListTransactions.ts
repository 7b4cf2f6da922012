/**
 * ListTransactions (key 66): lists the transactions that this node coordinates.
 *
 * Versions: v1 filter by minimum duration; v2 filter by a regular expression on the transactional id. Like all regular
 * expressions from clients, it uses RE2 syntax.
 * @see KIP-664, KIP-994, KIP-1152
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ListTransactionsApi,
  type ListTransactionsRequest,
  type ListTransactionsResponse
} from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import { unknownStates } from "@chronik-effect/core/transaction/TransactionViews.ts"
import { Effect } from "effect"
import { makeRegularExpressions } from "../../coordinator/RegularExpressions.ts"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import type { Handler } from "../request/Handler.ts"

const EVERYTHING = { matches: () => true }

export const make = Effect.gen(function* () {
  const coordinator = yield* TransactionCoordinator
  const expressions = makeRegularExpressions()

  const handler: Handler<ListTransactionsRequest, ListTransactionsResponse> = {
    api: ListTransactionsApi,
    handle: ({ stateFilters, producerIdFilters, durationFilter, transactionalIdPattern, includeCoverage }) =>
      Effect.gen(function* () {
        if (transactionalIdPattern) yield* expressions.load
        const pattern = transactionalIdPattern ? expressions.compile(transactionalIdPattern) : EVERYTHING
        if ("reason" in pattern) return listed(ErrorCode.INVALID_REGULAR_EXPRESSION)
        const {
          errorCode,
          value = [],
          coverage = []
        } = yield* coordinator.list({
          states: stateFilters,
          producerIds: producerIdFilters,
          longerThanMs: durationFilter,
          matches: pattern.matches
        })
        return {
          ...listed(errorCode),
          unknownStateFilters: [...unknownStates(stateFilters)],
          transactionStates: value,
          coverage: includeCoverage ? coverage : []
        }
      })
  }
  return handler
})

const listed = (errorCode: ErrorCode): ListTransactionsResponse => ({
  throttleTimeMs: 0,
  errorCode,
  unknownStateFilters: [],
  transactionStates: [],
  coverage: []
})
