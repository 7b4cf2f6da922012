/** Runs a few fixed seeds with timed faults, and checks that each has the faults that it was chosen for. */
import { expect, it } from "vitest"
import { runJob } from "../../hunt/Jobs.ts"
import { renderFailure } from "../../hunt/Summary.ts"
import { runSimulation } from "../ServerSimulation.ts"

it.each([
  ["a reassigned replica that leads at once knows its producers' ages", 1, ["timedFaults=1"], "move"],
  ["a rebuilt replica that leads at once knows its producers' ages", 7, ["timedFaults=2"], "hang wipe"],
  [
    "a run with pauses and crashes passes",
    1,
    ["timedFaults=10", "voters=3"],
    "scan sweep longPause shortPause kill crashAll"
  ]
])("%s", (_, seed, options, faults) => {
  const sets = ["operatorFaults=false", ...options]
  const result = runJob(runSimulation, { seed, sets })
  expect(result.ok ? "" : renderFailure(result, sets, "simulate:server")).toBe("")
  for (const fault of faults.split(" ")) expect(result.coverage[`timed.${fault}`], fault).toBeGreaterThan(0)
})
