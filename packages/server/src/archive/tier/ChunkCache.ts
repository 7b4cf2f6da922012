/** Keeps chunks in memory. Those that a reader has finished or abandoned are evicted first. */

import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { freeBuffer } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { type Boundary, type Chunk, startOf } from "./Chunk.ts"

const CHUNKS_MAX = 1_024
const ABANDONED_MS = 10_000
/** Boundaries outlive their chunks, so that a reader can continue in the middle of an extent. */
const INDEXED_EXTENTS_MAX = 1_024
const BOUNDARIES_MAX = 64

export const extentKey = ({ pack, position }: Extent): string => `${pack}/${position}`

export class ChunkCache {
  readonly #bytesMax: number
  readonly #nowMs: () => number
  readonly #byExtent = new Map<string, ReadonlyArray<Chunk>>()
  readonly #boundaries = new Map<string, ReadonlyArray<Boundary>>()
  /** The extent keys of all chunks, and when the unfinished ones were last used. Both start with the oldest. */
  readonly #keys = new Map<Chunk, string>()
  readonly #unfinished = new Map<Chunk, number>()
  #bytes = 0
  #unfinishedBytes = 0

  constructor(bytesMax: number, nowMs: () => number) {
    this.#bytesMax = bytesMax
    this.#nowMs = nowMs
  }

  /** Returns how much can be added without evicting a chunk that a reader still needs. */
  spareBytes(): number {
    for (const [chunk, usedMs] of this.#unfinished) {
      if (this.#nowMs() - usedMs < ABANDONED_MS) break
      this.#finish(chunk)
    }
    return this.#bytesMax - this.#unfinishedBytes
  }

  find(extent: Extent, offset: number): Chunk | undefined {
    const chunks = this.#byExtent.get(extentKey(extent))
    return chunks?.find(({ boundaries, end }) => boundaries[0]!.offset <= offset && offset < end.offset)
  }

  /** Returns the nearest known boundary at or below `offset`. */
  boundary(extent: Extent, offset: number): Boundary {
    const known = this.#boundaries.get(extentKey(extent)) ?? []
    return known.reduce((best, one) => (one.offset <= offset && one.offset > best.offset ? one : best), startOf(extent))
  }

  /** Notes that a reader of the chunk continues at `offset`. */
  use(chunk: Chunk, offset: number): void {
    this.#finish(chunk)
    if (offset >= chunk.end.offset) return
    this.#unfinished.set(chunk, this.#nowMs())
    this.#unfinishedBytes += this.#costOf(chunk)
  }

  /** Evicts finished chunks until `bytes` are free. */
  makeRoom(bytes: number): void {
    for (const old of this.#keys.keys()) {
      if (this.#bytes + bytes <= this.#bytesMax) return
      if (!this.#unfinished.has(old)) this.#evict(old)
    }
  }

  add(extent: Extent, chunk: Chunk): void {
    const key = extentKey(extent)
    for (const old of this.#byExtent.get(key) ?? []) if (old.damage !== undefined) this.#evict(old)
    this.#bytes += this.#costOf(chunk)
    this.makeRoom(0)
    while (this.#bytes > this.#bytesMax) this.#evict(this.#unfinished.keys().next().value!)
    this.#keys.set(chunk, key)
    this.#byExtent.set(key, [...(this.#byExtent.get(key) ?? []), chunk])
    this.use(chunk, -1)
    if (chunk.boundaries.length === 1 && chunk.end.position === extent.bytes) return
    const known = [...(this.#boundaries.get(key) ?? []), ...chunk.boundaries, chunk.end]
    this.#boundaries.delete(key)
    this.#boundaries.set(key, known.slice(-BOUNDARIES_MAX))
    if (this.#boundaries.size > INDEXED_EXTENTS_MAX) this.#boundaries.delete(this.#boundaries.keys().next().value!)
  }

  /** A batch of any size must fit, and must survive the next download. */
  #costOf({ bytes }: Chunk): number {
    return Math.floor(Math.min(Math.max(bytes.length, this.#bytesMax / CHUNKS_MAX), this.#bytesMax / 2))
  }

  #finish(chunk: Chunk): void {
    if (this.#unfinished.delete(chunk)) this.#unfinishedBytes -= this.#costOf(chunk)
  }

  #evict(chunk: Chunk): void {
    const key = this.#keys.get(chunk)!
    const others = this.#byExtent.get(key)!.filter((one) => one !== chunk)
    if (others.length === 0) this.#byExtent.delete(key)
    else this.#byExtent.set(key, others)
    this.#finish(chunk)
    this.#keys.delete(chunk)
    this.#bytes -= this.#costOf(chunk)
    assert(this.#bytes >= 0 && this.#unfinishedBytes >= 0, "the cache must count each chunk once")
    freeBuffer(chunk.bytes)
  }
}
