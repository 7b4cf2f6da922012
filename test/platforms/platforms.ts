/**
 * `npm run test:platforms [-- TARGET... --only SCENARIO]`: runs the smoke suite against the built package on each target.
 * The default target is this Node. A target that cannot run fails.
 */
import { execFileSync, spawnSync } from "node:child_process"
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { build } from "rolldown"
import { REPOSITORY, TARGETS } from "./Targets.ts"

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { only: { type: "string", multiple: true, default: [] } }
})
const unknown = positionals.find((name) => !Object.hasOwn(TARGETS, name))
if (unknown !== undefined) {
  console.error(`There is no target "${unknown}". The targets are: ${Object.keys(TARGETS).join(", ")}.`)
  process.exit(2)
}

/** Creates a project with the package installed, and the suite as plain JavaScript. */
async function install(project: string): Promise<void> {
  execFileSync(process.execPath, [join(REPOSITORY, "packages/cli/build.ts"), "--if-changed"], {
    stdio: ["ignore", "ignore", "inherit"]
  })
  for (const path of ["package.json", "packages/cli/bin", "packages/cli/dist"]) {
    cpSync(join(REPOSITORY, path), join(project, "node_modules/chronik-effect", path), { recursive: true })
  }
  cpSync(join(import.meta.dirname, "project"), project, { recursive: true })
  await build({
    input: join(import.meta.dirname, "suite.ts"),
    platform: "node",
    external: /^chronik-effect\//,
    output: { file: join(project, "suite.mjs"), codeSplitting: false }
  })
}

function runOn(name: string, project: string): void {
  const cwd = join(project, name)
  mkdirSync(cwd)
  const { command, env, close } = TARGETS[name]!(cwd)
  const inherited = Object.entries(process.env).filter(([variable]) => !/^(npm|CHRONIK)_/.test(variable))
  const { status, signal, error } = spawnSync(command[0]!, [...command.slice(1), "../suite.mjs", ...values.only], {
    cwd,
    env: { ...Object.fromEntries(inherited), NO_COLOR: "1", ...env },
    stdio: ["ignore", "inherit", "inherit"]
  })
  close?.()
  if (status !== 0) throw error ?? new Error(`The suite ended with ${signal ?? `exit code ${status}`}.`)
}

// Many home directories on Windows have a space in their path.
const project = mkdtempSync(join(tmpdir(), "chronik platforms-"))
try {
  await install(project)
  for (const name of new Set(positionals.length === 0 ? ["node"] : positionals)) {
    const startMs = performance.now()
    try {
      runOn(name, project)
      console.log(`${name}: passed in ${Math.round((performance.now() - startMs) / 1_000)} s\n`)
    } catch (error) {
      console.log(`${name}: FAILED. ${(error as Error).message}\n`)
      process.exitCode = 1
    }
  }
} finally {
  rmSync(project, { recursive: true, force: true, maxRetries: 10 })
}
