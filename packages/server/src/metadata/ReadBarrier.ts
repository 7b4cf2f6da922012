/**
 * A read barrier (Raft's ReadIndex): makes callers wait until this node's metadata includes everything that was
 * committed when they arrived.
 *
 * All callers in the same callback share one request to the leader of the log. A request that was already sent cannot
 * serve a later caller. If the leader changes, the request is lost and is sent again as soon as the new leader is
 * known.
 */
import type { ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import type { Alarm } from "../actor/Alarm.ts"
import { afterCallback } from "../io/EventLoopTick.ts"

/** The delay before a rejected request is retried. A leader change triggers the retry earlier. */
const RETRY_MS = 25

export interface BarrierPorts {
  readonly nowMs: () => number
  readonly alarm: (ring: () => void) => Alarm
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
  readonly #expiry: Alarm
  readonly #retry: Alarm
  readonly #waiting = new Set<Reader>()
  /** The waiting readers that no request in flight covers. */
  readonly #unsent = new Set<Reader>()
  readonly #requests = new Map<number, ReadonlyArray<Reader>>()
  #nextTicket = 0

  constructor(ports: BarrierPorts) {
    this.#ports = ports
    this.#expiry = ports.alarm(() => this.#expire())
    this.#retry = ports.alarm(this.#sendRequest)
  }

  /** Calls `done` once. Its argument is false if the commit index could not be confirmed in time. */
  wait(timeoutMs: number, done: Reader["done"]): void {
    const reader = { expiresMs: this.#ports.nowMs() + timeoutMs, done }
    this.#waiting.add(reader)
    this.#unsent.add(reader)
    this.#expiry.set(reader.expiresMs)
    if (this.#unsent.size === 1) afterCallback(this.#sendRequest)
  }

  receive(outcomes: ReadonlyArray<ReadOutcome>): void {
    for (const { ticket, index } of outcomes) {
      const readers = this.#requests.get(ticket) ?? []
      this.#requests.delete(ticket)
      if (index === null) {
        for (const reader of readers) if (this.#waiting.has(reader)) this.#unsent.add(reader)
        this.#retry.set(this.#ports.nowMs() + RETRY_MS)
      } else {
        this.#ports.whenApplied(index + 1, () => {
          for (const reader of readers) this.#end(reader, true)
        })
      }
    }
  }

  leaderChanged(): void {
    if (this.#unsent.size > 0) afterCallback(this.#sendRequest)
  }

  stop(): void {
    this.#expiry.stop()
    this.#retry.stop()
  }

  readonly #sendRequest = (): void => {
    if (this.#unsent.size === 0) return
    const ticket = this.#nextTicket++
    this.#requests.set(ticket, [...this.#unsent])
    this.#unsent.clear()
    this.#ports.readIndex(ticket)
  }

  #expire(): void {
    const nowMs = this.#ports.nowMs()
    for (const reader of [...this.#waiting]) {
      if (reader.expiresMs <= nowMs) this.#end(reader, false)
      else this.#expiry.set(reader.expiresMs)
    }
  }

  #end(reader: Reader, isCurrent: boolean): void {
    this.#unsent.delete(reader)
    if (this.#waiting.delete(reader)) reader.done(isCurrent)
  }
}
