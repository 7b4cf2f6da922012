/**
 * A node's fixed memory for state that only serves a display, such as the rate of a group. A full cache drops what has
 * not changed for `IDLE_MS`, and otherwise takes nothing more, so a flood of new groups cannot push out the busy ones.
 */
import { assert } from "../base/Assert.ts"

/** The state of a group looks back on at most this much of its commits. */
export const IDLE_MS = 600_000
/** A place moves at most this often. A large `Map` gets slow if one key is deleted and set again and again. */
const MOVE_MS = 10_000

export interface Cached {
  /** Frees the state. The cache has already forgotten it. */
  readonly drop: () => void
}

interface Place {
  readonly owner: object
  bytes: number
  readonly usedMs: number
}

export class DisplayCache {
  readonly #bytesMax: number
  /** In the order of their last use. */
  readonly #places = new Map<Cached, Place>()
  /** Invariant: the sum of the places, and at most `#bytesMax`. */
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Returns whether the state may have this size. Otherwise it keeps the place that it has. A size of 0 removes it. */
  keep(owner: object, state: Cached, bytes: number, nowMs: number): boolean {
    const place = this.#places.get(state)
    if (place !== undefined && bytes > 0 && nowMs - place.usedMs < MOVE_MS) {
      if (!this.#makeRoom(bytes - place.bytes, nowMs)) return false
      this.#bytes += bytes - place.bytes
      place.bytes = bytes
      return true
    }
    const before = this.#remove(state)
    const fits = this.#makeRoom(bytes, nowMs)
    const kept = fits ? bytes : before
    if (kept > 0) this.#places.set(state, { owner, bytes: kept, usedMs: nowMs })
    this.#bytes += kept
    assert(this.#bytes <= this.#bytesMax, "the cache must stay within its size")
    return fits
  }

  /** Removes all that an owner has kept. */
  forget(owner: object): void {
    for (const [state, place] of this.#places) if (place.owner === owner) this.#remove(state)
  }

  #makeRoom(bytes: number, nowMs: number): boolean {
    if (bytes > this.#bytesMax) return false
    while (this.#bytes + bytes > this.#bytesMax) {
      const [oldest, { usedMs }] = this.#places.entries().next().value!
      if (nowMs - usedMs < IDLE_MS) return false
      this.#remove(oldest)
      oldest.drop()
    }
    return true
  }

  #remove(state: Cached): number {
    const bytes = this.#places.get(state)?.bytes ?? 0
    this.#places.delete(state)
    this.#bytes -= bytes
    return bytes
  }
}
