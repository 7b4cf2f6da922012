/**
 * A plan for the leader's next request to one follower. `planSend` creates the plan, the shell (the code that does the
 * I/O) reads the batches, and `confirmSend` builds the request.
 */
import type { Batch, EpochStartRecord } from "./AppendRequest.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

export interface SendPlan {
  readonly node: number
  readonly epoch: number
  /** The position that the request continues from. */
  readonly previous: OffsetAndEpoch
  /**
   * The epoch start records up to `limit`, but at most `REQUEST_EPOCHS_MAX`. The request includes those at or before
   * the offset that the shell actually read to.
   */
  readonly markers: ReadonlyArray<EpochStartRecord>
  /** The offset from which to read whole batches. */
  readonly from: number
  /** The offset at which reading must stop. */
  readonly limit: number
  /** The maximum number of bytes to read. The first batch is always read whole. */
  readonly maxBytes: number
  /**
   * Whether the request starts at the log start, in which case the shell must supply the producer state at that offset.
   */
  readonly atStart: boolean
  /** Whether `from` is below the unflushed tail, so that the data up to `limit` comes from segment files. */
  readonly bulk: boolean
  /**
   * Whether there is nothing to read. The request then carries only the watermarks and any epochs that start at `from`.
   */
  readonly watermarkOnly: boolean
}

/** The batches read from the log for an append request. */
export interface LogRead<D> {
  readonly batches: ReadonlyArray<Batch<D>>
  readonly bytes: number
  /** Call this once, when the batches have been sent or are no longer needed. */
  readonly release?: (() => void) | undefined
}
