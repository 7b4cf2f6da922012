/**
 * Runs Vitest files again and again in one process, with one mutant switched on. Only the test file is loaded again.
 * Stryker's own runner loads all sources for every mutant, which takes seconds here.
 */
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { enableCompileCache, flushCompileCache, registerHooks, stripTypeScriptTypes } from "node:module"
import { resolve } from "node:path"
import { fileURLToPath, pathToFileURL } from "node:url"
import * as fc from "fast-check"
import type { RunnerTask } from "vitest"
import "../support/assertionSetup.ts"
import "../support/cachedResolution.ts"
import { CACHE } from "./Instrument.ts"

export interface Setup {
  readonly sources: Record<string, string>
  readonly idsEnd: number
}

export interface Run {
  readonly file: string
  /** The names of the tests to run. The default is all. */
  readonly names?: ReadonlyArray<string>
  /** A mutant that is executed more than `hitsMax` times has caused an endless loop. */
  readonly mutant?: { readonly id: number; readonly hitsMax: number }
  readonly timeoutMs: number
  readonly measures?: boolean
}

export interface Measured {
  readonly file: string
  readonly name: string
  readonly cpuMs: number
  readonly wallMs: number
  /** How often the test reached each mutant. The first test includes the file's set-up. */
  readonly counts: Float64Array
}

export interface Outcome {
  readonly tests: Array<Measured>
  failure?: { readonly name: string; readonly message: string }
}

const [setup] = (await once(process, "message")) as [Setup]
let run: Run
let outcome: Outcome = { tests: [] }
let current = ""
let hits = 0
let loads = 0
let began = { cpu: process.cpuUsage(), ms: 0 }

const fail = (error: unknown): void => {
  outcome.failure ??= { name: current, message: String((error as Error | undefined)?.message ?? error) }
  mutants.active = -1 // The clean-up runs without the mutant.
}
const mutants = {
  active: -1,
  counts: new Float64Array(setup.idsEnd),
  hit: (): boolean => {
    if (++hits <= run.mutant!.hitsMax) return true
    fail("endless loop")
    throw new Error("endless loop")
  }
}
const config = {
  root: process.cwd(),
  sequence: { hooks: "stack" },
  maxConcurrency: 5,
  tags: [],
  testTimeout: 0,
  hookTimeout: 0,
  fakeTimers: {},
  expect: { poll: { timeout: 30_000 } },
  _diffOptions: { truncateThreshold: 1 }
}
Object.assign(globalThis, { mutants, __vitest_worker__: { config, ctx: {}, metaEnv: process.env, onCleanup() {} } })
process.on("uncaughtException", fail).on("disconnect", () => process.exit())
fc.configureGlobal({ seed: 1, endOnFailure: true })
enableCompileCache(resolve(CACHE, "compiled"))

registerHooks({
  load: (url, context, nextLoad) => {
    const path = url.startsWith("file:") ? fileURLToPath(url) : url
    if (path.endsWith(".test.ts")) setup.sources[path] ??= stripTypeScriptTypes(readFileSync(path, "utf8"))
    const source = setup.sources[path]
    return source === undefined ? nextLoad(url, context) : { format: "module", source, shortCircuit: true }
  }
})
const { expect, vi } = await import("vitest")
const { startTests } = await import("vitest/internal/browser")
for (const path of Object.keys(setup.sources)) await import(path)

/** Skips the tests that were not asked for, and the suites that have no others. */
const select = (task: RunnerTask): boolean => {
  const isWanted =
    task.type === "test" ? (run.names?.includes(task.fullTestName) ?? true) : task.tasks.filter(select).length > 0
  if (!isWanted) task.mode = "skip"
  return isWanted
}
const noteFailure = ({ result }: RunnerTask): void => {
  if (result?.state === "fail") fail(result.errors?.[0])
}
const runner = {
  config,
  importFile: (path: string) => import(`${pathToFileURL(path)}?${loads++}`),
  extendTaskContext: (context: object) => Object.assign(context, { expect }),
  onCollected: (files: Array<RunnerTask>) => files.forEach(select),
  onBeforeRunTask: (test: RunnerTask) => {
    if (outcome.failure !== undefined) test.mode = "skip"
    if (test.mode !== "run") return
    current = test.fullTestName!
    began = { cpu: process.cpuUsage(), ms: performance.now() }
    process.send!("progress")
  },
  onTaskFinished: noteFailure,
  onAfterRunTask: (test: RunnerTask) => {
    noteFailure(test)
    if (run.measures !== true) return
    const { user, system } = process.cpuUsage(began.cpu)
    const times = { cpuMs: (user + system) / 1_000, wallMs: performance.now() - began.ms }
    outcome.tests.push({ file: run.file, name: test.fullTestName!, ...times, counts: mutants.counts.slice() })
    mutants.counts.fill(0)
  }
}

process.on("message", async (request: Run) => {
  run = request
  outcome = { tests: [] }
  current = run.names?.[0] ?? ""
  hits = 0
  config.testTimeout = config.hookTimeout = run.timeoutMs
  mutants.counts.fill(0)
  mutants.active = run.mutant?.id ?? -1
  const files = await startTests([resolve(run.file)], runner as never)
  files.forEach(noteFailure)
  mutants.active = -1
  // Vitest does the same after each file. A spy on a shared object would otherwise reach other files.
  vi.restoreAllMocks()
  if (run.measures === true) flushCompileCache()
  process.send!(outcome)
})
process.send!(mutants.counts)
