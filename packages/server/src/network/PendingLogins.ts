/**
 * Limits the number and the age of the connections that have yet to authenticate.
 *
 * If they are silent, closing the oldest lets real clients in. If thousands of real clients reconnect, they form a
 * queue, and closing the oldest would discard each login just before it completes. So the timeout grows with the queue,
 * and while logins at its front succeed, a full queue rejects new connections instead.
 */

/** A connection's timeout is multiplied by one more for each this many logins ahead of it. */
const LOGINS_PER_TIMEOUT = 500
/** A success at the front counts for the rest of its sweep period, and for the next period. */
const PROGRESS_SWEEPS = 2

export interface LoginLimits {
  readonly most: number
  /** The timeout without a queue. */
  readonly sweeps: number
}

interface Client {
  readonly close: (reason: string) => void
}

export class PendingLogins {
  readonly #limits: LoginLimits
  /** Oldest first. */
  readonly #pending = new Map<Client, { readonly arrival: number; readonly lastSweep: number }>()
  #arrivals = 0
  #sweeps = 0
  #progressEndSweep = 0

  constructor(limits: LoginLimits) {
    this.#limits = limits
  }

  /** Whether a new connection must be rejected. */
  get isFull(): boolean {
    return this.#pending.size >= this.#limits.most && this.#sweeps < this.#progressEndSweep
  }

  add(client: Client): void {
    const sweeps = Math.floor(this.#limits.sweeps * (1 + this.#pending.size / LOGINS_PER_TIMEOUT))
    this.#pending.set(client, { arrival: ++this.#arrivals, lastSweep: this.#sweeps + sweeps })
    if (this.#pending.size <= this.#limits.most) return
    const [oldest] = this.#pending.keys()
    this.#close(oldest!, "there are too many unauthenticated connections, and this was the oldest")
  }

  succeeded(client: Client): void {
    const behind = this.#arrivals - (this.#pending.get(client)?.arrival ?? this.#arrivals)
    if (behind >= this.#limits.most / 2) this.#progressEndSweep = this.#sweeps + PROGRESS_SWEEPS
    this.forget(client)
  }

  forget(client: Client): void {
    this.#pending.delete(client)
  }

  sweep(): void {
    this.#sweeps++
    for (const [client, { lastSweep }] of this.#pending)
      if (this.#sweeps > lastSweep) this.#close(client, "the client did not authenticate in time")
  }

  #close(client: Client, reason: string): void {
    this.forget(client)
    client.close(reason)
  }
}
