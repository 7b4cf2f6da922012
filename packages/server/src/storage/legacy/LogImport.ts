/**
 * Converts one log of formats 2 to 7 into its manifest. If an offset is both in the write-ahead log (WAL) and in a
 * file, the WAL wins. A gap is never closed: the log keeps its offsets, and opening it then fails the replica.
 */
import { concatBytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { LogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import { BLANK_LOG, LogManifest, type LogState } from "@chronik-effect/core/log/LogManifest.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { readWhole } from "../../io/disk/Disk.ts"
import { FAILURE_MARKER } from "../log/FailureMarker.ts"
import { snapshotChunks } from "../log/ProducerSnapshots.ts"
import { gapProblem } from "../segment/FileCheck.ts"
import { baseOffsetIn } from "../segment/Names.ts"
import type { SegmentContext } from "../segment/SegmentFile.ts"
import { completeSwaps, logName, measureFile, restoreFile, secureDirectWrite } from "./OldFiles.ts"
import { rebuildProducers } from "./OldProducers.ts"
import { NO_LIMIT, type OldLog, truncate, type WalBatch } from "./OldWal.ts"

const EPOCH_FILE = "leader-epoch-checkpoint"

export interface ImportContext extends SegmentContext {
  readonly hasPeers: boolean
  readonly inform: (message: string) => void
  readonly producerExpirationMs: number
}

export interface ImportedLog {
  readonly state: LogState
  readonly index: LogIndex
  /** The producer snapshot, unless the state is empty. */
  readonly producers: Uint8Array | undefined
  readonly failure: ReplicaFailure | undefined
  readonly warning: string | undefined
}

/** Throws `DiskError` or `StorageError`. `directory` need not exist. */
export const importLog = (context: ImportContext, directory: string, log: OldLog): ImportedLog => {
  const { disk, hasPeers } = context
  const { clean } = log
  const isTorn = cutAtTornWrite(context, directory, log)
  completeSwaps(context, directory, clean?.files)
  const names = disk.list(directory)
  const flushedOffset = Math.max(log.startOffset, log.flushedOffset, log.direct.at(-1)?.endOffset ?? 0)
  const batches = log.batches.filter(({ endOffset }) => endOffset > flushedOffset)
  const walFirst = batches[0]?.baseOffset ?? NO_LIMIT
  const filesEndMax = Math.min(Math.max(log.filesEndMax, log.flushedOffset), walFirst)
  // On a full disk, an empty file `<offset>.start` recorded the log start. Batches that are still in the WAL return.
  const marks = names.map((name) => (clean === undefined && /^\d+\.start$/.test(name) ? Number.parseInt(name, 10) : 0))
  const knownStart = marks.reduce((start, mark) => Math.max(start, Math.min(mark, walFirst)), log.startOffset)
  const found =
    clean?.files.map((file) => restoreFile(context, directory, file)) ??
    findFiles(context, directory, names, filesEndMax)
  const files = found.filter(({ baseOffset, endOffset }) => endOffset > Math.max(baseOffset, knownStart))
  // A standalone node starts at its first record, because a full disk may have had no space even for that file.
  const keepsStart = hasPeers || clean !== undefined || !disk.exists(directory) || names.includes(FAILURE_MARKER)
  const first = found.find(
    (file, i) => (found[i + 1]?.baseOffset ?? file.endOffset) > Math.max(file.baseOffset, knownStart)
  )
  const startOffset = keepsStart ? knownStart : Math.max(knownStart, (first ?? batches[0])?.baseOffset ?? 0)
  const ends = [found.at(-1), batches.at(-1), clean].map((last) => last?.endOffset ?? 0)
  const endOffset = Math.max(startOffset, flushedOffset, ...ends)
  const state: LogState = {
    ...BLANK_LOG,
    hostedAt: log.hostedAt,
    promised: log.promised,
    startOffset,
    endOffset,
    highWatermark: Math.min(log.highWatermark, endOffset),
    epochs: epochsOf(context, files.length > 0 ? directory : undefined, log, startOffset, endOffset),
    files: files.map((file) => (file === found.at(-1) && file.baseOffset >= log.cleanedOffset ? file : closed(file))),
    unnamedFrom: [...names.map(baseOffsetIn), files.at(-1)?.baseOffset ?? -1].reduce((a, b) => Math.max(a, b)) + 1,
    cleanedOffset: Math.min(log.cleanedOffset, endOffset),
    deleteHorizonMillis: log.deleteHorizonMillis
  }
  const index = indexOf(batches)
  syncFiles(context, directory, names, files)
  const producers = new ProducerState(() => context.producerExpirationMs)
  if (clean !== undefined && clean.producers.length > 0) producers.decode(clean.producers)
  const sources = { directory, names, state, unflushedOffset: Math.min(walFirst, endOffset), log }
  const unreadable = clean === undefined ? rebuildProducers(context, sources, producers) : undefined
  const reason = gapProblem(new LogManifest({ ...state, startOffset: knownStart }, index), directory) ?? unreadable
  // In a damaged log, a write that looks torn may have been acknowledged and damaged later.
  const kind = isTorn && hasPeers ? "incomplete" : "damaged"
  const last = clean === undefined && filesEndMax === NO_LIMIT ? found.at(-1) : undefined
  return {
    state,
    index,
    producers: producers.isEmpty ? undefined : concatBytes([...snapshotChunks(producers)]),
    failure: reason === undefined ? undefined : { kind, reason },
    warning:
      last?.isClosed && last.endOffset >= knownStart
        ? `There is no valid batch at position ${last.size} of ${disk.join(directory, logName(last.baseOffset))}.`
        : undefined
  }
}

const closed = (file: FileEntry): FileEntry => ({ ...file, isClosed: true })

const indexOf = (batches: ReadonlyArray<WalBatch>): LogIndex => {
  const index = new LogIndex()
  for (const { baseOffset, endOffset, address, length, maxTimestamp } of batches) {
    index.append(baseOffset, endOffset, address, length, maxTimestamp)
  }
  return index
}

/** Ends the log before its first torn direct write, which was never acknowledged. Returns whether there is one. */
const cutAtTornWrite = ({ disk }: SegmentContext, directory: string, log: OldLog): boolean => {
  const settled = Math.max(log.startOffset, log.flushedOffset)
  const torn = log.direct.find(
    (write) => write.endOffset > settled && !write.isProven && !secureDirectWrite(disk, directory, write)
  )
  if (torn === undefined) return false
  log.direct = log.direct.slice(0, log.direct.indexOf(torn))
  // Small batches that were written together with the torn one are still in the WAL.
  let end = torn.baseOffset
  for (const batch of log.batches) if (batch.baseOffset === end && batch.endOffset > settled) end = batch.endOffset
  truncate(log, end, true)
  return true
}

/** Measures the files below `endMax`. Later ones are from an unfinished flush, or were truncated. */
const findFiles = (context: SegmentContext, directory: string, names: ReadonlyArray<string>, endMax: number) => {
  const bases = names.filter((name) => name === logName(baseOffsetIn(name))).map(baseOffsetIn)
  const valid = bases.filter((base) => base < endMax).sort((a, b) => a - b)
  return valid.map((base, i) => measureFile(context, directory, base, valid[i + 1] ?? endMax))
}

/** A killed process may have left bytes and names only in the page cache. */
const syncFiles = (
  { disk, handles }: SegmentContext,
  directory: string,
  names: ReadonlyArray<string>,
  files: ReadonlyArray<FileEntry>
): void => {
  const present = new Set(names)
  for (const name of files.map(({ baseOffset }) => logName(baseOffset))) {
    if (!present.has(name)) continue
    handles.get(disk.join(directory, name)).datasyncNow()
    handles.close(disk.join(directory, name))
  }
  if (names.length > 0) disk.syncDirectory(directory)
}

const epochsOf = ({ disk }: SegmentContext, directory: string | undefined, log: OldLog, start: number, end: number) => {
  const path = directory === undefined || log.epochs.size > 0 ? undefined : disk.join(directory, EPOCH_FILE)
  const saved = path !== undefined && disk.exists(path) ? utf8Text(readWhole(disk, path)) : undefined
  const epochs = (saved === undefined ? undefined : LeaderEpochs.decodeText(saved)) ?? log.epochs
  // An epoch that starts exactly at the log end is part of the log. One that starts beyond it never became durable.
  epochs.truncateTo(end + 1)
  epochs.startAt(start)
  return epochs.toPairs()
}
