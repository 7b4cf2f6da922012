/** Waits for conditions. */

import { setTimeout as pause } from "node:timers/promises"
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

/** Polls in real time, for a condition that another process makes true. The timeout only catches hangs. */
export async function eventually(what: string, holds: () => boolean, intervalMs = 10): Promise<void> {
  for (const endMs = performance.now() + 120_000; !holds(); await pause(intervalMs)) {
    if (performance.now() > endMs) throw new Error(`timed out waiting for: ${what}`)
  }
}

/** Rejects if the promise is still pending after `ms`. */
export const withinMs = async <A>(promise: Promise<A>, ms: number, what: string): Promise<A> => {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} takes more than ${ms} ms`)), ms)
  })
  return await Promise.race([promise, late]).finally(() => clearTimeout(timer))
}
