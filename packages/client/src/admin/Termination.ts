/**
 * Aborts the open transaction of a transactional id as a new producer would: with InitProducerId, which fences the
 * transaction's producer. It works with any Kafka-compatible cluster.
 *
 * InitProducerId creates an unknown id, and aborts whichever transaction is open. So each request directly follows a
 * description of the wanted transaction, and only a later description counts as the outcome.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toTransaction } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { InitProducerIdApi, TERMINATION_TIMEOUT_MS } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { onTransaction } from "@chronik-effect/core/security/Denial.ts"
import { type Progress, progressAfter, type Verdict, verdictOn } from "@chronik-effect/core/transaction/Termination.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type DescribedTransaction, describeTransactionAt } from "./TransactionAdmin.ts"

/** After each of these responses, the next description shows what has happened. */
const HANDLED: ReadonlyArray<number> = [
  ErrorCode.NONE,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH
]

function fence(
  connection: Connection,
  { transactionalId, producerId, producerEpoch }: DescribedTransaction
): Effect.Effect<void, ClientError> {
  const request = { transactionalId, transactionTimeoutMs: TERMINATION_TIMEOUT_MS, producerId, producerEpoch }
  const needs = [onTransaction("WRITE", transactionalId)]
  return Effect.flatMap(connection.request(InitProducerIdApi, request), ({ errorCode }) =>
    HANDLED.includes(errorCode)
      ? Effect.void
      : Effect.fail(brokerError(errorCode, `Aborting the transaction of ${transactionalId}`, null, needs))
  )
}

function errorOf(verdict: Exclude<Verdict, "aborted">, transactionalId: string): ClientError {
  const name = `The transaction of "${transactionalId}"`
  switch (verdict) {
    case "open":
      return clientError("timeout", `${name} is still open. Try again.`)
    case "aborting":
      return clientError(
        "timeout",
        `${name} is being aborted, but has not ended yet. It ends once all its partitions accept writes. Check the cluster's status.`
      )
    case "committed":
      return clientError("stale", `${name} was not aborted, because its producer has committed it.`)
    case "ended":
      return clientError("stale", `${name} has ended already. Nothing was changed.`)
    case "unknown":
      return clientError(
        "stale",
        `${name} has ended, but it is unknown how, because a producer used the ID at the same moment. ` +
          "That producer may have been fenced, and a later transaction may have been aborted instead. Check the producer's log."
      )
  }
}

/** Succeeds once the transaction that started at `startedAtMs` has been aborted in all its partitions. */
export const terminateTransaction = (
  client: KafkaClient,
  transactionalId: string,
  startedAtMs: number
): Effect.Effect<void, ClientError> =>
  Effect.suspend(() => {
    let progress: Progress = "none"
    const describe = (connection: Connection) =>
      Effect.map(describeTransactionAt(connection, transactionalId), (found) => {
        progress = progressAfter(progress, startedAtMs, found)
        return { found, verdict: verdictOn(progress, startedAtMs, found) }
      })
    // The client repeats the attempt after a retriable error, which is how it waits for the end.
    return client.at(
      toTransaction(transactionalId),
      Effect.fnUntraced(function* (connection) {
        let { found, verdict } = yield* describe(connection)
        if (verdict === "open") {
          progress = "sent"
          yield* fence(connection, found)
          verdict = (yield* describe(connection)).verdict
        }
        if (verdict !== "aborted") yield* errorOf(verdict, transactionalId)
      })
    )
  })
