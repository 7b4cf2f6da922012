/**
 * An exactly-once consume-transform-produce client, like Kafka Streams: one transaction commits both its output and its
 * input offset. It uses transactions v2 (KIP-890), which adds partitions implicitly.
 *
 * Each instance starts with the same transactional id, which fences its predecessor and aborts any open transaction,
 * and resumes from the last committed offset. Any failure ends the instance, and no state passes to the next.
 */

import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup, toTransaction } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { type Contact, clientOptions } from "../../support/cluster/Contact.ts"
import { atLeader } from "../../support/OnePartition.ts"

const PRODUCE_VERSION = 12
const COMMIT_VERSION = 5
const END_VERSION = 5
const CALL_MS_MAX = 5_000
/** The transaction timeout: how long an abandoned transaction blocks consumers. */
export const TRANSACTION_MS_MAX = 10_000

export interface Entry {
  readonly partition: number
  readonly value: string
}

export interface Account {
  readonly group: string
  readonly input: { readonly topic: string; readonly partition: number }
  readonly output: string
}

const must = (code: number, what: string): Effect.Effect<void, ClientError> =>
  code === ErrorCode.NONE ? Effect.void : Effect.fail(brokerError(code, what))

export class TransactionalProcessor {
  readonly #client: KafkaClient
  readonly #id: string
  readonly #account: Account
  readonly #sequences = new Map<number, number>()
  #producer = { producerId: -1, producerEpoch: -1 }
  position = 0

  private constructor(client: KafkaClient, id: string, account: Account) {
    this.#client = client
    this.#id = id
    this.#account = account
  }

  static readonly begin = Effect.fnUntraced(function* (contact: Contact, id: string, account: Account) {
    const client = yield* makeKafkaClient({ ...clientOptions(contact), clientId: id, timeoutMs: CALL_MS_MAX })
    const teller = new TransactionalProcessor(client, id, account)
    yield* teller.#initialize
    const { topic, partition } = account.input
    const offsets = yield* groupOffsets(client, account.group)
    teller.position = offsets.find((one) => one.topic === topic && one.partition === partition)?.offset ?? 0
    return teller
  })

  /** Initializes the producer id, and retries while an earlier transaction is ending. */
  get #initialize(): Effect.Effect<void, ClientError> {
    const request = { transactionalId: this.#id, transactionTimeoutMs: TRANSACTION_MS_MAX }
    const responded = this.#client.at(
      toTransaction(this.#id), // Checks the error inside the call, so that the client looks up a coordinator that has moved.
      (connection) =>
        Effect.tap(connection.request(InitProducerIdApi, request), ({ errorCode }) =>
          errorCode === ErrorCode.CONCURRENT_TRANSACTIONS ? Effect.void : must(errorCode, "InitProducerId")
        )
    )
    return Effect.flatMap(responded, (response) =>
      response.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS
        ? Effect.delay(this.#initialize, "20 millis")
        : Effect.sync(() => this.#goOnAs(response))
    )
  }

  #goOnAs({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): void {
    this.#producer = { producerId, producerEpoch }
    this.#sequences.clear()
  }

  /** Runs one transaction that writes `entries` and advances the input offset to `next`, then commits or aborts it. */
  readonly book = Effect.fnUntraced(function* (
    this: TransactionalProcessor,
    entries: ReadonlyArray<Entry>,
    next: number,
    committed: boolean
  ) {
    yield* this.enter(entries)
    yield* this.#commitPosition(next)
    const ending = { transactionalId: this.#id, ...this.#producer, committed }
    const ended = yield* this.#client.at(toTransaction(this.#id), (connection) =>
      Effect.tap(connection.requestIn(EndTxnApi, END_VERSION, ending), ({ errorCode }) => must(errorCode, "EndTxn"))
    )
    this.#goOnAs(ended)
    if (committed) this.position = next
  })

  /** Writes the entries in the open transaction, or starts a transaction. */
  enter(entries: ReadonlyArray<Entry>): Effect.Effect<void, ClientError> {
    const byPartition = Map.groupBy(entries, (entry) => entry.partition)
    return Effect.forEach(byPartition, ([partition, some]) => this.#write(partition, some), { discard: true })
  }

  #write(partition: number, entries: ReadonlyArray<Entry>): Effect.Effect<void, ClientError> {
    const baseSequence = this.#sequences.get(partition) ?? 0
    this.#sequences.set(partition, baseSequence + entries.length)
    const records = entries.map(({ value }) => ({ key: null, value: Buffer.from(value), timestamp: Date.now() }))
    const batch = buildBatch(records, { ...this.#producer, baseSequence, transactional: true })
    const name = this.#account.output
    const request = {
      transactionalId: this.#id,
      acks: -1,
      timeoutMs: CALL_MS_MAX,
      topicData: [{ name, partitionData: [{ index: partition, records: batch }] }]
    }
    return atLeader(this.#client, name, partition, (connection) =>
      Effect.flatMap(connection.requestIn(ProduceApi, PRODUCE_VERSION, request), ({ responses }) =>
        must(responses[0]!.partitionResponses[0]!.errorCode, `Produce to ${name}-${partition}`)
      )
    ).pipe(Effect.retry({ while: ({ code }) => code === ErrorCode.CONCURRENT_TRANSACTIONS, times: 20 }))
  }

  #commitPosition(next: number): Effect.Effect<void, ClientError> {
    const { group, input } = this.#account
    const partitions = [{ partitionIndex: input.partition, committedOffset: next, committedMetadata: "" }]
    const request = {
      transactionalId: this.#id,
      groupId: group,
      ...this.#producer,
      topics: [{ name: input.topic, partitions }]
    }
    return this.#client.at(toGroup(group), (connection) =>
      Effect.flatMap(connection.requestIn(TxnOffsetCommitApi, COMMIT_VERSION, request), ({ topics }) =>
        must(topics[0]!.partitions[0]!.errorCode, `TxnOffsetCommit of ${group}`)
      )
    )
  }

  get client(): KafkaClient {
    return this.#client
  }
}
