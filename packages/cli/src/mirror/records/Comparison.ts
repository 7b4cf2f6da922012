/** Decides whether the batches of a partition and of its copy agree, although each side compacts on its own. */
import { recordsOf } from "@chronik-effect/client/Fetch.ts"
import { equalBytes } from "@chronik-effect/core/base/Bytes.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { xxHash32 } from "@chronik-effect/core/base/XxHash32.ts"
import { baseOffset, crc, endOffset, isControl, recordsCount } from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"

/** A pass over a compacted log follows the keys whose hash has this remainder. */
export interface KeyShare {
  readonly remainder: number
  readonly divisor: number
}

const hashOf = ({ bytes, keyStart, keyLength }: RecordReader): number =>
  (crc32c(bytes, keyStart, keyStart + keyLength) >>> 11) * 2 ** 32 +
  (xxHash32(bytes, keyStart, keyStart + keyLength) >>> 0)

const nextOffsetOf = (reader: RecordReader | undefined): number =>
  reader?.next() ? reader.offset : Number.POSITIVE_INFINITY

export class Comparison {
  /** The first offset at which the sides contradict each other. */
  differsAt: number | undefined
  hasCommon = false
  /** The end of the last batch that includes or follows an offset that both sides lack. */
  gapEnd = -1
  largestBatch = 0
  /** The offsets of the records that only one side has, by the hash of their key, until a later record replaces them. */
  readonly unmatched = new Map<number, number>()
  readonly #keys: KeyShare | undefined
  #next: number

  /** `keys` is undefined unless the topic is compacted. */
  constructor(from: number, keys: KeyShare | undefined) {
    this.#next = from
    this.#keys = keys
  }

  /** Takes the next batch of one side, or of both if they overlap. */
  add(original: Uint8Array | undefined, copy: Uint8Array | undefined): void {
    const [first, second] = [original ?? copy!, copy ?? original!]
    const base = Math.min(baseOffset(first, 0), baseOffset(second, 0))
    const end = Math.max(endOffset(first, 0), endOffset(second, 0))
    const hasBoth = original !== undefined && copy !== undefined
    const hasControl = isControl(first, 0) || isControl(second, 0)
    const records = Math.max(recordsCount(first, 0), recordsCount(second, 0))
    if (base > this.#next || (!hasControl && records < end - base)) this.gapEnd = end
    this.#next = end
    this.largestBatch = Math.max(this.largestBatch, first.length)
    if (hasBoth && baseOffset(first, 0) === baseOffset(second, 0) && crc(first, 0) === crc(second, 0)) {
      this.hasCommon = true
      this.replaceWith(first)
    } else if (this.#keys === undefined || (hasBoth && hasControl)) this.differsAt ??= base
    else if (!hasControl) this.#addRecords(this.#open(original), this.#open(copy), this.#keys)
  }

  /** Forgets the unmatched records that this later batch replaces. */
  replaceWith(batch: Uint8Array): void {
    if (this.unmatched.size === 0 || isControl(batch, 0)) return
    for (const reader = this.#open(batch); reader?.next(); )
      if (reader.keyLength >= 0) this.unmatched.delete(hashOf(reader))
  }

  /** Notes that the compared range ends here. */
  close(end: number): void {
    if (end > this.#next) this.gapEnd = end
  }

  #addRecords(original: RecordReader | undefined, copy: RecordReader | undefined, keys: KeyShare): void {
    for (let [left, right] = [nextOffsetOf(original), nextOffsetOf(copy)]; Number.isFinite(Math.min(left, right)); ) {
      const record = left <= right ? original! : copy!
      const { offset } = record
      if (left === right) {
        this.hasCommon = true
        if (record.timestamp !== copy!.timestamp || !equalBytes(record.content(), copy!.content()))
          this.differsAt ??= offset
      }
      // Compaction also removes records without a key.
      if (record.keyLength >= 0) {
        const hash = hashOf(record)
        if (left === right || record.valueLength < 0) this.unmatched.delete(hash)
        else if (hash % keys.divisor === keys.remainder) this.unmatched.set(hash, offset)
      }
      if (left === offset) left = nextOffsetOf(original)
      if (right === offset) right = nextOffsetOf(copy)
    }
  }

  #open(batch: Uint8Array | undefined): RecordReader | undefined {
    const reader = batch && recordsOf(batch, 0)
    if (reader === undefined || "next" in reader) return reader
    this.differsAt ??= baseOffset(batch!, 0)
    return undefined
  }
}
