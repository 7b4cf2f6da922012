/**
 * Collects what the checkpoint and the write-ahead log (WAL) of formats 2 to 7 say about each log. The whole WAL is
 * read, because those checkpoints do not list its batches. A batch below the log end is a relocated copy.
 *
 * **Format** The payloads of the records other than batches:
 * ```
 *   Promise        epoch i32
 *   Epochs         (epoch i32, start offset i64)…, with an unclean epoch as its complement
 *   HighWatermark  offset i64
 *   Truncate       offset i64, [the last epoch to keep i32]
 *   LogStart       offset i64
 *   Hosted         metadata offset i64, [1 u8 if the log was dropped]
 *   Direct         base offset of the file i64, position at which the write started i64, header of its last batch
 * ```
 */
import { readInt32, readInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import type { Wal } from "../wal/Wal.ts"
import type { OldBatch, OldCheckpoint, OldEntry } from "./OldCheckpoint.ts"

const Kind = { Promise: 4, Epochs: 5, HighWatermark: 6, Truncate: 7, LogStart: 8, Hosted: 9, Direct: 10 } as const

export const NO_LIMIT = Number.MAX_SAFE_INTEGER

export interface WalBatch extends OldBatch {
  /** Set if the batch has a producer id: its header, or all of a control batch. */
  readonly header?: Uint8Array | undefined
}

/** A batch that went straight to the file with the base offset `file`, in a write that started at `position`. */
export interface DirectBatch extends WalBatch {
  readonly file: number
  readonly position: number
  readonly isProven: boolean
}

type Fields = Omit<OldEntry, "epochs">

export type OldLog = { -readonly [Field in keyof Fields]: Fields[Field] } & {
  readonly epochs: LeaderEpochs
  batches: Array<WalBatch>
  direct: Array<DirectBatch>
  /** At or above this offset, the files hold nothing valid that is not also in the WAL. */
  filesEndMax: number
  /** The base offset of the oldest batch that has a WAL record. */
  walFrom: number
}

const BLANK: OldEntry = {
  startOffset: 0,
  highWatermark: 0,
  flushedOffset: 0,
  cleanedOffset: 0,
  deleteHorizonMillis: Number.POSITIVE_INFINITY,
  promised: 0,
  hostedAt: 0,
  isDropped: false,
  hasProducers: false,
  epochs: [],
  clean: undefined
}

export const oldLog = (entry: Partial<OldEntry> = {}): OldLog => ({
  ...BLANK,
  ...entry,
  epochs: LeaderEpochs.fromPairs(entry.epochs ?? []),
  batches: [],
  direct: [],
  filesEndMax: NO_LIMIT,
  walFrom: NO_LIMIT
})

/** Removes the batches from `offset` on. A checkpoint that is newer than the truncation keeps its own offsets. */
export const truncate = (log: OldLog, offset: number, isAfterCheckpoint: boolean): void => {
  log.batches = log.batches.filter(({ baseOffset }) => baseOffset < offset)
  log.direct = log.direct.filter(({ baseOffset }) => baseOffset < offset)
  log.filesEndMax = Math.min(log.filesEndMax, offset)
  if (!isAfterCheckpoint) return
  log.flushedOffset = Math.min(log.flushedOffset, offset)
  log.cleanedOffset = Math.min(log.cleanedOffset, offset)
}

/** Returns the logs by id, with their batches in offset order. Returns undefined if the WAL has newer records. */
export const collectLogs = (
  { frames, cleanStop, isProven }: Wal["Service"]["recovered"],
  checkpoint: OldCheckpoint | undefined
): Map<number, OldLog> | undefined => {
  const entries = checkpoint?.entries ?? new Map<number, OldEntry>()
  const logs = new Map(Array.from(entries, ([logId, entry]) => [logId, oldLog(entry)]))
  if (checkpoint?.isClean && cleanStop) {
    for (const log of logs.values()) log.batches = [...(log.clean?.batches ?? [])]
    return logs
  }
  let isNewer = false
  frames((kind, logId, address, bytes, at, length) => {
    isNewer ||= kind > Kind.Direct
    if (isNewer || kind === WalRecordKind.Metadata || kind === WalRecordKind.Vote) return
    const isAfterCheckpoint = address >= (checkpoint?.address ?? 0)
    const entry = isAfterCheckpoint ? undefined : entries.get(logId)
    // The WAL may have had no space to record a drop that the checkpoint knows.
    if (entry?.isDropped) return
    const log = logs.get(logId) ?? oldLog()
    const payload = bytes.subarray(at, at + length)
    logs.set(logId, kind === Kind.Hosted ? hosted(log, payload, entry) : log)
    if (kind === WalRecordKind.Batch) log.batches.push(readBatch(log, payload, address, isAfterCheckpoint))
    else if (kind === Kind.Direct) {
      const batch = readBatch(log, payload.subarray(16), address, isAfterCheckpoint)
      const write = { file: readInt64(payload, 0), position: readInt64(payload, 8), isProven: isProven(address) }
      log.direct.push({ ...batch, ...write })
      // Anything after this batch was written later, and a newer record or the checkpoint says how much of it is valid.
      log.filesEndMax = batch.endOffset
    } else applyControl(log, kind, payload, isAfterCheckpoint)
  })
  for (const log of logs.values()) {
    const newestCopies = new Map(log.batches.map((batch) => [batch.baseOffset, batch]))
    log.batches = [...newestCopies.values()].sort((a, b) => a.baseOffset - b.baseOffset)
    log.clean = undefined
  }
  return isNewer ? undefined : logs
}

/** Returns the log after it was created or dropped. `entry` is its state in a later checkpoint. */
const hosted = (log: OldLog, payload: Uint8Array, entry: OldEntry | undefined): OldLog => {
  const [hostedAt, isDropped] = [readInt64(payload, 0), payload[8] === 1]
  if (isDropped && entry !== undefined) return oldLog(entry)
  if (hostedAt < log.hostedAt || (hostedAt === log.hostedAt && !isDropped)) return log
  return oldLog({ promised: log.promised, hostedAt, isDropped })
}

const readBatch = (log: OldLog, bytes: Uint8Array, address: number, isAfterCheckpoint: boolean): WalBatch => {
  const baseOffset = RecordBatch.baseOffset(bytes, 0)
  const epoch = RecordBatch.partitionLeaderEpoch(bytes, 0)
  if (isAfterCheckpoint && epoch > log.epochs.latestEpoch) log.epochs.assign(epoch, baseOffset)
  log.walFrom = Math.min(log.walFrom, baseOffset)
  const headerBytes = RecordBatch.isControl(bytes, 0) ? bytes.length : RecordBatch.HEADER_BYTES
  return {
    baseOffset,
    endOffset: RecordBatch.endOffset(bytes, 0),
    address,
    length: bytes.length,
    maxTimestamp: RecordBatch.maxTimestamp(bytes, 0),
    header: RecordBatch.producerId(bytes, 0) < 0 ? undefined : bytes.slice(0, headerBytes)
  }
}

const applyControl = (log: OldLog, kind: number, payload: Uint8Array, isAfterCheckpoint: boolean): void => {
  if (kind === Kind.Promise) log.promised = Math.max(log.promised, readInt32(payload, 0))
  if (kind === Kind.LogStart) log.startOffset = Math.max(log.startOffset, readInt64(payload, 0))
  if (kind === Kind.Truncate) truncate(log, readInt64(payload, 0), isAfterCheckpoint)
  if (!isAfterCheckpoint) return
  if (kind === Kind.HighWatermark) log.highWatermark = Math.max(log.highWatermark, readInt64(payload, 0))
  if (kind === Kind.Truncate) {
    const [offset, epoch] = [readInt64(payload, 0), payload.length >= 12 ? readInt32(payload, 8) : -1]
    log.highWatermark = Math.min(log.highWatermark, offset)
    if (epoch < 0) log.epochs.truncateTo(offset)
    else log.epochs.keepTo(epoch)
  }
  for (let at = 0; kind === Kind.Epochs && at + 12 <= payload.length; at += 12) {
    const epoch = readInt32(payload, at)
    log.epochs.assign(epoch < 0 ? ~epoch : epoch, readInt64(payload, at + 4), epoch < 0)
  }
}
