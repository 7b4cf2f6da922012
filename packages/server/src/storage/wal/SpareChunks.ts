/**
 * Hands the WAL's large buffers from one in-memory node to the next in the same process.
 *
 * A test suite starts and stops many nodes that each write very little. A new 16 MiB buffer for each of them has to be
 * zeroed and triggers garbage collections, which together take a third of the startup time. Spare buffers are held
 * weakly, so a process that starts no further node gets the memory back.
 */

/** A source of zeroed buffers. */
export interface ChunkMemory {
  readonly take: (bytes: number) => Uint8Array
  /** Takes a buffer back. It must be zero from `usedBytes` on, and nothing may access it any more. */
  readonly giveBack: (chunk: Uint8Array, usedBytes: number) => void
}

export const freshChunks: ChunkMemory = { take: (bytes) => new Uint8Array(bytes), giveBack: () => {} }

/** Enough for a cluster. */
const SPARES_MAX = 8
const spares: Array<WeakRef<Uint8Array>> = []

export const spareChunks: ChunkMemory = {
  take: (bytes) => {
    for (let spare = spares.pop(); spare !== undefined; spare = spares.pop()) {
      const chunk = spare.deref()
      if (chunk?.length === bytes) return chunk
    }
    return new Uint8Array(bytes)
  },
  giveBack: (chunk, usedBytes) => {
    if (spares.length < SPARES_MAX) spares.push(new WeakRef(chunk.fill(0, 0, usedBytes)))
  }
}
