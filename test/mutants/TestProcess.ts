/** Owns the process that runs the tests, and replaces it if a mutant makes it crash or hang. */
import { type ChildProcess, fork } from "node:child_process"
import { resolve } from "node:path"
import type { Outcome, Run, Setup } from "./worker.ts"

/** Every run leaves a copy of its test file in memory. */
const RUNS_MAX = 1_500
const START_MS_MAX = 300_000

export class TestProcess {
  readonly #setup: Setup
  readonly #loaded = new Set<string>()
  #child: ChildProcess | undefined
  #runs = 0

  constructor(setup: Setup) {
    this.#setup = setup
  }

  /** Returns how often each mutant was reached while the sources loaded. */
  async start(): Promise<Float64Array> {
    this.stop()
    this.#child = fork(resolve(import.meta.dirname, "worker.ts"), {
      serialization: "advanced",
      execArgv: ["--no-warnings", "--max-old-space-size=2048"],
      stdio: ["ignore", "ignore", "inherit", "ipc"]
    })
    const counts = await this.#ask<Float64Array>(this.#setup, START_MS_MAX)
    if (counts === undefined) throw new Error("The test process did not start.")
    return counts
  }

  async run(run: Run): Promise<Outcome> {
    if (this.#child === undefined || ++this.#runs > RUNS_MAX) await this.start()
    // The file's imports stay loaded, so they must not load under a mutant.
    if (!this.#loaded.has(run.file)) await this.#ask({ file: run.file, names: [], timeoutMs: 0 }, START_MS_MAX)
    this.#loaded.add(run.file)
    const outcome = await this.#ask<Outcome>(run, 3 * run.timeoutMs)
    if (outcome === undefined) this.stop()
    return outcome ?? { tests: [], failure: { name: run.names?.[0] ?? "", message: "crashed or timed out" } }
  }

  stop(): void {
    this.#child?.kill("SIGKILL")
    this.#child = undefined
    this.#runs = 0
    this.#loaded.clear()
  }

  #ask<A>(request: Setup | Run, silenceMsMax: number): Promise<A | undefined> {
    const child = this.#child!
    const { promise, resolve: respond } = Promise.withResolvers<A | undefined>()
    const timer = setTimeout(() => respond(undefined), silenceMsMax)
    child.on("exit", () => respond(undefined))
    child.on("message", (message) => (message === "progress" ? timer.refresh() : respond(message as A)))
    child.send(request, (error) => error !== null && respond(undefined))
    return promise.finally(() => {
      clearTimeout(timer)
      child.removeAllListeners("exit").removeAllListeners("message")
    })
  }
}
