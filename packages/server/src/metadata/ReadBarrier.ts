/**
 * A read barrier (Raft's ReadIndex): makes callers wait until this node's metadata includes everything that was
 * committed when they arrived.
 *
 * All callers in the same callback share one request to the leader of the log. A request that was already sent cannot
 * serve a later caller. If the leader changes, the request is lost and is sent again as soon as the new leader is
 * known. The metadata store's actor owns the barrier.
 */
import type { ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"

/** The delay before a rejected request is retried. A leader change triggers the retry earlier. */
const RETRY_MS = 25

export interface BarrierPorts {
  readonly nowMs: () => number
  /** Asks the owner to call `sendRequest` when the current callback has returned. */
  readonly sendSoon: () => void
  /** Sends a ReadIndex request, identified by `ticket`. Its outcome always arrives through `receive`. */
  readonly readIndex: (ticket: number) => void
  readonly whenApplied: (endOffset: number, wake: () => void) => void
}

interface Reader {
  readonly expiresMs: number
  readonly done: (isCurrent: boolean) => void
}

export class ReadBarrier {
  readonly #ports: BarrierPorts
  readonly #waiting = new Set<Reader>()
  /** The waiting readers that no request in flight covers. */
  readonly #unsent = new Set<Reader>()
  readonly #requests = new Map<number, ReadonlyArray<Reader>>()
  #nextTicket = 0
  #expiryMs = Number.POSITIVE_INFINITY
  #retryMs = Number.POSITIVE_INFINITY

  constructor(ports: BarrierPorts) {
    this.#ports = ports
  }

  /** The number of waiting callers. */
  get pending(): number {
    return this.#waiting.size
  }

  /** Calls `done` once. Its argument is false if the commit index could not be confirmed in time. */
  wait(expiresMs: number, done: Reader["done"]): void {
    const reader = { expiresMs, done }
    this.#waiting.add(reader)
    this.#unsent.add(reader)
    this.#expiryMs = Math.min(this.#expiryMs, expiresMs)
    if (this.#unsent.size === 1) this.#ports.sendSoon()
  }

  receive(outcomes: ReadonlyArray<ReadOutcome>): void {
    for (const { ticket, index } of outcomes) {
      const readers = this.#requests.get(ticket) ?? []
      this.#requests.delete(ticket)
      if (index === null) {
        for (const reader of readers) if (this.#waiting.has(reader)) this.#unsent.add(reader)
        this.#retryMs = Math.min(this.#retryMs, this.#ports.nowMs() + RETRY_MS)
      } else {
        this.#ports.whenApplied(index + 1, () => {
          for (const reader of readers) this.#end(reader, true)
        })
      }
    }
  }

  leaderChanged(): void {
    if (this.#unsent.size > 0) this.#ports.sendSoon()
  }

  /** Fails all waiting callers. */
  failAll(): void {
    this.#requests.clear()
    for (const reader of [...this.#waiting]) this.#end(reader, false)
  }

  sendRequest(): void {
    this.#retryMs = Number.POSITIVE_INFINITY
    if (this.#unsent.size === 0) return
    const ticket = this.#nextTicket++
    this.#requests.set(ticket, [...this.#unsent])
    this.#unsent.clear()
    this.#ports.readIndex(ticket)
  }

  tick(): void {
    const nowMs = this.#ports.nowMs()
    this.#expiryMs = Number.POSITIVE_INFINITY
    for (const reader of [...this.#waiting]) {
      if (reader.expiresMs <= nowMs) this.#end(reader, false)
      else this.#expiryMs = Math.min(this.#expiryMs, reader.expiresMs)
    }
    if (this.#retryMs <= nowMs) this.sendRequest()
  }

  nextDeadline(): number {
    return Math.min(this.#expiryMs, this.#retryMs)
  }

  #end(reader: Reader, isCurrent: boolean): void {
    this.#unsent.delete(reader)
    if (this.#waiting.delete(reader)) reader.done(isCurrent)
  }
}
