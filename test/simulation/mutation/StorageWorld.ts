/** Runs the storage simulator in the form that the mutation runner expects. Its only option is `aged`. */
import type { RunSimulation } from "../kernel/RunResult.ts"
import { kindOf, simulate, stepsOf } from "../storage/StorageSimulation.ts"

export const runSimulation: RunSimulation = (seed, { aged }) => {
  const message = simulate(seed, stepsOf(seed, aged))
  const violation = message === undefined ? undefined : { rule: `storage: ${kindOf(message)}`, message, atMs: 0 }
  return { seed, ok: violation === undefined, violation, events: 1, virtualMs: 0, coverage: {}, hash: 0 }
}
