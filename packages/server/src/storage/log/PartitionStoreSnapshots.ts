/**
 * Snapshots of a partition's producer state, `producers.0` and `producers.1` in its directory, written in turn: a torn write
 * leaves the other one.
 *
 * The settler writes one before it lets batches with producer ids out of the WAL, and syncs it. It may be ahead of the files,
 * never behind them. A large state is written a table at a time while the log goes on: what a later table knows more than an
 * earlier one is told to the state again when the log is read from `fromOffset` on, and a batch counts once.
 *
 * **Shape** magic "CEPU" i32, CRC-32 u32 of the rest behind the header and then of the rest of the header, `fromOffset` i64 (every
 * batch below it is in the state), `endOffset` i64 (none at or beyond it is), length of the producers i64, length of the transactions
 * i64, the transactions as they were at `fromOffset`, the producers. The header is written last. `fromOffset` 0 says that a leader gave the
 * state for a log that begins anew at `endOffset`: it is on the disk before the WAL says so, and void for a log that starts earlier.
 * Before data format 5: magic "CEPT", without transactions and their length. Before format 3: magic "CEPS" i32, CRC-32 u32 of the rest,
 * both offsets as one i64, count i32.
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
/** What is encoded in one turn; a state larger than that is written in the thread pool. */
const PIECE_BYTES = 64 * 1024
/** As `fromOffset`. No other state of an empty log has anything in it. */
const GIVEN = 0

export interface ProducerSnapshot {
  readonly path: string
  /** Every batch below it is in the state. */
  readonly fromOffset: number
  /** No batch at or beyond it is in the state. */
  readonly endOffset: number
  /** As `ProducerState.add` takes them; undefined: the file is damaged, or its write was never finished. */
  readonly producers: Uint8Array | undefined
  /** As `TransactionTable.decode` takes them; undefined: there had never been one. */
  readonly transactions: Uint8Array | undefined
}

/** Both files as far as they exist, the newest state first. Throws `DiskError`. */
export const readSnapshots = (
  segments: Segments,
  logStartOffset = Number.POSITIVE_INFINITY
): ReadonlyArray<ProducerSnapshot> => {
  const { disk } = segments.context
  const paths = NAMES.map((name) => disk.join(segments.directory, name)).filter((path) => disk.exists(path))
  const snapshots = paths.map((path) => {
    const snapshot = readSnapshot(disk, path)
    if (snapshot.fromOffset !== GIVEN) return snapshot
    return snapshot.endOffset > logStartOffset ? unusable(path) : { ...snapshot, fromOffset: snapshot.endOffset }
  })
  return snapshots.sort((a, b) => b.endOffset - a.endOffset)
}

const unusable = (path: string): ProducerSnapshot => ({
  path,
  fromOffset: -1,
  endOffset: -1,
  producers: undefined,
  transactions: undefined
})

const readSnapshot = (disk: Disk["Service"], path: string): ProducerSnapshot => {
  const bytes = readWhole(disk, path)
  const damaged = unusable(path)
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

interface Piece {
  readonly bytes: Uint8Array
  readonly at: number
}

/** A snapshot on its way to its file: the transactions, the tables one after the other, then the header. */
class SnapshotWrite {
  readonly file: DiskFile
  readonly #disk: Disk["Service"]
  readonly #fromOffset: number
  /** A table that is replaced by a larger one meanwhile still has what was known when the snapshot began. */
  readonly #tables: ReadonlyArray<ProducerTable>
  /** Until they are written. */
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
    // A synced file without a durable name is lost whole, and without a snapshot recovery takes the files to hold no producers.
    if (!this.#disk.exists(path)) segments.namesUnsynced = true
    this.file = this.#disk.open(path, "create")
  }

  /** The next piece: the transactions, then as many tables as make `PIECE_BYTES`. undefined: there are no more. */
  next(): Piece | undefined {
    const transactions = this.#transactions
    this.#transactions = undefined
    if (transactions !== undefined) return this.#piece(transactions)
    if (this.#nextTable === this.#tables.length) return undefined
    const first = this.#nextTable
    let length = 0
    while (this.#nextTable < this.#tables.length && length < PIECE_BYTES) {
      length += encodedLength(this.#tables[this.#nextTable++]!)
    }
    const bytes = new Uint8Array(length)
    let pos = 0
    for (const table of this.#tables.slice(first, this.#nextTable)) pos = encodeProducers(table, bytes, pos)
    return this.#piece(bytes)
  }

  #piece(bytes: Uint8Array): Piece {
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
 * Writes the state over the older of the two, in turns of the event loop. The caller syncs the file and closes it.
 *
 * **Errors** `DiskError`; the other file is as it was.
 */
export const writeSnapshot = Effect.fnUntraced(function* (
  store: PartitionStore
): Effect.fn.Return<DiskFile, DiskError | WalFailed> {
  if (!store.segments.snapshotRecovered) yield* syncNewerLater(store.segments)
  while (true) {
    // Were it durable before a cut is, a start would find the old batches in the log and the new ones here.
    const { rewinds } = store.producers
    if (store.durableRewinds !== rewinds) yield* store.context.wal.flushed
    store.durableRewinds = rewinds
    const write = yield* attemptDisk(() => new SnapshotWrite(store))
    const isWhole = yield* writeTables(store, write).pipe(Effect.onError(() => Effect.sync(() => write.file.close())))
    if (isWhole || store.deleted) return write.file
    write.file.close()
  }
})

/** False: a part was written before the log was cut and knows what is no more. It then gets no header. */
const writeTables = Effect.fnUntraced(function* (store: PartitionStore, write: SnapshotWrite) {
  for (let piece = write.next(); piece !== undefined; piece = write.next()) {
    const { bytes, at } = piece
    if (bytes.length < PIECE_BYTES) yield* attemptDisk(() => write.file.write(bytes, 0, bytes.length, at))
    else yield* later((done) => write.file.writeLater(bytes, 0, bytes.length, at, done))
  }
  return yield* attemptDisk(() => {
    if (store.producers.rewinds !== store.durableRewinds) return false
    write.finish(store.logEndOffset)
    return true
  })
})

const later = (begin: (done: (error: DiskError | undefined) => void) => void): Effect.Effect<void, DiskError> =>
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

/** Of the file that may be written over: one that is missing or damaged, else the older one. */
const olderName = (segments: Segments): (typeof NAMES)[number] => {
  const [first, second] = NAMES.map((name) => endOffsetOf(segments.context.disk, segments, name))
  return first! <= second! ? NAMES[0] : NAMES[1]
}

/** A start has replaced what was damaged, so the header says enough; before it was written last, only the whole file does. */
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

/** undefined: there are not two, so none is written over. */
const openNewer = (segments: Segments): DiskFile | undefined => {
  const { disk } = segments.context
  if (segments.isAbandoned || !NAMES.every((name) => disk.exists(disk.join(segments.directory, name)))) return undefined
  const newer = olderName(segments) === NAMES[0] ? NAMES[1] : NAMES[0]
  return disk.open(disk.join(segments.directory, newer), "write")
}

/** Before the older one is written over out of turn: the newer one, or its name, may still be on its way to the disk. */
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

/** The same in the thread pool. */
const syncNewerLater = Effect.fnUntraced(function* (segments: Segments) {
  const file = yield* attemptDisk(() => openNewer(segments))
  if (file !== undefined) {
    yield* later((done) => file.datasync(done)).pipe(Effect.ensuring(Effect.sync(() => file.close())))
    yield* later((done) => segments.context.disk.syncDirectoryLater(segments.directory, done))
  }
  segments.snapshotRecovered = true
})

/** Over the older one, on the caller's thread: the other still has everything should this write be torn. Answers its path. */
const writeNow = (store: PartitionStore, fromOffset?: number): string => {
  const { segments } = store
  const write = new SnapshotWrite(store, fromOffset)
  const { file } = write
  try {
    for (let piece = write.next(); piece !== undefined; piece = write.next()) {
      file.write(piece.bytes, 0, piece.bytes.length, piece.at)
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
 * The log has begun anew, and its records do not tell what producers had done before: durable at once, since the write-ahead log has
 * nothing of it. Seldom enough for the caller's thread. Throws `DiskError`.
 */
export const saveGivenProducers = (store: PartitionStore): void => {
  if (store.segments.isAbandoned) return
  syncNewer(store.segments)
  saveProducers(store, GIVEN)
}

/** Durable at once, on the caller's thread. Throws `DiskError`. */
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
 * Puts a snapshot of what was recovered in the place of those that are damaged or ahead of it. These tell of batches that a
 * crash took; once the log has grown past them they would be taken for the truth, and a retry of a lost batch for a duplicate.
 *
 * At start only, on the caller's thread: nothing may be appended before it is done. Throws `DiskError`.
 */
export const replaceAhead = (store: PartitionStore, snapshots: ReadonlyArray<ProducerSnapshot>): void => {
  const wrong = snapshots.filter(
    ({ endOffset, producers }) => producers === undefined || endOffset > store.logEndOffset
  )
  if (wrong.length === 0) return
  const { segments } = store
  const { disk } = segments.context
  // Its header may say that it is the newer one, and the only good one would be written over.
  for (const { path, producers } of wrong) if (producers === undefined) empty(disk, path)
  syncNewer(segments)
  const written = store.hasPartialProducers ? undefined : writeNow(store)
  // An empty file makes the next start read the log again.
  for (const { path } of wrong) {
    if (written === undefined) empty(disk, path)
    else if (path !== written) disk.remove(path)
  }
  disk.syncDirectory(segments.directory)
}

/**
 * The same when a running replica cuts its log: a snapshot is taken at the log end, so it knows batches that were not committed. Such
 * a one is emptied, which needs no room: a start takes it for damaged. The new one is written first: of deleted records nothing else tells.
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
        if (path !== written) empty(disk, path)
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.report(
      `What is known of producers in ${segments.directory} could not be cut back with the log. ${error.message}`
    )
  }
}

const empty = (disk: Disk["Service"], path: string): void => {
  const file = disk.open(path, "write")
  try {
    file.truncate(0)
    file.datasyncNow()
  } finally {
    file.close()
  }
}
