/** Runs each script in its own Bash and process group. Variables, functions and the directory carry over through files. */
import { spawn } from "node:child_process"
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"

export interface Job {
  /** What the script has written to stdout and stderr so far. */
  readonly output: () => string
  /** The exit code or signal, or null while the script runs. */
  readonly status: () => number | string | null
  /** Presses Ctrl-C, and waits until the script and its background processes have ended. */
  readonly stop: () => Promise<void>
}

/** `cluster dev` kills its nodes, which have their own process groups, at the second Ctrl-C. */
const SIGNALS = ["SIGINT", "SIGINT", "SIGKILL"] as const
const SIGNAL_WAIT_MS = 20_000

function signalGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal)
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "ESRCH")) throw error
  }
}

export class Shell {
  readonly #folder: string
  readonly #env: NodeJS.ProcessEnv
  readonly #jobs: Array<Job> = []
  #isClosed = false

  /** The shell keeps its own files in `folder`. */
  constructor(folder: string, cwd: string, env: NodeJS.ProcessEnv) {
    this.#folder = folder
    this.#env = env
    writeFileSync(join(folder, "state"), "")
    writeFileSync(join(folder, "cwd"), cwd)
  }

  get cwd(): string {
    return readFileSync(join(this.#folder, "cwd"), "utf8").trim()
  }

  /** A script in the background inherits the state, but does not change it. */
  start(script: string, isBackground: boolean): Job {
    if (this.#isClosed) throw new Error("The run was interrupted.")
    const folder = this.#folder
    const variables = 'for _name in $(compgen -v | grep -vxF "$_builtin" | grep -vE "^(_|BASH|FUNCNAME|PIPESTATUS)")'
    const save = `{ export -p; declare -f; ${variables}; do declare -p $_name; done; } >"${folder}/state"; pwd >"${folder}/cwd"`
    const prelude = `_builtin=$(compgen -v); . "${folder}/state"; ${isBackground ? "" : `trap '${save}' EXIT;`} set -eo pipefail`
    const file = join(folder, `output-${this.#jobs.length}`)
    const output = openSync(file, "a")
    // Background processes inherit the pipe, so "close" follows the end of the last one.
    const child = spawn("bash", ["-c", `${prelude}; ${script}`], {
      cwd: this.cwd,
      env: this.#env,
      stdio: ["ignore", output, output, "pipe"],
      detached: true
    })
    closeSync(output)
    let hasEnded = false
    const ended = new Promise((settle) => child.once("close", settle)).then(() => {
      hasEnded = true
    })
    const stop = async (): Promise<void> => {
      for (const signal of SIGNALS) {
        if (hasEnded) return
        signalGroup(child.pid!, "SIGCONT")
        signalGroup(child.pid!, signal)
        await Promise.race([ended, pause(SIGNAL_WAIT_MS, undefined, { ref: false })])
      }
    }
    const job: Job = {
      output: () => readFileSync(file, "utf8"),
      status: () => child.exitCode ?? child.signalCode,
      stop
    }
    this.#jobs.push(job)
    return job
  }

  /** Ends every job. The second signal cuts a graceful shutdown short. */
  async close(): Promise<void> {
    this.#isClosed = true
    const stopAll = (): Promise<unknown> => Promise.all(this.#jobs.map((job) => job.stop()))
    await Promise.all([stopAll(), pause(300).then(stopAll)])
  }
}
