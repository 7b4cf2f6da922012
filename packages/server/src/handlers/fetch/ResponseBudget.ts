/**
 * Limits the response bytes that are built per event-loop iteration. Without the limit, 1,000 fetches that arrive
 * together would all have their responses in memory before the first is sent.
 *
 * The budget deliberately knows nothing about requests, and serves its callers in arrival order.
 */

import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import type { EventLoopTick } from "../../io/process/EventLoopTick.ts"

const ITERATION_BYTES_MAX = MEMORY.responseBytes / 4

export class ResponseBudget {
  readonly #turn: EventLoopTick
  #waiting: Array<() => void> = []
  #bytes = 0
  #scheduled = false

  constructor(turn: EventLoopTick) {
    this.#turn = turn
  }

  get hasCapacity(): boolean {
    return this.#bytes < ITERATION_BYTES_MAX && this.#waiting.length === 0
  }

  /** Runs `task` now, or in a later iteration if the budget of this iteration is used up. */
  run(task: () => void): void {
    if (this.hasCapacity) task()
    else this.#waiting.push(task)
  }

  charge(bytes: number): void {
    this.#bytes += bytes
    // Small responses add up over several iterations, which saves an iteration for each of them.
    if (this.#bytes >= ITERATION_BYTES_MAX / 16) this.#schedule()
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#turn.afterNextPoll(this.#nextRound)
  }

  readonly #nextRound = (): void => {
    this.#scheduled = false
    this.#bytes = 0
    let taken = 0
    while (taken < this.#waiting.length && this.#bytes < ITERATION_BYTES_MAX) this.#waiting[taken++]!()
    this.#waiting = this.#waiting.slice(taken)
    if (this.#waiting.length > 0) this.#schedule()
  }
}
