/** The records that a member holds at one leader, and the acknowledgements that it owes for them. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ShareFetchResponse } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { AcknowledgeType, STANDS_FOR } from "@chronik-effect/core/share/Acknowledgements.ts"
import type { SharePartitionId } from "@chronik-effect/core/share/StateCommands.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import { collectRecords, visitBatches } from "../consume/Fetch.ts"

const ACKNOWLEDGE_TYPES = {
  gap: AcknowledgeType.GAP,
  accept: AcknowledgeType.ACCEPT,
  release: AcknowledgeType.RELEASE,
  reject: AcknowledgeType.REJECT,
  renew: AcknowledgeType.RENEW
} as const
export type Outcome = "accept" | "release" | "reject"

/** What an acknowledgement stands for, such as the accept of a record that is stored elsewhere. Apache Kafka ignores it. */
export type StandsFor = keyof typeof STANDS_FOR

export interface Delivery {
  readonly topic: string
  readonly partition: number
  readonly record: ReadRecord
  /** Starts at 1. */
  readonly deliveryCount: number
  /** Fails if the member loses the record's lock, and otherwise never completes. */
  readonly lost: Effect.Effect<never, ClientError>
  /** Sets the one function to call if the lock is lost. Unlike `lost`, it needs no fiber. */
  readonly onLost: (listener: (error: ClientError) => void) => void
  /**
   * Completes when the leader has confirmed the acknowledgement. Only the first outcome counts. `onSilent` is called once
   * if the leader is silent meanwhile.
   */
  readonly acknowledge: (
    outcome: Outcome,
    standsFor?: StandsFor,
    onSilent?: () => void
  ) => Effect.Effect<void, ClientError>
}

/** The lock of one record, or of a range of offsets without readable records. */
export interface Lock extends SharePartitionId {
  readonly key: string
  readonly firstOffset: number
  readonly lastOffset: number
  readonly ended: Deferred.Deferred<void, ClientError>
  /** What to send next. It is `renew` until the record has an outcome. */
  type: keyof typeof ACKNOWLEDGE_TYPES
  standsFor: number
  lostBy?: ClientError
  onLost?: (error: ClientError) => void
  onSilent?: (() => void) | undefined
  lockedAtMs: number
  /** Whether it was part of a request that failed because one of its locks was lost. */
  isSuspect: boolean
}

export type Acknowledgement = Readonly<
  Pick<Lock, "topicId" | "partition" | "firstOffset" | "lastOffset" | "type" | "standsFor">
> & { readonly lock: Lock }
type FetchedPartition = Pick<
  ShareFetchResponse["responses"][number]["partitions"][number],
  "partitionIndex" | "records" | "acquiredRecords"
>

const expired = (): ClientError => clientError("timeout", "The lock expired before it was renewed.")

interface AcknowledgementBatch {
  readonly firstOffset: number
  lastOffset: number
  readonly acknowledgeTypes: ReadonlyArray<number>
  readonly standsFor: number
}

/** Encodes the acknowledgements of one partition. Adjacent accepts share a batch. */
export function batchesOf(due: ReadonlyArray<Acknowledgement>): ReadonlyArray<AcknowledgementBatch> {
  const batches: Array<AcknowledgementBatch> = []
  for (const { firstOffset, lastOffset, type, standsFor } of due) {
    const last = batches.at(-1)
    const isAlike =
      type === "accept" && last?.acknowledgeTypes[0] === AcknowledgeType.ACCEPT && last.standsFor === standsFor
    if (isAlike && last.lastOffset + 1 === firstOffset) last.lastOffset = lastOffset
    else batches.push({ firstOffset, lastOffset, standsFor, acknowledgeTypes: [ACKNOWLEDGE_TYPES[type]] })
  }
  return batches
}

export class Locks {
  /** The lock duration, as the leader last reported it. */
  durationMs = 30_000
  #locks = new Map<string, Lock>()
  readonly #renews: boolean
  readonly #wake: () => void

  constructor(renews: boolean, wake: () => void) {
    this.#renews = renews
    this.#wake = wake
  }

  get size(): number {
    return this.#locks.size
  }

  get hasSuspects(): boolean {
    return [...this.#locks.values()].some(({ isSuspect }) => isSuspect)
  }

  /** When the oldest lock without an outcome was acquired or renewed. Infinite if there is none. */
  get oldestMs(): number {
    let oldestMs = Number.POSITIVE_INFINITY
    for (const lock of this.#locks.values()) if (lock.type === "renew") oldestMs = Math.min(oldestMs, lock.lockedAtMs)
    return oldestMs
  }

  get renewAtMs(): number {
    return this.#renews ? this.oldestMs + this.durationMs / 3 : Number.POSITIVE_INFINITY
  }

  /** Appends the acquired records of a response to `deliveries`. Returns an error if a batch is unreadable. */
  acquire(
    { topic, topicId }: { readonly topic: string; readonly topicId: string },
    fetched: FetchedPartition,
    nowMs: number,
    deliveries: Array<Delivery>
  ): ClientError | undefined {
    const partition = fetched.partitionIndex
    const ranges = fetched.acquiredRecords.toSorted((a, b) => a.firstOffset - b.firstOffset)
    const records: Array<ReadRecord> = []
    let range = 0
    const isAcquired = (offset: number) => {
      while (range < ranges.length && ranges[range]!.lastOffset < offset) range++
      return range < ranges.length && ranges[range]!.firstOffset <= offset
    }
    const end = visitBatches({ ...fetched, abortedTransactions: null }, 0, collectRecords(records, isAcquired))
    // A gap is never delivered again, so offsets that may have an unreadable record are released instead.
    const missing = typeof end === "number" ? "gap" : "release"
    const hold = (firstOffset: number, lastOffset: number, type: Lock["type"]): Lock => {
      const key = `${topicId}:${partition}:${firstOffset}`
      const ended: Lock["ended"] = Deferred.makeUnsafe()
      const lock = {
        topicId,
        partition,
        firstOffset,
        lastOffset,
        key,
        ended,
        type,
        standsFor: 0,
        lockedAtMs: nowMs,
        isSuspect: false
      }
      const previous = this.#locks.get(key)
      if (previous !== undefined) this.#end(previous, expired())
      this.#locks.set(key, lock)
      return lock
    }
    let index = 0
    for (const { firstOffset, lastOffset, deliveryCount } of ranges) {
      let next = firstOffset
      while (index < records.length && records[index]!.offset <= lastOffset) {
        const record = records[index++]!
        if (next < record.offset) hold(next, record.offset - 1, missing)
        deliveries.push(this.#deliveryOf(topic, hold(record.offset, record.offset, "renew"), record, deliveryCount))
        next = record.offset + 1
      }
      if (next <= lastOffset) hold(next, lastOffset, missing)
    }
    return typeof end === "number" ? undefined : end
  }

  #deliveryOf(topic: string, lock: Lock, record: ReadRecord, deliveryCount: number): Delivery {
    const ended = Deferred.await(lock.ended)
    const acknowledge = (outcome: Outcome, standsFor?: StandsFor, onSilent?: () => void) =>
      Effect.suspend(() => {
        lock.onSilent = onSilent
        if (lock.type === "renew")
          Object.assign(lock, { type: outcome, standsFor: standsFor ? STANDS_FOR[standsFor] : 0 })
        this.#wake()
        return ended
      })
    return {
      topic,
      partition: lock.partition,
      record,
      deliveryCount,
      lost: Effect.andThen(ended, Effect.never),
      onLost: (listener) => {
        lock.onLost = listener
        if (lock.lostBy !== undefined) listener(lock.lostBy)
      },
      acknowledge
    }
  }

  /** Returns the acknowledgements of the next request, in offset order. */
  due(nowMs: number): ReadonlyArray<Acknowledgement> {
    const all = [...this.#locks.values()]
    const suspect = all.find(({ isSuspect }) => isSuspect)
    const renews = nowMs >= this.renewAtMs
    const due = suspect === undefined ? all.filter(({ type }) => renews || type !== "renew") : [suspect]
    return due
      .map((lock) => {
        const { topicId, partition, firstOffset, lastOffset, type, standsFor } = lock
        return { topicId, partition, firstOffset, lastOffset, type, standsFor, lock }
      })
      .sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** Applies the result of one partition. Its acknowledgements fail together, so they are then retried one by one. */
  settle(sent: ReadonlyArray<Acknowledgement>, sentAtMs: number, error: ClientError | undefined): void {
    for (const { lock, type } of sent) {
      lock.isSuspect = error?.code === ErrorCode.INVALID_RECORD_STATE && sent.length > 1
      if (lock.isSuspect) continue
      if (error === undefined && type === "renew") lock.lockedAtMs = sentAtMs
      else this.#end(lock, error)
    }
  }

  /** Tells those who wait for a confirmation that the leader is silent. */
  noteSilence(): void {
    for (const lock of [...this.#locks.values()]) {
      const { onSilent } = lock
      lock.onSilent = undefined
      onSilent?.()
    }
  }

  releaseAll(): void {
    for (const lock of this.#locks.values()) if (lock.type === "renew") lock.type = "release"
  }

  expire(nowMs: number): void {
    if (nowMs < this.oldestMs + this.durationMs) return
    this.lose(expired(), ({ type, lockedAtMs }) => type === "renew" && nowMs >= lockedAtMs + this.durationMs)
  }

  lose(error: ClientError, isLost: (lock: Lock) => boolean = () => true): void {
    for (const lock of [...this.#locks.values()].filter(isLost)) this.#end(lock, error)
  }

  #end(lock: Lock, error: ClientError | undefined): void {
    this.#locks.delete(lock.key)
    // V8 keeps the deleted entries of an old map or set until a full collection, which doubles the time spent on garbage.
    if (this.#locks.size === 0) this.#locks = new Map()
    if (error !== undefined && !Deferred.isDoneUnsafe(lock.ended)) {
      lock.lostBy = error
      lock.onLost?.(error)
    }
    Deferred.doneUnsafe(lock.ended, error === undefined ? Effect.void : Effect.fail(error))
  }
}
