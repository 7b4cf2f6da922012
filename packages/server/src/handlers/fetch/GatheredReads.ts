/**
 * Copies a partition's records into a single buffer, where that is better than sending the views that were read.
 *
 * Records are normally views of the commit ring (the in-memory buffer of the newest WAL records) or of pooled read
 * buffers. They are copied in two cases:
 * - The records consist of many small slices. A system call that gathers 1,000 slices costs more than the copy.
 * - The records would pin much larger pooled buffers while buffers are scarce. With the copy, a client that does not
 *   read its response holds only the bytes that it requested.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Read } from "../../storage/log/LogReader.ts"
import { BUFFER_BYTES } from "../../storage/segment/SegmentFileBuffers.ts"

/** Slices are copied into one buffer if their mean size is at most this. */
const GATHERED_SLICE_BYTES_MAX = 8 * 1024

export const isScattered = ({ slices, bytes }: Read): boolean =>
  slices.length > 1 && bytes / slices.length <= GATHERED_SLICE_BYTES_MAX

/** Whether the records fill less than half of the buffers that they pin, while half of the pool is already in use. */
const pinsTooMuch = (read: Read, { store }: Partition): boolean =>
  store.context.buffers.scarce && read.bytes < read.pinnedBytes / 2

/** Returns a copy with one slice, and releases the original. A large copy uses the pool, because fresh memory is slow. */
export const copyOf = (read: Read, { store }: Partition): Read => {
  const buffer = read.bytes < BUFFER_BYTES / 2 ? undefined : store.context.buffers.lease(read.bytes)
  const whole = buffer?.bytes.subarray(0, read.bytes) ?? Buffer.allocUnsafe(read.bytes)
  let at = 0
  for (const slice of read.slices) {
    whole.set(slice, at)
    at += slice.length
  }
  assert(at === whole.length, "a copy must overwrite all of its reused memory")
  for (const lease of read.leases) lease.release()
  return { ...read, slices: [whole], leases: buffer ? [buffer] : [], pinnedBytes: buffer?.bytes.length ?? 0 }
}

/** Returns the read itself, or a copy that replaces it. */
export const gathered = (read: Read, partition: Partition): Read =>
  isScattered(read) || pinsTooMuch(read, partition) ? copyOf(read, partition) : read
