/**
 * Snapshots of a partition's producer state. They are written alternately to `producers.0` and `producers.1` in its
 * directory, so a torn write leaves the other file intact.
 *
 * The flusher writes and syncs a snapshot before batches with producer ids leave the WAL. A snapshot may be ahead of
 * the segment files, but never behind them. A large state is written one table at a time while the log keeps growing,
 * so later tables may be newer than earlier ones. Recovery evens that out by replaying the log from `fromOffset`, and
 * replaying a batch twice has no effect.
 *
 * **Format** The header is written last.
 * - magic "CEPU", i32
 * - CRC-32 of the body followed by the rest of the header, u32
 * - `fromOffset`, i64: every batch below it is in the state
 * - `endOffset`, i64: no batch at or above it is in the state
 * - length of the producers, i64, and length of the transactions, i64
 * - body: the transactions as of `fromOffset`, then the producers
 *
 * A `fromOffset` of 0 means that a leader supplied the state for a log that is reset to `endOffset`. Such a snapshot
 * reaches the disk before the WAL records the reset, so it is invalid for a log that starts earlier.
 *
 * Before data format 5, the magic was "CEPT", without the transactions and their length. Before format 3, the header
 * was magic "CEPS" i32, CRC-32 u32 of the rest, one i64 for both offsets, and count i32.
 */
import { readInt32, readInt64, readUint32, writeInt32, writeInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { encodedLength, encodeProducers } from "@chronik-effect/core/log/ProducerStateCodec.ts"
import type { ProducerTable } from "@chronik-effect/core/log/ProducerTable.ts"
import { Effect } from "effect"
import { type Disk, DiskError, type DiskFile, readWhole } from "../../io/Disk.ts"
import type { WalFailed } from "../wal/Wal.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { Segments } from "./Segments.ts"

const MAGIC = 0x43_45_50_55
const MAGIC_BEFORE_TRANSACTIONS = 0x43_45_50_54
const MAGIC_BEFORE_TABLES = 0x43_45_50_53
const HEADER_BYTES = 40
const HEADER_BYTES_BEFORE_TRANSACTIONS = 32
const HEADER_BYTES_BEFORE_TABLES = 16
const NAMES = ["producers.0", "producers.1"] as const
/** The amount that is encoded per tick. A larger state is written in the thread pool. */
const CHUNK_BYTES = 64 * 1024
/**
 * The `fromOffset` of a state that a leader supplied. It is unambiguous, because any other state at offset 0 is empty.
 */
const FROM_LEADER = 0

export interface ProducerSnapshot {
  readonly path: string
  /** Every batch below this offset is in the state. */
  readonly fromOffset: number
  /** No batch at or above this offset is in the state. */
  readonly endOffset: number
  /** The input for `ProducerState.add`, or undefined if the file is damaged or incomplete. */
  readonly producers: Uint8Array | undefined
  /** The input for `TransactionTable.decode`, or undefined if there had never been a transaction. */
  readonly transactions: Uint8Array | undefined
}

/** Reads the snapshot files that exist, newest first. Throws `DiskError`. */
export const readSnapshots = (
  segments: Segments,
  logStartOffset = Number.POSITIVE_INFINITY
): ReadonlyArray<ProducerSnapshot> => {
  const { disk } = segments.context
  const paths = NAMES.map((name) => disk.join(segments.directory, name)).filter((path) => disk.exists(path))
  const snapshots = paths.map((path) => {
    const snapshot = readSnapshot(disk, path)
    if (snapshot.fromOffset !== FROM_LEADER) return snapshot
    return snapshot.endOffset > logStartOffset
      ? unusableSnapshot(path)
      : { ...snapshot, fromOffset: snapshot.endOffset }
  })
  return snapshots.sort((a, b) => b.endOffset - a.endOffset)
}

const unusableSnapshot = (path: string): ProducerSnapshot => ({
  path,
  fromOffset: -1,
  endOffset: -1,
  producers: undefined,
  transactions: undefined
})

const readSnapshot = (disk: Disk["Service"], path: string): ProducerSnapshot => {
  const bytes = readWhole(disk, path)
  const damaged = unusableSnapshot(path)
  if (bytes.length < HEADER_BYTES_BEFORE_TABLES) return damaged
  if (readInt32(bytes, 0) === MAGIC_BEFORE_TABLES) {
    if (disk.crc32(bytes.subarray(8)) !== readUint32(bytes, 4)) return damaged
    const endOffset = readInt64(bytes, 8)
    const producers = bytes.subarray(HEADER_BYTES_BEFORE_TABLES + 4)
    return { path, fromOffset: endOffset, endOffset, producers, transactions: undefined }
  }
  const magic = readInt32(bytes, 0)
  const headerBytes = magic === MAGIC ? HEADER_BYTES : HEADER_BYTES_BEFORE_TRANSACTIONS
  if (bytes.length < headerBytes || (magic !== MAGIC && magic !== MAGIC_BEFORE_TRANSACTIONS)) return damaged
  const producersAt = headerBytes + (magic === MAGIC ? readInt64(bytes, 32) : 0)
  const end = producersAt + readInt64(bytes, 24)
  const crc = disk.crc32(bytes.subarray(8, headerBytes), disk.crc32(bytes.subarray(headerBytes, end)))
  if (crc !== readUint32(bytes, 4)) return damaged
  return {
    path,
    fromOffset: readInt64(bytes, 8),
    endOffset: readInt64(bytes, 16),
    producers: bytes.subarray(producersAt, end),
    transactions: producersAt > headerBytes ? bytes.subarray(headerBytes, producersAt) : undefined
  }
}

interface Chunk {
  readonly bytes: Uint8Array
  readonly at: number
}

/** A snapshot that is being written: first the transactions, then each table, then the header. */
class SnapshotWrite {
  readonly file: DiskFile
  readonly #disk: Disk["Service"]
  readonly #fromOffset: number
  /**
   * The producer tables when the snapshot started. If a table is replaced by a larger one meanwhile, the old table
   * still holds everything that was known at the start.
   */
  readonly #tables: ReadonlyArray<ProducerTable>
  /** The encoded transactions, until they are written. */
  #transactions: Uint8Array | undefined
  readonly #transactionsBytes: number
  #nextTable = 0
  #at = HEADER_BYTES
  #crc = 0

  constructor(store: PartitionStore, fromOffset = store.logEndOffset) {
    const { segments } = store
    this.#disk = segments.context.disk
    this.#fromOffset = fromOffset
    this.#tables = [...store.producers.tables]
    const { transactions } = store.producers
    this.#transactions = transactions.isEmpty ? undefined : transactions.encode()
    this.#transactionsBytes = this.#transactions?.length ?? 0
    const path = this.#disk.join(segments.directory, olderName(segments))
    if (segments.isAbandoned) throw new DiskError({ operation: "open", path, code: "ENOENT" })
    // Have the directory synced for a new file. A synced file is lost if its name is not durable, and without a
    // snapshot, recovery assumes that the files contain no producers.
    if (!this.#disk.exists(path)) segments.namesUnsynced = true
    this.file = this.#disk.open(path, "create")
  }

  /**
   * Returns the next chunk: first the transactions, then tables up to about `CHUNK_BYTES`. Returns undefined at the
   * end.
   */
  next(): Chunk | undefined {
    const transactions = this.#transactions
    this.#transactions = undefined
    if (transactions !== undefined) return this.#chunk(transactions)
    if (this.#nextTable === this.#tables.length) return undefined
    const first = this.#nextTable
    let length = 0
    while (this.#nextTable < this.#tables.length && length < CHUNK_BYTES) {
      length += encodedLength(this.#tables[this.#nextTable++]!)
    }
    const bytes = new Uint8Array(length)
    let pos = 0
    for (const table of this.#tables.slice(first, this.#nextTable)) pos = encodeProducers(table, bytes, pos)
    return this.#chunk(bytes)
  }

  #chunk(bytes: Uint8Array): Chunk {
    const at = this.#at
    this.#at += bytes.length
    this.#crc = this.#disk.crc32(bytes, this.#crc)
    return { bytes, at }
  }

  finish(endOffset: number): void {
    const header = new Uint8Array(HEADER_BYTES)
    writeInt32(header, 0, MAGIC)
    writeInt64(header, 8, this.#fromOffset)
    writeInt64(header, 16, endOffset)
    writeInt64(header, 24, this.#at - HEADER_BYTES - this.#transactionsBytes)
    writeInt64(header, 32, this.#transactionsBytes)
    writeInt32(header, 4, this.#disk.crc32(header.subarray(8), this.#crc))
    this.file.write(header, 0, header.length, 0)
  }
}

/**
 * Overwrites the older snapshot with the current state, over several event-loop ticks. The caller syncs and closes the
 * file.
 *
 * **Errors** `DiskError`. The other snapshot is unchanged.
 */
export const writeSnapshot = Effect.fnUntraced(function* (
  store: PartitionStore
): Effect.fn.Return<DiskFile, DiskError | WalFailed> {
  if (!store.segments.snapshotRecovered) yield* syncNewerLater(store.segments)
  while (true) {
    // A truncation must be durable before the snapshot is. Otherwise recovery would find the old batches in the log and
    // the new ones in the snapshot.
    const { rewinds } = store.producers
    if (store.durableRewinds !== rewinds) yield* store.context.wal.awaitDurable
    store.durableRewinds = rewinds
    const write = yield* attemptDisk(() => new SnapshotWrite(store))
    const isComplete = yield* writeTables(store, write).pipe(
      Effect.onError(() => Effect.sync(() => write.file.close()))
    )
    if (isComplete || store.deleted) return write.file
    write.file.close()
  }
})

/**
 * Writes the snapshot. Returns false, without writing the header, if the log was truncated meanwhile, because a part
 * already written may describe removed batches.
 */
const writeTables = Effect.fnUntraced(function* (store: PartitionStore, write: SnapshotWrite) {
  for (let chunk = write.next(); chunk !== undefined; chunk = write.next()) {
    const { bytes, at } = chunk
    if (bytes.length < CHUNK_BYTES) yield* attemptDisk(() => write.file.write(bytes, 0, bytes.length, at))
    else yield* inThreadPool((done) => write.file.writeLater(bytes, 0, bytes.length, at, done))
  }
  return yield* attemptDisk(() => {
    if (store.producers.rewinds !== store.durableRewinds) return false
    write.finish(store.logEndOffset)
    return true
  })
})

const inThreadPool = (begin: (done: (error: DiskError | undefined) => void) => void): Effect.Effect<void, DiskError> =>
  Effect.callback((resume) => {
    begin((error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
  })

const attemptDisk = <A>(run: () => A): Effect.Effect<A, DiskError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      return error instanceof DiskError ? Effect.fail(error) : Effect.die(error)
    }
  })

/** Returns the name of the file to overwrite: a missing or damaged one, or else the older one. */
const olderName = (segments: Segments): (typeof NAMES)[number] => {
  const [first, second] = NAMES.map((name) => endOffsetOf(segments.context.disk, segments, name))
  return first! <= second! ? NAMES[0] : NAMES[1]
}

/**
 * Returns a snapshot's end offset. The header is enough, because startup has replaced damaged files. Older formats did
 * not write the header last, so they are read in full.
 */
const endOffsetOf = (disk: Disk["Service"], segments: Segments, name: string): number => {
  const path = disk.join(segments.directory, name)
  if (!disk.exists(path)) return -1
  const header = new Uint8Array(HEADER_BYTES)
  const file = disk.open(path, "read")
  try {
    if (file.read(header, 0, HEADER_BYTES, 0) === HEADER_BYTES && readInt32(header, 0) === MAGIC) {
      return readInt64(header, 16)
    }
  } finally {
    file.close()
  }
  return readSnapshot(disk, path).endOffset
}

/**
 * Opens the newer snapshot. Returns undefined if either file is missing, because the next write then overwrites
 * nothing.
 */
const openNewer = (segments: Segments): DiskFile | undefined => {
  const { disk } = segments.context
  if (segments.isAbandoned || !NAMES.every((name) => disk.exists(disk.join(segments.directory, name)))) return undefined
  const newer = olderName(segments) === NAMES[0] ? NAMES[1] : NAMES[0]
  return disk.open(disk.join(segments.directory, newer), "write")
}

/**
 * Syncs the newer snapshot before the older one is overwritten outside a flush. The newer file, or its name, may not be
 * durable yet.
 */
const syncNewer = (segments: Segments): void => {
  const file = openNewer(segments)
  if (file === undefined) return
  try {
    file.datasyncNow()
  } finally {
    file.close()
  }
  segments.context.disk.syncDirectory(segments.directory)
  segments.snapshotRecovered = true
}

/** Like `syncNewer`, but in the thread pool. */
const syncNewerLater = Effect.fnUntraced(function* (segments: Segments) {
  const file = yield* attemptDisk(() => openNewer(segments))
  if (file !== undefined) {
    yield* inThreadPool((done) => file.datasync(done)).pipe(Effect.ensuring(Effect.sync(() => file.close())))
    yield* inThreadPool((done) => segments.context.disk.syncDirectoryLater(segments.directory, done))
  }
  segments.snapshotRecovered = true
})

/**
 * Overwrites the older snapshot on the calling thread and returns its path. If the write is torn, the other snapshot
 * still has everything.
 */
const writeNow = (store: PartitionStore, fromOffset?: number): string => {
  const { segments } = store
  const write = new SnapshotWrite(store, fromOffset)
  const { file } = write
  try {
    for (let chunk = write.next(); chunk !== undefined; chunk = write.next()) {
      file.write(chunk.bytes, 0, chunk.bytes.length, chunk.at)
    }
    write.finish(store.logEndOffset)
    file.datasyncNow()
  } finally {
    file.close()
  }
  segments.context.disk.syncDirectory(segments.directory)
  return file.path
}

/**
 * Saves the state that a leader supplied for a log reset. It is synced immediately, because neither the log's records
 * nor the WAL contain it. Resets are rare enough to do this on the calling thread. Throws `DiskError`.
 */
export const saveLeaderProducers = (store: PartitionStore): void => {
  if (store.segments.isAbandoned) return
  syncNewer(store.segments)
  saveProducers(store, FROM_LEADER)
}

/** Writes and syncs a snapshot on the calling thread. Throws `DiskError`. */
export const saveProducers = (store: PartitionStore, fromOffset?: number): void => {
  const { segments } = store
  const { disk, directory } = segments.context
  if (!segments.snapshotRecovered) syncNewer(segments)
  if (!segments.directoryExists) {
    disk.makeDirectory(segments.directory)
    disk.syncDirectory(directory)
    segments.directoryExists = true
  }
  writeNow(store, fromOffset)
}

/**
 * Replaces snapshots that are damaged or ahead of the recovered log with a snapshot of the recovered state. A snapshot
 * that is ahead describes batches lost in a crash. Once the log grew past it, recovery would trust it, and a retry of a
 * lost batch would be treated as a duplicate.
 *
 * Runs only at startup, on the calling thread, because nothing may be appended until it is done. Throws `DiskError`.
 */
export const replaceSnapshotsBeyondLogEnd = (
  store: PartitionStore,
  snapshots: ReadonlyArray<ProducerSnapshot>
): void => {
  const invalidSnapshots = snapshots.filter(
    ({ endOffset, producers }) => producers === undefined || endOffset > store.logEndOffset
  )
  if (invalidSnapshots.length === 0) return
  const { segments } = store
  const { disk } = segments.context
  // Empty a damaged file first. Its header may claim that it is the newer one, and then the only good snapshot would be
  // overwritten.
  for (const { path, producers } of invalidSnapshots) if (producers === undefined) emptyFile(disk, path)
  syncNewer(segments)
  const written = store.hasPartialProducers ? undefined : writeNow(store)
  // If no new snapshot was written, leave an empty file, which makes the next startup read the log again.
  for (const { path } of invalidSnapshots) {
    if (written === undefined) emptyFile(disk, path)
    else if (path !== written) disk.remove(path)
  }
  disk.syncDirectory(segments.directory)
}

/**
 * Like `replaceSnapshotsBeyondLogEnd`, but for a running replica that truncates its log. A snapshot is taken at the log end, so it may
 * include the uncommitted batches that were just truncated. Such a snapshot is emptied, which needs no disk space, and
 * recovery treats it as damaged. A new snapshot is written first, because snapshots are the only source of state for
 * deleted records.
 */
export const rewindSnapshots = (store: PartitionStore): void => {
  const { segments, context } = store
  const { disk } = context
  try {
    const ahead = NAMES.filter((name) => endOffsetOf(disk, segments, name) > store.logEndOffset)
    if (ahead.length === 0) return
    let written: string | undefined
    try {
      syncNewer(segments)
      if (!store.hasPartialProducers) written = writeNow(store)
    } finally {
      for (const path of ahead.map((name) => disk.join(segments.directory, name)))
        if (path !== written) emptyFile(disk, path)
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.report(`Cannot truncate the producer state in ${segments.directory} to match the log. ${error.message}`)
  }
}

const emptyFile = (disk: Disk["Service"], path: string): void => {
  const file = disk.open(path, "write")
  try {
    file.truncate(0)
    file.datasyncNow()
  } finally {
    file.close()
  }
}
