/** The memory that the share groups of a node have in common. */
import { assert } from "@chronik-effect/core/base/Assert.ts"

/** A holder of records that were read ahead from disk. */
interface Cache {
  readonly dropCache: () => void
}

export class ShareMemory {
  readonly #bytesMax: number
  readonly #held = new Map<object, number>()
  #heldBytes = 0
  /** Oldest first. */
  readonly #caches = new Map<Cache, number>()
  #cachedBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Records the bytes of a group's responses that wait for a commit. */
  setHeld(group: object, bytes: number): void {
    this.#heldBytes += bytes - (this.#held.get(group) ?? 0)
    if (bytes > 0) this.#held.set(group, bytes)
    else this.#held.delete(group)
    assert(this.#heldBytes >= bytes && bytes >= 0, "the held bytes of a group must be a part of the total")
  }

  /** Returns how many bytes the other groups leave to this one. */
  roomFor(group: object): number {
    return this.#bytesMax - this.#heldBytes + (this.#held.get(group) ?? 0)
  }

  /** Records the size of a cache, and drops the oldest other caches while all of them exceed the limit. */
  setCached(cache: Cache, bytes: number): void {
    this.#cachedBytes += bytes - (this.#caches.get(cache) ?? 0)
    this.#caches.delete(cache)
    if (bytes === 0) return
    for (const oldest of this.#caches.keys()) if (this.#cachedBytes > this.#bytesMax) oldest.dropCache()
    this.#caches.set(cache, bytes)
    assert(this.#cachedBytes <= Math.max(this.#bytesMax, bytes), "only the newest cache may exceed the limit")
  }
}
