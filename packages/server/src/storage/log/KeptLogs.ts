/**
 * Removes logs from this node: the logs of deleted topics, the logs of replicas that have moved away, and any leftovers
 * of such logs after a crash.
 *
 * A directory is renamed immediately and deleted later (`Removals`). When a replica is removed (dropped), the node
 * still remembers two things: the leader epoch below which the replica promised to reject requests, and the metadata
 * offset of the removal. That offset is recorded in the directory's new name, in a WAL record and in checkpoints.
 * `PartitionStores` owns the maps that this module changes.
 *
 * The directory of a failed replica is also renamed, but is *kept* until `deleteKeptLog` or `salvageKeptLog`.
 */
import { DiskError } from "../../io/Disk.ts"
import {
  DELETED_SUFFIX,
  deletedDirectoryName,
  dropOfDirectory,
  droppedDirectoryName,
  keptDirectoryName,
  partitionDirectoryName,
  topicIdOfDirectory
} from "./DirectoryName.ts"
import { FAILURE_MARKER } from "./FailureMarker.ts"
import { RecoveredLog } from "./LogRecovery.ts"
import type { PartitionIdentity, PartitionStore } from "./PartitionStore.ts"
import { LOG_SUFFIX } from "./SegmentFile.ts"
import { noteDropped, type StoreContext } from "./SegmentsContext.ts"

/** The recovered logs and directories that have not been opened yet. */
export interface Recovering {
  readonly logs: Map<number, RecoveredLog>
  readonly directories: Set<string>
}

/**
 * Completes removals that crashed after renaming the directory but before writing the WAL record. The WAL's data for
 * such a log is ignored.
 */
export const completeDrops = (context: StoreContext, { logs, directories }: Recovering): void => {
  for (const name of directories) {
    const drop = dropOfDirectory(name)
    const recoveredLog = drop && logs.get(drop.logId)
    if (drop !== undefined && name === keptDirectoryName(drop.logId, drop.at)) {
      context.keptLogs.set(drop.logId, { path: context.disk.join(context.directory, name), at: drop.at })
    }
    if (drop === undefined || (recoveredLog?.hostedAt ?? 0) >= drop.at) continue
    logs.set(drop.logId, droppedLog(recoveredLog?.promised ?? 0, drop.at))
    // If the WAL has no space for the record, keep the directory, so that the next startup sees the removal.
    if (!noteDropped(context, drop.logId, drop.at)) directories.delete(name)
  }
}

const droppedLog = (promised: number, at: number): RecoveredLog => {
  const kept = new RecoveredLog()
  kept.promised = promised
  kept.hostedAt = at
  kept.dropped = true
  return kept
}

export const deleteStore = (
  context: StoreContext,
  stores: Map<number, PartitionStore>,
  recovering: Recovering,
  store: PartitionStore,
  droppedAt?: number
): void => {
  store.markDeleted()
  stores.delete(store.logId)
  context.uncleaned.delete(store)
  const { segments, identity } = store
  // Check the disk too, because the flusher may have just created the directory.
  const hasDirectory = segments.directoryExists || context.disk.exists(segments.directory)
  segments.abandon()
  if (!hasDirectory) return
  const name = partitionDirectoryName(identity.topic, identity.partition, identity.topicId)
  // Keep the startup sweep of unclaimed directories from removing this directory again. A starting node may learn of
  // the deletion before that sweep.
  recovering.directories.delete(name)
  try {
    const delayMs = identity.settings().fileDeleteDelayMs
    if (droppedAt === undefined) removeDirectory(context, name, delayMs)
    else if (!keepIfFailed(context, name, store.logId, droppedAt, store.failure !== undefined)) {
      removeDirectory(context, name, delayMs, droppedDirectoryName(store.logId, droppedAt))
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.report(
      `The old directory of ${identity.topic}-${identity.partition} stays until the next start. ${error.message}`
    )
  }
}

export const dropStore = (
  context: StoreContext,
  stores: Map<number, PartitionStore>,
  recovering: Recovering,
  store: PartitionStore,
  at: number
): void => {
  recovering.logs.set(store.logId, droppedLog(store.promised, at))
  deleteStore(context, stores, recovering, store, at)
}

export const dropRemains = (
  context: StoreContext,
  { logs, directories }: Recovering,
  { topic, partition, topicId, logId }: Omit<PartitionIdentity, "settings">,
  at: number
): void => {
  const name = partitionDirectoryName(topic, partition, topicId)
  const recoveredLog = logs.get(logId)
  if (!directories.has(name) && (recoveredLog === undefined || recoveredLog.dropped)) return
  if ((recoveredLog?.hostedAt ?? 0) > at) return
  logs.set(logId, droppedLog(recoveredLog?.promised ?? 0, at))
  if (!noteDropped(context, logId, at)) {
    return context.warn(
      `The leftover files of ${topic}-${partition} stay until the next start: the write-ahead log has no space ` +
        "to record that this node no longer hosts the partition."
    )
  }
  if (!directories.delete(name) || keepIfFailed(context, name, logId, at)) return
  removeDirectory(context, name, 0, droppedDirectoryName(logId, at))
}

/**
 * Moves the directory of a failed replica aside, and returns whether it did. It does nothing if an earlier directory of
 * the log is already being kept: the current directory is then a partly rebuilt copy, and holds nothing that the leader
 * lacks. Throws `DiskError`.
 */
export const keepIfFailed = (
  { disk, directory, keptLogs }: StoreContext,
  name: string,
  logId: number,
  at: number,
  hasFailed = disk.exists(disk.join(directory, name, FAILURE_MARKER))
): boolean => {
  if (!hasFailed || keptLogs.has(logId)) return false
  const path = disk.join(directory, keptDirectoryName(logId, at))
  disk.rename(disk.join(directory, name), path)
  keptLogs.set(logId, { path, at })
  return true
}

/** Deletes the files that were moved aside, once a healthy copy has replaced them. */
export const deleteKeptLog = (context: StoreContext, logId: number): void => {
  const { path, at } = context.keptLogs.get(logId)!
  context.keptLogs.delete(logId)
  try {
    if (context.disk.exists(path)) {
      removeDirectory(context, keptDirectoryName(logId, at), 0, droppedDirectoryName(logId, at))
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.warn(`${path} stays until the next start. ${error.message}`)
  }
}

/**
 * Deletes kept files on a full disk, to make space for the copy that replaces them. A file is deleted only if the copy
 * has all its offsets, because the leader and this node have then verified those batches. The last kept file always
 * stays, because only the next file's name shows where a file ends.
 */
export const trimKeptLog = ({ disk, keptLogs, removals, warn }: StoreContext, copy: PartitionStore): void => {
  const { path, at } = keptLogs.get(copy.logId)!
  if (copy.failure !== undefined || copy.hostedAt < at) return
  try {
    const names = disk
      .list(path)
      .filter((name) => name.endsWith(LOG_SUFFIX))
      .sort()
    const reached = names.filter((name) => Number.parseInt(name, 10) <= copy.logEndOffset)
    for (const name of reached.slice(0, -1)) removals.later(disk.join(path, name), 0)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    warn(`Cannot free space in ${path}. ${error.message}`)
  }
}

/**
 * Renames the kept directory so that nothing deletes it. Used when the partition has lost the replicas that this
 * replica was to be rebuilt from.
 */
export const salvageKeptLog = (context: StoreContext, logId: number, partition: string): void => {
  const { disk, directory, keptLogs } = context
  const { path, at } = keptLogs.get(logId)!
  keptLogs.delete(logId)
  const salvaged = disk.join(directory, `${logId}.${at}.salvaged`)
  try {
    if (!disk.exists(path)) return
    disk.rename(path, salvaged)
    disk.syncDirectory(directory)
    context.warn(
      `The damaged files of ${partition} may hold records that the partition has lost. They stay in ${salvaged} until you delete them.`
    )
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.warn(`Copy ${path} now: it may hold records that ${partition} has lost. ${error.message}`)
  }
}

export const removeDirectory = (
  { disk, directory, removals }: StoreContext,
  name: string,
  delayMs: number,
  deletedName = deletedDirectoryName(name)
): void => {
  let deletedPath = disk.join(directory, deletedName)
  // Find an unused name. A replica that is added and removed again may leave a second directory while the first is
  // still waiting to be deleted.
  for (let n = 2; disk.exists(deletedPath); n++)
    deletedPath = disk.join(directory, deletedDirectoryName(`${name}.${n}`))
  disk.rename(disk.join(directory, name), deletedPath)
  removals.later(deletedPath, delayMs)
}

export const sweepOrphans = (
  context: StoreContext,
  stores: Map<number, PartitionStore>,
  recovering: Recovering,
  isKnown: (topicId: string) => boolean
): number => {
  let removed = 0
  for (const name of recovering.directories) {
    const isMarkedDeleted = name.endsWith(DELETED_SUFFIX)
    const topicId = topicIdOfDirectory(name)
    // Leave alone any name that the broker did not create.
    if (!isMarkedDeleted && (topicId === undefined || isKnown(topicId))) continue
    if (isMarkedDeleted) context.removals.later(context.disk.join(context.directory, name), 0)
    else removeDirectory(context, name, 0)
    removed++
  }
  for (const [logId, { dropped }] of recovering.logs) if (!dropped) recovering.logs.delete(logId)
  recovering.directories.clear()
  if (context.isStarting) {
    context.isStarting = false
    for (const store of stores.values()) store.announceFailure()
  }
  return removed
}
