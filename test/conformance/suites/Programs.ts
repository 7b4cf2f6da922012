/**
 * Runs external programs. Each has a timeout, its output is captured, and its process group is killed with it.
 */
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { mkdirSync } from "node:fs"
import { homedir } from "node:os"
import { join } from "node:path"
import { createInterface } from "node:readline"

export interface RunOptions {
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
  readonly input?: string
  /** The default is one minute. */
  readonly timeoutMs?: number
  /** The program's name in messages, if its command line is too long. */
  readonly label?: string
  /** Stops the program with SIGTERM as soon as its output matches. For tools that never exit on their own. */
  readonly until?: RegExp
}

export interface Finished {
  /** The exit code, or null if a signal killed the program. */
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
  readonly timedOut: boolean
  readonly command: string
}

/** The running process groups. They are killed when this process exits. */
const live = new Set<number>()
process.on("exit", () => {
  for (const pid of live) endGroup(pid, "SIGKILL")
})
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(130))

/** Signals a program and all processes that it started. */
const endGroup = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(-pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error
  }
}

/** Starts a program in its own process group. */
const launch = (command: string, args: ReadonlyArray<string>, options: SpawnOptions = {}): ChildProcess => {
  const child = spawn(command, args, { ...options, detached: true })
  const { pid } = child
  if (pid !== undefined) {
    live.add(pid)
    child.once("close", () => live.delete(pid))
  }
  return child
}

const OUTPUT_BYTES_MAX = 32 * 1024 * 1024

/** Returns whether a program is installed. */
export const installed = (command: string, ...args: ReadonlyArray<string>): boolean =>
  spawnSync(command, args, { stdio: "ignore" }).error === undefined

/** Returns the path of a cache folder, and creates the folder if necessary. */
export const folder = (...parts: ReadonlyArray<string>): string => {
  const path = join(...parts)
  mkdirSync(path, { recursive: true })
  return path
}

export const run = async (
  command: string,
  args: ReadonlyArray<string>,
  options: RunOptions = {}
): Promise<Finished> => {
  const spawning: SpawnOptions = { env: { ...process.env, ...options.env } }
  if (options.cwd !== undefined) spawning.cwd = options.cwd
  const child = launch(command, args, spawning)
  const output = { stdout: "", stderr: "" }
  let timedOut = false
  let stopped = false
  const end = (signal: NodeJS.Signals) => {
    if (child.pid !== undefined && child.exitCode === null) endGroup(child.pid, signal)
  }
  const collect = (name: "stdout" | "stderr") => (text: Buffer) => {
    if (output[name].length < OUTPUT_BYTES_MAX) output[name] += text
    if (!stopped && options.until !== undefined && options.until.test(output[name])) {
      stopped = true
      end("SIGTERM")
    }
  }
  child.stdout?.on("data", collect("stdout"))
  child.stderr?.on("data", collect("stderr"))
  child.stdin?.on("error", () => {}) // A program may exit before it has read all its input. Its exit code shows whether it failed.
  child.stdin?.end(options.input ?? "")
  const timer = setTimeout(() => {
    timedOut = true
    end("SIGKILL")
  }, options.timeoutMs ?? 60_000)
  try {
    const [code] = await once(child, "close")
    return { code: code as number | null, ...output, timedOut, command: options.label ?? [command, ...args].join(" ") }
  } finally {
    clearTimeout(timer)
  }
}

export interface Running {
  /**
   * Resolves with the output so far as soon as it matches. Rejects if the program exits first or the timeout expires.
   */
  readonly waitForOutput: (expected: RegExp, timeoutMs?: number) => Promise<string>
  /** Calls the listener with each further line of the standard output and the standard error. */
  readonly onLine: (listener: (line: string) => void) => void
  /** Writes lines to the standard input. */
  readonly write: (lines: ReadonlyArray<string>) => void
  /** Stops the program with a signal, and resolves with all its output. */
  readonly end: (signal?: NodeJS.Signals) => Promise<string>
}

/** Starts a program that runs until it is stopped. */
export const background = (command: string, args: ReadonlyArray<string>): Running => {
  const child = launch(command, args)
  let output = ""
  const lookers = new Set<() => void>()
  const look = () => {
    for (const looker of [...lookers]) looker()
  }
  const hear = (text: Buffer) => {
    output += text
    look()
  }
  child.stdout?.on("data", hear)
  child.stderr?.on("data", hear)
  child.stdin?.on("error", (error) => hear(Buffer.from(`Cannot write to the program: ${error.message}\n`)))
  const closed = once(child, "close")
  closed.then(look, look)
  return {
    waitForOutput: (expected, timeoutMs = 60_000) =>
      new Promise((resolve, reject) => {
        const settle = (finish: () => void) => {
          lookers.delete(looker)
          clearTimeout(timer)
          finish()
        }
        const failed = (why: string) =>
          settle(() =>
            reject(new Error(`\`${[command, ...args].join(" ").slice(0, 300)}\` ${why} ${expected}:\n${tail(output)}`))
          )
        const looker = () => {
          if (expected.test(output)) settle(() => resolve(output))
          else if (child.exitCode !== null || child.signalCode !== null) failed("exited without printing")
        }
        const timer = setTimeout(() => failed("timed out without printing"), timeoutMs)
        lookers.add(looker)
        looker()
      }),
    onLine: (listener) => {
      for (const input of [child.stdout!, child.stderr!]) createInterface({ input }).on("line", listener)
    },
    write: (lines) => void child.stdin?.write(lines.map((line) => `${line}\n`).join("")),
    end: async (signal = "SIGTERM") => {
      if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) endGroup(child.pid, signal)
      await closed
      return output
    }
  }
}

const tail = (text: string): string => text.trim().split("\n").slice(-12).join("\n")

/** Describes how a program failed, with the last lines of its output. */
export const describeFailure = (finished: Finished): string => {
  const how = finished.timedOut ? "timed out" : `exited with code ${finished.code}`
  const written = `${finished.stdout}\n${finished.stderr}`
  const complaint = written.split("\n").find((line) => /error|exception|fail/i.test(line)) ?? ""
  return `\`${finished.command.slice(0, 200)}\` ${how}: ${complaint.trim()}\n${tail(finished.stdout)}\n${tail(finished.stderr)}`.trim()
}

/** Runs a program that must exit with code 0, and returns its standard output. */
export const must = async (command: string, args: ReadonlyArray<string>, options: RunOptions = {}): Promise<string> => {
  const finished = await run(command, args, options)
  if (finished.timedOut || finished.code !== 0) throw new Error(describeFailure(finished))
  return finished.stdout
}

/** Returns the directory for tools, downloads and builds. */
export const conformanceCache = (): string =>
  folder(process.env.CHRONIK_CONFORMANCE ?? join(homedir(), ".cache", "chronik-conformance"))
