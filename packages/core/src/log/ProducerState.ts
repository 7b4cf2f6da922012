/**
 * Idempotence of one partition: what each producer id appended last, so that a retry is answered with the original offset
 * and a gap in its sequence is refused.
 *
 * Kafka's rules: the last five batches a producer are remembered; exactly the same (epoch, first, last sequence) is a
 * duplicate; the next batch must start one after the last sequence (2^31-1 is followed by 0); an epoch below the current
 * one is fenced; a new epoch starts at sequence 0; a producer id without state may start anywhere.
 *
 * Unlike in Kafka, a transactional batch can only duplicate a batch of the open transaction. librdkafka reuses the sequence of a batch
 * that timed out in an aborted transaction; acknowledging the new batch as a duplicate would lose its records.
 *
 * The state follows the log and nothing else: `appended` for each batch, `truncateTo` when the log is cut. A batch that is
 * told of twice counts once, so a state may be brought up to date from an offset that it already knows of. Batches keep
 * their own epoch, and so do markers (`ProducerMarks`), so that a cut across a change of epoch is undone exactly; where more was
 * cut than is remembered, `truncateTo` says so and the owner rebuilds the state from the log.
 *
 * **Bounds** nobody is forgotten within the expiration time. Instead of that a producer that would be one too many for the
 * node (`ProducerBudget`) is refused: forgetting another one would store that one's next retry twice, without a word.
 *
 * **Memory** about 80 bytes for a producer of one batch, 170 for one of five or more. From `PRODUCERS_A_TABLE` on the producers
 * are spread over `TABLES` tables, so that no single step (growth, expiry, a piece of a snapshot) visits them all.
 *
 * Transactions are told to `transactions`, which lives and is written with this state. No clock: time is an argument.
 */
import { assert } from "../base/Assert.ts"
import { readInt16, readInt32, readInt64, writeInt32 } from "../base/Bytes.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { readMarker } from "../record/ControlRecord.ts"
import { CONTROL_FLAG, TRANSACTIONAL_FLAG } from "../record/RecordBatch.ts"
import { FORGOTTEN } from "./ProducerMarks.ts"
import { decodeProducers, encodedLength, encodeProducers } from "./ProducerStateCodec.ts"
import { hashOfProducer, NO_ROW, ProducerTable, sequenceAfter } from "./ProducerTable.ts"
import { TransactionTable } from "./TransactionTable.ts"

export const BATCHES_REMEMBERED = 5
/** Kafka's default of `producer.id.expiration.ms`. */
export const PRODUCER_EXPIRATION_MS = 86_400_000
export const PRODUCERS_A_TABLE = 4096
/** What one may cost, with five batches and the waste of growing. */
export const PRODUCER_BYTES = 170
const TABLES = 256
/** Tables that one call of `expire` looks at: about 10 ms with ten million producers. */
const TABLES_A_ROUND = 32

const NO_EPOCH = -1

/** In the place of the count: encoded transactions come first. */
const WITH_TRANSACTIONS = -1

// Offsets into the header of a record batch v2.
const FLAGS = 22
const LAST_OFFSET_DELTA = 23
const PRODUCER_ID = 43
const PRODUCER_EPOCH = 51
const BASE_SEQUENCE = 53

export const TOO_MANY_PRODUCERS =
  "This node remembers as many idempotent producers as its memory allows, so it takes no new ones. Use producers for longer " +
  "instead of making new ones, lower producer.id.expiration.ms, or give the node more memory."

export const SEQUENCE_OF_ENDED_TRANSACTION =
  "The batch reuses a sequence number of a transaction that has ended. Abort the transaction and send its records again."

/** Producers that all partitions of a node remember together, each counted once a partition. */
export class ProducerBudget {
  used = 0
  readonly max: number
  constructor(max: number) {
    this.max = max
  }
}

export interface ActiveProducer {
  readonly producerId: number
  readonly epoch: number
  /** -1: in its newest epoch there is nothing but a marker. */
  readonly lastSequence: number
  readonly lastAppendMillis: number
}

/** **Shape** `errorCode` NONE without `duplicate`: append it. NONE with `duplicate`: answer with that batch's offsets. */
export interface ProducerCheck {
  readonly errorCode: ErrorCode
  readonly duplicate: { readonly baseOffset: number; readonly endOffset: number } | undefined
}

const ACCEPTED: ProducerCheck = { errorCode: ErrorCode.NONE, duplicate: undefined }
const FENCED: ProducerCheck = { errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, duplicate: undefined }
const OUT_OF_ORDER: ProducerCheck = { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, duplicate: undefined }
/** librdkafka and the Java client abort and bump their epoch on this code. OUT_OF_ORDER_SEQUENCE_NUMBER is fatal in librdkafka. */
const SEQUENCE_REUSED: ProducerCheck = { errorCode: ErrorCode.UNKNOWN_PRODUCER_ID, duplicate: undefined }
const TOO_MANY: ProducerCheck = { errorCode: ErrorCode.POLICY_VIOLATION, duplicate: undefined }

const NO_TABLES: ReadonlyArray<ProducerTable> = []

export class ProducerState {
  /** None, one, or `TABLES`. */
  #tables: Array<ProducerTable> | undefined
  #size = 0
  #nextExpired = 0
  readonly transactions = new TransactionTable()
  readonly #expirationMs: () => number
  readonly #budget: ProducerBudget
  /** Raised when something was taken back that had been told of: what was read of the state before is void. */
  rewinds = 0

  constructor(
    expirationMs: () => number = () => PRODUCER_EXPIRATION_MS,
    budget: ProducerBudget = new ProducerBudget(Number.POSITIVE_INFINITY)
  ) {
    this.#expirationMs = expirationMs
    this.#budget = budget
  }

  /** Producers with state. */
  get size(): number {
    return this.#size
  }
  /** Nothing is known that the log does not say. */
  get isEmpty(): boolean {
    return this.#size === 0 && this.transactions.isEmpty
  }
  get expirationMs(): number {
    return this.#expirationMs()
  }
  get memoryBytes(): number {
    return this.tables.reduce((sum, table) => sum + table.memoryBytes, 0)
  }
  /** Internal: for reading the state in pieces. */
  get tables(): ReadonlyArray<ProducerTable> {
    return this.#tables ?? NO_TABLES
  }

  /** The newest epoch that the producer has written with; -1: it is not known. */
  epochOf(producerId: number): number {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    return table === undefined || row === NO_ROW ? NO_EPOCH : table.epoch(row)
  }

  /** Whether only a marker tells that the producer has come to `epoch`: no batch of its own does. */
  isOnlyMarked(producerId: number, epoch: number): boolean {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    if (table === undefined || row === NO_ROW || table.epoch(row) !== epoch) return false
    const newest = table.newest(row)
    return newest === NO_ROW || table.batchEpoch(newest) !== epoch
  }

  /** Whether the batch at `pos` may be appended; changes nothing. A batch without producer id always may. */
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
    if (table === undefined || row === NO_ROW) return this.#budget.used < this.#budget.max ? ACCEPTED : TOO_MANY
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
    // Its last batches were cut and those before them deleted: as with one that is not known, any sequence may be the next.
    if (newest === NO_ROW && table.hasForgotten(row)) return ACCEPTED
    const expected =
      newest === NO_ROW || table.batchEpoch(newest) !== epoch ? 0 : sequenceAfter(table.lastSequence(newest), 1)
    return first === expected ? ACCEPTED : OUT_OF_ORDER
  }

  /**
   * The batch at `pos` is in the log from `baseOffset` on. Also for batches found in recovery and sent by a leader. Its header is
   * enough, but for control batches.
   */
  appended(bytes: Uint8Array, pos: number, baseOffset: number, nowMillis: number): void {
    const producerId = readInt64(bytes, pos + PRODUCER_ID)
    if (producerId < 0) return
    const epoch = readInt16(bytes, pos + PRODUCER_EPOCH)
    const first = readInt32(bytes, pos + BASE_SEQUENCE)
    let table = this.#tableOf(producerId)
    let row = table?.find(producerId) ?? NO_ROW
    if (table !== undefined && row !== NO_ROW && this.#isExpired(table, row, nowMillis)) {
      // It was taken for a new one when its sequence was checked.
      this.#remove(table, row)
      row = NO_ROW
    }
    if (table === undefined || row === NO_ROW) {
      table = this.#tableFor(producerId)
      row = table.add(producerId, NO_EPOCH, nowMillis)
      this.#count(1)
    }
    table.setLastAppendMillis(row, nowMillis)
    if (epoch > table.epoch(row)) table.setEpoch(row, epoch)
    // A control batch (transaction marker) has no sequence: it moves the epoch only.
    const flags = bytes[pos + FLAGS]!
    if (first < 0 || (flags & CONTROL_FLAG) !== 0) return this.#unnumbered(bytes, pos, producerId, epoch, baseOffset)
    if ((flags & TRANSACTIONAL_FLAG) !== 0) this.transactions.wrote(producerId, baseOffset)
    const newest = table.newest(row)
    if (newest !== NO_ROW && baseOffset <= table.baseOffset(newest)) return
    if (table.batches(row) === BATCHES_REMEMBERED) {
      table.dropOldest(row)
      table.setForgotten(row)
    }
    table.addBatch(row, epoch, first, readInt32(bytes, pos + LAST_OFFSET_DELTA), baseOffset)
  }

  #unnumbered(bytes: Uint8Array, pos: number, producerId: number, epoch: number, baseOffset: number): void {
    const flags = bytes[pos + FLAGS]! & (TRANSACTIONAL_FLAG | CONTROL_FLAG)
    const marker = (flags & CONTROL_FLAG) === 0 ? undefined : readMarker(bytes, pos)
    if (marker !== undefined) this.transactions.ended(marker, baseOffset)
    else this.transactions.wroteUnnumbered(producerId, epoch, baseOffset, flags === TRANSACTIONAL_FLAG)
  }

  /** Base of the newest remembered batch of the producer that ends at or before `endOffset`; -1 when there is none. */
  lastBatchBelow(producerId: number, endOffset: number): number {
    const table = this.#tableOf(producerId)
    const row = table?.find(producerId) ?? NO_ROW
    if (table === undefined || row === NO_ROW) return -1
    let batch = table.newest(row)
    while (batch !== NO_ROW && table.endOffset(batch) > endOffset) batch = table.before(batch)
    return batch === NO_ROW ? -1 : table.baseOffset(batch)
  }

  /**
   * The log was cut: everything at or beyond `endOffset` is gone.
   *
   * **Shape** false when some producer had more batches or markers than are remembered and lost all of those: the caller must
   * rebuild the state from a snapshot or the log, this one then lacks that producer or has an older epoch of it.
   * **Gotchas** batches that had made room for those which are cut do not come back. Their producer had its answers to them.
   */
  truncateTo(endOffset: number): boolean {
    this.rewinds++
    const marked = this.transactions.marks.markedFrom(endOffset)
    let exact = this.transactions.truncateTo(endOffset)
    for (const table of this.tables) {
      for (const row of table.rows()) {
        const before = table.batches(row)
        while (table.newest(row) !== NO_ROW && table.endOffset(table.newest(row)) > endOffset) table.dropNewest(row)
        const isCut = table.batches(row) < before || marked.has(table.producerId(row))
        if (!this.#rewind(table, row, isCut)) exact = false
      }
    }
    return exact
  }

  /**
   * Gives a producer the epoch of what is left of it. False: only the log tells that. Also for one that has lost nothing here: of a
   * snapshot the tables may be newer than the marks.
   */
  #rewind(table: ProducerTable, row: number, isCut: boolean): boolean {
    const producerId = table.producerId(row)
    const newest = table.newest(row)
    const marked = this.transactions.marks.epochOf(producerId)
    const epoch = Math.max(marked, newest === NO_ROW ? NO_EPOCH : table.batchEpoch(newest))
    const lacksBatches = isCut && newest === NO_ROW && table.hasForgotten(row)
    const lacksMarks = marked === FORGOTTEN || (epoch === NO_EPOCH && this.transactions.firstOffsetOf(producerId) >= 0)
    if (lacksMarks && !isCut) return true
    if (newest === NO_ROW && epoch === NO_EPOCH) this.#remove(table, row)
    else table.setEpoch(row, epoch)
    return !lacksBatches && !lacksMarks
  }

  /**
   * Gives back the memory of producers that have not appended for the expiration time. They count as unknown from that
   * moment on, so it does not matter that of very many only a part is looked at in one call.
   */
  expire(nowMillis: number): void {
    const { tables } = this
    for (let i = Math.min(tables.length, TABLES_A_ROUND); i > 0; i--) {
      this.#nextExpired = (this.#nextExpired + 1) % tables.length
      const table = tables[this.#nextExpired]!
      for (const row of table.rows()) if (this.#isExpired(table, row, nowMillis)) this.#remove(table, row)
      if (table.isWasteful) this.#tables![this.#nextExpired] = table.compacted()
    }
    if (this.#size === 0) this.#tables = undefined
  }

  clear(): void {
    this.rewinds++
    this.#count(-this.#size)
    this.#tables = undefined
    this.transactions.clear()
  }

  /** What DescribeProducers shows: producers that have not expired, in no order. */
  *active(nowMillis: number): Iterable<ActiveProducer> {
    for (const producer of this.entries()) {
      if (nowMillis - producer.lastAppendMillis < this.expirationMs) yield producer
    }
  }

  *entries(): Iterable<ActiveProducer> {
    for (const table of this.tables) {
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
   * **Shape** count i32, then the producers as `ProducerStateCodec` writes them; where there were transactions, -1 i32 and their
   * length i32 before that. The frame around it carries a checksum.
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
    return bytes
  }

  /** Replaces this state by an encoded one. The caller has checked its checksum: a wrong length is a defect. */
  decode(bytes: Uint8Array): void {
    this.clear()
    const behind = readInt32(bytes, 0) === WITH_TRANSACTIONS ? 8 + readInt32(bytes, 4) : 0
    if (behind > 0) this.transactions.decode(bytes.subarray(8, behind))
    this.add(bytes.subarray(behind + 4))
    assert(
      this.#size === readInt32(bytes, behind),
      "an encoded producer state must hold all the producers that it counts"
    )
  }

  /** Adds encoded producers, without their count, that are not here yet. */
  add(bytes: Uint8Array): void {
    decodeProducers(bytes, (producerId) => {
      this.#count(1)
      return this.#tableFor(producerId)
    })
  }

  #isExpired(table: ProducerTable, row: number, nowMillis: number): boolean {
    if (nowMillis - table.lastAppendMillis(row) < this.#expirationMs()) return false
    return this.transactions.firstOffsetOf(table.producerId(row)) < 0
  }

  #remove(table: ProducerTable, row: number): void {
    this.transactions.forget(table.producerId(row))
    table.remove(row)
    this.#count(-1)
  }

  #count(producers: number): void {
    this.#size += producers
    this.#budget.used += producers
  }

  #tableOf(producerId: number): ProducerTable | undefined {
    const tables = this.#tables
    if (tables === undefined || tables.length === 1) return tables?.[0]
    return tables[hashOfProducer(producerId) % TABLES]
  }

  /** The same, with room for one more. */
  #tableFor(producerId: number): ProducerTable {
    this.#tables ??= [new ProducerTable()]
    if (this.#tables.length === 1 && this.#tables[0]!.size === PRODUCERS_A_TABLE) this.#spread(this.#tables[0]!)
    return this.#tableOf(producerId)!
  }

  #spread(single: ProducerTable): void {
    this.#tables = Array.from({ length: TABLES }, () => new ProducerTable())
    for (const row of single.rows()) single.copyTo(row, this.#tableOf(single.producerId(row))!)
  }
}
