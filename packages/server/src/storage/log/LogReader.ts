/**
 * Assembles the result of a read: first from segment files, then from the write-ahead log (WAL).
 *
 * Files yield one slice per read of up to 1 MiB, ending at a batch boundary. The commit ring (the in-memory buffer of
 * the newest WAL records) yields one view per batch, with a lease that keeps its memory from being reused. WAL data
 * that has left the ring is read in runs of adjacent batches, with one system call per run.
 *
 * Each batch's CRC is checked before the batch is returned. Batches must also be contiguous and have the recorded leader
 * epoch, because the CRC covers neither the base offset nor the leader epoch. Without `verifiesRecent`, the check is
 * skipped for the ring, and for recent bytes of a file that were already verified.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { ReadonlyLeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { isEmptyBatch } from "@chronik-effect/core/record/EmptyBatches.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import type { Lease } from "../../io/net/Slabs.ts"
import type { FileSpan } from "../segment/FileSpan.ts"
import { batchSizeAt, type ScanStart, type SegmentFile } from "../segment/SegmentFile.ts"
import { BUFFER_BYTES, type PooledBuffer, type SegmentFileBuffers } from "../segment/SegmentFileBuffers.ts"
import { attempt, damageError, StorageError } from "../segment/StorageError.ts"
import type { LogView } from "./StoreContext.ts"
import { checkWalBatch, hasRecordedEpoch, lastOfRun, readFailed } from "./WalBatches.ts"

/** The bytes that may lie between an index entry and the wanted batch. */
const INDEX_SLACK_BYTES = 8 * 1024
const STEPPED_BYTES_MIN = 32 * 1024

/** The result of `PartitionStore.read`. The reader must release all leases when it is done with the slices. */
export interface Read {
  readonly slices: Array<Uint8Array>
  readonly leases: Array<Lease>
  /** The total size of the slices. For a cold read, an estimate. */
  readonly bytes: number
  /**
   * Whether the slices include a batch with records. Until they do, another batch is added whatever its size, because
   * some clients treat a response with only empty batches (left by compaction) as the end of the log.
   */
  readonly hasRecords: boolean
  /** Whether the slices include an empty batch. Only then must a fetch filter them (`core/record/EmptyBatches.ts`). */
  readonly hasEmptyBatch: boolean
  /** The size of the pooled buffers that the leases hold. It exceeds `bytes` if only part of a buffer is used. */
  readonly pinnedBytes: number
  /** The offset at which the next read starts. */
  readonly nextOffset: number
  readonly cold: ColdRead | undefined
  /** Replaces `slices`. Set only by `readSpan`. */
  readonly span: FileSpan | undefined
}

/** A read while it is being assembled. */
type Draft = { -readonly [Field in keyof Read]: Read[Field] }

export const emptyRead = (offset: number): Read => ({
  slices: [],
  leases: [],
  bytes: 0,
  hasRecords: false,
  hasEmptyBatch: false,
  pinnedBytes: 0,
  nextOffset: offset,
  cold: undefined,
  span: undefined
})

/**
 * Adds slices of a buffer to the read. If buffers are scarce, the slices of a mostly empty one are copied, because a fetch
 * of scattered small batches would otherwise pin hundreds of times its size.
 */
const addSlices = (read: Draft, pool: SegmentFileBuffers, buffer: PooledBuffer, slices: Array<Uint8Array>): void => {
  const usedBytes = slices.reduce((sum, { length }) => sum + length, 0)
  const isCopied = pool.isWasted(buffer, usedBytes)
  for (const slice of slices) read.slices.push(isCopied ? new Uint8Array(slice) : slice)
  if (isCopied) return
  read.leases.push(buffer)
  read.pinnedBytes += buffer.bytes.length
}

const releaseUnlessUsed = (read: Draft, buffer: PooledBuffer): void => {
  if (read.leases.at(-1) !== buffer) buffer.release()
}

/** A read that should not run on the event loop's thread. */
export interface ColdRead {
  readonly offset: number
  readonly endOffset: number
  readonly maxBytes: number
  readonly minOneBatch: boolean
  /** Whether checksums are verified even for recently written bytes. */
  readonly verifiesAll?: boolean
}

/** Reads what is in memory or probably in the page cache. See `PartitionStore.read`. */
export const readWarm = (
  log: LogView,
  offset: number,
  endOffset: number,
  maxBytes: number,
  minOneBatch: boolean,
  verifiesAll: boolean
): Read => {
  const read: Draft = emptyRead(offset)
  if (offset < log.manifest.state.startOffset) return read
  const { segments, context } = log
  try {
    while (read.nextOffset < endOffset && read.nextOffset < segments.endOffset) {
      const plan = { offset: read.nextOffset, endOffset, maxBytes, minOneBatch, verifiesAll }
      const file = fileAt(log, read.nextOffset)
      const { position } = file.scanStart(read.nextOffset)
      if (!file.isWarm(position) || context.pageCache.isSlow) {
        // A read is either entirely cold or not at all. Return the data found so far; the next fetch starts with the
        // cold part.
        if (read.bytes > 0 && (read.hasRecords || !minOneBatch)) return read
        for (const lease of read.leases) lease.release()
        return {
          ...emptyRead(offset),
          cold: { ...plan, offset },
          bytes: Math.max(1, Math.min(maxBytes, file.size - position))
        }
      }
      const scan = new FileScan(log, file, read, plan)
      while (!scan.isDone) scan.readNow()
      if (scan.isFull || read.nextOffset < file.endOffset) return read
    }
    if (read.nextOffset < endOffset) readWal(log, read, endOffset, maxBytes, minOneBatch, verifiesAll)
    return read
  } catch (error) {
    for (const lease of read.leases) lease.release()
    throw readFailed(log, error)
  }
}

const missingOffsetError = (log: LogView, offset: number): StorageError =>
  damageError(log.segments.directory, `offset ${offset} is neither in a segment file nor in the WAL`)

const fileAt = (log: LogView, offset: number): SegmentFile => {
  const file = log.segments.find(offset)
  if (file.baseOffset > offset) throw missingOffsetError(log, offset)
  return file
}

/** Reads data that is not in the page cache, one chunk at a time through the thread pool. */
export const readCold: (log: LogView, plan: ColdRead) => Effect.Effect<Read, StorageError> = Effect.fnUntraced(
  function* (log: LogView, plan: ColdRead) {
    const { segments, manifest } = log
    const { generation } = manifest
    const read: Draft = emptyRead(plan.offset)
    const release = Effect.sync(() => {
      for (const lease of read.leases) lease.release()
    })
    // The log start has moved meanwhile. The next read finds that the offset is out of range.
    if (plan.offset < manifest.state.startOffset) return read
    const changed = () => new StorageError({ path: segments.directory, reason: { _tag: "log-truncated" } })
    if (plan.offset >= segments.endOffset) return yield* changed()
    let file = segments.find(plan.offset)
    let { size } = file
    const isChanged = () => file.isRemoved || file.size < size
    const nextScan = (): FileScan | undefined => {
      const isOutdated = manifest.generation !== generation || read.nextOffset < manifest.state.startOffset
      if (isChanged() || (isOutdated && read.bytes > 0)) return undefined
      if (read.nextOffset >= segments.endOffset)
        return void readWal(log, read, plan.endOffset, plan.maxBytes, true, plan.verifiesAll === true)
      file = fileAt(log, read.nextOffset)
      size = file.size
      return new FileScan(log, file, read, plan)
    }
    const outcome = yield* Effect.gen(function* () {
      // The read ends with its first file, unless that has only empty batches left.
      for (let scan = yield* attempt(nextScan); scan !== undefined; scan = yield* attempt(nextScan)) {
        while (!scan.isDone && !isChanged()) yield* scan.readLater()
        if (scan.isFull || read.hasRecords || !plan.minOneBatch || read.nextOffset >= plan.endOffset) return
      }
    }).pipe(
      Effect.onInterrupt(() => release),
      Effect.result
    )
    if (outcome._tag === "Success" && !isChanged()) return read
    yield* release
    if (outcome._tag === "Failure" && !isChanged()) return yield* readFailed(log, outcome.failure)
    // Retention or compaction has removed the file, so its errors mean nothing.
    return yield* manifest.generation === generation ? readCold(log, plan) : changed()
  }
)

/**
 * Extracts the wanted batches from one file, reading one chunk at a time until `isDone`.
 */
class FileScan {
  readonly #epochs: ReadonlyLeaderEpochs
  readonly #file: SegmentFile
  readonly #read: Draft
  readonly #plan: ColdRead
  readonly #endOffset: number
  readonly #verifiesAll: boolean
  #start: ScanStart
  /** The base offset of the next batch, or -1 before the batch that an index entry points to. */
  #expected: number
  /** The position and length of the next chunk. */
  #position: number
  #want: number
  #full = false

  constructor(log: LogView, file: SegmentFile, read: Draft, plan: ColdRead) {
    this.#epochs = log.manifest.epochs
    this.#file = file
    this.#read = read
    this.#plan = plan
    this.#verifiesAll = plan.verifiesAll === true || log.context.verifiesRecent
    this.#endOffset = Math.min(plan.endOffset, file.endOffset)
    const scanStart = file.scanStart(read.nextOffset)
    this.#position = scanStart.position
    this.#expected = scanStart.baseOffset
    this.#start = scanStart
    if (scanStart.baseOffset === read.nextOffset) this.#want = this.#chunkSize(0)
    // Read only the header, to skip a large batch.
    else if (file.indexGapBytes(read.nextOffset) > STEPPED_BYTES_MIN)
      this.#want = this.#cappedToFile(RecordBatch.HEADER_BYTES)
    else this.#want = this.#chunkSize(INDEX_SLACK_BYTES)
  }

  /** Whether a limit was reached before the end of the file. */
  get isFull(): boolean {
    return this.#full
  }
  get isDone(): boolean {
    return this.#full || this.#read.nextOffset >= this.#endOffset
  }

  readNow(): void {
    const { disk, handles, buffers, pageCache } = this.#file.context
    const buffer = buffers.lease(this.#want)
    try {
      const started = disk.nowMicros()
      const length = handles.get(this.#file.logPath).read(buffer.bytes, 0, this.#want, this.#position)
      pageCache.recordRead(started)
      this.#extractBatches(buffer, length)
    } finally {
      releaseUnlessUsed(this.#read, buffer)
    }
  }

  readLater(): Effect.Effect<void, DiskError | StorageError> {
    const { handles, buffers } = this.#file.context
    const buffer = buffers.lease(this.#want)
    return handles
      .inPool<number>(this.#file.logPath, (file, done) =>
        file.readLater(buffer.bytes, 0, this.#want, this.#position, done)
      )
      .pipe(
        Effect.flatMap((length) => attempt(() => this.#extractBatches(buffer, length))),
        Effect.ensuring(Effect.sync(() => releaseUnlessUsed(this.#read, buffer)))
      )
  }

  #extractBatches(buffer: PooledBuffer, length: number): void {
    const { bytes } = buffer
    const read = this.#read
    const available = this.#file.size - this.#position
    const requestedBytes = this.#want
    if (this.#expected < 0 && !this.#isIndexedBatch(bytes, length, available)) return this.#stepBack()
    let pos = 0
    let start = -1
    while (read.nextOffset < this.#endOffset) {
      if (pos + RecordBatch.HEADER_BYTES > length) {
        this.#want = this.#chunkSize(INDEX_SLACK_BYTES)
        break
      }
      const size = this.#checkedSizeAt(bytes, pos, available - pos)
      const end = RecordBatch.endOffset(bytes, pos)
      const wanted = end > read.nextOffset
      if (wanted && end <= this.#endOffset && this.#exceedsLimit(size)) {
        this.#full = true
        break
      }
      if (wanted && pos + size > length) {
        this.#want = Math.max(size, this.#chunkSize(0))
        break
      }
      if (end > this.#endOffset) {
        // Verify this batch before stopping. Read limits fall on batch boundaries, so its last offset may be corrupt,
        // and an empty result would look like "no data yet".
        this.#verify(bytes, pos, pos + size, this.#position)
        this.#full = true
        break
      }
      this.#expected = end
      if (wanted) {
        if (start < 0) start = pos
        if (!read.hasRecords) read.hasRecords = RecordBatch.recordsCount(bytes, pos) > 0
        if (isEmptyBatch(size)) read.hasEmptyBatch = true
        read.nextOffset = end
        read.bytes += size
      }
      pos += size
    }
    this.#position += pos
    // Either the file is shorter than the log says, or its batches end before the offsets that it should hold.
    if (!this.isDone && (this.#position >= this.#file.size || (pos === 0 && length < requestedBytes))) {
      throw this.#file.damaged(
        `its batches end at ${this.#position + (pos === 0 ? length : 0)}, before offset ${this.#endOffset}`
      )
    }
    if (start < 0) return
    this.#verify(bytes, start, pos, this.#position - pos)
    assert(pos <= length, "a slice must hold only bytes that were read")
    assert(read.nextOffset <= this.#endOffset, "a read must not pass its end offset")
    addSlices(read, this.#file.context.buffers, buffer, [bytes.subarray(start, pos)])
    this.#file.readEndedAt(read.nextOffset, this.#position)
  }

  #isIndexedBatch(bytes: Uint8Array, length: number, available: number): boolean {
    const isBatch = length >= RecordBatch.HEADER_BYTES && batchSizeAt(bytes, 0, -1, available) > 0
    return isBatch && RecordBatch.lastOffset(bytes, 0) === this.#start.lastOffset
  }

  #stepBack(): void {
    this.#start = this.#file.startBefore(this.#start)
    this.#position = this.#start.position
    this.#expected = this.#start.baseOffset
    this.#want = this.#chunkSize(INDEX_SLACK_BYTES)
  }

  #exceedsLimit(size: number): boolean {
    const read = this.#read
    return read.bytes + size > this.#plan.maxBytes && !(this.#plan.minOneBatch && !read.hasRecords)
  }

  #checkedSizeAt(bytes: Uint8Array, pos: number, available: number): number {
    const size = batchSizeAt(bytes, pos, this.#expected, available)
    if (size > 0 && RecordBatch.endOffset(bytes, pos) <= this.#file.endOffset) return size
    throw this.#file.damaged(`there is no valid next batch at position ${this.#position + pos}`)
  }

  #verify(bytes: Uint8Array, start: number, end: number, position: number): void {
    const isVerified = !this.#verifiesAll && this.#file.isVerified(position + start, position + end)
    for (let pos = start; pos < end; pos += RecordBatch.sizeInBytes(bytes, pos)) {
      if (!isVerified && isEmptyBatch(RecordBatch.sizeInBytes(bytes, pos))) this.#file.markEmptyBatch(position + pos)
      if ((isVerified || RecordBatch.verifyCrc(bytes, pos)) && hasRecordedEpoch(this.#epochs, bytes, pos)) continue
      throw this.#file.damaged(`the batch at position ${position + pos} has an invalid checksum`)
    }
    this.#file.markVerified(position + start, position + end)
  }

  /** Returns the size of the next chunk: the space left in the response, capped at one pooled buffer. */
  #chunkSize(slack: number): number {
    const space = Math.max(RecordBatch.HEADER_BYTES, this.#plan.maxBytes - this.#read.bytes)
    return this.#cappedToFile(Math.min(BUFFER_BYTES, space + slack))
  }

  #cappedToFile(bytes: number): number {
    return Math.min(bytes, this.#file.size - this.#position)
  }
}

const readWal = (
  log: LogView,
  read: Draft,
  endOffset: number,
  maxBytes: number,
  minOneBatch: boolean,
  verifiesAll: boolean
): void => {
  const { context, manifest } = log
  const { index } = manifest
  const { wal } = context
  let chunk: Uint8Array | undefined
  if (index.size === 0 && read.bytes === 0) throw missingOffsetError(log, read.nextOffset)
  for (let i = index.indexOf(read.nextOffset); i < index.size; i++) {
    const length = index.length(i)
    if (index.baseOffset(i) > read.nextOffset) {
      if (read.bytes > 0) return
      throw missingOffsetError(log, read.nextOffset)
    }
    if (index.endOffsetOf(i) > endOffset) return
    if (read.bytes + length > maxBytes && !(minOneBatch && !read.hasRecords)) return
    const address = index.address(i)
    const view = wal.view(address, length)
    if (view === undefined) {
      i = readRun(log, read, i, endOffset, maxBytes)
      continue
    }
    if (verifiesAll || context.verifiesRecent) checkWalBatch(log, i, view, 0)
    const pinned = chunk !== undefined && wal.chunkAt(address) === chunk
    const lease = pinned ? undefined : wal.lease(address)
    if (pinned || lease !== undefined) {
      if (lease !== undefined) {
        read.leases.push(lease)
        chunk = wal.chunkAt(address)
      }
      read.slices.push(view)
    } else {
      // Slow readers already pin the maximum share of the ring, so this reader gets a copy.
      read.slices.push(new Uint8Array(view))
    }
    read.bytes += length
    read.hasRecords ||= RecordBatch.recordsCount(view, 0) > 0
    if (isEmptyBatch(length)) read.hasEmptyBatch = true
    read.nextOffset = index.endOffsetOf(i)
  }
}

/**
 * Reads batch `first`, and the batches right after it that have also left the ring, with one system call. Returns the
 * index of the last one.
 */
const readRun = (log: LogView, read: Draft, first: number, endOffset: number, maxBytes: number): number => {
  const { context, manifest } = log
  const { index } = manifest
  const { wal } = context
  const from = index.address(first)
  const last = lastOfRun(log, first, endOffset, maxBytes - read.bytes)
  const end = index.address(last) + index.length(last)
  const buffer = context.buffers.lease(end - from)
  const slices: Array<Uint8Array> = []
  try {
    wal.read(from, end - from, buffer.bytes, 0)
    for (let i = first; i <= last; i++) {
      const pos = index.address(i) - from
      checkWalBatch(log, i, buffer.bytes, pos)
      slices.push(buffer.bytes.subarray(pos, pos + index.length(i)))
      read.bytes += index.length(i)
      read.hasRecords ||= RecordBatch.recordsCount(buffer.bytes, pos) > 0
      if (isEmptyBatch(index.length(i))) read.hasEmptyBatch = true
    }
    addSlices(read, context.buffers, buffer, slices)
  } finally {
    releaseUnlessUsed(read, buffer)
  }
  read.nextOffset = index.endOffsetOf(last)
  assert(read.nextOffset <= endOffset, "a read must not pass its end offset")
  return last
}
