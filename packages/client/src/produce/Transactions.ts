/**
 * A transactional producer that writes one whole transaction per call.
 *
 * It uses only version 2 of the transaction protocol (Kafka 4.0 and later). There, a write adds its partition to the
 * transaction, and each transaction has its own epoch, so a late request cannot join the next transaction.
 * @see KIP-890
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { type Need, onGroup, onTopic, onTransaction } from "@chronik-effect/core/security/Denial.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import * as Clock from "effect/Clock"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import { askingFirst } from "../admin/AskingFirst.ts"
import { listFeatures } from "../admin/FeatureAdmin.ts"
import { isKnownToLack } from "../admin/Permitted.ts"
import { brokerError, type ClientError, lacksOf, withLacks } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atEveryLeader } from "../connection/Leaders.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import type { Appended, ProducerIdentity } from "./Produce.ts"

/** The first versions of the new protocol. Unlike later ones, they identify a topic by its name. */
const PRODUCE_VERSION = 12
const OFFSET_COMMIT_VERSION = 5
const STATE_TOPIC = "__transaction_state"
const STATE_TOPIC_WAIT_MS = 2_000
const ABORT_MS_MAX = 1_000

const FENCED: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.UNKNOWN_MEMBER_ID
])
const TOO_LARGE: ReadonlySet<number> = new Set([ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE])

/** Whether a topic refuses a record for what it contains, so that other records may still be accepted. */
export const refusesRecord = ({ code }: ClientError): boolean =>
  TOO_LARGE.has(code) || code === ErrorCode.INVALID_RECORD

export interface TransactionBatch {
  readonly topic: string
  readonly partition: number
  /** At least one. A record without a timestamp gets the current time. */
  readonly records: ReadonlyArray<RecordInput>
  readonly codec?: Codec | undefined
}

export interface TransactionOffsets {
  readonly groupId: string
  readonly memberId: string
  readonly generationId: number
  readonly positions: ReadonlyArray<{
    readonly topic: string
    readonly partition: number
    readonly offset: number
    readonly metadata?: string | undefined
  }>
}

export interface Transaction {
  /** The batches of one partition are stored in order. */
  readonly batches: ReadonlyArray<TransactionBatch>
  readonly offsets?: TransactionOffsets | undefined
}

export class TransactionFailure extends Data.TaggedError("TransactionFailure")<{
  readonly error: ClientError
  /** Whether another producer or group member has taken over, or the transaction or its id has expired. */
  readonly isFenced: boolean
  /** The topic that did not take its batch, and the record if that was the cause. Nothing was committed. */
  readonly refused?: { readonly topic: string; readonly record?: RecordInput | undefined } | undefined
}> {}

const failureOf = (error: ClientError, refused?: TransactionFailure["refused"]): TransactionFailure =>
  new TransactionFailure({ error, isFenced: FENCED.has(error.code), refused })

function errorOf(code: number, what: string, needs: ReadonlyArray<Need>, detail?: string | null): ClientError {
  const error = brokerError(code, what, detail, needs)
  return code === ErrorCode.CONCURRENT_TRANSACTIONS ? error.with({ retriable: true }) : error
}

const check = (code: number, what: string, ...needs: ReadonlyArray<Need>): Effect.Effect<void, ClientError> =>
  code === ErrorCode.NONE ? Effect.void : Effect.fail(errorOf(code, what, needs))

/** What a transaction has yet to write to one partition. */
interface Lane {
  readonly topic: string
  readonly partition: number
  /** `index` is the batch's place in the transaction. */
  readonly batches: Array<TransactionBatch & { readonly index: number }>
  sequence: number
}

interface Writing {
  readonly timestamp: number
  readonly appended: Array<Appended>
  readonly refusals: Map<ClientError, TransactionFailure["refused"]>
}

/** Splits or compresses the batch that was refused. Returns false if nothing is left to try. */
function shrink({ batches }: Lane, error: ClientError): boolean {
  const batch = batches[0]!
  const half = batch.records.length >> 1
  if (half > 0) {
    const halves = [batch.records.slice(0, half), batch.records.slice(half)]
    batches.splice(0, 1, ...halves.map((records) => ({ ...batch, records })))
  } else if (TOO_LARGE.has(error.code) && batch.codec === undefined) batches[0] = { ...batch, codec: Codec.GZIP }
  else return false
  return true
}

export class Transactions {
  readonly #client: KafkaClient
  readonly #transactionalId: string
  readonly #timeoutMs: number
  #identity: ProducerIdentity
  #isReady = true

  constructor(client: KafkaClient, transactionalId: string, timeoutMs: number, identity: ProducerIdentity) {
    this.#client = client
    this.#transactionalId = transactionalId
    this.#timeoutMs = timeoutMs
    this.#identity = identity
  }

  /**
   * Stores all of the transaction or none of it, and returns where each batch begins.
   *
   * **Gotchas** After a failure or an interruption, the outcome is unknown, and this object cannot be used again. Call
   * `openTransactions`, which ends the transaction, and then read what was committed.
   */
  commit({ batches, offsets }: Transaction): Effect.Effect<ReadonlyArray<Appended>, TransactionFailure> {
    return Effect.gen({ self: this }, function* () {
      assert(this.#isReady, "a transaction begins only after the previous one was committed")
      const hasOffsets = offsets !== undefined && offsets.positions.length > 0
      if (batches.length === 0 && !hasOffsets) return []
      this.#isReady = false
      const writing: Writing = { timestamp: yield* Clock.currentTimeMillis, appended: [], refusals: new Map() }
      // The offsets go first, so that a former group member writes nothing that a reader of uncommitted records sees.
      const writes = [hasOffsets ? this.#addOffsets(offsets) : Effect.void, this.#write(batches, writing)]
      // If the abort fails too, the next producer or the timeout ends the transaction.
      const abort = this.#end(false).pipe(Effect.interruptible, Effect.timeout(ABORT_MS_MAX), Effect.ignore)
      yield* Effect.all(writes).pipe(
        Effect.onError(() => abort),
        Effect.andThen(this.#end(true)),
        Effect.provideService(RetryMsMax, this.#timeoutMs),
        Effect.mapError((error) =>
          failureOf(withLacks(error, this.#client.principal, lacksOf(error)), writing.refusals.get(error))
        )
      )
      this.#isReady = true
      return writing.appended
    })
  }

  #write(batches: Transaction["batches"], writing: Writing): Effect.Effect<void, ClientError> {
    const numbered = batches.map((batch, index) => ({ ...batch, index }))
    const lanes = [...Map.groupBy(numbered, ({ topic, partition }) => `${topic} ${partition}`).values()].map(
      (all): Lane => ({ topic: all[0]!.topic, partition: all[0]!.partition, batches: all, sequence: 0 })
    )
    // A call gets copies of its places, and a lane must keep its progress.
    const places = lanes.map((lane) => ({ topic: lane.topic, partition: lane.partition, lane }))
    const call = (connection: Connection, led: ReadonlyArray<(typeof places)[number]>) => {
      const own = led.map(({ lane }) => lane)
      return Effect.as(this.#drain(connection, own, writing), own)
    }
    return Effect.asVoid(atEveryLeader(this.#client, places, { call }))
  }

  /** Each request has the next batch of each partition. A batch without a response keeps its sequence number. */
  #drain(connection: Connection, all: ReadonlyArray<Lane>, writing: Writing): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const unfinished = () => all.filter(({ batches }) => batches.length > 0)
      for (let lanes = unfinished(); lanes.length > 0; lanes = unfinished()) {
        const { responses } = yield* connection.requestIn(ProduceApi, PRODUCE_VERSION, {
          transactionalId: this.#transactionalId,
          acks: -1,
          timeoutMs: this.#client.timeoutMs,
          topicData: [...Map.groupBy(lanes, ({ topic }) => topic)].map(([name, ofTopic]) => ({
            name,
            partitionData: ofTopic.map((lane) => ({ index: lane.partition, records: this.#encode(lane, writing) }))
          }))
        })
        for (const lane of lanes) {
          const { topic, partition } = lane
          const { records, index } = lane.batches[0]!
          const entry = responses
            .find(({ name }) => name === topic)
            ?.partitionResponses.find((one) => one.index === partition)
          if (entry?.errorCode === ErrorCode.NONE) {
            writing.appended[index] ??= {
              partition,
              baseOffset: entry.baseOffset,
              logAppendTimeMs: entry.logAppendTimeMs
            }
            lane.sequence += records.length
            lane.batches.shift()
            continue
          }
          const code = entry?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
          const needs = [onTransaction("WRITE", this.#transactionalId), onTopic("WRITE", topic)]
          const error = errorOf(code, `Producing to ${topic}-${partition}`, needs, entry?.errorMessage)
          if (refusesRecord(error) && shrink(lane, error)) continue
          if (refusesRecord(error)) writing.refusals.set(error, { topic, record: records[0] })
          else if (code === ErrorCode.TOPIC_AUTHORIZATION_FAILED) writing.refusals.set(error, { topic })
          return yield* error
        }
      }
    })
  }

  #encode({ batches, sequence }: Lane, { timestamp }: Writing): Uint8Array {
    const { records, codec = Codec.NONE } = batches[0]!
    return buildBatch(
      records.map((record) => ({ timestamp, ...record })),
      { ...this.#identity, baseSequence: sequence, transactional: true, codec, compress }
    )
  }

  #addOffsets({ groupId, memberId, generationId, positions }: TransactionOffsets): Effect.Effect<void, ClientError> {
    const request = {
      transactionalId: this.#transactionalId,
      ...this.#identity,
      groupId,
      memberId,
      generationIdOrMemberEpoch: generationId,
      topics: [...Map.groupBy(positions, ({ topic }) => topic)].map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition, offset, metadata = "" }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedMetadata: metadata
        }))
      }))
    }
    const needs = [onTransaction("WRITE", this.#transactionalId), onGroup("READ", groupId)]
    return this.#client.send(
      TxnOffsetCommitApi,
      request,
      ({ topics }) =>
        Effect.forEach(
          topics.flatMap(({ name, partitions }) => partitions.map(({ errorCode }) => ({ name, errorCode }))),
          ({ name, errorCode }) =>
            check(errorCode, `Committing the offsets of group ${groupId}`, ...needs, onTopic("READ", name)),
          { discard: true }
        ),
      { maxVersion: OFFSET_COMMIT_VERSION }
    )
  }

  #end(committed: boolean): Effect.Effect<void, ClientError> {
    const transactionalId = this.#transactionalId
    const request = () => ({ transactionalId, ...this.#identity, committed })
    return this.#client.send(EndTxnApi, request, ({ errorCode, producerId, producerEpoch }) =>
      Effect.map(
        check(errorCode, `Ending the transaction of ${transactionalId}`, onTransaction("WRITE", transactionalId)),
        () => {
          this.#identity = { producerId, producerEpoch }
        }
      )
    )
  }
}

/**
 * Fences the earlier producers of a transactional id, and waits until their last transaction has ended. The broker
 * aborts a transaction that is open for `timeoutMs`.
 *
 * Returns undefined if this client cannot use transactions: it lacks the permission, or the cluster lacks the protocol,
 * rejects the timeout, or has too few brokers to create its transaction log.
 */
export const openTransactions = Effect.fnUntraced(function* (
  client: KafkaClient,
  { transactionalId, timeoutMs }: { readonly transactionalId: string; readonly timeoutMs: number }
): Effect.fn.Return<Transactions | undefined, ClientError> {
  const features = yield* listFeatures(client)
  if (!features.some(({ feature, level }) => feature === "transaction.version" && level >= 2)) return undefined
  if (yield* isKnownToLack(client, onTransaction("WRITE", transactionalId))) return undefined
  const request = { transactionalId, transactionTimeoutMs: timeoutMs }
  const open = client.send(InitProducerIdApi, request, ({ errorCode, producerId, producerEpoch }) =>
    Effect.map(
      check(errorCode, `Starting the transactions of ${transactionalId}`),
      () => new Transactions(client, transactionalId, timeoutMs, { producerId, producerEpoch })
    )
  )
  // If the log exists, its coordinator is only failing over, which is no reason to give up transactions.
  const openIfLogExists = Effect.flatMap(
    askingFirst(client.retry(() => client.metadata([STATE_TOPIC]))),
    ({ topics }) => (topics[0]?.errorCode === ErrorCode.NONE ? open : Effect.undefined)
  )
  return yield* open.pipe(
    Effect.provideService(RetryMsMax, STATE_TOPIC_WAIT_MS),
    Effect.catchIf(
      ({ retriable }) => retriable,
      ({ code }) => (code === ErrorCode.COORDINATOR_NOT_AVAILABLE ? openIfLogExists : open)
    ),
    Effect.catchIf(
      ({ code }) =>
        code === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED || code === ErrorCode.INVALID_TRANSACTION_TIMEOUT,
      () => Effect.undefined
    )
  )
})
