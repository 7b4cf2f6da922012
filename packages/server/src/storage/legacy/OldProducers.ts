/**
 * Rebuilds a log's producer state after a crash in formats 2 to 7: from the newer usable one of the snapshots
 * `producers.0` and `producers.1`, plus the batches after it.
 *
 * **Format** Magic i32, CRC-32 u32, and then, depending on the magic:
 * - "CEPS": one offset i64, count i32, producers. The CRC covers everything after it.
 * - "CEPT": `fromOffset` i64, `endOffset` i64, length of the producers i64, producers. The CRC covers the body, and then
 *   the rest of the header.
 * - "CEPU": like "CEPT", with the length of the transactions i64, which precede the producers.
 */
import { readInt32, readInt64, readUint32 } from "@chronik-effect/core/base/Bytes.ts"
import type { LogState } from "@chronik-effect/core/log/LogManifest.ts"
import type { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { type Disk, readWhole } from "../../io/disk/Disk.ts"
import type { SegmentContext } from "../segment/SegmentFile.ts"
import { scanFile } from "./OldFiles.ts"
import type { OldLog, WalBatch } from "./OldWal.ts"

const NAMES = ["producers.0", "producers.1"]
const HEADER_BYTES_BY_MAGIC = new Map([
  [0x4345_5053, 20],
  [0x4345_5054, 32],
  [0x4345_5055, 40]
])

interface OldSnapshot {
  /** The state has every batch below `fromOffset`, and none at or above `endOffset`. */
  readonly fromOffset: number
  readonly endOffset: number
  readonly producers: Uint8Array
  readonly transactions?: Uint8Array | undefined
}

/** Returns undefined if the snapshot is torn or damaged. */
const decodeSnapshot = ({ crc32 }: Disk["Service"], bytes: Uint8Array): OldSnapshot | undefined => {
  const headerBytes = bytes.length < 4 ? undefined : HEADER_BYTES_BY_MAGIC.get(readInt32(bytes, 0))
  if (headerBytes === undefined || bytes.length < headerBytes) return undefined
  const fromOffset = readInt64(bytes, 8)
  if (headerBytes === 20) {
    const isIntact = crc32(bytes.subarray(8)) === readUint32(bytes, 4)
    return isIntact ? { fromOffset, endOffset: fromOffset, producers: bytes.subarray(headerBytes) } : undefined
  }
  const producersAt = headerBytes + (headerBytes === 40 ? readInt64(bytes, 32) : 0)
  const end = producersAt + readInt64(bytes, 24)
  if (crc32(bytes.subarray(8, headerBytes), crc32(bytes.subarray(headerBytes, end))) !== readUint32(bytes, 4)) return
  const transactions = producersAt > headerBytes ? bytes.subarray(headerBytes, producersAt) : undefined
  return { fromOffset, endOffset: readInt64(bytes, 16), producers: bytes.subarray(producersAt, end), transactions }
}

/** A log's directory, its files and offsets as they are imported, and its old state. */
export interface ProducerSources {
  readonly directory: string
  readonly names: ReadonlyArray<string>
  readonly state: Omit<LogState, "epochs">
  /** The offset of the first batch that is not in a file. */
  readonly unflushedOffset: number
  readonly log: OldLog
}

/** Loads the newest usable snapshot. Returns the offset from which the files must be replayed, or -1 if from none. */
const loadSnapshot = (disk: Disk["Service"], sources: ProducerSources, producers: ProducerState): number => {
  const { directory, names, state, log } = sources
  const found = NAMES.filter((name) => names.includes(name))
  const snapshots = found.flatMap((name) => {
    const snapshot = decodeSnapshot(disk, readWhole(disk, disk.join(directory, name)))
    if (snapshot?.fromOffset !== 0) return snapshot ?? []
    // A leader supplied this state for a reset to `endOffset`. It is void if the WAL does not have that reset.
    return snapshot.endOffset > state.startOffset ? [] : { ...snapshot, fromOffset: snapshot.endOffset }
  })
  const firstOffset = Math.min(state.files[0]?.baseOffset ?? state.startOffset, log.walFrom)
  for (const snapshot of snapshots.sort((a, b) => b.endOffset - a.endOffset)) {
    producers.add(snapshot.producers)
    if (snapshot.transactions !== undefined) {
      producers.transactions.decode(snapshot.transactions)
      producers.transactions.cleanedTo(state.cleanedOffset)
    }
    // If a newer snapshot is lost and the records after this one are deleted, its open transactions would never end.
    const isOutdated = snapshots.length < 2 && snapshot.fromOffset < firstOffset && producers.transactions.openCount > 0
    if (!isOutdated && (snapshot.endOffset <= state.endOffset || producers.truncateTo(state.endOffset))) {
      return snapshot.fromOffset
    }
    producers.clear()
  }
  return found.length > 0 || log.hasProducers ? (state.files[0]?.baseOffset ?? -1) : -1
}

/** Fills `producers`. Returns an error message if a batch is unreadable. Throws `DiskError` or `StorageError`. */
export const rebuildProducers = (
  context: SegmentContext,
  sources: ProducerSources,
  producers: ProducerState
): string | undefined => {
  const { directory, state, unflushedOffset, log } = sources
  const from = loadSnapshot(context.disk, sources, producers)
  // Timestamps come from clients, and a producer that expires too early could have a retry stored twice.
  const replay = (bytes: Uint8Array, pos: number): void => {
    const seenMillis = Math.max(RecordBatch.maxTimestamp(bytes, pos), context.nowMillis())
    if (RecordBatch.endOffset(bytes, pos) > from)
      producers.appended(bytes, pos, RecordBatch.baseOffset(bytes, pos), seenMillis)
  }
  const inWal = [...log.batches, ...log.direct].sort((a, b) => a.baseOffset - b.baseOffset)
  const replayWal = (isWanted: (batch: WalBatch) => boolean): void => {
    for (const batch of inWal) if (batch.header !== undefined && isWanted(batch)) replay(batch.header, 0)
  }
  // Replay in offset order, because a batch that is replayed after a newer one counts as already known.
  const firstInFiles = state.files[0]?.baseOffset ?? -1
  replayWal(({ baseOffset, endOffset }) => endOffset <= state.startOffset && baseOffset < firstInFiles)
  let next = Math.max(from, state.startOffset)
  for (const file of from < 0 ? [] : state.files.filter(({ endOffset }) => endOffset > from)) {
    scanFile(context, directory, file, from, (bytes, pos) => {
      replay(bytes, pos)
      if (RecordBatch.baseOffset(bytes, pos) <= next) next = Math.max(next, RecordBatch.endOffset(bytes, pos))
      return true
    })
  }
  replayWal(({ endOffset }) => from < 0 || endOffset <= state.startOffset || endOffset > unflushedOffset)
  // The WAL may still have transactions that compaction has removed from the files.
  producers.transactions.startAt(Math.max(state.startOffset, state.cleanedOffset))
  return from >= 0 && next < unflushedOffset ? `The batch at offset ${next} in ${directory} cannot be read.` : undefined
}
