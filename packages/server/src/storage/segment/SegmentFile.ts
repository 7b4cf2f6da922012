/**
 * One segment of a partition on disk, in Kafka's format: the `.log` holds the record batches, with a sparse `.index`
 * and `.timeindex`. Its size and offsets come from the manifest (`follow`). Everything else here is a cache.
 *
 * The indexes only say where a search starts, so they are not synced with the `.log`. The batch that a search lands on
 * is checked against the index entry, and a broken or missing index is rebuilt.
 *
 * Batch offsets have no gaps, which exposes a flipped bit in the header fields that the CRC does not cover.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import { OffsetIndex } from "@chronik-effect/core/log/OffsetIndex.ts"
import { TimeIndex } from "@chronik-effect/core/log/TimeIndex.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { type Disk, DiskError, readWhole } from "../../io/disk/Disk.ts"
import { INDEX_SUFFIX, LOG_SUFFIX, SEGMENT_SUFFIXES, segmentName, TIME_INDEX_SUFFIX } from "./Names.ts"
import type { PageCache } from "./PageCache.ts"
import type { SegmentFileBuffers } from "./SegmentFileBuffers.ts"
import type { SegmentFileHandles } from "./SegmentFileHandles.ts"
import type { SegmentFileIndexes } from "./SegmentFileIndexes.ts"
import { damageError, type StorageError, storageError } from "./StorageError.ts"

export const SCAN_BYTES = 64 * 1024
/** The interval of a rebuilt index. */
const INDEX_INTERVAL_BYTES = 4096
/** The largest page size. A partly filled page stays cached, because the next append would have to read it first. */
const PAGE_BYTES_MAX = 64 * 1024
/** The kernel evicts only whole groups of pages (folios), so an eviction may leave this much for the next one. */
const FOLIO_BYTES_MAX = 2 * 1024 * 1024

/** What the segment files of a node share. */
export interface SegmentContext {
  readonly disk: Disk["Service"]
  readonly handles: SegmentFileHandles
  readonly buffers: SegmentFileBuffers
  readonly indexes: SegmentFileIndexes
  readonly pageCache: PageCache
  readonly nowMillis: () => number
}

/** An entry for both indexes: a batch, and the largest timestamp up to it. */
export interface IndexPoint {
  readonly lastOffset: number
  readonly position: number
  readonly maxTimestamp: number
  readonly maxTimestampOffset: number
}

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
 * A callback for each batch. The buffer holds at least the header at `pos`. It holds the whole batch if that is a
 * control batch, or fits a chunk of the default size. Return false to end the scan.
 */
export type HeaderVisitor = (bytes: Uint8Array, pos: number, position: number, size: number) => boolean

export class SegmentFile {
  readonly context: SegmentContext
  readonly baseOffset: number
  readonly logPath: string
  /** The path without a suffix. */
  readonly #path: string
  #log: { readonly isDeleted: boolean } | undefined
  #entry: FileEntry
  #isRemoved = false
  /** When the file was written, as of its first use by this process, and when it last grew. */
  #seenMillis: number | undefined
  #grownMillis: number | undefined
  /** The page cache's mark after the last write, or -1 if this process has not written to the file. */
  #writeMark = -1
  /** The position below which the bytes may have been removed from the page cache. */
  #evictedTo = 0
  /** The byte range whose CRCs have been verified since it was written. */
  #verifiedFrom = 0
  #verifiedTo = 0
  /** The position of the last empty batch among the bytes that were written or verified, or -1. */
  #lastEmptyAt = -1
  #index: OffsetIndex | undefined
  #time: TimeIndex | undefined
  /** The bytes of each index that its file has too. */
  #indexSaved = 0
  #timeSaved = 0
  /** Whether an index file has further bytes, which are wrong. */
  #hasStaleEntries = false
  /** The offset and position at which the last read ended, so that sequential readers need no index. */
  #cursorOffset = -1
  #cursorPosition = 0

  constructor(context: SegmentContext, directory: string, entry: FileEntry) {
    this.context = context
    this.baseOffset = entry.baseOffset
    this.#path = context.disk.join(directory, segmentName(entry))
    this.logPath = this.#path + LOG_SUFFIX
    this.#entry = entry
  }

  get entry(): FileEntry {
    return this.#entry
  }
  get endOffset(): number {
    return this.#entry.endOffset
  }
  get size(): number {
    return this.#entry.size
  }
  /** Whether the file has left its log. It may then be deleted at any time. */
  get isRemoved(): boolean {
    return this.#isRemoved || this.#log?.isDeleted === true
  }
  get paths(): ReadonlyArray<string> {
    return SEGMENT_SUFFIXES.map((suffix) => this.#path + suffix)
  }
  get start(): ScanStart {
    return { position: 0, baseOffset: this.baseOffset, lastOffset: -1 }
  }
  get writeMark(): number {
    return this.#evictedTo > 0 ? -1 : this.#writeMark
  }
  /** The times that stand in for the timestamps of records that have none. */
  get times(): { readonly createdMillis: number; readonly changedMillis: number } {
    this.#seenMillis ??= this.#entry.firstTimestamp < 0 ? this.lastWriteMillis() : this.context.nowMillis()
    return { createdMillis: this.#seenMillis, changedMillis: this.#grownMillis ?? this.#seenMillis }
  }

  /** Returns a time by which all of the file's batches had arrived. A restart does not change it. */
  lastWriteMillis(): number {
    const nowMillis = this.context.nowMillis()
    return Math.min(nowMillis, this.#grownMillis ?? this.context.disk.changedMillis?.(this.logPath) ?? nowMillis)
  }

  /** Adopts the file's new entry, and drops whatever is cached beyond it. */
  follow(entry: FileEntry): void {
    assert(entry.baseOffset === this.baseOffset && entry.id === this.#entry.id, "a file must keep its name")
    assert(!this.#entry.isClosed || this.size === 0 || entry.size <= this.size, "a closed file must not grow")
    if (entry.size < this.size) {
      this.#verifiedFrom = this.#verifiedTo = 0
      this.#cursorOffset = -1
    }
    this.#entry = entry
    if (this.#index === undefined || this.#time === undefined) return
    this.#index.truncateTo(entry.size)
    this.#time.truncateTo(entry.endOffset)
    this.#hasStaleEntries ||= this.#indexSaved > this.#index.bytes.length || this.#timeSaved > this.#time.bytes.length
    this.#indexSaved = Math.min(this.#indexSaved, this.#index.bytes.length)
    this.#timeSaved = Math.min(this.#timeSaved, this.#time.bytes.length)
  }

  /** Ties the file to its log, whose deletion then removes it. */
  markListed(log: { readonly isDeleted: boolean }): void {
    this.#log = log
  }

  markRemoved(): void {
    this.#isRemoved = true
    if (this.#index !== undefined) this.context.indexes.forget(this)
  }

  /** Records that the bytes from `position` on were written and verified. They count as cached like those at `mark`. */
  markWritten(position: number, mark: number): void {
    this.#writeMark = mark
    this.#grownMillis = this.context.nowMillis()
    this.markVerified(position, this.size)
  }

  /** Returns whether the bytes from `position` on are probably in the page cache. */
  isWarm(position: number): boolean {
    return position >= this.#evictedTo && this.context.pageCache.holds(this.#writeMark, this.size - position)
  }

  /**
   * Removes a range that was just synced from the page cache. Later reads of it use the thread pool, and are verified.
   * Older bytes stay, because evicting all that a former leader has cached would block the event loop.
   */
  evict(from: number, to: number): void {
    const [start, end] = [from - (from % FOLIO_BYTES_MAX), to - (to % PAGE_BYTES_MAX)]
    if (end <= Math.max(start, this.#evictedTo)) return
    if (this.context.handles.find(this.logPath)?.evict?.(start, end) === true) this.#evictedTo = end
  }

  isVerified(from: number, to: number): boolean {
    return from >= this.#verifiedFrom && to <= this.#verifiedTo && this.isWarm(from)
  }

  markVerified(from: number, to: number): void {
    if (from <= this.#verifiedTo && to >= this.#verifiedFrom) {
      this.#verifiedFrom = Math.min(from, this.#verifiedFrom)
      this.#verifiedTo = Math.max(to, this.#verifiedTo)
    } else if (to - from > this.#verifiedTo - this.#verifiedFrom) {
      this.#verifiedFrom = from
      this.#verifiedTo = to
    }
  }

  /** Call it for each empty batch before its bytes are marked as written or verified. */
  markEmptyBatch(position: number): void {
    this.#lastEmptyAt = Math.max(this.#lastEmptyAt, position)
  }

  /** Returns whether the verified bytes from `position` on may include an empty batch. */
  mayHaveEmptyBatch(position: number): boolean {
    return position <= this.#lastEmptyAt
  }

  readEndedAt(offset: number, position: number): void {
    this.#cursorOffset = offset
    this.#cursorPosition = position
  }

  /** Returns where to start scanning for `offset`, at most about `index.interval.bytes` before it. */
  scanStart(offset: number): ScanStart {
    if (offset === this.#cursorOffset) return { position: this.#cursorPosition, baseOffset: offset, lastOffset: -1 }
    const index = this.offsetIndex()
    return this.#startAtEntry(index, index.entryBefore(offset))
  }

  /** Returns the start before one that the index gave, in case that entry is wrong and the file is not. */
  startBefore({ lastOffset }: ScanStart): ScanStart {
    const index = this.offsetIndex()
    return this.#startAtEntry(index, index.entryBefore(lastOffset - 1))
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

  /**
   * Returns the entry that the file would have if it ended at the given batch boundary. Throws `StorageError`.
   */
  entryUpTo(size: number, endOffset: number): FileEntry {
    const shorter = { ...this.#entry, size, endOffset, maxTimestamp: -1, maxTimestampOffset: this.baseOffset }
    const time = this.timeIndex()
    let last = time.size - 1
    while (last >= 0 && time.offset(last) >= endOffset) last--
    // No batch before a time index entry has a larger timestamp, so only the rest is scanned.
    const visit: HeaderVisitor = (bytes, pos) => {
      const timestamp = RecordBatch.maxTimestamp(bytes, pos)
      if (timestamp <= shorter.maxTimestamp || timestamp > this.#entry.maxTimestamp) return true
      shorter.maxTimestamp = timestamp
      shorter.maxTimestampOffset = RecordBatch.lastOffset(bytes, pos)
      return true
    }
    this.scan(last < 0 ? this.start : this.scanStart(time.offset(last)), visit, size)
    return shorter
  }

  /**
   * Visits batch headers from `scanStart` to the end. Returns the position at which it stopped: `size`, or the first
   * position without a batch that continues the log.
   */
  scan(scanStart: ScanStart, visit: HeaderVisitor, endPosition = this.size, chunkBytes = SCAN_BYTES): number {
    let isFound = scanStart.baseOffset >= 0
    const noting: HeaderVisitor = (bytes, pos, position, size) => {
      isFound = true
      return visit(bytes, pos, position, size)
    }
    const position = this.#scan(scanStart, noting, endPosition, chunkBytes)
    return isFound ? position : this.scan(this.startBefore(scanStart), visit, endPosition, chunkBytes)
  }

  #scan(scanStart: ScanStart, visit: HeaderVisitor, endPosition = this.size, chunkBytes = SCAN_BYTES): number {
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
          const needsWhole =
            (size <= SCAN_BYTES && chunkBytes >= SCAN_BYTES) || RecordBatch.isControl(buffer.bytes, pos)
          if (pos > 0 && pos + size > read && needsWhole) break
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

  /** Returns the error for damage in this file. No later read skips the checksums. */
  damaged(what: string): StorageError {
    this.#verifiedFrom = this.#verifiedTo = 0
    return damageError(this.logPath, `${what}. The file is damaged`)
  }

  get indexBytes(): number {
    return (this.#index?.bytes.length ?? 0) + (this.#time?.bytes.length ?? 0)
  }

  /**
   * Prepares the indexes for more batches, and returns the bytes since the last entry. Entries that a crash has left
   * beyond the file's end are removed first, because they would point into the new batches. Throws `StorageError` or
   * `DiskError`.
   */
  prepareAppend(): number {
    const index = this.offsetIndex()
    if (this.#hasStaleEntries) this.#save()
    return this.size - (index.size === 0 ? 0 : index.position(index.size - 1))
  }

  /** Adds index entries for batches that are about to become part of the file. Throws `StorageError`. */
  addIndexPoints(points: ReadonlyArray<IndexPoint>): void {
    const [index, time] = [this.offsetIndex(), this.timeIndex()]
    for (const { lastOffset, position, maxTimestamp, maxTimestampOffset } of points) {
      index.append(lastOffset, position)
      time.maybeAppend(maxTimestamp, maxTimestampOffset)
    }
  }

  /** Saves new index entries. Returns false if that fails, which is harmless because they can be rebuilt. */
  saveIndexes(): boolean {
    try {
      const isBehind = this.#indexSaved + this.#timeSaved < this.indexBytes || this.#hasStaleEntries
      if (isBehind && !this.isRemoved) this.#save()
      return true
    } catch (error) {
      if (error instanceof DiskError) return false
      throw error
    }
  }

  unloadIndexes(): boolean {
    if (!this.saveIndexes()) return false
    this.#index = undefined
    this.#time = undefined
    return true
  }

  #startAtEntry(index: OffsetIndex, entry: number): ScanStart {
    return entry < 0
      ? this.start
      : { position: index.position(entry), baseOffset: -1, lastOffset: index.lastOffset(entry) }
  }

  #loadIndexes(): void {
    try {
      const { disk } = this.context
      const [indexBytes, timeBytes] = [INDEX_SUFFIX, TIME_INDEX_SUFFIX].map((suffix) =>
        this.size > 0 && disk.exists(this.#path + suffix) ? readWhole(disk, this.#path + suffix) : new Uint8Array(0)
      )
      const index = OffsetIndex.sanitized(this.baseOffset, indexBytes!, this.size)
      const time = TimeIndex.sanitized(this.baseOffset, timeBytes!, this.endOffset)
      if (index.size > 0 && !this.#holdsBatchAt(this.#startAtEntry(index, index.size - 1))) index.truncateTo(0)
      if (index.size === 0) time.truncateTo(0)
      this.#indexSaved = index.bytes.length
      this.#timeSaved = time.bytes.length
      this.#hasStaleEntries = this.#indexSaved < indexBytes!.length || this.#timeSaved < timeBytes!.length
      if (this.size > 0) this.#completeIndexes(index, time)
      this.#index = index
      this.#time = time
    } catch (error) {
      throw storageError(this.logPath, error)
    }
  }

  #holdsBatchAt(scanStart: ScanStart): boolean {
    let isFound = false
    this.#scan(scanStart, () => {
      isFound = true
      return false
    })
    return isFound
  }

  /** Adds the entries that the index files lack at the end. */
  #completeIndexes(index: OffsetIndex, time: TimeIndex): void {
    const scanStart = this.#startAtEntry(index, index.size - 1)
    let indexedPosition = scanStart.position
    let largest = { timestamp: -1, offset: -1 }
    this.#scan(scanStart, (bytes, pos, position) => {
      const offset = RecordBatch.lastOffset(bytes, pos)
      const timestamp = RecordBatch.maxTimestamp(bytes, pos)
      // A timestamp beyond the listed maximum is damage, which a read of its batch reports.
      if (timestamp > largest.timestamp && timestamp <= this.#entry.maxTimestamp) largest = { timestamp, offset }
      if (position - indexedPosition <= INDEX_INTERVAL_BYTES) return true
      indexedPosition = position
      index.append(offset, position)
      // The largest timestamp is known only if the scan has seen all earlier batches.
      if (scanStart.position === 0) time.maybeAppend(largest.timestamp, largest.offset)
      return true
    })
  }

  #save(): void {
    if (this.#index === undefined || this.#time === undefined) return
    this.#indexSaved = this.#saveOne(INDEX_SUFFIX, this.#index.bytes, this.#indexSaved)
    this.#timeSaved = this.#saveOne(TIME_INDEX_SUFFIX, this.#time.bytes, this.#timeSaved)
    this.#hasStaleEntries = false
  }

  #saveOne(suffix: string, bytes: Uint8Array, saved: number): number {
    const { disk } = this.context
    const path = this.#path + suffix
    const file = disk.open(path, disk.exists(path) ? "write" : "create")
    try {
      if (this.#hasStaleEntries) {
        file.truncate(saved)
        file.datasyncNow()
      }
      if (bytes.length > saved) file.write(bytes, saved, bytes.length - saved, saved)
    } finally {
      file.close()
    }
    return bytes.length
  }
}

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
