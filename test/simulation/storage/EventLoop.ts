/**
 * The event loop and the monotonic clock of one simulated process. The caller drives it synchronously, so a run is
 * deterministic, and it knows when nothing is left to do.
 */

import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Duration, Effect, Scheduler } from "effect"
import { countedSlices } from "../../support/CountedSlices.ts"

const TURN_MICROS = 100
const STEPS_PER_SLICE = 2

interface Timer {
  readonly atMicros: number
  readonly run: () => void
}

export class EventLoop {
  readonly scheduler = new Scheduler.MixedScheduler("async", (task) => {
    let isCanceled = false
    this.after(0, () => isCanceled || task())
    return () => {
      isCanceled = true
    }
  })
  readonly #slices = countedSlices(STEPS_PER_SLICE, (task) => this.after(0, task))
  readonly #runtime = {
    ...runtime,
    slices: () => this.#slices,
    micros: () => this.#nowMicros,
    afterMillis: (ms: number, run: () => void) => this.#timer(ms, run)
  }
  #nowMicros = 0
  /** The tasks of the next turns. The last element is never empty. */
  readonly #turns: Array<Array<() => void> | undefined> = []
  /** In the order in which they are due. */
  #timers: Array<Timer> = []

  get nowMicros(): number {
    return this.#nowMicros
  }

  /** Runs `action` with the slices of this process. */
  inside<A>(action: () => A): A {
    const before = installRuntime(this.#runtime)
    try {
      return action()
    } finally {
      installRuntime(before)
    }
  }

  /** Runs `task` after `turns` other turns. */
  after(turns: number, task: () => void): void {
    const tasks = this.#turns[turns]
    if (tasks === undefined) this.#turns[turns] = [task]
    else tasks.push(task)
  }

  readonly sleep = (duration: Duration.Duration): Effect.Effect<void> =>
    Effect.callback<void>((resume) => Effect.sync(this.#timer(Duration.toMillis(duration), () => resume(Effect.void))))

  /** Returns a function that cancels the timer. */
  #timer(ms: number, run: () => void): () => void {
    const timer = { atMicros: this.#nowMicros + ms * 1000, run }
    this.#timers.splice(this.#timers.findLastIndex(({ atMicros }) => atMicros <= timer.atMicros) + 1, 0, timer)
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer)
    }
  }

  /** Runs one turn. If no task is waiting, the clock first jumps to the next timer, but not beyond `untilMicros`. */
  turn(untilMicros: number): void {
    const nextMicros = this.#turns.length > 0 ? 0 : Math.min(untilMicros, this.#timers[0]?.atMicros ?? untilMicros)
    this.#nowMicros = Math.max(this.#nowMicros + TURN_MICROS, nextMicros)
    const tasks = this.#turns.shift()
    while (this.#timers.length > 0 && this.#timers[0]!.atMicros <= this.#nowMicros) this.#timers.shift()!.run()
    if (tasks !== undefined) for (const task of tasks) task()
  }
}
