/**
 * A timeout for requests that wait for a commit. On slow disks every commit can take longer than a fixed timeout, and
 * no retry would ever succeed. This timeout doubles each time that it expires, and returns to its initial value a minute
 * after the last expiry.
 */
import { Effect } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"

/** Well below the request timeout of Kafka's clients. */
const TIMEOUT_MS_MAX = 16_000
const RESET_MICROS = 60_000_000

export class GrowingTimeout {
  readonly #initialMs: number
  #grownMs = 0
  #expiredMicros = Number.NEGATIVE_INFINITY

  constructor(initialMs: number) {
    this.#initialMs = initialMs
  }

  get ms(): number {
    return monotonicMicros() - this.#expiredMicros < RESET_MICROS ? this.#grownMs : this.#initialMs
  }

  /** Records that a request has timed out after `timeoutMs`. Requests that time out together double it only once. */
  expired(timeoutMs: number): void {
    this.#grownMs = Math.max(this.ms, Math.min(2 * timeoutMs, TIMEOUT_MS_MAX))
    this.#expiredMicros = monotonicMicros()
  }

  /** Runs `effect`, or `orElse` if that takes too long. */
  limit<A>(effect: Effect.Effect<A>, orElse: () => Effect.Effect<A>): Effect.Effect<A> {
    return Effect.suspend(() => {
      const duration = this.ms
      const onTimeout = (): Effect.Effect<A> => {
        this.expired(duration)
        return orElse()
      }
      return Effect.timeoutOrElse(effect, { duration, orElse: onTimeout })
    })
  }
}
