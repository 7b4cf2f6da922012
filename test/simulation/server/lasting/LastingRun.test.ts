/** Keeps each fault for ever on three nodes, and requires that plain clients continue. */
import { expect, it } from "vitest"
import { runJob } from "../../hunt/Jobs.ts"
import { renderFailure } from "../../hunt/Summary.ts"
import { runSimulation } from "../ServerSimulation.ts"
import { FAULTS } from "./LastingRun.ts"

it.each(FAULTS.map(({ name }, i) => [name, FAULTS.length + i] as const))(
  "clients continue beside one node: %s",
  (name, seed) => {
    const sets = ["lasting=true", "voters=3"]
    const result = runJob(runSimulation, { seed, sets })
    expect(result.ok ? "" : renderFailure(result, sets, "simulate:server")).toBe("")
    expect(result.coverage[`lasting.${name}`]).toBe(1)
  }
)
