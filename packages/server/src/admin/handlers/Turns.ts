/** Lets the admin calls on one resource take turns, across all callers. */
import { Effect, Semaphore } from "effect"

const turns = new Map<string, { readonly turn: Semaphore.Semaphore; calls: number }>()

export const inTurn = <A, E>(resource: string, work: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.acquireUseRelease(
    Effect.sync(() => {
      const entry = turns.getOrInsertComputed(resource, () => ({ turn: Semaphore.makeUnsafe(1), calls: 0 }))
      entry.calls++
      return entry
    }),
    ({ turn }) => turn.withPermits(1)(work),
    (entry) => Effect.sync(() => void (--entry.calls === 0 && turns.delete(resource)))
  )
