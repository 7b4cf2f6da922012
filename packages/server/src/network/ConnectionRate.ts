/**
 * Enforces `max.connection.creation.rate`, for the node and for each listener (KIP-612).
 *
 * As in Kafka, a connection over the rate is delayed, not closed, and each listener starts its connections in arrival
 * order. A waiting connection is not read. Kafka leaves it in the listen backlog; here it waits in a queue of the same
 * size.
 */
import { TokenBucket } from "@chronik-effect/core/quota/TokenBucket.ts"

export interface ConnectionRates {
  /** Connections per second, for all listeners together. */
  readonly ofNode: number
  readonly ofListener: (listener: string) => number
  /** The listener whose connections do not count toward `ofNode`. */
  readonly exemptListener: string | undefined
  /** The burst size: an idle node accepts this many seconds' worth of connections at once. */
  readonly burstSeconds: number
  /** The maximum number of waiting connections per listener. */
  readonly waitingMax: number
}

const UNLIMITED = 2_147_483_647

export const NO_RATES: ConnectionRates = {
  ofNode: UNLIMITED,
  ofListener: () => UNLIMITED,
  exemptListener: undefined,
  burstSeconds: 1,
  waitingMax: 1
}

export interface Timers {
  readonly nowMs: () => number
  readonly after: (delayMs: number, callback: () => void) => void
}

export interface Arrival {
  readonly start: () => void
  readonly destroy: () => void
}

/** The key of the token bucket for the whole node. No listener has this name. */
const NODE = ""

export class ConnectionRate {
  /** The number of connections in all queues. */
  waiting = 0
  readonly #rates: () => ConnectionRates
  readonly #timers: Timers
  readonly #buckets = new Map<string, TokenBucket>()
  /**
   * The waiting connections by listener. The first connection in each queue has already been counted and has a running
   * timer.
   */
  readonly #queues = new Map<string, Array<Arrival>>()

  /** `rates` is called for each connection, because the rates can change at run time. */
  constructor(rates: () => ConnectionRates, timers: Timers) {
    this.#rates = rates
    this.#timers = timers
  }

  /**
   * Starts the connection now or after its delay. Returns false if the listener's queue is full, and the caller must
   * then close the connection.
   */
  offer(listener: string, arrival: Arrival): boolean {
    const queue = this.#queues.get(listener) ?? []
    if (queue.length >= this.#rates().waitingMax) return false
    this.#queues.set(listener, queue)
    this.waiting++
    if (queue.push(arrival) === 1) this.#advance(listener, queue)
    return true
  }

  destroyWaiting(): void {
    for (const queue of this.#queues.values()) for (const arrival of queue.splice(0)) arrival.destroy()
    this.waiting = 0
  }

  #advance(listener: string, queue: Array<Arrival>): void {
    while (queue.length > 0) {
      const delayMs = this.#count(listener)
      if (delayMs === 0) this.#startFirst(queue)
      else {
        this.#timers.after(delayMs, () => {
          if (queue.length > 0) this.#startFirst(queue)
          this.#advance(listener, queue)
        })
        return
      }
    }
  }

  #startFirst(queue: Array<Arrival>): void {
    this.waiting--
    queue.shift()!.start()
  }

  /** Counts one connection and returns its delay. */
  #count(listener: string): number {
    const { ofNode, ofListener, exemptListener, burstSeconds } = this.#rates()
    const nowMs = this.#timers.nowMs()
    const take = (key: string, rate: number): number => {
      // Kafka delays a connection by at most one second, so a rate of 0 acts as 1.
      const perSecond = Math.max(1, rate)
      const bucket = this.#buckets.getOrInsertComputed(
        key,
        () => new TokenBucket(perSecond, perSecond * burstSeconds, nowMs)
      )
      bucket.limit(perSecond, perSecond * burstSeconds, nowMs)
      bucket.take(1, nowMs)
      return bucket.throttleMs(nowMs)
    }
    return Math.max(take(listener, ofListener(listener)), listener === exemptListener ? 0 : take(NODE, ofNode))
  }
}
