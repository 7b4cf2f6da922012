/** Runs the steps that the arguments of `.ci/run` select. */
import { execFileSync } from "node:child_process"
import { mkdirSync } from "node:fs"
import { join } from "node:path"
import { isolateFromAws } from "../support/AwsIsolation.ts"
import { parsePart } from "./Part.ts"
import { addProgramsToPath, PROGRAMS, PROGRAMS_HOME } from "./Programs.ts"
import { Runner } from "./Runner.ts"
import { COMMIT_LANES, FULL_STEPS, STEPS, type Step, shardOf, WEEKLY_STEPS } from "./Steps.ts"

/** Only a step that hangs should reach this limit. */
const STEP_MS_MAX = 75 * 60_000

const namesOf = (steps: ReadonlyArray<Step>): ReadonlyArray<string> => steps.map(({ name }) => name)
const LEVELS = { commit: namesOf(COMMIT_LANES.flat()), full: namesOf(FULL_STEPS), weekly: namesOf(WEEKLY_STEPS) }
const USAGE = `Usage: .ci/run [--full | --weekly | --shard 2/4 | --list | STEP...]

Steps for every commit: ${LEVELS.commit.join(" ")}

Steps that --full adds: ${LEVELS.full.join(" ")}

Steps of --weekly: ${LEVELS.weekly.join(" ")}`
const PHASES = new Map([
  ["", [COMMIT_LANES]],
  ["--full", [COMMIT_LANES, [FULL_STEPS]]],
  ["--weekly", [[WEEKLY_STEPS]]]
])

function stepNamed(name: string): Step {
  const step = STEPS.find((one) => one.name === name)
  if (step !== undefined) return step
  console.error(`There is no step "${name}".\n${USAGE}`)
  process.exit(2)
}

function shardNamed(option: string): ReadonlyArray<ReadonlyArray<Step>> {
  const part = parsePart(option)
  if (part !== undefined) return shardOf(part)
  console.error(`--shard must have a form such as 2/4, but is "${option}".\n${USAGE}`)
  process.exit(2)
}

const args = process.argv.slice(2)
const line = args.join(" ")
if (["--list", "--help", "-h"].includes(line)) {
  console.log(line === "--list" ? JSON.stringify(LEVELS) : USAGE)
  process.exit()
}
if (args[0] === "--shard") PHASES.set(line, [shardNamed(args.slice(1).join(" "))])
const phases = PHASES.get(line) ?? [[[...new Set(args)].map(stepNamed)]]

addProgramsToPath()
isolateFromAws()
mkdirSync(join(PROGRAMS_HOME, "bin"), { recursive: true })
// Maven only downloads jars, and ends before optimized code would pay off.
process.env.MAVEN_OPTS = `${process.env.MAVEN_OPTS ?? ""} -XX:TieredStopAtLevel=1`
// The steps share the bundle, so it is built before they start.
execFileSync(process.execPath, ["packages/cli/build.ts", "--if-changed"], { stdio: ["ignore", "ignore", "inherit"] })

const interrupted = new AbortController()
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interrupted.abort())
const runner = new Runner({
  programs: PROGRAMS,
  logs: ".cache/ci",
  commandMsMax: STEP_MS_MAX,
  signal: interrupted.signal,
  print: console.log
})
for (const lanes of phases) await runner.run(lanes)
process.exitCode = runner.report(phases.flat(2)) ? 0 : 1
