/** The plan for aborting a transaction in one partition. */

import { findTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import * as TransactionAdmin from "@chronik-effect/client/admin/TransactionAdmin.ts"
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Sentences } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import { requireWhole } from "../engine/Lists.ts"
import { requirePartitions } from "../engine/Logs.ts"
import { type ChangeOf, type Kind, warningsFrom } from "../engine/Plan.ts"

type Abort = ChangeOf<"abortTransaction">

interface Seen {
  readonly topicId: string
  readonly producerId: number
  readonly isLive: boolean
}

const find = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition, offset }: Abort
): Effect.fn.Return<TransactionAdmin.OpenTransaction, ClientError> {
  const open = yield* TransactionAdmin.openTransactions(client, [{ topic, partition }])
  const starts = open.map(({ producer }) => producer.currentTxnStartOffset)
  const known =
    open.length === 0 ? "The partition has no open transactions." : `Open transactions start at: ${starts.join(", ")}.`
  const message = `No open transaction starts at offset ${offset} of ${topic}-${partition}. ${known}`
  return (
    open[starts.indexOf(offset)] ??
    (yield* new ClientError({ kind: "broker", code: ErrorCode.RESOURCE_NOT_FOUND, retriable: false, message }))
  )
})

const SENTENCES: Sentences<{ readonly _tag: "transaction-not-hanging"; readonly producerId: number }> = {
  "transaction-not-hanging": () =>
    "The transaction is not hanging: its coordinator will complete it. If it commits in its other partitions, it is no longer atomic. To abort all of it, name its transactional ID instead."
}

export const abortTransaction: Kind<Abort, Seen> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    const { topicId } = yield* findTopic(client, change.topic)
    const found = yield* find(client, change)
    const hanging = yield* look({ _tag: "hanging-transaction" }, TransactionAdmin.hangingAmong(client, [found]))
    // A transaction with a hidden id seems to hang.
    if (hanging?.length) yield* look({ _tag: "hanging-transaction" }, requireWhole(client, "transactions"))
    return { topicId, producerId: found.producer.producerId, isLive: hanging?.length === 0 }
  }),
  decide: ({ topicId, producerId, isLive }, change) => {
    const { topic, partition, offset } = change
    const text =
      `The transaction of producer ${producerId} from offset ${offset} of ${topic}-${partition} will be aborted. ` +
      "Consumers with read_committed will never get its records."
    return {
      change,
      effects: [{ kind: "records", topic, partition, from: offset, text }],
      warnings: warningsFrom(SENTENCES, [isLive && { _tag: "transaction-not-hanging", producerId }]),
      deletes: true,
      basis: { [`the id of topic ${topic}`]: topicId, "the transaction's producer": String(producerId) }
    }
  },
  rehearsal: identity,
  perform: (client, change) =>
    Effect.flatMap(find(client, change), (found) => TransactionAdmin.abortTransaction(client, found))
}

/**
 * The admin API's form, which rejects a live transaction. `unrestricted` must see all transactions, because one with a
 * hidden id would seem to hang.
 */
export function abortIfHanging(unrestricted: KafkaClient): Kind<Abort, Seen> {
  const findHanging = Effect.fnUntraced(function* (client: KafkaClient, change: Abort) {
    const { topic, partition, offset } = change
    yield* requirePartitions(yield* findTopic(client, topic), [partition])
    const [hanging] = yield* TransactionAdmin.hangingAmong(unrestricted, [yield* find(client, change)])
    const message = `The transaction at offset ${offset} of ${topic}-${partition} is not hanging: its coordinator will complete it. To abort it now, call "terminateTransaction" with its transactional id.`
    return hanging ?? (yield* clientError("unsupported", message))
  })
  return {
    ...abortTransaction,
    validate: findHanging,
    observe: (_client, change, look) => abortTransaction.observe(unrestricted, change, look),
    perform: (client, change) =>
      Effect.flatMap(findHanging(client, change), (found) => TransactionAdmin.abortTransaction(client, found))
  }
}
