/**
 * The committed offsets of one group: topic → partition → latest commit.
 *
 * The offsets change only when records are replayed. Offsets written in a transaction stay pending until the transaction
 * ends. Meanwhile their partitions are *unstable*, and clients that require stable offsets get an error.
 *
 * The last record written wins, not the last transaction to complete. If a non-transactional commit follows a
 * transactional offset, it wins even if the transaction commits later. Likewise, deleting an offset also deletes the
 * pending offsets. This matches compaction, which keeps the newest record for each partition, so a coordinator that
 * loads the log later reaches the same state.
 */

import type { Room } from "../../memory/MemoryAccount.ts"
import { textBytes } from "../../memory/StateKinds.ts"
import type { CommittedOffset } from "../model/GroupRecord.ts"
import { type LogStart, lossAfter, type OffsetMove, withLoss } from "../model/UnreadLoss.ts"
import { firstMove, type MoveLog } from "./Moves.ts"
import { OffsetMoves } from "./OffsetMoves.ts"

const key = (topic: string, partition: number): string => `${partition}/${topic}`

interface PendingOffset {
  readonly value: CommittedOffset
  /** The position of its record in replay order. */
  readonly order: number
}

interface Unstable {
  readonly topic: string
  readonly partition: number
  /** The number of open transactions that wrote an offset for this partition. */
  writers: number
  /**
   * The replay position of the current offset, if it was written while the partition was unstable. A pending offset
   * with an earlier position is discarded when its transaction commits.
   */
  countsFrom: number
}

/** The estimated memory of the offsets in several tables. */
export interface OffsetMemory {
  bytes: number
  readonly room: Room
}

const TOPIC_BYTES = 250
const OFFSET_BYTES = 110
const LOSS_BYTES = 100
/** What an offset takes besides while its transaction is open. */
const PENDING_BYTES = 300
/** A commit may always replace an offset's metadata with this many characters. */
const ORDINARY_METADATA_LENGTH = 128

export const offsetBytes = (offset: CommittedOffset | null | undefined): number =>
  offset == null ? 0 : OFFSET_BYTES + textBytes(offset.metadata) + (offset.loss ? LOSS_BYTES : 0)

const pendingBytes = (pending: PendingOffset | undefined): number =>
  pending === undefined ? 0 : PENDING_BYTES + offsetBytes(pending.value)

/** Takes a commit that has replaced another one. */
export type OnRecommit = (topic: string, partition: number, before: CommittedOffset, after: CommittedOffset) => void

export class OffsetTable {
  readonly #topics = new Map<string, Map<number, CommittedOffset>>()
  /** Undefined until a partition gets its second commit. */
  #moves: OffsetMoves | undefined
  /** producerId → the pending offsets of its open transaction, by key. */
  readonly #open = new Map<number, Map<string, PendingOffset>>()
  readonly #unstable = new Map<string, Unstable>()
  readonly #memory: OffsetMemory
  #replayed = 0

  constructor(memory: OffsetMemory) {
    this.#memory = memory
  }

  get size(): number {
    let size = 0
    for (const partitions of this.#topics.values()) size += partitions.size
    return size
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0 && !this.hasUnstable
  }

  get hasUnstable(): boolean {
    return this.#unstable.size > 0
  }

  get(topic: string, partition: number): CommittedOffset | undefined {
    return this.#topics.get(topic)?.get(partition)
  }

  /** Returns the bytes for which a commit needs room. An ordinary commit that replaces an offset needs none. */
  growthBy(topic: string, partition: number, value: CommittedOffset): number {
    const before = this.get(topic, partition)
    if (before !== undefined && value.metadata.length <= ORDINARY_METADATA_LENGTH) return 0
    return Math.max(0, offsetBytes(value) - offsetBytes(before))
  }

  set(topic: string, partition: number, value: CommittedOffset | null, onRecommit?: OnRecommit): void {
    const at = key(topic, partition)
    const unstable = this.#unstable.get(at)
    if (unstable !== undefined) {
      unstable.countsFrom = ++this.#replayed
      if (value === null) this.#discardPending(at)
    }
    this.#put(topic, partition, value, onRecommit)
  }

  /** Counts the loss of an earlier commit, which the next one stores. Returns the number of records. */
  countLoss(topic: string, partition: number, move: OffsetMove, log: LogStart): number {
    const before = this.get(topic, partition)
    const loss = before && lossAfter(before.loss, move, log)
    if (before === undefined || loss === undefined) return 0
    const after = { ...before, loss }
    this.#topics.get(topic)!.set(partition, after)
    this.#memory.bytes += offsetBytes(after) - offsetBytes(before)
    return loss.records - (before.loss?.records ?? 0)
  }

  /** Returns the changes of a committed offset. A commit that repeats the offset is none. */
  movesOf(topic: string, partition: number): MoveLog<number> | undefined {
    const commit = this.get(topic, partition)
    return commit && (this.#moves?.get(topic, partition) ?? firstMove(commit.offset, commit.commitTimestamp))
  }

  /** Whether the cache has had no room for the partition's moves, so that `movesOf` knows only its last commit. */
  lacksMoves(topic: string, partition: number): boolean {
    return this.#moves?.lacks(topic, partition) === true
  }

  #noteMove(topic: string, partition: number, before: CommittedOffset, value: CommittedOffset | null): void {
    if (value === null || value.offset < before.offset) this.#moves?.delete(topic, partition, before.commitTimestamp)
    else {
      this.#moves ??= new OffsetMoves(this.#memory.room)
      this.#moves.add(topic, partition, before, value)
    }
  }

  #put(topic: string, partition: number, written: CommittedOffset | null, onRecommit?: OnRecommit): void {
    const partitions = this.#topics.get(topic)
    const before = partitions?.get(partition)
    // The total may have grown since the commit was planned.
    const value = before && written ? withLoss(before, written, undefined) : written
    if (before !== undefined) this.#noteMove(topic, partition, before, value)
    if (before && value) onRecommit?.(topic, partition, before, value)
    this.#memory.bytes -= offsetBytes(before) + this.#topics.size * TOPIC_BYTES
    if (value !== null) {
      if (partitions === undefined) this.#topics.set(topic, new Map([[partition, value]]))
      else partitions.set(partition, value)
    } else if (partitions?.delete(partition) && partitions.size === 0) this.#topics.delete(topic)
    this.#memory.bytes += offsetBytes(value) + this.#topics.size * TOPIC_BYTES
  }

  #discardPending(at: string): void {
    this.#unstable.delete(at)
    for (const [producerId, pending] of this.#open) {
      this.#memory.bytes -= pendingBytes(pending.get(at))
      if (pending.delete(at) && pending.size === 0) this.#open.delete(producerId)
    }
  }

  /** Whether an open transaction has written an offset for the partition. */
  isUnstable(topic: string, partition: number): boolean {
    return this.#unstable.has(key(topic, partition))
  }

  setPending(producerId: number, topic: string, partition: number, value: CommittedOffset): void {
    const at = key(topic, partition)
    const pending = this.#open.getOrInsertComputed(producerId, () => new Map())
    const unstable = this.#unstable.getOrInsert(at, { topic, partition, writers: 0, countsFrom: 0 })
    if (!pending.has(at)) unstable.writers++
    const next = { value, order: ++this.#replayed }
    this.#memory.bytes += pendingBytes(next) - pendingBytes(pending.get(at))
    pending.set(at, next)
  }

  /** Applies or discards a transaction's pending offsets when its marker is replayed. */
  endTransaction(producerId: number, committed: boolean, onRecommit?: OnRecommit): void {
    const pending = this.#open.get(producerId)
    if (pending === undefined) return
    this.#open.delete(producerId)
    for (const [at, { value, order }] of pending) {
      this.#memory.bytes -= pendingBytes({ value, order })
      const unstable = this.#unstable.get(at)!
      if (--unstable.writers === 0) this.#unstable.delete(at)
      if (!committed || order < unstable.countsFrom) continue
      unstable.countsFrom = order
      this.#put(unstable.topic, unstable.partition, value, onRecommit)
    }
  }

  *entries(): IterableIterator<readonly [topic: string, partition: number, value: CommittedOffset]> {
    for (const [topic, partitions] of this.#topics) {
      for (const [partition, value] of partitions) yield [topic, partition, value]
    }
  }

  get byTopic(): ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>> {
    return this.#topics
  }

  topics(): IterableIterator<string> {
    return this.#topics.keys()
  }

  partitionsOf(topic: string): ReadonlyArray<number> {
    return [...(this.#topics.get(topic)?.keys() ?? [])]
  }

  /** Yields the partitions that have a committed or pending offset. A deletion must cover all of them. */
  *partitionsWithOffsets(): IterableIterator<readonly [topic: string, partition: number]> {
    for (const [topic, partition] of this.entries()) yield [topic, partition]
    for (const { topic, partition } of this.#unstable.values()) {
      if (this.get(topic, partition) === undefined) yield [topic, partition]
    }
  }

  /** Returns the topics that have a committed or pending offset. */
  topicsWithOffsets(): ReadonlySet<string> {
    const topics = new Set(this.#topics.keys())
    for (const { topic } of this.#unstable.values()) topics.add(topic)
    return topics
  }

  /** Returns the partitions of one topic that have a committed or pending offset. */
  partitionsWithOffsetsOf(topic: string): ReadonlyArray<number> {
    const partitions = new Set(this.partitionsOf(topic))
    for (const one of this.#unstable.values()) if (one.topic === topic) partitions.add(one.partition)
    return [...partitions]
  }
}
