/**
 * Records stalls of the process and of its disk, which explain why a request was slow.
 *
 * There are two preallocated rings: one per process for event loop stalls and garbage collection, and one per node for
 * the disk. Times are from `monotonicMicros()`.
 */

export type PauseKind = "event-loop" | "garbage-collection" | "disk"

export interface Pause {
  readonly kind: PauseKind
  readonly fromMicros: number
  readonly toMicros: number
}

/** Shorter pauses are not recorded, because they are too short to explain a slow request. */
export const PAUSE_MICROS_MIN = 5_000
const CAPACITY = 1_024
const KINDS: ReadonlyArray<PauseKind> = ["event-loop", "garbage-collection", "disk"]

export class PauseRing {
  readonly #rows = new Float64Array(CAPACITY * 3)
  #count = 0

  add(kind: PauseKind, fromMicros: number, toMicros: number): void {
    if (toMicros - fromMicros < PAUSE_MICROS_MIN) return
    const at = (this.#count++ % CAPACITY) * 3
    this.#rows[at] = KINDS.indexOf(kind)
    this.#rows[at + 1] = fromMicros
    this.#rows[at + 2] = toMicros
  }

  /** Returns the pauses that overlap the interval, without clipping them. */
  between(fromMicros: number, toMicros: number): ReadonlyArray<Pause> {
    const rows = this.#rows
    const found: Array<Pause> = []
    for (let i = Math.max(0, this.#count - CAPACITY); i < this.#count; i++) {
      const at = (i % CAPACITY) * 3
      if (rows[at + 1]! >= toMicros || rows[at + 2]! <= fromMicros) continue
      found.push({ kind: KINDS[rows[at]!]!, fromMicros: rows[at + 1]!, toMicros: rows[at + 2]! })
    }
    return found
  }
}

/**
 * The tolerance for matching the end of an event loop stall with the end of a disk operation. Within it, the stall is
 * taken to have delayed the operation's completion.
 */
const SLACK_MICROS = 2_000

/** The stalls that may have affected a node's requests. */
export class Pauses {
  readonly #disk = new PauseRing()
  readonly #process: PauseRing

  constructor(process: PauseRing) {
    this.#process = process
  }

  disk(fromMicros: number, toMicros: number): void {
    this.#disk.add("disk", fromMicros, toMicros)
  }

  /** Returns the pauses that overlap the interval, sorted by start time. */
  between(fromMicros: number, toMicros: number): ReadonlyArray<Pause> {
    const disk = this.#disk.between(fromMicros, toMicros).flatMap((pause) => this.#withoutLoopStall(pause))
    return [...this.#process.between(fromMicros, toMicros), ...disk].sort((a, b) => a.fromMicros - b.fromMicros)
  }

  /**
   * Trims a disk stall that ended with an event loop stall. The disk's completion was noticed late, so that time
   * belongs to the event loop.
   */
  #withoutLoopStall(pause: Pause): ReadonlyArray<Pause> {
    const { fromMicros, toMicros } = pause
    const loopStall = this.#process
      .between(fromMicros, toMicros + SLACK_MICROS)
      .find(({ kind, toMicros: end }) => kind === "event-loop" && end + SLACK_MICROS >= toMicros)
    if (loopStall === undefined) return [pause]
    const known = loopStall.fromMicros
    return known - fromMicros < 2 * PAUSE_MICROS_MIN ? [] : [{ ...pause, toMicros: known }]
  }
}
