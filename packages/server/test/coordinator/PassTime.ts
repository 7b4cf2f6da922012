import { Duration, Effect } from "effect"
import { TestClock } from "effect/testing"

const STEP_MS = 1_000

/** Advances the test clock while the coordinator keeps running. It would take a single jump for a stall of its own. */
export const passTime = Effect.fnUntraced(function* (duration: Duration.Input) {
  for (let leftMs = Duration.toMillis(duration); leftMs > 0; leftMs -= STEP_MS) {
    yield* TestClock.adjust(Math.min(leftMs, STEP_MS))
    for (let turn = 0; turn < 3; turn++) yield* Effect.yieldNow
  }
})
