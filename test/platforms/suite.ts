/** The smoke suite. It runs inside the target's runtime, so it uses no test framework. Its arguments select scenarios. */
import { mkdirSync } from "node:fs"
import { join } from "node:path"
import { withinMs } from "../support/Until.ts"
import * as commands from "./CommandScenarios.ts"
import * as library from "./LibraryScenarios.ts"
import { started } from "./Programs.ts"

/** This limit only catches hangs. */
const SCENARIO_MS_MAX = 600_000
const SCENARIOS: Readonly<Record<string, () => Promise<void>>> = { ...library, ...commands }

const runtime = ["bun", "deno", "node"].find((name) => name in process.versions)!
console.log(`${runtime} ${process.versions[runtime]} on ${process.platform} ${process.arch}`)
process.on("exit", () => {
  for (const { child } of started) child.kill("SIGKILL")
})

const root = process.cwd()
let hasFailed = false
for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(SCENARIOS)) {
  const startMs = performance.now()
  try {
    if (!Object.hasOwn(SCENARIOS, name)) throw new Error(`The scenarios are: ${Object.keys(SCENARIOS).join(", ")}.`)
    mkdirSync(join(root, name))
    process.chdir(join(root, name))
    await withinMs(SCENARIOS[name]!(), SCENARIO_MS_MAX, "The scenario")
    console.log(`  ok      ${name} (${((performance.now() - startMs) / 1_000).toFixed(1)} s)`)
  } catch (error) {
    hasFailed = true
    console.log(`  FAILED  ${name}: ${(error as Error).stack}`)
    for (const { child, output } of started.filter(({ child }) => child.exitCode !== 0))
      console.log(`$ ${child.spawnargs.slice(-8).join(" ")}\n${output.slice(-1_500)}`)
  }
  for (const { child } of started.splice(0)) child.kill("SIGKILL")
}
process.exit(hasFailed ? 1 : 0)
