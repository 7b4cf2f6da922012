/** The command line in a process of its own. `CommandLine.ts` runs it in the test's process, which is faster. */
import assert from "node:assert/strict"
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { once } from "node:events"
import { LAUNCHER } from "./Launcher.ts"
import { eventually } from "./Until.ts"

export interface Ended {
  /** Null if a signal has ended the process. */
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface CommandOptions {
  /** Further environment variables. */
  readonly env?: NodeJS.ProcessEnv
  readonly cwd?: string
  /** Another build of the command line. */
  readonly entry?: string | undefined
  readonly input?: string | Uint8Array | undefined
  /** The encoding of stdout. With `latin1`, each character is one byte. */
  readonly encoding?: BufferEncoding
  /** Kills the process and rejects after this time. It is for a command that never ends if the test fails. */
  readonly timeoutMs?: number
}

/** A command that a test watches or interrupts. To wait for the result only, call `runCommand`. */
export class CommandProcess implements Disposable {
  readonly child: ChildProcessWithoutNullStreams
  readonly ended: Promise<Ended>
  /** Both streams so far. */
  output = ""

  constructor(args: ReadonlyArray<string>, options: CommandOptions = {}) {
    const { env, cwd, entry = LAUNCHER, input, encoding = "utf8", timeoutMs } = options
    this.child = spawn(process.execPath, [entry, ...args], {
      cwd,
      env: { ...process.env, NO_COLOR: "1", ...env },
      signal: timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs),
      killSignal: "SIGKILL"
    })
    const printed = { stdout: "", stderr: "" }
    for (const name of ["stdout", "stderr"] as const) {
      this.child[name].setEncoding(name === "stdout" ? encoding : "utf8").on("data", (text: string) => {
        printed[name] += text
        this.output += text
      })
    }
    this.child.stdin.end(input)
    this.ended = once(this.child, "close").then(([code]) => ({ code, ...printed }))
  }

  /** Waits for a text on either stream, and fails if the process exits without it. */
  async prints(text: string): Promise<void> {
    await eventually(text, () => this.output.includes(text) || this.child.exitCode !== null)
    assert.ok(this.output.includes(text), `The command has exited without printing "${text}":\n${this.output}`)
  }

  stop(signal: NodeJS.Signals): Promise<Ended> {
    this.child.kill(signal)
    return this.ended
  }

  [Symbol.dispose](): void {
    this.child.kill("SIGKILL")
  }
}

export const runCommand = (args: ReadonlyArray<string>, options?: CommandOptions): Promise<Ended> =>
  new CommandProcess(args, options).ended

/** Runs a command against the cluster at `bootstrap`. */
export const runCommandAt = (bootstrap: string, args: ReadonlyArray<string>): Promise<Ended> =>
  runCommand(args, { env: { CHRONIK_BOOTSTRAP_SERVER: bootstrap } })

/** Runs a command that must succeed. Otherwise it rejects with an error that has the fields of `Ended`. */
export async function expectSuccess(args: ReadonlyArray<string>, options?: CommandOptions): Promise<Ended> {
  const ended = await runCommand(args, options)
  if (ended.code === 0) return ended
  throw Object.assign(
    new Error(`"${args.join(" ")}" exited with ${ended.code}:\n${ended.stdout}${ended.stderr}`),
    ended
  )
}
