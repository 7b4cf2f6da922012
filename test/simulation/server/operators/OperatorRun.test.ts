/** Runs a few fixed seeds with operator faults, and checks that each takes the steps that it was chosen for. */
import { expect, it } from "vitest"
import { runJob } from "../../hunt/Jobs.ts"
import { renderFailure } from "../../hunt/Summary.ts"
import { runSimulation } from "../ServerSimulation.ts"

const CHEAP = ["operatorFaults=true", "voters=3", "hostFsyncMs=0"]

it.each([
  { seed: 1, mistakes: 0, state: "rolls a healthy cluster, volumes empty" },
  { seed: 4, mistakes: 0, state: "rolls a healthy cluster, volumes kept" },
  { seed: 1, mistakes: 2, state: "rolls gated by nothing, volumes empty" },
  { seed: 5, mistakes: 2, state: "rejected: another node's" },
  { seed: 11, mistakes: 2, state: "rejected: outdated" },
  { seed: 12, mistakes: 2, state: "puts back the volume that the error names" },
  { seed: 14, mistakes: 2, state: "a second cluster serves" }
])("seed $seed passes with $mistakes mistakes: $state", ({ seed, mistakes, state }) => {
  const sets = [...CHEAP, `mistakes=${mistakes}`]
  const result = runJob(runSimulation, { seed, sets })
  expect(result.ok ? "" : renderFailure(result, sets, "simulate:server")).toBe("")
  expect(result.coverage[`operator.${state}`]).toBeGreaterThan(0)
})

it.each([
  ["a node starts over twice if its previous directory registers late", 7_320_206],
  ["a directory does not replace an unregistered founder of a second cluster with the same id", 9_121_213],
  ["a second cluster rejects a directory of the first before it serves", 9_451_885]
])("%s", (_, seed) => {
  const sets = ["operatorFaults=true"]
  const result = runJob(runSimulation, { seed, sets })
  expect(result.ok ? "" : renderFailure(result, sets, "simulate:server")).toBe("")
})
