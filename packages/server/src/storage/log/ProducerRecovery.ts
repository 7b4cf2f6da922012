/**
 * What is known of a partition's producers and transactions at start: what a clean stop has left, or the newest snapshot that fits
 * the log, and the batches behind it.
 */
import type { PartitionStore } from "./PartitionStore.ts"
import { replayFiles, seenMillis } from "./PartitionStoreRead.ts"
import { readSnapshots, replaceAhead } from "./PartitionStoreSnapshots.ts"
import type { RecoveredBatch, RecoveredStream } from "./StreamRecovery.ts"

export const recoverProducers = (store: PartitionStore, recovered: RecoveredStream): void => {
  const { producers } = store
  if (recovered.clean !== undefined) {
    if (recovered.clean.producers.length > 0) producers.decode(recovered.clean.producers)
    return
  }
  const snapshots = store.segments.directoryExists ? readSnapshots(store.segments, store.logStartOffset) : []
  const hasFiles = store.segments.files.length > 0
  // Where no snapshot can be used the files tell, from their beginning.
  let known = snapshots.length > 0 && hasFiles ? store.segments.firstOffset : -1
  // Also where no file is left: sequences outlive the records that retention has taken.
  for (const snapshot of snapshots) {
    if (snapshot.producers === undefined) continue
    producers.add(snapshot.producers)
    if (snapshot.transactions !== undefined) {
      producers.transactions.decode(snapshot.transactions)
      // It may be older than the last compaction. Before the log is read on: what it opens is open.
      producers.transactions.cleanedTo(store.cleanedOffset)
    }
    // Taken ahead of what became durable: what it lost may be in the older one.
    if (snapshot.endOffset <= store.logEndOffset || producers.truncateTo(store.logEndOffset)) {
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
  replay(recovered.belowStart.filter(({ baseOffset }) => baseOffset < store.segments.firstOffset))
  // Without any snapshot no batch in files has a producer: the settler writes one before it lets the first such batch go.
  if (known >= 0 && known < store.segments.endOffset) replayFiles(store, producers, known)
  replay([...recovered.belowStart, ...(known < 0 ? recovered.inFiles : []), ...recovered.batches])
  // The WAL still tells of aborted transactions that compaction has taken out of the files, marker and all.
  producers.transactions.startAt(Math.max(store.logStartOffset, store.cleanedOffset))
  replaceAhead(store, snapshots)
}
