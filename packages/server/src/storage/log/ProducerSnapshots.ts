/**
 * Writes and loads snapshots of a log's producer and transaction state. A small snapshot is part of its edit. A larger
 * one is a file, which the edit lists with its size and CRC-32.
 *
 * A large state is written one table at a time while the log keeps growing, so later tables may be newer than earlier
 * ones. Recovery evens that out by replaying the log from `fromOffset`, and replaying a batch twice has no effect.
 *
 * **Format** The length of the transactions i32, the transactions (`TransactionTable.encode`), and the producers
 * (`ProducerStateCodec`).
 */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import { concatBytes, readInt32, writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import type { SnapshotEntry } from "@chronik-effect/core/log/Edit.ts"
import type { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { encodedLength, encodeProducers } from "@chronik-effect/core/log/ProducerStateCodec.ts"
import { Effect } from "effect"
import { attemptDisk, type DiskError, readWhole, writeWhole } from "../../io/disk/Disk.ts"
import { snapshotName } from "../segment/Names.ts"
import { damageError } from "../segment/StorageError.ts"
import type { LogView } from "./StoreContext.ts"

/** The amount that is encoded per tick. */
const CHUNK_BYTES = 64 * 1024
/** The encoded size of a producer without batches, and of an aborted transaction. */
const ENTRY_BYTES_MIN = 20

/** Yields the encoded state in chunks. The first one has the transactions. */
export function* snapshotChunks(producers: ProducerState): Generator<Uint8Array> {
  // If a table is replaced by a larger one meanwhile, the old table still holds everything that is known now.
  const tables = [...producers.tables]
  const transactions = producers.transactions.isEmpty ? new Uint8Array(0) : producers.transactions.encode()
  let parts = [new Uint8Array(4), transactions]
  writeInt32(parts[0]!, 0, transactions.length)
  let length = transactions.length
  for (const table of tables) {
    if (length >= CHUNK_BYTES) {
      yield concatBytes(parts)
      parts = []
      length = 0
    }
    const bytes = new Uint8Array(encodedLength(table))
    length += encodeProducers(table, bytes, 0)
    parts.push(bytes)
  }
  yield concatBytes(parts)
}

export const snapshotPath = ({ context, segments }: LogView, id: number): string =>
  context.disk.join(segments.directory, snapshotName(id))

/** Returns a snapshot without producers, which has recovery rebuild the state from the batches from `offset` on. */
export const emptySnapshot = (offset: number): SnapshotEntry => ({
  fromOffset: offset,
  endOffset: offset,
  bytes: new Uint8Array(4)
})

/** Returns the state as of `offset` as an inline snapshot, or undefined if it is too large. */
export const inlineSnapshot = ({ producers, context }: LogView, offset: number): SnapshotEntry | undefined => {
  const bytesMax = context.inlineSnapshotBytesMax
  if ((producers.size + producers.transactions.aborted.length) * ENTRY_BYTES_MIN > bytesMax) return undefined
  const bytes = concatBytes([...snapshotChunks(producers)])
  return bytes.length > bytesMax ? undefined : { fromOffset: offset, endOffset: offset, bytes }
}

/** Writes and syncs the state as of `offset` on the calling thread. Throws `DiskError`. */
export const writeSnapshotNow = ({ producers, context, segments }: LogView, offset: number): SnapshotEntry => {
  const { disk } = context
  const id = context.nextFileId()
  const bytes = concatBytes([...snapshotChunks(producers)])
  segments.makeDirectory()
  context.claims.add(disk.join(segments.directory, snapshotName(id)))
  try {
    writeWhole(disk, segments.directory, snapshotName(id), bytes)
    disk.syncDirectory(context.directory)
  } catch (error) {
    for (const suffix of ["", ".tmp"]) context.garbage.remove(disk.join(segments.directory, snapshotName(id) + suffix))
    throw error
  }
  return { fromOffset: offset, endOffset: offset, stored: { id, size: bytes.length, crc: disk.crc32(bytes) } }
}

/** Writes and syncs the state in the thread pool. The file is garbage until an edit lists it. */
export const writeSnapshot = Effect.fnUntraced(function* (
  log: LogView,
  id: number
): Effect.fn.Return<SnapshotEntry, DiskError> {
  const { disk, handles } = log.context
  const path = snapshotPath(log, id)
  const fromOffset = log.manifest.state.endOffset
  const stored = { id, size: 0, crc: 0 }
  yield* attemptDisk(() => {
    log.segments.makeDirectory()
    log.context.claims.add(path)
    handles.get(path, true)
  })
  for (const bytes of snapshotChunks(log.producers)) {
    yield* handles.inPool(path, (file, done) => file.writeLater(bytes, 0, bytes.length, stored.size, done))
    stored.size += bytes.length
    stored.crc = disk.crc32(bytes, stored.crc)
  }
  yield* handles.inPool(path, (file, done) => file.datasync(done))
  handles.close(path)
  yield* log.segments.syncNames()
  return { fromOffset, endOffset: log.manifest.state.endOffset, stored }
})

/** Loads a snapshot into the empty state. Throws `StorageError` or `DiskError`, before it changes anything. */
export const loadSnapshot = (log: LogView, { bytes: inline, stored }: SnapshotEntry): void => {
  const { disk } = log.context
  const bytes = stored === undefined ? inline! : readWhole(disk, snapshotPath(log, stored.id)).subarray(0, stored.size)
  if (stored !== undefined && (bytes.length < stored.size || disk.crc32(bytes) !== stored.crc)) {
    throw damageError(snapshotPath(log, stored.id), "the producer snapshot has an invalid checksum")
  }
  if (costlyAssertions) assert(log.producers.size === 0, "a snapshot must be loaded into an empty state")
  const producersAt = 4 + readInt32(bytes, 0)
  if (producersAt > 4) log.producers.transactions.decode(bytes.subarray(4, producersAt))
  log.producers.add(bytes.subarray(producersAt))
}
