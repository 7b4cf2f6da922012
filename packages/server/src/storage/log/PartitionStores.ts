/**
 * All partition logs of the node. Building this layer recovers the manifest, so opening a log only has to examine its
 * directory. At startup, the node calls `open` for each of its partitions in the metadata, and then `sweep`. The
 * flusher starts after that.
 *
 * When the scope closes, after all appenders have stopped, the layer writes a checkpoint, so that the next startup has
 * nothing to replay.
 */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { KeptDirectory } from "@chronik-effect/core/log/Edit.ts"
import { PRODUCER_BYTES, ProducerBudget } from "@chronik-effect/core/log/ProducerState.ts"
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { Context, Effect, Layer, Queue, type Scope } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import { SkippedTime } from "../../actor/SkippedTime.ts"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { WallClock } from "../../actor/WallClock.ts"
import { attemptDisk, Disk, type DiskError } from "../../io/disk/Disk.ts"
import { deriveConditions, type NodeHealth } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import { RECENT_WRITES_FILE, TOPICS_DIRECTORY } from "../directory/Entries.ts"
import { LeftFiles } from "../directory/LeftFiles.ts"
import { makeSpaceCheck } from "../directory/Reserve.ts"
import { Claims } from "../manifest/Claims.ts"
import { Garbage } from "../manifest/Garbage.ts"
import type { Journal } from "../manifest/Journal.ts"
import { readRecentWrites } from "../manifest/RecentWrites.ts"
import { type RecoveryError, recover } from "../manifest/Recovery.ts"
import { directoryName, incarnationIn, type PartitionName, parentOf } from "../segment/Names.ts"
import { PageCache } from "../segment/PageCache.ts"
import { SegmentFileBuffers } from "../segment/SegmentFileBuffers.ts"
import { OPEN_FILES_MAX, SegmentFileHandles } from "../segment/SegmentFileHandles.ts"
import { SegmentFileIndexes } from "../segment/SegmentFileIndexes.ts"
import { Wal } from "../wal/Wal.ts"
import { DIRECT_BYTES_MIN } from "./DirectWrites.ts"
import { FAILURE_MARKER } from "./FailureMarker.ts"
import { KeptLogs } from "./KeptLogs.ts"
import { adoptFolder, clearFolder, releaseMissing } from "./Leftovers.ts"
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
  /** `log.verify.recent.reads`. Default false. */
  readonly verifiesRecent?: boolean
  /** The size from which a batch is written directly to its partition's file. Default `DIRECT_BYTES_MIN`. */
  readonly directBytesMin?: number
  /** The size up to which a producer snapshot is part of the manifest. Default 4 KiB, or about 25 producers. */
  readonly inlineSnapshotBytesMax?: number
  /** The memory limit for producer sequence state. The default is for tests. */
  readonly producerBytesMax?: number
}

const WARM_BYTES = 512 * 1024 * 1024
const INLINE_SNAPSHOT_BYTES_MAX = 4096
const PRODUCER_BYTES_MAX = 128 * 1024 * 1024

const WAL_BEHIND =
  "The write-ahead log ends earlier than it once did: its newest segment is missing, or it was replaced with an older " +
  "copy. Acknowledged records may be missing. Newer data in the partitions' folders gets the suffix .stray."

const METADATA_BEHIND =
  "The node has records of topics that its metadata has never had: a metadata snapshot is missing, or was replaced " +
  "with an older copy. The folders of those topics get the suffix .stray."

const TOPIC_DELETED = "its topic no longer exists"
const REPLICA_REMOVED = "this replica was removed or is being replaced"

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
    if (context.claims.isUpgrade) for (const { name } of this.kept.all.values()) adoptFolder(context, name)
  }

  /** Returns a partition's log, and recovers it if it is not open yet. */
  open(identity: PartitionIdentity): PartitionStore {
    return this.#open.getOrInsertComputed(identity.logId, () => openStore(this.context, identity, this.#startup))
  }

  find(logId: number): PartitionStore | undefined {
    return this.#open.get(logId)
  }

  all(): Iterable<PartitionStore> {
    return this.#open.values()
  }

  /** Deletes the log of a deleted topic. It becomes unreadable at once, and its files are removed in the background. */
  delete(store: PartitionStore): void {
    if (costlyAssertions) assert(!store.deleted, "a log must be deleted only once")
    this.#open.delete(store.logId)
    this.#logDeletion(store.logId, store.segments.name, TOPIC_DELETED)
    store.delete({ _tag: "Delete" })
  }

  /** Like `delete`, for a log that is not open. */
  forget(logId: number): void {
    const { journal } = this.context
    if (this.#open.has(logId) || !journal.logs.has(logId)) return
    this.#logDeletion(logId, `log ${logId}`, TOPIC_DELETED)
    journal.record(logId, { _tag: "Delete" })
  }

  /**
   * Removes a replica from this node and deletes its log. `at` is the end offset of the metadata entry that removed it.
   * The node remembers the replica's promised leader epoch, because the partition may be assigned here again.
   */
  drop(store: PartitionStore, at: number): void {
    if (costlyAssertions) assert(!store.deleted, "a second drop would hit the log's next incarnation")
    const { logId, segments, failure } = store
    this.#open.delete(logId)
    this.#logDeletion(logId, segments.name, REPLICA_REMOVED)
    store.delete({ _tag: "Drop", at, kept: this.#keepIf(failure !== undefined, logId, { name: segments.name, at }) })
    this.kept.follow(logId)
  }

  /**
   * Removes the logs and directories that do not belong on this node, and returns the number of deleted directories. Call it
   * once, after all partitions are open, with all partitions of the metadata image that ends at `at`. `nextLogId` is
   * the first log id that this image has not given to any partition.
   */
  sweep(partitions: ReadonlyArray<KnownPartition>, at: number, nextLogId = Number.POSITIVE_INFINITY): number {
    const { journal, claims, disk, directory } = this.context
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
        this.#logDeletion(logId, name, REPLICA_REMOVED)
        journal.record(logId, { _tag: "Drop", at, kept: this.#keepIf(hasFailed, logId, { name, at }) })
        this.kept.follow(logId)
      }
    }
    // Metadata that is older than the manifest does not show that a topic was deleted.
    const hasLostTopics = [...journal.logs].some(([logId, { isBlank }]) => logId >= nextLogId && !isBlank)
    if (hasLostTopics) this.context.warn(METADATA_BEHIND)
    for (const logId of [...journal.logs.keys()]) if (!known.has(logId)) this.forget(logId)
    for (const { name } of this.kept.all.values()) used.add(name)
    for (const { state } of journal.logs.values()) if (state.kept !== undefined) used.add(state.kept.name)
    const byKey = new Map(partitions.map((one) => [`${one.partition}.${one.topicId}`, one]))
    let removed = 0
    for (const name of directories) {
      if (used.has(name) || !disk.exists(disk.join(directory, name))) continue
      const { key = "", incarnation = 0 } = incarnationIn(name) ?? {}
      const partition = byKey.get(key)
      const current = journal.logs.get(partition?.logId ?? -1)?.state.incarnation ?? 0
      const isDropped =
        partition !== undefined && incarnation < current && name === directoryName(partition, incarnation)
      if (claims.isUpgrade && (isDropped || name.endsWith(".deleted"))) adoptFolder(this.context, name)
      // A crash has undone this incarnation.
      const mayReturn = partition !== undefined && incarnation >= current
      if (partition === undefined && hasLostTopics) claims.giveUp(disk.join(directory, name))
      if (clearFolder(this.context, name, mayReturn)) removed++
    }
    releaseMissing(this.context, this.#open.values())
    claims.examined()
    return removed
  }

  /** Logs the offsets, because a small log has no folder whose deletion would be logged. */
  #logDeletion(logId: number, name: string, reason: string): void {
    const { startOffset = 0, endOffset = 0 } = this.context.journal.logs.get(logId)?.state ?? {}
    if (endOffset > startOffset)
      this.context.inform(`Dropping offsets ${startOffset} to ${endOffset - 1} of ${name}, because ${reason}.`)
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
  const { journal, skipped, ...recovered } = yield* recover({ wal: yield* Wal, disk, dataDirectory, syncs })
  const context = yield* makeContext(options, journal)
  if (context.claims.isWalBehind) yield* Effect.logWarning(WAL_BEHIND)
  for (const path of skipped) for (const one of [parentOf(path), path]) context.claims.add(one)
  const directories = yield* attemptDisk(() => {
    disk.makeDirectory(context.directory)
    disk.syncDirectory(dataDirectory)
    return new Set(disk.list(context.directory))
  })
  const stores = new Stores(context, { ...recovered, directories, hasPeers })
  const saveAll = Effect.suspend(() => {
    for (const store of stores.all()) {
      store.storedProducers.save()
      for (const file of store.segments.files) file.saveIndexes()
    }
    context.claims.save()
    return journal.checkpoint()
  })
  yield* Effect.addFinalizer(() =>
    saveAll.pipe(
      Effect.catchCause((cause) =>
        Effect.andThen(
          logAssertion(cause),
          Effect.logWarning("Cannot write a checkpoint at shutdown, so the next start will read the WAL.", cause)
        )
      ),
      Effect.ensuring(Effect.sync(() => context.handles.closeAll()))
    )
  )
  const waits = { queue: "files to remove", time: "file.delete.delay.ms" }
  yield* supervise({ name: "file remover", part: "log", waits, restart: withBackoff }, context.garbage.run)
  const recorder = { name: "claim recorder", part: "log", waits: { queue: "a new or deleted file" } } as const
  yield* supervise({ ...recorder, restart: withBackoff }, context.claims.run)
  return stores
})

const makeContext = Effect.fnUntraced(function* (
  options: PartitionStoresOptions,
  journal: Journal
): Effect.fn.Return<StoreContext, DiskError, Disk | Wal | NodeHealth | Scope.Scope | WallClock> {
  const disk = yield* Disk
  const wal = yield* Wal
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const handles = new SegmentFileHandles(disk, options.openFilesMax ?? OPEN_FILES_MAX)
  const monotonicMillis = () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6
  const signal = Queue.sliding<void>(1)
  const dataDirectory = options.dataDir
  const directory = disk.join(dataDirectory, TOPICS_DIRECTORY)
  const warn = (message: string): void => void runFork(Effect.logWarning(message))
  const left = new LeftFiles(disk)
  yield* deriveConditions(left.conditions)
  const parts = { wal, disk, journal, handles, dataDirectory, directory, warn, left }
  const recent = yield* attemptDisk(() => readRecentWrites(disk, disk.join(dataDirectory, RECENT_WRITES_FILE)))
  const claims = new Claims(parts, recent, yield* signal)
  let fileId = 0
  return {
    ...parts,
    claims,
    garbage: new Garbage({ ...parts, claims, monotonicMillis }, yield* signal),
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
    verifiesRecent: options.verifiesRecent ?? false,
    directBytesMin: options.directBytesMin ?? DIRECT_BYTES_MIN,
    leavesSpace: makeSpaceCheck(disk, directory),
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
    wallClock: yield* WallClock,
    decompress: options.decompress,
    producerBudget: new ProducerBudget(Math.floor((options.producerBytesMax ?? PRODUCER_BYTES_MAX) / PRODUCER_BYTES)),
    later: (delayMs, run) => void runFork(Effect.delay(Effect.sync(run), delayMs)),
    report: (message) => void runFork(Effect.logError(message)),
    inform: (message) => void runFork(Effect.logInfo(message))
  }
})

/** Fails if the checkpoint is damaged, the WAL does not match it, or the directory cannot be read. */
export const layer = (
  options: PartitionStoresOptions
): Layer.Layer<PartitionStores, RecoveryError, Wal | Disk | Observability | WallClock> =>
  Layer.effect(PartitionStores, make(options))
