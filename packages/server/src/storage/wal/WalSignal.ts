/**
 * A signal that wakes one fiber and is never lost. A signal that arrives while the fiber is busy is kept, and all
 * signals that arrive before the fiber waits again count as one.
 *
 * `notify` resumes the waiting fiber synchronously in the caller (a disk callback). `notifyLater` resumes it at the end
 * of the event-loop tick, through the fiber's scheduler, so that the fiber sees everything from that tick together.
 */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import { Effect, Scheduler } from "effect"

export class Signal {
  #resume: ((effect: Effect.Effect<void>) => void) | undefined
  #pending = false
  #scheduled = false
  #dispatcher: Scheduler.SchedulerDispatcher | undefined

  readonly #cancel = Effect.sync(() => {
    this.#resume = undefined
  })

  readonly #suspend = Effect.callback<void>((resume) => {
    if (this.#pending) {
      this.#pending = false
      return resume(Effect.void)
    }
    if (costlyAssertions) assert(this.#resume === undefined, "only one fiber may wait for a signal")
    this.#resume = resume
    return this.#cancel
  })

  /** Waits for a signal. Only one fiber may wait at a time. */
  get wait(): Effect.Effect<void> {
    if (this.#dispatcher !== undefined) return this.#suspend
    return Effect.flatMap(Scheduler.Scheduler, (scheduler) => {
      this.#dispatcher ??= scheduler.makeDispatcher()
      return this.#suspend
    })
  }

  notify(): void {
    const resume = this.#resume
    this.#resume = undefined
    if (resume === undefined) this.#pending = true
    else resume(Effect.void)
  }

  notifyLater(): void {
    if (this.#scheduled) return
    if (this.#dispatcher === undefined) {
      this.#pending = true
      return
    }
    this.#scheduled = true
    this.#dispatcher.scheduleTask(this.#fire, 0)
  }

  readonly #fire = () => {
    this.#scheduled = false
    this.notify()
  }
}
