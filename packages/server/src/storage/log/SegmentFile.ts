/**
 * One segment of a partition on disk, in Kafka's format: `<base offset, 20 digits>.log` holds the record batches, with
 * a sparse `.index` and `.timeindex`.
 *
 * Only the `.log` is ever fsynced. Bytes beyond `size` are not part of the log; they come from a flush that has not
 * been confirmed. The indexes only say where a search starts. The batch that a search lands on is checked against the
 * index entry, and a broken or missing index is rebuilt from the `.log`.
 *
 * Batch offsets have no gaps, which exposes a flipped bit in the header fields that the CRC does not cover.
 */
import { OffsetIndex } from "@chronik-effect/core/log/OffsetIndex.ts"
import { TimeIndex } from "@chronik-effect/core/log/TimeIndex.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { DiskError, type DiskOperation, readWhole } from "../../io/Disk.ts"
import { StorageError, type StoreContext } from "./SegmentsContext.ts"

export const LOG_SUFFIX = ".log"
export const INDEX_SUFFIX = ".index"
export const TIME_INDEX_SUFFIX = ".timeindex"
const SCAN_BYTES = 64 * 1024

export const segmentName = (baseOffset: number): string => String(baseOffset).padStart(20, "0")

/**
 * A position at which a scan may start, and the batch expected there. The batch is identified by either `baseOffset` or
 * `lastOffset`; the unused field is -1.
 */
export interface ScanStart {
  readonly position: number
  readonly baseOffset: number
  readonly lastOffset: number
}

/**
 * A callback for each batch. The buffer holds at least the header at `pos`, and the whole batch if it is a control
 * batch. Return false to end the scan.
 */
export type HeaderVisitor = (bytes: Uint8Array, pos: number, position: number, size: number) => boolean

export class SegmentFile {
  readonly context: StoreContext
  /** The path without a suffix. */
  readonly path: string
  readonly baseOffset: number
  endOffset: number
  /** The number of bytes in the `.log` that belong to the log. */
  size: number
  /** The timestamp of the first batch, for `segment.ms`. Undefined if it is not known yet. */
  firstTimestamp: number | undefined
  /** When this process first saw the file, and when it last grew. Used as the age of records without timestamps. */
  seenMillis: number | undefined
  grownMillis: number | undefined
  /** The bytes since the last index entry, while this is the active file. */
  bytesSinceIndex = 0
  /** The value of `context.flushedBytes` after the last append, which shows how recent the file's end is. */
  flushedMark = -1
  /** Whether a flush is appending to the file, so that its indexes are ahead of the saved ones. */
  isBeingWritten = false
  /** Whether the indexes have entries that were never saved. */
  indexesBehind = false
  /** Whether the file is below the log start and may already be deleted. */
  isRemoved = false
  /** Whether the file accepts no more batches, because the cleaner is processing it or created it. */
  closed = false
  /**
   * When the first of the file's cleaned tombstones may be removed. Infinity if there is none, and undefined if unknown
   * since startup.
   */
  deleteHorizonMillis: number | undefined
  /** Incremented on truncation, which invalidates asynchronous reads that started earlier. */
  version = 0
  /** The byte range [verifiedFrom, verifiedTo) whose CRCs have been verified since it was flushed. */
  verifiedFrom = 0
  verifiedTo = 0

  #logPath: string
  #readers = 0
  #onNoReaders: (() => void) | undefined
  #largest: { timestamp: number; offset: number } | undefined
  #index: OffsetIndex | undefined
  #time: TimeIndex | undefined
  #indexSaved = 0
  #timeSaved = 0
  /** The offset and position at which the last read ended, so that sequential readers need no index. */
  #cursorOffset = -1
  #cursorPosition = 0

  constructor(context: StoreContext, path: string, baseOffset: number, endOffset: number, size: number) {
    this.context = context
    this.path = path
    this.#logPath = path + LOG_SUFFIX
    this.baseOffset = baseOffset
    this.endOffset = endOffset
    this.size = size
  }

  get logPath(): string {
    return this.#logPath
  }
  get paths(): ReadonlyArray<string> {
    return [this.#logPath, ...this.indexPaths]
  }
  get indexPaths(): ReadonlyArray<string> {
    return [this.path + INDEX_SUFFIX, this.path + TIME_INDEX_SUFFIX]
  }

  /**
   * Records that the `.log` has a different name. Used when compaction swaps a cleaned file in, for both the cleaned
   * file and the files that it replaces.
   */
  movedTo(logPath: string): void {
    this.context.handles.close(this.#logPath)
    this.#logPath = logPath
  }

  /** Keeps the file on disk until `release`, for a reader that suspends. */
  retain(): void {
    this.#readers++
  }

  release(): void {
    if (--this.#readers > 0 || this.#onNoReaders === undefined) return
    this.#onNoReaders()
    this.#onNoReaders = undefined
  }

  /** Runs `then` once the file has no readers: now, or at the last `release`. Only one callback can be pending. */
  whenNoReaders(then: () => void): void {
    if (this.#readers === 0) then()
    else this.#onNoReaders = then
  }

  /** Returns whether the bytes from `position` on were flushed recently enough to be in the page cache. */
  isWarm(position: number): boolean {
    if (this.flushedMark < 0) return false
    return this.context.flushedBytes - this.flushedMark + (this.size - position) <= this.context.warmBytes
  }

  isVerified(from: number, to: number): boolean {
    return from >= this.verifiedFrom && to <= this.verifiedTo && this.isWarm(from)
  }

  markVerified(from: number, to: number): void {
    if (from <= this.verifiedTo && to >= this.verifiedFrom) {
      this.verifiedFrom = Math.min(from, this.verifiedFrom)
      this.verifiedTo = Math.max(to, this.verifiedTo)
    } else if (to - from > this.verifiedTo - this.verifiedFrom) {
      this.verifiedFrom = from
      this.verifiedTo = to
    }
  }

  readEndedAt(offset: number, position: number): void {
    this.#cursorOffset = offset
    this.#cursorPosition = position
  }

  /** Returns where to start scanning for `offset`, at most about `index.interval.bytes` before it. */
  scanStart(offset: number): ScanStart {
    if (offset === this.#cursorOffset) return { position: this.#cursorPosition, baseOffset: offset, lastOffset: -1 }
    const index = this.offsetIndex()
    const entry = index.entryBefore(offset)
    if (entry < 0) return { position: 0, baseOffset: this.baseOffset, lastOffset: -1 }
    return { position: index.position(entry), baseOffset: -1, lastOffset: index.lastOffset(entry) }
  }

  /**
   * Returns the bytes between the index entries around `offset`. This far exceeds the index interval if a large batch
   * lies between them.
   */
  indexGapBytes(offset: number): number {
    const index = this.offsetIndex()
    const entry = index.entryBefore(offset)
    return (entry + 1 < index.size ? index.position(entry + 1) : this.size) - (entry < 0 ? 0 : index.position(entry))
  }

  offsetIndex(): OffsetIndex {
    if (this.#index === undefined) this.#loadIndexes()
    this.context.indexes.used(this)
    return this.#index!
  }

  timeIndex(): TimeIndex {
    if (this.#time === undefined) this.#loadIndexes()
    return this.#time!
  }

  /** Returns the largest timestamp and the last offset of the first batch that has it. */
  largestTimestamp(): { readonly timestamp: number; readonly offset: number } {
    if (this.#largest !== undefined) return this.#largest
    const time = this.timeIndex()
    // The last entry covers everything up to its offset, so only the rest is scanned.
    const known =
      time.size === 0 ? undefined : { timestamp: time.timestamp(time.size - 1), offset: time.offset(time.size - 1) }
    let largest = known ?? { timestamp: -1, offset: this.baseOffset }
    this.scan(known === undefined ? this.scanStart(this.baseOffset) : this.scanStart(known.offset), (bytes, pos) => {
      const timestamp = RecordBatch.maxTimestamp(bytes, pos)
      if (timestamp > largest.timestamp) largest = { timestamp, offset: RecordBatch.lastOffset(bytes, pos) }
      return true
    })
    this.#largest = largest
    return largest
  }

  /** Returns the timestamp of the first batch, or -1 if it has none. */
  firstBatchTimestamp(): number {
    if (this.firstTimestamp === undefined) {
      this.scan({ position: 0, baseOffset: this.baseOffset, lastOffset: -1 }, (bytes, pos) => {
        this.firstTimestamp = RecordBatch.maxTimestamp(bytes, pos)
        return false
      })
    }
    return this.firstTimestamp ?? -1
  }

  setLargestTimestamp(timestamp: number, offset: number): void {
    this.#largest = { timestamp, offset }
  }

  /**
   * Returns base offset, end offset, size, largest timestamp, its offset, and first timestamp. Unknown timestamps are
   * -2.
   */
  toCheckpoint(): ReadonlyArray<number> {
    const { timestamp, offset } = this.#largest ?? { timestamp: -2, offset: -2 }
    return [this.baseOffset, this.endOffset, this.size, timestamp, offset, this.firstTimestamp ?? -2]
  }

  /** Frees the indexes, which are reloaded when needed. Returns false if they cannot be freed now. */
  unloadIndexes(): boolean {
    if (this.isBeingWritten || (this.indexesBehind && !this.#trySave())) return false
    this.#index = undefined
    this.#time = undefined
    return true
  }

  get indexBytes(): number {
    return (this.#index?.bytes.length ?? 0) + (this.#time?.bytes.length ?? 0)
  }

  /** Starts empty indexes for a new file, without reading anything. */
  beginIndexes(): void {
    this.#index = new OffsetIndex(this.baseOffset)
    this.#time = new TimeIndex(this.baseOffset)
    this.#indexSaved = this.#timeSaved = 0
  }

  #trySave(): boolean {
    try {
      this.saveIndexes()
      return true
    } catch (error) {
      if (error instanceof DiskError) return false
      throw error
    }
  }

  /** Writes the index entries added since the last save. They are not synced, because they can be rebuilt. */
  saveIndexes(): void {
    if (this.#index === undefined || this.#time === undefined) return
    this.indexesBehind = false
    this.#indexSaved = this.#save(INDEX_SUFFIX, this.#index.bytes, this.#indexSaved)
    this.#timeSaved = this.#save(TIME_INDEX_SUFFIX, this.#time.bytes, this.#timeSaved)
  }

  /** Truncates the in-memory indexes to `size` and `endOffset`. */
  truncateIndexes(): void {
    const index = this.offsetIndex()
    const time = this.timeIndex()
    index.truncateTo(this.size)
    time.truncateTo(this.endOffset)
    this.#indexSaved = Math.min(this.#indexSaved, index.bytes.length)
    this.#timeSaved = Math.min(this.#timeSaved, time.bytes.length)
    this.verifiedTo = Math.min(this.verifiedTo, this.size)
    this.verifiedFrom = Math.min(this.verifiedFrom, this.verifiedTo)
    this.#cursorOffset = -1
    this.#largest = undefined
  }

  /**
   * Visits batch headers from `scanStart` to the end. Returns the position at which it stopped: `size`, or the first
   * position without a batch that continues the log.
   */
  scan(scanStart: ScanStart, visit: HeaderVisitor, endPosition = this.size, chunkBytes = SCAN_BYTES): number {
    const buffer = this.context.buffers.lease(chunkBytes)
    try {
      const file = this.context.handles.get(this.logPath)
      let position = scanStart.position
      let expected = scanStart.baseOffset
      while (position + RecordBatch.HEADER_BYTES <= endPosition) {
        const read = file.read(buffer.bytes, 0, Math.min(chunkBytes, endPosition - position), position)
        let pos = 0
        while (pos + RecordBatch.HEADER_BYTES <= read) {
          const size = batchSizeAt(buffer.bytes, pos, expected, endPosition - position - pos)
          if (size === 0) return position + pos
          if (pos > 0 && pos + size > read && RecordBatch.isControl(buffer.bytes, pos)) break
          const { lastOffset } = scanStart
          if (expected < 0 && RecordBatch.lastOffset(buffer.bytes, pos) !== lastOffset) return position + pos
          expected = RecordBatch.endOffset(buffer.bytes, pos)
          if (!visit(buffer.bytes, pos, position + pos, size)) return position + pos
          pos += size
        }
        if (pos === 0) return position
        position += pos
      }
      return position
    } catch (error) {
      throw storageError(this.logPath, error)
    } finally {
      buffer.release()
    }
  }

  /**
   * Returns the position and base offset of the batch that contains `offset`. Throws `StorageError` if it cannot be
   * found.
   */
  locate(offset: number): { readonly position: number; readonly baseOffset: number; readonly size: number } {
    let found: { position: number; baseOffset: number; size: number } | undefined
    this.scan(this.scanStart(offset), (bytes, pos, position, size) => {
      if (RecordBatch.endOffset(bytes, pos) <= offset) return true
      found = { position, baseOffset: RecordBatch.baseOffset(bytes, pos), size }
      return false
    })
    if (found === undefined || found.baseOffset > offset) {
      throw this.damaged(`offset ${offset} should be in this file, but no batch contains it`)
    }
    return found
  }

  damaged(what: string): StorageError {
    return new StorageError({ path: this.logPath, reason: `${what}. The file is damaged`, isDamage: true })
  }

  #loadIndexes(): void {
    try {
      const { disk } = this.context
      const load = (suffix: string) =>
        disk.exists(this.path + suffix) ? readWhole(disk, this.path + suffix) : new Uint8Array(0)
      const index = OffsetIndex.sanitized(this.baseOffset, load(INDEX_SUFFIX), this.size)
      const time = TimeIndex.sanitized(this.baseOffset, load(TIME_INDEX_SUFFIX), this.endOffset)
      this.#index = index
      this.#time = time
      if (!this.#isPlausible(index)) this.beginIndexes()
      this.#indexSaved = this.#index.bytes.length
      this.#timeSaved = this.#time.bytes.length
      this.#completeIndexes(this.#index, this.#time)
    } catch (error) {
      throw storageError(this.path, error)
    }
  }

  /** Returns whether the batch that the last index entry points to exists. */
  #isPlausible(index: OffsetIndex): boolean {
    if (index.size === 0) return true
    const last = index.size - 1
    const scanStart: ScanStart = { position: index.position(last), baseOffset: -1, lastOffset: index.lastOffset(last) }
    let found = false
    this.scan(scanStart, () => {
      found = true
      return false
    })
    return found
  }

  /** Adds the entries that the index files lack at the end, because they are not synced with the log. */
  #completeIndexes(index: OffsetIndex, time: TimeIndex): void {
    const last = index.size - 1
    let since = 0
    let largest = { timestamp: -1, offset: -1 }
    const scanStart: ScanStart =
      last < 0
        ? { position: 0, baseOffset: this.baseOffset, lastOffset: -1 }
        : { position: index.position(last), baseOffset: -1, lastOffset: index.lastOffset(last) }
    this.scan(scanStart, (bytes, pos, position, size) => {
      const lastOffset = RecordBatch.lastOffset(bytes, pos)
      const timestamp = RecordBatch.maxTimestamp(bytes, pos)
      if (timestamp > largest.timestamp) largest = { timestamp, offset: lastOffset }
      if (since > INDEX_INTERVAL_BYTES && position !== scanStart.position) {
        index.append(lastOffset, position)
        time.maybeAppend(largest.timestamp, largest.offset)
        since = 0
      }
      since += size
      return true
    })
    this.bytesSinceIndex = since
  }

  #save(suffix: string, bytes: Uint8Array, saved: number): number {
    const path = this.path + suffix
    const file = this.context.handles.get(path, saved === 0)
    // After a truncation, the file on disk may be too long.
    if (saved > 0 && file.size() > saved) file.truncate(saved)
    if (bytes.length > saved) file.write(bytes, saved, bytes.length - saved, saved)
    // Index files are written once per flush and read once, so their descriptors are not worth caching.
    this.context.handles.close(path)
    return bytes.length
  }
}

export const INDEX_INTERVAL_BYTES = 4096

/**
 * Returns the size of the batch at `pos` if its header is plausible and its base offset is `expected` (-1 for any).
 * Otherwise returns 0.
 */
export const batchSizeAt = (bytes: Uint8Array, pos: number, expected: number, available: number): number => {
  const size = RecordBatch.sizeInBytes(bytes, pos)
  if (size < RecordBatch.HEADER_BYTES || size > available || RecordBatch.magic(bytes, pos) !== RecordBatch.MAGIC)
    return 0
  if (RecordBatch.lastOffsetDelta(bytes, pos) < 0) return 0
  return expected >= 0 && RecordBatch.baseOffset(bytes, pos) !== expected ? 0 : size
}

/** Converts a disk error on `path` to a `StorageError`. Other errors are returned unchanged. */
export const storageError = (path: string, error: unknown): unknown =>
  error instanceof DiskError ? new StorageError({ path, reason: error.message, isDamage: isUnreadable(error) }) : error

const READS: ReadonlyArray<DiskOperation> = ["open", "read", "stat", "list"]
const SHORTAGES = ["ENOMEM", "EMFILE", "ENFILE", "EAGAIN", "ENOSPC", "EDQUOT"]

const isUnreadable = ({ operation, code }: DiskError): boolean => READS.includes(operation) && !SHORTAGES.includes(code)
