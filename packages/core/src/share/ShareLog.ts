/** What a share group needs from the log of a partition, during one leader epoch. */

export interface LogBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  /** False for transaction markers, empty batches and, with `read_committed`, aborted batches. */
  readonly isDeliverable: boolean
  readonly bytes: Uint8Array
}

export interface LogBatches {
  /** Consecutive batches, which are valid until `release`. */
  readonly batches: ReadonlyArray<LogBatch>
  readonly release: () => void
}

export interface ShareLog {
  readonly topic: string
  readonly leaderEpoch: number
  /** Whether this node still leads the partition in `leaderEpoch`. */
  readonly isCurrent: boolean
  /** Whether the leader knows everything that its predecessors committed. */
  readonly isReady: boolean
  readonly startOffset: number
  /** Whether only the archive has the record. */
  isOffloaded(offset: number): boolean
  endOffset(committedOnly: boolean): number
  /** Reads at least the batch that contains `offset`. After "pending", the leader is woken when it can read again. */
  read(offset: number, maxBytes: number, committedOnly: boolean): LogBatches | "pending" | "failed"
  /** Wakes the leader once, when the log changes. */
  watch(committedOnly: boolean): void
  dropCache(): void
  close(): void
}
