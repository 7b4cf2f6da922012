/**
 * Recognizes senders that wait for each response and then send again at once. Any delay lowers their throughput, whatever
 * the timestamps of their records suggest. Senders may share a slot, which can only change how long a block waits.
 */

const SLOTS = 1024
/** This is the default linger time of common clients. */
const GAP_MS_MAX = 5
/** Fewer requests also follow each other in this way by chance. */
const STREAK_MIN = 8

export class WaitingSenders {
  readonly #lastMs = new Float64Array(SLOTS)
  readonly #lastBlock = new Float64Array(SLOTS)
  readonly #streak = new Uint8ClampedArray(SLOTS)

  /** Counts a request in `block`, and returns whether its sender waits. The blocks below `committed` are on disk. */
  requested(sender: number, block: number, committed: number, nowMs: number): boolean {
    const slot = sender & (SLOTS - 1)
    const follows = this.#lastBlock[slot]! < committed && nowMs - this.#lastMs[slot]! < GAP_MS_MAX
    const streak = follows ? this.#streak[slot]! + 1 : 0
    this.#streak[slot] = streak
    this.#lastMs[slot] = nowMs
    this.#lastBlock[slot] = block
    return streak >= STREAK_MIN
  }
}
