/**
 * What the checkpoint and the write-ahead log (WAL) still say about each log. It follows the same records as
 * `core/log/LogManifest`, but any of them may be missing, so it never requires one record to fit another.
 */
import { readInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { decodeEdit, type Edit, type FileEntry, type SnapshotEntry } from "@chronik-effect/core/log/Edit.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { isBatchKind, WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { isIntact, offsetCount } from "./SegmentScan.ts"
import type { WalRecord, WalScan } from "./WalScan.ts"

/** An unverified base offset that lies further beyond the log end is taken for damage. */
const OFFSET_JUMP_MAX = 1 << 20
/** The record kinds of formats 2 to 7 (`storage/legacy/OldWal`). */
const OLD = { Truncate: 7, LogStart: 8, Hosted: 9, Direct: 10 } as const

/** A batch in the WAL. Its own CRC has not been checked. */
export interface WalBatch {
  readonly path: string
  readonly address: number
  readonly size: number
  readonly baseOffset: number
  readonly endOffset: number
  /** Whether a checksum covers its log id and base offset. */
  readonly isVerified: boolean
}

export interface LogEvidence {
  incarnation: number
  /** The folder's name, if a direct write has recorded it. */
  directory: string | undefined
  startOffset: number
  endOffset: number
  /** The end according to records in damaged blocks, unless a verified record follows them. */
  likelyEnd: number
  cleanedOffset: number
  latestEpoch: number
  files: ReadonlyArray<FileEntry>
  batches: Array<WalBatch>
  snapshot: SnapshotEntry | undefined
  isDeleted: boolean
  /** The address from which the log is known to have existed. Infinity if only damaged blocks name it. */
  seenAt: number
}

export const blankLog = (): LogEvidence => ({
  incarnation: 0,
  directory: undefined,
  startOffset: 0,
  endOffset: 0,
  likelyEnd: 0,
  cleanedOffset: 0,
  latestEpoch: 0,
  files: [],
  batches: [],
  snapshot: undefined,
  isDeleted: false,
  seenAt: Number.POSITIVE_INFINITY
})

/** The logs as of a WAL address. */
export interface Baseline {
  readonly address: number
  /** The address that the WAL must reach. */
  readonly walEnd: number
  /** Whether it lists every file and batch, as a checkpoint of format 8 or later does. */
  readonly isManifest: boolean
  readonly logs: Map<number, LogEvidence>
}

export class LogReplay {
  readonly logs: Map<number, LogEvidence>
  /** The damaged blocks after the baseline whose content is not fully known. */
  readonly #unexplained = new Set<number>()
  /** For the other damaged blocks after the baseline, whether a damaged batch accounts for the wrong CRC. */
  readonly #explained = new Map<number, boolean>()
  readonly #baseline: Baseline
  readonly #listed: ReadonlySet<number>
  readonly #wal: WalScan

  constructor(baseline: Baseline, wal: WalScan) {
    this.logs = baseline.logs
    this.#baseline = baseline
    this.#listed = new Set(baseline.logs.keys())
    this.#wal = wal
  }

  /** Returns the addresses from which changes to the logs may be missing. */
  get unknownFrom(): ReadonlyArray<number> {
    const { address } = this.#baseline
    const gaps = this.#wal.gaps.filter(({ end }) => end > address)
    const blocks = [...this.#explained].filter(([at, isExplained]) => !isExplained || this.#unexplained.has(at))
    const outsideGaps = blocks.map(([at]) => at).filter((at) => !gaps.some(({ start, end }) => start <= at && at < end))
    return [...gaps.map(({ start }) => Math.max(start, address)), ...outsideGaps].sort((a, b) => a - b)
  }

  add(record: WalRecord): void {
    const { kind, logId, address, payload, damagedBlock } = record
    if (damagedBlock !== undefined) return this.#addUnverified(record, damagedBlock)
    if (logId === 0) return
    const isNew = address > this.#baseline.address
    const log = this.#log(logId)
    log.seenAt = Math.min(log.seenAt, address)
    // A manifest omits a log with records only if its topic was deleted.
    if (!isNew && !this.#listed.has(logId) && this.#baseline.isManifest && isBatchKind(kind)) log.isDeleted = true
    if (isBatchKind(kind)) log.batches.push(walBatch(record, true))
    const header = isBatchKind(kind) ? payload : kind === OLD.Direct ? payload.subarray(16) : undefined
    if (header !== undefined && (isNew || log.isDeleted || !this.#baseline.isManifest)) {
      grow(log, RecordBatch.endOffset(header, 0), RecordBatch.partitionLeaderEpoch(header, 0))
    }
    const edit = editOf(record)
    if (edit === undefined) return
    if (edit._tag === "Delete") log.isDeleted = true
    const removedFrom = edit._tag === "Truncate" ? edit.offset : edit._tag === "Reset" || edit._tag === "Drop" ? 0 : -1
    if (removedFrom >= 0)
      log.batches = log.batches.filter((one) => one.address > address || one.endOffset <= removedFrom)
    if (isNew || (!this.#baseline.isManifest && edit._tag !== "Drop")) apply(log, edit, kind === WalRecordKind.Edit)
  }

  #log(logId: number): LogEvidence {
    return this.logs.getOrInsertComputed(logId, blankLog)
  }

  /** Uses a batch from a damaged block if it continues its log. A damaged batch still shows which offsets it had. */
  #addUnverified(record: WalRecord, block: number): void {
    const { kind, logId, address, payload, isLoose } = record
    const isBatch = isBatchKind(kind) && payload.length >= RecordBatch.HEADER_BYTES && logId > 0
    const isWhole = isBatch && isIntact(payload)
    if (isWhole) this.#log(logId).batches.push(walBatch(record, false))
    if (address <= this.#baseline.address && this.#baseline.isManifest) return
    if (isLoose && isWhole && RecordBatch.endOffset(payload, 0) <= this.#log(logId).endOffset) return
    this.#explained.set(block, (isBatch && !isWhole) || this.#explained.get(block) === true)
    if (kind === WalRecordKind.Mark || kind === WalRecordKind.Vote || kind === WalRecordKind.Metadata) return
    if (!isBatch) return void this.#unexplained.add(block)
    const log = this.#log(logId)
    const jump = RecordBatch.baseOffset(payload, 0) - Math.max(log.endOffset, log.likelyEnd)
    const hasCount = offsetCount(payload) > 0 && offsetCount(payload) === RecordBatch.recordsCount(payload, 0)
    const continues = isWhole ? jump >= 0 && jump <= OFFSET_JUMP_MAX : jump === 0 && hasCount
    if (continues) log.likelyEnd = RecordBatch.endOffset(payload, 0)
    else if (kind !== WalRecordKind.Relocated) this.#unexplained.add(block)
  }
}

const walBatch = ({ path, address, payload }: WalRecord, isVerified: boolean): WalBatch => ({
  path,
  address,
  size: payload.length,
  baseOffset: RecordBatch.baseOffset(payload, 0),
  endOffset: RecordBatch.endOffset(payload, 0),
  isVerified
})

const editOf = ({ kind, payload }: WalRecord): Edit | undefined => {
  if (kind === WalRecordKind.Edit) return decodeEdit(payload).edit
  if (kind === OLD.Truncate) return { _tag: "Truncate", offset: readInt64(payload, 0), epoch: -1 }
  if (kind === OLD.LogStart) return { _tag: "AdvanceStart", offset: readInt64(payload, 0) }
  return kind === OLD.Hosted && payload[8] === 1 ? { _tag: "Drop", at: readInt64(payload, 0) } : undefined
}

const grow = (log: LogEvidence, endOffset: number, epoch = 0): void => {
  if (endOffset > log.endOffset) log.likelyEnd = 0
  log.endOffset = Math.max(log.endOffset, endOffset)
  log.latestEpoch = Math.max(log.latestEpoch, epoch)
}

const withFile = (files: ReadonlyArray<FileEntry>, file: FileEntry): ReadonlyArray<FileEntry> => [
  ...files.filter(({ baseOffset, endOffset }) => endOffset <= file.baseOffset || baseOffset >= file.endOffset),
  file
]

/** Formats 2 to 7 have no incarnations. */
const apply = (log: LogEvidence, edit: Edit, hasIncarnations: boolean): void => {
  const restart = (offset: number, changes: Partial<LogEvidence>): void => {
    const { batches, seenAt, incarnation, directory } = log
    const offsets = { startOffset: offset, endOffset: offset }
    Object.assign(log, blankLog(), { batches, seenAt, incarnation, directory }, offsets, changes)
  }
  switch (edit._tag) {
    case "ExtendFile":
      log.directory = edit.direct?.directory ?? log.directory
      log.files = withFile(log.files, edit.file)
      return grow(log, edit.file.endOffset, edit.direct?.epoch)
    case "ReplaceFiles":
      log.files = withFile(log.files, edit.file)
      return grow(log, edit.file.endOffset)
    case "Cleaned":
      log.cleanedOffset = edit.offset
      return
    case "Truncate":
      log.files = [...log.files.filter(({ endOffset }) => endOffset <= edit.offset), ...(edit.file ? [edit.file] : [])]
      if (edit.offset < (log.snapshot?.endOffset ?? 0)) log.snapshot = undefined
      log.endOffset = Math.max(edit.offset, log.startOffset)
      log.likelyEnd = 0
      return
    case "AdvanceStart":
      log.startOffset = Math.max(log.startOffset, edit.offset)
      return grow(log, edit.offset)
    case "Reset":
      return restart(edit.offset, { snapshot: edit.snapshot, latestEpoch: edit.epoch })
    case "Snapshot":
      log.snapshot = edit.snapshot
      return grow(log, edit.snapshot.endOffset)
    case "Drop":
      return restart(0, { incarnation: log.incarnation + Number(hasIncarnations), directory: undefined })
    default:
      return
  }
}
