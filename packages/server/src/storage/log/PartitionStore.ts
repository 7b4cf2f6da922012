/**
 * The log of one partition as bytes: where each offset lies, whether in the WAL or in segment files, and how to read it.
 *
 * Two tiers, disjoint by offset: segment files below `segments.endOffset`, the WAL (through `index`) from there to the log
 * end. The commit ring is no tier of its own, only the fast way to read the WAL. The settler moves batches from the WAL to
 * files; `read` never sees a batch in both or in none.
 *
 * A plain class: appending, reading and cutting are synchronous calls on the node's one thread; only what probably needs the
 * disk (`cold`) and the search by timestamp are effects. High watermark and last stable offset belong to `Partition`; this
 * class only knows where bytes begin and end.
 *
 * **Bytes** slices of a `Read` are views of the ring or of pooled buffers: unchanged until its leases are released.
 * **Memory** an idle partition costs a few hundred bytes; 24 bytes a batch in the WAL, and nothing for data in files.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { readInt32 } from "@chronik-effect/core/base/Bytes.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { EpochEnd, LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import {
  MARKER_FRAME_BYTES,
  OFFSET_FRAME_BYTES,
  POINT_FRAME_BYTES,
  PROMISE_FRAME_BYTES,
  writeMarkerFrame,
  writeOffsetFrame,
  writePointFrame,
  writePromiseFrame
} from "@chronik-effect/core/log/LogFrames.ts"
import { LogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import type { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { SegmentRolls } from "@chronik-effect/core/log/SegmentRolls.ts"
import { isWorse, type ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import {
  endOffset as endOffsetOf,
  maxTimestamp,
  PARTITION_LEADER_EPOCH_AT,
  setBaseOffset,
  setPartitionLeaderEpoch
} from "@chronik-effect/core/record/RecordBatch.ts"
import { FrameKind } from "@chronik-effect/core/wal/Block.ts"
import type { Effect } from "effect"
import type { PartitionEntry } from "./Checkpoint.ts"
import { saveFailure } from "./FailureMarker.ts"
import { type ColdRead, Read, readCold, readInto, replayProducers } from "./PartitionStoreRead.ts"
import { rewindSnapshots } from "./PartitionStoreSnapshots.ts"
import { maxTimestampOf, offsetForTimestamp, type TimestampedOffset } from "./PartitionStoreTime.ts"
import { NOT_PLACED, type PlacedBounds, place } from "./PlacedBatches.ts"
import type { Segments } from "./Segments.ts"
import { noteDropped, StorageError, type StoreContext } from "./SegmentsContext.ts"

export type { Lease } from "../../io/Slabs.ts"
export { type ColdRead, Read } from "./PartitionStoreRead.ts"
export type { TimestampedOffset } from "./PartitionStoreTime.ts"
export { StorageError } from "./SegmentsContext.ts"

/** What retention must ask and tell: provided by `Partition`. Without it the whole log may go, and nobody is told. */
export interface StoreOwner {
  /** Retention never removes anything at or beyond it. */
  readonly highWatermark: () => number
  /** Compaction touches nothing at or beyond it. */
  readonly lastStableOffset: () => number
  /** Below it every replica has the log: tombstones there may be forgotten. Absent: there are no others. */
  readonly heldByAll?: () => number
  /** Moves the log start where everybody looks for it; calls `PartitionStore.startAt`. */
  readonly startAt: (offset: number) => void
  /** Its files cannot be written, and the log can hold no more for it: offline until the next start. */
  readonly refuseAppends?: () => void
  /** `PartitionStore.failure` has changed. */
  readonly failureChanged?: () => void
}

export interface PartitionIdentity {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly stream: number
  /** Read at each use, so that a changed config counts at once. */
  readonly settings: () => TopicSettings
}

export class PartitionStore {
  readonly stream: number
  readonly identity: PartitionIdentity
  readonly producers: ProducerState
  readonly epochs: LeaderEpochs
  /** Internal to storage: the WAL part and the files. */
  readonly index = new LogIndex()
  readonly segments: Segments
  readonly context: StoreContext
  /** Internal to storage: how the part in the WAL divides into segments, as far as somebody has asked. */
  rolls: SegmentRolls | undefined
  owner: StoreOwner | undefined
  /** Raised whenever something other than an append changes the log: a settle that began before it is void. */
  version = 0
  /** Highest offset known to be committed when last noted in the WAL; after a start, what was recovered. */
  notedHighWatermark = 0
  deleted = false
  /** Changed by `fail` and `repaired` only. */
  failure: ReplicaFailure | undefined
  /** The newest epoch that this replica has promised; 0 on a node alone. */
  promised = 0
  /** The metadata offset at which this log began here. Older entries, applied again after a start, do not touch it. */
  hostedAt = 0
  /** A former log ended at `hostedAt`, and the WAL may lack the note of that: the only one that hides frames from before a checkpoint. */
  followsDrop = false
  /** Below it every key stands once. Known to be so at least: a crash may have forgotten the last pass. */
  cleanedOffset = 0
  /** When the first tombstone below `cleanedOffset` may go; Infinity: there is none. */
  deleteHorizonMillis = Number.POSITIVE_INFINITY

  /** The lowest offset at which the log was cut since a pass of compaction last began. */
  cutDuringPass = Number.POSITIVE_INFINITY

  /** The settler writes to its files. */
  isSettling = false
  /** Batches have passed the settler by, into files or below the log start: what a start needs of them is yet to be written. */
  owesSnapshot = false
  /** The start could not read all of the producer state. No snapshot is written, so that the next start can try again. */
  hasPartialProducers = false
  /** The checkpoint tells a start to expect a snapshot. */
  checkpointHasProducers = false
  /** Of `producers.rewinds`: so many are known to be durable in the WAL. */
  durableRewinds = 0
  /** Frames that bound the files, once a large batch has come. */
  bounds: PlacedBounds | undefined

  /** `cleanedOffset` as the checkpoint has it. */
  checkpointedCleanedOffset = 0

  #checkpointedOffset = 0
  #logStartOffset: number
  #logEndOffset: number
  /** WAL segment of the newest frame: the settler is told once a segment. */
  #walSegment = -1
  /** Address of the newest frame that is no batch, and of the newest that notes a log start. */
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
    this.stream = identity.stream
    this.context = context
    this.segments = segments
    this.#logStartOffset = recovered.logStartOffset
    this.#logEndOffset = recovered.logEndOffset
    this.notedHighWatermark = recovered.highWatermark
    this.producers = recovered.producers
    this.epochs = recovered.epochs
  }

  /** Below it a start believes the files and does not look into the WAL: what is there may be replaced. */
  get checkpointedOffset(): number {
    return this.#checkpointedOffset
  }
  checkpointed(entry: Pick<PartitionEntry, "settledOffset" | "cleanedOffset" | "hasProducers">): void {
    this.#checkpointedOffset = Math.max(this.#checkpointedOffset, entry.settledOffset)
    this.checkpointedCleanedOffset = Math.min(entry.cleanedOffset, this.cleanedOffset)
    this.checkpointHasProducers = entry.hasProducers
  }

  get logStartOffset(): number {
    return this.#logStartOffset
  }
  get logEndOffset(): number {
    return this.#logEndOffset
  }
  /** It ends where every log begins: without a record, in epoch 0. */
  get isBlank(): boolean {
    return this.#logEndOffset === 0 && this.epochs.latestEpoch <= 0
  }
  /** Bytes of batches in files and WAL: DescribeLogDirs. */
  get sizeBytes(): number {
    let bytes = this.segments.bytes
    for (let i = 0; i < this.index.size; i++) bytes += this.index.length(i)
    return bytes
  }

  /**
   * Appends the batch `bytes[start, end)` at the log end: copied into the ring or, a large one, written to its file. Answers the
   * address of its frame, or -1 when there is no room: wait and try again.
   *
   * **Gotchas** base offset and epoch lie outside the batch's CRC and are set here, maybe in `bytes` themselves.
   */
  append(bytes: Uint8Array, start: number, end: number, baseOffset: number, epoch: number, news: number): number {
    const length = end - start
    if (length >= this.context.placedBytesMin) {
      const address = place(this, bytes, start, end, baseOffset, epoch, news)
      if (address !== NOT_PLACED) return address
    }
    const { wal } = this.context
    const address = wal.reserve(FrameKind.Batch, this.stream, length, news)
    if (address < 0) return -1
    const ring = wal.chunkAt(address)
    const at = wal.placeAt(address)
    // One contiguous copy out of cache-hot receive memory.
    ring.set(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), at)
    setBaseOffset(ring, at, baseOffset)
    setPartitionLeaderEpoch(ring, at, epoch)
    this.indexed(baseOffset, endOffsetOf(ring, at), address, length, maxTimestamp(ring, at))
    return address
  }

  /** The log up to `endOffset` is in files, and the frame at `address` says so. */
  placed(endOffset: number, address: number, epoch: number): void {
    assert(endOffset > this.#logEndOffset, "a batch must continue the log where it ends")
    if (epoch > this.epochs.latestEpoch) this.epochs.assign(epoch, this.#logEndOffset)
    this.context.controlWritten(address)
    this.touch(address)
    this.index.clear()
    this.#logEndOffset = endOffset
    this.owesSnapshot = true
    this.context.onPlaced(this)
  }

  /**
   * A batch frame was reserved at `address` and its bytes are in the ring, base offset and leader epoch patched.
   *
   * **Gotchas** `baseOffset` must be the log end: asserted, for a hole could never be filled again.
   */
  indexed(baseOffset: number, endOffset: number, address: number, length: number, maxTimestamp: number): void {
    // A log that begins anew may begin inside of a batch, which is taken whole.
    const begins =
      this.#logEndOffset === this.#logStartOffset && this.index.size === 0 && this.segments.files.length === 0
    const continues = baseOffset === this.#logEndOffset || (begins && baseOffset < this.#logEndOffset)
    assert(continues && endOffset > baseOffset, "a batch must continue the log where it ends")
    const { wal } = this.context
    const epoch = readInt32(wal.chunkAt(address), wal.placeAt(address) + PARTITION_LEADER_EPOCH_AT)
    if (epoch > this.epochs.latestEpoch) {
      this.epochs.assign(epoch, baseOffset)
      // Batches carried forward later would come too late to tell of it: a checkpoint must.
      this.context.controlWritten(address)
    }
    this.touch(address)
    if (this.index.size === 0) this.context.beganInWal(this)
    this.index.append(baseOffset, endOffset, address, length, maxTimestamp)
    this.#logEndOffset = endOffset
  }

  /**
   * Whole batches from the one that contains `offset`, all ending at or below `endOffset`, at most `maxBytes` in sum; with
   * `minOneBatch` the first one however large. Empty when there is nothing or `offset` lies outside the log.
   *
   * **Errors** throws `StorageError` when the disk refuses or a batch on it is damaged: wrong data is never returned.
   * **Gotchas** with `cold` set there are no slices yet: `readCold` gets them.
   */
  read(offset: number, endOffset: number, maxBytes: number, minOneBatch: boolean, verifiesAll = false): Read {
    const read = new Read(offset, verifiesAll)
    const limit = Math.min(endOffset, this.#logEndOffset)
    if (offset < this.#logStartOffset || offset >= limit) return read
    readInto(this, read, limit, maxBytes, minOneBatch)
    return read
  }

  /** The batches that a `Read` promised, by way of the thread pool. The result has slices and leases, and is never cold. */
  readCold(plan: ColdRead): Effect.Effect<Read, StorageError> {
    return readCold(this, plan)
  }

  /** First record with a timestamp at or after `timestamp` and below `endOffset`; undefined when there is none. */
  offsetForTimestamp(timestamp: number, endOffset: number): Effect.Effect<TimestampedOffset | undefined, StorageError> {
    return offsetForTimestamp(this, timestamp, endOffset)
  }

  /** The record with the largest timestamp below `endOffset` (the first of several); undefined for an empty log. */
  maxTimestamp(endOffset: number): Effect.Effect<TimestampedOffset | undefined, StorageError> {
    return maxTimestampOf(this, endOffset)
  }

  /** Answer of OffsetForLeaderEpoch. */
  endOffsetForEpoch(leaderEpoch: number): EpochEnd {
    return this.epochs.endOffsetFor(leaderEpoch, this.#logEndOffset)
  }

  /** Epoch of the record at `offset`, -1 when unknown. */
  leaderEpochAt(offset: number): number {
    return this.epochs.epochAt(offset)
  }

  /** This node begins to lead in `epoch`: the marker goes into the WAL. False: no room, wait and try again. */
  beginEpoch(epoch: number, unclean = false): boolean {
    if (epoch <= this.epochs.latestEpoch) return true
    const address = this.#control(FrameKind.Marker, MARKER_FRAME_BYTES)
    if (address < 0) return false
    const { wal } = this.context
    writeMarkerFrame(wal.chunkAt(address), wal.placeAt(address), epoch, this.#logEndOffset, unclean)
    this.epochs.assign(epoch, this.#logEndOffset, unclean)
    return true
  }

  /** Notes in the WAL that everything below `offset` is committed. False: no room, it may be left out. */
  noteHighWatermark(offset: number): boolean {
    if (offset <= this.notedHighWatermark) return true
    if (!this.#offsetFrame(FrameKind.HighWatermark, offset)) return false
    this.notedHighWatermark = offset
    return true
  }

  /**
   * Cuts everything at or beyond `offset`; a batch that contains it goes whole, so the log may end before `offset`. `epoch`: of the
   * place that stays, when it is known; a marker of its own at the cut then stays too.
   *
   * **Gotchas** false: the WAL had no room for the note and nothing was changed; wait for room and call again.
   * **Errors** throws `StorageError` when the place of the cut cannot be read in a segment file.
   */
  truncateTo(offset: number, epoch = -1): boolean {
    const cutsRecords = offset < this.#logEndOffset
    if (!cutsRecords && (epoch < 0 || this.epochs.latestEpoch <= epoch)) return true
    const inWal = this.index.size > 0 && offset >= this.index.firstOffset
    const kept = inWal ? this.index.indexOf(offset) : 0
    const cut = !cutsRecords ? offset : inWal ? this.index.baseOffset(kept) : this.segments.batchStart(offset)
    const end = Math.max(cut, this.#logStartOffset)
    const address = this.#control(FrameKind.Truncate, epoch < 0 ? OFFSET_FRAME_BYTES : POINT_FRAME_BYTES)
    if (address < 0) return false
    const { wal } = this.context
    if (epoch < 0) writeOffsetFrame(wal.chunkAt(address), wal.placeAt(address), cut)
    else writePointFrame(wal.chunkAt(address), wal.placeAt(address), epoch, cut)
    if (!cutsRecords) {
      this.epochs.keepTo(epoch)
      return true
    }
    this.version++
    this.rolls = undefined
    this.#losesBatches()
    this.index.keepFirst(kept)
    this.segments.truncateTo(cut)
    this.#logEndOffset = end
    this.notedHighWatermark = Math.min(this.notedHighWatermark, end)
    if (epoch < 0) this.epochs.truncateTo(end)
    else this.epochs.keepTo(epoch)
    this.cleanedOffset = Math.min(this.cleanedOffset, end)
    this.cutDuringPass = Math.min(this.cutDuringPass, end)
    this.#checkpointedOffset = Math.min(this.#checkpointedOffset, end)
    // A producer that lost all of its remembered batches has older ones only in the log.
    if (!this.producers.truncateTo(end)) replayProducers(this)
    rewindSnapshots(this)
    return true
  }

  /**
   * The files still hold what was cut, and the note of the cut is about to be recycled: repeats it at the head of the WAL. False: no
   * room. Batches in the WAL say as much by themselves.
   */
  repeatCut(): boolean {
    return this.index.size > 0 || this.deleted || this.noteEnd() >= 0
  }

  /** Notes that the log ends here, whatever its files hold: a cut of nothing. Answers the address; -1: no room. */
  noteEnd(): number {
    const address = this.#control(FrameKind.Truncate, POINT_FRAME_BYTES)
    if (address < 0) return -1
    const { wal } = this.context
    writePointFrame(wal.chunkAt(address), wal.placeAt(address), this.epochs.latestEpoch, this.#logEndOffset)
    return address
  }

  /**
   * The log now starts at `offset`: whole files below it go. Beyond the log end the log is reset and begins there empty. What
   * is known of producers outlives their records: one that sends a deleted batch again must not append it twice.
   */
  startAt(offset: number): void {
    if (offset <= this.#logStartOffset) return
    this.#forgetDeletedAborts()
    this.#logStartOffset = offset
    this.version++
    this.epochs.startAt(offset)
    this.context.dropped(this.stream)
    this.rolls?.dropBelow(offset)
    if (this.index.firstOffset < offset) this.#losesBatches()
    if (this.index.size > 0 && this.index.firstOffset < offset && !this.producers.isEmpty) this.owesSnapshot = true
    // At the log end everything goes but the producers' sequences: they expire by time only.
    if (offset > this.#logEndOffset) {
      this.index.clear()
      // The records that were skipped over are not known, nor what they made of their producers.
      if (offset > this.#logEndOffset) this.producers.clear()
      this.#logEndOffset = offset
    } else this.index.dropFirst(this.index.indexOf(offset))
    this.segments.isStartUnnoted = true
    this.noteLogStart()
    this.segments.removeBelow(offset)
  }

  /** From now on nothing of an epoch below `epoch` is accepted here. False: no room, wait and try again. */
  notePromise(epoch: number): boolean {
    const address = this.#control(FrameKind.Promise, PROMISE_FRAME_BYTES)
    if (address < 0) return false
    writePromiseFrame(this.context.wal.chunkAt(address), this.context.wal.placeAt(address), epoch)
    this.promised = Math.max(this.promised, epoch)
    return true
  }

  /**
   * The log begins here, empty, by the metadata entry that ends at `offset`. False: no room, wait and try again.
   *
   * **Gotchas** a start forgets all that lies before this note. So a log that has begun earlier gets none: that of a replica which
   * restarts while it is being added, and may be counted by now.
   */
  noteHosted(offset: number): boolean {
    if (!this.isBlank) return true
    if (this.followsDrop && !noteDropped(this.context, this.stream, this.hostedAt)) return false
    this.followsDrop = false
    if (!this.#offsetFrame(FrameKind.Hosted, offset)) return false
    this.hostedAt = offset
    return true
  }

  /**
   * A frame that says nothing new: `news` comes back when it, and everything of this log before it, is durable. False: no room.
   */
  mark(news: number): boolean {
    return this.#offsetFrame(FrameKind.HighWatermark, this.notedHighWatermark, news)
  }

  /** The one way for a replica to fail: it is logged, recorded on disk, and told to the owner. */
  fail(failure: ReplicaFailure): void {
    if (this.deleted || !isWorse(failure, this.failure)) return
    this.failure = failure
    saveFailure(this.segments, failure)
    this.announceFailure()
  }

  /** Logs the failure, if there is one, and tells the owner. */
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

  /** Every file of a damaged log was read without an error. */
  repaired(): void {
    if (this.deleted) return
    this.failure = undefined
    saveFailure(this.segments, undefined)
    this.owner?.failureChanged?.()
  }

  /** The topic is gone: nothing is readable, and a settle or a read under way ends. */
  markDeleted(): void {
    this.deleted = true
    if (this.#logEndOffset > this.#logStartOffset) this.context.dropped(this.stream)
    this.version++
    this.rolls = undefined
    this.#losesBatches()
    this.index.clear()
    this.producers.clear()
    for (const file of this.segments.files) file.version++
    this.#logStartOffset = this.#logEndOffset
  }

  /** Writes a log start into the WAL that found no room before. False: there is still none. */
  noteLogStart(): boolean {
    if (this.segments.isStartUnnoted && this.#offsetFrame(FrameKind.LogStart, this.#logStartOffset)) {
      this.segments.isStartUnnoted = false
      this.#logStartAddress = this.#controlAddress
    }
    this.#forgetDeletedAborts()
    return !this.segments.isStartUnnoted
  }

  /** Not before the log start is durable: a crash would bring their records back, beside a snapshot that does not know of them. */
  #forgetDeletedAborts(): void {
    if (this.segments.isStartUnnoted || this.#logStartAddress >= this.context.wal.durableAddress()) return
    this.producers.transactions.startAt(this.#logStartOffset)
  }

  /** Internal: tells the settler that a frame of this partition lies in the segment of `address`. */
  touch(address: number): void {
    const segment = Math.floor(address / this.context.wal.segmentBytes)
    if (segment === this.#walSegment) return
    this.#walSegment = segment
    this.context.touched(segment, this)
  }

  /** What leaves the index is not settled: no segment may go before a checkpoint says why, or a crash would leave a hole. */
  #losesBatches(): void {
    if (this.index.size > 0) this.context.controlWritten(0)
  }

  #offsetFrame(kind: number, offset: number, news = 0): boolean {
    const address = this.#control(kind, OFFSET_FRAME_BYTES, news)
    if (address < 0) return false
    const { wal } = this.context
    writeOffsetFrame(wal.chunkAt(address), wal.placeAt(address), offset)
    return true
  }

  #control(kind: number, length: number, news = 0): number {
    const address = this.context.wal.reserve(kind, this.stream, length, news)
    if (address < 0) return -1
    this.#controlAddress = address
    this.touch(address)
    this.context.controlWritten(address)
    return address
  }
}
