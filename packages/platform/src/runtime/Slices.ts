/**
 * Runs long work in slices (`core/base/SliceQueue`), so that no event-loop tick grows with the cluster. Pure work is a
 * generator for `inSlices`. A fiber runs `pace` between its steps.
 *
 * Work that fits into the current slice completes without a pause.
 */
import { visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import { Effect } from "effect"
import { runtime } from "./Runtime.ts"

/** Returns whether the caller must wait for `nextSlice`. With `microsMax`, it uses only the start of each slice. */
export const isSliceOver = (microsMax?: number): boolean => runtime.slices().isOver(microsMax)

/** Completes in a later slice, after the event loop has read its sockets. */
export const nextSlice: Effect.Effect<void> = Effect.callback((resume) =>
  Effect.sync(runtime.slices().wait(() => resume(Effect.void)))
)

/** Waits for the next slice if the current one is over. */
export const pace: Effect.Effect<void> = Effect.suspend(() => (isSliceOver() ? nextSlice : Effect.void))

/** Runs one step of the work, and more until the slice is over. */
export const runSlice = <A>(work: Work<A>): IteratorResult<undefined, A> => {
  let step = work.next()
  while (step.done !== true && !isSliceOver()) step = work.next()
  return step
}

/** Runs the work to its end. A generator runs only once, and so does this effect. */
export const inSlices = <A>(work: Work<A>): Effect.Effect<A> =>
  Effect.suspend(() => {
    const step = runSlice(work)
    return step.done === true ? Effect.succeed(step.value) : Effect.flatMap(nextSlice, () => inSlices(work))
  })

export const forEachInSlices = <A>(items: Iterable<A>, visit: (item: A) => unknown): Effect.Effect<void> =>
  Effect.suspend(() => inSlices(visiting(items, visit)))
