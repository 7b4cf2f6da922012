/**
 * Decides when the requests of an HTTP port start. Building a large response blocks the event loop, so clients that ask
 * for many and read none could otherwise starve every other client of the node.
 *
 * Only a few requests start per event-loop tick. A request is *deferred* if its path has large unsent responses and
 * their memory is short. Deferred requests start one at a time, with a pause between them. The oldest and the newest
 * take turns, so that none starves, and a new client need not wait for a whole backlog.
 */
import { afterNextPoll, monotonicMicros } from "../process/EventLoopTick.ts"
import type { HttpResponse, UnsentResponses } from "./HttpResponse.ts"

const STARTS_PER_TICK = 4
const PAUSE_MS = 50

export class HttpTurns {
  readonly #unsent: UnsentResponses
  readonly #start: (response: HttpResponse) => void
  readonly #waiting = new Set<HttpResponse>()
  readonly #deferred = new Set<HttpResponse>()
  #starts = 0
  #isPausing = false
  #isOldestNext = true

  constructor(unsent: UnsentResponses, start: (response: HttpResponse) => void) {
    this.#unsent = unsent
    this.#start = start
  }

  add(response: HttpResponse): void {
    this.#waiting.add(response)
    response.on("close", () => this.#waiting.delete(response) || this.#deferred.delete(response))
    this.#startSome()
  }

  #startSome(): void {
    for (const response of this.#waiting) {
      if (this.#starts === STARTS_PER_TICK) return
      this.#waiting.delete(response)
      if (this.#unsent.isCrowdedBy(response.path)) {
        this.#deferred.add(response)
        this.#pause()
        continue
      }
      if (this.#starts++ === 0) afterNextPoll(this.#nextTick)
      this.#start(response)
    }
  }

  readonly #nextTick = (): void => {
    this.#starts = 0
    this.#startSome()
  }

  #pause(): void {
    if (this.#isPausing) return
    this.#isPausing = true
    const dueMicros = monotonicMicros() + PAUSE_MS * 1_000
    // The timer is late by about the time that the last response took. The other clients get the same time.
    const extend = () => setTimeout(this.#startDeferred, Math.max(0, monotonicMicros() - dueMicros) / 1_000).unref()
    setTimeout(extend, PAUSE_MS).unref()
  }

  readonly #startDeferred = (): void => {
    this.#isPausing = false
    const next = [...this.#deferred].at(this.#isOldestNext ? 0 : -1)
    if (next === undefined) return
    this.#isOldestNext = !this.#isOldestNext
    this.#deferred.delete(next)
    this.#pause()
    this.#start(next)
  }
}
