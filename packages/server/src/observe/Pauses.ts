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
const COLUMNS = 4
const KINDS: ReadonlyArray<PauseKind> = ["event-loop", "garbage-collection", "disk"]

export interface PauseSource {
  /** Returns the pauses that overlap the interval, without clipping them. */
  between(fromMicros: number, toMicros: number): ReadonlyArray<Pause>
  /** Whether all pauses since that time are still retained. */
  covers(fromMicros: number): boolean
}

export class PauseRing implements PauseSource {
  /** Each row has the kind, the start, the end, and the latest end of this and all earlier pauses. */
  readonly #rows = new Float64Array(CAPACITY * COLUMNS)
  #count = 0
  #latestMicros = 0
  #overwrittenUntilMicros = 0

  add(kind: PauseKind, fromMicros: number, toMicros: number): void {
    if (toMicros - fromMicros < PAUSE_MICROS_MIN) return
    const at = (this.#count++ % CAPACITY) * COLUMNS
    this.#overwrittenUntilMicros = this.#rows[at + 3]!
    this.#latestMicros = Math.max(this.#latestMicros, toMicros)
    this.#rows[at] = KINDS.indexOf(kind)
    this.#rows[at + 1] = fromMicros
    this.#rows[at + 2] = toMicros
    this.#rows[at + 3] = this.#latestMicros
  }

  between(fromMicros: number, toMicros: number): ReadonlyArray<Pause> {
    const rows = this.#rows
    const found: Array<Pause> = []
    for (let i = this.#count - 1; i >= Math.max(0, this.#count - CAPACITY); i--) {
      const at = (i % CAPACITY) * COLUMNS
      if (rows[at + 3]! <= fromMicros) break
      if (rows[at + 1]! >= toMicros || rows[at + 2]! <= fromMicros) continue
      found.push({ kind: KINDS[rows[at]!]!, fromMicros: rows[at + 1]!, toMicros: rows[at + 2]! })
    }
    return found.reverse()
  }

  covers(fromMicros: number): boolean {
    return this.#overwrittenUntilMicros <= fromMicros
  }
}

/**
 * The tolerance for matching the end of an event loop stall with the end of a disk operation. Within it, the stall is
 * taken to have delayed the operation's completion.
 */
const SLACK_MICROS = 2_000

/** The stalls that may have affected a node's requests. */
export class Pauses implements PauseSource {
  readonly #disk = new PauseRing()
  readonly #process: PauseSource

  constructor(process: PauseSource) {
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

  covers(fromMicros: number): boolean {
    return this.#disk.covers(fromMicros) && this.#process.covers(fromMicros)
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
