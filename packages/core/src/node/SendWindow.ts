/**
 * The records that are on their way to one peer, and how many more may follow (rule 44).
 *
 * The window holds what the peer acknowledges in two round trips and `QUEUE_MS`. That keeps any link busy, and the queue
 * in front of it short. Catch-up gets what new records leave of the window. New records may exceed it, because clients
 * wait for them.
 */
import { assert } from "../base/Assert.ts"

export const QUEUE_MS = 200
export const WINDOW_BYTES_MIN = 256 * 1024
/** How many windows of new records may be unacknowledged. */
export const NEW_WINDOWS = 4
/** A request takes this part of the window, so that the next ones travel while the peer syncs it. */
const CHUNKS = 4
const ROUND_TRIP_MS_MAX = 10_000

/** An append is abandoned if its leader no longer expects a response, for example because its epoch has ended. */
export type Outcome = "awaited" | "acknowledged" | "abandoned"

interface Flight<Append> {
  readonly append: Append
  readonly bytes: number
  readonly isCatchUp: boolean
  readonly sentMs: number
  readonly acknowledgedBefore: number
  /** Whether so little was in flight that the response measures the round trip, and not a queue. */
  readonly isUnqueued: boolean
  /** When the flight was sent, or when one ahead of it was last acknowledged. */
  advancedMs: number
}

export class SendWindow<Append> {
  readonly #outcomeOf: (append: Append) => Outcome
  readonly #bytesMax: number
  readonly #retryMs: number
  /** In the order of sending. */
  readonly #flights: Array<Flight<Append>> = []
  #newBytes = 0
  #catchUpBytes = 0
  #acknowledgedBytes = 0
  #size = 0
  /** The time to a response without a queue. It includes the peer's sync. */
  #roundTripMs = 0
  #progressMs = Number.NEGATIVE_INFINITY
  /** When the newest acknowledged flight was sent. */
  #reachedMs = Number.NEGATIVE_INFINITY

  /** `bytesMax` limits the new records, and half of it limits the window. */
  constructor(outcomeOf: (append: Append) => Outcome, bytesMax: number, retryMs: number) {
    this.#outcomeOf = outcomeOf
    this.#bytesMax = bytesMax
    this.#retryMs = retryMs
    this.reset()
  }

  get chunkBytes(): number {
    return Math.ceil(this.#size / CHUNKS)
  }

  /** Returns whether new records may follow `pendingBytes` that are not sent yet. */
  takesNew(pendingBytes: number): boolean {
    return this.#newBytes + pendingBytes < Math.min(NEW_WINDOWS * this.#size, this.#bytesMax)
  }

  /** One request is always allowed, so that new records cannot stop a catch-up. */
  takesCatchUp(pendingBytes: number): boolean {
    const bytes = this.#catchUpBytes + pendingBytes
    return bytes === 0 || bytes + this.#newBytes < this.#size
  }

  sent(nowMs: number, append: Append, bytes: number, isCatchUp: boolean): void {
    const isUnqueued = this.#newBytes + this.#catchUpBytes <= WINDOW_BYTES_MIN / 2
    const acknowledgedBefore = this.#acknowledgedBytes
    this.#flights.push({ append, bytes, isCatchUp, sentMs: nowMs, acknowledgedBefore, isUnqueued, advancedMs: nowMs })
    if (isCatchUp) this.#catchUpBytes += bytes
    else this.#newBytes += bytes
  }

  /** Removes the flights that have ended. So does one that stands still, because a mute replica must not stop the others. */
  settle(nowMs: number): void {
    let kept = 0
    let hasAdvanced = false
    for (const flight of this.#flights) {
      const outcome = this.#outcomeOf(flight.append)
      if (outcome === "acknowledged") {
        hasAdvanced = true
        this.#measure(nowMs, flight)
      } else if (outcome === "awaited") {
        if (hasAdvanced) flight.advancedMs = nowMs
        if (nowMs < flight.advancedMs + this.#patienceMs) {
          this.#flights[kept++] = flight
          continue
        }
        this.#expire(nowMs, flight)
      }
      if (flight.isCatchUp) this.#catchUpBytes -= flight.bytes
      else this.#newBytes -= flight.bytes
    }
    while (this.#flights.length > kept) this.#flights.pop()
    assert(kept > 0 || this.#newBytes + this.#catchUpBytes === 0, "every counted byte must belong to a flight")
  }

  /** Returns whether the peer is making progress, and has acknowledged nothing that was sent after `sentMs`. */
  isWorkingToward(nowMs: number, sentMs: number): boolean {
    return this.#reachedMs <= sentMs && nowMs < this.#progressMs + Math.max(this.#retryMs, 2 * this.#roundTripMs)
  }

  /** Starts over, because the connection has broken. The next one may take another route. */
  reset(): void {
    this.#flights.length = 0
    this.#newBytes = this.#catchUpBytes = this.#roundTripMs = 0
    this.#resize(0)
  }

  get #horizonMs(): number {
    return 2 * this.#roundTripMs + QUEUE_MS
  }

  get #patienceMs(): number {
    return 2 * (this.#retryMs + this.#horizonMs)
  }

  /** Moves the size toward the measured rate, by at most the flight's bytes, so that no single response decides. */
  #measure(nowMs: number, { bytes, sentMs, acknowledgedBefore, isUnqueued }: Flight<Append>): void {
    const tookMs = Math.max(1, nowMs - sentMs)
    this.#acknowledgedBytes += bytes
    this.#progressMs = nowMs
    this.#reachedMs = Math.max(this.#reachedMs, sentMs)
    this.#roundTripMs = Math.min(tookMs, isUnqueued ? ROUND_TRIP_MS_MAX : this.#roundTripMs)
    const target = ((this.#acknowledgedBytes - acknowledgedBefore) / tookMs) * this.#horizonMs
    if (target > this.#size) this.#resize(Math.min(target, this.#size + bytes))
    // A low rate with a prompt response only shows that there was little to send.
    else if (tookMs > this.#horizonMs) this.#resize(Math.max(target, this.#size - bytes))
  }

  #expire(nowMs: number, { bytes, advancedMs }: Flight<Append>): void {
    this.#resize(this.#size - bytes)
    // Without any progress, the link may just be slower than assumed.
    if (this.#progressMs <= advancedMs) this.#roundTripMs = Math.min((nowMs - advancedMs) / 2, ROUND_TRIP_MS_MAX)
  }

  #resize(bytes: number): void {
    this.#size = Math.min(Math.max(bytes, WINDOW_BYTES_MIN), this.#bytesMax / 2)
  }
}
