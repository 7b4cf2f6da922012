/**
 * What the checkpoint and the WAL say about each partition at start. No file of a partition is looked at.
 *
 * `collectLogs` walks the WAL's frames once, in order, and keeps per stream where its batches lie; truncations and log starts
 * take effect as they come. A batch below the log's end with no truncation before it was carried forward by the settler:
 * it counts at its offset, whatever the order of addresses.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import {
  isDroppedFrame,
  PLACED_HEADER_AT,
  readMarkerFrame,
  readOffsetFrame,
  readPlacedFrame,
  readPointFrameEpoch,
  readPromiseFrame
} from "@chronik-effect/core/log/LogFrames.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { FrameKind } from "@chronik-effect/core/wal/Block.ts"
import type { Wal } from "../wal/Wal.ts"
import type { CheckpointContent, CleanPartition, PartitionEntry } from "./Checkpoint.ts"
import type { PlacedWrite } from "./PlacedRecovery.ts"

export interface RecoveredBatch {
  readonly baseOffset: number
  readonly endOffset: number
  readonly address: number
  readonly length: number
  readonly maxTimestamp: number
  /** Copy of the header of a batch with a producer id; of a control batch all of it. */
  readonly header: Uint8Array | undefined
  /** It is in a file, and the frame at `address` only says so. */
  readonly written?: PlacedWrite
}

export type PlacedBatch = RecoveredBatch & { readonly written: PlacedWrite }

/** One stream of the WAL, and its entry in the checkpoint. */
export class RecoveredStream {
  batches: Array<RecoveredBatch> = []
  /** Those that were put straight into files, in the order in which they were. */
  placed: Array<PlacedBatch> = []
  /** With producer ids and below the log start. */
  belowStart: ReadonlyArray<RecoveredBatch> = []
  /** With producer ids, in files, and in a snapshot only if there is one. */
  inFiles: ReadonlyArray<RecoveredBatch> = []
  /** Of the first frame that speaks of a batch in a file; -1: there is none. */
  placedAddress = -1
  logStartOffset = 0
  highWatermark = 0
  epochs = new LeaderEpochs()
  /** Files hold nothing at or beyond it that the WAL does not hold too. */
  filesEndMax = Number.MAX_SAFE_INTEGER
  settledOffset = 0
  cleanedOffset = 0
  deleteHorizonMillis = Number.POSITIVE_INFINITY
  promised = 0
  /** The metadata offset at which the log began here or, `dropped`, ended. */
  hostedAt = 0
  dropped = false
  hasProducers = false
  /** Base offset of the oldest batch that has a frame in the WAL. */
  firstFrameOffset = Number.POSITIVE_INFINITY
  clean: CleanPartition | undefined
  #endOffset = 0
  #sorted = true

  /** Where the batches in the WAL end that are below the log start; 0 where files are known to reach beyond that. */
  get deletedEnd(): number {
    return this.settledOffset > this.logStartOffset ? 0 : Math.min(this.#endOffset, this.logStartOffset)
  }

  add(batch: RecoveredBatch): void {
    this.firstFrameOffset = Math.min(this.firstFrameOffset, batch.baseOffset)
    if (batch.written !== undefined) return this.#place(batch as PlacedBatch)
    if (batch.baseOffset < this.#endOffset) this.#sorted = false
    this.#endOffset = Math.max(this.#endOffset, batch.endOffset)
    this.batches.push(batch)
  }

  #place(batch: PlacedBatch): void {
    if (this.placedAddress < 0) this.placedAddress = batch.address
    this.placed.push(batch)
    // What follows it in the files was written later: a newer frame, a batch or the checkpoint says how much of it counts.
    this.filesEndMax = batch.endOffset
  }

  /** A cut that the checkpoint knows of: what it says of files is newer, and they may have been compacted since. */
  cutFrames(offset: number): void {
    this.batches = this.batches.filter((batch) => batch.baseOffset < offset)
    this.placed = this.placed.filter((batch) => batch.baseOffset < offset)
    this.filesEndMax = Math.min(this.filesEndMax, offset)
    this.#endOffset = Math.min(this.#endOffset, offset)
  }

  /** A cut after the checkpoint: files count below it only. */
  truncateTo(offset: number): void {
    this.cutFrames(offset)
    this.settledOffset = Math.min(this.settledOffset, offset)
    this.cleanedOffset = Math.min(this.cleanedOffset, offset)
  }

  /** The files do not hold what `torn` and later frames say. Small batches that were written with it are still in the WAL. */
  cutPlaced(torn: PlacedBatch): void {
    this.placed = this.placed.slice(0, this.placed.indexOf(torn))
    let end = torn.baseOffset
    for (const batch of this.batches) if (batch.baseOffset === end) end = batch.endOffset
    this.truncateTo(end)
  }

  /** All that is left of them counts, and with each everything before it. */
  placedAreSettled(): void {
    const end = this.placed.at(-1)?.endOffset ?? -1
    if (end < 0) return
    const settled = [...this.batches.filter((batch) => batch.endOffset <= end), ...this.placed]
    const numbered = [...this.inFiles, ...settled.filter(({ header }) => header !== undefined)]
    this.inFiles = numbered.sort((a, b) => a.baseOffset - b.baseOffset)
    this.batches = this.batches.filter((batch) => batch.endOffset > end)
  }

  /** In offset order, each once (its newest copy), without what lies below the log start or surely in files. */
  finish(): void {
    if (!this.#sorted) {
      const newest = new Map<number, RecoveredBatch>()
      for (const batch of this.batches) newest.set(batch.baseOffset, batch)
      this.batches = [...newest.values()].sort((a, b) => a.baseOffset - b.baseOffset)
    }
    // Their records are gone; what their producers wrote last is still to be known.
    const numbered = [...this.batches, ...this.placed]
      .filter(({ header }) => header !== undefined)
      .sort((a, b) => a.baseOffset - b.baseOffset)
    this.belowStart = numbered.filter(({ endOffset }) => endOffset <= this.logStartOffset)
    // Copies carried forward stay in the WAL after they were settled together with what followed them.
    const first = Math.max(this.logStartOffset, this.settledOffset)
    this.inFiles = numbered.filter(({ endOffset }) => endOffset > this.logStartOffset && endOffset <= first)
    this.batches = this.batches.filter((batch) => batch.endOffset > first)
    this.placed = this.placed.filter((batch) => batch.endOffset > first)
    this.#sorted = true
  }
}

export interface RecoveredLogs {
  readonly streams: Map<number, RecoveredStream>
  /** Address of the oldest frame that is no batch and in no checkpoint; Infinity if there is none. */
  readonly uncoveredAddress: number
}

/** Reads the checkpoint's and the WAL's word on all streams. */
export const collectLogs = (wal: Wal["Service"], checkpoint: CheckpointContent | undefined): RecoveredLogs => {
  const streams = new Map<number, RecoveredStream>()
  const entries = new Map(checkpoint?.partitions.map((entry) => [entry.stream, entry]))
  for (const [stream, entry] of entries) streams.set(stream, fromCheckpoint(entry))
  const checkpointAddress = checkpoint?.address ?? 0
  if (checkpoint?.clean && wal.recovered.cleanStop) {
    return { streams, uncoveredAddress: Number.POSITIVE_INFINITY }
  }
  let uncoveredAddress = Number.POSITIVE_INFINITY
  wal.recovered.frames((kind, stream, address, payload, at, length) => {
    if (kind > FrameKind.Placed || kind === FrameKind.Metadata || kind === FrameKind.Vote) return
    let recovered = streams.get(stream)
    if (recovered === undefined) {
      recovered = new RecoveredStream()
      streams.set(stream, recovered)
    }
    const fresh = address >= checkpointAddress
    // A checkpoint may know of a drop whose note has found no room.
    if (!fresh && entries.get(stream)?.dropped) return
    if (kind === FrameKind.Batch) {
      const epoch = recovered.epochs.latestEpoch
      visitBatch(recovered, address, payload, at, length, fresh)
      if (recovered.epochs.latestEpoch === epoch) return
    } else if (kind === FrameKind.Placed) {
      const written = { ...readPlacedFrame(payload, at), isProven: wal.recovered.isProven(address) }
      visitBatch(recovered, address, payload, at + PLACED_HEADER_AT, 0, fresh, written)
    } else if (kind === FrameKind.Hosted) {
      // The checkpoint speaks of what came after the drop; the frames read until here belong to the log that went.
      const entry = !fresh && isDroppedFrame(payload, at, length) ? entries.get(stream) : undefined
      streams.set(stream, entry === undefined ? visitHosted(recovered, payload, at, length) : fromCheckpoint(entry))
    } else visitControl(recovered, kind, payload, at, length, fresh)
    if (fresh) uncoveredAddress = Math.min(uncoveredAddress, address)
  })
  for (const stream of streams.values()) {
    stream.clean = undefined
    stream.finish()
  }
  return { streams, uncoveredAddress }
}

/** A log begins or ends here: of what was before only the promise counts. */
const visitHosted = (before: RecoveredStream, payload: Uint8Array, at: number, length: number): RecoveredStream => {
  const hostedAt = readOffsetFrame(payload, at)
  // A checkpoint that was taken after it knows what followed.
  if (hostedAt < before.hostedAt || (hostedAt === before.hostedAt && !isDroppedFrame(payload, at, length)))
    return before
  const after = new RecoveredStream()
  after.promised = before.promised
  after.hostedAt = hostedAt
  after.dropped = isDroppedFrame(payload, at, length)
  return after
}

const fromCheckpoint = (entry: PartitionEntry): RecoveredStream => {
  const recovered = new RecoveredStream()
  recovered.logStartOffset = entry.logStartOffset
  recovered.highWatermark = entry.highWatermark
  recovered.settledOffset = entry.settledOffset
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
  recovered: RecoveredStream,
  address: number,
  payload: Uint8Array,
  at: number,
  length: number,
  fresh: boolean,
  written?: PlacedWrite
): void => {
  const isWhole = written !== undefined || RecordBatch.sizeInBytes(payload, at) === length
  assert(isWhole, "a batch frame of the WAL must hold exactly one batch")
  const baseOffset = RecordBatch.baseOffset(payload, at)
  if (fresh) {
    const epoch = RecordBatch.partitionLeaderEpoch(payload, at)
    if (epoch > recovered.epochs.latestEpoch) recovered.epochs.assign(epoch, baseOffset)
  }
  recovered.add({
    baseOffset,
    endOffset: RecordBatch.endOffset(payload, at),
    address,
    length,
    maxTimestamp: RecordBatch.maxTimestamp(payload, at),
    header: RecordBatch.producerId(payload, at) < 0 ? undefined : payload.slice(at, at + bytesToKnow(payload, at)),
    ...(written === undefined ? {} : { written })
  })
}

/** What the state of producers needs of a batch: its header, and what a marker says. */
const bytesToKnow = (payload: Uint8Array, at: number): number =>
  RecordBatch.isControl(payload, at) ? RecordBatch.sizeInBytes(payload, at) : RecordBatch.HEADER_BYTES

const visitControl = (
  recovered: RecoveredStream,
  kind: number,
  payload: Uint8Array,
  at: number,
  length: number,
  fresh: boolean
): void => {
  if (kind === FrameKind.Marker) {
    if (fresh)
      readMarkerFrame(payload, at, length, (epoch, start, unclean) => {
        recovered.epochs.assign(epoch, start, unclean)
      })
    return
  }
  if (kind === FrameKind.Promise) {
    recovered.promised = Math.max(recovered.promised, readPromiseFrame(payload, at))
    return
  }
  const offset = readOffsetFrame(payload, at)
  if (kind === FrameKind.LogStart) recovered.logStartOffset = Math.max(recovered.logStartOffset, offset)
  else if (kind === FrameKind.HighWatermark && fresh)
    recovered.highWatermark = Math.max(recovered.highWatermark, offset)
  else if (kind === FrameKind.Truncate) {
    if (!fresh) return recovered.cutFrames(offset)
    recovered.truncateTo(offset)
    recovered.highWatermark = Math.min(recovered.highWatermark, offset)
    const epoch = readPointFrameEpoch(payload, at, length)
    if (epoch < 0) recovered.epochs.truncateTo(offset)
    else recovered.epochs.keepTo(epoch)
  }
}
