/**
 * One process's monotonic clock and its timers. The clock runs slightly fast or slow. It keeps running while the
 * process is paused (SIGSTOP), and overdue timers fire in order when it resumes. A stopped clock never fires again, so
 * each process run has its own.
 */
import { assert } from "../../../packages/core/src/base/Assert.ts"
import type { Timer } from "../World.ts"
import type { Kernel } from "./Kernel.ts"

class NodeTimer implements Timer {
  /** In simulation time. */
  readonly dueMs: number
  readonly label: string
  readonly action: () => void
  cancelled = false
  timer: Timer | undefined = undefined

  constructor(dueMs: number, label: string, action: () => void) {
    this.dueMs = dueMs
    this.label = label
    this.action = action
  }
}

export class NodeClock {
  readonly #world: Kernel
  readonly #rate: number
  readonly #startedMs: number
  readonly #offsetMs: number
  readonly #overdue: Array<NodeTimer> = []
  #paused = false
  #stopped = false

  /**
   * `rate` is the milliseconds that this clock advances per simulated millisecond. `offsetMs` is its initial reading.
   */
  constructor(world: Kernel, rate: number, offsetMs = 0) {
    assert(rate >= 0.5 && rate <= 2, "a clock must run about as fast as the world")
    this.#world = world
    this.#rate = rate
    this.#startedMs = world.nowMs()
    this.#offsetMs = offsetMs
  }

  readonly nowMs = (): number => this.#shows(this.#world.nowMs())

  get paused(): boolean {
    return this.#paused
  }

  /** Sets a timer. `delayMs` is measured on this clock. */
  readonly after = (delayMs: number, label: string, action: () => void): Timer => {
    assert(!Number.isNaN(delayMs), "a delay must be a number")
    const timer = new NodeTimer(this.#worldMs(this.nowMs() + Math.max(0, delayMs)), label, action)
    timer.timer = this.#world.at(timer.dueMs, label, () => this.#fire(timer))
    return timer
  }

  readonly cancel = (timer: Timer): void => {
    assert(timer instanceof NodeTimer && timer.timer !== undefined, "a timer must come from this clock")
    timer.cancelled = true
    this.#world.cancel(timer.timer)
  }

  pause(): void {
    this.#paused = true
  }

  /** Fires the overdue timers immediately, each as its own event. */
  resume(): void {
    this.#paused = false
    for (const timer of this.#overdue.splice(0)) {
      if (!timer.cancelled) timer.timer = this.#world.after(0, timer.label, () => this.#fire(timer))
    }
  }

  stop(): void {
    this.#stopped = true
    this.#overdue.length = 0
  }

  #shows(worldMs: number): number {
    return this.#offsetMs + (worldMs - this.#startedMs) * this.#rate
  }

  /**
   * Returns the simulation time at which this clock reads at least `ownMs`. Rounding must not make it slightly less, or
   * a timer would fire early, be set again for a delay too small to advance the simulation time, and loop forever.
   */
  #worldMs(ownMs: number): number {
    let worldMs = Math.max(this.#world.nowMs(), this.#startedMs + (ownMs - this.#offsetMs) / this.#rate)
    for (let nudge = Math.max(1, worldMs) * Number.EPSILON; this.#shows(worldMs) < ownMs; nudge *= 2) worldMs += nudge
    return worldMs
  }

  #fire(timer: NodeTimer): void {
    if (this.#stopped || timer.cancelled) return
    if (this.#paused) this.#overdue.push(timer)
    else timer.action()
  }
}
