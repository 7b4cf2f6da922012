/**
 * Bounds the memory of loaded indexes, regardless of the number of partitions, by unloading the least recently used
 * ones.
 */
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"

export interface IndexedFile {
  readonly indexBytes: number
  /** Frees the indexes, which are reloaded when needed. Returns false if they cannot be freed now. */
  readonly unloadIndexes: () => boolean
}

/** The memory overhead of the objects around a loaded index. */
const OVERHEAD_BYTES = 512

export class SegmentFileIndexes {
  readonly #bytesMax: number
  /** The loaded files, least recently used first, each with the size it was charged. */
  readonly #loaded = new Map<IndexedFile, number>()
  #bytes = 0

  constructor(bytesMax = MEMORY.indexBytes) {
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  used(file: IndexedFile): void {
    this.forget(file)
    const bytes = file.indexBytes + OVERHEAD_BYTES
    this.#loaded.set(file, bytes)
    this.#bytes += bytes
    if (this.#bytes > this.#bytesMax) this.#evict(file)
  }

  forget(file: IndexedFile): void {
    const bytes = this.#loaded.get(file)
    if (bytes === undefined) return
    this.#loaded.delete(file)
    this.#bytes -= bytes
  }

  #evict(keep: IndexedFile): void {
    for (const file of this.#loaded.keys()) {
      if (this.#bytes <= this.#bytesMax) return
      if (file !== keep && file.unloadIndexes()) this.forget(file)
    }
  }
}
