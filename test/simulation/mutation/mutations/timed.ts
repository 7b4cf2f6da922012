/** The mutations that the random seeds of timed runs must detect. */
import { assert } from "../../../../packages/core/src/base/Assert.ts"
import type { Mutation } from "../Mutation.ts"
import { AGE_MUTATIONS } from "./ages.ts"
import { defineMutation } from "./define.ts"
import { PAUSE_MUTATIONS } from "./pauses.ts"
import { SLICE_MUTATIONS } from "./slices.ts"

const SEEDS = { seedsMax: 100, sets: ["timedFaults=10", "voters=3", "nodeSessionMs=600"] }

const bySeeds = (name: string): Mutation => {
  const found = [...PAUSE_MUTATIONS, ...AGE_MUTATIONS, ...SLICE_MUTATIONS].find((one) => one.name === name)
  assert(found !== undefined, `a mutation must be called "${name}"`)
  const { scene: _, ...mutation } = found
  return { ...mutation, name: `${name}, by seeds`, ...SEEDS }
}

const OF_SCENARIOS = [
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
  "a commit overtakes a sweep"
]

export const TIMED_MUTATIONS: ReadonlyArray<Mutation> = [
  ...OF_SCENARIOS.map(bySeeds),
  defineMutation(
    "a scan sees a decision before its commit",
    "slices",
    "server/src/coordinator/CoordinatorShard.ts",
    "for (const watcher of this.#watchers) watcher.decided(command)",
    "for (const watcher of this.#watchers) watcher.decided(command)\n    for (const scan of this.#scans) Array.from(scan)",
    SEEDS
  ),
  defineMutation(
    "a copy leads before it has asked for the ages",
    "ages",
    "server/src/replication/ProducerAges.ts",
    "Queue.offerUnsafe(urgent, undefined)",
    "",
    SEEDS
  )
]
