/** Stores the copies of a mover's rounds, and knows whether the next round can be a transaction. */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ConnectionPurpose, type KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { type BatchingProducer, sizeOf } from "@chronik-effect/client/produce/BatchingProducer.ts"
import {
  openTransactions,
  type TransactionBatch,
  type TransactionOffsets,
  type Transactions
} from "@chronik-effect/client/produce/Transactions.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import * as Effect from "effect/Effect"
import { isDeleted } from "../topics/Setup.ts"
import type { Copy } from "./Copies.ts"
import type { Outcome } from "./MoveMachine.ts"
import { localMs } from "./Turns.ts"

/** The open transaction of a mover that has crashed holds back the destination's workers for this long. */
const TRANSACTION_MS = 5_000
/** If a round outlasts its transaction, as on a slow link, the next transactions get more time. */
const TRANSACTION_MS_MAX = 45_000
/** Each failed transaction holds back workers, and leaves copies for the groups that read uncommitted records. */
const FAILURES_MAX = 3
/** The wait before asking for transactions again grows, because brokers log each denied request. */
const ASK_AGAIN_MS_FIRST = 5_000
const ASK_AGAIN_MS_MAX = 3_600_000
/** A share fetch gets a whole batch even for one job, while a wait topic is read in order. */
const DUE_BATCH_BYTES_MAX = 32 * 1024
const HOP_BATCH_BYTES_MAX = 256 * 1024
const METADATA_AGE_MS_MAX = 30_000
/**
 * A transaction's requests block their connection for several disk writes. So that neither sends nor other movers wait
 * for that, the movers of a queue spread their transactions over up to this many more connections per broker.
 */
const CONNECTIONS_MAX = 16
let writers = 0

export interface RoundWriterOptions {
  readonly client: KafkaClient
  readonly producer: BatchingProducer
  readonly destination: string
  readonly onError: (error: ClientError) => void
}

type State =
  /** No producer is open: the mover has not asked for one yet, or the last transaction has failed. */
  | { readonly _tag: "Closed" }
  | { readonly _tag: "Open"; readonly transactions: Transactions }
  /** The last `denials` requests for a producer have failed. Rounds go without transactions. */
  | { readonly _tag: "Denied"; readonly denials: number; readonly askAtMs: number }

function outcomeOf(copy: Copy, error?: ClientError): Outcome {
  if (error === undefined) return { copy, result: "stored" }
  return { copy, result: error.code === ErrorCode.MESSAGE_TOO_LARGE ? "too large" : "refused" }
}

function batchesOf(topic: string, byPartition: Map<number, Array<Copy>>, bytesMax: number): Array<TransactionBatch> {
  const batches: Array<TransactionBatch & { readonly records: Array<Copy["record"]> }> = []
  for (const [partition, copies] of byPartition) {
    let bytes = Number.POSITIVE_INFINITY
    for (const { record } of copies) {
      bytes += sizeOf(record)
      if (bytes > bytesMax) {
        batches.push({ topic, partition, records: [] })
        bytes = sizeOf(record)
      }
      batches.at(-1)!.records.push(record)
    }
  }
  return batches
}

export class RoundWriter {
  readonly #options: RoundWriterOptions
  readonly #name: string
  readonly #purpose: string = `moves ${writers++ % CONNECTIONS_MAX}`
  #state: State = { _tag: "Closed" }
  /** How long the last transaction took to commit or to expire. */
  #lastedMs: number = 0
  /** The transactions that have failed since the last round that ended. */
  #failures: number = 0
  #placedAtMs: number = Number.NEGATIVE_INFINITY
  #turn: number = 0

  constructor(options: RoundWriterOptions) {
    this.#options = options
    this.#name = waitTopicOf(options.destination)
  }

  /** A round whose transaction cannot succeed goes without one, where a refused job does not fail the others. */
  get canTransact(): boolean {
    return this.#state._tag === "Open" && this.#failures < FAILURES_MAX
  }

  /** Fences the earlier movers and ends their transaction, unless transactions were unavailable a short time ago. */
  readonly open: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    const { client, onError } = this.#options
    const denied = this.#state._tag === "Denied" ? this.#state : undefined
    if (denied !== undefined && localMs() < denied.askAtMs) return
    this.#state = denied ?? { _tag: "Closed" }
    const timeoutMs = Math.min(Math.max(TRANSACTION_MS, Math.ceil(3 * this.#lastedMs)), TRANSACTION_MS_MAX)
    const wanted = { transactionalId: this.#name, timeoutMs }
    const transactions = yield* openTransactions(client, wanted).pipe(recover(onError))
    const denials = denied?.denials ?? 0
    const askAtMs = localMs() + Math.min(ASK_AGAIN_MS_FIRST * 4 ** denials, ASK_AGAIN_MS_MAX)
    this.#state = transactions ? { _tag: "Open", transactions } : { _tag: "Denied", denials: denials + 1, askAtMs }
  })

  /** Asks for transactions until they are available. Rounds go on meanwhile. */
  readonly keepAsking: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    while (this.#state._tag === "Denied") yield* Effect.delay(this.open, this.#state.askAtMs - localMs() + 1)
  })

  /** Stores all copies and the offsets, or fails. After a failure, only `open` finds out which of the two happened. */
  transact(
    copies: ReadonlyArray<Copy>,
    offsets: TransactionOffsets
  ): Effect.Effect<ReadonlyArray<Outcome>, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const state = this.#state
      assert(state._tag === "Open", "a mover without transactions plans none")
      this.#state = { _tag: "Closed" }
      this.#failures++
      const hops = copies.filter(({ partition }) => partition !== undefined)
      const byPartition = Map.groupBy(hops, ({ partition }) => partition!)
      const batches = [
        ...(yield* this.#dueBatches(copies.filter(({ partition }) => partition === undefined))),
        ...batchesOf(this.#name, byPartition, HOP_BATCH_BYTES_MAX)
      ]
      const records = batches.reduce((sum, batch) => sum + batch.records.length, 0)
      assert(records === copies.length, "a transaction has each job of its round once")
      const startMs = localMs()
      yield* Effect.mapError(state.transactions.commit({ batches, offsets }), ({ error, isFenced, refused }) => {
        if (isFenced) this.#lastedMs = localMs() - startMs
        if (refused !== undefined || isDeleted(error)) this.#failures = FAILURES_MAX
        return error
      })
      this.#lastedMs = localMs() - startMs
      this.#failures = 0
      this.#state = state
      return copies.map((copy) => outcomeOf(copy))
    }).pipe(Effect.provideService(ConnectionPurpose, this.#purpose))
  }

  #dueBatches(due: ReadonlyArray<Copy>): Effect.Effect<Array<TransactionBatch>, ClientError> {
    if (due.length === 0) return Effect.succeed([])
    const { client, destination } = this.#options
    const isStale = this.#failures > 1 || localMs() > this.#placedAtMs + METADATA_AGE_MS_MAX
    if (isStale) this.#placedAtMs = localMs()
    return Effect.map(client.placement(destination, isStale), ({ partitions }) => {
      const led = partitions.filter(({ leaderId }) => leaderId >= 0)
      const byPartition = Map.groupBy(due, ({ record: { key } }) =>
        key === null ? (led[this.#turn++ % led.length]?.partitionIndex ?? 0) : partitionOfKey(key, partitions.length)
      )
      return batchesOf(destination, byPartition, DUE_BATCH_BYTES_MAX)
    })
  }

  /** Stores copies without a transaction. Each of them can fail alone. */
  copy(copies: ReadonlyArray<Copy>): Effect.Effect<ReadonlyArray<Outcome>, ClientError> {
    const { producer, destination, onError } = this.#options
    const send = ({ partition, record }: Copy): Effect.Effect<unknown, ClientError> =>
      partition === undefined
        ? producer.send(destination, record, { create: false, compress: true })
        : producer.send(this.#name, record, { partition, create: false, compress: true })
    return Effect.gen({ self: this }, function* () {
      this.#failures = 0
      const results = yield* Effect.forEach(copies, (copy) => Effect.result(send(copy)), { concurrency: "unbounded" })
      const errors = results.map((result) => (result._tag === "Failure" ? result.failure : undefined))
      const failed = errors.flatMap((error, at) => (error === undefined ? [] : [{ copy: copies[at]!, error }]))
      const fatal = failed.find(({ copy, error }) => copy.partition !== undefined && isDeleted(error))
      if (fatal !== undefined) return yield* fatal.error
      if (failed[0] !== undefined) {
        const what = `${failed.length} due jobs stay in ${this.#name}, and will be tried again`
        onError(clientError("unsupported", `${what}. ${failed[0].error.message}`))
      }
      return copies.map((copy, at) => outcomeOf(copy, errors[at]))
    })
  }
}
