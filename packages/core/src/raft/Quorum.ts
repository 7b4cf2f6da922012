/**
 * Majority arithmetic. The caller decides which members count, and never passes in learners, removed members or unknown
 * nodes.
 */
import { assert } from "../base/Assert.ts"

export const majority = (voters: number): number => Math.floor(voters / 2) + 1

/**
 * Returns the largest value that a majority of `values` has reached: the commit index from match indexes, or the
 * confirmed round from acknowledged rounds. Sorts `values` in place, so that the caller can reuse a scratch array.
 *
 * **Gotchas** Returns 0 for an empty array.
 */
export function reachedByMajority(values: Array<number>): number {
  const count = values.length
  if (count === 0) return 0
  // A descending insertion sort, because there are few values and it needs no comparator calls.
  for (let i = 1; i < count; i++) {
    const value = values[i]!
    let j = i - 1
    while (j >= 0 && values[j]! < value) {
      values[j + 1] = values[j]!
      j--
    }
    values[j + 1] = value
  }
  const reached = values[majority(count) - 1]!
  assert(reached <= values[0]!, "a majority must not be ahead of its best member")
  return reached
}
