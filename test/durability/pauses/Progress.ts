/** When a client has made progress in each partition, and how long it has paused. */

export const PARTITIONS: ReadonlyArray<number> = [0, 1, 2]

export class Progress {
  readonly #timesMs: ReadonlyArray<Array<number>> = PARTITIONS.map(() => [])
  readonly #offsets: Array<number> = PARTITIONS.map(() => -1)

  /** A record that a consumer gets again is no progress. */
  add(partition: number, offset: number, atMs: number): void {
    if (offset <= this.#offsets[partition]!) return
    this.#offsets[partition] = offset
    this.#timesMs[partition]!.push(atMs)
  }

  /** Returns the longest time without progress in one of the partitions. A pause counts from `fromMs` at the earliest. */
  pauseMs(fromMs: number, toMs: number, partitions: ReadonlyArray<number> = PARTITIONS): number {
    const gaps = partitions.flatMap((partition) => {
      const times = [fromMs, ...this.#timesMs[partition]!.filter((atMs) => atMs > fromMs && atMs < toMs), toMs]
      return times.slice(1).map((atMs, i) => atMs - times[i]!)
    })
    return Math.max(...gaps)
  }
}
