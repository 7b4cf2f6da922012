/**
 * EndTxn (key 26): commits or aborts a transaction. Responds when the decision to commit or abort is committed in
 * `__transaction_state`. The markers are written afterward, and the producer's next transaction waits for them.
 *
 * Versions: v2 PRODUCER_FENCED; v3 flexible; v5 bumps the producer epoch, and returns the id and epoch for the next
 * transaction.
 * @see KIP-98, KIP-890
 */
import { EndTxnApi, type EndTxnRequest, type EndTxnResponse } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { TRANSACTIONS_V2 } from "@chronik-effect/core/transaction/Transaction.ts"
import { Effect } from "effect"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import type { Handler } from "../request/Handler.ts"
import { downgradeFenced } from "./TransactionErrors.ts"

const FENCED_FROM = 2
const EPOCH_BUMP_FROM = 5

export const make = Effect.gen(function* () {
  const coordinator = yield* TransactionCoordinator
  const handler: Handler<EndTxnRequest, EndTxnResponse> = {
    api: EndTxnApi,
    handle: ({ transactionalId, producerId, producerEpoch, committed }, { apiVersion }) => {
      const clientVersion = apiVersion >= EPOCH_BUMP_FROM ? TRANSACTIONS_V2 : 0
      const command = { _tag: "End", transactionalId, producerId, producerEpoch, committed, clientVersion } as const
      return Effect.map(coordinator.ask(command), (result) => ({
        throttleTimeMs: 0,
        ...result,
        errorCode: downgradeFenced(result.errorCode, apiVersion >= FENCED_FROM)
      }))
    }
  }
  return handler
})
