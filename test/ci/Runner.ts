/** Runs steps, after installing their programs. Each step's output goes to a file of its own. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import type { Program } from "./Programs.ts"
import type { Step } from "./Steps.ts"

export interface RunnerOptions {
  readonly programs: Readonly<Record<string, Program>>
  /** The folder for the steps' output. */
  readonly logs: string
  readonly commandMsMax: number
  readonly signal: AbortSignal
  readonly print: (text: string) => void
}

/** How long a command has to clean up after SIGTERM. */
const STOP_MS = 10_000
/** The lines that are printed from the end of a passed step's output. */
const SUMMARY_LINES = 8

function signalGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error
  }
}

/** Returns the CPU time of a shell and of the processes that it has waited for, from the output of `times`. */
const cpuSecondsIn = (times: string): number =>
  Array.from(times.matchAll(/(\d+)m([\d.,]+)s/g), ([, m, s]) => Number(m) * 60 + Number(s!.replace(",", "."))).reduce(
    (sum, seconds) => sum + seconds,
    0
  )

export class Runner {
  readonly #options: RunnerOptions
  readonly #passed = new Set<Step>()
  readonly #failed: Array<Step> = []
  /** Package managers take a lock, so installations run one at a time. */
  #installing: Promise<unknown> = Promise.resolve()

  constructor(options: RunnerOptions) {
    this.#options = options
    mkdirSync(options.logs, { recursive: true })
  }

  /** Runs the lanes side by side, and the steps of each lane in order. A failure stops no other step. */
  async run(lanes: ReadonlyArray<ReadonlyArray<Step>>): Promise<void> {
    await Promise.all(
      lanes.map(async (lane) => {
        for (const step of lane) if (!this.#options.signal.aborted) await this.#runStep(step)
      })
    )
  }

  /** Prints the output of the failed steps, and returns whether all of `expected` have passed. */
  report(expected: ReadonlyArray<Step>): boolean {
    const { print } = this.#options
    for (const step of this.#failed) print(`\n=== ${step.name}: FAILED\n${readFileSync(this.#logOf(step), "utf8")}`)
    const left = expected.filter((step) => !this.#passed.has(step)).map(({ name }) => name)
    print(`steps: ${expected.length - left.length} passed, ${left.length} failed`)
    if (left.length > 0) print(`To repeat the steps that did not pass: .ci/run ${left.join(" ")}`)
    return left.length === 0
  }

  #logOf({ name }: Step): string {
    return join(this.#options.logs, `${name}.log`)
  }

  async #runStep(step: Step): Promise<void> {
    const { print } = this.#options
    const [log, beganMs] = [this.#logOf(step), performance.now()]
    writeFileSync(log, "")
    print(`=== ${step.name}: started, with its output in ${log}`)
    const times = resolve(this.#options.logs, `${step.name}.times`)
    const timed = `trap "times >'${times}'" EXIT; (${step.command})`
    const passed = (await this.#provide(step)) && (await this.#succeeds(timed, log))
    const seconds = Math.round((performance.now() - beganMs) / 1_000)
    if (passed) {
      this.#passed.add(step)
      const summary = readFileSync(log, "utf8").trimEnd().split("\n").slice(-SUMMARY_LINES)
      const cpuSeconds = Math.round(cpuSecondsIn(readFileSync(times, "utf8")))
      print([`=== ${step.name}: passed in ${seconds} s, with ${cpuSeconds} s of CPU time`, ...summary].join("\n"))
    } else {
      this.#failed.push(step)
      print(`=== ${step.name}: FAILED after ${seconds} s. Its output follows at the end.`)
    }
  }

  /** Installs the missing programs of a step, and returns whether all are present. */
  async #provide(step: Step): Promise<boolean> {
    const log = this.#logOf(step)
    for (const name of step.needs) {
      const { probe, install } = this.#options.programs[name]!
      const found = `(${probe}) >/dev/null 2>&1`
      const installed = this.#installing.then(() =>
        this.#succeeds(`${found} || { (${install ?? "false"}); ${found}; }`, log)
      )
      this.#installing = installed
      if (await installed) continue
      const advice = install === undefined ? "" : `, which could not be installed. Install it yourself`
      appendFileSync(log, `The step ${step.name} needs ${name}${advice}. This command must succeed: ${probe}\n`)
      return false
    }
    return true
  }

  /** Runs a command in a process group of its own, which ends with it. */
  async #succeeds(command: string, log: string): Promise<boolean> {
    const { commandMsMax, signal } = this.#options
    if (signal.aborted) return false
    const output = openSync(log, "a")
    const child = spawn("bash", ["-c", command], { stdio: ["ignore", output, output], detached: true })
    closeSync(output)
    let killing: NodeJS.Timeout | undefined
    const stop = (): void => {
      appendFileSync(log, signal.aborted ? "Interrupted.\n" : `Stopped at the limit of ${commandMsMax / 1_000} s.\n`)
      signalGroup(child.pid!, "SIGTERM")
      // This also reaches the processes that outlive the shell.
      killing ??= setTimeout(() => signalGroup(child.pid!, "SIGKILL"), STOP_MS)
    }
    const limit = setTimeout(stop, commandMsMax)
    signal.addEventListener("abort", stop)
    const [code] = await once(child, "exit")
    clearTimeout(limit)
    signal.removeEventListener("abort", stop)
    if (killing === undefined) signalGroup(child.pid!, "SIGKILL")
    return code === 0 && killing === undefined
  }
}
