/**
 * Server processes that are killed when this process exits.
 */
import { type ChildProcess, type ChildProcessWithoutNullStreams, type SpawnOptions, spawn } from "node:child_process"
import { once } from "node:events"
import { closeSync, openSync } from "node:fs"

const running = new Set<ChildProcess>()
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL")
})

/** Turns SIGINT and SIGTERM into a normal exit, so that exit handlers run and no server is left behind. */
export const exitOnSignals = (): void => {
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(130))
}

const track = <Child extends ChildProcess>(child: Child): Child => {
  running.add(child)
  return child.once("exit", () => running.delete(child))
}

/** Starts a process whose output goes to a file. */
export const spawnLogged = (
  command: string,
  args: ReadonlyArray<string>,
  logFile: string,
  options: Pick<SpawnOptions, "cwd" | "env" | "uid" | "gid"> = {}
): ChildProcess => {
  const log = openSync(logFile, "a")
  const child = spawn(command, args, { ...options, stdio: ["ignore", log, log] })
  closeSync(log)
  return track(child)
}

/** Starts a process whose input and output are pipes. The caller must read both outputs. */
export const spawnPiped = (
  command: string,
  args: ReadonlyArray<string>,
  options: Pick<SpawnOptions, "env"> = {}
): ChildProcessWithoutNullStreams => {
  const child = spawn(command, args, options)
  child.stdin.on("error", () => {}) // A write fails if the process has exited, which the end of its output shows too.
  return track(child)
}

export const hasExited = (child: ChildProcess): boolean => child.exitCode !== null || child.signalCode !== null

/** Sends SIGKILL and waits for the processes to exit. */
export const killAll = async (children: ReadonlyArray<ChildProcess>): Promise<void> => {
  const alive = children.filter((child) => !hasExited(child))
  for (const child of alive) child.kill("SIGKILL")
  await Promise.all(alive.map((child) => once(child, "exit")))
}
