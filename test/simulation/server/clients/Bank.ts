/**
 * Clients that transfer money in transactions. They share transactional ids, so a later producer fences an earlier one.
 * They use both transactions v1, which adds partitions explicitly, and v2 (KIP-890), which adds them implicitly.
 */

import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny, toBroker, toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { atLeader } from "../../../support/OnePartition.ts"
import { exponential } from "../../kernel/Draw.ts"
import { BANK, type ClientWorld } from "./ClientWorld.ts"
import { committedOffset, readCommitted } from "./CommittedReads.ts"

export const BANK_PARTITIONS = 3
/** Some are short enough to expire just as the producer ends the transaction. */
const TRANSACTION_MS = [150, 500, 1_500]
const TRANSACTION_KEY = 1
/** The versions of Produce, EndTxn and TxnOffsetCommit for transactions v1 and v2. */
const VERSIONS = [
  { produce: 11, end: 4, offsets: 4 },
  { produce: 12, end: 5, offsets: 5 }
] as const
const TRIES_MAX = 12
const TRANSACTIONAL_IDS = ["teller-0", "teller-1"]
/** The errors for a producer that was fenced, or whose transaction timed out. */
const ENDED: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING
])

const groupOf = (transactionalId: string): string => `offsets of ${transactionalId}`

const coordinatorOf = (kafka: KafkaClient, transactionalId: string) =>
  kafka.at(toAny(), (connection) =>
    Effect.gen(function* () {
      const request = { keyType: TRANSACTION_KEY, coordinatorKeys: [transactionalId] }
      const found = (yield* connection.requestIn(FindCoordinatorApi, 4, request)).coordinators[0]!
      if (found.errorCode !== ErrorCode.NONE)
        return yield* brokerError(found.errorCode, "The transactions' coordinator")
      return found.nodeId
    })
  )

class Teller {
  readonly #world: ClientWorld
  readonly #kafka: KafkaClient
  readonly #random: Prng
  readonly #transactionalId: string
  readonly #versions: (typeof VERSIONS)[number]
  readonly #timeoutMs: number
  #producer = { producerId: -1, producerEpoch: -1 }
  #sequences = new Map<number, number>()

  constructor(world: ClientWorld, kafka: KafkaClient, random: Prng) {
    this.#world = world
    this.#kafka = kafka
    this.#random = random
    this.#transactionalId = random.pick(TRANSACTIONAL_IDS)
    this.#versions = random.pick(VERSIONS)
    this.#timeoutMs = random.pick(TRANSACTION_MS)
  }

  /**
   * Retries until it gets a response or runs out of attempts. `isFirst` is false if an earlier attempt may have taken
   * effect.
   */
  #ask<A extends { readonly errorCode: number }>(
    what: string,
    ask: (connection: Connection) => Effect.Effect<A, ClientError>
  ): Effect.Effect<{ readonly response: A; readonly isFirst: boolean }, ClientError> {
    return Effect.gen({ self: this }, function* (this: Teller) {
      let isFirst = true
      let last: ClientError = clientError("timeout", what)
      for (let tries = 0; tries < TRIES_MAX; tries++) {
        const asked = yield* Effect.result(
          Effect.flatMap(coordinatorOf(this.#kafka, this.#transactionalId), (node) =>
            this.#kafka.at(toBroker(node), (connection) => Effect.result(ask(connection)))
          )
        )
        const result = asked._tag === "Success" ? asked.success : asked
        if (result._tag === "Success") {
          const { errorCode } = result.success
          const error = brokerError(errorCode, what)
          const again = error.retriable || errorCode === ErrorCode.CONCURRENT_TRANSACTIONS
          if (!again) return { response: result.success, isFirst }
          last = error
          // The other errors are also returned while a change is in progress, which may still take effect. Kafka does
          // the same with NOT_COORDINATOR.
          if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) isFirst = false
        } else {
          last = result.failure
          isFirst = false
        }
        yield* Effect.sleep(exponential(this.#random, this.#world.options.retryMs))
      }
      return yield* last
    })
  }

  #goOn({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): void {
    if (producerId === this.#producer.producerId && producerEpoch === this.#producer.producerEpoch) return
    this.#producer = { producerId, producerEpoch }
    this.#sequences = new Map()
  }

  readonly initialize = Effect.gen({ self: this }, function* (this: Teller) {
    const request = { transactionalId: this.#transactionalId, transactionTimeoutMs: this.#timeoutMs }
    const { response } = yield* this.#ask("InitProducerId", (connection) =>
      connection.requestIn(InitProducerIdApi, 4, request)
    )
    if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "InitProducerId")
    this.#goOn(response)
  })

  /** Runs one transaction. Fails if the producer must be initialized again. */
  readonly transfer = Effect.gen({ self: this }, function* (this: Teller) {
    const { bank } = this.#world
    const id = this.#world.nextTransfer()
    const partitions = this.#random.shuffle(Array.from({ length: BANK_PARTITIONS }, (_, i) => i)).slice(0, 2)
    const offset = Number(id.slice(1))
    bank.begins(id, partitions, this.#transactionalId, offset)
    this.#world.say(() => `${this.#name} ${id} → ${partitions}`)
    const work = Effect.andThen(
      Effect.forEach(partitions, (partition) => this.#send(partition, id)),
      this.#commitOffset(offset)
    )
    const sent = yield* Effect.result(work)
    const commits = sent._tag === "Success" && !this.#random.chance(0.2)
    const { transactionalId, producer } = { transactionalId: this.#transactionalId, producer: this.#producer }
    const { response, isFirst } = yield* this.#ask("EndTxn", (connection) =>
      connection.requestIn(EndTxnApi, this.#versions.end, { transactionalId, ...producer, committed: commits })
    )
    const { errorCode } = response
    this.#world.say(() => `${this.#name} ${id} ${commits ? "commits" : "aborts"}: ${errorCode}`)
    if (errorCode === ErrorCode.NONE) {
      bank.ends(id, commits ? "committed" : "aborted")
      if (this.#versions.end === 5) this.#goOn(response)
      if (sent._tag === "Failure") return yield* sent.failure
      // Transactions v1 share an epoch, so a late copy of this request would end the next one too (KIP-890).
      if (this.#versions.end < 5 && !isFirst)
        return yield* clientError("timeout", `An EndTxn of ${id} may still arrive.`)
      return
    }
    if (ENDED.has(errorCode) && (isFirst || !commits)) bank.ends(id, "aborted")
    return yield* brokerError(errorCode, `Ending ${id}`)
  })

  get #name(): string {
    return `${this.#transactionalId}/${this.#producer.producerId}.${this.#producer.producerEpoch}`
  }

  readonly #send = Effect.fnUntraced({ self: this }, function* (this: Teller, partition: number, id: string) {
    if (this.#versions.produce === 11) yield* this.#join(partition)
    const baseSequence = this.#sequences.get(partition) ?? 0
    const numbers = { ...this.#producer, baseSequence, transactional: true }
    const records = buildBatch([{ value: new TextEncoder().encode(id) }], numbers)
    yield* atLeader(this.#kafka, BANK, partition, (connection) =>
      Effect.gen({ self: this }, function* (this: Teller) {
        const { produceTimeoutMs } = this.#world.options
        const request = {
          transactionalId: this.#transactionalId,
          acks: -1,
          timeoutMs: produceTimeoutMs,
          topicData: [{ name: BANK, partitionData: [{ index: partition, records }] }]
        }
        const response = yield* connection.requestIn(ProduceApi, this.#versions.produce, request, produceTimeoutMs)
        const { errorCode } = response.responses[0]!.partitionResponses[0]!
        if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, `${this.#name} to ${partition}`)
      })
    )
    this.#sequences.set(partition, baseSequence + 1)
  })

  readonly #commitOffset = Effect.fnUntraced({ self: this }, function* (this: Teller, committedOffset: number) {
    const [transactionalId, groupId] = [this.#transactionalId, groupOf(this.#transactionalId)]
    const of = { transactionalId, groupId, ...this.#producer }
    if (this.#versions.produce === 11) {
      const { response } = yield* this.#ask("AddOffsetsToTxn", (connection) =>
        connection.requestIn(AddOffsetsToTxnApi, 3, of)
      )
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "AddOffsetsToTxn")
    }
    const topics = [{ name: BANK, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }]
    yield* this.#kafka.at(toGroup(groupId), (connection) =>
      Effect.flatMap(
        connection.requestIn(TxnOffsetCommitApi, this.#versions.offsets, { ...of, topics }),
        (response) => {
          const { errorCode } = response.topics[0]!.partitions[0]!
          return errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, "TxnOffsetCommit")
        }
      )
    )
  })

  #join(partition: number) {
    const { producerId, producerEpoch } = this.#producer
    return Effect.flatMap(
      this.#ask("AddPartitionsToTxn", (connection) =>
        Effect.map(
          connection.requestIn(AddPartitionsToTxnApi, 3, {
            v3AndBelowTransactionalId: this.#transactionalId,
            v3AndBelowProducerId: producerId,
            v3AndBelowProducerEpoch: producerEpoch,
            v3AndBelowTopics: [{ name: BANK, partitions: [partition] }]
          }),
          (response) => ({
            errorCode: response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode
          })
        )
      ),
      ({ response }) =>
        response.errorCode === ErrorCode.NONE ? Effect.void : brokerError(response.errorCode, "AddPartitionsToTxn")
    )
  }
}

export const teller = (world: ClientWorld, random: Prng) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka()
    for (;;) {
      const one = new Teller(world, kafka, random)
      const life = one.initialize.pipe(
        Effect.andThen(
          Effect.forever(Effect.andThen(Effect.sleep(exponential(random, world.options.produceEveryMs)), one.transfer))
        )
      )
      const ended = yield* Effect.result(life)
      if (ended._tag === "Failure") world.say(() => `a teller restarts: ${ended.failure.message}`)
      yield* Effect.sleep(exponential(random, world.options.retryMs))
    }
  })

/** Consumes one partition up to its last stable offset. */
export const auditor = (world: ClientWorld, random: Prng) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka()
    const partition = random.below(BANK_PARTITIONS)
    for (let offset = 0; ;) {
      const read = yield* Effect.result(readCommitted(kafka, { topic: BANK, partition }, offset))
      if (read._tag === "Failure") yield* Effect.sleep(world.options.retryMs)
      else {
        for (const id of read.success.values) world.bank.reads(id, partition)
        offset = read.success.next
      }
    }
  })

/** Reads and checks all transfers after the cluster has converged. */
export const audit = (world: ClientWorld) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka(10_000)
    const found: Array<ReadonlyArray<string>> = []
    for (let partition = 0; partition < BANK_PARTITIONS; partition++) {
      const end = yield* listOffset(kafka, BANK, partition, LATEST)
      const ids: Array<string> = []
      for (let offset = yield* listOffset(kafka, BANK, partition, EARLIEST); offset < end;) {
        const read = yield* readCommitted(kafka, { topic: BANK, partition }, offset)
        ids.push(...read.values)
        offset = read.next
      }
      found.push(ids)
    }
    world.bank.check(found)
    for (const transactionalId of TRANSACTIONAL_IDS) {
      world.bank.checkOffset(transactionalId, yield* committedOffset(kafka, groupOf(transactionalId), BANK))
    }
  })
