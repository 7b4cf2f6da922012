/**
 * What is known of a partition's producers and transactions at start: what a clean stop has left, or the newest snapshot that fits
 * the log, and the batches behind it. Without a usable snapshot the state is rebuilt from all files.
 */
import type { PartitionStore } from "./PartitionStore.ts"
import { replayFiles, seenMillis } from "./PartitionStoreRead.ts"
import { readSnapshots, replaceAhead } from "./PartitionStoreSnapshots.ts"
import type { RecoveredBatch, RecoveredStream } from "./StreamRecovery.ts"

/** Returns a sentence if it needs batches that cannot be read. */
export const recoverProducers = (store: PartitionStore, recovered: RecoveredStream): string | undefined => {
  const { producers, segments } = store
  if (recovered.clean !== undefined) {
    if (recovered.clean.producers.length > 0) producers.decode(recovered.clean.producers)
    return undefined
  }
  const snapshots = segments.directoryExists ? readSnapshots(segments, store.logStartOffset) : []
  const hasFiles = segments.files.length > 0
  // Where no snapshot can be used the files tell, from their beginning.
  let known = (snapshots.length > 0 || recovered.hasProducers) && hasFiles ? segments.firstOffset : -1
  const firstHeld = Math.min(hasFiles ? segments.firstOffset : store.logStartOffset, recovered.firstFrameOffset)
  const mayLackNewest = snapshots.filter(({ producers }) => producers !== undefined).length < 2
  // Also where no file is left: sequences outlive the records that retention has taken.
  for (const snapshot of snapshots) {
    if (snapshot.producers === undefined) continue
    producers.add(snapshot.producers)
    if (snapshot.transactions !== undefined) {
      producers.transactions.decode(snapshot.transactions)
      // It may be older than the last compaction. Before the log is read on: what it opens is open.
      producers.transactions.cleanedTo(store.cleanedOffset)
    }
    // The markers of its open transactions may have been deleted since. These transactions would never end.
    const isOutdated = mayLackNewest && snapshot.fromOffset < firstHeld && producers.transactions.openCount > 0
    // Taken ahead of what became durable: what it lost may be in the older one.
    if (!isOutdated && (snapshot.endOffset <= store.logEndOffset || producers.truncateTo(store.logEndOffset))) {
      known = snapshot.fromOffset
      break
    }
    producers.clear()
  }
  const replay = (batches: ReadonlyArray<RecoveredBatch>) => {
    for (const { baseOffset, endOffset, header, maxTimestamp } of batches) {
      if (header !== undefined && endOffset > known)
        producers.appended(header, 0, baseOffset, seenMillis(store, maxTimestamp))
    }
  }
  // In the order of offsets: what is told after something newer is taken to be known.
  replay(recovered.belowStart.filter(({ baseOffset }) => baseOffset < segments.firstOffset))
  // If no snapshot exists and the checkpoint expects none, only batches that the WAL still holds have a producer.
  const readTo = known < 0 ? undefined : replayFiles(store, producers, known)
  store.hasPartialProducers =
    readTo !== undefined && readTo < (store.index.size > 0 ? store.index.firstOffset : store.logEndOffset)
  replay([...recovered.belowStart, ...(known < 0 ? recovered.inFiles : []), ...recovered.batches])
  // The WAL still tells of aborted transactions that compaction has taken out of the files, marker and all.
  producers.transactions.startAt(Math.max(store.logStartOffset, store.cleanedOffset))
  replaceAhead(store, snapshots)
  if (snapshots.length === 0 && known >= 0) store.owesSnapshot = true
  return store.hasPartialProducers
    ? `The batch at offset ${readTo} in ${segments.directory} cannot be read.`
    : undefined
}
