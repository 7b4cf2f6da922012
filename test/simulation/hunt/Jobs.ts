/**
 * Runs one seed with its overrides. An exception is a result too: a failed assertion becomes the name of the broken
 * rule, so that fuzzing, shrinking and mutation testing treat it like a checker's finding.
 */
import { readFileSync } from "node:fs"
import { pathToFileURL } from "node:url"
import { AssertionError } from "../../../packages/core/src/base/Assert.ts"
import { drawOptions } from "../kernel/DrawOptions.ts"
import { type Options, overrideOptions } from "../kernel/Options.ts"
import type { RunResult, RunSimulation } from "../kernel/RunResult.ts"
import type { Trace } from "../kernel/Trace.ts"

export interface Job {
  readonly seed: number
  /** `key=value`, applied in order to what the seed draws. */
  readonly sets: ReadonlyArray<string>
}

/** The default module that builds and runs a simulation. The tools' own tests pass another one. */
export const DEFAULT_WORLD = new URL("../Simulation.ts", import.meta.url).pathname

/** The module that simulates the real server layers instead of the state machines alone. */
export const SERVER_WORLD = new URL("../server/ServerSimulation.ts", import.meta.url).pathname

export const loadWorld = async (path: string): Promise<RunSimulation> => {
  const loaded = (await import(pathToFileURL(path).href)) as { readonly runSimulation?: RunSimulation }
  if (loaded.runSimulation === undefined) throw new Error(`${path} exports no runSimulation`)
  return loaded.runSimulation
}

export const optionsOf = ({ seed, sets }: Job): Options => {
  const found = overrideOptions(drawOptions(seed), sets)
  if ("problem" in found) throw new Error(found.problem)
  return found.options
}

const ASSERTION = "assertion: "

export const runJob = (run: RunSimulation, job: Job, trace?: Trace | undefined): RunResult => {
  const options = optionsOf(job)
  try {
    return run(job.seed, options, { trace })
  } catch (thrown) {
    const error = thrown instanceof Error ? thrown : new Error(String(thrown))
    const rule = error instanceof AssertionError ? `${ASSERTION}${error.message}` : `defect: ${error.name}`
    return failed(job.seed, rule, error.stack ?? error.message)
  }
}

/** Returns the result for a run that produced none itself. */
export const failed = (seed: number, rule: string, message: string): RunResult => ({
  seed,
  ok: false,
  violation: { rule, message, atMs: Number.NaN },
  events: 0,
  virtualMs: 0,
  coverage: {},
  hash: 0
})

/** Reads a file of `key=value` lines. `#` starts a comment. */
export const readScenario = (path: string): ReadonlyArray<string> =>
  readFileSync(path, "utf8")
    .split("\n")
    .map((line) =>
      line
        .replace(/#.*/, "")
        .replace(/\s*=\s*/, "=")
        .trim()
    )
    .filter((line) => line !== "")

/** Returns the shell command that reproduces a job. `script` is the npm script of its simulator. */
export const commandOf = ({ seed, sets }: Job, script = "simulate"): string =>
  [`npm run ${script} -- --seed`, seed, ...sets.map((set) => `--set ${set}`)].join(" ")
