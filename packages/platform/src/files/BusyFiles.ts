/**
 * Renames and removes files. On Windows, both fail while another program, such as a virus scanner, has the file open, so
 * they are retried there for two seconds. The synchronous calls block the event loop meanwhile.
 */
import * as fs from "node:fs"
import { codeOf } from "../runtime/Thrown.ts"

const BUSY_CODES: ReadonlySet<string | undefined> = new Set(["EPERM", "EACCES", "EBUSY", "ENOTEMPTY"])
/** Each wait is this much longer than the previous one, as in `fs.rm`. */
const DELAY_STEP_MS = 10

const retriesMax = (): number => (process.platform === "win32" ? 20 : 0)

export function retryWhileBusy(change: () => void, delayStepMs: number = DELAY_STEP_MS): void {
  for (let attempt = 1; ; attempt++) {
    try {
      return change()
    } catch (cause) {
      if (attempt > retriesMax() || !BUSY_CODES.has(codeOf(cause))) throw cause
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, attempt * delayStepMs)
    }
  }
}

export const renameFile = (from: string, to: string): void => retryWhileBusy(() => fs.renameSync(from, to))

/** Like the next two functions, it accepts a path that does not exist. */
export const removeFile = (path: string): void => retryWhileBusy(() => fs.rmSync(path, { force: true }))

export const removeTree = (path: string): void =>
  retryWhileBusy(() => fs.rmSync(path, { recursive: true, force: true }))

export const removeTreeLater = (path: string, done: (cause: Error | null) => void): void =>
  fs.rm(path, { recursive: true, force: true, maxRetries: retriesMax(), retryDelay: DELAY_STEP_MS }, done)
