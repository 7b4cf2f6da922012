/**
 * A histogram with power-of-two buckets. It is allocated once, and recording allocates nothing.
 *
 * `record` costs a few nanoseconds, so it can be on the path of every request. Values are microseconds, bytes or
 * counts. To report seconds, the caller converts the bucket bounds.
 */

export class Histogram {
  /**
   * The counts of values in (2^(i-1), 2^i], starting at i = `lowestLog2`. The first bucket also counts all smaller
   * values, and the last bucket counts all larger values.
   */
  readonly counts: Float64Array
  readonly lowestLog2: number
  /** The counts, and then the sum. In one array, they cost a single cache miss. */
  readonly #cells: Float64Array

  /** Creates buckets from 2^`lowestLog2` to 2^`highestLog2` (at most 2^31), plus an overflow bucket. */
  constructor(lowestLog2: number, highestLog2: number) {
    this.lowestLog2 = lowestLog2
    this.#cells = new Float64Array(highestLog2 - lowestLog2 + 3)
    this.counts = this.#cells.subarray(0, -1)
  }

  record(value: number): void {
    const cells = this.#cells
    const last = cells.length - 2
    cells[last + 1]! += value
    const log2 = value <= 1 ? 0 : value > 0x7fff_ffff ? 32 : 32 - Math.clz32(Math.ceil(value) - 1)
    const at = log2 - this.lowestLog2
    cells[at < 0 ? 0 : Math.min(at, last)]!++
  }

  get sum(): number {
    return this.#cells.at(-1)!
  }

  get count(): number {
    let count = 0
    for (const each of this.counts) count += each
    return count
  }

  /** Returns the upper bound of bucket `i`. */
  boundAt(i: number): number {
    return i === this.counts.length - 1 ? Number.POSITIVE_INFINITY : 2 ** (this.lowestLog2 + i)
  }
}

/** Creates a histogram for durations from 16 microseconds to 33 seconds. */
export const durations = (): Histogram => new Histogram(4, 25)
