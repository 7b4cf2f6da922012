import { expect, test } from "vitest"
import { Chance } from "./Chance.ts"

const SEEDS = 400

test("random runs break no rule and converge once healed", () => {
  const seen = new Map<string, number>()
  for (let seed = 1; seed <= SEEDS; seed++) {
    const chance = new Chance(seed)
    try {
      chance.run()
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
    for (const [state, count] of chance.world.seen) seen.set(state, (seen.get(state) ?? 0) + count)
  }
  // An idle run finds no bugs, so each of these events must have occurred.
  for (const state of ["leader", "crash", "wipe", "appliedSnapshot", "Lost", "read", "leaseRead", "TimeoutNow"]) {
    expect(seen.get(state) ?? 0, state).toBeGreaterThan(0)
  }
  for (const state of ["AddLearner proposed", "PromoteLearner proposed", "RemoveMember proposed"]) {
    expect(seen.get(state) ?? 0, state).toBeGreaterThan(0)
  }
})

/** Regression seed: chunks of a snapshot that appends have overtaken must not be kept until the next term. */
const KEPT = [418]

for (const seed of KEPT) {
  test(`regression seed ${seed}`, () => new Chance(seed).run())
}

test("a seed determines a run", () => {
  const trace = (): ReadonlyArray<string> => {
    const lines: Array<string> = []
    for (let seed = 1; seed <= 10; seed++) {
      const chance = new Chance(seed)
      chance.world.onMessage = (message) => lines.push(JSON.stringify(message))
      chance.run()
    }
    return lines
  }
  const first = trace()
  expect(first.length).toBeGreaterThan(100)
  expect(trace()).toEqual(first)
})
