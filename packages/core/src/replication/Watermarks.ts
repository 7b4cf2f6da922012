/**
 * The four offsets that describe a partition's log to its readers. They always satisfy:
 *
 * ```
 * logStartOffset <= lastStableOffset <= highWatermark <= logEndOffset
 * ```
 *
 * This class is their only owner, and its setters assert the order, so Fetch, ListOffsets and Produce always see the
 * same consistent values. It knows nothing about bytes, quorums or waiting requests.
 *
 * All offsets are exclusive ends except `logStartOffset`, which is the first readable offset.
 */
import { assert } from "../base/Assert.ts"

export class Watermarks {
  #logStartOffset: number
  #lastStableOffset: number
  #highWatermark: number
  #logEndOffset: number
  /** The first offset of the oldest open transaction, or -1. */
  #firstUnstableOffset = -1

  constructor(logStartOffset: number, highWatermark: number, logEndOffset: number) {
    this.#logStartOffset = logStartOffset
    this.#highWatermark = highWatermark
    this.#lastStableOffset = highWatermark
    this.#logEndOffset = logEndOffset
    this.#check()
  }

  /** The first readable offset. Retention and DeleteRecords advance it, but never beyond `highWatermark`. */
  get logStartOffset(): number {
    return this.#logStartOffset
  }
  /** The offset at which `read_committed` consumers stop. It equals `highWatermark` while no transaction is open. */
  get lastStableOffset(): number {
    return this.#lastStableOffset
  }
  /**
   * The offset below which a quorum has the log durably. Within a process run, only `truncatedUncleanly` and `reset`
   * can lower it.
   */
  get highWatermark(): number {
    return this.#highWatermark
  }
  /** The offset that the next record gets. */
  get logEndOffset(): number {
    return this.#logEndOffset
  }

  /** Records an append. Offsets are contiguous, so it must start where the previous append ended. */
  appended(baseOffset: number, endOffset: number): void {
    assert(baseOffset === this.#logEndOffset, "an append must start at the log end offset")
    assert(endOffset > baseOffset && Number.isSafeInteger(endOffset), "an append must hold at least one offset")
    this.#logEndOffset = endOffset
  }

  /** Records a truncation, which must not go below the high watermark. */
  truncated(endOffset: number): void {
    assert(endOffset >= this.#highWatermark, "a truncation must not go below the high watermark")
    assert(endOffset <= this.#logEndOffset, "a truncation must not extend the log")
    this.#logEndOffset = endOffset
    if (this.#firstUnstableOffset >= endOffset) this.#firstUnstableOffset = -1
  }

  /**
   * Records a truncation caused by an unclean election, which also lowers the high watermark (rule 21). The caller has
   * asserted that there was such an election.
   */
  truncatedUncleanly(endOffset: number): void {
    assert(endOffset >= this.#logStartOffset, "a log must be reset, not truncated, before its start")
    if (this.#highWatermark > endOffset) {
      this.#highWatermark = endOffset
      this.#lastStableOffset = Math.min(this.#lastStableOffset, endOffset)
    }
    this.truncated(endOffset)
    this.#check()
  }

  /**
   * Records that the log was dropped and restarts empty at `offset` (rule 7). Only an unclean reset may go below the
   * high watermark.
   */
  reset(offset: number, unclean: boolean): void {
    assert(unclean || offset >= this.#highWatermark, "a reset must not fall below the high watermark")
    this.#logStartOffset = offset
    this.#lastStableOffset = offset
    this.#highWatermark = offset
    this.#logEndOffset = offset
    this.#firstUnstableOffset = -1
    this.#check()
  }

  /**
   * Records that a quorum has everything below `offset`. Returns whether the high watermark moved; a lower value is
   * ignored.
   */
  committed(offset: number): boolean {
    assert(offset <= this.#logEndOffset, "the high watermark must not pass the log end offset")
    if (offset <= this.#highWatermark) return false
    this.#highWatermark = offset
    this.#updateLastStable()
    return true
  }

  /** Sets the first offset of the oldest open transaction, or -1 if none is open. */
  unstableFrom(offset: number): void {
    assert(offset === -1 || offset <= this.#logEndOffset, "a transaction must start inside the log")
    this.#firstUnstableOffset = offset
    this.#updateLastStable()
  }

  /** Advances the log start to `offset`, and returns whether it moved. */
  startsAt(offset: number): boolean {
    if (offset <= this.#logStartOffset) return false
    assert(offset <= this.#highWatermark, "the log start offset must not pass the high watermark")
    this.#logStartOffset = offset
    if (this.#lastStableOffset < offset) this.#lastStableOffset = offset
    this.#check()
    return true
  }

  #updateLastStable(): void {
    const open = this.#firstUnstableOffset
    const stable = open === -1 ? this.#highWatermark : Math.min(open, this.#highWatermark)
    this.#lastStableOffset = Math.max(stable, this.#logStartOffset)
    this.#check()
  }

  #check(): void {
    assert(
      this.#logStartOffset <= this.#lastStableOffset &&
        this.#lastStableOffset <= this.#highWatermark &&
        this.#highWatermark <= this.#logEndOffset,
      "log start <= last stable <= high watermark <= log end must hold"
    )
  }
}
