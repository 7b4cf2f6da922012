/**
 * A child process of a fuzz run, which runs jobs and reports each result. Its first argument is the simulation module.
 */
import "../../support/assertionSetup.ts"
import "../../support/cachedResolution.ts"
import { isMutated } from "../mutation/mutated.ts"
import { loadWorld, runJob } from "./Jobs.ts"
import type { FromWorker, ToWorker } from "./Messages.ts"

const say = (message: FromWorker): void => void process.send!(message)

const run = await loadWorld(process.argv[2]!)

const runAll = async ({ jobs, stopAtFailure }: ToWorker): Promise<void> => {
  for (const job of jobs) {
    const startedMs = performance.now()
    const result = runJob(run, job)
    say({ _tag: "Finished", result, tookMs: performance.now() - startedMs })
    if (stopAtFailure && !result.ok) return
    // Weak references keep their targets alive until the next tick, so consecutive runs would retain all their state.
    await new Promise(setImmediate)
  }
}

process.on("message", (jobs: ToWorker) => void runAll(jobs))
// The parent has exited, so the results are not needed.
process.on("disconnect", () => process.exit(0))
say({ _tag: "Ready", planted: isMutated() })
