/** Describes the batches that are being added to one segment file: the entry that the file will have, and its index. */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import { isEmptyBatch } from "@chronik-effect/core/record/EmptyBatches.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { IndexPoint, SegmentFile } from "./SegmentFile.ts"

/** Copies field by field, because every direct write needs two copies and a spread is slower. */
const copyOf = (entry: FileEntry): FileEntry => {
  const { baseOffset, id, endOffset, size, firstTimestamp, maxTimestamp, maxTimestampOffset, isClosed } = entry
  return { baseOffset, id, endOffset, size, firstTimestamp, maxTimestamp, maxTimestampOffset, isClosed }
}

export class SegmentBuilder {
  readonly file: SegmentFile
  /** The file's entry before the first batch. Its size is 0 for a new file. */
  readonly before: FileEntry
  readonly #entry: { -readonly [Field in keyof FileEntry]: FileEntry[Field] }
  readonly #indexIntervalBytes: number
  readonly #points: Array<IndexPoint> = []
  #bytesSinceIndex: number

  /** Throws `StorageError` or `DiskError`. */
  constructor(file: SegmentFile, indexIntervalBytes: number) {
    assert(!file.isRemoved, "a removed file must not be written to")
    assert(!file.entry.isClosed || file.size === 0, "a closed file must not be appended to")
    this.file = file
    this.before = file.entry
    this.#entry = copyOf(file.entry)
    this.#indexIntervalBytes = indexIntervalBytes
    this.#bytesSinceIndex = file.prepareAppend()
  }

  get size(): number {
    return this.#entry.size
  }
  get endOffset(): number {
    return this.#entry.endOffset
  }

  add(bytes: Uint8Array, pos: number, size: number): void {
    const entry = this.#entry
    assert(RecordBatch.baseOffset(bytes, pos) === entry.endOffset, "the batches of a file must have no gaps")
    if (costlyAssertions) assert(RecordBatch.sizeInBytes(bytes, pos) === size, "a file must hold whole batches")
    const timestamp = RecordBatch.maxTimestamp(bytes, pos)
    const lastOffset = RecordBatch.lastOffset(bytes, pos)
    if (isEmptyBatch(size)) this.file.markEmptyBatch(entry.size)
    // Skip the empty batches that compaction leaves, because they have no timestamp.
    if (entry.firstTimestamp < 0) entry.firstTimestamp = timestamp
    if (timestamp > entry.maxTimestamp) {
      entry.maxTimestamp = timestamp
      entry.maxTimestampOffset = lastOffset
    }
    if (this.#bytesSinceIndex > this.#indexIntervalBytes) {
      const { maxTimestamp, maxTimestampOffset } = entry
      this.#points.push({ lastOffset, position: entry.size, maxTimestamp, maxTimestampOffset })
      this.#bytesSinceIndex = 0
    }
    this.#bytesSinceIndex += size
    entry.size += size
    entry.endOffset = lastOffset + 1
  }

  /** Hands the index entries to the file, and returns its new entry. Throws `StorageError`. */
  finish(): FileEntry {
    this.file.addIndexPoints(this.#points.splice(0))
    return copyOf(this.#entry)
  }
}
