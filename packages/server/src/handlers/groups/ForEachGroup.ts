/**
 * Calls the coordinator for each group in a request, in batches, and yields to the event loop between batches.
 *
 * A coordinator resumes its caller within the same tick. Without the batches, a request for tens of thousands of groups
 * would block the event loop until the last group was done.
 */
import { nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"

/** About 1 ms of work. */
const GROUPS_PER_STEP = 64

/** Returns the results in the order of `groups`. */
export const forEachGroup = Effect.fnUntraced(function* <Group, A>(
  groups: Iterable<Group>,
  call: (group: Group) => Effect.Effect<A>
): Effect.fn.Return<ReadonlyArray<A>> {
  const all = [...groups]
  const results: Array<A> = []
  for (let from = 0; from < all.length; from += GROUPS_PER_STEP) {
    if (from > 0) yield* nextSlice
    const some = yield* Effect.forEach(all.slice(from, from + GROUPS_PER_STEP), call, { concurrency: "unbounded" })
    for (const result of some) results.push(result)
  }
  return results
})
