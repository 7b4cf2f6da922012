/**
 * Writes one cleaned file, which holds the surviving batches of a few adjacent segment files. The file has a temporary
 * name until it is swapped in for those files.
 *
 * Fillers (empty batches, see `core/log/CleanBatch`) cover the offsets of removed batches. The file therefore holds
 * every offset from its base to its end, and ends where the last of the old files ended. The indexes are built while
 * writing and stay in memory until the swap, because their file names still belong to the old file.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { DiskError, type DiskFile } from "../../io/Disk.ts"
import { SegmentFile, segmentName } from "../log/SegmentFile.ts"
import { cleanedPath } from "../log/SegmentSwap.ts"
import type { Segments } from "../log/Segments.ts"

/** File positions have 31 bits, both in the index and in Kafka. */
const FILE_BYTES_MAX = 2_147_483_647

/**
 * The file is synced after this many bytes, so that neither a shutdown nor the WAL's syncs have to wait for a gigabyte.
 */
const SYNC_BYTES = 32 * 1024 * 1024

export class CleanedFile {
  readonly file: SegmentFile
  readonly #segments: Segments
  readonly #indexIntervalBytes: number
  readonly #writeBuffer: Uint8Array
  readonly #handle: DiskFile
  readonly #path: string
  readonly #endOffset: number
  #bufferedBytes = 0
  #unsyncedBytes = 0
  /** The size of all batches so far, and the part of it that has been passed to the disk. */
  #size = 0
  #written = 0
  /** The offset below which everything is in the file. */
  #nextOffset: number
  /** The leader epoch of the first batch that was removed since the last surviving batch. */
  #removedEpoch = RecordBatch.NO_LEADER_EPOCH
  #hasRemoved = false
  #maxTimestamp: number = RecordBatch.NO_TIMESTAMP
  #maxTimestampOffset: number

  /**
   * Creates the file. `writeBuffer` is the buffer that collects batches for one write, and is in use until the file is
   * finished. Throws `DiskError`.
   */
  constructor(
    segments: Segments,
    baseOffset: number,
    endOffset: number,
    { indexIntervalBytes }: TopicSettings,
    writeBuffer: Uint8Array
  ) {
    const { context, directory } = segments
    this.#segments = segments
    this.#indexIntervalBytes = indexIntervalBytes
    this.#writeBuffer = writeBuffer
    this.#endOffset = endOffset
    this.#nextOffset = this.#maxTimestampOffset = baseOffset
    const path = context.disk.join(directory, segmentName(baseOffset))
    this.file = new SegmentFile(context, path, baseOffset, endOffset, 0)
    this.file.movedTo(cleanedPath(segments, baseOffset, endOffset))
    this.file.closed = true
    this.file.isBeingWritten = true
    this.file.deleteHorizonMillis = Number.POSITIVE_INFINITY
    this.file.beginIndexes()
    this.#path = this.file.logPath
    context.handles.get(this.#path, true)
    this.#handle = context.handles.pin(this.#path)
  }

  get size(): number {
    return this.#size
  }

  /** Returns whether the file has space for a batch of `size` bytes with a filler on each side. */
  hasSpaceFor(size: number): boolean {
    return this.#size + size + 2 * RecordBatch.HEADER_BYTES <= FILE_BYTES_MAX
  }

  /** Records that the batch at `pos` of an old file is left out of the new file. */
  removed(bytes: Uint8Array, pos: number): void {
    if (this.#hasRemoved) return
    this.#hasRemoved = true
    this.#removedEpoch = RecordBatch.partitionLeaderEpoch(bytes, pos)
  }

  /**
   * Appends the batch `bytes[pos, pos + size)`, preceded by a filler if offsets were removed. Returns undefined if the
   * batch fit into the write buffer. Otherwise returns an effect that writes the buffer out and then adds the batch.
   * Until that effect completes, the bytes must not change and nothing else may be added.
   */
  add(bytes: Uint8Array, pos: number, size: number): Effect.Effect<void, DiskError> | undefined {
    if (this.#bufferedBytes + RecordBatch.HEADER_BYTES + size > this.#writeBuffer.length)
      return this.#flushAndAdd(bytes, pos, size)
    this.#fillTo(RecordBatch.baseOffset(bytes, pos))
    this.#bufferBatch(bytes, pos, size)
    return undefined
  }

  /**
   * Adds a batch that does not fit into the rest of the write buffer. A batch larger than the whole buffer is written
   * from its own memory.
   */
  readonly #flushAndAdd = Effect.fnUntraced(function* (
    this: CleanedFile,
    bytes: Uint8Array,
    pos: number,
    size: number
  ) {
    yield* this.#flush
    this.#fillTo(RecordBatch.baseOffset(bytes, pos))
    if (this.#bufferedBytes + size <= this.#writeBuffer.length) {
      this.#bufferBatch(bytes, pos, size)
      return
    }
    yield* this.#flush
    this.#noteBatch(bytes, pos, size)
    yield* this.#write(bytes, pos, size)
  })

  readonly #sync: Effect.Effect<void, DiskError> = Effect.suspend(() => {
    this.#unsyncedBytes = 0
    return Effect.callback<void, DiskError>((resume) =>
      this.#handle.datasync((error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
    )
  }).pipe(Effect.uninterruptible)

  /** Appends bytes to the end of the file, and syncs the file every `SYNC_BYTES`. */
  #write(bytes: Uint8Array, start: number, length: number): Effect.Effect<void, DiskError> {
    return Effect.callback<void, DiskError>((resume) => {
      const position = this.#written
      this.#written += length
      this.#unsyncedBytes += length
      this.#handle.writeLater(bytes, start, length, position, (error) =>
        resume(error === undefined ? Effect.void : Effect.fail(error))
      )
    }).pipe(
      Effect.uninterruptible,
      Effect.andThen(Effect.suspend(() => (this.#unsyncedBytes >= SYNC_BYTES ? this.#sync : Effect.void)))
    )
  }

  readonly #flush: Effect.Effect<void, DiskError> = Effect.suspend(() => {
    const length = this.#bufferedBytes
    this.#bufferedBytes = 0
    return length === 0 ? Effect.void : this.#write(this.#writeBuffer, 0, length)
  })

  /** Completes and syncs the file after the last batch. The caller then swaps it in or calls `discard`. */
  readonly finish: Effect.Effect<void, DiskError> = Effect.gen({ self: this }, function* () {
    if (this.#bufferedBytes + RecordBatch.HEADER_BYTES > this.#writeBuffer.length) yield* this.#flush
    this.#fillTo(this.#endOffset)
    yield* this.#flush
    assert(this.#written === this.#size, "every byte of a cleaned file must be written exactly once")
    const { file } = this
    file.size = this.#size
    file.firstTimestamp ??= RecordBatch.NO_TIMESTAMP
    file.timeIndex().maybeAppend(this.#maxTimestamp, this.#maxTimestampOffset)
    file.setLargestTimestamp(this.#maxTimestamp, this.#maxTimestampOffset)
    yield* this.#sync
  })

  /** Releases the file handle. Call it exactly once, whatever the outcome. */
  release(): void {
    this.#segments.context.handles.unpin(this.#path, this.#handle)
  }

  /** Deletes the file without swapping it in. If that fails, the file is deleted at the next startup. */
  discard(): void {
    const { context } = this.#segments
    context.indexes.forget(this.file)
    context.handles.close(this.#path)
    try {
      context.disk.remove(this.#path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      context.report(`A temporary compaction file cannot be deleted and stays until the next start. ${error.message}`)
    }
  }

  /** Adds a filler up to `offset`. The write buffer must have space for a header. */
  #fillTo(offset: number): void {
    if (offset > this.#nextOffset) {
      const filler = fillerBatch(this.#nextOffset, offset, this.#removedEpoch)
      this.#bufferBatch(filler, 0, filler.length)
    }
    this.#hasRemoved = false
  }

  #bufferBatch(bytes: Uint8Array, pos: number, size: number): void {
    this.#noteBatch(bytes, pos, size)
    this.#writeBuffer.set(bytes.subarray(pos, pos + size), this.#bufferedBytes)
    this.#bufferedBytes += size
  }

  /** Records the file's next batch, whether it goes through the write buffer or is written directly. */
  #noteBatch(bytes: Uint8Array, pos: number, size: number): void {
    assert(RecordBatch.baseOffset(bytes, pos) === this.#nextOffset, "the batches of a cleaned file must have no gaps")
    this.#indexBatch(bytes, pos, size)
    this.#size += size
    this.#nextOffset = RecordBatch.endOffset(bytes, pos)
  }

  #indexBatch(bytes: Uint8Array, pos: number, size: number): void {
    const { file } = this
    const timestamp = RecordBatch.maxTimestamp(bytes, pos)
    const lastOffset = RecordBatch.lastOffset(bytes, pos)
    if (timestamp >= 0) file.firstTimestamp ??= timestamp
    if (timestamp > this.#maxTimestamp) {
      this.#maxTimestamp = timestamp
      this.#maxTimestampOffset = lastOffset
    }
    if (file.bytesSinceIndex > this.#indexIntervalBytes) {
      file.offsetIndex().append(lastOffset, this.#size)
      file.timeIndex().maybeAppend(this.#maxTimestamp, this.#maxTimestampOffset)
      file.bytesSinceIndex = 0
    }
    file.bytesSinceIndex += size
  }
}
