/**
 * An in-memory index of one partition's batches in the WAL, sorted by offset for binary search.
 *
 * The index is one growable buffer with 32 bytes per batch. A partition without batches allocates nothing.
 * ```
 *   0 f64 maxTimestamp    8 f64 baseOffset    16 f64 address    24 u32 length    28 u32 offsets
 * ```
 * A few batches of a compacted log can span more than 2^32 offsets. Addresses do not always increase with offsets: the
 * last few batches in an old WAL segment may be copied (relocated) to the end of the WAL, after newer batches.
 *
 * By design, the index holds no record data and knows nothing about segments. The flusher drops the entries of batches
 * that it has flushed.
 */
import { assert, costlyAssertions } from "../base/Assert.ts"

const ENTRY_BYTES = 32
const CAPACITY_MIN = 4
const NEAR_END = 8

const EMPTY_F64 = new Float64Array(0)
const EMPTY_U32 = new Uint32Array(0)

export class LogIndex {
  #f64: Float64Array = EMPTY_F64
  #u32: Uint32Array = EMPTY_U32
  /** Entries [head, tail) of the buffer are in use. */
  #head = 0
  #tail = 0
  #capacity = 0
  /** The buffer position from which addresses increase with offsets. */
  #risingFrom = 0

  get size(): number {
    return this.#tail - this.#head
  }
  get memoryBytes(): number {
    return this.#f64.byteLength
  }
  /** The base offset of the first batch, or -1 if the index is empty. */
  get firstOffset(): number {
    return this.size === 0 ? -1 : this.baseOffset(0)
  }
  /** The index of the batch from which addresses increase with offsets. Relocated batches come before it. */
  get risingFrom(): number {
    return Math.max(0, this.#risingFrom - this.#head)
  }
  /** The end offset of the last batch, or -1 if the index is empty. */
  get endOffset(): number {
    return this.size === 0 ? -1 : this.endOffsetOf(this.size - 1)
  }

  append(baseOffset: number, endOffset: number, address: number, length: number, maxTimestamp: number): void {
    if (costlyAssertions) {
      assert(baseOffset >= this.endOffset, "batches must be indexed in offset order")
      assert(endOffset > baseOffset && endOffset - baseOffset < 2 ** 32, "a batch's offset count must fit its field")
    }
    if (this.#tail === this.#capacity) this.#ensureCapacity()
    const at = this.#tail
    if (at > this.#head && address < this.address(at - this.#head - 1)) this.#risingFrom = at
    const f64 = this.#f64
    f64[at * 4] = maxTimestamp
    f64[at * 4 + 1] = baseOffset
    f64[at * 4 + 2] = address
    this.#u32[at * 8 + 6] = length
    this.#u32[at * 8 + 7] = endOffset - baseOffset
    this.#tail = at + 1
  }

  /** Returns the base offset of batch `i`, counting from the first batch that is still indexed. */
  baseOffset(i: number): number {
    return this.#f64[(this.#head + i) * 4 + 1]!
  }
  endOffsetOf(i: number): number {
    return this.baseOffset(i) + this.#u32[(this.#head + i) * 8 + 7]!
  }
  address(i: number): number {
    return this.#f64[(this.#head + i) * 4 + 2]!
  }
  length(i: number): number {
    return this.#u32[(this.#head + i) * 8 + 6]!
  }
  maxTimestamp(i: number): number {
    return this.#f64[(this.#head + i) * 4]!
  }

  /**
   * Returns the index of the batch that contains `offset`, or else of the next batch. Returns `size` if there is
   * neither.
   */
  indexOf(offset: number): number {
    let low = 0
    let high = this.size
    // Search only the last few batches if possible. Most readers are near the end, and a full binary search would touch
    // cold memory.
    if (high > NEAR_END && this.endOffsetOf(high - NEAR_END) <= offset) low = high - NEAR_END
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.endOffsetOf(middle) <= offset) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Returns the index of the batch that starts exactly at `baseOffset`, or -1. */
  indexOfExact(baseOffset: number): number {
    const i = this.indexOf(baseOffset)
    return i < this.size && this.baseOffset(i) === baseOffset ? i : -1
  }

  copy(): LogIndex {
    const copy = new LogIndex()
    if (this.size === 0) return copy
    copy.#u32 = this.#u32.slice(this.#head * 8, this.#tail * 8)
    copy.#f64 = new Float64Array(copy.#u32.buffer)
    copy.#tail = copy.#capacity = this.size
    copy.#risingFrom = this.risingFrom
    return copy
  }

  /** Records that batch `i` was relocated to `address`. */
  moveTo(i: number, address: number): void {
    assert(i >= 0 && i < this.size, "only an indexed batch can be relocated")
    this.#f64[(this.#head + i) * 4 + 2] = address
    this.#risingFrom = Math.max(this.#risingFrom, this.#head + i + 1)
  }

  /** Drops the first `count` batches. */
  dropFirst(count: number): void {
    assert(count <= this.size, "cannot drop more batches than the index holds")
    this.#head += count
    if (this.#head === this.#tail) this.clear()
  }

  /** Keeps the first `count` batches. */
  keepFirst(count: number): void {
    assert(count <= this.size, "cannot keep more batches than the index holds")
    this.#tail = this.#head + count
    if (count === 0) this.clear()
  }

  /** Empties the index and releases its memory. */
  clear(): void {
    this.#head = this.#tail = this.#risingFrom = 0
    if (this.#f64.byteLength > CAPACITY_MIN * ENTRY_BYTES) {
      this.#f64 = EMPTY_F64
      this.#u32 = EMPTY_U32
      this.#capacity = 0
    }
  }

  #ensureCapacity(): void {
    const used = this.size
    const capacity = this.#capacity
    // Reuse the buffer if at least half of it is free. Otherwise double its size.
    const target = used * 2 <= capacity && capacity > 0 ? this.#f64 : undefined
    const buffer =
      target === undefined ? new ArrayBuffer(Math.max(CAPACITY_MIN, capacity * 2) * ENTRY_BYTES) : undefined
    const f64 = buffer === undefined ? this.#f64 : new Float64Array(buffer)
    const from = this.#head * 4
    const end = this.#tail * 4
    // Copy as 32-bit words, because copying a word pair through a double could change the bits of a NaN pattern.
    const u32 = buffer === undefined ? this.#u32 : new Uint32Array(buffer)
    if (buffer === undefined) u32.copyWithin(0, from * 2, end * 2)
    else u32.set(this.#u32.subarray(from * 2, end * 2))
    this.#f64 = f64
    this.#u32 = u32
    this.#capacity = f64.byteLength / ENTRY_BYTES
    this.#risingFrom = this.risingFrom
    this.#head = 0
    this.#tail = used
    assert(used < this.#capacity, "the index must have room for another batch")
  }
}

export type ReadonlyLogIndex = Omit<LogIndex, "append" | "moveTo" | "dropFirst" | "keepFirst" | "clear">
