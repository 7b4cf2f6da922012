/**
 * Detects when the `npx` or `npm start` that launched this process has exited.
 *
 * npm runs a command through a shell and forwards signals only to that shell, which exits and orphans the command. A
 * script that kills its `npx` would leave a broker on the port. The operating system does not notify a process when its
 * parent exits, so this module polls. Outside of npm nothing is watched, because a process started with `&` is expected
 * to outlive its parent.
 */
import { readFileSync } from "node:fs"

const POLL_MS = 500

/**
 * Calls `onExit` once when npm or its shell exits. Returns a function that stops the watch. Use that function if the
 * terminal closes, which ends both npm and the shell.
 */
export function watchParent(onExit: () => void): () => void {
  if (process.env.npm_lifecycle_event === undefined) return () => {}
  const shell = process.ppid
  const npm = parentOf(shell)
  let isGone = false
  const timer = setInterval(() => {
    // Timers run before signal handlers. One more interval lets a pending SIGHUP stop the watch.
    if (!isGone) {
      isGone = hasExited(shell) || parentOf(shell) !== npm
      return
    }
    clearInterval(timer)
    onExit()
  }, POLL_MS)
  timer.unref()
  return () => clearInterval(timer)
}

function hasExited(parent: number): boolean {
  if (process.platform !== "win32") return process.ppid !== parent
  // Windows gives an orphan no new parent.
  try {
    process.kill(parent, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH"
  }
}

/** Returns the parent's process id, or undefined if there is no /proc. In that case only the shell is watched. */
function parentOf(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ")[1]
  } catch {
    return undefined
  }
}
