/**
 * A fixed-size map from each key to its latest offset, used for one compaction pass.
 *
 * As in Kafka, keys are stored as fingerprints, so every key takes one 12-byte slot whatever its length. Ten million
 * keys fit in the default memory. Each additional pass reads the whole log again, so the slot size determines how
 * compaction scales with the number of keys.
 *
 * ```
 * slot = offset - base + 1, in as few bits as needed (0: free) | fingerprint, the rest of the 96 bits: 64 or more
 * ```
 * Two keys collide only if their fingerprints match and they land in the same run of slots, whose position comes from
 * 32 more hash bits. With ten million keys that happens once in 10^13 passes, whereas a disk flips a bit once in 10^5
 * such passes. `seed` prevents clients from searching for colliding keys, and from choosing keys that all hash to the
 * same position.
 *
 * The map never resizes. Slots are allocated once for the number of possible offsets, and untouched slots use no
 * physical memory. When the map is full, `put` returns false; the pass then ends there, and the next pass continues
 * from that offset.
 */
import { assert } from "../base/Assert.ts"

const SLOT_WORDS = 3
const SLOT_BYTES = 4 * SLOT_WORDS
const SLOTS_MIN = 16
/**
 * The maximum load factor, like Kafka's `log.cleaner.io.buffer.load.factor`. Higher makes lookups slow; lower wastes
 * memory.
 */
const LOAD_MAX = 0.9
/** The load factor to use if there is enough memory. */
const LOAD_WANTED = 0.6
const SLOTS_MAX = 2 ** 28
const RELATIVE_MAX = 2 ** 32 - 1

export class OffsetMap {
  readonly #words: Int32Array
  readonly #slots: number
  /** The number of distinct keys that fit. */
  readonly sizeMax: number
  readonly #baseOffset: number
  /** The largest offset minus `baseOffset`, plus 1. */
  readonly #relativeMax: number
  /** The bits of a slot's first word that hold the offset. */
  readonly #offsetMask: number
  readonly #seed: number
  /** Scratch space for the last hashed key: its starting slot and its fingerprint. */
  readonly #key = new Int32Array(4)
  #size = 0

  /** Creates a map for offsets in [baseOffset, endOffset). */
  constructor(memoryBytesMax: number, baseOffset: number, endOffset: number, seed: number) {
    assert(endOffset >= baseOffset, "the end offset of a pass must not be below its base offset")
    const count = endOffset - baseOffset
    const slotsMax = Math.min(SLOTS_MAX, Math.floor(memoryBytesMax / SLOT_BYTES))
    this.#slots = Math.max(SLOTS_MIN, Math.min(slotsMax, Math.ceil(count / LOAD_WANTED)))
    this.#words = new Int32Array(this.#slots * SLOT_WORDS)
    this.sizeMax = Math.floor(this.#slots * LOAD_MAX)
    assert(this.sizeMax < this.#slots, "a full map must keep a free slot, at which a search ends")
    this.#baseOffset = baseOffset
    this.#relativeMax = Math.min(count, RELATIVE_MAX)
    const offsetBits = 32 - Math.clz32(this.#relativeMax)
    this.#offsetMask = offsetBits === 32 ? -1 : (1 << offsetBits) - 1
    this.#seed = seed | 0
  }

  /** The number of distinct keys. */
  get size(): number {
    return this.#size
  }
  get memoryBytes(): number {
    return this.#words.byteLength
  }

  /**
   * Records that the key at `bytes[start, start + length)` was written at `offset`. Returns false if the map is full.
   */
  put(bytes: Uint8Array, start: number, length: number, offset: number): boolean {
    const relative = offset - this.#baseOffset + 1
    assert(relative > 0, "a key's offset must be within the range of the pass")
    if (relative > this.#relativeMax) return false
    const at = this.#find(bytes, start, length)
    const words = this.#words
    const storedOffset = (words[at]! & this.#offsetMask) >>> 0
    assert(relative > storedOffset, "the offsets of a key must increase")
    const key = this.#key
    if (storedOffset === 0) {
      if (this.#size === this.sizeMax) return false
      this.#size++
      words[at + 1] = key[2]!
      words[at + 2] = key[3]!
    }
    words[at] = (key[1]! & ~this.#offsetMask) | relative
    return true
  }

  /** Returns the latest offset recorded for the key, or -1 if there is none. */
  get(bytes: Uint8Array, start: number, length: number): number {
    const relative = (this.#words[this.#find(bytes, start, length)]! & this.#offsetMask) >>> 0
    return relative === 0 ? -1 : relative - 1 + this.#baseOffset
  }

  /** Returns the index in `#words` of the key's slot, or of the free slot where it belongs. */
  #find(bytes: Uint8Array, start: number, length: number): number {
    const key = this.#key
    fingerprint(bytes, start, length, this.#seed, key)
    const words = this.#words
    const end = words.length
    const first = key[1]! & ~this.#offsetMask
    const second = key[2]!
    const third = key[3]!
    let at = Math.floor((key[0]! >>> 0) * (this.#slots / 2 ** 32)) * SLOT_WORDS
    while (true) {
      const word = words[at]!
      if (word === 0) return at
      if ((word & ~this.#offsetMask) === first && words[at + 1] === second && words[at + 2] === third) return at
      at += SLOT_WORDS
      if (at === end) at = 0
    }
  }
}

/**
 * Hashes a key to 128 bits, in the style of Murmur3. There are four lanes, each with its own multipliers and each mixed
 * with a neighbor, so that no difference between two keys cancels out in all lanes.
 */
export const fingerprint = (bytes: Uint8Array, start: number, length: number, seed: number, into: Int32Array): void => {
  let a = seed ^ 0x243f_6a88
  let b = seed ^ 0x85a3_08d3
  let c = seed ^ 0x1319_8a2e
  let d = seed ^ 0x0370_7344
  const end = start + length
  for (let at = start; at <= end; at += 4) {
    // The last word holds the remaining 0 to 3 bytes and their count.
    const word =
      at + 4 <= end
        ? bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
        : lastWord(bytes, at, end)
    a ^= Math.imul(rotateLeft(Math.imul(word, 0x239b_961b), 15), 0xab0e_9789 | 0)
    a = (Math.imul(rotateLeft(a, 19) + b, 5) + 0x561c_cd1b) | 0
    b ^= Math.imul(rotateLeft(Math.imul(word, 0xab0e_9789 | 0), 16), 0x38b3_4ae5)
    b = (Math.imul(rotateLeft(b, 17) + c, 5) + 0x0bca_a747) | 0
    c ^= Math.imul(rotateLeft(Math.imul(word, 0x38b3_4ae5), 17), 0xa1e3_8b93 | 0)
    c = (Math.imul(rotateLeft(c, 15) + d, 5) + 0x96cd_1c35) | 0
    d ^= Math.imul(rotateLeft(Math.imul(word, 0xa1e3_8b93 | 0), 18), 0x239b_961b)
    d = (Math.imul(rotateLeft(d, 13) + a, 5) + 0x32ac_3b17) | 0
  }
  a = finalMix(a ^ length)
  b = finalMix(b + a)
  c = finalMix(c + b)
  d = finalMix(d + c)
  into[0] = a + d
  into[1] = b + d
  into[2] = c + d
  into[3] = d
}

const lastWord = (bytes: Uint8Array, start: number, end: number): number => {
  let rest = end - start
  for (let at = start; at < end; at++) rest = (rest << 8) | bytes[at]!
  return rest
}

const rotateLeft = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits))

const finalMix = (word: number): number => {
  let hash = Math.imul(word ^ (word >>> 16), 0x85eb_ca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35)
  return hash ^ (hash >>> 16)
}
