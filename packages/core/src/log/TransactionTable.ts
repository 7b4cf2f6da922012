/**
 * The transactions in one partition's log: which are open, which were aborted, and where `read_committed` consumers
 * must stop.
 *
 * Like the producer state that owns it, the table derives only from the log. A transaction opens with its first batch
 * and ends with a marker. Until the marker is committed, the transaction is *unreplicated*: a failover may truncate the
 * marker, which reopens the transaction. The table can undo only the markers above the high watermark. If a truncation
 * removes a committed marker, the state is rebuilt from the log.
 *
 * An aborted transaction is kept as long as its records exist. Consumers need the list because committed and aborted
 * records are interleaved.
 *
 * The table uses about 100 bytes of memory per open or aborted transaction.
 */
import { assert, costlyAssertions } from "../base/Assert.ts"
import { readInt32, readInt64, writeInt32, writeInt64 } from "../base/Bytes.ts"
import type { TransactionMarker } from "../record/ControlRecord.ts"
import { ProducerMarks } from "./ProducerMarks.ts"

export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
  /** The offset of the abort marker. */
  readonly lastOffset: number
  /**
   * The last stable offset when the marker was written. Transactions that end after the marker have no records below
   * this offset.
   */
  readonly lastStableOffset: number
}

interface Ended {
  readonly producerId: number
  readonly firstOffset: number
  readonly markerOffset: number
}

const NONE = -1
const HEADER_BYTES = 32

export class TransactionTable {
  /**
   * Maps producer id to first offset. Insertion order is offset order, so the first entry is the oldest transaction.
   */
  #open = new Map<number, number>()
  /** Ended transactions whose marker is not committed yet, in marker order. */
  #unreplicated: Array<Ended> = []
  /** Aborted transactions in marker order. */
  #aborted: Array<AbortedTransaction> = []
  /** The producer epochs and coordinator epochs that markers have set. Public only for `ProducerState`. */
  readonly marks = new ProducerMarks()
  /** Batches below this offset were already applied, and are ignored if passed again. */
  #appliedTo = 0
  /** Markers below this offset are committed and have been removed from `#unreplicated`. */
  #replicatedTo = 0

  /**
   * A counter that is incremented when aborted transactions are removed. If it changes during a fetch, the fetch must
   * discard the records that it has read.
   */
  cleanings = 0

  /** Whether the partition has never had a transaction, which is true for nearly all partitions. */
  get isEmpty(): boolean {
    return this.#appliedTo === 0
  }
  get openCount(): number {
    return this.#open.size
  }
  get aborted(): ReadonlyArray<AbortedTransaction> {
    return this.#aborted
  }

  /** The offset of the last marker, or -1 if a transaction is open. It is still known after the marker has expired. */
  get lastMarker(): number {
    return this.#open.size === 0 ? this.#appliedTo - 1 : NONE
  }

  /** Returns the producer whose open transaction starts at `offset`, or is the oldest and starts before it. */
  producerAt(offset: number): number | undefined {
    for (const [producerId, firstOffset] of this.#open) return firstOffset <= offset ? producerId : undefined
    return undefined
  }

  /** Returns the first offset of the producer's open transaction, or -1 if it has none. */
  firstOffsetOf(producerId: number): number {
    return this.#open.get(producerId) ?? NONE
  }

  /** Returns whether the producer's batch at `offset` belongs to its open transaction. */
  isInOpen(producerId: number, offset: number): boolean {
    const firstOffset = this.firstOffsetOf(producerId)
    return firstOffset !== NONE && firstOffset <= offset
  }

  /**
   * Returns the epoch of the coordinator that ended the producer's last transaction, or -1 if unknown. Coordinators
   * with an older epoch are fenced.
   */
  coordinatorEpochOf(producerId: number): number {
    return this.marks.coordinatorEpochOf(producerId)
  }

  /** Records a transactional batch at `baseOffset`. */
  onBatch(producerId: number, baseOffset: number): void {
    if (baseOffset < this.#appliedTo) return
    this.#appliedTo = baseOffset + 1
    this.#open.getOrInsert(producerId, baseOffset)
  }

  /**
   * Records a batch at `baseOffset` that has no sequence number and is not a marker. `opens` is true if the batch
   * belongs to a transaction.
   */
  onUnsequencedBatch(producerId: number, epoch: number, baseOffset: number, opens: boolean): void {
    if (baseOffset < this.#appliedTo) return
    this.marks.add(producerId, baseOffset, epoch, this.coordinatorEpochOf(producerId))
    if (opens) this.onBatch(producerId, baseOffset)
    this.#appliedTo = baseOffset + 1
  }

  /** Records a marker at `offset`. A marker without an open transaction has no effect on consumers. */
  onMarker({ producerId, producerEpoch, committed, coordinatorEpoch }: TransactionMarker, offset: number): void {
    if (offset < this.#appliedTo) return
    this.#appliedTo = offset + 1
    this.marks.add(producerId, offset, producerEpoch, coordinatorEpoch)
    const firstOffset = this.#open.get(producerId)
    if (firstOffset === undefined) return
    if (costlyAssertions) assert(firstOffset < offset, "a transaction must start before its marker")
    this.#open.delete(producerId)
    this.#unreplicated.push({ producerId, firstOffset, markerOffset: offset })
    if (committed) return
    const oldest = this.#firstOpen()
    const lastStableOffset = oldest === NONE ? offset + 1 : oldest
    this.#aborted.push({ producerId, firstOffset, lastOffset: offset, lastStableOffset })
  }

  /** Removes a producer, which must have no open transaction. */
  forget(producerId: number): void {
    this.marks.forget(producerId)
  }

  /**
   * Returns the offset at which `read_committed` consumers must stop for this high watermark, or -1 if no transaction
   * holds them back.
   */
  firstUnstable(highWatermark: number): number {
    let replicated = 0
    while (replicated < this.#unreplicated.length && this.#unreplicated[replicated]!.markerOffset < highWatermark)
      replicated++
    if (replicated > 0) this.#replicatedTo = this.#unreplicated.splice(0, replicated).at(-1)!.markerOffset + 1
    let first = this.#firstOpen()
    for (const { firstOffset } of this.#unreplicated) if (first === NONE || firstOffset < first) first = firstOffset
    return first
  }

  /** Returns the aborted transactions that may have records in [from, end), sorted by first offset. */
  abortedBetween(from: number, end: number): ReadonlyArray<AbortedTransaction> {
    const found: Array<AbortedTransaction> = []
    for (let i = this.#firstAbortedFrom(from); i < this.#aborted.length; i++) {
      const one = this.#aborted[i]!
      if (one.firstOffset < end) found.push(one)
      if (one.lastStableOffset >= end) break
    }
    return found.sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** Returns whether the producer's record at `offset` was aborted. The record's transaction must have ended. */
  isAborted(producerId: number, offset: number): boolean {
    for (let i = this.#firstAbortedFrom(offset); i < this.#aborted.length; i++) {
      const one = this.#aborted[i]!
      if (one.producerId === producerId && one.firstOffset <= offset) return true
      if (one.lastStableOffset > offset) return false
    }
    return false
  }

  /**
   * Rolls back after the log was truncated to `endOffset`. Returns false if a committed marker was removed, in which
   * case the state must be rebuilt.
   */
  truncateTo(endOffset: number): boolean {
    const open = [...this.#open].filter(([, firstOffset]) => firstOffset < endOffset)
    for (const { producerId, firstOffset } of this.#aborted.splice(this.#firstAbortedFrom(endOffset))) {
      if (firstOffset < endOffset) open.push([producerId, firstOffset])
    }
    for (const { producerId, firstOffset, markerOffset } of this.#unreplicated) {
      if (markerOffset >= endOffset && firstOffset < endOffset) open.push([producerId, firstOffset])
    }
    this.#unreplicated = this.#unreplicated.filter(({ markerOffset }) => markerOffset < endOffset)
    this.#open = new Map(open.sort(([, a], [, b]) => a - b))
    this.#appliedTo = Math.min(this.#appliedTo, endOffset)
    this.marks.truncateTo(endOffset)
    const exact = endOffset >= this.#replicatedTo
    this.#replicatedTo = Math.min(this.#replicatedTo, endOffset)
    if (costlyAssertions) this.#assertInvariants()
    return exact
  }

  /**
   * Handles the deletion of records below `offset`. A transaction that started below `offset` stays open until its
   * marker arrives.
   */
  startAt(offset: number): void {
    this.#forgetAborted(offset)
  }

  /**
   * Handles compaction up to `offset`. Drops the aborted transactions below it, because their records are gone. If the
   * table was loaded from an old snapshot, it may not have seen all batches below `offset`. In that case, the
   * transactions that the table lists as open are dropped too. They have in fact ended, because compaction never passes
   * an open transaction. Replaying the log might never close them, because compaction may have removed their markers.
   */
  cleanedTo(offset: number): void {
    if (offset > this.#appliedTo) this.#open.clear()
    this.#forgetAborted(offset)
  }

  #forgetAborted(below: number): void {
    const gone = this.#firstAbortedFrom(below)
    if (gone === 0) return
    this.#aborted.splice(0, gone)
    this.cleanings++
  }

  clear(): void {
    if (this.#aborted.length > 0) this.cleanings++
    this.#open.clear()
    this.#unreplicated = []
    this.#aborted = []
    this.marks.clear()
    this.#appliedTo = 0
    this.#replicatedTo = 0
  }

  /**
   * Encodes the table. The header starts with the lengths (i32) of four lists: open transactions, unreplicated
   * transactions, aborted transactions, and the encoded `ProducerMarks`. It ends with `#appliedTo` and `#replicatedTo`
   * (i64). The four lists follow in the same order, with all values as i64. Each transaction is written as its producer
   * id followed by its offsets. `ProducerMarks` describes the format of its own list.
   */
  encode(): Uint8Array {
    if (costlyAssertions) this.#assertInvariants()
    const parts = [
      Array.from(this.#open),
      this.#unreplicated.map((one) => [one.producerId, one.firstOffset, one.markerOffset]),
      this.#aborted.map((one) => [one.producerId, one.firstOffset, one.lastOffset, one.lastStableOffset]),
      this.marks.encode()
    ]
    const bytes = new Uint8Array(HEADER_BYTES + 8 * parts.flat().reduce((sum, entry) => sum + entry.length, 0))
    parts.forEach((part, i) => {
      writeInt32(bytes, i * 4, part.length)
    })
    writeInt64(bytes, 16, this.#appliedTo)
    writeInt64(bytes, 24, this.#replicatedTo)
    let at = HEADER_BYTES
    for (const entry of parts.flat()) {
      for (const number of entry) {
        writeInt64(bytes, at, number)
        at += 8
      }
    }
    return bytes
  }

  /** Replaces this state with an encoded state. The caller has verified the checksum. */
  decode(bytes: Uint8Array): void {
    this.clear()
    let at = 16
    const next = (): number => {
      at += 8
      return readInt64(bytes, at - 8)
    }
    this.#appliedTo = next()
    this.#replicatedTo = next()
    for (let i = readInt32(bytes, 0); i > 0; i--) this.#open.set(next(), next())
    for (let i = readInt32(bytes, 4); i > 0; i--) {
      this.#unreplicated.push({ producerId: next(), firstOffset: next(), markerOffset: next() })
    }
    for (let i = readInt32(bytes, 8); i > 0; i--) {
      this.#aborted.push({ producerId: next(), firstOffset: next(), lastOffset: next(), lastStableOffset: next() })
    }
    const pairs = Array.from({ length: readInt32(bytes, 12) }, () => [next(), next()] as const)
    this.marks.decode(pairs, new Map(this.#unreplicated.map((one) => [one.producerId, one.markerOffset])))
    assert(at === bytes.length, "an encoded transaction table must have no trailing bytes")
    if (costlyAssertions) this.#assertInvariants()
  }

  #assertInvariants(): void {
    const ascends = (offsets: ReadonlyArray<number>) =>
      offsets.every((offset, at) => offset < (offsets[at + 1] ?? this.#appliedTo))
    assert(ascends([...this.#open.values()]), "open transactions must be in offset order")
    assert(ascends(this.#unreplicated.map((one) => one.markerOffset)), "ended transactions must be in marker order")
    assert(ascends(this.#aborted.map((one) => one.lastOffset)), "aborted transactions must be in marker order")
    assert(this.#replicatedTo <= this.#appliedTo, "only an applied marker can be committed")
  }

  #firstOpen(): number {
    for (const firstOffset of this.#open.values()) return firstOffset
    return NONE
  }

  /** Returns the index of the first aborted transaction whose marker is at or after `offset`. */
  #firstAbortedFrom(offset: number): number {
    let [low, high] = [0, this.#aborted.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#aborted[middle]!.lastOffset < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
