/**
 * `npm run examples`: installs a copy of `examples/` with the packed package, and runs its tests with every client.
 *
 * `--repeat N` runs each test N times, and `--busy N` keeps N threads busy meanwhile. Confluent's client normally
 * downloads its addon from GitHub. If `LIBRDKAFKA_PREFIX` names an installed librdkafka, the addon is built against it,
 * and kept in `.cache`. `--from DIR` takes the examples from another folder, such as that of an earlier release.
 */
import { spawn } from "node:child_process"
import { createHash } from "node:crypto"
import { once } from "node:events"
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { basename, dirname, join } from "node:path"
import { parseArgs } from "node:util"
import { Worker } from "node:worker_threads"
import { environment, npmInstall, REPOSITORY, run } from "./InstallEnvironment.ts"
import { pack } from "./Pack.ts"

const NODE = dirname(process.execPath)
/** What a run inside the checkout leaves behind. */
const LEFTOVERS = new Set(["node_modules", "package-lock.json", ".venv"])

const { values } = parseArgs({
  options: { repeat: { type: "string" }, busy: { type: "string" }, from: { type: "string" } }
})

function countOf(flag: "repeat" | "busy", least: number): number {
  const count = Number(values[flag] ?? least)
  if (Number.isInteger(count) && count >= least) return count
  throw new Error(`--${flag} must be an integer of at least ${least}, not "${values[flag]}".`)
}

const repeat = countOf("repeat", 1)
const busy = countOf("busy", 0)
const folder = mkdtempSync(join(tmpdir(), "chronik-examples-"))
const cwd = join(folder, "examples")
const confluent = join(cwd, "node_modules/@confluentinc/kafka-javascript")

/** Runs a command in the copy, with its output visible and without a time limit. Returns whether it succeeded. */
async function succeeds(command: ReadonlyArray<string>, variables: NodeJS.ProcessEnv = {}): Promise<boolean> {
  const env = { ...environment(NODE), ...variables }
  const [code] = await once(spawn(command[0]!, command.slice(1), { cwd, env, stdio: "inherit" }), "exit")
  return code === 0
}

/** Moves the addon's code into one file. Most of the build time goes to Node's headers, which each file includes. */
function mergeAddonSources(): void {
  const sources = join(confluent, "src")
  // This file specializes templates that the others use, so it must be first.
  const names = new Set(["common.cc", ...readdirSync(sources).filter((name) => name.endsWith(".cc"))])
  const files = Array.from(names, (name) => join(sources, name))
  const code = files.map((file) => readFileSync(file, "utf8")).join("\n")
  for (const file of files) writeFileSync(file, file === files[0] ? code : "")
}

async function buildConfluentAddon(prefix: string): Promise<void> {
  mergeAddonSources()
  const nodeFolder = dirname(NODE)
  const built = await succeeds(["npm", "rebuild", "@confluentinc/kafka-javascript"], {
    BUILD_LIBRDKAFKA: "0",
    CKJS_LINKING: "dynamic",
    // With -I, the headers of an older librdkafka in /usr/include would come first.
    CXXFLAGS: `-O0 -iquote ${prefix}/include/librdkafka`,
    LDFLAGS: `-L${prefix}/lib -Wl,-rpath,${prefix}/lib`,
    npm_config_build_from_source: "true",
    // Without this, node-gyp downloads Node's headers.
    ...(existsSync(join(nodeFolder, "include/node")) ? { npm_config_nodedir: nodeFolder } : {})
  })
  if (!built) throw new Error(`Cannot build Confluent's addon against the librdkafka in ${prefix}.`)
}

/** Builds the addon once for each version of the client, of Node and of librdkafka. */
async function provideConfluentAddon(prefix: string): Promise<void> {
  const key = createHash("sha256")
    .update([process.version, process.platform, process.arch, prefix].join())
    .update(readFileSync(join(confluent, "package.json")))
    .update(readFileSync(join(prefix, "include/librdkafka/rdkafka.h")))
  const cached = join(REPOSITORY, ".cache/confluent", `${key.digest("hex")}.node`)
  const addon = join(confluent, "build/Release/confluent-kafka-javascript.node")
  if (existsSync(cached)) return cpSync(cached, addon)
  await buildConfluentAddon(prefix)
  cpSync(addon, `${cached}.${process.pid}`)
  renameSync(`${cached}.${process.pid}`, cached)
}

async function install(): Promise<void> {
  const source = values.from ?? join(REPOSITORY, "examples")
  cpSync(source, cwd, { recursive: true, filter: (path) => !LEFTOVERS.has(basename(path)) })
  const prefix = process.env.LIBRDKAFKA_PREFIX
  await npmInstall(cwd, NODE, "--save-dev", await pack(folder), ...(prefix ? ["--ignore-scripts"] : []))
  if (prefix) await provideConfluentAddon(prefix)

  await run("python3", ["-m", "venv", "--without-pip", ".venv"], { cwd })
  const packages = ["-r", "python/requirements.txt", ...(repeat > 1 ? ["pytest-repeat"] : [])]
  await run("python3", ["-m", "pip", "--python", ".venv", "install", "--quiet", "--no-compile", ...packages], { cwd })
}

const CHECKS = {
  types: ["npm", "run", "--silent", "typecheck"],
  vitest: ["npm", "test", "--silent", "--", "--reporter=verbose", `--repeats=${repeat - 1}`],
  queue: ["node", "job-queue.ts"],
  pytest: [".venv/bin/pytest", "--quiet", "python", ...(repeat > 1 ? [`--count=${repeat}`] : [])]
}

try {
  await install()
  for (let started = 0; started < busy; started++) new Worker("for (;;);", { eval: true }).unref()
  for (const [name, command] of Object.entries(CHECKS)) {
    const beganMs = performance.now()
    const passed = await succeeds(command)
    console.log(`${name}: ${passed ? "passed" : "FAILED"} in ${((performance.now() - beganMs) / 1_000).toFixed(1)} s`)
    if (!passed) process.exitCode = 1
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
