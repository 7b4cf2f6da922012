/**
 * The transaction rules of one partition on this node: which batches are accepted, and how far read_committed consumers
 * may read.
 *
 * A transaction's first batch in this partition is accepted only after its coordinator has confirmed that the partition
 * is part of the transaction. Otherwise no marker would ever end the transaction. The caller holds a `Verification`
 * token while it asks the coordinator. A marker that arrives before the batch invalidates the token.
 *
 * @see KIP-890
 */
import type { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { readMarker } from "@chronik-effect/core/record/ControlRecord.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Watermarks } from "@chronik-effect/core/replication/Watermarks.ts"

/**
 * From this transaction version on, ending a transaction bumps the producer epoch, and the marker carries the new
 * epoch.
 */
const EPOCH_BUMP_VERSION = 2
const EPOCH_MAX = 32_767

/**
 * A token showing that the coordinator has confirmed, or is about to confirm, that the partition is part of the
 * producer's transaction.
 */
export interface Verification {
  readonly producerId: number
  /**
   * Whether the first batch adds the partition to the transaction, as it does for producers that use a new epoch per
   * transaction.
   */
  readonly joins: boolean
}

export type VerificationRequest = Pick<TransactionRequest, "producerId" | "_tag">

export class PartitionTransactions {
  readonly #producers: ProducerState
  /** The verifications in progress, by producer id. */
  readonly #verifications = new Map<number, Verification>()

  constructor(producers: ProducerState) {
    this.#producers = producers
  }

  isOpen(producerId: number): boolean {
    return this.#producers.transactions.firstOffsetOf(producerId) >= 0
  }

  /**
   * Returns whether the producer's current transaction has started in this partition, so that further batches need no
   * verification. An open transaction from an earlier epoch does not count: it has ended, and its marker is on the way.
   */
  hasStarted(producerId: number, producerEpoch: number): boolean {
    return this.isOpen(producerId) && this.#producers.epochOf(producerId) === producerEpoch
  }

  /** Starts a verification. Call it before contacting the coordinator. Concurrent callers share one token. */
  startVerification({ producerId, _tag }: VerificationRequest): Verification {
    const verification = this.#verifications.getOrInsert(producerId, { producerId, joins: _tag === "Join" })
    return verification
  }

  /** Discards a verification that no append will use. */
  abandonVerification(verification: Verification): void {
    if (this.#verifications.get(verification.producerId) === verification)
      this.#verifications.delete(verification.producerId)
  }

  /** Returns the error for a producer's batch that is in sequence, or NONE. */
  checkProducerBatch(bytes: Uint8Array, at: number, verification: Verification | undefined): ErrorCode {
    const producerId = RecordBatch.producerId(bytes, at)
    // Reject a non-transactional batch during an open transaction, whatever its epoch. A newer epoch would fence the
    // marker that ends the transaction.
    if (!RecordBatch.isTransactional(bytes, at))
      return this.isOpen(producerId) ? ErrorCode.INVALID_TXN_STATE : ErrorCode.NONE
    if (this.hasStarted(producerId, RecordBatch.producerEpoch(bytes, at))) return ErrorCode.NONE
    if (verification === undefined || this.#verifications.get(producerId) !== verification)
      return ErrorCode.INVALID_TXN_STATE
    // The coordinator has lost the open transaction of an earlier epoch. The new one's marker would commit both.
    if (this.isOpen(producerId)) return ErrorCode.INVALID_TXN_STATE
    // With transactions v2, each transaction has its own epoch and starts at sequence 0. A higher sequence from an
    // unknown producer means that an earlier batch is still to come.
    const isNew = this.#producers.epochOf(producerId) < 0
    const skipsSequence = verification.joins && isNew && RecordBatch.baseSequence(bytes, at) !== 0
    return skipsSequence ? ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER : ErrorCode.NONE
  }

  /**
   * Returns the error for a coordinator's batch, or NONE. The batch is a marker or a transactional offset commit;
   * neither has a sequence number.
   */
  checkCoordinatorBatch(bytes: Uint8Array, at: number, version: number): ErrorCode {
    const producerId = RecordBatch.producerId(bytes, at)
    const epoch = RecordBatch.producerEpoch(bytes, at)
    const current = this.#producers.epochOf(producerId)
    if (epoch < current) return ErrorCode.INVALID_PRODUCER_EPOCH
    const marker = readMarker(bytes, at)
    if (marker === undefined) {
      const isInTransaction = this.isOpen(producerId) || this.#verifications.has(producerId)
      return isInTransaction ? ErrorCode.NONE : ErrorCode.INVALID_TXN_STATE
    }
    // With epoch bumps, the marker that ends an open transaction must have a newer epoch than the transaction's
    // batches. If no transaction is open, a marker with the current epoch is a retry.
    const bumpsEpoch = version >= EPOCH_BUMP_VERSION && epoch < EPOCH_MAX
    if (bumpsEpoch && epoch === current && this.isOpen(producerId)) return ErrorCode.INVALID_PRODUCER_EPOCH
    const knownCoordinatorEpoch = this.#producers.transactions.coordinatorEpochOf(producerId)
    if (marker.coordinatorEpoch < knownCoordinatorEpoch) return ErrorCode.TRANSACTION_COORDINATOR_FENCED
    this.#verifications.delete(producerId)
    return ErrorCode.NONE
  }

  /**
   * Discards all verifications when another node becomes the leader. The producers must be verified again on the new
   * leader.
   */
  deposed(): void {
    this.#verifications.clear()
  }

  /** Called when one of the producer's batches has been appended. */
  appended(producerId: number): void {
    if (this.#verifications.size > 0) this.#verifications.delete(producerId)
  }

  /**
   * Updates the last stable offset after the log or the high watermark has moved. read_committed consumers stop at the
   * first unstable transaction.
   */
  updateLastStableOffset(watermarks: Watermarks): void {
    const { transactions } = this.#producers
    const first = transactions.firstUnstable(watermarks.highWatermark)
    // Ignore a transaction that starts beyond the log end: the store may still contain records that the state machine
    // has already truncated.
    watermarks.unstableFrom(first > watermarks.logEndOffset ? -1 : first)
  }
}
