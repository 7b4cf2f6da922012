/**
 * Caches the addresses of one hostname, for a connection that is reopened repeatedly.
 *
 * Every connection attempt looks the name up, but at most one lookup runs at a time. If the name server is slow or
 * unreachable, the attempt uses the last known addresses, and the late result is kept for the next attempt.
 */
import type { LookupAddress } from "node:dns"

type Resolved = (error: NodeJS.ErrnoException | null, addresses: ReadonlyArray<LookupAddress>) => void
export type Resolve = (host: string, done: Resolved) => void

/** How long an attempt waits for a lookup if it has addresses to fall back on. */
const FRESH_WAIT_MS = 200

const resolveWithDns: Resolve = (host, done) => process.getBuiltinModule("node:dns").lookup(host, { all: true }, done)

export class NameCache {
  readonly #resolve: Resolve
  readonly #waiting = new Set<Resolved>()
  #known: ReadonlyArray<LookupAddress> | undefined
  #isResolving = false

  constructor(resolve: Resolve = resolveWithDns) {
    this.#resolve = resolve
  }

  /** Resolves `host` and calls `done` once. */
  lookup(host: string, done: Resolved): void {
    const known = this.#known
    const timer = known && setTimeout(() => finish(null, known), FRESH_WAIT_MS)
    const finish: Resolved = (error, addresses) => {
      clearTimeout(timer)
      this.#waiting.delete(finish)
      done(error, addresses)
    }
    this.#waiting.add(finish)
    if (this.#isResolving) return
    this.#isResolving = true
    this.#resolve(host, (error, addresses) => {
      this.#isResolving = false
      if (error === null) this.#known = addresses
      // Drop the cached addresses: the name no longer exists, so they may now belong to another host.
      else if (error.code === "ENOTFOUND") this.#known = undefined
      for (const waiter of [...this.#waiting]) waiter(this.#known === undefined ? error : null, this.#known ?? [])
    })
  }
}
