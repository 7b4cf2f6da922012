/**
 * Decides when long work runs. All long work of a process shares one *slice* of time per event-loop tick, so a tick is
 * as short with fifty jobs as with one. The jobs take turns in the order in which they began to wait.
 *
 * A slice lasts as long as the other work of the previous tick did, within limits. Requests to a quiet node therefore
 * wait little, and the jobs of a busy node still finish.
 */
export const SLICE_MICROS_MIN = 1_000
export const SLICE_MICROS_MAX = 4_000

export class SliceQueue {
  readonly #micros: () => number
  readonly #afterNextPoll: (callback: () => void) => void
  readonly #waiting = new Set<() => void>()
  /** When the current slice began. Undefined if this tick has had none. */
  #startMicros: number | undefined
  #lengthMicros = SLICE_MICROS_MIN

  constructor(micros: () => number, afterNextPoll: (callback: () => void) => void) {
    this.#micros = micros
    this.#afterNextPoll = afterNextPoll
  }

  /** Returns whether this tick's slice, or its first `microsMax`, has passed. The tick's first call begins the slice. */
  isOver(microsMax: number = SLICE_MICROS_MAX): boolean {
    if (this.#startMicros !== undefined)
      return this.#micros() - this.#startMicros >= Math.min(microsMax, this.#lengthMicros)
    this.#begin(0)
    return false
  }

  /** Calls `resume` in a later slice. Returns a function that cancels the wait. */
  wait(resume: () => void): () => void {
    if (this.#startMicros === undefined) this.#begin(0)
    this.#waiting.add(resume)
    return () => void this.#waiting.delete(resume)
  }

  #begin(otherMicros: number): void {
    this.#startMicros = this.#micros()
    this.#lengthMicros = Math.min(SLICE_MICROS_MAX, Math.max(SLICE_MICROS_MIN, otherMicros))
    this.#afterNextPoll(this.#nextTick)
  }

  readonly #nextTick = (): void => {
    const endMicros = this.#startMicros! + this.#lengthMicros
    this.#startMicros = undefined
    let left = this.#waiting.size
    if (left === 0) return
    this.#begin(this.#micros() - endMicros)
    for (const resume of this.#waiting) {
      this.#waiting.delete(resume)
      resume()
      if (--left === 0 || this.isOver()) return
    }
  }
}
