/**
 * An approximate count of the entry bytes that precede a log index, kept after the entries have left memory.
 *
 * The class stores one mark, an index with its byte total, per fixed number of bytes. When there are too many marks,
 * every second mark is dropped and the spacing doubles, so the error stays a small fraction of the total. The log uses
 * the count only to decide when to take a snapshot.
 */
const MARKS_MAX = 256
const SPACING_BYTES = 16 * 1024

export class ByteMarks {
  #spacingBytes = SPACING_BYTES
  readonly #indexes: Array<number> = []
  readonly #totals: Array<number> = []

  /** Records that the entries up to `index` total `totalBytes`. Indexes must increase. */
  record(index: number, totalBytes: number): void {
    const count = this.#totals.length
    if (count > 0 && totalBytes - this.#totals[count - 1]! < this.#spacingBytes) return
    this.#indexes.push(index)
    this.#totals.push(totalBytes)
    if (this.#totals.length > MARKS_MAX) this.#thin()
  }

  /** Drops the marks at or after `index`. */
  truncateFrom(index: number): void {
    while (this.#indexes.length > 0 && this.#indexes[this.#indexes.length - 1]! >= index) {
      this.#indexes.pop()
      this.#totals.pop()
    }
  }

  /**
   * Returns the total at the last mark at or before `index`, or `fallbackBytes` if there is none, and drops the marks
   * up to there.
   */
  takeUpTo(index: number, fallbackBytes: number): number {
    let passed = 0
    while (passed < this.#indexes.length && this.#indexes[passed]! <= index) passed++
    if (passed === 0) return fallbackBytes
    const total = this.#totals[passed - 1]!
    this.#indexes.splice(0, passed)
    this.#totals.splice(0, passed)
    if (this.#totals.length < MARKS_MAX / 8) this.#spacingBytes = SPACING_BYTES
    return Math.max(total, fallbackBytes)
  }

  #thin(): void {
    this.#spacingBytes *= 2
    let kept = 0
    for (let i = 1; i < this.#totals.length; i += 2) {
      this.#indexes[kept] = this.#indexes[i]!
      this.#totals[kept++] = this.#totals[i]!
    }
    this.#indexes.length = kept
    this.#totals.length = kept
  }
}
