/** Waits for the states of other processes. */
import { readdirSync, readFileSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"

const WAIT_MS_MAX = 120_000

export async function until(what: string, holds: () => boolean): Promise<void> {
  const endMs = performance.now() + WAIT_MS_MAX
  while (!holds()) {
    if (performance.now() > endMs) throw new Error(`Timed out waiting until ${what}.`)
    await pause(1)
  }
}

export const allThreads = (pid: number, file: "stat" | "status", pattern: RegExp): boolean =>
  readdirSync(`/proc/${pid}/task`).every((id) => pattern.test(readFileSync(`/proc/${pid}/task/${id}/${file}`, "utf8")))

/** Also waits for the slower follower. */
export const untilAsleep = (pids: ReadonlyArray<number>): Promise<void> =>
  until("the nodes are idle", () => pids.every((pid) => allThreads(pid, "stat", /\) S /)))
