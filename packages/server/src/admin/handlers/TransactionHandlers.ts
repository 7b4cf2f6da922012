/** Admin handlers that list transactions and producers, and abort hanging transactions. */

import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as TransactionAdmin from "@chronik-effect/client/admin/TransactionAdmin.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { abortIfHanging } from "@chronik-effect/plans/kinds/AbortTransaction.ts"
import { Effect } from "effect"
import { type InternalClient, pageOf, partitionsOf } from "../caller/InternalClient.ts"
import type { Allows } from "../caller/Permissions.ts"

/** The default idle time after which a transaction is checked for hanging. The admin API documents this value. */
const HANGING_MS = 15 * 60_000

const summaryOf = ({ transactionalId, transactionState, producerId }: TransactionAdmin.ListedTransaction) => ({
  transactionalId,
  state: transactionState,
  producerId
})

/** `unrestricted` decides what is hanging. To a user, a live transaction with a hidden id would seem to be. */
export const transactionHandlers = (kafka: InternalClient, unrestricted: InternalClient, allows: Allows) => ({
  Transactions: (request: Input<"Transactions">) =>
    Effect.gen(function* () {
      const all = yield* kafka.request(TransactionAdmin.listTransactions)
      const { page, leftOut } = yield* pageOf(all, (one) => one.transactionalId, request)
      const findings = yield* unrestricted.request((client) =>
        coordinatorFindings(client, "transactions", { seesTopic: true })
      )
      return { transactions: page.map(summaryOf), leftOut, ...(findings.length > 0 && { findings }) }
    }),
  Transaction: Effect.fnUntraced(function* ({ transactionalId }: Input<"Transaction">) {
    const found = yield* kafka((client) => TransactionAdmin.describeTransaction(client, transactionalId))
    return {
      ...summaryOf(found),
      producerEpoch: found.producerEpoch,
      startedAtMs: found.transactionStartTimeMs < 0 ? null : found.transactionStartTimeMs,
      timeoutMs: found.transactionTimeoutMs,
      topics: found.topics
    }
  }),
  HangingTransactions: Effect.fnUntraced(function* ({ olderThanMs }: Input<"HangingTransactions">) {
    const hanging = yield* unrestricted.request((client) =>
      TransactionAdmin.findHanging(client, olderThanMs ?? HANGING_MS, (topic) => allows(onTopic("READ", topic)))
    )
    return hanging.map(({ topic, partition, producer }) => ({
      topic,
      partition,
      offset: producer.currentTxnStartOffset,
      producerId: producer.producerId
    }))
  }),
  AbortTransaction: Effect.fnUntraced(function* (request: Input<"AbortTransaction">) {
    const kind = abortIfHanging(yield* unrestricted(Effect.succeed))
    yield* kafka((client) => kind.perform(client, { ...request, call: "abortTransaction" }))
  }),
  Producers: Effect.fnUntraced(function* ({ topic, partition }: Input<"Producers">) {
    yield* partitionsOf(kafka, topic, [partition])
    const [producers] = yield* kafka((client) => TransactionAdmin.describeProducers(client, [{ topic, partition }]))
    return producers!.map(({ producerId, producerEpoch, lastSequence, lastTimestamp, currentTxnStartOffset }) => ({
      producerId,
      producerEpoch,
      lastSequence,
      lastTimestampMs: lastTimestamp,
      transactionOffset: currentTxnStartOffset < 0 ? null : currentTxnStartOffset
    }))
  })
})
