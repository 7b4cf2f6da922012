/**
 * Readers that wait until the image holds everything that was committed when they came (ReadIndex).
 *
 * All who come in one callback share a question to the leader of the log; one that was sent answers nobody who came after it. A question
 * is lost with the leader that it went to: the next one is asked as soon as it is known.
 */
import type { ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import type { Alarm } from "../actor/Alarm.ts"
import { afterCallback } from "../io/Turn.ts"

/** After a refusal, unless another leader comes before. */
const RETRY_MS = 25

export interface BarrierPorts {
  readonly nowMs: () => number
  readonly alarm: (ring: () => void) => Alarm
  /** Comes back through `answered`, in any case. */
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
  /** Those of them for whom no question is on its way. */
  readonly #unasked = new Set<Reader>()
  readonly #questions = new Map<number, ReadonlyArray<Reader>>()
  #nextTicket = 0

  constructor(ports: BarrierPorts) {
    this.#ports = ports
    this.#expiry = ports.alarm(() => this.#expire())
    this.#retry = ports.alarm(this.#ask)
  }

  /** `done` is called once: with false when nobody could say in time how far the log is committed. */
  wait(timeoutMs: number, done: Reader["done"]): void {
    const reader = { expiresMs: this.#ports.nowMs() + timeoutMs, done }
    this.#waiting.add(reader)
    this.#unasked.add(reader)
    this.#expiry.set(reader.expiresMs)
    if (this.#unasked.size === 1) afterCallback(this.#ask)
  }

  answered(outcomes: ReadonlyArray<ReadOutcome>): void {
    for (const { ticket, index } of outcomes) {
      const readers = this.#questions.get(ticket) ?? []
      this.#questions.delete(ticket)
      if (index === null) {
        for (const reader of readers) if (this.#waiting.has(reader)) this.#unasked.add(reader)
        this.#retry.set(this.#ports.nowMs() + RETRY_MS)
      } else {
        this.#ports.whenApplied(index + 1, () => {
          for (const reader of readers) this.#end(reader, true)
        })
      }
    }
  }

  leaderChanged(): void {
    if (this.#unasked.size > 0) afterCallback(this.#ask)
  }

  stop(): void {
    this.#expiry.stop()
    this.#retry.stop()
  }

  readonly #ask = (): void => {
    if (this.#unasked.size === 0) return
    const ticket = this.#nextTicket++
    this.#questions.set(ticket, [...this.#unasked])
    this.#unasked.clear()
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
    this.#unasked.delete(reader)
    if (this.#waiting.delete(reader)) reader.done(isCurrent)
  }
}
