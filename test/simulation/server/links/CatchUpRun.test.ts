/** Runs the seeds that detect the mutations of flow control. */
import { expect, it } from "vitest"
import { runJob } from "../../hunt/Jobs.ts"
import { renderFailure } from "../../hunt/Summary.ts"
import { runSimulation } from "../ServerSimulation.ts"

it.each([1, 2, 5, 16])("a node catches up through a thin link with seed %i", (seed) => {
  const sets = ["catchesUp=true", "aged=true"]
  const result = runJob(runSimulation, { seed, sets })
  expect(result.ok ? "" : renderFailure(result, sets, "simulate:server")).toBe("")
})
