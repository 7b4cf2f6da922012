/** Admin handlers that list transactions and producers, and abort transactions. */

import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as TransactionAdmin from "@chronik-effect/client/admin/TransactionAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Place } from "@chronik-effect/client/connection/Leaders.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { keyOf } from "@chronik-effect/plans/engine/Logs.ts"
import { counted } from "@chronik-effect/plans/engine/Wording.ts"
import { abortIfHanging } from "@chronik-effect/plans/kinds/AbortTransaction.ts"
import { terminateTransaction } from "@chronik-effect/plans/kinds/TerminateTransaction.ts"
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

const hangingRowOf = ({ topic, partition, producer }: TransactionAdmin.OpenTransaction) => ({
  topic,
  partition,
  offset: producer.currentTxnStartOffset,
  producerId: producer.producerId
})

/** The admin API documents this value. */
const STARTS_MAX = 100
const STARTS_AT_ONCE = 8

function startsOf(
  client: KafkaClient,
  page: ReadonlyArray<TransactionAdmin.ListedTransaction>
): Effect.Effect<ReadonlyArray<{ readonly transactionalId: string; readonly startedAtMs: number }>, ClientError> {
  const isOpen = ({ transactionState }: { readonly transactionState: string }) => transactionState === "Ongoing"
  const described = Effect.forEach(
    page.filter(isOpen).slice(0, STARTS_MAX),
    ({ transactionalId }) => TransactionAdmin.describeTransaction(client, transactionalId),
    { concurrency: STARTS_AT_ONCE }
  )
  return Effect.map(described, (all) =>
    all.filter(isOpen).map((one) => ({ transactionalId: one.transactionalId, startedAtMs: one.transactionStartTimeMs }))
  )
}

type Unchecked =
  | { readonly _tag: "partitions-unchecked"; readonly count: number; readonly first: Place }
  | { readonly _tag: "transactions-unchecked" }

const SENTENCES: Sentences<Unchecked> = {
  "partitions-unchecked": ({ count, first }) =>
    `Could not check ${keyOf(first)}${count > 1 ? ` and ${counted(count - 1, "other partition")}` : ""}, because no leader responded. Check the cluster's status.`,
  "transactions-unchecked": () =>
    "Could not check for hanging transactions, because a transaction coordinator has no leader. Check the cluster's status."
}

const checkTransactions = Effect.fnUntraced(function* (client: KafkaClient, olderThanMs: number, allows: Allows) {
  const mayRead = (topic: string): boolean => allows(onTopic("READ", topic))
  const { hanging, unchecked } = yield* TransactionAdmin.findHangingWhereAvailable(client, olderThanMs, mayRead)
  // The live transactions of an unavailable coordinator seem to hang.
  const isInDoubt =
    hanging.length > 0 && (yield* coordinatorFindings(client, "transactions", { seesTopic: true })).length > 0
  const reasons: ReadonlyArray<Unchecked> = [
    ...(isInDoubt ? [{ _tag: "transactions-unchecked" } as const] : []),
    ...(unchecked.length > 0
      ? [{ _tag: "partitions-unchecked", count: unchecked.length, first: unchecked[0]! } as const]
      : [])
  ]
  return {
    hanging: isInDoubt ? [] : hanging.map(hangingRowOf),
    findings: reasons.map((reason) => findingOf("unknown", SENTENCES, reason))
  }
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
      const starts = request.starts ? yield* kafka.request((client) => startsOf(client, page)) : undefined
      return {
        transactions: page.map(summaryOf),
        leftOut,
        ...(starts && { starts }),
        ...(findings.length > 0 && { findings })
      }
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
    return hanging.map(hangingRowOf)
  }),
  CheckTransactions: ({ olderThanMs = HANGING_MS }: Input<"CheckTransactions">) =>
    unrestricted.request((client) => checkTransactions(client, olderThanMs, allows)),
  TerminateTransaction: (request: Input<"TerminateTransaction">) =>
    kafka((client) => terminateTransaction.perform(client, { ...request, call: "terminateTransaction" })),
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
