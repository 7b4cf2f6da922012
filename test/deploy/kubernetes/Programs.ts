/** Runs programs without blocking the event loop, on which the kubelet and the client run. */
import { execFile } from "node:child_process"
import { setTimeout as pause } from "node:timers/promises"
import { promisify } from "node:util"

/** Splits `command` at its spaces, and returns the standard output. The error includes the standard error. */
export async function run(command: string, ...more: ReadonlyArray<string>): Promise<string> {
  const [program, ...args] = command.trim().split(/ +/)
  return (await promisify(execFile)(program!, [...args, ...more], { maxBuffer: 2 ** 28 })).stdout
}

/** Repeats `attempt` until it succeeds. The timeout only catches hangs. */
export async function retry<A>(attempt: () => Promise<A>): Promise<A> {
  for (const endMs = performance.now() + 180_000; ; await pause(1_000)) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > endMs) throw error
    }
  }
}
