/**
 * The transactions in one partition's log: which are open, which were aborted, and from where on readers of committed records must
 * wait.
 *
 * Follows the log and nothing else, like the state of producers that it belongs to. A transaction opens with its first batch and ends with
 * a marker. Until the marker is committed the transaction is *unsettled*: a fail-over may take the marker back, and then it is open
 * again. Only markers beyond the high watermark can be taken back cleanly; after a deeper cut the state is made anew from the log.
 *
 * Aborted transactions are kept as long as their records: readers are told of them, because records of different fate lie
 * among each other.
 *
 * **Memory** about 100 bytes for an open transaction, 32 for an aborted one.
 */
import { assert } from "../base/Assert.ts"
import { readInt32, readInt64, writeInt32, writeInt64 } from "../base/Bytes.ts"
import type { TransactionMarker } from "../record/ControlRecord.ts"
import { ProducerMarks } from "./ProducerMarks.ts"

export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
  /** Of the marker. */
  readonly lastOffset: number
  /** Everything below it was settled when the marker came: no transaction that ends later reaches there. */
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
  /** producer id → first offset. Transactions open in the order of offsets, so the first one is the oldest. */
  #open = new Map<number, number>()
  /** Not committed yet, in the order of their markers. */
  #unsettled: Array<Ended> = []
  /** In the order of their markers. */
  #aborted: Array<AbortedTransaction> = []
  /** Internal: epochs of producers and coordinators, as markers have brought them. */
  readonly marks = new ProducerMarks()
  /** What lies below it was told of already, and counts once. */
  #toldTo = 0
  /** Markers below it are committed and no longer among the unsettled ones. */
  #settledTo = 0

  /** How often aborted transactions have gone from here: who has read their records before must not answer after it. */
  cleanings = 0

  /** There has never been one: the case of nearly all partitions. */
  get isEmpty(): boolean {
    return this.#toldTo === 0
  }
  get openCount(): number {
    return this.#open.size
  }
  get aborted(): ReadonlyArray<AbortedTransaction> {
    return this.#aborted
  }

  /** First offset of the producer's open transaction; -1: it has none. */
  firstOffsetOf(producerId: number): number {
    return this.#open.get(producerId) ?? NONE
  }

  /** Whether the producer's batch at `offset` belongs to its open transaction. */
  isInOpen(producerId: number, offset: number): boolean {
    const firstOffset = this.firstOffsetOf(producerId)
    return firstOffset !== NONE && firstOffset <= offset
  }

  /** Epoch of the coordinator that ended the producer's last transaction; -1: unknown. An older one must not end another. */
  coordinatorEpochOf(producerId: number): number {
    return this.marks.coordinatorEpochOf(producerId)
  }

  /** A batch of a transaction lies at `baseOffset`. */
  wrote(producerId: number, baseOffset: number): void {
    if (baseOffset < this.#toldTo) return
    this.#toldTo = baseOffset + 1
    if (!this.#open.has(producerId)) this.#open.set(producerId, baseOffset)
  }

  /** A batch without a sequence lies at `baseOffset` that is no marker. `opens`: it belongs to a transaction. */
  wroteUnnumbered(producerId: number, epoch: number, baseOffset: number, opens: boolean): void {
    if (baseOffset < this.#toldTo) return
    this.marks.add(producerId, baseOffset, epoch, this.coordinatorEpochOf(producerId))
    if (opens) this.wrote(producerId, baseOffset)
    this.#toldTo = baseOffset + 1
  }

  /** A marker lies at `offset`. One that ends nothing changes nothing for readers. */
  ended({ producerId, producerEpoch, committed, coordinatorEpoch }: TransactionMarker, offset: number): void {
    if (offset < this.#toldTo) return
    this.#toldTo = offset + 1
    this.marks.add(producerId, offset, producerEpoch, coordinatorEpoch)
    const firstOffset = this.#open.get(producerId)
    if (firstOffset === undefined) return
    this.#open.delete(producerId)
    this.#unsettled.push({ producerId, firstOffset, markerOffset: offset })
    if (committed) return
    const oldest = this.#firstOpen()
    const lastStableOffset = oldest === NONE ? offset + 1 : oldest
    this.#aborted.push({ producerId, firstOffset, lastOffset: offset, lastStableOffset })
  }

  /** The producer is forgotten. It has no open transaction. */
  forget(producerId: number): void {
    this.marks.forget(producerId)
  }

  /** Where readers of committed records must stop, given what is committed; -1: nowhere. */
  firstUnstable(highWatermark: number): number {
    let settled = 0
    while (settled < this.#unsettled.length && this.#unsettled[settled]!.markerOffset < highWatermark) settled++
    if (settled > 0) this.#settledTo = this.#unsettled.splice(0, settled).at(-1)!.markerOffset + 1
    let first = this.#firstOpen()
    for (const { firstOffset } of this.#unsettled) if (first === NONE || firstOffset < first) first = firstOffset
    return first
  }

  /** Transactions whose aborted records a reader may meet in [from, end), in the order of their first offsets. */
  abortedBetween(from: number, end: number): ReadonlyArray<AbortedTransaction> {
    const found: Array<AbortedTransaction> = []
    for (let i = this.#markedFrom(from); i < this.#aborted.length; i++) {
      const one = this.#aborted[i]!
      if (one.firstOffset < end) found.push(one)
      if (one.lastStableOffset >= end) break
    }
    return found.sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** Whether the record of `producerId` at `offset`, which belongs to a transaction that has ended, was aborted. */
  isAborted(producerId: number, offset: number): boolean {
    for (let i = this.#markedFrom(offset); i < this.#aborted.length; i++) {
      const one = this.#aborted[i]!
      if (one.producerId === producerId && one.firstOffset <= offset) return true
      if (one.lastStableOffset > offset) return false
    }
    return false
  }

  /** Producers whose transaction has ended at or beyond `offset`, by a marker that is not committed. */
  endedFrom(offset: number): ReadonlyArray<number> {
    return this.#unsettled.filter(({ markerOffset }) => markerOffset >= offset).map(({ producerId }) => producerId)
  }

  /** The log was cut at `endOffset`. False: a marker went that had been committed, and the state must be made anew. */
  truncateTo(endOffset: number): boolean {
    const open = [...this.#open].filter(([, firstOffset]) => firstOffset < endOffset)
    for (const { producerId, firstOffset } of this.#aborted.splice(this.#markedFrom(endOffset))) {
      if (firstOffset < endOffset) open.push([producerId, firstOffset])
    }
    for (const { producerId, firstOffset, markerOffset } of this.#unsettled) {
      if (markerOffset >= endOffset && firstOffset < endOffset) open.push([producerId, firstOffset])
    }
    this.#unsettled = this.#unsettled.filter(({ markerOffset }) => markerOffset < endOffset)
    this.#open = new Map(open.sort(([, a], [, b]) => a - b))
    this.#toldTo = Math.min(this.#toldTo, endOffset)
    this.marks.truncateTo(endOffset)
    const exact = endOffset >= this.#settledTo
    this.#settledTo = Math.min(this.#settledTo, endOffset)
    return exact
  }

  /** Records below `offset` are gone. A transaction that began there stays open until its marker comes. */
  startAt(offset: number): void {
    this.#forgetAborted(offset)
  }

  /**
   * Below `offset` the records of aborted transactions are gone: readers need not be told of them, and must not be. No open transaction
   * reaches there. So where all that is known here lies below, what it has as open has ended since, and the marker may be gone as well.
   */
  cleanedTo(offset: number): void {
    if (offset > this.#toldTo) this.#open.clear()
    this.#forgetAborted(offset)
  }

  #forgetAborted(below: number): void {
    const gone = this.#markedFrom(below)
    if (gone === 0) return
    this.#aborted.splice(0, gone)
    this.cleanings++
  }

  clear(): void {
    if (this.#aborted.length > 0) this.cleanings++
    this.#open.clear()
    this.#unsettled = []
    this.#aborted = []
    this.marks.clear()
    this.#toldTo = 0
    this.#settledTo = 0
  }

  /**
   * **Shape** counts i32 of open, unsettled and aborted transactions and of the pairs of `ProducerMarks`, what was told and what is settled
   * i64, then each in this order: producer id i64 and its offsets i64, or the pair's number i64.
   */
  encode(): Uint8Array {
    const parts = [
      Array.from(this.#open),
      this.#unsettled.map((one) => [one.producerId, one.firstOffset, one.markerOffset]),
      this.#aborted.map((one) => [one.producerId, one.firstOffset, one.lastOffset, one.lastStableOffset]),
      this.marks.encode()
    ]
    const bytes = new Uint8Array(HEADER_BYTES + 8 * parts.flat().reduce((sum, entry) => sum + entry.length, 0))
    parts.forEach((part, i) => {
      writeInt32(bytes, i * 4, part.length)
    })
    writeInt64(bytes, 16, this.#toldTo)
    writeInt64(bytes, 24, this.#settledTo)
    let at = HEADER_BYTES
    for (const entry of parts.flat()) {
      for (const number of entry) {
        writeInt64(bytes, at, number)
        at += 8
      }
    }
    return bytes
  }

  /** Replaces this state by an encoded one, whose checksum the caller has checked. */
  decode(bytes: Uint8Array): void {
    this.clear()
    let at = 16
    const next = (): number => {
      at += 8
      return readInt64(bytes, at - 8)
    }
    this.#toldTo = next()
    this.#settledTo = next()
    for (let i = readInt32(bytes, 0); i > 0; i--) this.#open.set(next(), next())
    for (let i = readInt32(bytes, 4); i > 0; i--) {
      this.#unsettled.push({ producerId: next(), firstOffset: next(), markerOffset: next() })
    }
    for (let i = readInt32(bytes, 8); i > 0; i--) {
      this.#aborted.push({ producerId: next(), firstOffset: next(), lastOffset: next(), lastStableOffset: next() })
    }
    const pairs = Array.from({ length: readInt32(bytes, 12) }, () => [next(), next()] as const)
    this.marks.decode(pairs, new Map(this.#unsettled.map((one) => [one.producerId, one.markerOffset])))
    assert(at === bytes.length, "an encoded table of transactions must end where the last of them ends")
  }

  #firstOpen(): number {
    for (const firstOffset of this.#open.values()) return firstOffset
    return NONE
  }

  /** Index of the first aborted transaction whose marker lies at or beyond `offset`. */
  #markedFrom(offset: number): number {
    let [low, high] = [0, this.#aborted.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#aborted[middle]!.lastOffset < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
