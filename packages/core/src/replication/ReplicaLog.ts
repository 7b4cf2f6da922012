/**
 * A replica's view of its own log: epoch start records, watermarks, which writes are durable, and the promise (the
 * lowest leader epoch that the replica still accepts). It holds no batches.
 *
 * Each method that changes the log also emits the write, so writes are in the same order as changes. The leader and the
 * follower decide when to change the log. This class asserts the invariants that apply to both:
 *
 * - No epoch in the log is above the promise, and the promise never decreases (rule 9).
 * - The log is truncated only at a position that it contains, and below its high watermark only in an unclean
 *   truncation (rules 2 and 21).
 * - A high watermark is written after the data that it covers (rule 3).
 */
import { assert } from "../base/Assert.ts"
import type { Batch, EpochStartRecord } from "./AppendRequest.ts"
import type { RecoveredReplica } from "./Assignment.ts"
import { EpochStart } from "./EpochStart.ts"
import { comparePositions, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import type { ReplicaWrite } from "./Output.ts"
import { Watermarks } from "./Watermarks.ts"
import { type PromiseResponse, WriteSequence } from "./WriteSequence.ts"

/** Receives a write that has just been numbered. */
export type WriteSink<D> = (sequence: number, write: ReplicaWrite<D>) => void

export class ReplicaLog<D> {
  readonly markers: EpochStart
  readonly watermarks: Watermarks
  readonly writes: WriteSequence
  readonly #sink: WriteSink<D>
  readonly #highWatermarkPersistInterval: number
  /** The cached log end position. It is read often and changes only with a write. */
  #end: OffsetAndEpoch
  #promised: number
  #writtenHighWatermark: number
  /**
   * The sequence number of the last write that moved the log start. Until that write is durable, a crash would restore
   * the log start to `#startBefore`.
   */
  #startSequence = 0
  #startBefore: number

  constructor(recovered: RecoveredReplica, highWatermarkPersistInterval: number, sink: WriteSink<D>) {
    this.markers = new EpochStart(recovered.markers)
    this.watermarks = new Watermarks(recovered.logStartOffset, recovered.highWatermark, recovered.logEndOffset)
    assert(
      this.markers.first.offset <= recovered.logStartOffset,
      "the first epoch must start at or before the log start"
    )
    this.#sink = sink
    this.#highWatermarkPersistInterval = highWatermarkPersistInterval
    // A log without a stored promise, such as files from another tool, has implicitly promised its latest epoch.
    this.#promised = Math.max(recovered.promised, this.markers.latestEpoch)
    this.#writtenHighWatermark = recovered.highWatermark
    this.#startBefore = recovered.logStartOffset
    this.#end = this.#endNow()
    this.writes = new WriteSequence(this.end, recovered.lastSequence)
  }

  /** The latest promised epoch. It is binding as soon as it is enqueued, even before it is durable (rule 9). */
  get promised(): number {
    return this.#promised
  }
  /** The log end position: the latest epoch and the log end offset. */
  get end(): OffsetAndEpoch {
    return this.#end
  }
  /** The log start position: the log start offset and its epoch. */
  get start(): OffsetAndEpoch {
    return { epoch: this.markers.first.epoch, offset: this.watermarks.logStartOffset }
  }

  contains(position: OffsetAndEpoch): boolean {
    return (
      position.offset >= this.watermarks.logStartOffset && this.markers.contains(position, this.watermarks.logEndOffset)
    )
  }

  /**
   * Promises `epoch` and returns the write's sequence number. `needsResponse`: whether a controller is waiting for the
   * position (rule 10).
   */
  promise(epoch: number, needsResponse: boolean): number {
    assert(epoch > this.#promised, "a promise must be higher than the current promise")
    this.#promised = epoch
    const position = this.end
    const response: PromiseResponse | undefined = needsResponse ? { epoch, position } : undefined
    return this.#write({ _tag: "Promise", epoch }, response)
  }

  appendEpochStart(marker: EpochStartRecord): void {
    assert(
      marker.epoch <= this.#promised,
      "an epoch must not be newer than the promise, or older append requests would still be accepted"
    )
    assert(marker.offset === this.watermarks.logEndOffset, "an epoch must start at the log end")
    this.markers.append(marker)
    this.#write({ _tag: "Marker", marker }, undefined)
  }

  /**
   * Records the leader's own append and returns its write sequence number. No write is emitted, because the caller
   * writes the batch itself before any other input.
   */
  appendOwn(count: number): number {
    const base = this.watermarks.logEndOffset
    this.watermarks.appended(base, base + count)
    this.#end = this.#endNow()
    return this.writes.enqueue(this.end, undefined)
  }

  /**
   * Appends replicated batches of the latest epoch. The log then ends at `endOffset`, which may be after the last batch
   * because of compaction.
   */
  appendBatches(batches: ReadonlyArray<Batch<D>>, endOffset: number): void {
    this.watermarks.appended(this.watermarks.logEndOffset, endOffset)
    this.#write({ _tag: "Batches", batches, endOffset }, undefined)
  }

  /** Appends data from flushed segment files up to `end`, with the epoch start records in that range (rule 7). */
  appendBulk(markers: ReadonlyArray<EpochStartRecord>, batches: ReadonlyArray<Batch<D>>, end: OffsetAndEpoch): void {
    for (const marker of markers) {
      assert(marker.epoch <= this.#promised, "an epoch must not be newer than the promise")
      assert(
        marker.offset >= this.watermarks.logEndOffset && marker.offset <= end.offset,
        "a bulk transfer's epochs must start within its range"
      )
      this.markers.append(marker)
    }
    assert(this.markers.latestEpoch === end.epoch, "a bulk transfer must end in its last epoch")
    if (end.offset > this.watermarks.logEndOffset) this.watermarks.appended(this.watermarks.logEndOffset, end.offset)
    this.#write({ _tag: "Bulk", markers, batches, end }, undefined)
  }

  /** Removes everything after `to`, including later epochs that start at its offset (rule 2). */
  truncate(to: OffsetAndEpoch, unclean: boolean): void {
    assert(this.contains(to), "a log must be truncated at a position that it contains")
    assert(comparePositions(to, this.end) < 0, "a truncation must remove something")
    assert(unclean || to.offset >= this.watermarks.highWatermark, "committed records must not be truncated (rule 21)")
    this.markers.truncateTo(to)
    if (unclean) this.watermarks.truncatedUncleanly(to.offset)
    else this.watermarks.truncated(to.offset)
    this.writes.truncate(to)
    this.#capWrittenHighWatermark()
    this.#write({ _tag: "Truncate", to }, undefined)
  }

  /**
   * Drops the whole log and restarts it at `to` (rule 7). `unclean`: whether `to` may be below the high watermark.
   * `uncleanBefore`: whether an unclean epoch started at or before `to`.
   */
  reset(to: OffsetAndEpoch, unclean: boolean, uncleanBefore: boolean, state: Uint8Array | undefined): void {
    this.watermarks.reset(to.offset, unclean)
    this.markers.reset(to, uncleanBefore)
    this.writes.drop()
    this.#capWrittenHighWatermark()
    this.#startBefore = 0
    this.#startSequence = this.#write({ _tag: "Reset", to, unclean: uncleanBefore, state }, undefined)
  }

  /**
   * Advances the high watermark to `offset` and returns whether it moved. The high watermark is written to the WAL only
   * periodically (rule 3).
   */
  committed(offset: number): boolean {
    if (!this.watermarks.committed(offset)) return false
    if (offset - this.#writtenHighWatermark >= this.#highWatermarkPersistInterval) {
      this.#writtenHighWatermark = offset
      this.#write({ _tag: "HighWatermark", offset }, undefined)
    }
    return true
  }

  /**
   * Advances the log start to `offset`. Returns the write's sequence number, or undefined if the log start did not
   * move.
   */
  startAt(offset: number): number | undefined {
    const before = this.durableStart
    if (!this.watermarks.startsAt(offset)) return undefined
    this.markers.startAt(offset)
    this.#startBefore = before
    this.#startSequence = this.#write({ _tag: "LogStart", offset }, undefined)
    return this.#startSequence
  }

  /** A lower bound on the log start offset after a crash. */
  get durableStart(): number {
    return this.writes.durableSequence >= this.#startSequence ? this.watermarks.logStartOffset : this.#startBefore
  }

  #endNow(): OffsetAndEpoch {
    return { epoch: this.markers.latestEpoch, offset: this.watermarks.logEndOffset }
  }

  #capWrittenHighWatermark(): void {
    this.#writtenHighWatermark = Math.min(this.#writtenHighWatermark, this.watermarks.highWatermark)
  }

  #write(write: ReplicaWrite<D>, promise: PromiseResponse | undefined): number {
    this.#end = this.#endNow()
    const sequence = this.writes.enqueue(this.end, promise)
    this.#sink(sequence, write)
    return sequence
  }
}
