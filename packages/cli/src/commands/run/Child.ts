/**
 * The command of `run`, with all processes that it starts. npm and shells do not pass signals on reliably, so each
 * signal goes to all of them, as it does from a terminal.
 *
 * The command normally gets its own process group, and so receives signals only through this process. Node creates a
 * group only with a new session, which has no terminal. So if stdin is a terminal, the command stays in this group, and
 * receives the keyboard's signals directly.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { existsSync, readFileSync } from "node:fs"
import { constants } from "node:os"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { hasTerminalInput, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { spawn as spawnProgram } from "cross-spawn"
import { watchParent } from "../../process/ParentWatch.ts"
import { watchGroup } from "./GroupSignals.ts"

export interface Child {
  /** Resolves with the exit code as a shell reports it. */
  readonly exited: Promise<number>
  /** Ends the processes that are still running. */
  readonly stop: () => Promise<void>
}

const IS_WINDOWS = process.platform === "win32"
const SIGNALS: ReadonlyArray<NodeJS.Signals> = ["SIGINT", IS_WINDOWS ? "SIGBREAK" : "SIGQUIT", "SIGTERM", "SIGHUP"]
/** npx and `timeout` pass on a signal that this process has also received as a member of their group. */
const REPEAT_MS = 500
const STOP_MS_MAX = 5_000
const POLL_MS = 20

/** Returns whether the process, or the group with a negative id, still exists and may be signaled. */
function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal)
  } catch (error) {
    if (["ESRCH", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) return false
    throw error
  }
}

function childrenOf(pid: number): string {
  // Small Linux images have no pgrep.
  if (!existsSync("/proc/thread-self/children")) return String(spawnSync("pgrep", ["-P", `${pid}`]).stdout)
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")
  } catch {
    // The process has exited.
    return ""
  }
}

const treeOf = (pid: number): ReadonlyArray<number> => [
  pid,
  ...(childrenOf(pid).match(/\d+/g) ?? []).map(Number).flatMap(treeOf)
]

/** Starts a process that kills `target` if this process dies, even by SIGKILL. */
const startGuard = (target: number): ChildProcess =>
  spawn("/bin/sh", ["-c", `read line; kill -s KILL -- ${target}`], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"]
  }).on("error", ({ message }) => warn(`If this process is killed, the command will keep running: ${message}.`))

function cannotRun(program: string, { code, message }: NodeJS.ErrnoException): CliFailure {
  // On Windows, a batch file that was not found reaches Node, which rejects its name with EINVAL.
  if (code !== "ENOENT" && !(IS_WINDOWS && code === "EINVAL") && program !== "")
    return new CliFailure(`Cannot run "${program}": ${code === "EACCES" ? "it is not executable" : message}.`, 126)
  const advice = /[\s=]/.test(program)
    ? "No shell reads the command, so pass its words separately, and set variables before chronik-effect."
    : "Check its name and PATH."
  return new CliFailure(`The command "${program}" was not found. ${advice}`, 127)
}

export async function startChild(
  [program = "", ...args]: ReadonlyArray<string>,
  env: NodeJS.ProcessEnv
): Promise<Child> {
  const detached = !IS_WINDOWS && !hasTerminalInput()
  const targets = new Set<number>()
  let child: ChildProcess
  let last: { readonly signal: NodeJS.Signals; readonly atMs: number } | undefined
  let groupWasSignaled = detached || IS_WINDOWS ? undefined : watchGroup()
  const forward = async (signal: NodeJS.Signals): Promise<void> => {
    if (last?.signal === signal && performance.now() - last.atMs < REPEAT_MS) return
    last = { signal, atMs: performance.now() }
    const isRunning = child.exitCode === null && child.signalCode === null
    if (groupWasSignaled !== undefined) {
      if (isRunning) for (const pid of treeOf(child.pid!)) targets.add(pid)
      const hasArrived = groupWasSignaled()
      groupWasSignaled = watchGroup()
      if (await hasArrived) return
    }
    for (const pid of targets) send(pid, signal)
    // On Windows, the other signals come from the console, which sends them to all of its processes.
    if (!IS_WINDOWS || !isRunning || signal !== "SIGTERM") return
    spawnSync("taskkill", ["/pid", `${child.pid}`, "/t", "/f"])
    child.kill()
  }
  for (const signal of SIGNALS) process.on(signal, forward)
  const stopWatching = watchParent(() => last ?? forward("SIGTERM"))
  const release = (): void => {
    for (const signal of SIGNALS) process.off(signal, forward)
    stopWatching()
    void groupWasSignaled?.()
  }
  try {
    // On Windows, npm and most other tools are batch files, which Node does not start.
    child = spawnProgram(program, args, { env, detached, stdio: "inherit" })
    await once(child, "spawn")
  } catch (error) {
    release()
    throw cannotRun(program, error as Error)
  }
  if (detached) targets.add(-child.pid!)
  const guard = IS_WINDOWS ? undefined : startGuard(detached ? -child.pid! : child.pid!)
  const exited = new Promise<number>((resolve) =>
    child.once("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal!]))
  )
  const stop = async (): Promise<void> => {
    // After a signal, npm exits while the tests are still cleaning up. They must not get a second one.
    if (last === undefined || IS_WINDOWS) await forward("SIGTERM")
    const deadline = performance.now() + STOP_MS_MAX
    // No event reports the exit of another process's child.
    while ([...targets].some((pid) => send(pid, 0)) && performance.now() < deadline) {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS))
    }
    for (const pid of targets) send(pid, "SIGKILL")
    guard?.kill("SIGKILL")
    const wasInterrupted = (await exited) === 128 + constants.signals.SIGINT
    release()
    // After Ctrl-C, a shell continues its script or loop unless the signal itself has ended this process.
    if (wasInterrupted && groupWasSignaled !== undefined) process.once("exit", () => send(process.pid, "SIGINT"))
  }
  return { exited, stop }
}
