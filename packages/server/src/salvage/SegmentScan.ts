/**
 * Finds the intact batches in a segment file, and continues after damage.
 *
 * No checksum covers the base offset of a batch. The batches of a file have no gaps, so the neighbors confirm it.
 */
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Source } from "./Source.ts"

const WINDOW_BYTES = 1 << 20
/** Compaction can recompress a batch beyond the size at which it was accepted. */
const BATCH_BYTES_MAX = 4 * MAX_MESSAGE_BYTES_LIMIT
/** A file's index cannot address more offsets. */
export const FILE_OFFSETS_MAX = 2 ** 31 - 1

/** Consecutive intact batches in a segment file, or one batch in the WAL. */
export interface Extent {
  readonly path: string
  readonly position: number
  readonly size: number
  readonly baseOffset: number
  readonly endOffset: number
  readonly hasTransactions: boolean
}

export interface ScannedFile {
  readonly name: string
  readonly baseOffset: number
  readonly extents: ReadonlyArray<Extent>
  readonly maxTimestamp: number
  /** Whether the file is empty, or does not end with an intact batch. */
  readonly hasDamagedEnd: boolean
}

export const offsetCount = (batch: Uint8Array): number => RecordBatch.lastOffsetDelta(batch, 0) + 1

export const isIntact = (batch: Uint8Array): boolean =>
  batch.length >= RecordBatch.HEADER_BYTES &&
  RecordBatch.sizeInBytes(batch, 0) === batch.length &&
  RecordBatch.magic(batch, 0) === RecordBatch.MAGIC &&
  RecordBatch.verifyCrc(batch, 0)

/** Reads a file up to `end` through a window of bounded size. */
export class BatchReader {
  readonly #source: Source
  readonly #path: string
  readonly #end: number
  #start = 0
  #window: Uint8Array = new Uint8Array(0)

  constructor(source: Source, path: string, end: number) {
    this.#source = source
    this.#path = path
    this.#end = end
  }

  /** Returns the size that the header at `position` claims, or 0 if no batch can have it. */
  sizeAt(position: number): number {
    if (position + RecordBatch.HEADER_BYTES > this.#end) return 0
    const size = RecordBatch.sizeInBytes(this.#from(position, RecordBatch.HEADER_BYTES), 0)
    return size >= RecordBatch.HEADER_BYTES && size <= Math.min(BATCH_BYTES_MAX, this.#end - position) ? size : 0
  }

  /** Returns the batch at `position` if it is intact. Later calls do not change its bytes. */
  batchAt(position: number): Uint8Array | undefined {
    const size = this.sizeAt(position)
    const batch = this.#from(position, size).subarray(0, size)
    return isIntact(batch) ? batch : undefined
  }

  /** Returns the position of the first intact batch after the damaged one at `position`, or the end. */
  search(position: number): number {
    // Prefer the claimed size, because a record's value may itself contain batches.
    const claimed = position + this.sizeAt(position)
    if (claimed === this.#end || this.batchAt(claimed) !== undefined) return claimed
    for (let at = position + 1; at + RecordBatch.HEADER_BYTES <= this.#end; at++) {
      const bytes = this.#from(at, RecordBatch.HEADER_BYTES)
      const skipped = bytes.indexOf(RecordBatch.MAGIC, RecordBatch.MAGIC_AT) - RecordBatch.MAGIC_AT
      if (skipped !== 0) at += (skipped < 0 ? bytes.length - RecordBatch.MAGIC_AT : skipped) - 1
      else if (isPlausible(bytes) && this.batchAt(at) !== undefined) return at
    }
    return this.#end
  }

  #from(position: number, length: number): Uint8Array {
    if (position < this.#start || position + length > this.#start + this.#window.length) {
      this.#start = position
      this.#window = this.#source.read(
        this.#path,
        position,
        Math.min(Math.max(length, WINDOW_BYTES), this.#end - position)
      )
    }
    return this.#window.subarray(position - this.#start)
  }
}

/** Saves a search the checksum of nearly every false candidate. */
const isPlausible = (header: Uint8Array): boolean =>
  RecordBatch.attributes(header, 0) >>> 7 === 0 &&
  RecordBatch.recordsCount(header, 0) >>> 0 <= offsetCount(header) &&
  RecordBatch.baseOffset(header, 0) >= 0 &&
  Number.isSafeInteger(RecordBatch.baseOffset(header, 0))

export const scanSegment = (source: Source, directory: string, name: string): ScannedFile => {
  const path = source.join(directory, name)
  const size = source.size(path)
  const reader = new BatchReader(source, path, size)
  const extents: Array<Extent> = []
  // A tail is the end of another file, whose name it has.
  const first = name.includes(".tail.") ? reader.batchAt(0) : undefined
  const firstOffset = Math.max(
    Number.parseInt(name, 10),
    first ? confirmedOffset(first, reader.batchAt(first.length)) : 0
  )
  let [position, expected, end, maxTimestamp] = [0, firstOffset, 0, -1]
  for (let batch = reader.batchAt(0); position < size;) {
    if (batch === undefined) {
      position = reader.search(position)
      batch = reader.batchAt(position)
      continue
    }
    const next = reader.batchAt(position + batch.length)
    const baseOffset = confirmedOffset(batch, next, position === end ? expected : undefined)
    const endOffset = baseOffset + offsetCount(batch)
    // Damage has taken at least one offset.
    if (baseOffset >= expected + Number(position > end) && endOffset - firstOffset <= FILE_OFFSETS_MAX + 1) {
      const last = position === end && baseOffset === expected ? extents.pop() : undefined
      const start = last ?? { position, baseOffset, hasTransactions: false }
      end = position + batch.length
      const hasTransactions = start.hasTransactions || RecordBatch.isTransactional(batch, 0)
      extents.push({ ...start, path, size: end - start.position, endOffset, hasTransactions })
      expected = endOffset
      maxTimestamp = Math.max(maxTimestamp, RecordBatch.maxTimestamp(batch, 0))
    }
    position += batch.length
    batch = next
  }
  return { name, baseOffset: firstOffset, extents, maxTimestamp, hasDamagedEnd: size === 0 || end < size }
}

/** `expected` is where the previous batch ends, or undefined if that batch is damaged. */
const confirmedOffset = (batch: Uint8Array, next: Uint8Array | undefined, expected?: number): number => {
  const stored = RecordBatch.baseOffset(batch, 0)
  const implied = next && RecordBatch.baseOffset(next, 0) - offsetCount(batch)
  return stored === implied ? stored : (expected ?? implied ?? stored)
}
