import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { ProducerIds } from "../../../src/coordinator/ProducerIds.ts"
import { TransactionCoordinator } from "../../../src/coordinator/TransactionCoordinator.ts"
import { make } from "../../../src/handlers/transactions/22_InitProducerId.ts"
import { MetadataError } from "../../../src/metadata/MetadataStore.ts"
import { callerOf } from "../Caller.ts"

it.effect("while no producer ids are available, producers are told to retry, not to find a coordinator", () =>
  Effect.gen(function* () {
    const { handle } = yield* make
    for (const transactionalId of [null, "t"]) {
      const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 }
      const response = yield* handle({ ...request, enable2Pc: false, keepPreparedTxn: false }, callerOf(5))
      expect(response).toMatchObject({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, producerId: -1 })
    }
  }).pipe(
    Effect.provideService(ProducerIds, {
      take: Effect.fail(NOBODY),
      stocked: Effect.fail(NOBODY),
      takeNow: () => -1
    }),
    Effect.provideService(TransactionCoordinator, { ask: () => Effect.never } as never)
  )
)

const NOBODY = new MetadataError({ reason: "timeout", message: "no leader of the metadata log" })
