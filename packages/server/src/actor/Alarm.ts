/**
 * An alarm is a single movable deadline for the driver of a state machine. After each input, the driver sets it to the
 * state machine's next deadline.
 *
 * Postponing the deadline does not move the timer. The alarm then fires early, and its owner finds nothing to do and
 * sets it again. An election timer that every heartbeat postpones therefore costs one comparison per heartbeat.
 *
 * A timer that fires late means that this process got no CPU time. The alarm then lets the process read the messages
 * that arrived meanwhile, before it calls its owner. Otherwise a state machine would consider its peers dead only
 * because it was stalled itself.
 */
import { afterNextPoll } from "../io/process/EventLoopTick.ts"
import type { Deadline, Deadlines } from "./Deadlines.ts"

/**
 * A timer that fires later than this counts as late. It exceeds the normal timer delay on a host that is not
 * overloaded.
 */
const LATE_MS = 20

export class Alarm {
  readonly #deadlines: Deadlines["Service"]
  readonly #nowMs: () => number
  readonly #onAlarm: () => void
  #deadline: Deadline | undefined
  #dueMs = Number.POSITIVE_INFINITY
  /** Whether the alarm fired late and is waiting for the sockets to be read before it calls `onAlarm`. */
  #isDeferred = false

  /**
   * `nowMs` is the clock that the deadlines refer to. `onAlarm` must not throw, and is expected to set the alarm again.
   */
  constructor(deadlines: Deadlines["Service"], nowMs: () => number, onAlarm: () => void) {
    this.#deadlines = deadlines
    this.#nowMs = nowMs
    this.#onAlarm = onAlarm
  }

  set(dueMs: number): void {
    if (dueMs >= this.#dueMs) return
    this.stop()
    this.#dueMs = dueMs
    this.#deadline = this.#deadlines.add(Math.max(0, dueMs - this.#nowMs()), this.#onTimer)
  }

  stop(): void {
    if (this.#deadline !== undefined) this.#deadlines.remove(this.#deadline)
    this.#deadline = undefined
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#isDeferred = false
  }

  readonly #onTimer = (): void => {
    const isLate = this.#nowMs() - this.#dueMs > LATE_MS
    this.#deadline = undefined
    if (isLate) {
      // Keep the alarm due, so that `set` has no effect in the meantime.
      this.#dueMs = Number.NEGATIVE_INFINITY
      this.#isDeferred = true
      afterNextPoll(this.#fireIfDeferred)
    } else this.#fire()
  }

  readonly #fireIfDeferred = (): void => {
    if (this.#isDeferred) this.#fire()
  }

  #fire(): void {
    this.#isDeferred = false
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#onAlarm()
  }
}
