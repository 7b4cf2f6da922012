/**
 * The state that recovery would find on a simulated disk. Each record is applied once, in order, when it becomes
 * durable. So a checker can ask at any time what would survive a crash, and a restart need not read the log again.
 *
 * A real broker derives the same state from its write-ahead log and files, by the same rules.
 */
import { assert } from "../../../packages/core/src/base/Assert.ts"
import { partitionKey } from "../../../packages/core/src/node/ReplicaPlacement.ts"
import { type Entry, type HardState, INITIAL_HARD_STATE, type Snapshot } from "../../../packages/core/src/raft/Entry.ts"
import type { Batch, EpochStartRecord } from "../../../packages/core/src/replication/AppendRequest.ts"
import type { RecoveredReplica } from "../../../packages/core/src/replication/Assignment.ts"
import { type OffsetAndEpoch, ORIGIN } from "../../../packages/core/src/replication/OffsetAndEpoch.ts"
import type { ReplicaWrite } from "../../../packages/core/src/replication/Output.ts"
import type { DiskRecord, LoggedBatch, SimBatch } from "../World.ts"
import { PartitionLog } from "./PartitionLog.ts"

const ORIGIN_MARKER: EpochStartRecord = { ...ORIGIN, unclean: false }

export class DurablePartition {
  markers: Array<EpochStartRecord> = [ORIGIN_MARKER]
  batches: Array<LoggedBatch> = []
  logStartOffset = 0
  logEndOffset = 0
  highWatermark = 0
  promised = 0
  /** The producer state before the first stored batch. */
  baseState: Uint8Array | undefined
  /**
   * The metadata offset at which this log was created or dropped. Older entries, replayed after a restart, do not
   * affect it.
   */
  since = 0

  get position(): OffsetAndEpoch {
    return { epoch: this.markers.at(-1)!.epoch, offset: this.logEndOffset }
  }

  apply(write: ReplicaWrite<SimBatch>): void {
    switch (write._tag) {
      case "Promise":
        assert(write.epoch >= this.promised, "a promise is never lowered on disk")
        this.promised = write.epoch
        return
      case "Marker":
        return this.#marker(write.marker)
      case "Batches":
        return this.#append(write.batches)
      case "Truncate":
        return this.#truncate(write.to)
      case "Reset":
        this.markers = [{ ...write.to, unclean: write.unclean }]
        this.baseState = write.state ?? this.log().startState()
        this.batches = []
        this.logStartOffset = this.logEndOffset = write.to.offset
        // This is the leader's log start, which is committed. It is below the local high watermark only after an
        // unclean election.
        this.highWatermark = write.to.offset
        return
      case "HighWatermark":
        this.highWatermark = write.offset
        return
      case "LogStart":
        return this.startAt(write.offset)
      case "Bulk":
        return this.#bulk(write.markers, write.batches)
    }
  }

  #marker(marker: EpochStartRecord): void {
    assert(marker.epoch > this.markers.at(-1)!.epoch, "epochs must increase on disk")
    assert(marker.offset === this.logEndOffset, "an epoch start record must be written at the log end")
    this.markers.push(marker)
    this.promised = Math.max(this.promised, marker.epoch)
  }

  #append(batches: ReadonlyArray<Batch<SimBatch>>): void {
    for (const { baseOffset, endOffset, epoch, data } of batches) {
      assert(baseOffset === this.logEndOffset, "batches must be contiguous on disk")
      assert(epoch === this.markers.at(-1)!.epoch, "a batch must follow the start record of its epoch")
      this.batches.push({ baseOffset, endOffset, epoch, batch: data })
      this.logEndOffset = endOffset
    }
  }

  #bulk(markers: ReadonlyArray<EpochStartRecord>, batches: ReadonlyArray<Batch<SimBatch>>): void {
    let next = 0
    for (const batch of batches) {
      while (next < markers.length && markers[next]!.offset <= batch.baseOffset) this.#marker(markers[next++]!)
      this.#append([batch])
    }
    for (const marker of markers.slice(next)) this.#marker(marker)
  }

  #truncate(to: OffsetAndEpoch): void {
    while (this.markers.length > 1 && this.markers.at(-1)!.epoch > to.epoch) this.markers.pop()
    while (this.batches.length > 0 && this.batches.at(-1)!.baseOffset >= to.offset) this.batches.pop()
    this.logEndOffset = to.offset
    // Only an unclean election truncates below the high watermark, which is lowered with it.
    this.highWatermark = Math.min(this.highWatermark, to.offset)
  }

  startAt(offset: number): void {
    this.logStartOffset = Math.max(this.logStartOffset, offset)
    while (this.markers.length > 1 && this.markers[1]!.offset <= offset) this.markers.shift()
    const first = this.markers[0]!
    if (first.offset < offset) this.markers[0] = { ...first, offset }
  }

  drop(at: number): void {
    this.since = at
    this.markers = [ORIGIN_MARKER]
    this.batches = []
    this.baseState = undefined
    this.logStartOffset = this.logEndOffset = this.highWatermark = 0
  }

  /** Returns the log that a starting process finds. */
  log(): PartitionLog {
    return new PartitionLog(this.logStartOffset, this.logEndOffset, this.batches, this.baseState)
  }

  clone(): DurablePartition {
    const copy = new DurablePartition()
    copy.markers = [...this.markers]
    copy.batches = [...this.batches]
    copy.logStartOffset = this.logStartOffset
    copy.logEndOffset = this.logEndOffset
    copy.highWatermark = this.highWatermark
    copy.promised = this.promised
    copy.baseState = this.baseState
    copy.since = this.since
    return copy
  }

  recovered(): RecoveredReplica {
    return {
      markers: [...this.markers],
      logStartOffset: this.logStartOffset,
      logEndOffset: this.logEndOffset,
      // The high watermark is written only occasionally, but deleted records were committed.
      highWatermark: Math.max(Math.min(this.highWatermark, this.logEndOffset), this.logStartOffset),
      promised: Math.max(this.promised, this.markers.at(-1)!.epoch)
    }
  }
}

export class DurableState {
  hardState: HardState = INITIAL_HARD_STATE
  snapshot: Snapshot | undefined
  entries: Array<Entry> = []
  readonly partitions = new Map<string, DurablePartition>()
  /** The number of disk records applied. */
  count = 0

  /** Applies the records up to `end`. */
  catchUp(records: ReadonlyArray<DiskRecord>, end: number): void {
    while (this.count < end) this.#apply(records[this.count++]!)
  }

  /** Returns a copy for a starting process, which later writes do not affect. */
  clone(): DurableState {
    const copy = new DurableState()
    copy.hardState = this.hardState
    copy.snapshot = this.snapshot
    copy.entries = [...this.entries]
    for (const [key, partition] of this.partitions) copy.partitions.set(key, partition.clone())
    copy.count = this.count
    return copy
  }

  partition(topicId: string, partition: number): DurablePartition {
    const key = partitionKey(topicId, partition)
    let state = this.partitions.get(key)
    if (state === undefined) {
      state = new DurablePartition()
      this.partitions.set(key, state)
    }
    return state
  }

  #apply(record: DiskRecord): void {
    switch (record._tag) {
      case "HardState":
        assert(record.hardState.term >= this.hardState.term, "the term must never decrease on disk")
        this.hardState = record.hardState
        return
      case "Entries":
        return this.#appendEntries(record.entries)
      case "RaftSnapshot":
        return this.#snapshot(record.snapshot, record.installed)
      case "Replica":
        return this.partition(record.topicId, record.partition).apply(record.write)
      case "Hosted":
        this.partition(record.topicId, record.partition).since = record.at
        return
      case "Dropped":
        return this.partition(record.topicId, record.partition).drop(record.at)
    }
  }

  #appendEntries(entries: ReadonlyArray<Entry>): void {
    if (entries.length === 0) return
    const first = entries[0]!.index
    const base = this.entries[0]?.index ?? first
    assert(first <= base + this.entries.length, "entries are consecutive on disk")
    const kept = Math.max(0, first - base)
    this.entries.length = Math.min(this.entries.length, kept)
    this.entries.push(...entries)
  }

  #snapshot(snapshot: Snapshot, installed: boolean): void {
    if (this.snapshot !== undefined && snapshot.index <= this.snapshot.index) return
    this.snapshot = snapshot
    this.entries = installed ? [] : this.entries.filter((entry) => entry.index > snapshot.index)
  }
}
