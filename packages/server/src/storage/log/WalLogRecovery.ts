/**
 * Collects what the checkpoint and the write-ahead log (WAL) say about each partition at startup. It does not read any
 * partition's files.
 *
 * `collectLogs` reads the WAL records once, in order, and tracks where each log's batches are. Truncations and log
 * starts take effect as they are read. A batch may appear below the log end without a preceding truncation. It is then
 * a copy that the flusher relocated to the head of the WAL, and belongs at its offset regardless of its address.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import {
  DIRECT_HEADER_AT,
  isDroppedRecord,
  readDirectRecord,
  readEpochStartRecord,
  readOffsetRecord,
  readPositionRecordEpoch,
  readPromiseRecord
} from "@chronik-effect/core/log/WalRecords.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import type { Wal } from "../wal/Wal.ts"
import type { CheckpointContent, CleanPartition, PartitionEntry } from "./Checkpoint.ts"
import type { RecoveredDirectWrite } from "./DirectWriteRecovery.ts"

export interface RecoveredBatch {
  readonly baseOffset: number
  readonly endOffset: number
  readonly address: number
  readonly length: number
  readonly maxTimestamp: number
  /** A copy of the header if the batch has a producer id. For a control batch, a copy of the whole batch. */
  readonly header: Uint8Array | undefined
  /** Set if the batch was written directly to a file. The WAL record at `address` then only points to it. */
  readonly written?: RecoveredDirectWrite
}

export type DirectBatch = RecoveredBatch & { readonly written: RecoveredDirectWrite }

/** The recovered state of one log, from the WAL and from its checkpoint entry. */
export class RecoveredLog {
  batches: Array<RecoveredBatch> = []
  /** The directly written batches, in write order. */
  direct: Array<DirectBatch> = []
  /** The batches with producer ids that are below the log start. */
  belowStart: ReadonlyArray<RecoveredBatch> = []
  /** The batches with producer ids that are in files. Their producer state is saved only if a snapshot exists. */
  inFiles: ReadonlyArray<RecoveredBatch> = []
  /** The address of the first WAL record for a direct write, or -1 if there is none. */
  directAddress = -1
  logStartOffset = 0
  highWatermark = 0
  epochs = new LeaderEpochs()
  /** At or above this offset, the files hold nothing valid that is not also in the WAL. */
  filesEndMax = Number.MAX_SAFE_INTEGER
  flushedOffset = 0
  cleanedOffset = 0
  deleteHorizonMillis = Number.POSITIVE_INFINITY
  promised = 0
  /** The metadata offset at which the log was created on this node or, if `dropped`, removed. */
  hostedAt = 0
  dropped = false
  hasProducers = false
  /** The base offset of the oldest batch that has a WAL record. */
  firstWalOffset = Number.POSITIVE_INFINITY
  clean: CleanPartition | undefined
  #endOffset = 0
  #sorted = true

  /**
   * The offset up to which the WAL's batches are below the log start and therefore deleted, or 0 if the files are known
   * to extend beyond the log start.
   */
  get deletedEnd(): number {
    return this.flushedOffset > this.logStartOffset ? 0 : Math.min(this.#endOffset, this.logStartOffset)
  }

  add(batch: RecoveredBatch): void {
    this.firstWalOffset = Math.min(this.firstWalOffset, batch.baseOffset)
    if (batch.written !== undefined) return this.#addDirect(batch as DirectBatch)
    if (batch.baseOffset < this.#endOffset) this.#sorted = false
    this.#endOffset = Math.max(this.#endOffset, batch.endOffset)
    this.batches.push(batch)
  }

  #addDirect(batch: DirectBatch): void {
    if (this.directAddress < 0) this.directAddress = batch.address
    this.direct.push(batch)
    // Trust the files only up to the end of this batch. Anything after it was written later, and a newer WAL record or
    // the checkpoint says how much of that is valid.
    this.filesEndMax = batch.endOffset
  }

  /**
   * Applies a truncation from before the checkpoint. The checkpoint's file state is newer and stays, because the files
   * may have been compacted since.
   */
  truncateWalRecords(offset: number): void {
    this.batches = this.batches.filter((batch) => batch.baseOffset < offset)
    this.direct = this.direct.filter((batch) => batch.baseOffset < offset)
    this.filesEndMax = Math.min(this.filesEndMax, offset)
    this.#endOffset = Math.min(this.#endOffset, offset)
  }

  /** Applies a truncation from after the checkpoint. The files are valid only below `offset`. */
  truncateTo(offset: number): void {
    this.truncateWalRecords(offset)
    this.flushedOffset = Math.min(this.flushedOffset, offset)
    this.cleanedOffset = Math.min(this.cleanedOffset, offset)
  }

  /**
   * Drops `torn` and all later direct writes, which the files do not hold. Small batches that were written to the file
   * along with `torn` are kept, because they are still in the WAL.
   */
  truncateDirect(torn: DirectBatch): void {
    this.direct = this.direct.slice(0, this.direct.indexOf(torn))
    let end = torn.baseOffset
    for (const batch of this.batches) if (batch.baseOffset === end) end = batch.endOffset
    this.truncateTo(end)
  }

  /** Marks the remaining direct writes, and every batch before them, as being in files. */
  markDirectFlushed(): void {
    const end = this.direct.at(-1)?.endOffset ?? -1
    if (end < 0) return
    const flushed = [...this.batches.filter((batch) => batch.endOffset <= end), ...this.direct]
    const withProducer = [...this.inFiles, ...flushed.filter(({ header }) => header !== undefined)]
    this.inFiles = withProducer.sort((a, b) => a.baseOffset - b.baseOffset)
    this.batches = this.batches.filter((batch) => batch.endOffset > end)
  }

  /**
   * Sorts the batches by offset, keeps only the newest copy of each, and drops those that are below the log start or
   * known to be in files.
   */
  finish(): void {
    if (!this.#sorted) {
      const newest = new Map<number, RecoveredBatch>()
      for (const batch of this.batches) newest.set(batch.baseOffset, batch)
      this.batches = [...newest.values()].sort((a, b) => a.baseOffset - b.baseOffset)
    }
    // Deleted batches are still needed to recover their producers' state.
    const withProducer = [...this.batches, ...this.direct]
      .filter(({ header }) => header !== undefined)
      .sort((a, b) => a.baseOffset - b.baseOffset)
    this.belowStart = withProducer.filter(({ endOffset }) => endOffset <= this.logStartOffset)
    // Ignore batches that are already in files. A relocated copy stays in the WAL even after it has been flushed along
    // with the batches that followed it.
    const first = Math.max(this.logStartOffset, this.flushedOffset)
    this.inFiles = withProducer.filter(({ endOffset }) => endOffset > this.logStartOffset && endOffset <= first)
    this.batches = this.batches.filter((batch) => batch.endOffset > first)
    this.direct = this.direct.filter((batch) => batch.endOffset > first)
    this.#sorted = true
  }
}

export interface RecoveredLogs {
  readonly logs: Map<number, RecoveredLog>
  /** The address of the oldest control record that no checkpoint covers, or Infinity if there is none. */
  readonly uncoveredAddress: number
}

/** Reads the state of all logs from the checkpoint and the WAL. */
export const collectLogs = (wal: Wal["Service"], checkpoint: CheckpointContent | undefined): RecoveredLogs => {
  const logs = new Map<number, RecoveredLog>()
  const entries = new Map(checkpoint?.partitions.map((entry) => [entry.logId, entry]))
  for (const [logId, entry] of entries) logs.set(logId, fromCheckpoint(entry))
  const checkpointAddress = checkpoint?.address ?? 0
  if (checkpoint?.clean && wal.recovered.cleanStop) {
    return { logs, uncoveredAddress: Number.POSITIVE_INFINITY }
  }
  let uncoveredAddress = Number.POSITIVE_INFINITY
  wal.recovered.frames((kind, logId, address, payload, at, length) => {
    if (kind > WalRecordKind.Placed || kind === WalRecordKind.Metadata || kind === WalRecordKind.Vote) return
    let recovered = logs.get(logId)
    if (recovered === undefined) {
      recovered = new RecoveredLog()
      logs.set(logId, recovered)
    }
    const isAfterCheckpoint = address >= checkpointAddress
    // Skip the older records of a log that the checkpoint lists as dropped. The WAL may have had no space for the drop
    // record.
    if (!isAfterCheckpoint && entries.get(logId)?.dropped) return
    if (kind === WalRecordKind.Batch) {
      const epoch = recovered.epochs.latestEpoch
      visitBatch(recovered, address, payload, at, length, isAfterCheckpoint)
      if (recovered.epochs.latestEpoch === epoch) return
    } else if (kind === WalRecordKind.Placed) {
      const written = { ...readDirectRecord(payload, at), isProven: wal.recovered.isProven(address) }
      visitBatch(recovered, address, payload, at + DIRECT_HEADER_AT, 0, isAfterCheckpoint, written)
    } else if (kind === WalRecordKind.Hosted) {
      // For a drop from before the checkpoint, start again from the checkpoint entry, which describes the state after
      // the drop. The WAL records read so far belong to the dropped log.
      const entry = !isAfterCheckpoint && isDroppedRecord(payload, at, length) ? entries.get(logId) : undefined
      logs.set(logId, entry === undefined ? visitHosted(recovered, payload, at, length) : fromCheckpoint(entry))
    } else visitControl(recovered, kind, payload, at, length, isAfterCheckpoint)
    if (isAfterCheckpoint) uncoveredAddress = Math.min(uncoveredAddress, address)
  })
  for (const logId of logs.values()) {
    logId.clean = undefined
    logId.finish()
  }
  return { logs, uncoveredAddress }
}

/**
 * Handles a record that creates or drops a log. Of the earlier state, only `promised` is kept: the leader epoch below
 * which the replica rejects requests.
 */
const visitHosted = (before: RecoveredLog, payload: Uint8Array, at: number, length: number): RecoveredLog => {
  const hostedAt = readOffsetRecord(payload, at)
  // Ignore the record if a later checkpoint already contains its effect.
  if (hostedAt < before.hostedAt || (hostedAt === before.hostedAt && !isDroppedRecord(payload, at, length)))
    return before
  const after = new RecoveredLog()
  after.promised = before.promised
  after.hostedAt = hostedAt
  after.dropped = isDroppedRecord(payload, at, length)
  return after
}

const fromCheckpoint = (entry: PartitionEntry): RecoveredLog => {
  const recovered = new RecoveredLog()
  recovered.logStartOffset = entry.logStartOffset
  recovered.highWatermark = entry.highWatermark
  recovered.flushedOffset = entry.flushedOffset
  recovered.cleanedOffset = entry.cleanedOffset
  recovered.deleteHorizonMillis = entry.deleteHorizonMillis
  recovered.epochs = LeaderEpochs.fromPairs(entry.epochs)
  recovered.promised = entry.promised
  recovered.hostedAt = entry.hostedAt
  recovered.dropped = entry.dropped
  recovered.hasProducers = entry.hasProducers
  recovered.clean = entry.clean
  return recovered
}

const visitBatch = (
  recovered: RecoveredLog,
  address: number,
  payload: Uint8Array,
  at: number,
  length: number,
  isAfterCheckpoint: boolean,
  written?: RecoveredDirectWrite
): void => {
  const isWhole = written !== undefined || RecordBatch.sizeInBytes(payload, at) === length
  assert(isWhole, "a batch record in the WAL must hold exactly one batch")
  const baseOffset = RecordBatch.baseOffset(payload, at)
  if (isAfterCheckpoint) {
    const epoch = RecordBatch.partitionLeaderEpoch(payload, at)
    if (epoch > recovered.epochs.latestEpoch) recovered.epochs.assign(epoch, baseOffset)
  }
  recovered.add({
    baseOffset,
    endOffset: RecordBatch.endOffset(payload, at),
    address,
    length,
    maxTimestamp: RecordBatch.maxTimestamp(payload, at),
    header:
      RecordBatch.producerId(payload, at) < 0 ? undefined : payload.slice(at, at + producerStateBytes(payload, at)),
    ...(written === undefined ? {} : { written })
  })
}

/** Returns how many bytes of a batch the producer state needs: the header, or all of a transaction marker. */
const producerStateBytes = (payload: Uint8Array, at: number): number =>
  RecordBatch.isControl(payload, at) ? RecordBatch.sizeInBytes(payload, at) : RecordBatch.HEADER_BYTES

const visitControl = (
  recovered: RecoveredLog,
  kind: number,
  payload: Uint8Array,
  at: number,
  length: number,
  isAfterCheckpoint: boolean
): void => {
  if (kind === WalRecordKind.Marker) {
    if (isAfterCheckpoint)
      readEpochStartRecord(payload, at, length, (epoch, start, unclean) => {
        recovered.epochs.assign(epoch, start, unclean)
      })
    return
  }
  if (kind === WalRecordKind.Promise) {
    recovered.promised = Math.max(recovered.promised, readPromiseRecord(payload, at))
    return
  }
  const offset = readOffsetRecord(payload, at)
  if (kind === WalRecordKind.LogStart) recovered.logStartOffset = Math.max(recovered.logStartOffset, offset)
  else if (kind === WalRecordKind.HighWatermark && isAfterCheckpoint)
    recovered.highWatermark = Math.max(recovered.highWatermark, offset)
  else if (kind === WalRecordKind.Truncate) {
    if (!isAfterCheckpoint) return recovered.truncateWalRecords(offset)
    recovered.truncateTo(offset)
    recovered.highWatermark = Math.min(recovered.highWatermark, offset)
    const epoch = readPositionRecordEpoch(payload, at, length)
    if (epoch < 0) recovered.epochs.truncateTo(offset)
    else recovered.epochs.keepTo(epoch)
  }
}
