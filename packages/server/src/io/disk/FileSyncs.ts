/**
 * Runs concurrent fdatasync calls on one open file without losing their errors.
 *
 * Linux reports a failed write-back once per open file description. If two syncs ran concurrently on one descriptor,
 * only one would see the error, and the other would report lost bytes as durable. An overlapping sync therefore reopens
 * the file, or waits in a queue if the file cannot be reopened. An error that an earlier sync has seen is not reported
 * again, so callers must process the results in call order.
 */
import * as fs from "node:fs"

type Done = (cause: Error | null) => void

export class FileSyncs {
  readonly #descriptor: number
  #isBusy = false
  readonly #waiting: Array<Done> = []

  constructor(descriptor: number) {
    this.#descriptor = descriptor
  }

  sync(done: Done): void {
    if (!this.#isBusy) return this.#syncOwn(done)
    const other = this.#waiting.length === 0 ? this.#openAgain() : undefined
    if (other === undefined) this.#waiting.push(done)
    else {
      fs.fdatasync(other, (cause) => {
        fs.closeSync(other)
        done(cause)
      })
    }
  }

  #syncOwn(done: Done): void {
    this.#isBusy = true
    fs.fdatasync(this.#descriptor, (cause) => {
      this.#isBusy = false
      const next = this.#waiting.shift()
      if (next !== undefined) this.#syncOwn(next)
      done(cause)
    })
  }

  /** Reopens the file through its descriptor, because it may have been renamed. */
  #openAgain(): number | undefined {
    if (process.platform !== "linux") return undefined
    try {
      return fs.openSync(`/proc/self/fd/${this.#descriptor}`, "r")
    } catch {
      // The process is out of descriptors, or /proc does not exist.
      return undefined
    }
  }
}

/** On macOS, only F_FULLFSYNC flushes the drive's cache. Node uses it for every sync, and Bun does not. */
export const hasWeakSync = (versions: object = process.versions): boolean =>
  process.platform === "darwin" && "bun" in versions
