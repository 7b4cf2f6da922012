/** Derives what an extent records about its batches from their headers alone, so that any replica gives the same result. */
import { readMarker } from "../record/ControlRecord.ts"
import * as RecordBatch from "../record/RecordBatch.ts"
import type { AbortedTransaction, Extent, OpenTransaction } from "./Format.ts"

/** Returns whether the batches have a record at each of their offsets, which proves that compaction has removed none. */
export const isDense = (batches: Uint8Array): boolean => {
  for (let pos = 0; pos < batches.length; pos += RecordBatch.sizeInBytes(batches, pos))
    if (RecordBatch.recordsCount(batches, pos) <= RecordBatch.lastOffsetDelta(batches, pos)) return false
  return true
}

export class ExtentScan {
  readonly #open: Map<number, number>
  readonly #aborted: Array<AbortedTransaction> = []
  #maxTimestamp = -1

  /** `open` has the transactions that are open before the first batch. */
  constructor(open: ReadonlyArray<OpenTransaction> = []) {
    this.#open = new Map(open.map(({ producerId, firstOffset }) => [producerId, firstOffset]))
  }

  add(batches: Uint8Array): void {
    for (let pos = 0; pos < batches.length; pos += RecordBatch.sizeInBytes(batches, pos)) {
      if (RecordBatch.recordsCount(batches, pos) === 0) continue
      this.#maxTimestamp = Math.max(this.#maxTimestamp, RecordBatch.maxTimestamp(batches, pos))
      if (!RecordBatch.isTransactional(batches, pos)) continue
      const producerId = RecordBatch.producerId(batches, pos)
      const offset = RecordBatch.baseOffset(batches, pos)
      const firstOffset = this.#open.get(producerId)
      const marker = readMarker(batches, pos)
      if (marker === undefined) this.#open.set(producerId, firstOffset ?? offset)
      else this.#open.delete(producerId)
      if (marker?.committed === false && firstOffset !== undefined)
        this.#aborted.push({ producerId, firstOffset, lastOffset: offset })
    }
  }

  get result(): Pick<Extent, "maxTimestamp" | "aborted" | "open"> {
    const open = Array.from(this.#open, ([producerId, firstOffset]) => ({ producerId, firstOffset }))
    return {
      maxTimestamp: this.#maxTimestamp,
      ...(this.#aborted.length > 0 && { aborted: this.#aborted }),
      ...(open.length > 0 && { open })
    }
  }
}
