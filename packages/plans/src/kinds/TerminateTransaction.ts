/** The plan for aborting the open transaction of a transactional id in all its partitions. */

import { terminateTransaction as terminate } from "@chronik-effect/client/admin/Termination.ts"
import {
  type DescribedTransaction,
  describeTransaction,
  type OpenTransaction,
  openTransactions
} from "@chronik-effect/client/admin/TransactionAdmin.ts"
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import { requireWhole } from "../engine/Lists.ts"
import { keyOf } from "../engine/Logs.ts"
import type { ChangeOf, Kind, PlanEffect } from "../engine/Plan.ts"

type Change = ChangeOf<"terminateTransaction">

interface Seen {
  readonly found: DescribedTransaction
  readonly nowMs: number
  /** By topic, the transaction in each partition in which it has records. A topic that could not be read is missing. */
  readonly written: ReadonlyMap<string, ReadonlyArray<OpenTransaction>>
}

const findOpen = Effect.fnUntraced(function* (
  client: KafkaClient,
  { transactionalId, startedAtMs }: Change
): Effect.fn.Return<DescribedTransaction, ClientError> {
  const found = yield* Effect.mapError(describeTransaction(client, transactionalId), (error) => {
    if (error.code !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return error
    const message = `The transactional ID "${transactionalId}" does not exist (TRANSACTIONAL_ID_NOT_FOUND). "chronik-effect transaction list" shows the existing IDs.`
    return error.with({ message })
  })
  const { transactionState: state, transactionStartTimeMs } = found
  if (state !== "Ongoing") {
    const advice = state.startsWith("Prepare")
      ? "Its transaction ends by itself once all its partitions accept writes."
      : 'If consumers are still blocked, run "chronik-effect transaction find-hanging".'
    const message = `The transactional ID "${transactionalId}" has no open transaction: its state is ${state}. ${advice}`
    return yield* new ClientError({ kind: "broker", code: ErrorCode.RESOURCE_NOT_FOUND, retriable: false, message })
  }
  if (startedAtMs === undefined || startedAtMs === transactionStartTimeMs) return found
  const message = `That transaction of "${transactionalId}" has ended, and its producer has started another. Nothing was changed.`
  return yield* clientError("stale", message)
})

function recordEffects({ found, written }: Seen): ReadonlyArray<PlanEffect> {
  return found.topics.flatMap(({ topic, partitions }): ReadonlyArray<PlanEffect> => {
    if (topic === OFFSETS_TOPIC)
      return [{ kind: "offsets", text: "The group offsets that the transaction would commit will be discarded." }]
    const places =
      written.get(topic)?.map(({ partition, producer }) => ({ partition, from: producer.currentTxnStartOffset })) ??
      partitions.map((partition) => ({ partition }))
    return places.map((place) => {
      const start = "from" in place ? `, from offset ${place.from},` : ""
      const text = `Its records in ${keyOf({ topic, ...place })}${start} will be discarded. Consumers with read_committed will never get them.`
      return { kind: "records", topic, ...place, text }
    })
  })
}

export const terminateTransaction: Kind<Change, Seen> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    const found = yield* findOpen(client, change)
    const nowMs = yield* Clock.currentTimeMillis
    yield* look({ _tag: "transaction-topics" }, requireWhole(client, "topics"))
    const written = new Map<string, ReadonlyArray<OpenTransaction>>()
    for (const { topic, partitions } of found.topics.filter(({ topic }) => topic !== OFFSETS_TOPIC)) {
      const places = partitions.map((partition) => ({ topic, partition }))
      const open = yield* look({ _tag: "records", topic }, openTransactions(client, places))
      const own = open?.filter(({ producer }) => producer.producerId === found.producerId)
      if (own !== undefined) written.set(topic, own)
    }
    return { found, nowMs, written }
  }),
  decide: (seen, change) => {
    const { transactionalId: name, transactionStartTimeMs: startedAtMs, producerId, producerEpoch } = seen.found
    const text =
      `The transaction of "${name}", which has been open for ${ageText(Math.max(0, seen.nowMs - startedAtMs))}, will be aborted. ` +
      "If its producer is still running, it will be fenced: it cannot commit, and may need a restart."
    return {
      change: { ...change, startedAtMs },
      effects: [{ kind: "value", name, from: "Ongoing", to: "CompleteAbort", text }, ...recordEffects(seen)],
      warnings: [],
      deletes: true,
      basis: { "the transaction's producer": `${producerId} with epoch ${producerEpoch}` }
    }
  },
  rehearsal: identity,
  perform: Effect.fnUntraced(function* (client, change) {
    const startedAtMs = change.startedAtMs ?? (yield* findOpen(client, change)).transactionStartTimeMs
    yield* terminate(client, change.transactionalId, startedAtMs)
  })
}
