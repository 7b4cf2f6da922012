/**
 * Recovers a partition's producer and transaction state at startup. The state comes from a clean shutdown's checkpoint,
 * or from the newest snapshot that matches the log plus the batches after it. Without a usable snapshot, it is rebuilt
 * from all files.
 */
import type { PartitionStore } from "./PartitionStore.ts"
import { lastSeenMillis, replayFiles } from "./PartitionStoreRead.ts"
import { readSnapshots, replaceSnapshotsBeyondLogEnd } from "./PartitionStoreSnapshots.ts"
import type { RecoveredBatch, RecoveredLog } from "./WalLogRecovery.ts"

/** Recovers the state. Returns an error message if it needs batches that cannot be read. */
export const recoverProducers = (store: PartitionStore, recovered: RecoveredLog): string | undefined => {
  const { producers, segments } = store
  if (recovered.clean !== undefined) {
    if (recovered.clean.producers.length > 0) producers.decode(recovered.clean.producers)
    return undefined
  }
  const snapshots = segments.directoryExists ? readSnapshots(segments, store.logStartOffset) : []
  const hasFiles = segments.files.length > 0
  // If no snapshot is usable, replay the files from the beginning.
  let replayFromOffset = (snapshots.length > 0 || recovered.hasProducers) && hasFiles ? segments.firstOffset : -1
  const firstAvailableOffset = Math.min(
    hasFiles ? segments.firstOffset : store.logStartOffset,
    recovered.firstWalOffset
  )
  const newestSnapshotMayBeLost = snapshots.filter(({ producers }) => producers !== undefined).length < 2
  // Use a snapshot even if no file is left, because sequence numbers outlive the records that retention has deleted.
  for (const snapshot of snapshots) {
    if (snapshot.producers === undefined) continue
    producers.add(snapshot.producers)
    if (snapshot.transactions !== undefined) {
      producers.transactions.decode(snapshot.transactions)
      // The snapshot may be older than the last compaction. Update its transactions for that compaction before the log
      // is replayed, so that transactions opened by the replay stay open.
      producers.transactions.cleanedTo(store.cleanedOffset)
    }
    // Skip a snapshot with open transactions if the records right after it have been deleted. They may have included
    // the commit or abort markers, and those transactions would then never end.
    const isOutdated =
      newestSnapshotMayBeLost && snapshot.fromOffset < firstAvailableOffset && producers.transactions.openCount > 0
    // The snapshot may be ahead of the durable log. If truncating it loses state, try the older snapshot.
    if (!isOutdated && (snapshot.endOffset <= store.logEndOffset || producers.truncateTo(store.logEndOffset))) {
      replayFromOffset = snapshot.fromOffset
      break
    }
    producers.clear()
  }
  const replay = (batches: ReadonlyArray<RecoveredBatch>) => {
    for (const { baseOffset, endOffset, header, maxTimestamp } of batches) {
      if (header !== undefined && endOffset > replayFromOffset)
        producers.appended(header, 0, baseOffset, lastSeenMillis(store, maxTimestamp))
    }
  }
  // Replay in offset order, because a batch that is replayed after a newer one counts as already known.
  replay(recovered.belowStart.filter(({ baseOffset }) => baseOffset < segments.firstOffset))
  // The files need no replay if there is no snapshot and the checkpoint recorded no producer state. In that case, only
  // batches that are still in the WAL can have a producer id.
  const readTo = replayFromOffset < 0 ? undefined : replayFiles(store, producers, replayFromOffset)
  store.hasPartialProducers =
    readTo !== undefined && readTo < (store.index.size > 0 ? store.index.firstOffset : store.logEndOffset)
  replay([...recovered.belowStart, ...(replayFromOffset < 0 ? recovered.inFiles : []), ...recovered.batches])
  // Forget aborted transactions in the compacted range. The WAL may still contain transactions that compaction has
  // removed from the files, including their markers.
  producers.transactions.startAt(Math.max(store.logStartOffset, store.cleanedOffset))
  replaceSnapshotsBeyondLogEnd(store, snapshots)
  if (snapshots.length === 0 && replayFromOffset >= 0) store.needsSnapshot = true
  return store.hasPartialProducers
    ? `The batch at offset ${readTo} in ${segments.directory} cannot be read.`
    : undefined
}
