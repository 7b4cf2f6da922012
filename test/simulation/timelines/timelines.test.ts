import { expect, test } from "vitest"
import { runSimulation } from "./TimelineSimulation.ts"

const SITUATIONS = ["restore", "copy", "snapshot", "clock jump", "replaced", "retired", "kept", "all deleted"]

const checkSeeds = (first: number, count: number): void => {
  const results = Array.from({ length: count }, (_, i) => runSimulation(first + i))
  expect(results.flatMap(({ seed, violation }) => (violation ? [{ seed, ...violation }] : []))).toEqual([])
  expect(SITUATIONS.filter((name) => !results.some(({ coverage }) => `timelines.${name}` in coverage))).toEqual([])
}

test("clusters that share an archive delete nothing in use, and everything else", () => checkSeeds(1, 8))

test("the same holds for more seeds", { tags: ["full"] }, () => checkSeeds(9, 52))

test("a seed determines its run", () => expect(runSimulation(1)).toEqual(runSimulation(1)))
