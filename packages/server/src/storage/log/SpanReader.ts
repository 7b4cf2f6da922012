/** Finds the file span (`segment/FileSpan`) that can serve a fetch. */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { FileSpan } from "../segment/FileSpan.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import { emptyRead, type Read } from "./LogReader.ts"
import type { LogView } from "./StoreContext.ts"
import { readFailed } from "./WalBatches.ts"

/** Below this size, finding the ends costs as much as copying. */
const SPAN_BYTES_MIN = 128 * 1024
/** How much is read at a time to find batch headers: twice the default index interval. */
const HEADERS_BYTES = 8 * 1024

/**
 * Returns what `PartitionStore.read` would return, as a span. Returns undefined if a span is not possible or not
 * worthwhile, or if every read must be verified. A span has no empty batch, because a consumer gets all of its bytes.
 */
export const readSpan = (log: LogView, offset: number, endOffset: number, maxBytes: number): Read | undefined => {
  if (log.context.verifiesRecent) return undefined
  try {
    return findSpan(log, offset, endOffset, maxBytes)
  } catch (error) {
    throw readFailed(log, error)
  }
}

const findSpan = (log: LogView, offset: number, endOffset: number, maxBytes: number): Read | undefined => {
  const { segments, context } = log
  const { state } = log.manifest
  if (maxBytes < SPAN_BYTES_MIN || offset < state.startOffset || offset >= segments.endOffset) return undefined
  const file = segments.find(offset)
  if (file.baseOffset > offset || context.pageCache.isSlow) return undefined
  const near = file.scanStart(offset).position
  if (file.size - near < SPAN_BYTES_MIN || !file.isVerified(near, near + SPAN_BYTES_MIN)) return undefined
  if (context.disk.sendsFiles?.() !== true) return undefined
  const from = startOf(file, offset)
  if (from < 0 || file.mayHaveEmptyBatch(from)) return undefined
  const end = endOf(file, Math.min(endOffset, state.endOffset), from + maxBytes)
  if (end === undefined || end.position - from < SPAN_BYTES_MIN || !file.isVerified(from, end.position))
    return undefined
  file.readEndedAt(end.offset, end.position)
  const bytes = end.position - from
  return { ...emptyRead(end.offset), bytes, hasRecords: true, span: new FileSpan(file, from, bytes) }
}

/** Returns the position of the batch that contains `offset`, or -1 if it is not found. */
const startOf = (file: SegmentFile, offset: number): number => {
  let start = -1
  const visit = (bytes: Uint8Array, pos: number, position: number): boolean => {
    if (RecordBatch.endOffset(bytes, pos) <= offset) return true
    start = position
    return false
  }
  file.scan(file.scanStart(offset), visit, file.size, HEADERS_BYTES)
  return start
}

/** Returns the end of the last batch within both limits, or undefined if the file ends before either limit. */
const endOf = (file: SegmentFile, endOffset: number, endPosition: number) => {
  const index = file.offsetIndex()
  const entry = Math.min(index.entryAt(endPosition), index.entryBefore(endOffset - 1))
  let end: { readonly offset: number; readonly position: number } | undefined
  const visit = (bytes: Uint8Array, pos: number, position: number, size: number): boolean => {
    const next = RecordBatch.endOffset(bytes, pos)
    if (next > endOffset || position + size > endPosition)
      end = { offset: RecordBatch.baseOffset(bytes, pos), position }
    else if (next === endOffset) end = { offset: next, position: position + size }
    return end === undefined
  }
  file.scan(file.scanStart(entry < 0 ? file.baseOffset : index.lastOffset(entry)), visit, file.size, HEADERS_BYTES)
  return end
}
