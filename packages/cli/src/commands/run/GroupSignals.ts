/**
 * Tells a signal to the whole process group, such as Ctrl-C, from a signal to this process alone. Node does not reveal
 * the sender, so an idle `cat` waits in the group: if it still echoes, the signal has not reached it.
 */
import { spawn } from "node:child_process"

/** Returns a function that says, once, whether the group has been signaled since this call. */
export function watchGroup(): () => Promise<boolean> {
  const cat = spawn("cat", { stdio: ["pipe", "pipe", "ignore"] })
  const wasSignaled = new Promise<boolean>((resolve) => {
    cat.stdout.once("data", () => resolve(false))
    cat.stdin.on("error", () => resolve(true))
    cat.once("close", () => resolve(true)).once("error", () => resolve(false))
  })
  return () => {
    cat.stdin.end("\n")
    return wasSignaled
  }
}
