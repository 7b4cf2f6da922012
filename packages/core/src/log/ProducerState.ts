/**
 * Idempotent producer state for one partition. It remembers what each producer id last appended, so that a retry gets
 * the original offset and a gap in the sequence is rejected.
 *
 * The rules are Kafka's. The last five batches of each producer are remembered. A batch with the same epoch, first
 * sequence and last sequence as one of them is a duplicate. The next batch must start one after the last sequence
 * (2^31-1 wraps to 0). An epoch below the current one is fenced, a new epoch starts at sequence 0, and a producer id
 * without state may start at any sequence.
 *
 * Unlike in Kafka, a transactional batch can only duplicate a batch of the open transaction. librdkafka reuses the
 * sequence of a batch that timed out in an aborted transaction; acknowledging the new batch as a duplicate would lose
 * its records.
 *
 * The state derives only from the log: call `appended` for each batch, and `truncateTo` when the log is truncated.
 * Passing a batch twice has no effect, so a replay may start at an offset that the state already covers. Batches and
 * markers (`ProducerMarks`) keep their own epochs, so a truncation across an epoch change is undone exactly. If a
 * truncation removes more than is remembered, `truncateTo` returns false and the caller rebuilds the state from the
 * log.
 *
 * **Bounds** A node near its limit (`ProducerBudget`) forgets the longest idle producers (`IdleProducers`). It keeps those
 * that may still retry, because the retry would be stored twice without any error. If they fill it, it rejects new ones.
 *
 * **Ages** A batch does not say when it arrived, because its timestamps are the client's. A copied or replayed batch
 * therefore gets an *estimated* time, which is never too early. A follower then asks its leader (`askAges`).
 *
 * **Memory** About 80 bytes for a producer with one batch, and 170 with five or more. Above `PRODUCERS_PER_TABLE`,
 * producers are spread over `TABLES` tables, so that no single step (growth, expiry, one chunk of a snapshot) visits
 * them all.
 *
 * Transactions are tracked in `transactions`, which is updated and stored together with this state. Time is always an
 * argument.
 */

import { assert, costlyAssertions } from "../base/Assert.ts"
import { readInt16, readInt32, readInt64, writeInt32 } from "../base/Bytes.ts"
import type { Work } from "../base/Work.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { type DoubtedMs, mayExpire, NO_DOUBT } from "../model/Expiry.ts"
import { readMarker } from "../record/ControlRecord.ts"
import { CONTROL_FLAG, TRANSACTIONAL_FLAG } from "../record/RecordBatch.ts"
import { FORGOTTEN } from "./ProducerMarks.ts"
import { decodeProducers, encodedLength, encodeProducers } from "./ProducerStateCodec.ts"
import { hashOfProducer, NO_ROW, ProducerTable, sequenceAfter } from "./ProducerTable.ts"
import { TransactionTable } from "./TransactionTable.ts"

export const BATCHES_REMEMBERED = 5
/** Kafka's default for `producer.id.expiration.ms`. */
const PRODUCER_EXPIRATION_MS = 86_400_000
export const PRODUCERS_PER_TABLE = 4096
/** The worst-case memory per producer: five batches plus the slack from table growth. */
export const PRODUCER_BYTES = 170
const TABLES = 256
/** The number of tables that one `expire` call scans, which takes about 10 ms with ten million producers. */
export const TABLES_PER_EXPIRY = 32

const NO_EPOCH = -1
/** The age of a producer without state. */
export const EXPIRED = -1

/** Written instead of the producer count to indicate that encoded transactions come first. */
const WITH_TRANSACTIONS = -1

// Offsets into the header of a record batch v2.
const FLAGS = 22
const LAST_OFFSET_DELTA = 23
const PRODUCER_ID = 43
const PRODUCER_EPOCH = 51
const BASE_SEQUENCE = 53

export const TOO_MANY_PRODUCERS =
  "This node has reached its memory limit for idempotent producers and cannot accept new ones. Reuse producers " +
  "instead of creating new ones, or give the node more memory. Idle producers make room after producer.id.min.idle.ms."

export const SEQUENCE_OF_ENDED_TRANSACTION =
  "The batch reuses a sequence number of a transaction that has ended. Abort the transaction and send its records again."

/** From the first share of the budget on, idle producers are forgotten, down to the second. */
const CROWDED_SHARE = 0.95
const RELIEVED_SHARE = 0.9
/** The share beyond the budget for producers that have written before. A flood of new ones must not shut them out. */
const RETURNING_SHARE = 1 / 8

/** What a producer must have passed before it may be forgotten. */
interface IdleRule {
  readonly nowMillis: number
  readonly idleMsMin: number
  readonly highWatermark: number
}

/** The limit on remembered producers across all partitions of a node. A producer counts once per partition. */
export class ProducerBudget {
  used = 0
  /** Producers with an estimated time may have expired long ago, so they do not keep new producers out. */
  estimates = 0
  readonly max: number
  /** Called for each producer that starts to count while the budget is crowded. It must not change any state. */
  onCrowded: () => void = () => {}
  constructor(max: number) {
    this.max = max
  }
  get counted(): number {
    return this.used - this.estimates
  }
  get isCrowded(): boolean {
    return this.counted >= this.max * CROWDED_SHARE
  }
  /** The number of producers to forget. */
  get surplus(): number {
    return this.counted - Math.floor(this.max * RELIEVED_SHARE)
  }
  admits(hasWrittenBefore: boolean): boolean {
    return this.counted < this.max + (hasWrittenBefore ? Math.floor(this.max * RETURNING_SHARE) : 0)
  }
  adjust(used: number, estimates: number): void {
    this.used += used
    this.estimates += estimates
    if (used > estimates && this.isCrowded) this.onCrowded()
  }
}

export interface ActiveProducer {
  readonly producerId: number
  readonly epoch: number
  /** -1 if the producer's latest epoch has only a marker. */
  readonly lastSequence: number
  readonly lastAppendMillis: number
}

/**
 * The result of a sequence check. If `errorCode` is NONE, append the batch, or respond with the offsets of `duplicate`
 * if it is set.
 */
export interface ProducerCheck {
  readonly errorCode: ErrorCode
  readonly duplicate: { readonly baseOffset: number; readonly endOffset: number } | undefined
}

const ACCEPTED: ProducerCheck = { errorCode: ErrorCode.NONE, duplicate: undefined }
const FENCED: ProducerCheck = { errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, duplicate: undefined }
const OUT_OF_ORDER: ProducerCheck = { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, duplicate: undefined }
/**
 * The result for a sequence that an ended transaction already used. librdkafka and the Java client abort and bump their
 * epoch on UNKNOWN_PRODUCER_ID, whereas OUT_OF_ORDER_SEQUENCE_NUMBER would be fatal in librdkafka.
 */
const SEQUENCE_REUSED: ProducerCheck = { errorCode: ErrorCode.UNKNOWN_PRODUCER_ID, duplicate: undefined }
const TOO_MANY: ProducerCheck = { errorCode: ErrorCode.POLICY_VIOLATION, duplicate: undefined }

const NO_TABLES: ReadonlyArray<ProducerTable> = []

export class ProducerState {
  /** Zero, one or `TABLES` tables. */
  #tables: Array<ProducerTable> | undefined
  #size = 0
  #nextExpired = 0
  #estimates = 0
  /** The producers of the latest `askAges` that have not changed since. */
  #asked: Set<number> | undefined
  readonly transactions = new TransactionTable()
  readonly #expirationMs: () => number
  readonly #budget: ProducerBudget
  readonly #doubtedMs: DoubtedMs
  /** Incremented whenever the state is rolled back, which invalidates anything read from it earlier. */
  rewinds = 0
  /** Incremented when a producer expires or gets older. The log does not show that, so only a snapshot keeps it. */
  agings = 0

  constructor(
    expirationMs: () => number = () => PRODUCER_EXPIRATION_MS,
    budget: ProducerBudget = new ProducerBudget(Number.POSITIVE_INFINITY),
    doubtedMs: DoubtedMs = NO_DOUBT
  ) {
    this.#doubtedMs = doubtedMs
    this.#expirationMs = expirationMs
    this.#budget = budget
  }

  /** The number of producers with state. */
  get size(): number {
    return this.#size
  }
  /** The number of producers whose time is estimated. */
  get estimates(): number {
    return this.#estimates
  }
  /** Whether there is no producer or transaction state. */
  get isEmpty(): boolean {
    return this.#size === 0 && this.transactions.isEmpty
  }
  get expirationMs(): number {
    return this.#expirationMs()
  }
  /** An error in a producer's age that is not worth a snapshot: 15 minutes by default. */
  get toleranceMs(): number {
    return this.#expirationMs() / 96
  }
  get memoryBytes(): number {
    return this.tables.reduce((sum, table) => sum + table.memoryBytes, 0)
  }
  /** Internal: for reading the state in chunks. */
  get tables(): ReadonlyArray<ProducerTable> {
    return this.#tables ?? NO_TABLES
  }

  /** Returns the latest epoch that the producer has written with, or -1 if it is unknown. */
  epochOf(producerId: number): number {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    return table === undefined || row === NO_ROW ? NO_EPOCH : table.epoch(row)
  }

  /** Returns whether the producer's current epoch is `epoch` and only a marker, not a data batch, records that. */
  isOnlyMarked(producerId: number, epoch: number): boolean {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    if (table === undefined || row === NO_ROW || table.epoch(row) !== epoch) return false
    const newest = table.newest(row)
    return newest === NO_ROW || table.batchEpoch(newest) !== epoch
  }

  /**
   * Checks whether the batch at `pos` may be appended, without changing the state. A batch without a producer id is
   * always accepted.
   */
  check(bytes: Uint8Array, pos: number, nowMillis: number): ProducerCheck {
    const producerId = readInt64(bytes, pos + PRODUCER_ID)
    if (producerId < 0) return ACCEPTED
    const count = readInt32(bytes, pos + LAST_OFFSET_DELTA) + 1
    const epoch = readInt16(bytes, pos + PRODUCER_EPOCH)
    const first = readInt32(bytes, pos + BASE_SEQUENCE)
    const isTransactional = (bytes[pos + FLAGS]! & TRANSACTIONAL_FLAG) !== 0
    return this.checkSequence(producerId, epoch, first, count, nowMillis, isTransactional)
  }

  checkSequence(
    producerId: number,
    epoch: number,
    first: number,
    count: number,
    nowMillis: number,
    isTransactional = false
  ): ProducerCheck {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    if (table === undefined || row === NO_ROW) return this.#budget.admits(first > 0 || epoch > 0) ? ACCEPTED : TOO_MANY
    if (this.#isExpired(table, row, nowMillis)) return ACCEPTED
    const current = table.epoch(row)
    if (epoch < current) return FENCED
    if (epoch > current) return first === 0 ? ACCEPTED : OUT_OF_ORDER
    const newest = table.newest(row)
    for (let batch = newest; batch !== NO_ROW; batch = table.before(batch)) {
      if (table.batchEpoch(batch) !== epoch) break
      if (table.firstSequence(batch) !== first) continue
      const baseOffset = table.baseOffset(batch)
      if (isTransactional && !this.transactions.isInOpen(producerId, baseOffset)) return SEQUENCE_REUSED
      if (table.lastOffsetDelta(batch) !== count - 1) continue
      return { errorCode: ErrorCode.NONE, duplicate: { baseOffset, endOffset: baseOffset + count } }
    }
    // The producer's remembered batches were truncated and its earlier batches evicted, so accept any sequence, as for
    // an unknown producer.
    if (newest === NO_ROW && table.hasEvicted(row)) return ACCEPTED
    const expected =
      newest === NO_ROW || table.batchEpoch(newest) !== epoch ? 0 : sequenceAfter(table.lastSequence(newest), 1)
    return first === expected ? ACCEPTED : OUT_OF_ORDER
  }

  /**
   * Records that the batch at `pos` was appended at `baseOffset`. This includes batches found during recovery or
   * received from a leader. Only the header is needed, except for control batches.
   */
  appended(bytes: Uint8Array, pos: number, baseOffset: number, nowMillis: number, isEstimated = false): void {
    const producerId = readInt64(bytes, pos + PRODUCER_ID)
    if (producerId < 0) return
    const epoch = readInt16(bytes, pos + PRODUCER_EPOCH)
    const first = readInt32(bytes, pos + BASE_SEQUENCE)
    let table = this.#tableOf(producerId)
    let row = table?.find(producerId) ?? NO_ROW
    if (table !== undefined && row !== NO_ROW && this.#isExpired(table, row, nowMillis)) {
      // The sequence check treated this expired producer as new, so start over.
      this.#remove(table, row)
      row = NO_ROW
    }
    if (table === undefined || row === NO_ROW) {
      table = this.#tableFor(producerId)
      row = table.add(producerId, NO_EPOCH, nowMillis)
      this.#adjustCount(1)
    }
    table.setLastAppendMillis(row, nowMillis)
    this.#setEstimated(table, row, isEstimated)
    this.#asked?.delete(producerId)
    if (epoch > table.epoch(row)) table.setEpoch(row, epoch)
    // A control batch (transaction marker) has no sequence and only updates the epoch.
    const flags = bytes[pos + FLAGS]!
    if (first < 0 || (flags & CONTROL_FLAG) !== 0)
      return this.#onUnsequencedBatch(bytes, pos, producerId, epoch, baseOffset)
    if ((flags & TRANSACTIONAL_FLAG) !== 0) this.transactions.onBatch(producerId, baseOffset)
    const newest = table.newest(row)
    if (newest !== NO_ROW && baseOffset <= table.baseOffset(newest)) return
    if (table.batches(row) === BATCHES_REMEMBERED) {
      table.dropOldest(row)
      table.setEvicted(row)
    }
    table.addBatch(row, epoch, first, readInt32(bytes, pos + LAST_OFFSET_DELTA), baseOffset)
  }

  #onUnsequencedBatch(bytes: Uint8Array, pos: number, producerId: number, epoch: number, baseOffset: number): void {
    const flags = bytes[pos + FLAGS]! & (TRANSACTIONAL_FLAG | CONTROL_FLAG)
    const marker = (flags & CONTROL_FLAG) === 0 ? undefined : readMarker(bytes, pos)
    if (marker !== undefined) this.transactions.onMarker(marker, baseOffset)
    else this.transactions.onUnsequencedBatch(producerId, epoch, baseOffset, flags === TRANSACTIONAL_FLAG)
  }

  /**
   * Returns the base offset of the producer's latest remembered batch that ends at or before `endOffset`, or -1 if
   * there is none.
   */
  lastBatchBelow(producerId: number, endOffset: number): number {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    if (table === undefined || row === NO_ROW) return -1
    let batch = table.newest(row)
    while (batch !== NO_ROW && table.endOffset(batch) > endOffset) batch = table.before(batch)
    return batch === NO_ROW ? -1 : table.baseOffset(batch)
  }

  /**
   * Rolls the state back after the log was truncated to `endOffset`.
   *
   * Returns false if a producer lost all of its remembered batches or markers but had earlier ones. The state then
   * lacks that producer or has an outdated epoch for it, and the caller must rebuild it from a snapshot or the log.
   * **Gotchas** Batches that were evicted to make space for the truncated batches are not restored. Their producer has
   * already received the responses for them. `times` receives the last append of each producer that may be removed.
   */
  truncateTo(endOffset: number, times?: Map<number, number>): boolean {
    this.rewinds++
    this.#asked = undefined
    const marked = this.transactions.marks.markedFrom(endOffset)
    let exact = this.transactions.truncateTo(endOffset)
    for (const table of this.tables) {
      for (const row of table.rows()) {
        const before = table.batches(row)
        while (table.newest(row) !== NO_ROW && table.endOffset(table.newest(row)) > endOffset) table.dropNewest(row)
        const isTruncated = table.batches(row) < before || marked.has(table.producerId(row))
        if (table.newest(row) === NO_ROW) times?.set(table.producerId(row), table.lastAppendMillis(row))
        if (!this.#rewind(table, row, isTruncated)) exact = false
      }
    }
    if (costlyAssertions) this.#assertInvariants()
    return exact
  }

  /** Returns a copy that is truncated to `endOffset`. It skips the producers that would lose everything. */
  copyAt(endOffset: number): ProducerState {
    const copy = new ProducerState()
    if (!this.transactions.isEmpty) copy.transactions.decode(this.transactions.encode())
    for (const table of this.tables) {
      for (const row of table.rows()) {
        const producerId = table.producerId(row)
        let batch = table.newest(row)
        while (batch !== NO_ROW && table.endOffset(batch) > endOffset) batch = table.before(batch)
        const losesBatches = batch === NO_ROW && table.batches(row) > 0
        if (losesBatches && this.transactions.marks.epochOf(producerId) === NO_EPOCH) continue
        copy.#adjustCount(1)
        copy.#estimates += Number(table.isEstimated(row))
        table.copyTo(row, copy.#tableFor(producerId))
      }
    }
    copy.truncateTo(endOffset)
    return copy
  }

  /**
   * Recomputes a producer's epoch from its remaining batches and marks (the epoch changes in `ProducerMarks`). Returns
   * false if the epoch can be recovered only from the log. This also runs for producers that lost nothing, because a
   * snapshot's tables may be newer than its marks.
   */
  #rewind(table: ProducerTable, row: number, isTruncated: boolean): boolean {
    const producerId = table.producerId(row)
    const newest = table.newest(row)
    const marked = this.transactions.marks.epochOf(producerId)
    const epoch = Math.max(marked, newest === NO_ROW ? NO_EPOCH : table.batchEpoch(newest))
    const lacksBatches = isTruncated && newest === NO_ROW && table.hasEvicted(row)
    const lacksMarks = marked === FORGOTTEN || (epoch === NO_EPOCH && this.transactions.firstOffsetOf(producerId) >= 0)
    if (lacksMarks && !isTruncated) return true
    if (newest === NO_ROW && epoch === NO_EPOCH) this.#remove(table, row)
    else table.setEpoch(row, epoch)
    return !lacksBatches && !lacksMarks
  }

  /**
   * Frees the memory of producers that have not appended within the expiration time. An expired producer is already
   * treated as unknown, so it is fine that one call scans only some of the tables.
   */
  expire(nowMillis: number, tablesMax: number = TABLES_PER_EXPIRY): void {
    const { tables } = this
    for (let i = Math.min(tables.length, tablesMax); i > 0; i--) {
      this.#nextExpired = (this.#nextExpired + 1) % tables.length
      this.#removeFrom(this.#nextExpired, (table, row) => this.#isExpired(table, row, nowMillis))
    }
  }

  /** Offers each producer that can no longer retry a batch, and forgets the chosen ones. */
  *forgetIdle(
    { nowMillis, idleMsMin, highWatermark }: IdleRule,
    isChosen: (lastAppendMillis: number, isEstimated: boolean) => boolean
  ): Work<void> {
    const time = { nowMs: nowMillis, doubtedMs: this.#doubtedMs }
    for (let i = 0; i < this.tables.length; i++) {
      this.#removeFrom(i, (table, row) => {
        const [lastAppendMillis, newest] = [table.lastAppendMillis(row), table.newest(row)]
        const isHeld =
          this.transactions.firstOffsetOf(table.producerId(row)) >= 0 ||
          (newest !== NO_ROW && table.endOffset(newest) > highWatermark)
        return (
          mayExpire(time, idleMsMin, lastAppendMillis, isHeld) && isChosen(lastAppendMillis, table.isEstimated(row))
        )
      })
      yield
    }
  }

  #removeFrom(at: number, isGone: (table: ProducerTable, row: number) => boolean): void {
    const [table, size] = [this.tables[at], this.#size]
    if (table === undefined) return
    for (const row of table.rows()) if (isGone(table, row)) this.#remove(table, row)
    if (table.isWasteful) this.#tables![at] = table.compacted()
    if (this.#size < size) this.agings++
    if (this.#size === 0) this.#tables = undefined
  }

  /** Returns whether a producer without an open transaction has expired, given the time of its last append. */
  isIdleSince(lastAppendMillis: number, nowMillis: number): boolean {
    // Recovery gives a producer that has already expired a time before the epoch.
    if (lastAppendMillis < 0) return nowMillis - lastAppendMillis >= this.#expirationMs()
    return mayExpire({ nowMs: nowMillis, doubtedMs: this.#doubtedMs }, this.#expirationMs(), lastAppendMillis)
  }

  /** Returns the time since the producer's last append that is not in doubt, or `EXPIRED`. */
  ageOf(producerId: number, nowMillis: number): number {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    if (table === undefined || row === NO_ROW) return EXPIRED
    const sinceMs = table.lastAppendMillis(row)
    return Math.max(0, nowMillis - sinceMs - this.#doubtedMs(sinceMs))
  }

  /** Treats every time as an estimate, because a snapshot does not say which ones were. */
  *doubtAges(): Work<void> {
    for (let i = 0; i < this.tables.length; i++) {
      const table = this.tables[i]!
      for (const row of table.rows()) this.#setEstimated(table, row, true)
      yield
    }
  }

  /** Returns up to `max` producers whose time is estimated. Only a replica that has all of this log may answer. */
  askAges(max: number): ReadonlyArray<number> {
    const ids: Array<number> = []
    for (const table of this.tables) {
      if (table.estimates === 0 || ids.length === max) continue
      for (const row of table.rows()) if (table.isEstimated(row) && ids.push(table.producerId(row)) === max) break
    }
    this.#asked = new Set(ids)
    return ids
  }

  /** Applies the answer to the latest `askAges`. A producer that has written meanwhile may be younger, and is skipped. */
  adoptAges(producerIds: ReadonlyArray<number>, agesMs: ReadonlyArray<number>, nowMillis: number): void {
    for (const [i, ageMs] of agesMs.entries()) {
      const producerId = producerIds[i]!
      if (this.#asked?.has(producerId) !== true) continue
      const table = this.#tableOf(producerId)!
      const row = table.find(producerId)
      const millis = Math.ceil(nowMillis - (ageMs === EXPIRED ? this.expirationMs + 1 : ageMs))
      const estimate = table.lastAppendMillis(row)
      table.setLastAppendMillis(row, Math.min(estimate, millis))
      if (estimate - millis > this.toleranceMs) this.agings++
      this.#setEstimated(table, row, false)
      // Only the leader's verdict counts, because a node that is starting may have an outdated expiration time.
      if (ageMs === EXPIRED && this.#isExpired(table, row, nowMillis)) this.#remove(table, row)
    }
    this.#asked = undefined
  }

  clear(): void {
    this.rewinds++
    this.#adjustCount(-this.#size)
    this.#budget.adjust(0, -this.#estimates)
    this.#estimates = 0
    this.#asked = undefined
    this.#tables = undefined
    this.transactions.clear()
  }

  /** Yields the producers in no particular order, including expired ones that are not removed yet. */
  *entries(tables: ReadonlyArray<ProducerTable> = this.tables): Iterable<ActiveProducer> {
    for (const table of tables) {
      for (const row of table.rows()) {
        const newest = table.newest(row)
        const epoch = table.epoch(row)
        const lastSequence = newest === NO_ROW || table.batchEpoch(newest) !== epoch ? -1 : table.lastSequence(newest)
        const lastAppendMillis = table.lastAppendMillis(row)
        yield { producerId: table.producerId(row), epoch, lastSequence, lastAppendMillis }
      }
    }
  }

  /**
   * Encodes the state as a count (i32) followed by the producers in the `ProducerStateCodec` format. If the partition
   * has had transactions, the count is preceded by -1 (i32), the length of the encoded transactions (i32), and that
   * encoding. The enclosing record has the checksum.
   */
  encode(): Uint8Array {
    const transactions = this.transactions.isEmpty ? undefined : this.transactions.encode()
    let pos = transactions === undefined ? 0 : 8 + transactions.length
    const bytes = new Uint8Array(pos + 4 + this.tables.reduce((sum, table) => sum + encodedLength(table), 0))
    if (transactions !== undefined) {
      writeInt32(bytes, 0, WITH_TRANSACTIONS)
      writeInt32(bytes, 4, transactions.length)
      bytes.set(transactions, 8)
    }
    writeInt32(bytes, pos, this.#size)
    pos += 4
    for (const table of this.tables) pos = encodeProducers(table, bytes, pos)
    assert(pos === bytes.length, "an encoded producer state must have exactly its computed size")
    if (costlyAssertions) this.#assertInvariants()
    return bytes
  }

  /** Replaces this state with an encoded state. The caller has verified the checksum, so a wrong length is a bug. */
  decode(bytes: Uint8Array): void {
    this.clear()
    const producersAt = readInt32(bytes, 0) === WITH_TRANSACTIONS ? 8 + readInt32(bytes, 4) : 0
    if (producersAt > 0) this.transactions.decode(bytes.subarray(8, producersAt))
    this.add(bytes.subarray(producersAt + 4))
    assert(
      this.#size === readInt32(bytes, producersAt),
      "an encoded producer state must contain as many producers as its count says"
    )
  }

  /** Adds encoded producers (without a leading count). They must not be present yet. */
  add(bytes: Uint8Array): void {
    decodeProducers(bytes, (producerId) => {
      this.#adjustCount(1)
      return this.#tableFor(producerId)
    })
  }

  #isExpired(table: ProducerTable, row: number, nowMillis: number): boolean {
    if (!this.isIdleSince(table.lastAppendMillis(row), nowMillis)) return false
    return this.transactions.firstOffsetOf(table.producerId(row)) < 0
  }

  #remove(table: ProducerTable, row: number): void {
    this.transactions.forget(table.producerId(row))
    this.#asked?.delete(table.producerId(row))
    this.#setEstimated(table, row, false)
    table.remove(row)
    this.#adjustCount(-1)
  }

  #setEstimated(table: ProducerTable, row: number, isEstimated: boolean): void {
    if (table.isEstimated(row) === isEstimated) return
    table.setEstimated(row, isEstimated)
    this.#estimates += isEstimated ? 1 : -1
    this.#budget.adjust(0, isEstimated ? 1 : -1)
  }

  #adjustCount(producers: number): void {
    this.#size += producers
    this.#budget.adjust(producers, 0)
    assert(this.#size >= 0, "the count of producers must not be negative")
  }

  #assertInvariants(): void {
    assert(this.#size === this.tables.reduce((sum, { size }) => sum + size, 0), "the count must match the tables")
    assert(this.#estimates === this.tables.reduce((sum, one) => sum + one.estimates, 0), "estimates must be counted")
    for (const table of this.tables) {
      for (const row of table.rows()) {
        assert(this.#tableOf(table.producerId(row)) === table, "a producer must be in the table of its hash")
        assert(table.batches(row) <= BATCHES_REMEMBERED, "a producer's batches must stay within their limit")
        let later = Number.POSITIVE_INFINITY
        for (let batch = table.newest(row); batch !== NO_ROW; batch = table.before(batch)) {
          assert(table.baseOffset(batch) < later, "a producer's batches must be in offset order")
          later = table.baseOffset(batch)
        }
      }
    }
  }

  #tableOf(producerId: number): ProducerTable | undefined {
    const tables = this.#tables
    if (tables === undefined || tables.length === 1) return tables?.[0]
    return tables[hashOfProducer(producerId) % TABLES]
  }

  /** Like `#tableOf`, but ensures that there is space for one more producer. */
  #tableFor(producerId: number): ProducerTable {
    this.#tables ??= [new ProducerTable()]
    if (this.#tables.length === 1 && this.#tables[0]!.size === PRODUCERS_PER_TABLE) this.#splitTable(this.#tables[0]!)
    return this.#tableOf(producerId)!
  }

  #splitTable(single: ProducerTable): void {
    this.#tables = Array.from({ length: TABLES }, () => new ProducerTable())
    for (const row of single.rows()) single.copyTo(row, this.#tableOf(single.producerId(row))!)
  }
}
