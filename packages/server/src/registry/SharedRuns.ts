/** Lets concurrent reads share one query for the end of `_schemas`. */
import { Effect, Latch } from "effect"

/**
 * Completes once a run of `effect` has completed that started after the call. A run that started earlier could miss a
 * write. One caller at a time runs the effect. If it is interrupted, another caller starts again.
 */
export const sharingRuns = (effect: Effect.Effect<void>): Effect.Effect<void> => {
  const idle = Latch.makeUnsafe(true)
  let [started, completed] = [0, 0]
  const runOrWait = Effect.acquireUseRelease(
    idle.close,
    (isMine) => {
      if (!isMine) return idle.await
      started++
      return Effect.map(effect, () => (completed = started))
    },
    (isMine) => (isMine ? Effect.asVoid(idle.open) : Effect.void)
  )
  return Effect.suspend(() => {
    const before = started
    return Effect.whileLoop({ while: () => completed <= before, body: () => runOrWait, step: () => {} })
  })
}
