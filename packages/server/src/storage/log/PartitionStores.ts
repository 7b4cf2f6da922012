/**
 * All partition logs of the node. Building this layer recovers the manifest, so opening a log only has to examine its
 * directory. At startup, the node calls `open` for each of its partitions in the metadata, and then `sweep`. The
 * flusher starts after that.
 *
 * When the scope closes, after all appenders have stopped, the layer writes a checkpoint, so that the next startup has
 * nothing to replay.
 */
import type { KeptDirectory } from "@chronik-effect/core/log/Edit.ts"
import { PRODUCER_BYTES, ProducerBudget } from "@chronik-effect/core/log/ProducerState.ts"
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { Context, Effect, Layer, Queue } from "effect"
import { SkippedTime } from "../../actor/SkippedTime.ts"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { attemptDisk, Disk, DiskError } from "../../io/Disk.ts"
import { TOPICS_DIRECTORY } from "../directory/Entries.ts"
import { makeSpaceCheck } from "../directory/Reserve.ts"
import { Garbage } from "../manifest/Garbage.ts"
import type { Journal } from "../manifest/Journal.ts"
import { type RecoveryError, recover } from "../manifest/Recovery.ts"
import { directoryName, incarnationIn, isOwnDirectory, type PartitionName } from "../segment/Names.ts"
import { PageCache } from "../segment/PageCache.ts"
import { SegmentFileBuffers } from "../segment/SegmentFileBuffers.ts"
import { OPEN_FILES_MAX, SegmentFileHandles } from "../segment/SegmentFileHandles.ts"
import { SegmentFileIndexes } from "../segment/SegmentFileIndexes.ts"
import { Wal } from "../wal/Wal.ts"
import { DIRECT_BYTES_MIN } from "./DirectWrites.ts"
import { FAILURE_MARKER } from "./FailureMarker.ts"
import { KeptLogs } from "./KeptLogs.ts"
import { openStore, type Startup } from "./LogRecovery.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { PartitionIdentity, StoreContext } from "./StoreContext.ts"

export interface PartitionStoresOptions {
  readonly dataDir: string
  readonly decompress: Decompressor
  readonly hasPeers?: boolean
  /** Whether the WAL uses fsync. Default true. */
  readonly syncs?: boolean
  readonly openFilesMax?: number
  /**
   * How many of the most recently flushed bytes are assumed to be in the page cache. Older data is read through the
   * thread pool. Default 512 MiB.
   */
  readonly warmBytes?: number
  /** The size from which a batch is written directly to its partition's file. Default 256 KiB. */
  readonly directBytesMin?: number
  /** The size up to which a producer snapshot is part of the manifest. Default 4 KiB, or about 25 producers. */
  readonly inlineSnapshotBytesMax?: number
  /** The memory limit for producer sequence state. The default is for tests. */
  readonly producerBytesMax?: number
}

const WARM_BYTES = 512 * 1024 * 1024
const INLINE_SNAPSHOT_BYTES_MAX = 4096
const PRODUCER_BYTES_MAX = 128 * 1024 * 1024

export interface KnownPartition extends PartitionName {
  readonly logId: number
  /** Whether the partition has a replica on this node. */
  readonly isAssigned: boolean
}

/** The open logs, by log id. */
class Stores {
  readonly context: StoreContext
  readonly kept: KeptLogs
  readonly #startup: Startup
  readonly #open = new Map<number, PartitionStore>()

  constructor(context: StoreContext, startup: Startup) {
    this.context = context
    this.kept = new KeptLogs(context)
    this.#startup = startup
  }

  /** Returns a partition's log, and recovers it if it is not open yet. */
  open(identity: PartitionIdentity): PartitionStore {
    const store = this.#open.get(identity.logId) ?? openStore(this.context, identity, this.#startup)
    this.#open.set(identity.logId, store)
    return store
  }

  find(logId: number): PartitionStore | undefined {
    return this.#open.get(logId)
  }

  all(): Iterable<PartitionStore> {
    return this.#open.values()
  }

  /** Deletes the log of a deleted topic. It becomes unreadable at once, and its files are removed in the background. */
  delete(store: PartitionStore): void {
    this.#open.delete(store.logId)
    store.delete({ _tag: "Delete" })
  }

  /** Like `delete`, for a log that is not open. */
  forget(logId: number): void {
    const { journal } = this.context
    if (!this.#open.has(logId) && journal.logs.has(logId)) journal.record(logId, { _tag: "Delete" })
  }

  /**
   * Removes a replica from this node and deletes its log. `at` is the end offset of the metadata entry that removed it.
   * The node remembers the replica's promised leader epoch, because the partition may be assigned here again.
   */
  drop(store: PartitionStore, at: number): void {
    const { logId, segments, failure } = store
    this.#open.delete(logId)
    store.delete({ _tag: "Drop", at, kept: this.#keepIf(failure !== undefined, logId, { name: segments.name, at }) })
    this.kept.follow(logId)
  }

  /**
   * Removes the logs and directories that do not belong on this node, and returns the number of directories. Call it
   * once, after all partitions are open, with all partitions of the metadata image that ends at `at`.
   */
  sweep(partitions: ReadonlyArray<KnownPartition>, at: number): number {
    const { journal, garbage, disk, directory } = this.context
    const { directories, headers } = this.#startup
    headers.clear()
    const known = new Set<number>()
    const used = new Set([...this.#open.values()].map(({ segments }) => segments.name))
    for (const partition of partitions) {
      const { logId } = partition
      known.add(logId)
      if (this.#open.has(logId)) continue
      const log = journal.logs.get(logId)
      const name = directoryName(partition, log?.state.incarnation ?? 0)
      if (partition.isAssigned || (log?.state.hostedAt ?? 0) > at) used.add(name)
      else if (directories.has(name) || log?.isBlank === false) {
        const hasFailed = disk.exists(disk.join(directory, name, FAILURE_MARKER))
        journal.record(logId, { _tag: "Drop", at, kept: this.#keepIf(hasFailed, logId, { name, at }) })
        this.kept.follow(logId)
      }
    }
    for (const logId of [...journal.logs.keys()]) if (!known.has(logId)) this.forget(logId)
    for (const { name } of this.kept.all.values()) used.add(name)
    for (const { state } of journal.logs.values()) if (state.kept !== undefined) used.add(state.kept.name)
    const unused = [...directories].filter((name) => !used.has(name) && isOwnDirectory(name))
    if (unused.length === 0) return 0
    const byKey = new Map(partitions.map((one) => [`${one.partition}.${one.topicId}`, one]))
    let removed = 0
    for (const name of unused) {
      const { key = "", incarnation = 0 } = incarnationIn(name) ?? {}
      const partition = byKey.get(key)
      // An operator has copied or renamed this directory.
      if (partition !== undefined && name !== directoryName(partition, incarnation)) continue
      const current = journal.logs.get(partition?.logId ?? -1)?.state.incarnation ?? 0
      if (partition !== undefined && incarnation > 0 && incarnation >= current) this.#removeNeverListed(name)
      else garbage.remove(disk.join(directory, name))
      removed++
    }
    return removed
  }

  /**
   * Removes the directory of an incarnation that a crash has undone. The log may soon use that name again, so a later
   * removal could delete its new files.
   */
  #removeNeverListed(name: string): void {
    const { disk, directory, warn } = this.context
    try {
      disk.remove(disk.join(directory, name))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      warn(`Cannot remove ${disk.join(directory, name)}; the next start will try again: ${error.message}`)
    }
  }

  /** If an earlier directory is being kept, this one is a partly rebuilt copy, and has nothing that the leader lacks. */
  #keepIf(hasFailed: boolean, logId: number, kept: KeptDirectory): KeptDirectory | undefined {
    return hasFailed && !this.kept.all.has(logId) ? kept : undefined
  }
}

export class PartitionStores extends Context.Service<PartitionStores, Stores>()("chronik/PartitionStores") {}

const make = Effect.fnUntraced(function* (options: PartitionStoresOptions) {
  const { dataDir: dataDirectory, syncs = true, hasPeers = false } = options
  const disk = yield* Disk
  const { journal, ...recovered } = yield* recover({ wal: yield* Wal, disk, dataDirectory, syncs })
  const context = yield* makeContext(options, journal)
  const directories = yield* attemptDisk(() => {
    disk.makeDirectory(context.directory)
    disk.syncDirectory(dataDirectory)
    return new Set(disk.list(context.directory))
  })
  const stores = new Stores(context, { ...recovered, directories, hasPeers })
  const saveAll = Effect.suspend(() => {
    for (const store of stores.all()) {
      store.saveProducers()
      for (const file of store.segments.files) file.saveIndexes()
    }
    return journal.checkpoint()
  })
  yield* Effect.addFinalizer(() =>
    saveAll.pipe(
      Effect.catchCause((cause) =>
        Effect.logWarning("Cannot write a checkpoint at shutdown, so the next start will read the WAL.", cause)
      ),
      Effect.ensuring(Effect.sync(() => context.handles.closeAll()))
    )
  )
  const waits = { queue: "files to remove", time: "file.delete.delay.ms" }
  yield* supervise({ name: "file remover", part: "log", waits, restart: withBackoff }, context.garbage.run)
  return stores
})

const makeContext = Effect.fnUntraced(function* (
  options: PartitionStoresOptions,
  journal: Journal
): Effect.fn.Return<StoreContext, never, Disk | Wal> {
  const disk = yield* Disk
  const wal = yield* Wal
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const handles = new SegmentFileHandles(disk, options.openFilesMax ?? OPEN_FILES_MAX)
  const monotonicMillis = () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6
  const signal = Queue.sliding<void>(1)
  const dataDirectory = options.dataDir
  let fileId = 0
  return {
    wal,
    disk,
    journal,
    handles,
    dataDirectory,
    directory: disk.join(dataDirectory, TOPICS_DIRECTORY),
    garbage: new Garbage({ disk, journal, handles, dataDirectory, monotonicMillis }, yield* signal),
    pending: {
      backlogs: new Set(),
      unsaved: new Set(),
      uncleaned: new Set(),
      flusherWakeUps: yield* signal,
      deletions: yield* signal
    },
    buffers: new SegmentFileBuffers(),
    indexes: new SegmentFileIndexes(),
    pageCache: new PageCache(disk, options.warmBytes ?? WARM_BYTES),
    directBytesMin: options.directBytesMin ?? DIRECT_BYTES_MIN,
    leavesSpace: makeSpaceCheck(disk, disk.join(dataDirectory, TOPICS_DIRECTORY)),
    inlineSnapshotBytesMax: Math.min(
      options.inlineSnapshotBytesMax ?? INLINE_SNAPSHOT_BYTES_MAX,
      wal.recordBytesMax / 2
    ),
    // Every startup continues the WAL at a higher address, so no earlier process has used these numbers.
    nextFileId: () => {
      fileId = Math.max(fileId + 1, wal.endAddress())
      return fileId
    },
    nowMillis: () => clock.currentTimeMillisUnsafe(),
    skipped: yield* SkippedTime,
    decompress: options.decompress,
    producerBudget: new ProducerBudget(Math.floor((options.producerBytesMax ?? PRODUCER_BYTES_MAX) / PRODUCER_BYTES)),
    later: (delayMs, run) => void runFork(Effect.delay(Effect.sync(run), delayMs)),
    report: (message) => void runFork(Effect.logError(message)),
    warn: (message) => void runFork(Effect.logWarning(message))
  }
})

/** Fails if the checkpoint is damaged, the WAL does not match it, or the directory cannot be read. */
export const layer = (options: PartitionStoresOptions): Layer.Layer<PartitionStores, RecoveryError, Wal | Disk> =>
  Layer.effect(PartitionStores, make(options))
