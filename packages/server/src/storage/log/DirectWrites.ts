/**
 * Direct writes: a large batch is written only once, straight to its partition's segment file, and the WAL gets only a
 * `Placed` record that points to it.
 *
 * The group commit that contains this record is durable only when the segment file has been synced too. The partition's
 * earlier small batches, which are still in the commit ring (the in-memory buffer of the newest WAL records), are
 * written to the file along with the large batch. Afterwards, all these batches are ordinary flushed data to `read`,
 * retention and the flusher.
 *
 * **After a crash**, the end of such a file cannot be trusted, because unsynced writes may be partly present. A direct
 * write is therefore allowed only if the WAL holds a record that states where this partition's files end: a truncation
 * at the log end, or an earlier `Placed`. That record must be durable, and must stay until a newer one is durable.
 * `DirectWriteRecovery` reads these records back.
 *
 * A batch goes through the WAL as usual if there is no such record, if the flusher or the cleaner is using the files,
 * or if the file write fails. It also goes through the WAL if too much unflushed data precedes it. The flusher is then
 * asked to move that data; otherwise, under a steady load, no later batch would ever be written directly.
 */
import { DIRECT_RECORD_BYTES, writeDirectRecord } from "@chronik-effect/core/log/WalRecords.ts"
import {
  endOffset as endOffsetOf,
  HEADER_BYTES,
  setBaseOffset,
  setPartitionLeaderEpoch
} from "@chronik-effect/core/record/RecordBatch.ts"
import { DiskError } from "../../io/Disk.ts"
import { leavesSpace } from "../directory/Reserve.ts"
import type { ExtraSync } from "../wal/Wal.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { rollsWith } from "./PartitionStoreSegments.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import { StorageError } from "./SegmentsContext.ts"
import { SegmentsWriter } from "./SegmentsWriter.ts"

/** From this size on, an extra sync is cheaper than writing the batch twice. */
export const DIRECT_BYTES_MIN = 256 * 1024
/** The limits on earlier batches that are copied from the ring with a direct write, all in one tick. */
const PRECEDING_BYTES_MAX = 32 * 1024 * 1024
const PRECEDING_BATCHES_MAX = 256
/** The size of a `Placed` record, including its header. */
const RECORD_BYTES = DIRECT_RECORD_BYTES + 16
const RECORDS_MAX = 8

/** The result if the batch has to go through the WAL. */
export const NOT_DIRECT = -2

const NO_BUFFER = new Uint8Array(0)

/** Tracks the WAL records that state where a partition's files end. */
export class DirectWriteBounds {
  /**
   * The addresses of the record known to be durable, of the next record to become durable, and of the newest record.
   */
  durable = -1
  next = -1
  newest = -1

  add(address: number): void {
    this.newest = address
    if (this.next < 0) this.next = address
  }

  /** Returns whether a durable record exists at or above `from`. */
  hasDurableRecord(from: number, durableAddress: number): boolean {
    if (this.next >= 0 && this.next < durableAddress) {
      this.durable = this.next
      this.next = this.newest > this.next ? this.newest : -1
    }
    return this.durable >= from
  }
}

/** The content of one `Placed` record that is yet to be written. */
interface DirectRecord {
  readonly file: SegmentFile
  readonly from: number
  /** The header of the last batch written to the file. */
  readonly header: Uint8Array
  /** Whether the file is new, so that its name must be synced too. */
  readonly created: boolean
}

/**
 * Writes the batch `bytes[start, end)` directly to the files, setting its base offset and epoch in place. Returns the
 * address of its WAL record, -1 if there is no space (wait and retry), or `NOT_DIRECT` if nothing was done.
 */
export const writeDirect = (
  store: PartitionStore,
  bytes: Uint8Array,
  start: number,
  end: number,
  baseOffset: number,
  epoch: number,
  writeSequence: number
): number => {
  const { wal, disk, directory } = store.context
  if (baseOffset !== store.logEndOffset || !areFilesAvailable(store)) return NOT_DIRECT
  const preceding = precedingBytes(store)
  if (preceding < 0 && leavesSpace(disk, directory, PRECEDING_BYTES_MAX)) store.context.onBacklog(store)
  if (!isBounded(store) || preceding < 0) return NOT_DIRECT
  const written = preceding + end - start
  // If disk space is low, use the WAL: its space is already allocated, and startup needs some free space.
  if (!leavesSpace(disk, directory, written)) return NOT_DIRECT
  if (!wal.canReserveDirect(written, RECORDS_MAX * RECORD_BYTES)) return -1
  setBaseOffset(bytes, start, baseOffset)
  setPartitionLeaderEpoch(bytes, start, epoch)
  const endOffset = endOffsetOf(bytes, start)
  const parts = writeAll(store, bytes, start, end)
  if (parts === undefined) return NOT_DIRECT
  const names = namesToSync(store, parts)
  let address = -1
  for (const [i, { file, from, header }] of parts.entries()) {
    const isLast = i === parts.length - 1
    const extraSyncs = isLast ? [syncOf(store, file), ...names] : [syncOf(store, file)]
    address = wal.reserveDirect(
      store.logId,
      DIRECT_RECORD_BYTES,
      isLast ? writeSequence : 0,
      isLast ? written : 0,
      extraSyncs
    )
    writeDirectRecord(wal.chunkAt(address), wal.positionAt(address), file.baseOffset, from, header, 0)
  }
  store.registerDirectWrite(endOffset, address, epoch)
  store.bounds!.add(address)
  store.context.directBytes += end - start
  return address
}

/**
 * Returns the size of the batches that are only in the ring. Returns -1 if there are too many, if any has left the
 * ring, or if their WAL segment is being flushed.
 */
const precedingBytes = ({ index, context }: PartitionStore): number => {
  if (index.size > PRECEDING_BATCHES_MAX) return -1
  let bytes = 0
  for (let i = 0; i < index.size; i++) {
    if (index.address(i) < context.flushingBelow) return -1
    if (context.wal.view(index.address(i), index.length(i)) === undefined) return -1
    bytes += index.length(i)
  }
  return bytes <= PRECEDING_BYTES_MAX ? bytes : -1
}

const areFilesAvailable = ({ segments, isFlushing, identity }: PartitionStore): boolean =>
  !segments.isAbandoned &&
  !isFlushing &&
  !segments.hasTruncations &&
  segments.unfinished.length === 0 &&
  !identity.settings().compacts

const isBounded = (store: PartitionStore): boolean => {
  const { context } = store
  store.bounds ??= new DirectWriteBounds()
  if (store.bounds.hasDurableRecord(context.flushingBelow, context.wal.durableAddress())) return true
  if (store.bounds.next < context.flushingBelow) {
    const address = store.noteEnd()
    if (address >= 0) {
      store.bounds.next = -1
      store.bounds.add(address)
    }
  }
  return false
}

/** Writes the earlier batches and the large batch. Returns undefined if that is not possible. */
const writeAll = (
  store: PartitionStore,
  bytes: Uint8Array,
  start: number,
  end: number
): ReadonlyArray<DirectRecord> | undefined => {
  const { index, segments, context } = store
  let writer: SegmentsWriter | undefined
  try {
    const rolls = rollsWith(store, bytes, start, end - start)
    if (rolls.segments.length > RECORDS_MAX) return undefined
    const settings = store.identity.settings()
    writer = new SegmentsWriter(segments, settings, (offset) => rolls.startsAt(offset), NO_BUFFER)
    const parts: Array<DirectRecord> = []
    for (let i = 0; i < index.size; i++) {
      const batch = context.wal.view(index.address(i), index.length(i))
      if (batch === undefined) {
        discard(store, writer)
        return undefined
      }
      addBatch(writer, parts, batch, 0, batch.length)
    }
    addBatch(writer, parts, bytes, start, end - start)
    writer.confirm(false)
    return parts
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof StorageError)) throw error
    // Fall back to the WAL without logging. The flusher will hit the same error and report it.
    if (writer !== undefined) discard(store, writer)
    return undefined
  } finally {
    store.rolls = undefined
  }
}

const addBatch = (
  writer: SegmentsWriter,
  parts: Array<DirectRecord>,
  bytes: Uint8Array,
  pos: number,
  size: number
): void => {
  writer.add(bytes, pos, size)
  const { file, position } = writer.end
  const last = parts.at(-1)
  const header = bytes.subarray(pos, pos + HEADER_BYTES)
  const from = position - size
  if (last?.file === file) parts[parts.length - 1] = { ...last, header }
  else parts.push({ file, from, header, created: from === 0 })
}

const discard = (store: PartitionStore, writer: SegmentsWriter): void => {
  try {
    writer.discard()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    store.context.report(
      `Cannot roll back a failed write to the files in ${store.segments.directory}. ${error.message}`
    )
  }
}

const syncOf = ({ context: { handles } }: PartitionStore, { logPath }: SegmentFile): ExtraSync => {
  const handle = handles.pin(logPath)
  return { path: logPath, sync: (done) => handle.datasync(done), release: () => handles.unpin(logPath, handle) }
}

const namesToSync = (
  { segments, context }: PartitionStore,
  parts: ReadonlyArray<DirectRecord>
): ReadonlyArray<ExtraSync> => {
  const { disk } = context
  const namesIn = (path: string): ExtraSync => ({
    path,
    sync: (done) => disk.syncDirectoryLater(path, done),
    release: () => {}
  })
  if (segments.directoryExists && segments.namesRecovered && !parts.some(({ created }) => created)) return []
  const names = [namesIn(segments.directory)]
  if (!segments.directoryExists) names.push(namesIn(context.directory), namesIn(context.dataDirectory))
  segments.directoryExists = true
  segments.namesRecovered = true
  return names
}
