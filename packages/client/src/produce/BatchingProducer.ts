/**
 * An idempotent producer that takes single records. It assigns a topic's records to partitions in the order of the calls.
 * Each partition is then sent in rounds of its own: the records that arrive during one round form the batches of the
 * next, so no record waits for a timer, or for another partition.
 *
 * A withdrawn record is left out of every batch that the broker cannot have yet. If a batch may be stored, a retry must
 * repeat it unchanged. It is retried while any of its records is wanted, and otherwise given up with its producer id.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import type * as Scope from "effect/Scope"
import { creatingOnDemand, needing } from "../admin/Denials.ts"
import { brokerError, type ClientError, clientError, notRetriable } from "../connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"
import { SILENT_MS } from "../connection/Silence.ts"
import { makeProducer, type Producer } from "./Produce.ts"
import { NextRound, WITHDRAWN, type Withdrawable, Withdrawals } from "./Withdrawals.ts"

export interface Stored {
  readonly partition: number
  readonly offset: number
  /** -1 unless the topic uses LogAppendTime. */
  readonly appendTimeMs: number
}

export interface SendOptions {
  readonly partition?: number | undefined
  /** With false, a missing topic is an error even if the broker would create it. */
  readonly create?: boolean
  /** Compresses a record that is too large otherwise. */
  readonly compress?: boolean
}

/** A record that waits for its batch. */
export interface Pending extends SendOptions, Withdrawable {
  /** Read for each try, so it can be built on demand. */
  readonly record: RecordInput
  readonly key: RecordInput["key"]
  readonly bytes: number
  /** Called exactly once, also if the record is withdrawn. */
  settle(result: Exit.Exit<Stored, ClientError>): void
  /** Called if the record is too large. Returns whether it is smaller now. */
  shrink?(): boolean
}

/** Forgets its record once that is settled, so that a large round frees its memory as it goes. */
class Slot implements Withdrawable {
  pending: Pending | undefined

  constructor(pending: Pending) {
    this.pending = pending
  }

  get isWithdrawn(): boolean {
    return this.pending?.isWithdrawn ?? true
  }
}

/** A partition that is being sent. It has one round in flight, which keeps its records in order. */
interface Lane {
  readonly waiting: NextRound<Slot>
  topicId: string
  /** When the batch in flight, or the one before it, was sent. */
  sentAtMs: number
  fiber?: Fiber.Fiber<void>
}

/** Batches are small because a share fetch gets the whole batch, even for one record. */
const BATCH_BYTES_MAX = 32 * 1024
/** For a caller that names the partition, as in a wait topic, which is read in order. */
const ORDERED_BATCH_BYTES_MAX = 128 * 1024
const RECORD_BYTES_MAX = 64 * 1024 * 1024
const AT_ONCE = { startImmediately: true }
const RECORD_OVERHEAD_BYTES = 64
const SLOW_SEND_MS = 250
const METADATA_AGE_MS_MAX = 30_000
/** About three seconds of retries. Kafka reports a topic as unknown while it creates it. */
const UNKNOWN_TOPIC_TRIES = 10

export const sizeOf = ({ key, value, headers = [] }: RecordInput): number =>
  headers.reduce(
    (sum, header) => sum + header.key.length + (header.value?.length ?? 0),
    RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  )

/** Returns a topic's current metadata. If it is configured to, the broker creates a missing one as a job topic. */
export const ensureTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  create = true
): Effect.fn.Return<TopicMetadata, ClientError> {
  let tries = 0
  return yield* client
    .atAny(() =>
      Effect.flatMap(client.metadata([name], create, create), ({ topics: [topic] }) => {
        if (topic?.errorCode === ErrorCode.NONE) return Effect.succeed(topic)
        const code = topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if (code === ErrorCode.INVALID_TOPIC_EXCEPTION) {
          const advice = /^(?!\.\.?$)[\w.-]{1,249}$/.test(name)
            ? 'it collides with a topic whose name differs only in "." and "_". Use that topic, or another name.'
            : 'use up to 249 ASCII letters, digits, ".", "_" and "-".'
          return brokerError(code, `Topic ${name}`, advice)
        }
        if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return brokerError(code, `Topic ${name}`)
        const error = brokerError(code, `Topic ${name}`, "it was not created automatically. Create the topic first.")
        return ++tries < UNKNOWN_TOPIC_TRIES ? error : notRetriable(error)
      })
    )
    .pipe(creatingOnDemand(client, name))
})

const mayCreate = (slots: ReadonlyArray<Slot>): boolean =>
  slots.some((slot) => !slot.isWithdrawn && slot.pending!.create !== false)

const isAnyWanted = (slots: ReadonlyArray<Slot>): boolean => slots.some((slot) => !slot.isWithdrawn)

function settle(slot: Slot, result: Exit.Exit<Stored, ClientError>): void {
  const { pending } = slot
  slot.pending = undefined
  pending?.settle(result)
}

/** Settles the withdrawn records, and returns those that still wait. */
const wantedOf = (slots: ReadonlyArray<Slot>): Array<Slot> =>
  slots.filter((slot) => {
    if (slot.isWithdrawn) settle(slot, Exit.fail(WITHDRAWN))
    return slot.pending !== undefined
  })

/** Runs `send`, and passes its failure to the records that it has not stored. */
const orFail = (slots: ReadonlyArray<Slot>, send: Effect.Effect<void, ClientError>): Effect.Effect<void> =>
  Effect.catchCause(send, (cause) =>
    Effect.sync(() => {
      for (const slot of slots) settle(slot, Exit.failCause(cause))
    })
  )

/** Runs for each topic that the producer may create, whenever it has new metadata of it. A failure fails the records. */
type BeforeWrite = (topic: TopicMetadata) => Effect.Effect<unknown, ClientError>

export class BatchingProducer {
  /** The owner of a `Pending` notes here that it is withdrawn. */
  readonly withdrawals: Withdrawals = new Withdrawals()
  readonly #client: KafkaClient
  readonly #scope: Scope.Scope
  /** The records that wait for their topic's metadata. */
  readonly #rounds = new Map<string, NextRound<Slot>>()
  /** By topic and partition. */
  readonly #lanes = new Map<string, Map<number, Lane>>()
  readonly #topics = new Map<string, { refreshAtMs: number; turn: number; topicId?: string }>()
  readonly #beforeWrite: BeforeWrite | undefined
  #current: Producer | undefined

  /** A send that is pending when `scope` closes never completes. */
  constructor(client: KafkaClient, scope: Scope.Scope, beforeWrite?: BeforeWrite) {
    this.#client = client
    this.#beforeWrite = beforeWrite
    this.#scope = scope
  }

  /**
   * Completes when the record is committed. Records with the same key are stored in the order of the calls. Any number
   * can wait while the broker makes progress. If a batch times out, the rest of its partition's round fails with it.
   * An interruption withdraws the record.
   */
  send(topic: string, record: RecordInput, options?: SendOptions): Effect.Effect<Stored, ClientError> {
    return Effect.suspend(() => {
      const stored = Deferred.makeUnsafe<Stored, ClientError>()
      const pending = {
        ...options,
        record,
        key: record.key,
        bytes: sizeOf(record),
        isWithdrawn: false,
        settle: (result: Exit.Exit<Stored, ClientError>) => Deferred.doneUnsafe(stored, result)
      }
      const withdraw = Effect.sync(() => {
        pending.isWithdrawn = true
        this.withdrawals.note()
      })
      // An interruption between adding the first record and starting its rounds would stall the topic for good.
      const added = Effect.uninterruptible(Effect.suspend(() => this.#add(topic, pending) ?? Effect.void))
      return Effect.onInterrupt(Effect.andThen(added, Deferred.await(stored)), () => withdraw)
    })
  }

  /** Like `send`, for a caller without a fiber. */
  enqueue(topic: string, pending: Pending): void {
    const drain = this.#add(topic, pending)
    if (drain !== undefined) Effect.runFork(drain)
  }

  /** Returns the effect that starts the topic's rounds, unless they are running. */
  #add(topic: string, pending: Pending): Effect.Effect<unknown> | undefined {
    if (pending.bytes > RECORD_BYTES_MAX) {
      const message = `Cannot send to ${topic}: the record has more than 64 MiB. Send a smaller one.`
      pending.settle(Exit.fail(clientError("unsupported", message)))
      return undefined
    }
    const round = this.#rounds.get(topic) ?? new NextRound(wantedOf)
    round.add(new Slot(pending))
    if (this.#rounds.has(topic)) return undefined
    this.#rounds.set(topic, round)
    return Effect.forkIn(this.#drain(topic, round), this.#scope)
  }

  #drain(topic: string, waiting: NextRound<Slot>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      while (!waiting.isEmpty) {
        const round = waiting.take()
        if (round.length > 0) yield* orFail(round, this.#assign(topic, round))
      }
      this.#rounds.delete(topic)
    })
  }

  readonly #producer: Effect.Effect<Producer, ClientError> = Effect.gen({ self: this }, function* () {
    this.#current ??= yield* makeProducer(this.#client, { idempotent: true })
    return this.#current
  })

  /** Passes records to the lanes of their partitions. `isReturned` is true for those from the lane of a deleted topic. */
  #assign(topic: string, round: ReadonlyArray<Slot>, isReturned = false): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const client = this.#client
      const nowMs = yield* monotonicMs
      // The first turn is random, so that short-lived producers do not all use one partition.
      const state = this.#topics.get(topic) ?? { refreshAtMs: 0, turn: runtime.randomBytes(1)[0]! }
      const create = mayCreate(round)
      const isStale = nowMs >= state.refreshAtMs
      const writing = needing(client, onTopic("WRITE", topic))
      const ensured = () => this.withdrawals.whileWanted(round, writing(ensureTopic(client, topic, create)))
      const found = yield* isStale ? ensured() : Effect.catch(client.placement(topic), ensured)
      const { topicId, partitions } = found
      if (create && this.#beforeWrite && (isStale || state.topicId !== topicId))
        yield* this.withdrawals.whileWanted(round, this.#beforeWrite(found))
      state.topicId = topicId
      if (isStale) state.refreshAtMs = nowMs + METADATA_AGE_MS_MAX
      this.#topics.set(topic, state)
      // Request one producer id, instead of one per partition.
      yield* writing(this.#producer)
      // Records that are about to return from a deleted topic's partition are older than these.
      for (const [partition, lane] of isReturned ? [] : [...(this.#lanes.get(topic) ?? [])])
        if (lane.topicId !== topicId && partition >= partitions.length && lane.fiber) yield* Fiber.await(lane.fiber)
      const lanes = this.#lanes.get(topic)
      const withLeader = partitions.filter(({ leaderId }) => leaderId >= 0)
      const moving = withLeader.filter((one) => nowMs < (lanes?.get(one.partitionIndex)?.sentAtMs ?? nowMs) + SILENT_MS)
      const led = moving.length > 0 ? moving : withLeader
      const batches = Map.groupBy(wantedOf(round), ({ pending }) => {
        const { key, partition } = pending!
        if (partition !== undefined) return partition
        return key == null
          ? (led[state.turn++ % led.length]?.partitionIndex ?? 0)
          : partitionOfKey(key, partitions.length)
      })
      for (const [partition, batch] of batches) {
        const ofTopic = this.#lanes.get(topic) ?? new Map<number, Lane>()
        const known = ofTopic.get(partition)
        const lane = known ?? { waiting: new NextRound(wantedOf), topicId, sentAtMs: nowMs }
        this.#lanes.set(topic, ofTopic.set(partition, lane))
        lane.topicId = topicId
        for (const slot of batch) lane.waiting.add(slot)
        if (known === undefined)
          lane.fiber = yield* Effect.forkIn(this.#sendLane(topic, partition, lane), this.#scope, AT_ONCE)
      }
    })
  }

  #sendLane(topic: string, partition: number, lane: Lane): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      while (!lane.waiting.isEmpty) {
        const round = lane.waiting.take()
        if (round.length > 0) yield* orFail(round, this.#sendWatched(topic, lane.topicId, partition, round))
      }
      const lanes = this.#lanes.get(topic)!
      lanes.delete(partition)
      if (lanes.size === 0) this.#lanes.delete(topic)
    })
  }

  /** Sends a batch. If that is slow because the topic was deleted, sends it to the topic's successor. */
  #sendWatched(
    topic: string,
    topicId: string,
    partition: number,
    batch: ReadonlyArray<Slot>
  ): Effect.Effect<void, ClientError> {
    const isGone = Effect.sleep(SLOW_SEND_MS).pipe(
      Effect.andThen(() => this.withdrawals.whileWanted(batch, ensureTopic(this.#client, topic, mayCreate(batch)))),
      Effect.matchEffect({
        // If the new topic has the partition, the retries of the send reach it.
        onSuccess: (now) =>
          now.topicId !== topicId && partition >= now.partitions.length ? Effect.succeed(true) : Effect.never,
        onFailure: (error) => {
          // The send reports any other failure itself.
          if (error.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || mayCreate(batch)) return Effect.never
          // The interrupted batch may have used its sequence number.
          this.#current = undefined
          return error
        }
      })
    )
    return Effect.flatMap(
      Effect.raceFirst(Effect.as(this.#sendBatch(topic, partition, batch), false), isGone),
      (gone) => (gone ? this.#assign(topic, wantedOf(batch), true) : Effect.void)
    )
  }

  #sendBatch(
    topic: string,
    partition: number,
    slots: ReadonlyArray<Slot>,
    isRetry = false,
    codec?: Codec
  ): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      let batch = wantedOf(slots)
      if (batch.length === 0) return
      const inHalves = () =>
        Effect.andThen(
          this.#sendBatch(topic, partition, batch.slice(0, batch.length >> 1)),
          this.#sendBatch(topic, partition, batch.slice(batch.length >> 1))
        )
      const first = batch[0]!.pending!
      const bytesMax = first.partition === undefined ? BATCH_BYTES_MAX : ORDERED_BATCH_BYTES_MAX
      if (batch.length > 1 && batch.reduce((sum, { pending }) => sum + pending!.bytes, 0) > bytesMax)
        return yield* inHalves()
      const timestamp = yield* Clock.currentTimeMillis
      this.#lanes.get(topic)!.get(partition)!.sentAtMs = yield* monotonicMs
      const producer = yield* this.#producer
      const take = () => {
        batch = wantedOf(batch)
        return batch.map(({ pending }) => ({ timestamp, ...pending!.record }))
      }
      let mayBeStored = false
      const onUnsure = (): void => {
        mayBeStored = true
      }
      const draft = { take, onUnsure, isWanted: () => isAnyWanted(batch) }
      const result = yield* Effect.result(producer.send(topic, partition, draft, codec))
      if (result._tag === "Success") {
        const { baseOffset, logAppendTimeMs: appendTimeMs } = result.success
        for (const [index, slot] of batch.entries())
          settle(slot, Exit.succeed({ partition, offset: baseOffset + index, appendTimeMs }))
        return
      }
      const { code } = result.failure
      if (code === ErrorCode.MESSAGE_TOO_LARGE) {
        if (batch.length > 1) return yield* inHalves()
        const only = batch[0]!.pending!
        if (only.compress && codec === undefined)
          return yield* this.#sendBatch(topic, partition, batch, isRetry, Codec.GZIP)
        return yield* only.shrink?.()
          ? this.#sendBatch(topic, partition, batch, isRetry)
          : orFail(batch, result.failure)
      }
      // An invalid record, such as one without a key in a compacted topic, must not fail the others.
      if (code === ErrorCode.INVALID_RECORD) return yield* batch.length > 1 ? inHalves() : orFail(batch, result.failure)
      if (!mayBeStored && !isAnyWanted(batch)) return yield* orFail(batch, result.failure)
      // The batch may be stored after all. The broker would then drop the next one, with the same sequence number.
      if (this.#current === producer) this.#current = undefined
      this.#topics.delete(topic)
      // The records after this batch must not fail because it was given up.
      if (!isAnyWanted(batch)) return yield* orFail(batch, result.failure)
      const isForgotten = code === ErrorCode.UNKNOWN_PRODUCER_ID || code === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
      return yield* isForgotten && !isRetry ? this.#sendBatch(topic, partition, batch, true) : result.failure
    })
  }
}
