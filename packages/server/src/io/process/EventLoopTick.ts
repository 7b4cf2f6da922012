/**
 * Defers output to the end of the current event-loop tick.
 *
 * Each component with output to flush adds itself once, and all of them run together. They normally run after the
 * current callback and its `nextTick` queue. While sockets are being polled, they run after all sockets have been read.
 * Items added while the list is running run in the same tick.
 *
 * A commit that completes hundreds of requests therefore causes one write per connection. Responses that are ready
 * immediately are batched too, because a write after each read wakes the peer each time, which costs a third of the
 * throughput for small requests.
 *
 * There are deliberately no priorities. This module also exports the data path's monotonic clock and timer.
 */

import { clearList } from "@chronik-effect/core/base/Lists.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"

/** A task that runs once at the end of the tick. `onTickEnd` must not throw. */
export interface EndOfTickTask {
  onTickEnd(): void
}

export class EventLoopTick {
  private waiting: Array<EndOfTickTask> = []
  private spare: Array<EndOfTickTask> = []
  private scheduled = false
  /**
   * Whether a socket read callback is running, in which case more reads follow in this tick. The callback sets it for
   * its own duration.
   */
  polling = false

  /** Runs `item.onTickEnd()` at the end of this tick. The item must keep track of whether it was already added. */
  add(item: EndOfTickTask): void {
    this.waiting.push(item)
    if (!this.scheduled) {
      this.scheduled = true
      if (this.polling) runtime.afterNextPoll(this.run)
      else runtime.afterCallback(this.run)
    }
  }

  readonly afterNextPoll: typeof afterNextPoll = afterNextPoll

  private readonly run = (): void => {
    // Alternate between two lists, so that a tick allocates nothing.
    while (this.waiting.length > 0) {
      const batch = this.waiting
      this.waiting = this.spare
      for (let i = 0; i < batch.length; i++) batch[i]!.onTickEnd()
      clearList(batch)
      this.spare = batch
    }
    this.scheduled = false
  }
}

/** Runs `callback` after the event loop has next polled its sockets. */
export function afterNextPoll(callback: () => void): void {
  runtime.afterNextPoll(callback)
}

/** Runs `callback` as soon as the current callback returns, before any other event. */
export function afterCallback(callback: () => void): void {
  runtime.afterCallback(callback)
}

/** Starts a short timer, which is much cheaper than a deadline. Returns a function that cancels it. */
export function afterMillis(ms: number, callback: () => void): () => void {
  return runtime.afterMillis(ms, callback)
}

/** Returns the monotonic time in whole microseconds. */
export function monotonicMicros(): number {
  return runtime.micros()
}
