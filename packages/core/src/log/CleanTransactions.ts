/**
 * Transaction tracking for a compaction pass. It decides when a transaction marker may be removed: a marker gets its
 * expiry time only when no record of its transaction is left, and is removed only after an earlier pass has recorded
 * that those records are gone.
 *
 * The records of an aborted transaction are removed at once, together with the transaction's entry in the list of
 * aborted transactions that consumers receive. The abort marker must outlive that entry, because a consumer that
 * received the entry drops the producer's records until it sees the marker. A commit marker must outlive its records.
 * Otherwise a reader that starts from the beginning of the log (a new replica, or a broker starting without a snapshot)
 * would wait forever for the transaction to end.
 */
import type { TransactionMarker } from "../record/ControlRecord.ts"
import type { ProducerState } from "./ProducerState.ts"

export class CleanTransactions {
  readonly #producers: ProducerState
  readonly #cleanedTo: number
  readonly #fromStart: boolean
  /** Producers with retained records in a transaction that is open at the current position of the scan. */
  readonly #withRetainedBatches = new Set<number>()
  /** By producer: the latest expired marker that this pass has kept for its epochs. */
  readonly #keptMarkers = new Map<number, TransactionMarker & { readonly offset: number }>()

  /**
   * `cleanedTo` is the offset below which the manifest lists the log as clean. `fromStart` is whether the pass
   * starts at the log start.
   */
  constructor(producers: ProducerState, cleanedTo: number, fromStart: boolean) {
    this.#producers = producers
    this.#cleanedTo = cleanedTo
    this.#fromStart = fromStart
  }

  isAborted(producerId: number, baseOffset: number): boolean {
    return this.#producers.transactions.isAborted(producerId, baseOffset)
  }

  /** Records that a batch of the producer's transaction was retained. */
  retainBatch(producerId: number): void {
    this.#withRetainedBatches.add(producerId)
  }

  /** Handles the transaction's marker. Returns whether the marker is all that remains of the transaction. */
  onMarker(producerId: number): boolean {
    return !this.#withRetainedBatches.delete(producerId) && this.#fromStart
  }

  /**
   * Returns whether an expired marker can be removed. If only markers have their producer's current epoch, the first
   * one of each coordinator epoch is kept. A producer that commits offsets can write millions in one epoch.
   */
  canRemove(marker: TransactionMarker, offset: number): boolean {
    const { producerId, producerEpoch, coordinatorEpoch } = marker
    if (offset >= this.#cleanedTo) return false
    if (!this.#producers.isOnlyMarked(producerId, producerEpoch)) return true
    const kept = this.#keptMarkers.get(producerId)
    if (kept?.producerEpoch === producerEpoch && kept.coordinatorEpoch === coordinatorEpoch) return kept.offset < offset
    this.#keptMarkers.set(producerId, { ...marker, offset })
    return false
  }
}
