/**
 * The time that a cluster adds to its timeouts after a false alarm (rule 46). A false alarm is a silence that was long
 * enough to replace a controller, after which the same process sent another heartbeat.
 *
 * The controller decides, and its heartbeat responses tell the other nodes, so the next controller continues with the
 * same value.
 */
import type { ControllerOptions } from "./ControllerOptions.ts"

/** The extension as a multiple of the silence, because the next silence may be somewhat longer. */
const MARGIN = 1.5
/** The extension halves after this many session timeouts in which half of it would have been enough. */
const CALM_SESSIONS = 60

export class TimeoutExtension {
  readonly #options: ControllerOptions
  #ms = 0
  #neededAtMs = 0

  constructor(options: ControllerOptions) {
    this.#options = options
  }

  /** Invariant: 0 <= ms <= extensionMsMax. */
  get ms(): number {
    return this.#ms
  }

  /** Records a heartbeat that came `lateMs` later than it was due. */
  onHeartbeat(nowMs: number, lateMs: number): void {
    const { sessionMs, suspectMs, extensionMsMax } = this.#options
    // A silence that even the longest timeout would not cover was a real outage.
    const isFalseAlarm = lateMs > suspectMs && lateMs < sessionMs + extensionMsMax
    const neededMs = isFalseAlarm ? Math.ceil(lateMs * MARGIN) : 0
    const halfMs = Math.floor(this.#ms / 2)
    if (neededMs > halfMs) this.set(nowMs, Math.max(this.#ms, neededMs))
    else if (nowMs - this.#neededAtMs >= CALM_SESSIONS * sessionMs) this.set(nowMs, halfMs > suspectMs ? halfMs : 0)
  }

  set(nowMs: number, extensionMs: number): void {
    this.#ms = Math.max(0, Math.min(extensionMs, this.#options.extensionMsMax))
    this.#neededAtMs = nowMs
  }
}
