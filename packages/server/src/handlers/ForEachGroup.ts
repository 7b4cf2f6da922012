/**
 * Calls the coordinator for each group in a request, in batches, and yields to the event loop between batches.
 *
 * A coordinator resumes its caller within the same tick. Without the batches, a request for tens of thousands of groups
 * would block the event loop until the last group was done.
 */
import { Effect } from "effect"

/** About 1 ms of work. */
const GROUPS_A_TURN = 64

/** Returns the results in the order of `groups`. */
export const forEachGroup = Effect.fnUntraced(function* <Group, Answer>(
  groups: Iterable<Group>,
  ask: (group: Group) => Effect.Effect<Answer>
): Effect.fn.Return<ReadonlyArray<Answer>> {
  const asked = [...groups]
  const answers: Array<Answer> = []
  for (let from = 0; from < asked.length; from += GROUPS_A_TURN) {
    if (from > 0) yield* Effect.yieldNow
    const some = yield* Effect.forEach(asked.slice(from, from + GROUPS_A_TURN), ask, { concurrency: "unbounded" })
    for (const answer of some) answers.push(answer)
  }
  return answers
})
