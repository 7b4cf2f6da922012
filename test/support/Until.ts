/** Waits for other fibers without reading a clock. */
import { Effect } from "effect"

/** Only catches hangs. */
const TURNS_MAX = 5_000

/** Yields until the condition holds. If it depends on a real timer, pass `Infinity`. */
export const until = (what: string, holds: () => boolean, turnsMax: number = TURNS_MAX): Effect.Effect<void> =>
  Effect.gen(function* () {
    for (let turn = 0; turn < turnsMax; turn++) {
      if (holds()) return
      yield* Effect.yieldNow
    }
    throw new Error(`timed out waiting for: ${what}`)
  })

/** Yields `count` times. */
export const turns = (count: number): Effect.Effect<void> => Effect.repeat(Effect.yieldNow, { times: count - 1 })
