/**
 * The stored log of one partition: where each offset is, in the write-ahead log (WAL) or in segment files, and how to
 * read it.
 *
 * There are two tiers with disjoint offsets: segment files below `segments.endOffset`, and the WAL (through `index`)
 * from there to the log end. The commit ring (the in-memory buffer of the newest WAL records) is not a separate tier,
 * only a fast way to read the WAL. The flusher moves batches from the WAL to files, and `read` always sees a batch in
 * exactly one tier.
 *
 * This is a plain class. Appends, reads and truncations are synchronous calls on the node's single thread. Only reads
 * that probably need the disk (`cold`) and timestamp searches are effects. The high watermark and last stable offset
 * belong to `Partition`; this class knows only where the stored data starts and ends.
 *
 * **Bytes** The slices of a `Read` are views of the ring or of pooled buffers. They stay unchanged until the read's
 * leases (its holds on that memory) are released.
 * **Memory** An idle partition costs a few hundred bytes, plus 24 bytes per batch in the WAL. Data in files costs
 * nothing.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { readInt32 } from "@chronik-effect/core/base/Bytes.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { LogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import type { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { SegmentRolls } from "@chronik-effect/core/log/SegmentRolls.ts"
import {
  EPOCH_START_RECORD_BYTES,
  OFFSET_RECORD_BYTES,
  POSITION_RECORD_BYTES,
  PROMISE_RECORD_BYTES,
  writeEpochStartRecord,
  writeOffsetRecord,
  writePositionRecord,
  writePromiseRecord
} from "@chronik-effect/core/log/WalRecords.ts"
import { isWorse, type ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import {
  endOffset as endOffsetOf,
  maxTimestamp,
  PARTITION_LEADER_EPOCH_AT,
  setBaseOffset,
  setPartitionLeaderEpoch
} from "@chronik-effect/core/record/RecordBatch.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import type { Effect } from "effect"
import type { PartitionEntry } from "./Checkpoint.ts"
import { type DirectWriteBounds, NOT_DIRECT, writeDirect } from "./DirectWrites.ts"
import { saveFailure } from "./FailureMarker.ts"
import { type ColdRead, Read, readCold, readInto, replayProducers } from "./PartitionStoreRead.ts"
import { rewindSnapshots } from "./PartitionStoreSnapshots.ts"
import { maxTimestampOf, offsetForTimestamp, type TimestampedOffset } from "./PartitionStoreTime.ts"
import type { Segments } from "./Segments.ts"
import { noteDropped, StorageError, type StoreContext } from "./SegmentsContext.ts"

export type { Lease } from "../../io/Slabs.ts"
export { type ColdRead, Read } from "./PartitionStoreRead.ts"
export type { TimestampedOffset } from "./PartitionStoreTime.ts"
export { StorageError } from "./SegmentsContext.ts"

/**
 * The callbacks through which storage queries and notifies its `Partition`. Without an owner, retention may delete the
 * whole log.
 */
export interface StoreOwner {
  /** Retention never removes anything at or above this offset. */
  readonly highWatermark: () => number
  /** Compaction never changes anything at or above this offset. */
  readonly lastStableOffset: () => number
  /**
   * The offset below which every replica has all records, so tombstones there may be removed. Absent if there are no
   * other replicas.
   */
  readonly heldByAll?: () => number
  /** Advances the log start offset that clients see, and calls `PartitionStore.startAt`. */
  readonly startAt: (offset: number) => void
  /** Forgets the producers that have been inactive for too long. */
  readonly expireProducers?: (nowMillis: number) => void
  /**
   * Called if the files cannot be written and the WAL can hold no more for this partition. The partition stays offline
   * until the next startup.
   */
  readonly rejectAppends?: () => void
  /** Called when `PartitionStore.failure` has changed. */
  readonly failureChanged?: () => void
}

export interface PartitionIdentity {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly logId: number
  /** Read on each use, so that a config change takes effect immediately. */
  readonly settings: () => TopicSettings
}

export class PartitionStore {
  readonly logId: number
  readonly identity: PartitionIdentity
  readonly producers: ProducerState
  readonly epochs: LeaderEpochs
  /** The two tiers: the index of batches in the WAL, and the segment files. Internal to storage. */
  readonly index = new LogIndex()
  readonly segments: Segments
  readonly context: StoreContext
  /** The division of the WAL tier into segments, computed on demand. Internal to storage. */
  rolls: SegmentRolls | undefined
  owner: StoreOwner | undefined
  /** Incremented by every log change other than an append. That invalidates any flush that started earlier. */
  version = 0
  /** The high watermark that was last written to the WAL, or the recovered one after startup. */
  notedHighWatermark = 0
  deleted = false
  /** Changed only by `fail` and `repaired`. */
  failure: ReplicaFailure | undefined
  /** The leader epoch below which this replica has promised to reject all requests, or 0 on a standalone node. */
  promised = 0
  /**
   * The metadata offset at which this log was created on this node. Older entries that are replayed at startup do not
   * affect the log.
   */
  hostedAt = 0
  /**
   * Whether an earlier log of this partition was dropped at `hostedAt`, and the WAL may lack the drop record. That
   * record is needed because only it makes recovery ignore the earlier log's WAL records from before a checkpoint.
   */
  followsDrop = false
  /**
   * The offset below which each key occurs once. It is a lower bound, because a crash may have lost the result of the
   * last pass.
   */
  cleanedOffset = 0
  /** When the first tombstone below `cleanedOffset` may be removed, or Infinity if there is none. */
  deleteHorizonMillis = Number.POSITIVE_INFINITY

  /** The lowest offset to which the log was truncated since the last compaction pass started. */
  truncatedDuringPass = Number.POSITIVE_INFINITY

  /** Whether the flusher is writing to this log's files. */
  isFlushing = false
  /**
   * Whether a producer snapshot is still to be written for batches that bypassed the flusher, by a direct write or by
   * deletion. Recovery needs their producer state.
   */
  needsSnapshot = false
  /**
   * Whether recovery could not read all of the producer state. No snapshot is then written, so that the next startup
   * can try again.
   */
  hasPartialProducers = false
  /** Whether the checkpoint tells recovery to expect a snapshot. */
  checkpointHasProducers = false
  /** How many truncations of the producer state (`producers.rewinds`) are known to be durable in the WAL. */
  durableRewinds = 0
  /** The WAL records that state where the files end. Set after the first attempt at a direct write. */
  bounds: DirectWriteBounds | undefined

  /** The value of `cleanedOffset` in the checkpoint. */
  checkpointedCleanedOffset = 0

  #checkpointedOffset = 0
  #logStartOffset: number
  #logEndOffset: number
  /** The WAL segment of the newest record, so that the flusher is notified once per segment. */
  #walSegment = -1
  /** The addresses of the newest control record and of the newest log start record. */
  #controlAddress = -1
  #logStartAddress = -1

  constructor(
    identity: PartitionIdentity,
    context: StoreContext,
    segments: Segments,
    recovered: {
      readonly logStartOffset: number
      readonly logEndOffset: number
      readonly highWatermark: number
      readonly producers: ProducerState
      readonly epochs: LeaderEpochs
    }
  ) {
    this.identity = identity
    this.logId = identity.logId
    this.context = context
    this.segments = segments
    this.#logStartOffset = recovered.logStartOffset
    this.#logEndOffset = recovered.logEndOffset
    this.notedHighWatermark = recovered.highWatermark
    this.producers = recovered.producers
    this.epochs = recovered.epochs
  }

  /** The offset below which recovery trusts the files and ignores the WAL. Files below it may be replaced. */
  get checkpointedOffset(): number {
    return this.#checkpointedOffset
  }
  checkpointed(entry: Pick<PartitionEntry, "flushedOffset" | "cleanedOffset" | "hasProducers">): void {
    this.#checkpointedOffset = Math.max(this.#checkpointedOffset, entry.flushedOffset)
    this.checkpointedCleanedOffset = Math.min(entry.cleanedOffset, this.cleanedOffset)
    this.checkpointHasProducers = entry.hasProducers
  }

  get logStartOffset(): number {
    return this.#logStartOffset
  }
  get logEndOffset(): number {
    return this.#logEndOffset
  }
  /** Whether the log is in its initial state: no records, in epoch 0. */
  get isBlank(): boolean {
    return this.#logEndOffset === 0 && this.epochs.latestEpoch <= 0
  }
  /** The size of all batches in files and in the WAL, for DescribeLogDirs. */
  get sizeBytes(): number {
    let bytes = this.segments.bytes
    for (let i = 0; i < this.index.size; i++) bytes += this.index.length(i)
    return bytes
  }

  /**
   * Appends the batch `bytes[start, end)` at the log end. It is copied into the ring or, if it is large, written
   * directly to its segment file. Returns the address of its WAL record, or -1 if there is no space; in that case, wait
   * and retry.
   *
   * **Gotchas** The base offset and epoch are not covered by the batch's CRC and are set here, possibly in `bytes`
   * itself.
   */
  append(
    bytes: Uint8Array,
    start: number,
    end: number,
    baseOffset: number,
    epoch: number,
    writeSequence: number
  ): number {
    const length = end - start
    if (length >= this.context.directBytesMin) {
      const address = writeDirect(this, bytes, start, end, baseOffset, epoch, writeSequence)
      if (address !== NOT_DIRECT) return address
    }
    const { wal } = this.context
    const address = wal.reserve(WalRecordKind.Batch, this.logId, length, writeSequence)
    if (address < 0) return -1
    const ring = wal.chunkAt(address)
    const at = wal.positionAt(address)
    // One contiguous copy from receive memory that is still in the CPU cache.
    ring.set(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), at)
    setBaseOffset(ring, at, baseOffset)
    setPartitionLeaderEpoch(ring, at, epoch)
    this.indexBatch(baseOffset, endOffsetOf(ring, at), address, length, maxTimestamp(ring, at))
    return address
  }

  /** Registers a direct write: the log up to `endOffset` is in files, as the WAL record at `address` states. */
  registerDirectWrite(endOffset: number, address: number, epoch: number): void {
    assert(endOffset > this.#logEndOffset, "a batch must continue the log where it ends")
    if (epoch > this.epochs.latestEpoch) this.epochs.assign(epoch, this.#logEndOffset)
    this.context.controlWritten(address)
    this.touch(address)
    this.index.clear()
    this.#logEndOffset = endOffset
    this.needsSnapshot = true
    this.context.onDirectWrite(this)
  }

  /**
   * Indexes a batch whose WAL record was reserved at `address`. Its bytes must be in the ring, with base offset and
   * leader epoch set.
   *
   * **Gotchas** `baseOffset` must be the log end offset. This is asserted, because a gap could never be filled later.
   */
  indexBatch(baseOffset: number, endOffset: number, address: number, length: number, maxTimestamp: number): void {
    // A log that was reset may start in the middle of a batch, which is then stored whole.
    const isEmptyLog =
      this.#logEndOffset === this.#logStartOffset && this.index.size === 0 && this.segments.files.length === 0
    const continues = baseOffset === this.#logEndOffset || (isEmptyLog && baseOffset < this.#logEndOffset)
    assert(continues && endOffset > baseOffset, "a batch must continue the log where it ends")
    const { wal } = this.context
    const epoch = readInt32(wal.chunkAt(address), wal.positionAt(address) + PARTITION_LEADER_EPOCH_AT)
    if (epoch > this.epochs.latestEpoch) {
      this.epochs.assign(epoch, baseOffset)
      // Require a checkpoint that records the new epoch. The flusher may relocate this batch (rewrite it later in the
      // WAL), and the WAL would then no longer show where the epoch starts.
      this.context.controlWritten(address)
    }
    this.touch(address)
    if (this.index.size === 0) this.context.beganInWal(this)
    this.index.append(baseOffset, endOffset, address, length, maxTimestamp)
    this.#logEndOffset = endOffset
  }

  /**
   * Reads whole batches, starting with the one that contains `offset`. All end at or below `endOffset`, and they total
   * at most `maxBytes`; with `minOneBatch`, the first is returned whatever its size. The result is empty if there is no
   * data or `offset` is outside the log.
   *
   * **Errors** Throws `StorageError` if the disk fails or a stored batch is damaged. Wrong data is never returned.
   * **Gotchas** If `cold` is set, there are no slices yet. Call `readCold` to get them.
   */
  read(offset: number, endOffset: number, maxBytes: number, minOneBatch: boolean, verifiesAll = false): Read {
    const read = new Read(offset, verifiesAll)
    const limit = Math.min(endOffset, this.#logEndOffset)
    if (offset < this.#logStartOffset || offset >= limit) return read
    readInto(this, read, limit, maxBytes, minOneBatch)
    return read
  }

  /** Performs a cold read through the thread pool. The result has slices and leases, and is never cold. */
  readCold(plan: ColdRead): Effect.Effect<Read, StorageError> {
    return readCold(this, plan)
  }

  /**
   * Finds the first record below `endOffset` whose timestamp is at least `timestamp`, or undefined if there is none.
   */
  offsetForTimestamp(timestamp: number, endOffset: number): Effect.Effect<TimestampedOffset | undefined, StorageError> {
    return offsetForTimestamp(this, timestamp, endOffset)
  }

  /** Finds the first record with the largest timestamp below `endOffset`, or undefined if the log is empty. */
  maxTimestamp(endOffset: number): Effect.Effect<TimestampedOffset | undefined, StorageError> {
    return maxTimestampOf(this, endOffset)
  }

  /**
   * Starts `epoch` and writes its epoch start record to the WAL. Returns false if there is no space; wait and retry.
   */
  beginEpoch(epoch: number, unclean = false): boolean {
    if (epoch <= this.epochs.latestEpoch) return true
    const address = this.#reserveControlRecord(WalRecordKind.Marker, EPOCH_START_RECORD_BYTES)
    if (address < 0) return false
    const { wal } = this.context
    writeEpochStartRecord(wal.chunkAt(address), wal.positionAt(address), epoch, this.#logEndOffset, unclean)
    this.epochs.assign(epoch, this.#logEndOffset, unclean)
    return true
  }

  /**
   * Records in the WAL that everything below `offset` is committed. Returns false if there is no space; the record may
   * be skipped.
   */
  noteHighWatermark(offset: number): boolean {
    if (offset <= this.notedHighWatermark) return true
    if (!this.#writeOffsetRecord(WalRecordKind.HighWatermark, offset)) return false
    this.notedHighWatermark = offset
    return true
  }

  /**
   * Truncates everything at or above `offset`. A batch that contains `offset` is removed entirely, so the log may end
   * before `offset`. `epoch` is the leader epoch in which the log should end, if known. That epoch is kept even if it
   * starts exactly at the truncation point.
   *
   * **Gotchas** Returns false, with nothing changed, if the WAL has no space for the record. Wait for space and call
   * again.
   * **Errors** Throws `StorageError` if the truncation point cannot be read from a segment file.
   */
  truncateTo(offset: number, epoch = -1): boolean {
    const removesRecords = offset < this.#logEndOffset
    if (!removesRecords && (epoch < 0 || this.epochs.latestEpoch <= epoch)) return true
    const inWal = this.index.size > 0 && offset >= this.index.firstOffset
    const kept = inWal ? this.index.indexOf(offset) : 0
    const truncateAt = !removesRecords ? offset : inWal ? this.index.baseOffset(kept) : this.segments.batchStart(offset)
    const end = Math.max(truncateAt, this.#logStartOffset)
    const address = this.#reserveControlRecord(
      WalRecordKind.Truncate,
      epoch < 0 ? OFFSET_RECORD_BYTES : POSITION_RECORD_BYTES
    )
    if (address < 0) return false
    const { wal } = this.context
    if (epoch < 0) writeOffsetRecord(wal.chunkAt(address), wal.positionAt(address), truncateAt)
    else writePositionRecord(wal.chunkAt(address), wal.positionAt(address), epoch, truncateAt)
    if (!removesRecords) {
      this.epochs.keepTo(epoch)
      return true
    }
    this.version++
    this.rolls = undefined
    this.#checkpointBeforeRecycling()
    this.index.keepFirst(kept)
    this.segments.truncateTo(truncateAt)
    this.#logEndOffset = end
    this.notedHighWatermark = Math.min(this.notedHighWatermark, end)
    if (epoch < 0) this.epochs.truncateTo(end)
    else this.epochs.keepTo(epoch)
    this.cleanedOffset = Math.min(this.cleanedOffset, end)
    this.truncatedDuringPass = Math.min(this.truncatedDuringPass, end)
    this.#checkpointedOffset = Math.min(this.#checkpointedOffset, end)
    // Replay the log if a producer lost all of its remembered batches, because its older batches can only be found
    // there.
    if (!this.producers.truncateTo(end)) replayProducers(this)
    rewindSnapshots(this)
    return true
  }

  /**
   * Writes a truncation record again at the head of the WAL. Call it if the original is about to be recycled while the
   * files still hold the truncated data. Nothing is written if the WAL holds batches of this log, because recovery
   * truncates the files where those batches start. Returns false if there is no space.
   */
  repeatTruncation(): boolean {
    return this.index.size > 0 || this.deleted || this.noteEnd() >= 0
  }

  /**
   * Records that the log ends here, whatever its files hold, by writing an empty truncation. Returns the address, or -1
   * if there is no space.
   */
  noteEnd(): number {
    const address = this.#reserveControlRecord(WalRecordKind.Truncate, POSITION_RECORD_BYTES)
    if (address < 0) return -1
    const { wal } = this.context
    writePositionRecord(wal.chunkAt(address), wal.positionAt(address), this.epochs.latestEpoch, this.#logEndOffset)
    return address
  }

  /**
   * Advances the log start to `offset` and deletes the files entirely below it. If `offset` is beyond the log end, the
   * log is reset and starts there, empty. Producer state outlives the deleted records, so that a retry of a deleted
   * batch is not appended twice.
   */
  startAt(offset: number): void {
    if (offset <= this.#logStartOffset) return
    this.#forgetDeletedAborts()
    this.#logStartOffset = offset
    this.version++
    this.epochs.startAt(offset)
    this.context.dropped(this.logId)
    this.rolls?.dropBelow(offset)
    if (this.index.firstOffset < offset) this.#checkpointBeforeRecycling()
    if (this.index.size > 0 && this.index.firstOffset < offset && !this.producers.isEmpty) this.needsSnapshot = true
    // Reset only if `offset` is beyond the log end. Advancing exactly to the log end keeps the producers' sequence
    // numbers, which expire only by time.
    if (offset > this.#logEndOffset) {
      this.index.clear()
      // Clear the producer state, because the effect of the skipped records on it is unknown.
      if (offset > this.#logEndOffset) this.producers.clear()
      this.#logEndOffset = offset
    } else this.index.dropFirst(this.index.indexOf(offset))
    this.segments.isStartUnnoted = true
    this.noteLogStart()
    this.segments.removeBelow(offset)
  }

  /**
   * Records the promise to accept nothing from an epoch below `epoch`. Returns false if there is no space; wait and
   * retry.
   */
  notePromise(epoch: number): boolean {
    const address = this.#reserveControlRecord(WalRecordKind.Promise, PROMISE_RECORD_BYTES)
    if (address < 0) return false
    writePromiseRecord(this.context.wal.chunkAt(address), this.context.wal.positionAt(address), epoch)
    this.promised = Math.max(this.promised, epoch)
    return true
  }

  /**
   * Records that this log was created, empty, by the metadata entry that ends at `offset`. Returns false if there is no
   * space; wait and retry.
   *
   * **Gotchas** Recovery discards everything before this record, so the record is not written for a log that already
   * has content. A replica has content here if it restarted while it was being added, and it may be a full member by
   * now.
   */
  noteHosted(offset: number): boolean {
    if (!this.isBlank) return true
    if (this.followsDrop && !noteDropped(this.context, this.logId, this.hostedAt)) return false
    this.followsDrop = false
    if (!this.#writeOffsetRecord(WalRecordKind.Hosted, offset)) return false
    this.hostedAt = offset
    return true
  }

  /**
   * Writes a no-op WAL record. `writeSequence` is reported back once this record and all earlier records of this log are
   * durable. Returns false if there is no space.
   */
  mark(writeSequence: number): boolean {
    return this.#writeOffsetRecord(WalRecordKind.HighWatermark, this.notedHighWatermark, writeSequence)
  }

  /**
   * Fails the replica: logs the failure, saves it on disk and notifies the owner. Every replica failure goes through
   * here.
   */
  fail(failure: ReplicaFailure): void {
    if (this.deleted || !isWorse(failure, this.failure)) return
    this.failure = failure
    saveFailure(this.segments, failure)
    this.announceFailure()
  }

  /** Logs the failure, if there is one, and notifies the owner. */
  announceFailure(): void {
    const { failure, context, identity } = this
    if (failure === undefined) return
    if (!context.isStarting)
      context.report(`The replica of ${identity.topic}-${identity.partition} has failed. ${failure.reason}`)
    this.owner?.failureChanged?.()
  }

  /** Fails the replica if `error` shows that stored bytes are damaged. */
  failIfDamaged(error: unknown): void {
    if (!(error instanceof StorageError && error.isDamage === true)) return
    this.fail({ kind: "damaged", reason: `${error.message.replace(/\.$/, "")}.` })
  }

  /** Clears the failure after every file of a damaged log has been read without error. */
  repaired(): void {
    if (this.deleted) return
    this.failure = undefined
    saveFailure(this.segments, undefined)
    this.owner?.failureChanged?.()
  }

  /** Marks the log as deleted. Nothing can be read afterwards, and any flush or read in progress ends. */
  markDeleted(): void {
    this.deleted = true
    if (this.#logEndOffset > this.#logStartOffset) this.context.dropped(this.logId)
    this.version++
    this.rolls = undefined
    this.#checkpointBeforeRecycling()
    this.index.clear()
    this.producers.clear()
    for (const file of this.segments.files) file.version++
    this.#logStartOffset = this.#logEndOffset
  }

  /** Writes a pending log start offset to the WAL. Returns false if there is still no space. */
  noteLogStart(): boolean {
    if (this.segments.isStartUnnoted && this.#writeOffsetRecord(WalRecordKind.LogStart, this.#logStartOffset)) {
      this.segments.isStartUnnoted = false
      this.#logStartAddress = this.#controlAddress
    }
    this.#forgetDeletedAborts()
    return !this.segments.isStartUnnoted
  }

  /**
   * Forgets aborted transactions below the log start, but only once that offset is durable. Otherwise a crash would
   * bring their records back, along with a snapshot that does not list them as aborted.
   */
  #forgetDeletedAborts(): void {
    if (this.segments.isStartUnnoted || this.#logStartAddress >= this.context.wal.durableAddress()) return
    this.producers.transactions.startAt(this.#logStartOffset)
  }

  /** Tells the flusher that this partition has a record in the WAL segment of `address`. Internal to storage. */
  touch(address: number): void {
    const segment = Math.floor(address / this.context.wal.segmentBytes)
    if (segment === this.#walSegment) return
    this.#walSegment = segment
    this.context.touched(segment, this)
  }

  /**
   * Requires a checkpoint before any WAL segment is recycled. Call it before removing batches from the index. Those
   * batches are never flushed, so without a checkpoint that explains the removal, a crash would leave a gap.
   */
  #checkpointBeforeRecycling(): void {
    if (this.index.size > 0) this.context.controlWritten(0)
  }

  #writeOffsetRecord(kind: number, offset: number, writeSequence = 0): boolean {
    const address = this.#reserveControlRecord(kind, OFFSET_RECORD_BYTES, writeSequence)
    if (address < 0) return false
    const { wal } = this.context
    writeOffsetRecord(wal.chunkAt(address), wal.positionAt(address), offset)
    return true
  }

  #reserveControlRecord(kind: number, length: number, writeSequence = 0): number {
    const address = this.context.wal.reserve(kind, this.logId, length, writeSequence)
    if (address < 0) return -1
    this.#controlAddress = address
    this.touch(address)
    this.context.controlWritten(address)
    return address
  }
}
