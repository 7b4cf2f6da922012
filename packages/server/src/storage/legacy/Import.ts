/**
 * Imports the logs of a data directory of formats 2 to 7 into a manifest. It runs once, before the logs are opened.
 *
 * 1. Read every log. This only syncs files and completes interrupted compactions, so the build that wrote them can still use
 *    the directory if the step fails.
 * 2. Give `node.json` the current format, which that build rejects.
 * 3. Write the failure markers and the large producer snapshots.
 * 4. Replace the checkpoint. This rename commits the import; after a crash before it, the import starts over.
 *
 * Batches stay where they are, and the normal startup clears away whatever the manifest does not list. A file that cannot
 * be read therefore fails the startup: leaving it out would turn a temporary error into a permanent loss.
 */

import { LogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { Data, Effect } from "effect"
import { Disk, DiskError, writeWhole } from "../../io/disk/Disk.ts"
import { CHECKPOINT_FILE, TOPICS_DIRECTORY } from "../directory/Entries.ts"
import { markFormat } from "../directory/NodeFile.ts"
import { FAILURE_MARKER } from "../log/FailureMarker.ts"
import { CheckpointLost, encodeCheckpoint, expectedWalEnd } from "../manifest/Checkpoint.ts"
import { directoryName, type LogNames, snapshotName } from "../segment/Names.ts"
import { PageCache } from "../segment/PageCache.ts"
import { SegmentFileBuffers } from "../segment/SegmentFileBuffers.ts"
import { SegmentFileHandles } from "../segment/SegmentFileHandles.ts"
import { SegmentFileIndexes } from "../segment/SegmentFileIndexes.ts"
import { StorageError } from "../segment/StorageError.ts"
import { Wal } from "../wal/Wal.ts"
import { type ImportContext, type ImportedLog, importLog } from "./LogImport.ts"
import { readOldCheckpoint } from "./OldCheckpoint.ts"
import { collectLogs, type OldLog, oldLog } from "./OldWal.ts"

/** An empty file in the `wal` folder of a cluster node. It shows that the checkpoint exists and that the WAL reaches it. */
const HAS_CHECKPOINT = "has-checkpoint"
const INLINE_BYTES_MAX = 4096
/** The directory of a dropped replica, with its log id and the metadata offset of the drop. */
const DROPPED_DIRECTORY = /^(\d+)\.(\d+)\.(?:(damaged)|dropped\.deleted)$/

export interface ImportOptions {
  readonly directory: string
  readonly names: LogNames
  readonly hasPeers: boolean
  /** Whether the WAL uses fsync. */
  readonly syncs: boolean
  readonly producerExpirationMs: number
}

export class ImportFailed extends Data.TaggedError("ImportFailed")<{
  readonly directory: string
  readonly reason: string
  readonly advice: string
}> {
  override get message() {
    return `Cannot upgrade the data directory ${this.directory}. ${endSentence(this.reason)} No data was lost. ${this.advice}`
  }
}

const UNREADABLE_ADVICE =
  'Fix the cause and start again. If a file is permanently unreadable, run "chronik-effect directory set-aside FILE". ' +
  "Its replica is then reported as damaged."

const attempt = <A>(directory: string, advice: string, run: () => A): Effect.Effect<A, ImportFailed | CheckpointLost> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      if (error instanceof CheckpointLost || error instanceof ImportFailed) return Effect.fail(error)
      if (!(error instanceof DiskError || error instanceof StorageError)) throw error
      return Effect.fail(new ImportFailed({ directory, reason: error.message, advice }))
    }
  })

const missingCheckpoint = (disk: Disk["Service"], directory: string): CheckpointLost =>
  new CheckpointLost({ path: disk.join(directory, CHECKPOINT_FILE), reason: "is missing" })

/** Like `expectedWalEnd`, for a directory whose upgrade has not finished. */
export const expectedOldWalEnd: (
  directory: string,
  hasPeers: boolean
) => Effect.Effect<number | undefined, CheckpointLost | ImportFailed | DiskError, Disk> = Effect.fnUntraced(function* (
  directory: string,
  hasPeers: boolean
) {
  const disk = yield* Disk
  const [checkpoint, isExpected] = yield* attempt(
    directory,
    "Fix the cause and start again.",
    () =>
      [
        readOldCheckpoint(disk, directory),
        hasPeers && disk.exists(disk.join(directory, "wal", HAS_CHECKPOINT))
      ] as const
  )
  if (checkpoint === "imported") return yield* expectedWalEnd(directory)
  // Without that file, the checkpoint may be ahead of the WAL.
  if (checkpoint !== undefined) return isExpected ? checkpoint.address : 0
  return isExpected ? yield* missingCheckpoint(disk, directory) : undefined
})

/** Imports the directory, unless an earlier startup has. */
export const importDirectory: (
  options: ImportOptions
) => Effect.Effect<void, ImportFailed | CheckpointLost | DiskError, Disk | Wal> = Effect.fnUntraced(function* (
  options: ImportOptions
) {
  const { directory } = options
  const [disk, wal, clock] = [yield* Disk, yield* Wal, yield* Effect.clockWith(Effect.succeed)]
  const write = (run: () => void) => attempt(directory, "Fix the cause and start this release again.", run)
  const checkpoint = yield* attempt(directory, "Fix the cause and start again.", () =>
    readOldCheckpoint(disk, directory)
  )
  if (checkpoint !== "imported") {
    yield* Effect.logInfo("Upgrading the data directory: reading the partitions' files.")
    const runFork = Effect.runForkWith(yield* Effect.context<never>())
    const context: ImportContext = {
      ...options,
      inform: (message) => void runFork(Effect.logInfo(message)),
      disk,
      handles: new SegmentFileHandles(disk),
      buffers: new SegmentFileBuffers(),
      indexes: new SegmentFileIndexes(),
      pageCache: new PageCache(disk, 0),
      nowMillis: () => clock.currentTimeMillisUnsafe()
    }
    const logs = yield* attempt(directory, UNREADABLE_ADVICE, () => {
      const old = collectLogs(wal.recovered, checkpoint)
      // Records of the current format show that the imported checkpoint is gone.
      if (old === undefined) throw missingCheckpoint(disk, directory)
      return readLogs(context, options, old)
    }).pipe(Effect.ensuring(Effect.sync(() => context.handles.closeAll())))
    for (const { warning } of logs.values()) if (warning !== undefined) yield* Effect.logWarning(warning)
    yield* markFormat(directory, FORMAT_BASE)
    // Each startup continues in a new segment, where this process has written only metadata so far.
    const address = Math.ceil((wal.recovered.runs.at(-1)?.end ?? 0) / wal.segmentBytes) * wal.segmentBytes
    yield* write(() => {
      const saved = new Map(Array.from(logs, ([logId, log]) => [logId, saveLog(disk, log)]))
      const manifest = new Manifest(saved, 0, null)
      disk.syncDirectory(disk.join(directory, TOPICS_DIRECTORY))
      writeWhole(
        disk,
        directory,
        CHECKPOINT_FILE,
        encodeCheckpoint({ address, wasSynced: options.syncs, manifest }, disk)
      )
    })
  }
  yield* write(() => {
    // A killed process may have renamed the checkpoint without syncing its name.
    disk.syncDirectory(directory)
    disk.remove(disk.join(directory, "wal", HAS_CHECKPOINT))
  })
})

type PlacedLog = ImportedLog & { readonly directory: string }

const readLogs = (context: ImportContext, options: ImportOptions, old: Map<number, OldLog>): Map<number, PlacedLog> => {
  const { disk } = context
  const topics = disk.join(options.directory, TOPICS_DIRECTORY)
  disk.makeDirectory(topics)
  disk.syncDirectory(options.directory)
  const entries = new Set(disk.list(topics))
  const kept = completeDrops(entries, old)
  const logs = new Map<number, PlacedLog>()
  for (const [logId, partition] of options.names.partitions) {
    const name = directoryName(partition, 0)
    if (!entries.has(name) && !old.has(logId)) continue
    const log = old.get(logId) ?? oldLog()
    // A crash may have left the directory of a dropped log. It is kept if its replica had failed.
    if (log.isDropped && !kept.has(logId) && disk.exists(disk.join(topics, name, FAILURE_MARKER))) {
      kept.set(logId, { name, at: log.hostedAt })
    }
    const incarnation = log.isDropped ? 1 : 0
    const directory = disk.join(topics, directoryName(partition, incarnation))
    const imported = importLog(context, directory, log)
    logs.set(logId, { ...imported, directory, state: { ...imported.state, incarnation, kept: kept.get(logId) } })
  }
  // The other nodes could still supply that metadata, and the files of those logs would then be gone.
  const unknown = [...old].filter(([logId, { isDropped }]) => logId >= options.names.nextLogId && !isDropped)
  if (options.hasPeers && unknown.length > 0) {
    const reason = `It has records of ${unknown.length} partitions that its metadata does not know`
    const advice = "Run the previous release until the node has caught up, stop it gracefully, and start again."
    throw new ImportFailed({ directory: options.directory, reason, advice })
  }
  return logs
}

/** Applies the drops that only a directory's name has recorded. Returns the kept directories of failed replicas. */
const completeDrops = (entries: ReadonlySet<string>, logs: Map<number, OldLog>) => {
  const kept = new Map<number, { readonly name: string; readonly at: number }>()
  for (const name of entries) {
    const match = DROPPED_DIRECTORY.exec(name)
    if (match === null) continue
    const [logId, at] = [Number(match[1]), Number(match[2])]
    if (match[3] !== undefined) kept.set(logId, { name, at })
    const { hostedAt, promised } = logs.get(logId) ?? oldLog()
    if (hostedAt < at) logs.set(logId, oldLog({ promised, hostedAt: at, isDropped: true }))
  }
  return kept
}

/** Writes the files that a log's manifest needs. */
const saveLog = (disk: Disk["Service"], { directory, state, index, producers, failure }: PlacedLog): LogManifest => {
  const save = (name: string, bytes: Uint8Array): void => {
    disk.makeDirectory(directory)
    writeWhole(disk, directory, name, bytes)
  }
  // Opening the log finds a missing directory anyway, and the directory of a deleted topic must not return.
  const isUnmarked = disk.exists(directory) && !disk.exists(disk.join(directory, FAILURE_MARKER))
  if (failure !== undefined && (failure.kind === "incomplete" || isUnmarked)) {
    save(FAILURE_MARKER, new TextEncoder().encode(`${JSON.stringify(failure)}\n`))
  }
  if (producers === undefined) return new LogManifest(state, index)
  const offsets = { fromOffset: state.endOffset, endOffset: state.endOffset }
  if (producers.length <= INLINE_BYTES_MAX)
    return new LogManifest({ ...state, snapshot: { ...offsets, bytes: producers } }, index)
  const stored = { id: 0, size: producers.length, crc: disk.crc32(producers) }
  save(snapshotName(stored.id), producers)
  return new LogManifest({ ...state, snapshot: { ...offsets, stored } }, index)
}
