/**
 * Recovers the log of one partition at startup, in this order: the WAL's records (`WalLogRecovery`), directly written
 * batches that may be torn (`DirectWriteRecovery`), the files (`FileRecovery`), leader epochs, and producers
 * (`ProducerRecovery`).
 *
 * A missing, short or unreadable file fails only this replica. The log keeps its end offset, and reads in the gap fail.
 */
import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { isWorse, type ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { readWhole } from "../../io/Disk.ts"
import { partitionDirectoryName } from "./DirectoryName.ts"
import { recoverDirectWrites } from "./DirectWriteRecovery.ts"
import { savedFailure } from "./FailureMarker.ts"
import { gapProblem } from "./FileCheck.ts"
import { findFiles, restoreFiles } from "./FileRecovery.ts"
import { type PartitionIdentity, PartitionStore } from "./PartitionStore.ts"
import { recoverProducers } from "./ProducerRecovery.ts"
import { storageError } from "./SegmentFile.ts"
import { LEADER_EPOCH_FILE, Segments } from "./Segments.ts"
import { StorageError, type StoreContext } from "./SegmentsContext.ts"
import { RecoveredLog } from "./WalLogRecovery.ts"

export { collectLogs, type DirectBatch, RecoveredLog, type RecoveredLogs } from "./WalLogRecovery.ts"

/**
 * Builds a partition's store from its files and from `recovered`, which is undefined if the WAL and the checkpoint have
 * nothing for it.
 */
export const recoverStore = (
  context: StoreContext,
  identity: PartitionIdentity,
  recovered: RecoveredLog = new RecoveredLog(),
  directoryExists: boolean
): PartitionStore => {
  const name = partitionDirectoryName(identity.topic, identity.partition, identity.topicId)
  const directory = context.disk.join(context.directory, name)
  const noFiles = () => new Segments(context, directory, () => identity.settings().fileDeleteDelayMs)
  const saved = directoryExists ? savedFailure(noFiles()) : undefined
  let found: RecoveryResult
  try {
    found = recoverFromFiles(noFiles(), identity, recovered, directoryExists, saved !== undefined)
  } catch (error) {
    const failure = failureFromDamage(directory, error)
    recovered.markDirectFlushed()
    const segments = noFiles()
    const { filesEndMax, flushedOffset } = recovered
    segments.needsTruncation = filesEndMax >= flushedOffset && filesEndMax < Number.MAX_SAFE_INTEGER
    // Make the log end at the truncation point. The flusher will rewrite the truncation record at the log end, and that
    // must not remove anything that the files hold below this point.
    if (segments.needsTruncation && recovered.batches.length === 0) recovered.flushedOffset = filesEndMax
    found = { store: makeStore(segments, identity, recovered, recovered.logStartOffset), failure }
    found.store.hasPartialProducers = true
  }
  const { store, failure } = found
  const worst = saved !== undefined && isWorse(saved, failure) ? saved : failure
  if (worst !== undefined) store.fail(worst)
  return store
}

/**
 * Turns damage into a replica failure. The log's state is unknown, so the replica stops until a restart can read its
 * files. Rethrows all other errors.
 */
const failureFromDamage = (directory: string, error: unknown): ReplicaFailure => {
  const cause = storageError(directory, error)
  if (!(cause instanceof StorageError && cause.isDamage === true)) throw cause
  return { kind: "broken", reason: cause.message }
}

interface RecoveryResult {
  readonly store: PartitionStore
  readonly failure: ReplicaFailure | undefined
}

const recoverFromFiles = (
  segments: Segments,
  identity: PartitionIdentity,
  recovered: RecoveredLog,
  directoryExists: boolean,
  hasFailed: boolean
): RecoveryResult => {
  const { context } = segments
  segments.directoryExists = directoryExists
  const wasTruncated = recovered.clean === undefined && recoverDirectWrites(context, segments.directory, recovered)
  const walFirst = recovered.batches[0]?.baseOffset ?? recovered.clean?.batches[0] ?? -1
  let problem: string | undefined
  if (recovered.clean !== undefined) problem = restoreFiles(segments, recovered.clean)
  else if (directoryExists) problem = findFiles(segments, recovered, walFirst)
  segments.removeBelow(recovered.logStartOffset)
  // After a crash, a standalone node starts its log at its first file. Retention may have deleted the earlier files on
  // a disk that had no space even for a `StartMarker`. A cluster node must not do this, because the other replicas
  // would then delete those records too. A missing directory does not count either, because retention never removes the
  // directory.
  const keepsStart = context.hasPeers || hasFailed || !directoryExists || recovered.clean !== undefined
  const firstAvailableOffset = segments.files.length > 0 ? segments.firstOffset : walFirst
  const logStartOffset = keepsStart
    ? recovered.logStartOffset
    : Math.max(recovered.logStartOffset, firstAvailableOffset)
  const store = makeStore(segments, identity, recovered, logStartOffset)
  problem ??= gapProblem(segments, recovered.logStartOffset, walFirst < 0 ? store.logEndOffset : walFirst)
  let broken: ReplicaFailure | undefined
  try {
    const producerProblem = recoverProducers(store, recovered)
    problem ??= producerProblem
  } catch (error) {
    store.hasPartialProducers = true
    broken = failureFromDamage(segments.directory, error)
  }
  let failure: ReplicaFailure | undefined =
    // In a cluster, report a damaged log as `incomplete` if a direct write was truncated too. That batch looked torn,
    // but may have been acknowledged and then damaged.
    problem === undefined
      ? undefined
      : { kind: wasTruncated && context.hasPeers ? "incomplete" : "damaged", reason: problem }
  if (broken !== undefined && isWorse(broken, failure)) failure = broken
  if (wasTruncated && store.noteEnd() < 0) {
    const reason = "the write-ahead log has no space to record the log end offset"
    throw new StorageError({ path: segments.directory, reason })
  }
  return { store, failure }
}

const makeStore = (
  segments: Segments,
  identity: PartitionIdentity,
  recovered: RecoveredLog,
  logStartOffset: number
): PartitionStore => {
  const { context } = segments
  const logEndOffset = Math.max(
    logStartOffset,
    segments.endOffset,
    recovered.batches.at(-1)?.endOffset ?? -1,
    recovered.direct.at(-1)?.endOffset ?? -1,
    recovered.clean?.logEndOffset ?? recovered.flushedOffset
  )
  const epochs = recoverEpochs(segments, recovered, logStartOffset, logEndOffset)
  const store = new PartitionStore(identity, context, segments, {
    logStartOffset,
    logEndOffset,
    highWatermark: Math.min(recovered.highWatermark, logEndOffset),
    producers: new ProducerState(() => identity.settings().producerExpirationMs, context.producerBudget),
    epochs
  })
  store.promised = recovered.promised
  store.hostedAt = recovered.hostedAt
  store.followsDrop = recovered.dropped
  store.cleanedOffset = recovered.cleanedOffset
  store.deleteHorizonMillis = recovered.deleteHorizonMillis
  store.checkpointed(recovered)
  // Register these WAL records with the flusher, which must save their producer state before any of them is recycled.
  for (const { address } of recovered.belowStart) store.touch(address)
  if (recovered.directAddress >= 0) {
    for (const { address } of recovered.inFiles) store.touch(address)
    store.touch(recovered.directAddress)
  }
  indexBatches(store, recovered)
  if ((segments.files.length > 0 || store.index.size > 0) && identity.settings().compacts) context.uncleaned.add(store)
  store.needsSnapshot = recovered.directAddress >= 0 || recovered.belowStart.length > 0
  return store
}

const indexBatches = (store: PartitionStore, recovered: RecoveredLog): void => {
  const { batches, clean } = recovered
  for (const { baseOffset, endOffset, address, length, maxTimestamp } of batches) {
    store.index.append(baseOffset, endOffset, address, length, maxTimestamp)
    store.touch(address)
  }
  const flat = clean?.batches ?? []
  for (let i = 0; i + 4 < flat.length; i += 5) {
    store.index.append(flat[i]!, flat[i + 1]!, flat[i + 2]!, flat[i + 3]!, flat[i + 4]!)
    store.touch(flat[i + 2]!)
  }
}

const recoverEpochs = (
  segments: Segments,
  recovered: RecoveredLog,
  logStartOffset: number,
  logEndOffset: number
): LeaderEpochs => {
  let { epochs } = recovered
  const { disk } = segments.context
  const path = disk.join(segments.directory, LEADER_EPOCH_FILE)
  if (epochs.size === 0 && segments.files.length > 0 && disk.exists(path)) {
    epochs = LeaderEpochs.decodeText(utf8Text(readWhole(disk, path))) ?? epochs
  }
  // An epoch that starts exactly at the log end is part of the log. One that starts beyond it never became durable.
  epochs.truncateTo(logEndOffset + 1)
  epochs.startAt(logStartOffset)
  return epochs
}
