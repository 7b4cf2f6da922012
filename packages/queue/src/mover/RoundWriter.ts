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
import type { FailedCopy } from "./MoveMachine.ts"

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
  #transactions: Transactions | undefined
  /** How long the last transaction took to commit or to expire. */
  #lastedMs: number = 0
  #failures: number = 0
  #denials: number = 0
  #askAtMs: number = 0
  #placedAtMs: number = Number.NEGATIVE_INFINITY
  #turn: number = 0

  constructor(options: RoundWriterOptions) {
    this.#options = options
    this.#name = waitTopicOf(options.destination)
  }

  /** A round whose transaction cannot succeed goes without one, where a refused job does not fail the others. */
  get canTransact(): boolean {
    return this.#transactions !== undefined && this.#failures < FAILURES_MAX
  }

  /** Fences the earlier movers and ends their transaction, unless transactions were unavailable a short time ago. */
  readonly open: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    const { client, onError } = this.#options
    this.#transactions = undefined
    if (performance.now() < this.#askAtMs) return
    const timeoutMs = Math.min(Math.max(TRANSACTION_MS, Math.ceil(3 * this.#lastedMs)), TRANSACTION_MS_MAX)
    const wanted = { transactionalId: this.#name, timeoutMs }
    this.#transactions = yield* openTransactions(client, wanted).pipe(recover(onError))
    if (this.#transactions !== undefined) this.#denials = 0
    else this.#askAtMs = performance.now() + Math.min(ASK_AGAIN_MS_FIRST * 4 ** this.#denials++, ASK_AGAIN_MS_MAX)
  })

  /** Asks for transactions until they are available. Rounds go on meanwhile. */
  readonly keepAsking: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    while (this.#transactions === undefined) yield* Effect.delay(this.open, this.#askAtMs - performance.now() + 1)
  })

  transact(copies: ReadonlyArray<Copy>, offsets: TransactionOffsets): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      assert(this.#transactions !== undefined, "a mover without transactions plans none")
      this.#failures++
      const hops = copies.filter(({ partition }) => partition !== undefined)
      const byPartition = Map.groupBy(hops, ({ partition }) => partition!)
      const batches = [
        ...(yield* this.#dueBatches(copies.filter(({ partition }) => partition === undefined))),
        ...batchesOf(this.#name, byPartition, HOP_BATCH_BYTES_MAX)
      ]
      const startMs = performance.now()
      yield* Effect.mapError(this.#transactions.commit({ batches, offsets }), ({ error, isFenced, refused }) => {
        if (isFenced) this.#lastedMs = performance.now() - startMs
        if (refused !== undefined || isDeleted(error)) this.#failures = FAILURES_MAX
        return error
      })
      this.#lastedMs = performance.now() - startMs
      this.#failures = 0
    }).pipe(Effect.provideService(ConnectionPurpose, this.#purpose))
  }

  #dueBatches(due: ReadonlyArray<Copy>): Effect.Effect<Array<TransactionBatch>, ClientError> {
    if (due.length === 0) return Effect.succeed([])
    const { client, destination } = this.#options
    const isStale = this.#failures > 1 || performance.now() > this.#placedAtMs + METADATA_AGE_MS_MAX
    if (isStale) this.#placedAtMs = performance.now()
    return Effect.map(client.placement(destination, isStale), ({ partitions }) => {
      const led = partitions.filter(({ leaderId }) => leaderId >= 0)
      const byPartition = Map.groupBy(due, ({ record: { key } }) =>
        key === null ? (led[this.#turn++ % led.length]?.partitionIndex ?? 0) : partitionOfKey(key, partitions.length)
      )
      return batchesOf(destination, byPartition, DUE_BATCH_BYTES_MAX)
    })
  }

  /** Stores copies without a transaction, and returns those that failed. */
  copy(copies: ReadonlyArray<Copy>): Effect.Effect<ReadonlyArray<FailedCopy>, ClientError> {
    const { producer, destination, onError } = this.#options
    const send = ({ partition, record }: Copy): Effect.Effect<unknown, ClientError> =>
      partition === undefined
        ? producer.send(destination, record, { create: false, compress: true })
        : producer.send(this.#name, record, { partition, create: false, compress: true })
    return Effect.gen({ self: this }, function* () {
      this.#failures = 0
      const results = yield* Effect.forEach(copies, (copy) => Effect.result(send(copy)), { concurrency: "unbounded" })
      const failed = results.flatMap((result, at) =>
        result._tag === "Failure" ? [{ copy: copies[at]!, error: result.failure }] : []
      )
      const fatal = failed.find(({ copy, error }) => copy.partition !== undefined && isDeleted(error))
      if (fatal !== undefined) return yield* fatal.error
      if (failed[0] !== undefined) {
        const what = `${failed.length} due jobs stay in ${this.#name}, and will be tried again`
        onError(clientError("unsupported", `${what}. ${failed[0].error.message}`))
      }
      return failed.map(({ copy, error }) => ({ copy, isTooLarge: error.code === ErrorCode.MESSAGE_TOO_LARGE }))
    })
  }
}
