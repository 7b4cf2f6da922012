/**
 * Paces one run of background disk work, such as a flush, beside the producers' writes.
 *
 * At full speed, such work holds the disk and the event loop for tens of milliseconds at a time. While batches arrive,
 * it is therefore **gentle**: it takes small steps, and rests between them to stay only a little faster than the
 * producers. Work runs at full speed if it falls behind them, or if they saturate the node.
 */
import { Effect } from "effect"
import { afterMillis, monotonicMicros } from "../../io/process/EventLoopTick.ts"

/** Work of this size is over too soon to be worth pacing. */
export const PACED_BYTES_MIN: number = 1024 * 1024
/** Producers count as active for this long after a batch. */
const ACTIVE_MS = 50
/** Producers with this much waiting for the disk want throughput. Work is then not gentle for `SATURATED_MS`. */
const SATURATED_BYTES = 1024 * 1024
const SATURATED_MS = 250
const BEHIND_BYTES_MAX = 8 * 1024 * 1024
/** Gentle work moves this many bytes for each byte that arrives. */
const SPEED = 1.5
/** However little arrives, a rest ends after this time per byte of its step, or after `SHORT_REST_MS`. */
const REST_MS_PER_BYTE = 1 / 20_000
const SHORT_REST_MS = 10

export class BackgroundPace {
  readonly #arrivedBytes: () => number
  readonly #isUrgent: () => boolean
  readonly #pendingBytes: () => number
  readonly #startBytes: number
  #seenBytes: number
  #doneBytes = 0
  #saturatedUntilMs = Number.NEGATIVE_INFINITY
  #activeUntilMs = Number.NEGATIVE_INFINITY
  readonly #startMs = monotonicMicros() / 1000

  /** `arrivedBytes` returns the size of all batches so far, and `isUrgent` whether something waits for the work. */
  constructor(arrivedBytes: () => number, isUrgent: () => boolean, pendingBytes: () => number = () => 0) {
    this.#pendingBytes = pendingBytes
    this.#arrivedBytes = arrivedBytes
    this.#isUrgent = isUrgent
    this.#startBytes = this.#seenBytes = arrivedBytes()
  }

  isGentle(): boolean {
    const [arrived, nowMs] = [this.#arrivedBytes(), monotonicMicros() / 1000]
    if (arrived > this.#seenBytes) this.#activeUntilMs = nowMs + ACTIVE_MS
    this.#seenBytes = arrived
    if (this.#pendingBytes() >= SATURATED_BYTES) this.#saturatedUntilMs = nowMs + SATURATED_MS
    if (nowMs < this.#saturatedUntilMs) return false
    const behindBytes = arrived - this.#startBytes - this.#doneBytes
    return nowMs < this.#activeUntilMs && behindBytes < BEHIND_BYTES_MAX && !this.#isUrgent()
  }

  /** Whether a step should be small. The first ones are, because they cannot know yet whether producers are active. */
  takesSmallStep(): boolean {
    return this.isGentle() || (this.#doneBytes < PACED_BYTES_MIN && !this.#isUrgent())
  }

  /** Counts a finished step, and returns how long to rest. */
  stepped(bytes: number): number {
    this.#doneBytes += bytes
    if (!this.isGentle()) return 0
    const dueBytes = SPEED * (this.#seenBytes - this.#startBytes)
    const aheadMs = (this.#doneBytes / dueBytes - 1) * (monotonicMicros() / 1000 - this.#startMs)
    return aheadMs < 1 ? 0 : Math.floor(Math.min(aheadMs, Math.max(SHORT_REST_MS, bytes * REST_MS_PER_BYTE)))
  }

  /** Counts a finished step, and rests if there is time. */
  rest(bytes: number): Effect.Effect<void> {
    return Effect.callback((resume) => {
      const restMs = this.stepped(bytes)
      return restMs === 0 ? resume(Effect.void) : Effect.sync(afterMillis(restMs, () => resume(Effect.void)))
    })
  }
}
