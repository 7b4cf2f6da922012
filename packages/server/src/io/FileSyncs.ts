/**
 * fdatasync of one open file, several at a time.
 *
 * Linux reports a failed write-back once for each opening of a file. Of two syncs that run at once on one descriptor only one would hear
 * of it, and the other would call its lost bytes durable. So a sync that overlaps another one opens the file for itself, and waits for
 * its turn where it cannot. An error that an earlier sync has heard of is not told again: callers complete in the order of their calls.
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
    if (process.platform !== "linux") return fs.fdatasync(this.#descriptor, done)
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

  /** Not by its name, which may be another one by now. */
  #openAgain(): number | undefined {
    try {
      return fs.openSync(`/proc/self/fd/${this.#descriptor}`, "r")
    } catch {
      // No descriptor is left, or there is no /proc.
      return undefined
    }
  }
}
