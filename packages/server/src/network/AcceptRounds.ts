/**
 * Keeps event-loop ticks short while connections wait to be accepted. Node accepts one per listener and tick, and each
 * new client makes the ticks longer, so the wait of the last client would grow with the square of their number.
 *
 * While every tick accepts a connection, the node works in *rounds*: a client that has been served is not read again
 * until the next round. A round ends once its accepts have cost about as much as serving those clients, or with the
 * first tick that accepts nothing.
 */

/** The cost of an accept, in small requests. */
export const ACCEPT_COST = { plain: 4, tls: 16 } as const
const ROUND_COST_MIN = 128

interface Client {
  resume(): void
}

export class AcceptRounds {
  readonly #afterNextPoll: (callback: () => void) => void
  #served = new Set<Client>()
  #tickCost = 0
  #roundCost = 0
  /** The number of consecutive ticks that have ended with an accept. */
  #ticks = 0

  constructor(afterNextPoll: (callback: () => void) => void) {
    this.#afterNextPoll = afterNextPoll
  }

  accepted(cost: number): void {
    if (this.#ticks === 0 && this.#tickCost === 0) this.#afterNextPoll(this.#endTick)
    this.#tickCost += cost
  }

  /** Records that a client's requests were read. A single accept does not indicate a queue, and delays no client. */
  served(client: Client): void {
    if (this.#ticks > 1) this.#served.add(client)
  }

  mustWait(client: Client): boolean {
    return this.#ticks > 1 && this.#served.has(client)
  }

  readonly #endTick = (): void => {
    this.#ticks = this.#tickCost > 0 ? this.#ticks + 1 : 0
    this.#roundCost += this.#tickCost
    this.#tickCost = 0
    const served = this.#served
    if (this.#ticks > 0) {
      this.#afterNextPoll(this.#endTick)
      if (this.#roundCost < Math.max(ROUND_COST_MIN, served.size)) return
    }
    this.#roundCost = 0
    this.#served = new Set()
    for (const client of served) client.resume()
  }
}
