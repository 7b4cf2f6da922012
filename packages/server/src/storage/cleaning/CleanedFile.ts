/**
 * Writes one cleaned file, which holds the surviving batches of a few adjacent segment files. The file is garbage until
 * an edit lists it in their place.
 *
 * Fillers (empty batches, see `core/log/CleanBatch`) cover the offsets of removed batches. The file therefore holds
 * every offset from its base to its end, and ends where the last of the old files ended.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { type DiskError, type DiskFile, diskCallback } from "../../io/disk/Disk.ts"
import { SegmentBuilder } from "../segment/SegmentBuilder.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import { BUFFER_BYTES, type PooledBuffer } from "../segment/SegmentFileBuffers.ts"
import type { Segments } from "../segment/Segments.ts"
import { attempt, type StorageError } from "../segment/StorageError.ts"

/** File positions have 31 bits, both in the index and in Kafka. */
const FILE_BYTES_MAX = 2_147_483_647

/** The file is synced after this many bytes, so that no shutdown or WAL sync has to wait for a gigabyte. */
const SYNC_BYTES = 32 * 1024 * 1024

export class CleanedFile {
  readonly file: SegmentFile
  readonly #segments: Segments
  readonly #builder: SegmentBuilder
  readonly #buffer: PooledBuffer
  /** One descriptor for all writes, because a failed write-back is reported only to descriptors that were open. */
  readonly #handle: DiskFile
  #bufferedBytes = 0
  #written = 0
  #synced = 0
  /** The leader epoch of the first batch that was removed since the last surviving batch. */
  #removedEpoch: number | undefined

  /** Creates the file. Call `release` once, whatever the outcome. Throws `DiskError`. */
  constructor(segments: Segments, baseOffset: number, { indexIntervalBytes }: TopicSettings) {
    this.#segments = segments
    this.file = segments.create(baseOffset, true)
    this.#builder = new SegmentBuilder(this.file, indexIntervalBytes)
    this.#handle = segments.context.handles.pin(this.file.logPath)
    this.#buffer = segments.context.buffers.lease(BUFFER_BYTES)
  }

  /** Returns whether the file has space for a batch of `size` bytes with a filler on each side. */
  hasSpaceFor(size: number): boolean {
    return this.#builder.size + size + 2 * RecordBatch.HEADER_BYTES <= FILE_BYTES_MAX
  }

  /** Records that the batch at `pos` of an old file is left out of the new file. */
  removed(bytes: Uint8Array, pos: number): void {
    this.#removedEpoch ??= RecordBatch.partitionLeaderEpoch(bytes, pos)
  }

  /**
   * Appends the batch `bytes[pos, pos + size)`, preceded by a filler if offsets were removed. Returns undefined if the
   * batch fit into the write buffer. Otherwise returns an effect that writes the buffer out and then adds the batch.
   * Until that effect completes, the bytes must not change and nothing else may be added.
   */
  add(bytes: Uint8Array, pos: number, size: number): Effect.Effect<void, DiskError> | undefined {
    const fits = RecordBatch.HEADER_BYTES + size <= BUFFER_BYTES - this.#bufferedBytes
    if (!fits && this.#bufferedBytes > 0)
      return Effect.flatMap(this.#flush(), () => this.add(bytes, pos, size) ?? Effect.void)
    this.#fillTo(RecordBatch.baseOffset(bytes, pos))
    if (fits) return void this.#bufferBatch(bytes, pos, size)
    // A batch larger than the whole buffer is written from its own memory.
    this.#builder.add(bytes, pos, size)
    return Effect.flatMap(this.#flush(), () => this.#write(bytes, pos, size))
  }

  /** Completes the file, and syncs it and its name. */
  readonly finish = Effect.fnUntraced(function* (
    this: CleanedFile,
    endOffset: number
  ): Effect.fn.Return<void, DiskError | StorageError> {
    yield* this.#flush()
    this.#fillTo(endOffset)
    yield* this.#flush()
    assert(this.#written === this.#builder.size, "every byte of a cleaned file must be written exactly once")
    yield* diskCallback((done) => this.#handle.datasync(done))
    yield* this.#segments.syncNames()
    yield* attempt(() => this.file.follow(this.#builder.finish()))
  })

  release(): void {
    this.#buffer.release()
    this.#segments.context.handles.unpin(this.file.logPath, this.#handle)
  }

  #flush(): Effect.Effect<void, DiskError> {
    const length = this.#bufferedBytes
    this.#bufferedBytes = 0
    return length === 0 ? Effect.void : this.#write(this.#buffer.bytes, 0, length)
  }

  #write(bytes: Uint8Array, start: number, length: number): Effect.Effect<void, DiskError> {
    const position = this.#written
    const write = diskCallback((done) => this.#handle.writeLater(bytes, start, length, position, done))
    this.#written += length
    assert(this.#written <= this.#builder.size, "only the bytes of added batches may be written")
    if (this.#written - this.#synced < SYNC_BYTES) return write
    this.#synced = this.#written
    return Effect.andThen(
      write,
      diskCallback((done) => this.#handle.datasync(done))
    )
  }

  /** Adds a filler up to `offset`. The write buffer must have space for a header. */
  #fillTo(offset: number): void {
    if (offset > this.#builder.endOffset) {
      const filler = fillerBatch(this.#builder.endOffset, offset, this.#removedEpoch ?? RecordBatch.NO_LEADER_EPOCH)
      this.#bufferBatch(filler, 0, filler.length)
    }
    this.#removedEpoch = undefined
  }

  #bufferBatch(bytes: Uint8Array, pos: number, size: number): void {
    assert(this.#bufferedBytes + size <= BUFFER_BYTES, "the write buffer must have space for the batch")
    this.#builder.add(bytes, pos, size)
    this.#buffer.bytes.set(bytes.subarray(pos, pos + size), this.#bufferedBytes)
    this.#bufferedBytes += size
  }
}
