/**
 * All partition logs of the node. A log is opened by its log id, recovered when it is first opened, and removed when
 * its topic is deleted.
 *
 * Building this layer reads the checkpoint and the WAL, so opening a store only has to examine its directory. At
 * startup, the node calls `open` for each of its partitions in the metadata. It then calls `sweep`, which removes the
 * directories of topics that no longer exist. The flusher starts after that.
 *
 * When the scope closes, after all appenders have stopped, the layer writes the checkpoint that makes the next startup
 * fast.
 */

import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import { PRODUCER_BYTES, ProducerBudget } from "@chronik-effect/core/log/ProducerState.ts"
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { Context, Effect, Layer, Queue, Semaphore } from "effect"
import { SkippedTime } from "../../actor/SkippedTime.ts"
import { type SupervisedOptions, supervise, withBackoff } from "../../actor/Supervisor.ts"
import { Disk, DiskError, writeWhole, writeWholeLater } from "../../io/Disk.ts"
import { Wal, type WalFailed } from "../wal/Wal.ts"
import {
  CHECKPOINT_FILE,
  type CheckpointContent,
  encodeCheckpoint,
  type PartitionEntry,
  readCheckpoint
} from "./Checkpoint.ts"
import { partitionDirectoryName } from "./DirectoryName.ts"
import { confirmDirectWrites } from "./DirectWriteRecovery.ts"
import { DIRECT_BYTES_MIN } from "./DirectWrites.ts"
import {
  completeDrops,
  deleteStore,
  dropRemains,
  dropStore,
  keepIfFailed,
  type Recovering,
  removeDirectory,
  sweepOrphans
} from "./DroppedLogs.ts"
import { collectLogs, type RecoveredLog, recoverStore } from "./LogRecovery.ts"
import type { PartitionIdentity, PartitionStore } from "./PartitionStore.ts"
import { saveProducers } from "./PartitionStoreSnapshots.ts"
import { Removals } from "./Removals.ts"
import { SegmentFileBuffers } from "./SegmentFileBuffers.ts"
import { OPEN_FILES_MAX, SegmentFileHandles } from "./SegmentFileHandles.ts"
import { SegmentFileIndexes } from "./SegmentFileIndexes.ts"
import { finishNow } from "./SegmentSwap.ts"
import { noteDropped, StorageError, type StoreContext } from "./SegmentsContext.ts"

export interface PartitionStoresOptions {
  readonly dataDir: string
  readonly decompress: Decompressor
  readonly hasPeers?: boolean
  readonly openFilesMax?: number
  /**
   * How many of the most recently flushed bytes are assumed to be in the page cache. Older data is read through the
   * thread pool. Default 512 MiB.
   */
  readonly warmBytes?: number
  /** The size from which a batch is written directly to its partition's file. Default 256 KiB. */
  readonly directBytesMin?: number
  /** The memory limit for producer sequence state. The default is for tests. */
  readonly producerBytesMax?: number
}

const WARM_BYTES = 512 * 1024 * 1024
/**
 * The checkpoint written at shutdown has a `clean` part, which lets the next startup skip the WAL. Above this many WAL
 * index entries, that part is left out, because rereading the WAL is then faster.
 */
const CLEAN_BATCHES_MAX = 50_000
/**
 * Above this many producers, the `clean` part is also left out, because a checkpoint is built in a single buffer. The
 * next startup then reads the producer snapshots.
 */
const CLEAN_PRODUCERS_MAX = 100_000
const PRODUCER_BYTES_MAX = 128 * 1024 * 1024

export class PartitionStores extends Context.Service<
  PartitionStores,
  {
    /** Recovers and returns a partition's log. Each log id is opened once. */
    readonly open: (identity: PartitionIdentity) => PartitionStore
    /**
     * Deletes the log of a deleted topic. It becomes unreadable immediately, and its files are removed in the
     * background.
     */
    readonly delete: (store: PartitionStore) => void
    /**
     * Removes a replica from this node and deletes its log. `at` is the end offset of the metadata entry that removed
     * the replica. The caller must also call `noteDropped`.
     *
     * The node remembers the replica's promised leader epoch, because the partition may be assigned here again, and
     * requests from older epochs must then still be rejected.
     */
    readonly drop: (store: PartitionStore, at: number) => void
    /** Records the removal in the WAL (the drop record). Returns false if there is no space; wait and retry. */
    readonly noteDropped: (logId: number, at: number) => boolean
    /**
     * For a log that is not open, returns the metadata offset at which it was created or removed on this node. Returns
     * 0 if that is unknown.
     */
    readonly hostedAt: (logId: number) => number
    /** Returns the newest leader epoch in a log, open or not, or -1 if there is none. */
    readonly latestEpoch: (logId: number) => number
    /** Discards the state of an unopened log whose topic was deleted. */
    readonly forget: (logId: number) => void
    readonly find: (logId: number) => PartitionStore | undefined
    readonly all: () => Iterable<PartitionStore>
    /**
     * Removes the leftovers of a partition that is not assigned to this node. `at` is the offset of the metadata image
     * in which the caller looked up the assignment. Call this before `sweep`.
     *
     * Removing a replica writes a drop record and renames the directory. A crash can lose either step while the
     * metadata change survives. If the partition were assigned here again, its new log would inherit the leftovers.
     */
    readonly dropRemains: (partition: Omit<PartitionIdentity, "settings">, at: number) => void
    /**
     * Removes the directories of topics for which `isKnown` is false, and returns their number. Call it once, after all
     * partitions are open.
     */
    readonly sweep: (isKnown: (topicId: string) => boolean) => number
    readonly context: StoreContext
    /**
     * Returns the stores that have records in a WAL segment. The flusher calls this, and calls `forgetSegment` when it
     * is done with the segment.
     */
    readonly touchedIn: (segment: number) => ReadonlySet<PartitionStore>
    readonly forgetSegment: (segment: number) => void
    /** Writes a checkpoint now. Recovery then no longer needs the WAL for the data that was already flushed. */
    readonly checkpoint: Effect.Effect<void, WalFailed | StorageError>
    /**
     * Ensures that a checkpoint covers every control record below the WAL position `address`. Control records are the
     * WAL records that hold no batch, such as a truncation or a new log start offset.
     */
    readonly coverBelow: (address: number) => Effect.Effect<void, WalFailed | StorageError>
  }
>()("chronik/PartitionStores") {}

const NO_FINAL_CHECKPOINT = "Cannot write a checkpoint at shutdown, so the next start will read the WAL."
const EMPTY: ReadonlySet<PartitionStore> = new Set()

const asStorageError = (path: string) => (error: unknown) =>
  error instanceof DiskError ? new StorageError({ path, reason: error.message }) : (error as StorageError)

const REMOVER_FIBER: SupervisedOptions = {
  name: "file remover",
  part: "log",
  waits: { queue: "files to remove", time: "file.delete.delay.ms" },
  restart: withBackoff
}

const make = Effect.fnUntraced(function* (options: PartitionStoresOptions) {
  const wal = yield* Wal
  const stores = new Map<number, PartitionStore>()
  const touchedSegments = new Map<number, Set<PartitionStore>>()
  const uncovered: Uncovered = { address: Number.POSITIVE_INFINITY }
  const context = yield* makeContext(options, wal, touchedSegments, uncovered)
  const recovering = yield* Effect.try({
    try: () => readLogs(context, options.dataDir, uncovered),
    catch: asStorageError(options.dataDir)
  })
  const snapshot = (clean: boolean) => takeCheckpoint(wal, stores, recovering, clean)
  // Write one checkpoint at a time, so that an older one never replaces a newer one.
  const checkpoints = yield* Semaphore.make(1)
  const writeOneCheckpoint = Effect.gen(function* () {
    // Capture the state before waiting for the WAL sync, so that the checkpoint is never ahead of the durable WAL.
    const content = snapshot(false)
    const rewinds = new Map(Array.from(stores.values(), (store) => [store, store.producers.rewinds]))
    const before = uncovered.address
    uncovered.address = Number.POSITIVE_INFINITY
    const restore = Effect.sync(() => {
      uncovered.address = Math.min(uncovered.address, before)
    })
    yield* Effect.andThen(wal.awaitDurable, writeCheckpoint(context, content)).pipe(Effect.onError(() => restore))
    for (const entry of content.partitions) {
      const store = stores.get(entry.logId)
      // Skip an entry that is outdated because its log was truncated or replaced meanwhile.
      if (store !== undefined && rewinds.get(store) === store.producers.rewinds) store.checkpointed(entry)
    }
  }).pipe(Effect.withSpan("checkpoint"))
  const checkpoint = writeOneCheckpoint.pipe(checkpoints.withPermits(1))
  // Hold the lock while checking, because a checkpoint resets `uncovered.address` before it is on disk.
  const coverBelow = (address: number) =>
    Effect.suspend(() => (uncovered.address >= address ? Effect.void : writeOneCheckpoint)).pipe(
      checkpoints.withPermits(1)
    )

  yield* supervise(REMOVER_FIBER, context.removals.run)
  if (context.hasPeers) yield* confirmDirectWrites(context)
  const writeFinalCheckpoint = () => {
    for (const store of stores.values()) finishStore(store)
    context.removals.finishNow()
    return writeCheckpointNow(context, snapshot(true))
  }
  yield* Effect.addFinalizer(() =>
    whenAllIsDurable(wal, writeFinalCheckpoint).pipe(
      Effect.catchCause((cause) => Effect.logWarning(NO_FINAL_CHECKPOINT, cause)),
      Effect.ensuring(Effect.sync(() => context.handles.closeAll()))
    )
  )
  return PartitionStores.of({
    open: (identity) => openStore(context, stores, recovering, identity),
    delete: (store) => deleteStore(context, stores, recovering, store),
    drop: (store, at) => dropStore(context, stores, recovering, store, at),
    noteDropped: (logId, at) => noteDropped(context, logId, at),
    hostedAt: (logId) => recovering.logs.get(logId)?.hostedAt ?? 0,
    latestEpoch: (logId) => (stores.get(logId) ?? recovering.logs.get(logId))?.epochs.latestEpoch ?? -1,
    forget: (logId) => void recovering.logs.delete(logId),
    find: (logId) => stores.get(logId),
    all: () => stores.values(),
    dropRemains: (partition, at) => {
      if (!stores.has(partition.logId)) dropRemains(context, recovering, partition, at)
    },
    sweep: (isKnown) => sweepOrphans(context, stores, recovering, isKnown),
    context,
    touchedIn: (segment) => touchedSegments.get(segment) ?? EMPTY,
    forgetSegment: (segment) => void touchedSegments.delete(segment),
    checkpoint,
    coverBelow
  })
})

/**
 * Runs `run`, which writes the final checkpoint, once nothing is pending in the WAL. The metadata log still appends to
 * the WAL during shutdown. Without this wait, the checkpoint could point beyond the durable end of the WAL, and
 * recovery would treat the WAL as damaged.
 */
const whenAllIsDurable = <E>(
  wal: Wal["Service"],
  run: () => Effect.Effect<void, E>
): Effect.Effect<void, E | WalFailed> =>
  Effect.flatMap(wal.awaitDurable, () => (wal.stats().pendingBytes > 0 ? whenAllIsDurable(wal, run) : run()))

const writeCheckpoint = ({ disk, dataDirectory }: StoreContext, content: CheckpointContent) =>
  Effect.mapError(
    writeWholeLater(disk, dataDirectory, CHECKPOINT_FILE, encodeCheckpoint(content, disk.crc32)),
    asStorageError(dataDirectory)
  )

/** Writes synchronously. Used at shutdown, when nothing else is waiting. */
const writeCheckpointNow = ({ disk, dataDirectory }: StoreContext, content: CheckpointContent) =>
  Effect.try({
    try: () => writeWhole(disk, dataDirectory, CHECKPOINT_FILE, encodeCheckpoint(content, disk.crc32)),
    catch: asStorageError(dataDirectory)
  })

/**
 * Completes a store's pending file changes at shutdown. A clean startup trusts the checkpoint and not the directory, so
 * truncated data must be gone.
 */
const finishStore = (store: PartitionStore): void => {
  if (store.failure !== undefined) return
  const { segments } = store
  finishNow(segments)
  segments.applyTruncationsNow()
  if (!store.needsSnapshot) return
  // Two kinds of batch bypass the flusher: those written directly to a segment file, and those deleted before a flush.
  // Their indexes and producer state may therefore be unsaved. Save them now, because a clean startup does not read the
  // WAL.
  for (const file of segments.files) if (file.indexesBehind) file.saveIndexes()
  if (!store.producers.isEmpty) saveProducers(store)
}

/** The address of the oldest control record that no checkpoint covers, or Infinity if there is none. */
interface Uncovered {
  address: number
}

const makeContext = Effect.fnUntraced(function* (
  options: PartitionStoresOptions,
  wal: Wal["Service"],
  touchedSegments: Map<number, Set<PartitionStore>>,
  uncovered: Uncovered
): Effect.fn.Return<StoreContext, never, Disk> {
  const disk = yield* Disk
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const uncleaned = new Set<PartitionStore>()
  const handles = new SegmentFileHandles(disk, options.openFilesMax ?? OPEN_FILES_MAX)
  const monotonicMillis = () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6
  const removalParts = { disk, wal, handles, dataDirectory: options.dataDir, monotonicMillis }
  const removals = new Removals(removalParts, yield* Queue.sliding<void>(1))
  const drops = yield* Queue.sliding<void>(1)
  let number = 0
  const context: StoreContext = {
    wal,
    flushingBelow: 0,
    directBytes: 0,
    onDirectWrite: () => {},
    onBacklog: () => {},
    directBytesMin: options.directBytesMin ?? DIRECT_BYTES_MIN,
    disk,
    dataDirectory: options.dataDir,
    hasPeers: options.hasPeers === true,
    isStarting: options.hasPeers === true,
    keptLogs: new Map(),
    directory: disk.join(options.dataDir, "topics"),
    handles,
    buffers: new SegmentFileBuffers(),
    indexes: new SegmentFileIndexes(),
    nowMillis: () => clock.currentTimeMillisUnsafe(),
    skipped: yield* SkippedTime,
    decompress: options.decompress,
    flushedBytes: 0,
    warmBytes: options.warmBytes ?? WARM_BYTES,
    poolUntilMicros: 0,
    touched: (segment, store) => {
      const touched = touchedSegments.get(segment)
      if (touched === undefined) touchedSegments.set(segment, new Set([store]))
      else touched.add(store)
    },
    beganInWal: (store) => {
      if (store.identity.settings().compacts) uncleaned.add(store)
    },
    dropped: (logId) => {
      context.droppedLogId = logId
      Queue.offerUnsafe(drops, undefined)
    },
    droppedLogId: undefined,
    drops,
    controlWritten: (address) => {
      if (address < uncovered.address) uncovered.address = address
    },
    uncleaned,
    producerBudget: new ProducerBudget(Math.floor((options.producerBytesMax ?? PRODUCER_BYTES_MAX) / PRODUCER_BYTES)),
    nextNumber: () => ++number,
    removals,
    report: (message) => void runFork(Effect.logError(message)),
    warn: (message) => void runFork(Effect.logWarning(message))
  }
  return context
})

const readLogs = (context: StoreContext, dataDir: string, uncovered: Uncovered): Recovering => {
  const { disk, directory } = context
  disk.makeDirectory(directory)
  const checkpoint = readCheckpoint(disk, dataDir)
  const logs = collectLogs(context.wal, checkpoint)
  uncovered.address = logs.uncoveredAddress
  const directories = new Set(disk.list(directory))
  // Later code assumes that these partition directories survive a power loss. A killed process may have created them
  // without syncing their parent, `topics`, so sync it now. If `topics` is empty, it may be new itself: sync `dataDir`.
  disk.syncDirectory(directories.size > 0 ? directory : dataDir)
  // Remove the checkpoint's `clean` part. It describes the WAL of the last run, and would be wrong after the first
  // append.
  if (checkpoint?.clean)
    writeWhole(disk, dataDir, CHECKPOINT_FILE, encodeCheckpoint(withoutClean(checkpoint), disk.crc32))
  const recovering = { logs: logs.logs, directories }
  completeDrops(context, recovering)
  return recovering
}

const openStore = (
  context: StoreContext,
  stores: Map<number, PartitionStore>,
  recovering: Recovering,
  identity: PartitionIdentity
): PartitionStore => {
  const opened = stores.get(identity.logId)
  if (opened !== undefined) return opened
  const name = partitionDirectoryName(identity.topic, identity.partition, identity.topicId)
  const recovered = recovering.logs.get(identity.logId)
  // Finish removing a dropped log. A crash may have happened between recording the drop and removing the files.
  if (recovered?.dropped) {
    recovering.directories.delete(name)
    const exists = context.disk.exists(context.disk.join(context.directory, name))
    if (exists && !keepIfFailed(context, name, identity.logId, recovered.hostedAt)) removeDirectory(context, name, 0)
    // The old files must be durably gone before the WAL records a new log under their name.
    context.disk.syncDirectory(context.directory)
  }
  const store = recoverStore(context, identity, recovered, recovering.directories.has(name))
  recovering.logs.delete(identity.logId)
  stores.set(identity.logId, store)
  return store
}

const takeCheckpoint = (
  wal: Wal["Service"],
  stores: Map<number, PartitionStore>,
  recovering: Recovering,
  clean: boolean
): CheckpointContent => {
  const address = wal.segments().at(-1)?.endAddress ?? 0
  const partitions: Array<PartitionEntry> = []
  let batches = 0
  let producers = 0
  for (const store of stores.values()) {
    batches += store.index.size
    producers += store.producers.size
  }
  const isSmall = batches <= CLEAN_BATCHES_MAX && producers <= CLEAN_PRODUCERS_MAX
  // Write no `clean` part if a log has failed. The next startup must examine that log's files again, and must not
  // assume that the in-memory file list is complete.
  const isHealthy = [...stores.values()].every(({ failure }) => failure === undefined)
  const isClean = clean && isSmall && isHealthy && [...recovering.logs.values()].every(({ dropped }) => dropped)
  for (const store of stores.values()) partitions.push(entryOf(store, isClean))
  // Logs that have not been opened yet keep their recovered state.
  for (const [logId, recovered] of recovering.logs) partitions.push(entryOfRecovered(logId, recovered))
  return { address, clean: isClean, partitions }
}

const withoutClean = ({ address, partitions }: CheckpointContent): CheckpointContent => ({
  address,
  clean: false,
  // Derive `hasProducers` from the `clean` part, because checkpoints of directory format 6 lack this flag.
  partitions: partitions.map(({ clean, ...entry }) => ({ ...entry, hasProducers: (clean?.producers.length ?? 0) > 0 }))
})

const entryOfRecovered = (logId: number, recovered: RecoveredLog): PartitionEntry => ({
  logId,
  logStartOffset: recovered.logStartOffset,
  highWatermark: recovered.highWatermark,
  flushedOffset: recovered.flushedOffset,
  cleanedOffset: recovered.cleanedOffset,
  deleteHorizonMillis: recovered.deleteHorizonMillis,
  promised: recovered.promised,
  hostedAt: recovered.hostedAt,
  dropped: recovered.dropped,
  hasProducers: recovered.hasProducers,
  epochs: recovered.epochs.toPairs()
})

/**
 * Returns the flushed offset to checkpoint. For a failed log, records whose files are lost still count as flushed.
 * Otherwise the log end offset would move backward at the next startup.
 */
const flushedOffsetOf = ({ segments, failure, index, logEndOffset }: PartitionStore): number => {
  if (failure === undefined) return Math.max(segments.endOffset, 0)
  return Math.max(segments.endOffset, index.size > 0 ? index.firstOffset : logEndOffset)
}

const entryOf = (store: PartitionStore, clean: boolean): PartitionEntry => {
  const entry = {
    logId: store.logId,
    logStartOffset: store.logStartOffset,
    highWatermark: store.notedHighWatermark,
    flushedOffset: flushedOffsetOf(store),
    cleanedOffset: store.cleanedOffset,
    deleteHorizonMillis: store.deleteHorizonMillis,
    promised: store.promised,
    hostedAt: store.hostedAt,
    // An earlier log of this partition may have been dropped, and the WAL may lack its drop record. While the new log
    // is still empty, keep the entry marked as dropped, so that recovery ignores the earlier log's WAL records. The
    // mark is needed only until `PartitionStore.noteHosted` writes that drop record.
    dropped: store.followsDrop && store.isBlank,
    hasProducers: store.hasPartialProducers || !store.producers.isEmpty,
    epochs: store.epochs.toPairs()
  }
  if (!clean) return entry
  const batches: Array<number> = []
  const { index } = store
  for (let i = 0; i < index.size; i++) {
    batches.push(index.baseOffset(i), index.endOffsetOf(i), index.address(i), index.length(i), index.maxTimestamp(i))
  }
  return {
    ...entry,
    clean: {
      logEndOffset: store.logEndOffset,
      files: store.segments.files.map((file) => file.toCheckpoint()),
      batches,
      producers: store.producers.isEmpty ? EMPTY_BYTES : store.producers.encode()
    }
  }
}

/** Fails if the checkpoint is damaged or the directory cannot be read. */
export const layer = (options: PartitionStoresOptions): Layer.Layer<PartitionStores, StorageError, Wal | Disk> =>
  Layer.effect(PartitionStores, make(options))
