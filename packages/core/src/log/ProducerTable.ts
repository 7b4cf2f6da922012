/**
 * A compact hash table of producers and their latest batches. It is the storage behind `ProducerState`, which
 * interprets the data.
 *
 * All rows live in one array of 8-byte words, so a producer takes 32 bytes and a batch 24, and the garbage collector
 * has nothing to trace. A row is identified by the index of its first word, and freed rows are reused. `ProducerState`
 * splits a table before it gets large, because growing copies the whole table in one event-loop tick.
 *
 * ```
 * producer  id f64, last append f64, newest batch i32, next in bucket i32, epoch i32, batches and flags i32
 * batch     base offset f64, first sequence i32, last offset delta i32, epoch i32, previous batch i32
 * ```
 */
import { assert, costlyAssertions } from "../base/Assert.ts"
export const NO_ROW = -1

const SEQUENCE_MAX = 2_147_483_647

/** Returns the sequence number `steps` after `sequence`, wrapping from 2^31-1 to 0. */
export const sequenceAfter = (sequence: number, steps: number): number =>
  steps <= SEQUENCE_MAX - sequence ? sequence + steps : steps - (SEQUENCE_MAX - sequence) - 1

const PRODUCER_WORDS = 4
const BATCH_WORDS = 3
const WORDS_MIN = 16
const BUCKETS_MIN = 2
const EVICTED_FLAG = 256
const ESTIMATED_FLAG = 512
/**
 * The ratio of allocated words to the words in producer rows above which a table is compacted. A table without free
 * space stays below 5, even with five batches per producer.
 */
const WASTE_MAX = 10

/** Spreads sequentially assigned producer ids over 32 bits. The low 8 bits select the table. */
export const hashOfProducer = (producerId: number): number => {
  let hash = (producerId | 0) ^ Math.floor(producerId / 4_294_967_296)
  hash = Math.imul(hash ^ (hash >>> 16), 0x45d9f3b)
  hash = Math.imul(hash ^ (hash >>> 16), 0x45d9f3b)
  return (hash ^ (hash >>> 16)) >>> 0
}

export class ProducerTable {
  /** The number of producers. */
  size = 0
  /** The number of producers whose last append may be earlier than its time says. */
  estimates = 0
  #words: Float64Array
  /** A 32-bit view of `#words`. */
  #ints: Int32Array
  #used = 0
  #freeProducer = NO_ROW
  #freeBatch = NO_ROW
  #buckets = new Int32Array(BUCKETS_MIN).fill(NO_ROW)

  constructor() {
    this.#words = new Float64Array(WORDS_MIN)
    this.#ints = new Int32Array(this.#words.buffer)
  }

  get memoryBytes(): number {
    return this.#words.byteLength + this.#buckets.byteLength
  }

  find(producerId: number): number {
    let row = this.#buckets[this.#bucketOf(producerId)]!
    while (row !== NO_ROW && this.#words[row] !== producerId) row = this.#ints[2 * row + 5]!
    return row
  }

  /** Adds a new producer without batches, and returns its row. */
  add(producerId: number, epoch: number, lastAppendMillis: number): number {
    if (costlyAssertions) assert(this.find(producerId) === NO_ROW, "a producer must have only one row")
    if (this.size === this.#buckets.length) this.#growBuckets()
    let row = this.#freeProducer
    if (row === NO_ROW) row = this.#allocate(PRODUCER_WORDS)
    else this.#freeProducer = this.#ints[2 * row + 5]!
    const bucket = this.#bucketOf(producerId)
    this.#words[row] = producerId
    this.#words[row + 1] = lastAppendMillis
    this.#ints[2 * row + 4] = NO_ROW
    this.#ints[2 * row + 5] = this.#buckets[bucket]!
    this.#ints[2 * row + 6] = epoch
    this.#ints[2 * row + 7] = 0
    this.#buckets[bucket] = row
    this.size++
    return row
  }

  remove(row: number): void {
    if (costlyAssertions) assert(this.find(this.producerId(row)) === row, "only a row in use can be removed")
    this.setEstimated(row, false)
    while (this.newest(row) !== NO_ROW) this.dropNewest(row)
    assert(this.batches(row) === 0, "a producer's batch count must match its list")
    const bucket = this.#bucketOf(this.#words[row]!)
    const next = this.#ints[2 * row + 5]!
    let before = this.#buckets[bucket]!
    if (before === row) this.#buckets[bucket] = next
    else {
      while (this.#ints[2 * before + 5] !== row) before = this.#ints[2 * before + 5]!
      this.#ints[2 * before + 5] = next
    }
    this.#ints[2 * row + 5] = this.#freeProducer
    this.#freeProducer = row
    this.size--
  }

  producerId(row: number): number {
    return this.#words[row]!
  }
  lastAppendMillis(row: number): number {
    return this.#words[row + 1]!
  }
  setLastAppendMillis(row: number, millis: number): void {
    this.#words[row + 1] = millis
  }
  epoch(row: number): number {
    return this.#ints[2 * row + 6]!
  }
  setEpoch(row: number, epoch: number): void {
    this.#ints[2 * row + 6] = epoch
  }
  batches(row: number): number {
    return this.#ints[2 * row + 7]! & (EVICTED_FLAG - 1)
  }
  /** Returns whether older batches of the producer were evicted. */
  hasEvicted(row: number): boolean {
    return (this.#ints[2 * row + 7]! & EVICTED_FLAG) !== 0
  }
  setEvicted(row: number): void {
    this.#ints[2 * row + 7] = this.#ints[2 * row + 7]! | EVICTED_FLAG
  }
  isEstimated(row: number): boolean {
    return (this.#ints[2 * row + 7]! & ESTIMATED_FLAG) !== 0
  }
  setEstimated(row: number, isEstimated: boolean): void {
    if (isEstimated === this.isEstimated(row)) return
    this.#ints[2 * row + 7] = this.#ints[2 * row + 7]! ^ ESTIMATED_FLAG
    this.estimates += isEstimated ? 1 : -1
  }

  newest(row: number): number {
    return this.#ints[2 * row + 4]!
  }
  before(batch: number): number {
    return this.#ints[2 * batch + 5]!
  }
  baseOffset(batch: number): number {
    return this.#words[batch]!
  }
  firstSequence(batch: number): number {
    return this.#ints[2 * batch + 2]!
  }
  lastOffsetDelta(batch: number): number {
    return this.#ints[2 * batch + 3]!
  }
  batchEpoch(batch: number): number {
    return this.#ints[2 * batch + 4]!
  }
  endOffset(batch: number): number {
    return this.baseOffset(batch) + this.lastOffsetDelta(batch) + 1
  }
  lastSequence(batch: number): number {
    return sequenceAfter(this.firstSequence(batch), this.lastOffsetDelta(batch))
  }

  addBatch(row: number, epoch: number, firstSequence: number, lastOffsetDelta: number, baseOffset: number): void {
    let batch = this.#freeBatch
    if (batch === NO_ROW) batch = this.#allocate(BATCH_WORDS)
    else this.#freeBatch = this.#ints[2 * batch + 5]!
    this.#words[batch] = baseOffset
    this.#ints[2 * batch + 2] = firstSequence
    this.#ints[2 * batch + 3] = lastOffsetDelta
    this.#ints[2 * batch + 4] = epoch
    this.#ints[2 * batch + 5] = this.newest(row)
    this.#ints[2 * row + 4] = batch
    this.#ints[2 * row + 7]!++
  }

  dropNewest(row: number): void {
    assert(this.batches(row) > 0, "a producer must have a batch to drop")
    const batch = this.newest(row)
    this.#ints[2 * row + 4] = this.before(batch)
    this.#freeRow(row, batch)
  }

  /** Drops the producer's oldest batch. It must have at least two. */
  dropOldest(row: number): void {
    assert(this.batches(row) >= 2, "a producer's only batch must not be evicted")
    let last = this.newest(row)
    while (this.before(this.before(last)) !== NO_ROW) last = this.before(last)
    const batch = this.before(last)
    this.#ints[2 * last + 5] = NO_ROW
    this.#freeRow(row, batch)
  }

  #freeRow(row: number, batch: number): void {
    this.#ints[2 * row + 7]!--
    this.#ints[2 * batch + 5] = this.#freeBatch
    this.#freeBatch = batch
  }

  /** Yields each producer's row once. The current row may be removed during iteration. */
  *rows(): Iterable<number> {
    for (let bucket = 0; bucket < this.#buckets.length; bucket++) {
      for (let row = this.#buckets[bucket]!; row !== NO_ROW;) {
        const next = this.#ints[2 * row + 5]!
        yield row
        row = next
      }
    }
  }

  /** Copies the producer and its batches into another table, which must not contain it yet. */
  copyTo(row: number, other: ProducerTable): void {
    const copy = other.add(this.producerId(row), this.epoch(row), this.lastAppendMillis(row))
    const batches: Array<number> = []
    for (let batch = this.newest(row); batch !== NO_ROW; batch = this.before(batch)) batches.push(batch)
    for (const batch of batches.reverse()) {
      const delta = this.lastOffsetDelta(batch)
      other.addBatch(copy, this.batchEpoch(batch), this.firstSequence(batch), delta, this.baseOffset(batch))
    }
    if (this.hasEvicted(row)) other.setEvicted(copy)
    other.setEstimated(copy, this.isEstimated(row))
  }

  /** Whether most of the table's memory belongs to removed producers. */
  get isWasteful(): boolean {
    return this.#words.length > WORDS_MIN && this.size * PRODUCER_WORDS * WASTE_MAX < this.#words.length
  }

  compacted(): ProducerTable {
    const compacted = new ProducerTable()
    for (const row of this.rows()) this.copyTo(row, compacted)
    assert(compacted.size === this.size, "compacting a table must keep every producer")
    return compacted
  }

  #bucketOf(producerId: number): number {
    return (hashOfProducer(producerId) >>> 8) & (this.#buckets.length - 1)
  }

  #allocate(words: number): number {
    const row = this.#used
    if (row + words > this.#words.length) {
      const larger = new Float64Array(Math.ceil(this.#words.length * 1.5))
      larger.set(this.#words)
      this.#words = larger
      this.#ints = new Int32Array(larger.buffer)
    }
    this.#used = row + words
    assert(this.#used <= this.#words.length, "a row must be within the table")
    return row
  }

  #growBuckets(): void {
    const rows = [...this.rows()]
    this.#buckets = new Int32Array(this.#buckets.length * 2).fill(NO_ROW)
    for (const row of rows) {
      const bucket = this.#bucketOf(this.#words[row]!)
      this.#ints[2 * row + 5] = this.#buckets[bucket]!
      this.#buckets[bucket] = row
    }
  }
}
