/** Limits the rate of a warning that every export could repeat. */
import { Clock, Effect } from "effect"

const WARNING_PERIOD_MS = 60_000

/** Returns a function that logs at most one warning per minute. */
export const makeWarner = (): ((message: string) => Effect.Effect<void>) => {
  let nextMs = Number.NEGATIVE_INFINITY
  return Effect.fnUntraced(function* (message: string) {
    const nowMs = yield* Clock.currentTimeMillis
    if (nowMs < nextMs) return
    nextMs = nowMs + WARNING_PERIOD_MS
    yield* Effect.logWarning(message)
  })
}
