/** Lets concurrent reads share one query for the end of `_schemas`. */
import { Deferred, Effect, Exit, type Scope } from "effect"

interface Run {
  /** Completed without a result once the run has no callers. */
  readonly ended: Deferred.Deferred<void>
  callers: number
}

/**
 * Returns an effect that completes once a run of `effect` has completed that started after the call. A run that started
 * earlier could miss a write. A run lasts while any of its callers waits: on a busy node, the oldest caller is always
 * about to time out, so a run that ended with that caller would never complete.
 */
export const sharingRuns = Effect.fnUntraced(function* (
  effect: Effect.Effect<void>
): Effect.fn.Return<Effect.Effect<void>, never, Scope.Scope> {
  const scope = yield* Effect.scope
  let next: Run | undefined
  let isRunning = false
  const runAll = Effect.gen(function* () {
    for (let run = next; run !== undefined; run = next) {
      next = undefined
      yield* Deferred.into(Effect.raceFirst(Deferred.await(run.ended), effect), run.ended)
    }
    isRunning = false
  })
  const leave = (run: Run): void => {
    if (--run.callers > 0) return
    if (next === run) next = undefined
    Deferred.doneUnsafe(run.ended, Exit.void)
  }
  return Effect.uninterruptibleMask((restore) => {
    next ??= { ended: Deferred.makeUnsafe(), callers: 0 }
    const run = next
    run.callers++
    const completed = Effect.onInterrupt(restore(Deferred.await(run.ended)), () => Effect.sync(() => leave(run)))
    if (isRunning) return completed
    isRunning = true
    return Effect.andThen(Effect.forkIn(runAll, scope, { startImmediately: true }), completed)
  })
})
