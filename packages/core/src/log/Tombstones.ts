/**
 * The tombstones of a log that is about to be replayed. The replay leaves out the values that they delete, as
 * compaction would. It then needs memory for the present state, and not for the largest one in the log's history.
 *
 * The keys are held outside the heap. If they exceed `bytesMax`, the values of further keys are replayed.
 */
import type { RecordReader } from "../record/Records.ts"
import { OffsetMap } from "./OffsetMap.ts"

export class Tombstones {
  readonly endOffset: number
  readonly #startOffset: number
  readonly #bytesMax: number
  #offsets: OffsetMap | undefined

  constructor(startOffset: number, endOffset: number, bytesMax: number) {
    this.endOffset = endOffset
    this.#startOffset = startOffset
    this.#bytesMax = bytesMax
  }

  /** Takes each record of the log once, in order. */
  note({ bytes, keyStart, keyLength, valueLength, offset }: RecordReader): void {
    if (valueLength >= 0 || keyLength < 0 || offset < this.#startOffset || offset >= this.endOffset) return
    this.#offsets ??= new OffsetMap(this.#bytesMax, this.#startOffset, this.endOffset, this.endOffset)
    this.#offsets.put(bytes, keyStart, keyLength, offset)
  }

  /** Whether the record has a value that a later tombstone deletes. */
  deletes({ bytes, keyStart, keyLength, valueLength, offset }: RecordReader): boolean {
    if (this.#offsets === undefined || valueLength < 0 || keyLength < 0) return false
    return this.#offsets.get(bytes, keyStart, keyLength) > offset
  }
}
