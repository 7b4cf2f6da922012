/**
 * The partitioner that Kafka's Java clients use for keyed records: a murmur2 hash without its sign bit, modulo the
 * partition count. Other producers must use the same function, or records with the same key end up in different
 * partitions.
 */
const SEED = 0x9747b28c | 0
const M = 0x5bd1e995 | 0
const R = 24

/** Returns the hash as a signed 32-bit integer. */
export const murmur2 = (key: Uint8Array): number => {
  const { length } = key
  let hash = SEED ^ length
  let at = 0
  for (; length - at >= 4; at += 4) {
    let word = key[at]! | (key[at + 1]! << 8) | (key[at + 2]! << 16) | (key[at + 3]! << 24)
    word = Math.imul(word, M)
    word = Math.imul(word ^ (word >>> R), M)
    hash = Math.imul(hash, M) ^ word
  }
  const rest = length - at
  if (rest > 0) {
    if (rest === 3) hash ^= key[at + 2]! << 16
    if (rest >= 2) hash ^= key[at + 1]! << 8
    hash = Math.imul(hash ^ key[at]!, M)
  }
  hash = Math.imul(hash ^ (hash >>> 13), M)
  return hash ^ (hash >>> 15)
}

export const partitionOfKey = (key: Uint8Array, partitions: number): number => (murmur2(key) & 0x7fff_ffff) % partitions
