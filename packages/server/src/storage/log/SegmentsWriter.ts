/**
 * Appends the batches of one partition to its segment files, for one flush.
 *
 * The data is written beyond each file's `size` and stays invisible until `confirm`, which the flusher calls after
 * syncing the files. `discard` leaves the log unchanged. Bytes are gathered into one large write. The writer does not
 * decide where to roll a segment: the caller must have computed the segment boundaries (`PartitionStore.rolls`) up to
 * the last batch.
 */
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { DiskError } from "../../io/Disk.ts"
import { removeStrays } from "./FileRecovery.ts"
import { SegmentFile, segmentName } from "./SegmentFile.ts"
import type { Segments } from "./Segments.ts"

/** The state that a file will have once it is confirmed. */
interface Pending {
  readonly file: SegmentFile
  readonly created: boolean
  /** The bytes written or gathered. */
  size: number
  endOffset: number
  largest: number
  largestOffset: number
  readonly bytesSinceIndexBefore: number
}

export class SegmentsWriter {
  readonly #segments: Segments
  readonly #settings: TopicSettings
  readonly #startsSegment: (offset: number) => boolean
  /**
   * The buffer that gathers batches for one write. It belongs to the flusher, and the writers use it one after another.
   */
  readonly #gather: Uint8Array
  #gathered = 0
  readonly #pending: Array<Pending> = []
  /** The bytes added so far. */
  bytes = 0
  /** Whether the partition's directory was created, so that its parent must be synced. */
  directoryCreated = false

  /** `startsSegment` returns whether a log segment starts with the batch at the given offset. */
  constructor(
    segments: Segments,
    settings: TopicSettings,
    startsSegment: (offset: number) => boolean,
    gather: Uint8Array
  ) {
    this.#segments = segments
    this.#settings = settings
    this.#startsSegment = startsSegment
    this.#gather = gather
  }

  /** The files to sync before `confirm`. */
  get files(): ReadonlyArray<SegmentFile> {
    return this.#pending.map((pending) => pending.file)
  }
  get filesCreated(): boolean {
    return this.#pending.some((pending) => pending.created)
  }

  /** The file and position at which the last batch ends. */
  get end(): { readonly file: SegmentFile; readonly position: number } {
    const { file, size } = this.#pending.at(-1)!
    return { file, position: size }
  }

  /** Adds the batch `bytes[pos, pos + size)`. Returns whether it wrote to a file, which is a good moment to yield. */
  add(bytes: Uint8Array, pos: number, size: number): boolean {
    const timestamp = RecordBatch.maxTimestamp(bytes, pos)
    if (this.#pending.length === 0 && !this.#segments.namesRecovered) {
      removeStrays(this.#segments, RecordBatch.baseOffset(bytes, pos))
    }
    let pending = this.#pending.at(-1) ?? this.#resumeLastFile()
    let wrote = false
    if (pending === undefined || this.#mustRoll(pending, RecordBatch.baseOffset(bytes, pos))) {
      this.writeGathered()
      if (pending !== undefined) this.#finish(pending)
      pending = this.#create(RecordBatch.baseOffset(bytes, pos))
    }
    if (this.#gathered + size > this.#gather.length) wrote = this.writeGathered()
    const { file } = pending
    const position = pending.size
    if (file.firstTimestamp === undefined) file.firstTimestamp = timestamp
    this.#indexBatch(pending, bytes, pos, position, size, timestamp)
    pending.size += size
    pending.endOffset = RecordBatch.endOffset(bytes, pos)
    this.bytes += size
    if (size > this.#gather.length) {
      this.#write(file, bytes, pos, size, position)
      return true
    }
    this.#gather.set(pos === 0 && size === bytes.length ? bytes : bytes.subarray(pos, pos + size), this.#gathered)
    this.#gathered += size
    return wrote
  }

  /**
   * Returns whether a batch of `size` bytes can be added without writing the gathered bytes first. A batch larger than
   * the buffer is written on its own.
   */
  hasSpace(size: number): boolean {
    return this.#gathered === 0 || this.#gathered + size <= this.#gather.length
  }

  /**
   * Returns a function that writes the gathered bytes in the thread pool, or undefined if there are none. Call that
   * function immediately. Until it calls `done`, nothing may be added, and the disk owns the gathered bytes.
   */
  takeGathered(): ((done: (error: DiskError | undefined) => void) => void) | undefined {
    const pending = this.#pending.at(-1)
    if (pending === undefined || this.#gathered === 0) return undefined
    const { handles } = this.#segments.context
    const path = pending.file.logPath
    const length = this.#gathered
    const position = pending.size - length
    const handle = handles.pin(path)
    this.#gathered = 0
    return (done) =>
      handle.writeLater(this.#gather, 0, length, position, (error) => {
        handles.unpin(path, handle)
        done(error)
      })
  }

  /** Writes the gathered bytes. */
  writeGathered(): boolean {
    const pending = this.#pending.at(-1)
    if (pending === undefined || this.#gathered === 0) return false
    this.#write(pending.file, this.#gather, 0, this.#gathered, pending.size - this.#gathered)
    this.#gathered = 0
    return true
  }

  /**
   * Makes everything written part of the log. The files must have been synced, except for a direct write
   * (`DirectWrites`), whose group commit syncs them. The indexes may be saved later, with the entries of subsequent
   * batches.
   */
  confirm(savesIndexes = true): void {
    const { context } = this.#segments
    context.flushedBytes += this.bytes
    for (const pending of this.#pending) {
      const { file } = pending
      if (savesIndexes) file.saveIndexes()
      else file.indexesBehind = true
      file.isBeingWritten = false
      // These bytes came from the commit ring or were checked while being copied. Reads need not check them again while
      // they are in the page cache.
      file.markVerified(file.size, pending.size)
      file.size = pending.size
      file.endOffset = pending.endOffset
      file.flushedMark = context.flushedBytes
      file.grownMillis = context.nowMillis()
      file.setLargestTimestamp(pending.largest, pending.largestOffset)
      if (pending.created) this.#segments.add(file)
    }
  }

  /** Discards everything written, and truncates the files back to the end of the log. */
  discard(): void {
    const { handles, disk } = this.#segments.context
    for (const { file, created, bytesSinceIndexBefore } of this.#pending) {
      file.isBeingWritten = false
      if (created) {
        this.#segments.namesUnsynced = true
        for (const path of file.paths) {
          handles.close(path)
          if (!this.#segments.isAbandoned) disk.remove(path)
        }
        continue
      }
      file.bytesSinceIndex = bytesSinceIndexBefore
      if (!this.#segments.files.includes(file)) continue
      file.truncateIndexes()
      handles.get(file.logPath).truncate(file.size)
      this.#segments.unsynced.add(file)
    }
    this.#gathered = 0
    this.#pending.length = 0
  }

  #resumeLastFile(): Pending | undefined {
    const file = this.#segments.files.at(-1)
    if (file === undefined || file.closed) return undefined
    const { timestamp, offset } = file.largestTimestamp()
    file.offsetIndex()
    file.firstBatchTimestamp()
    return this.#push({
      file,
      created: false,
      size: file.size,
      endOffset: file.endOffset,
      largest: timestamp,
      largestOffset: offset,
      bytesSinceIndexBefore: file.bytesSinceIndex
    })
  }

  #create(baseOffset: number): Pending {
    const { context, directory } = this.#segments
    if (!this.#segments.directoryExists) {
      context.disk.makeDirectory(directory)
      this.directoryCreated = true
    }
    const path = context.disk.join(directory, segmentName(baseOffset))
    const file = new SegmentFile(context, path, baseOffset, baseOffset, 0)
    context.handles.get(file.logPath, true)
    file.beginIndexes()
    return this.#push({
      file,
      created: true,
      size: 0,
      endOffset: baseOffset,
      largest: -1,
      largestOffset: baseOffset,
      bytesSinceIndexBefore: 0
    })
  }

  #push(pending: Pending): Pending {
    pending.file.isBeingWritten = true
    this.#pending.push(pending)
    return pending
  }

  #mustRoll(pending: Pending, baseOffset: number): boolean {
    // After data loss, start a new file, so that each file's batches stay contiguous and the gap stays visible.
    return baseOffset !== pending.endOffset || (pending.size > 0 && this.#startsSegment(baseOffset))
  }

  /** Finishes a file. As in Kafka, its last time index entry holds its largest timestamp. */
  #finish(pending: Pending): void {
    pending.file.timeIndex().maybeAppend(pending.largest, pending.largestOffset)
  }

  #indexBatch(p: Pending, bytes: Uint8Array, pos: number, position: number, size: number, timestamp: number): void {
    const { file } = p
    const lastOffset = RecordBatch.lastOffset(bytes, pos)
    if (timestamp > p.largest) {
      p.largest = timestamp
      p.largestOffset = lastOffset
    }
    if (file.bytesSinceIndex > this.#settings.indexIntervalBytes) {
      file.offsetIndex().append(lastOffset, position)
      file.timeIndex().maybeAppend(p.largest, p.largestOffset)
      file.bytesSinceIndex = 0
    }
    file.bytesSinceIndex += size
  }

  #write(file: SegmentFile, bytes: Uint8Array, start: number, length: number, position: number): void {
    this.#segments.context.handles.get(file.logPath).write(bytes, start, length, position)
  }
}
