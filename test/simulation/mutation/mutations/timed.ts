/** The mutations that the random seeds of timed runs must detect, in addition to their scenarios. */
import { assert } from "../../../../packages/core/src/base/Assert.ts"
import type { Mutation } from "../Mutation.ts"
import { AGE_MUTATIONS } from "./ages.ts"
import { PAUSE_MUTATIONS } from "./pauses.ts"
import { SLICE_MUTATIONS } from "./slices.ts"

const CHEAP = ["timedFaults=10", "voters=3", "nodeSessionMs=600"]

const bySeeds = (name: string): Mutation => {
  const found = [...PAUSE_MUTATIONS, ...AGE_MUTATIONS, ...SLICE_MUTATIONS].find((one) => one.name === name)
  assert(found !== undefined, `a mutation must be called "${name}"`)
  const { scene: _, ...mutation } = found
  return { ...mutation, name: `${name}, by seeds`, seedsMax: 100, sets: CHEAP }
}

export const TIMED_MUTATIONS: ReadonlyArray<Mutation> = [
  "a replaced controller loses its session",
  "the time before a pause counts as silence",
  "a false alarm does not lengthen the sessions",
  "timeouts grow without a limit",
  "timeouts never recover",
  "the voters are patient with a crashed controller",
  "only heartbeats are signs of life",
  "traffic keeps a hung node alive",
  "a copy resets a producer's age",
  "a crash resets a producer's age",
  "a commit overtakes a sweep",
  "a scan continues during a write"
].map(bySeeds)
