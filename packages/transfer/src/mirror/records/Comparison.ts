/** Decides whether the batches of a partition and of its copy agree, although each side compacts and may group its records on its own. */
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { equalBytes } from "@chronik-effect/core/base/Bytes.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { xxHash32 } from "@chronik-effect/core/base/XxHash32.ts"
import { baseOffset, crc, isControl, recordsCount } from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"

/** A pass over a compacted log follows the keys whose hash has this remainder. */
export interface KeyShare {
  readonly remainder: number
  readonly divisor: number
}

/** Returns undefined unless the record has a key of this share. */
const hashOf = ({ bytes, keyStart, keyLength }: RecordReader, keys: KeyShare | undefined): number | undefined => {
  if (keys === undefined || keyLength < 0) return undefined
  const low = xxHash32(bytes, keyStart, keyStart + keyLength) >>> 0
  if (low % keys.divisor !== keys.remainder) return undefined
  return (crc32c(bytes, keyStart, keyStart + keyLength) >>> 11) * 2 ** 32 + low
}

/** One side's position in its current batch, which can overlap several batches of the other side. */
class Position {
  batch: Uint8Array | undefined
  reader: RecordReader | undefined
  offset = Number.POSITIVE_INFINITY

  advance(): void {
    this.offset = this.reader?.next() ? this.reader.offset : Number.POSITIVE_INFINITY
  }
}

export type Side = "original" | "copy"

export class Comparison {
  /** The first offset at which the sides contradict each other. */
  differsAt: number | undefined
  hasCommon = false
  /** The end of the last batch that includes or follows an offset that both sides lack. */
  gapEnd = -1
  largestBatch = 0
  /** The offsets of the records that only one side has, by the hash of their key, until a later record replaces them. */
  readonly unmatched = new Map<number, number>()
  /** The offsets of the tombstones that each side lacks, by the hash of their key, until a later record replaces them. */
  readonly lacked: Readonly<Record<Side, Map<number, number>>> = { original: new Map(), copy: new Map() }
  readonly #keys: KeyShare | undefined
  readonly #original = new Position()
  readonly #copy = new Position()
  #next: number

  /** `keys` is undefined unless the topic is compacted. */
  constructor(from: number, keys: KeyShare | undefined) {
    this.#next = from
    this.#keys = keys
  }

  /** The number of keys in memory. */
  get size(): number {
    return this.unmatched.size + this.lacked.original.size + this.lacked.copy.size
  }

  /** Takes the next batch of one side, or of both if they overlap, up to `end`. A side may lack the records below `start`. */
  add(original: Uint8Array | undefined, copy: Uint8Array | undefined, start: number, end: number): void {
    const [first, second] = [original ?? copy!, copy ?? original!]
    const base = Math.min(baseOffset(first, 0), baseOffset(second, 0))
    const hasBoth = original !== undefined && copy !== undefined
    const hasControl = isControl(first, 0) || isControl(second, 0)
    if (base > this.#next) this.gapEnd = end
    this.largestBatch = Math.max(this.largestBatch, first.length)
    if (hasBoth && baseOffset(first, 0) === baseOffset(second, 0) && crc(first, 0) === crc(second, 0)) {
      this.hasCommon = true
      if (!hasControl && recordsCount(first, 0) < end - base) this.gapEnd = end
      this.replaceWith(first)
    } else if (!hasControl)
      this.#addRecords(
        this.#enter(this.#original, original),
        this.#enter(this.#copy, copy),
        Math.max(start, this.#next),
        end
      )
    else if (hasBoth || this.#keys === undefined) this.differsAt ??= base
    this.#next = end
  }

  /** Forgets the unmatched records that a later record of this batch replaces. */
  replaceWith(batch: Uint8Array): void {
    if (this.size === 0 || isControl(batch, 0)) return
    for (const reader = this.#open(batch); reader?.next();) {
      const hash = hashOf(reader, this.#keys)
      if (hash === undefined) continue
      for (const offsets of [this.unmatched, this.lacked.original, this.lacked.copy])
        if (reader.offset > (offsets.get(hash) ?? 0)) offsets.delete(hash)
    }
  }

  /**
   * Takes a side's batches again, from `start`. Compaction removes a tombstone only after the earlier records of its
   * key, so a side that still has a value never had the tombstone.
   */
  findUndeleted(side: Side, batch: Uint8Array, start: number): void {
    if (isControl(batch, 0)) return
    for (const reader = this.#open(batch); reader?.next();) {
      const hash = hashOf(reader, this.#keys)
      const tombstone = hash === undefined ? undefined : this.lacked[side].get(hash)
      if (hash === undefined || tombstone === undefined || reader.offset < start || reader.offset > tombstone) continue
      if (reader.valueLength < 0) this.unmatched.delete(hash)
      else this.unmatched.set(hash, tombstone)
    }
  }

  /** Notes that the compared range ends here. */
  close(end: number): void {
    if (end > this.#next) this.gapEnd = end
  }

  #addRecords(original: Position, copy: Position, start: number, end: number): void {
    const keys = this.#keys
    while (Math.min(original.offset, copy.offset) < end) {
      const record = (original.offset <= copy.offset ? original : copy).reader!
      const { offset } = record
      const isCommon = original.offset === copy.offset
      if (offset > this.#next) this.gapEnd = end
      this.#next = Math.max(this.#next, offset + 1)
      if (isCommon) {
        this.hasCommon = true
        if (record.timestamp !== copy.reader!.timestamp || !equalBytes(record.content(), copy.reader!.content()))
          this.differsAt ??= offset
      } else if (keys === undefined && offset >= start) this.differsAt ??= offset
      // Compaction also removes records without a key.
      const hash = hashOf(record, keys)
      if (hash !== undefined) {
        if (isCommon || record.valueLength < 0) this.unmatched.delete(hash)
        else if (offset >= start) this.unmatched.set(hash, offset)
        this.lacked.original.delete(hash)
        this.lacked.copy.delete(hash)
        if (!isCommon && record.valueLength < 0 && offset >= start)
          this.lacked[original.offset === offset ? "copy" : "original"].set(hash, offset)
      }
      if (original.offset === offset) original.advance()
      if (copy.offset === offset) copy.advance()
    }
    this.close(end)
  }

  #enter(position: Position, batch: Uint8Array | undefined): Position {
    if (position.batch === batch) return position
    position.batch = batch
    position.reader = this.#open(batch)
    position.advance()
    return position
  }

  #open(batch: Uint8Array | undefined): RecordReader | undefined {
    const reader = batch && recordsOf(batch, 0)
    if (reader === undefined || "next" in reader) return reader
    this.differsAt ??= baseOffset(batch!, 0)
    return undefined
  }
}
