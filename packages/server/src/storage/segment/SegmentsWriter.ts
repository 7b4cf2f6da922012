/**
 * Appends batches to the files of one log, for one flush or direct write.
 *
 * The bytes are written beyond each file's listed size, so they are garbage until an edit lists them (`commit`). Small
 * batches are gathered into one large write. The caller decides where segments roll.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import { SegmentBuilder } from "./SegmentBuilder.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import type { Segments } from "./Segments.ts"

export class SegmentsWriter {
  readonly #segments: Segments
  readonly #indexIntervalBytes: number
  readonly #startsSegment: (offset: number) => boolean
  readonly #gather: Uint8Array
  #gathered = 0
  /** One for each file that has uncommitted bytes. */
  readonly #parts: Array<SegmentBuilder> = []

  /** `startsSegment` returns whether a segment starts with the batch at an offset. `gather` may be empty. */
  constructor(
    segments: Segments,
    indexIntervalBytes: number,
    startsSegment: (offset: number) => boolean,
    gather: Uint8Array
  ) {
    this.#segments = segments
    this.#indexIntervalBytes = indexIntervalBytes
    this.#startsSegment = startsSegment
    this.#gather = gather
  }

  /** Adds the batch `bytes[pos, pos + size)`, and returns its part. Throws `StorageError` or `DiskError`. */
  add(bytes: Uint8Array, pos: number, size: number): SegmentBuilder {
    const part = this.#partFor(RecordBatch.baseOffset(bytes, pos))
    if (this.#gathered + size > this.#gather.length) this.#writeGatheredNow()
    if (size > this.#gather.length)
      this.#segments.context.handles.get(part.file.logPath).write(bytes, pos, size, part.size)
    else {
      this.#gather.set(pos === 0 && size === bytes.length ? bytes : bytes.subarray(pos, pos + size), this.#gathered)
      this.#gathered += size
    }
    part.add(bytes, pos, size)
    return part
  }

  get freeBytes(): number {
    return this.#gather.length - this.#gathered
  }

  /** Returns whether a batch of `size` bytes can be added without writing the gathered bytes first. */
  hasSpace(size: number): boolean {
    return this.#gathered === 0 || this.#gathered + size <= this.#gather.length
  }

  /** Writes the gathered bytes in the thread pool. Nothing may be added meanwhile. */
  writeGathered(): Effect.Effect<void, DiskError> {
    const [part, length] = [this.#parts.at(-1), this.#gathered]
    if (part === undefined || length === 0) return Effect.void
    this.#gathered = 0
    assert(part.size - length >= part.before.size, "listed bytes must not be overwritten")
    return this.#segments.context.handles.inPool(part.file.logPath, (file, done) =>
      file.writeLater(this.#gather, 0, length, part.size - length, done)
    )
  }

  /** Syncs what was written to the current file, so that `sync` has less to do at once. */
  syncWritten(): Effect.Effect<void, DiskError> {
    const part = this.#parts.at(-1)
    if (part === undefined) return Effect.void
    return this.#segments.context.handles.inPool(part.file.logPath, (handle, done) => handle.datasync(done))
  }

  /** Syncs the files and their names. A failed sync is never retried: the bytes are written again instead. */
  sync(): Effect.Effect<void, DiskError> {
    return Effect.gen({ self: this }, function* (this: SegmentsWriter) {
      assert(this.#gathered === 0, "all bytes must be written before they are synced")
      const { handles } = this.#segments.context
      for (const { file } of this.#parts) yield* handles.inPool(file.logPath, (handle, done) => handle.datasync(done))
      if (this.#parts.some(({ before }) => before.size === 0)) yield* this.#segments.syncNames()
    })
  }

  /**
   * Offers each file's new entry to the log's owner, in order. Returns false if `offer` rejects one. Throws
   * `StorageError` before the first offer.
   */
  commit(offer: (entry: FileEntry, part: SegmentBuilder) => boolean): boolean {
    assert(this.#gathered === 0, "all bytes must be written before they are listed")
    // Only the first file may have to load its indexes, because all others are new.
    for (let part = this.#parts[0]; part !== undefined; part = this.#parts[0]) {
      const { file, before } = part
      if (!offer(part.finish(), part)) return false
      this.#parts.shift()
      file.markWritten(before.size, file.context.pageCache.wrote(part.size - before.size))
    }
    return true
  }

  /** Gives up the uncommitted bytes, and returns their files. */
  discard(): ReadonlyArray<SegmentFile> {
    this.#gathered = 0
    return this.#parts.splice(0).map(({ file }) => file)
  }

  #partFor(baseOffset: number): SegmentBuilder {
    const part = this.#parts.at(-1)
    const last = this.#segments.files.at(-1)
    const openEnd = part?.endOffset ?? (last?.entry.isClosed === false ? last.endOffset : -1)
    // After data loss, start a new file, so that each file's batches stay contiguous and the gap stays visible.
    const continues = baseOffset === openEnd && !this.#startsSegment(baseOffset)
    if (continues && part !== undefined) return part
    this.#writeGatheredNow()
    const next = new SegmentBuilder(continues ? last! : this.#segments.create(baseOffset), this.#indexIntervalBytes)
    this.#parts.push(next)
    return next
  }

  #writeGatheredNow(): void {
    const [part, length] = [this.#parts.at(-1), this.#gathered]
    if (part === undefined || length === 0) return
    this.#gathered = 0
    assert(part.size - length >= part.before.size, "listed bytes must not be overwritten")
    this.#segments.context.handles.get(part.file.logPath).write(this.#gather, 0, length, part.size - length)
  }
}
