/**
 * The commit ring keeps the newest 64 to 80 MiB of the write-ahead log (WAL) in memory, in five chunks that are used in
 * rotation.
 *
 * It serves as commit buffer, replication buffer and tail cache at once: bytes are copied in once and read as views. An
 * address is in chunk `floor(address / chunkBytes) % 5`, at position `address % chunkBytes`. A chunk is allocated on
 * first use, and its pages are touched as it fills.
 *
 * A view is valid until the ring wraps around to its chunk. A reader that needs the view longer takes a lease. When the
 * ring reaches a leased chunk, it detaches that chunk and allocates a new one, so a stalled reader blocks nothing. Once
 * `DETACHED_CHUNKS_MAX` chunks are detached, leases are denied and readers must copy.
 *
 * With little memory, the ring reuses a chunk as soon as it has `chunksKept` and that chunk is on disk.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { alignUp } from "@chronik-effect/core/wal/Block.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import type { Lease } from "../../io/net/Slabs.ts"
import { type ChunkMemory, freshChunks } from "./SpareChunks.ts"

/** One more than a segment has, so that a segment that was just sealed can be flushed without a read per batch. */
export const RING_CHUNKS = 5
export const DETACHED_CHUNKS_MAX: number = MEMORY.leasedRingChunks

interface Chunk {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** The address of the chunk's first byte. */
  base: number
  leases: number
  detached: boolean
}

export class CommitRing {
  readonly chunkBytes: number
  readonly #mask: number
  readonly #chunks: Array<Chunk | undefined> = new Array(RING_CHUNKS).fill(undefined)
  readonly #memory: ChunkMemory
  readonly #chunksKept: number
  #detached = 0
  #entered = 0

  constructor(chunkBytes: number, memory: ChunkMemory = freshChunks, chunksKept: number = MEMORY.ringChunks) {
    assert(Number.isInteger(Math.log2(chunkBytes)), "the size of a chunk must be a power of two")
    this.#chunksKept = chunksKept
    this.#memory = memory
    this.chunkBytes = chunkBytes
    this.#mask = chunkBytes - 1
  }

  get detachedChunks(): number {
    return this.#detached
  }

  chunkAt(address: number): Uint8Array {
    return this.#chunkOf(address).bytes
  }

  /** Returns a view of the same bytes as `chunkAt`. */
  dataViewAt(address: number): DataView {
    return this.#chunkOf(address).view
  }

  positionAt(address: number): number {
    // `&` converts the address to 32 bits, which is safe because only the low bits are needed.
    return address & this.#mask
  }

  holds(address: number, length: number): boolean {
    const chunk = this.#chunks[this.#slotOf(address)]
    return chunk !== undefined && address >= chunk.base && address + length <= chunk.base + this.chunkBytes
  }

  /** Starts the chunk at `base`. It replaces the chunk five positions earlier, whose bytes must already be on disk. */
  enter(base: number, durableAddress = 0): void {
    assert(base % this.chunkBytes === 0, "the ring must be entered at the start of a chunk")
    const slot = this.#slotOf(base)
    const old = this.#chunks[slot] ?? this.#takeOldest(durableAddress)
    assert(old === undefined || old.base < base, "the ring must replace only an older chunk")
    if (old !== undefined && old.leases > 0) {
      old.detached = true
      this.#detached++
    }
    if (old === undefined || old.detached) {
      const bytes = this.#memory.take(this.chunkBytes)
      this.#chunks[slot] = { bytes, view: new DataView(bytes.buffer), base, leases: 0, detached: false }
    } else {
      old.base = base
      this.#chunks[slot] = old
    }
    this.#entered++
  }

  /** Removes and returns the oldest chunk, if the ring has enough chunks and that one is on disk. */
  #takeOldest(durableAddress: number): Chunk | undefined {
    const chunks = this.#chunks.filter((chunk) => chunk !== undefined)
    if (chunks.length < this.#chunksKept) return undefined
    const oldest = chunks.reduce((a, b) => (a.base < b.base ? a : b))
    if (oldest.base + this.chunkBytes > durableAddress) return undefined
    this.#chunks[this.#chunks.indexOf(oldest)] = undefined
    return oldest
  }

  lease(address: number): Lease | undefined {
    if (this.#detached >= DETACHED_CHUNKS_MAX || !this.holds(address, 0)) return undefined
    const chunk = this.#chunkOf(address)
    chunk.leases++
    let isHeld = true
    return {
      release: () => {
        if (!isHeld) return
        isHeld = false
        assert(chunk.leases > 0, "a chunk must count each of its leases")
        if (--chunk.leases === 0 && chunk.detached) this.#detached--
      }
    }
  }

  /**
   * Gives the memory back if the log, which ends at `end`, never left its first chunk. The ring then holds nothing. A
   * chunk that was entered twice has older bytes beyond `end`.
   */
  close(end: number): void {
    const chunk = this.#chunks.find((one) => one !== undefined)
    if (chunk === undefined || this.#entered > 1 || chunk.leases > 0 || this.#memory === freshChunks) return
    this.#chunks.fill(undefined)
    this.#memory.giveBack(chunk.bytes, alignUp(end) - chunk.base)
  }

  #slotOf(address: number): number {
    return Math.floor(address / this.chunkBytes) % RING_CHUNKS
  }

  #chunkOf(address: number): Chunk {
    const chunk = this.#chunks[this.#slotOf(address)]
    assert(chunk !== undefined, "a chunk of the ring must be entered before it is used")
    return chunk
  }
}
