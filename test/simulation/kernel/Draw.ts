/** Random distributions for the simulators. */
import type { Prng } from "../../../packages/core/src/base/Prng.ts"

/** Returns an exponentially distributed delay with this mean, capped at eight times the mean. */
export const exponential = (random: Prng, mean: number): number =>
  Math.min(-Math.log(1 - random.fraction()) * mean, mean * 8)

/** A real number in [low, high). */
export const uniform = (random: Prng, low: number, high: number): number => low + random.fraction() * (high - low)

/** Picks an item by weight, or returns undefined if all weights are 0. */
export const weighted = <A>(random: Prng, items: ReadonlyArray<readonly [A, number]>): A | undefined => {
  let total = 0
  for (const [, weight] of items) total += weight
  // Always draw once, so that setting a weight to 0 does not shift later draws.
  let left = random.fraction() * total
  if (total <= 0) return undefined
  for (const [item, weight] of items) {
    left -= weight
    if (left < 0 && weight > 0) return item
  }
  return items.findLast(([, weight]) => weight > 0)?.[0]
}
