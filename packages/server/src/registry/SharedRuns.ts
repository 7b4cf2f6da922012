/** Lets concurrent reads share one query for the end of `_schemas`. */
import { Deferred, Effect, type Scope } from "effect"

/**
 * Returns an effect that completes once a run of `effect` has completed that started after the call. A run that started
 * earlier could miss a write. The runs have their own fiber: on a busy node, the oldest caller is always about to time
 * out, so a run that ended with its caller would never complete.
 */
export const sharingRuns = Effect.fnUntraced(function* (
  effect: Effect.Effect<void>
): Effect.fn.Return<Effect.Effect<void>, never, Scope.Scope> {
  const scope = yield* Effect.scope
  let next: Deferred.Deferred<void> | undefined
  let isRunning = false
  const runAll = Effect.gen(function* () {
    for (let run = next; run !== undefined; run = next) {
      next = undefined
      yield* Deferred.into(effect, run)
    }
    isRunning = false
  })
  return Effect.uninterruptibleMask((restore) => {
    next ??= Deferred.makeUnsafe()
    const completed = restore(Deferred.await(next))
    if (isRunning) return completed
    isRunning = true
    return Effect.andThen(Effect.forkIn(runAll, scope, { startImmediately: true }), completed)
  })
})
