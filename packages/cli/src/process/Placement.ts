/**
 * Finds out how this process came to its terminal.
 *
 * An interactive shell gives each command line a process group of its own, while a script keeps its commands in its own
 * group. So a command was typed if it is in the foreground, and the process that started it is in another group on the
 * same terminal. A process that only passes the command on, as npx and sudo do, counts as a part of the command.
 */

/**
 * - `typed`: a person is there.
 * - `inherited`: a program has passed its terminal on, or made one as `ssh -t` does. A person may or may not watch it.
 * - `background`: the system stops the process if it uses the terminal.
 * - `unknown`: there is no job control, as on Windows or without a controlling terminal.
 */
export type Placement = "typed" | "inherited" | "background" | "unknown"

export interface ProcessFacts {
  readonly parent: number
  readonly group: number
  /** The foreground group of the process's terminal. It is not positive without a terminal. */
  readonly foreground: number
  readonly commandLine: string
}

/** Returns undefined for a process that is hidden, has ended, or is outside of the container. */
export type ProcessTable = (pid: number) => ProcessFacts | undefined

export const fromProc: ProcessTable = (pid) => {
  const { readFileSync } = process.getBuiltinModule("node:fs")
  try {
    // The program's name comes first, in parentheses, and may contain any character.
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ").map(Number)
    const commandLine = readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ").trim()
    return { parent: fields[1]!, group: fields[2]!, foreground: fields[5]!, commandLine }
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error
    return undefined
  }
}

export const fromPs: ProcessTable = (pid) => {
  const { spawnSync } = process.getBuiltinModule("node:child_process")
  const columns = ["ppid", "pgid", "tpgid", "args"].flatMap((name) => ["-o", `${name}=`])
  const { stdout } = spawnSync("ps", ["-ww", ...columns, "-p", `${pid}`], { encoding: "utf8" })
  const [, parent, group, foreground, line] = /^\s*(\d+)\s+(\d+)\s+(-?\d+)\s+(.*)/s.exec(stdout ?? "") ?? []
  if (line === undefined) return undefined
  // macOS prints a line break as an octal escape.
  const commandLine = line.trim().replaceAll("\\012", "\n")
  return { parent: Number(parent), group: Number(group), foreground: Number(foreground), commandLine }
}

const unquoted = (line: string): string => line.replace(/["'\\]/g, "")
const separatorsIn = (line: string): number => line.split(/[;&|(\n]/).length

/** Compares only the first two words, because npm hides what looks like a secret in its own command line. */
const runsOnly = (commandLine: string, words: ReadonlyArray<string>): boolean =>
  unquoted(commandLine).includes(unquoted(` ${words.slice(0, 2).join(" ")}`)) &&
  separatorsIn(commandLine) <= separatorsIn(words.join(" "))

/** `words` are the arguments of the command that runs as `pid`. */
export function placementOf(pid: number, words: ReadonlyArray<string>, table: ProcessTable): Placement {
  const own = table(pid)
  if (own === undefined || own.foreground <= 0) return "unknown"
  if (own.group !== own.foreground) return "background"
  const isTyped = ({ parent, group, foreground }: ProcessFacts): boolean => {
    const starter = parent > 0 ? table(parent) : undefined
    if (starter === undefined) return false
    if (runsOnly(starter.commandLine, words)) return isTyped(starter)
    if (starter.group !== group) return starter.foreground === foreground
    const isSubshell = starter.parent > 0 && table(starter.parent)?.commandLine === starter.commandLine
    return isSubshell && isTyped(starter)
  }
  return isTyped(own) ? "typed" : "inherited"
}

export const placementOnTerminal = (): Placement =>
  process.platform === "win32"
    ? "unknown"
    : placementOf(process.pid, process.argv.slice(2), process.platform === "linux" ? fromProc : fromPs)
