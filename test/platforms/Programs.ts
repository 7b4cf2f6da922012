/** Starts the installed command line with the runtime that runs the suite. */
import assert from "node:assert/strict"
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { EventEmitter, once } from "node:events"
import { join } from "node:path"

export const IS_WINDOWS: boolean = process.platform === "win32"
/** The suite is bundled into the project's root. */
export const inProject = (path: string): string => join(import.meta.dirname, path)
export const LAUNCHER: string = inProject("node_modules/chronik-effect/packages/cli/bin/chronik-effect.js")

/** The programs of the current scenario. */
export const started: Array<Program> = []

export class Program {
  readonly child: ChildProcessWithoutNullStreams
  /** Resolves with the exit code when the output has ended. */
  readonly ended: Promise<number | null>
  stdout = ""
  /** Both output streams. */
  output = ""
  readonly #changes = new EventEmitter()
  #hasEnded = false

  constructor(args: ReadonlyArray<string>) {
    this.child = spawn(process.execPath, args)
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        if (stream === this.child.stdout) this.stdout += text
        this.output += text
        this.#changes.emit("change")
      })
    }
    this.ended = once(this.child, "close").then(([code]) => {
      this.#hasEnded = true
      this.#changes.emit("change")
      return code
    })
    started.push(this)
  }

  async prints(pattern: RegExp): Promise<void> {
    while (!pattern.test(this.output) && !this.#hasEnded) await once(this.#changes, "change")
    assert.match(this.output, pattern)
  }

  async fails(reason: RegExp): Promise<void> {
    await this.prints(reason)
    assert.equal(await this.ended, 1)
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL")
    await this.ended
  }

  /** Stops a program from `start` as Ctrl-C does. */
  async interrupt(): Promise<void> {
    if (IS_WINDOWS) this.child.stdin.end("\n")
    // After `child.kill`, Deno reports no exit code.
    else process.kill(this.child.pid!, "SIGINT")
    assert.equal(await this.ended, 0)
  }
}

/** Starts a command line whose arguments contain no spaces. */
export function start(line: string, ...wrappers: ReadonlyArray<string>): Program {
  const scripts = [...wrappers, ...(IS_WINDOWS ? ["ctrlC.cjs"] : [])].map(inProject)
  return new Program([...scripts, LAUNCHER, ...line.split(" ")])
}

/** Runs a command line that must succeed, and returns its standard output. */
export async function run(line: string, input = ""): Promise<string> {
  const program = new Program([LAUNCHER, ...line.split(" ")])
  program.child.stdin.end(input)
  assert.equal(await program.ended, 0, `"${line}" failed.`)
  return program.stdout
}
