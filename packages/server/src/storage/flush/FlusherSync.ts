/**
 * The syncs that a flush needs before it releases data from the WAL: the written files, the producer snapshot, and
 * their directory entries.
 *
 * Syncs run in the thread pool, and a handle stays pinned until its sync completes. Each sync is tried once. After a
 * failure the data is written again from the WAL, never just synced again.
 */
import { Effect } from "effect"
import { DiskError, type DiskFile } from "../../io/Disk.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { writeSnapshot } from "../log/PartitionStoreSnapshots.ts"
import type { SegmentFile } from "../log/SegmentFile.ts"
import { LEADER_EPOCH_FILE } from "../log/Segments.ts"
import { StorageError, type StoreContext } from "../log/SegmentsContext.ts"
import type { SegmentsWriter } from "../log/SegmentsWriter.ts"
import type { Wal } from "../wal/Wal.ts"

const SYNCS_AT_ONCE = 1

/** A short write (`ESHORT`) is caused by a full disk. */
const SHORTAGES = /\b(?:ENOMEM|ENOSPC|EDQUOT|ESHORT|EMFILE|ENFILE)\b/

/**
 * Returns whether the error is a lack of space, memory or descriptors. That may be temporary, and the data to write is
 * still intact.
 */
export const isShortage = (error: { readonly message: string }): boolean => SHORTAGES.test(error.message)

/** Turns thrown `DiskError` and `StorageError` into failures. */
export const attempt = <A>(run: () => A): Effect.Effect<A, DiskError | StorageError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      if (error instanceof DiskError || error instanceof StorageError) return Effect.fail(error)
      return Effect.die(error)
    }
  })

export const syncWritten = Effect.fnUntraced(function* (store: PartitionStore, writer: SegmentsWriter) {
  const { segments, context } = store
  const { disk } = context
  yield* attempt(() => writeEpochs(store))
  yield* syncFiles(context, [...writer.files, ...segments.unsynced])
  segments.unsynced.clear()
  // The snapshot has the state at the log end, so it covers everything that leaves the WAL now.
  yield* syncSnapshot(store)
  if (writer.filesCreated || segments.namesUnsynced || !segments.namesRecovered) yield* syncNames(store)
  if (!segments.directoryExists && writer.filesCreated) yield* syncDirectory(disk, context.directory)
  if (writer.filesCreated) segments.directoryExists = true
})

/**
 * Saves what recovery needs to know about batches that were written directly or deleted from the WAL, before their WAL
 * records are recycled. The segment files themselves are already synced.
 */
export const syncPendingState = Effect.fnUntraced(function* (store: PartitionStore) {
  store.needsSnapshot = false
  const { segments, context } = store
  yield* Effect.gen(function* () {
    if (!segments.directoryExists) {
      yield* attempt(() => context.disk.makeDirectory(segments.directory))
      yield* syncDirectory(context.disk, context.directory)
      if (store.deleted) return
      segments.directoryExists = true
    }
    yield* attempt(() => {
      writeEpochs(store)
      for (const file of segments.files) if (file.indexesBehind) file.saveIndexes()
    })
    yield* syncSnapshot(store)
    if (segments.namesUnsynced) yield* syncNames(store)
  }).pipe(
    Effect.onError(() =>
      Effect.sync(() => {
        store.needsSnapshot = true
      })
    )
  )
})

/** Writes Kafka's leader epoch file, for Kafka's tools. The checkpoint is the source of truth. */
const writeEpochs = (store: PartitionStore): void => {
  const { segments, context } = store
  const text = store.epochs.encodeText()
  if (store.deleted || segments.writtenEpochs === text) return
  const bytes = new TextEncoder().encode(text)
  const file = context.disk.open(context.disk.join(segments.directory, LEADER_EPOCH_FILE), "create")
  try {
    file.write(bytes, 0, bytes.length, 0)
  } finally {
    file.close()
  }
  segments.writtenEpochs = text
}

const datasync = (file: DiskFile): Effect.Effect<void, DiskError> =>
  Effect.callback((resume) => {
    file.datasync((error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
  })

const syncSnapshot = Effect.fnUntraced(function* (store: PartitionStore) {
  if (store.producers.isEmpty && !store.hasPartialProducers) return
  // Request a checkpoint that records that this partition has a snapshot. Once the WAL has recycled the batches, only
  // the checkpoint can show that the snapshot is missing.
  if (!store.checkpointHasProducers) store.context.controlWritten(0)
  if (store.hasPartialProducers) return
  yield* Effect.acquireUseRelease(writeSnapshot(store), datasync, (file) => Effect.sync(() => file.close()))
}, Effect.uninterruptible)

export const syncFiles = (context: StoreContext, files: ReadonlyArray<SegmentFile>) =>
  Effect.forEach(
    files,
    (file) =>
      file.isRemoved
        ? Effect.void
        : Effect.acquireUseRelease(
            attempt(() => context.handles.pin(file.logPath)),
            datasync,
            (handle) => Effect.sync(() => context.handles.unpin(file.logPath, handle))
          ).pipe(Effect.uninterruptible),
    { concurrency: SYNCS_AT_ONCE, discard: true }
  )

export const syncDirectory = (disk: StoreContext["disk"], path: string): Effect.Effect<void, DiskError> =>
  Effect.callback((resume) => {
    disk.syncDirectoryLater(path, (error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
  })

/** Applies truncations once their WAL records are durable, including any truncation that happens during the wait. */
export const applyDurableTruncations = Effect.fnUntraced(function* (wal: Wal["Service"], store: PartitionStore) {
  let rewinds: number
  do {
    rewinds = store.producers.rewinds
    yield* wal.awaitDurable
  } while (rewinds !== store.producers.rewinds)
  yield* attempt(() => store.segments.applyTruncations())
})

/** Applies and syncs a partition's truncations if no flush has done so. */
export const flushTruncations = Effect.fnUntraced(function* (wal: Wal["Service"], store: PartitionStore) {
  yield* applyDurableTruncations(wal, store)
  if (store.deleted) return
  const files = [...store.segments.unsynced]
  yield* syncFiles(store.context, files)
  for (const file of files) store.segments.unsynced.delete(file)
  if (store.segments.namesUnsynced) yield* syncNames(store)
})

const syncNames = ({ segments, context }: PartitionStore): Effect.Effect<void, DiskError> =>
  Effect.suspend(() => {
    // Clear the flag first, because the sync does not cover changes made while it runs.
    segments.namesUnsynced = false
    return syncDirectory(context.disk, segments.directory).pipe(
      Effect.tap(() =>
        Effect.sync(() => {
          segments.namesRecovered = true
        })
      ),
      Effect.onError(() =>
        Effect.sync(() => {
          segments.namesUnsynced = true
        })
      )
    )
  })
