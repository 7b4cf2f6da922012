/**
 * InitProducerId (key 22): gives an idempotent producer a new producer id that is unique in the cluster. With a
 * transactional id, it returns the id and epoch that fence earlier producers.
 *
 * Versions: v2 flexible; v3 current id and epoch (KIP-360); v4 PRODUCER_FENCED (older clients get
 * INVALID_PRODUCER_EPOCH).
 *
 * An open transaction is aborted first, and the client retries (CONCURRENT_TRANSACTIONS).
 * @see KIP-98
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  InitProducerIdApi,
  type InitProducerIdRequest,
  type InitProducerIdResponse
} from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { Effect } from "effect"
import { ProducerIds } from "../../coordinator/ProducerIds.ts"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import type { MetadataError } from "../../metadata/MetadataState.ts"
import type { Handler } from "../request/Handler.ts"
import { downgradeFenced } from "./TransactionErrors.ts"

const FENCED_FROM = 4

export const make = Effect.gen(function* () {
  const producerIds = yield* ProducerIds
  const transactions = yield* TransactionCoordinator

  const handler: Handler<InitProducerIdRequest, InitProducerIdResponse> = {
    api: InitProducerIdApi,
    handle: (request, { apiVersion }) => {
      const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request
      // The producer id and epoch must be both set or both unset.
      const isOnlyOneSet = (producerId === -1) !== (producerEpoch === -1)
      if (isOnlyOneSet || transactionalId === "") return Effect.succeed(rejected(ErrorCode.INVALID_REQUEST))
      if (transactionalId === null) {
        return retryIfNoIds(
          Effect.map(producerIds.take, (fresh) => ({
            ...rejected(ErrorCode.NONE),
            producerId: fresh,
            producerEpoch: 0
          }))
        )
      }
      const expected = producerId === -1 ? undefined : { producerId, producerEpoch }
      const asked = transactions.ask({ _tag: "Initialize", transactionalId, timeoutMs, expected })
      return retryIfNoIds(
        // Reserve producer ids first. If none are in stock, the coordinator returns an error instead of waiting, and
        // the client would back off.
        Effect.andThen(
          producerIds.stocked,
          Effect.map(asked, (result) => ({
            throttleTimeMs: 0,
            ...result,
            errorCode: downgradeFenced(result.errorCode, apiVersion >= FENCED_FROM)
          }))
        )
      )
    }
  }
  return handler
})

/**
 * Maps a failure to allocate ids to COORDINATOR_LOAD_IN_PROGRESS, the only error that every client retries. Other
 * coordinator errors do not fit, because a client without a transactional id has no coordinator to look up.
 */
const retryIfNoIds = <A>(response: Effect.Effect<A, MetadataError>) =>
  Effect.catchTag(response, "MetadataError", () => Effect.succeed(rejected(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)))

const rejected = (errorCode: ErrorCode) => ({ throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 })
