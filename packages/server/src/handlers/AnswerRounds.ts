/**
 * Limits the response bytes that are built per event-loop iteration. Without the limit, 1,000 fetches that arrive
 * together would all have their responses in memory before the first is sent.
 *
 * The budget deliberately knows nothing about requests, and serves its callers in arrival order.
 */
import type { Turn } from "../io/Turn.ts"

const ROUND_BYTES_MAX = 64 * 1024 * 1024

export class AnswerRounds {
  readonly #turn: Turn
  #waiting: Array<() => void> = []
  #bytes = 0
  #scheduled = false

  constructor(turn: Turn) {
    this.#turn = turn
  }

  get hasRoom(): boolean {
    return this.#bytes < ROUND_BYTES_MAX && this.#waiting.length === 0
  }

  /** Runs `look` now, or in a later iteration if the budget of this iteration is used up. */
  run(look: () => void): void {
    if (this.hasRoom) look()
    else this.#waiting.push(look)
  }

  answered(bytes: number): void {
    this.#bytes += bytes
    if (bytes > 0) this.#schedule()
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#turn.nextRound(this.#nextRound)
  }

  readonly #nextRound = (): void => {
    this.#scheduled = false
    this.#bytes = 0
    let taken = 0
    while (taken < this.#waiting.length && this.#bytes < ROUND_BYTES_MAX) this.#waiting[taken++]!()
    this.#waiting = this.#waiting.slice(taken)
    if (this.#waiting.length > 0) this.#schedule()
  }
}
