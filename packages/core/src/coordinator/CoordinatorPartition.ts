/**
 * Maps a key to a partition of a coordinator topic. The formula is Kafka's, so tools that compute the partition get the
 * same result.
 *
 * Java hashes UTF-16 code units, which is what `charCodeAt` returns. The partition is the absolute value of the hash
 * modulo the partition count. In Java, the absolute value of Integer.MIN_VALUE is negative, so Kafka uses 0 for it.
 */
import { assert } from "../base/Assert.ts"

/** Returns Java's `String.hashCode()` as an int32. */
export const javaStringHash = (text: string): number => {
  let hash = 0
  for (let i = 0; i < text.length; i++) hash = (Math.imul(31, hash) + text.charCodeAt(i)) | 0
  return hash
}

const INT32_MIN = -(2 ** 31)

export const coordinatorPartition = (key: string, partitions: number): number => {
  assert(partitions > 0, "a coordinator topic must have at least one partition")
  const hash = javaStringHash(key)
  return hash === INT32_MIN ? 0 : Math.abs(hash) % partitions
}

/**
 * The mapping used by data directories in format 2. It cleared the sign bit, which yields a different partition for
 * half of all keys.
 */
export const coordinatorPartitionOfFormat2 = (key: string, partitions: number): number =>
  (javaStringHash(key) & 0x7fffffff) % partitions
