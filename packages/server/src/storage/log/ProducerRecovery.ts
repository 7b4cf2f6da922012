/**
 * Brings a log's producer and transaction state up to the log end, from its snapshot and its batch headers. A
 * truncation is handled by the same code, whether it happens now or happened after the snapshot was taken.
 *
 * The functions return an error message if batches that the state needs cannot be read.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { ReplayedHeaders } from "../manifest/ReplayedHeaders.ts"
import { SCAN_BYTES, type SegmentFile } from "../segment/SegmentFile.ts"
import { damageIn } from "../segment/StorageError.ts"
import type { LogView } from "./StoreContext.ts"
import { walBatch } from "./WalBatches.ts"

const EXPIRED_MILLIS = -1

/** The last appends of the producers that have written below `endOffset`. The others there have expired. */
interface KnownTimes {
  readonly times: ReadonlyMap<number, number>
  readonly endOffset: number
}

/** Rolls the state back to `endOffset`, and replays the batches from `fromOffset` on. */
export const rewindProducers = (log: LogView, endOffset: number, fromOffset = endOffset): string | undefined => {
  const { producers, manifest } = log
  const times = new Map<number, number>()
  if (producers.truncateTo(endOffset, times)) return replayProducers(log, Math.min(fromOffset, endOffset))
  // A snapshot may remember markers that compaction has since removed. Undoing one would leave its transaction open.
  producers.transactions.startAt(manifest.state.cleanedOffset)
  producers.transactions.firstUnstable(manifest.state.cleanedOffset)
  // A producer has lost all its remembered batches, so its older batches are needed. Keep the state for deleted
  // records, which the log cannot provide.
  for (const { producerId, lastAppendMillis } of producers.entries()) times.set(producerId, lastAppendMillis)
  producers.truncateTo(manifest.firstOffset)
  return replayProducers(log, manifest.firstOffset, undefined, { times, endOffset: Math.min(fromOffset, endOffset) })
}

/**
 * Verifies a batch that a scan has found, because a damaged header would become a wrong state, which a snapshot then
 * keeps. The scan has only the header of a large batch, so the rest is read, unless the batch has no producer.
 */
const isIntact = (file: SegmentFile, bytes: Uint8Array, pos: number, position: number, size: number): boolean => {
  if (size <= SCAN_BYTES) return RecordBatch.verifyCrc(bytes, pos)
  if (RecordBatch.producerId(bytes, pos) === RecordBatch.NO_PRODUCER_ID) return true
  const buffer = file.context.buffers.lease(size)
  try {
    const length = file.context.handles.get(file.logPath).read(buffer.bytes, 0, size, position)
    return length === size && RecordBatch.verifyCrc(buffer.bytes, 0)
  } finally {
    buffer.release()
  }
}

/** Applies the batches from `fromOffset` on. */
export const replayProducers = (
  log: LogView,
  fromOffset: number,
  headers?: ReplayedHeaders,
  known?: KnownTimes
): string | undefined => {
  const { producers, segments, context, manifest } = log
  const { index, state } = manifest
  const nowMillis = context.nowMillis()
  let readTo = Math.max(fromOffset, state.startOffset)
  let problem: string | undefined
  let firstError: unknown
  const visit = (bytes: Uint8Array, pos: number, writtenMillis = nowMillis): boolean => {
    const baseOffset = RecordBatch.baseOffset(bytes, pos)
    const endOffset = RecordBatch.endOffset(bytes, pos)
    if (endOffset <= fromOffset) return true
    // Timestamps come from clients and may be years old. A producer that expires too early has a retry stored twice.
    const isKnown = known !== undefined && baseOffset < known.endOffset
    const millis = isKnown ? (known.times.get(RecordBatch.producerId(bytes, pos)) ?? EXPIRED_MILLIS) : writtenMillis
    // The log can have far more expired or forgotten producers than fit in memory. Only their transactions still matter.
    if (millis !== EXPIRED_MILLIS || RecordBatch.isTransactional(bytes, pos))
      producers.appended(bytes, pos, baseOffset, millis, true)
    if (baseOffset <= readTo) readTo = Math.max(readTo, endOffset)
    return true
  }
  const tolerateDamage = (read: () => void): void => {
    try {
      read()
    } catch (error) {
      const damage = damageIn(segments.directory, error)
      problem ??= damage
      firstError ??= error
    }
  }
  for (const file of segments.files) {
    if (file.endOffset <= fromOffset) continue
    tolerateDamage(() => {
      const writtenMillis = file.lastWriteMillis()
      const position = file.scan(
        file.scanStart(fromOffset),
        (bytes, pos, at, size) =>
          RecordBatch.endOffset(bytes, pos) <= fromOffset ||
          (isIntact(file, bytes, pos, at, size) && visit(bytes, pos, writtenMillis))
      )
      if (position < file.size && file.baseOffset < state.startOffset && readTo <= state.startOffset) {
        throw file.damaged(`the batch at position ${position} cannot be read`)
      }
    })
  }
  tolerateDamage(() => {
    const header = new Uint8Array(index.endOffset > fromOffset ? RecordBatch.HEADER_BYTES : 0)
    for (let i = index.indexOf(fromOffset); i < index.size; i++) {
      const address = index.address(i)
      const view = context.wal.view(address, index.length(i))
      if (view === undefined && !headers?.copyTo(address, header)) context.wal.read(address, header.length, header, 0)
      visit(view ?? (RecordBatch.isControl(header, 0) ? walBatch(log, i, header) : header), 0)
    }
  })
  // Remove only those that had expired before. During startup, the configured expiration time may be outdated.
  if (known !== undefined) producers.expire(EXPIRED_MILLIS + producers.expirationMs, producers.tables.length)
  // Deletion and compaction have removed the aborted records below these offsets.
  producers.transactions.startAt(Math.max(state.startOffset, state.cleanedOffset))
  if (readTo < state.endOffset)
    return problem ?? `The batch at offset ${readTo} in ${segments.directory} cannot be read.`
  if (firstError === undefined || fromOffset >= state.startOffset) return undefined
  log.failIfDamaged(firstError)
  return rebuildProducers(log)
}

/**
 * Builds the state from the remaining batches alone, after unreadable batches were deleted. Those may have ended a
 * transaction, which would otherwise stay open forever.
 */
export const rebuildProducers = (log: LogView): string | undefined => {
  log.producers.clear()
  return replayProducers(log, log.manifest.state.startOffset)
}
