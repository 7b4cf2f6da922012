/**
 * A file span is a contiguous run of whole batches in a segment file, which is sent to a socket with sendfile(2),
 * without being read.
 *
 * A span's checksums cannot be verified. It therefore covers only bytes that an ordinary read would not verify either:
 * bytes that were recently written or verified, and so are probably in the page cache. Its ends are found through the
 * index and a few batch headers.
 *
 * **Ownership** Nothing keeps the file from changing, so a span is valid only within the callback that found it.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Lease } from "../../io/Slabs.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { Read, readFailed } from "./PartitionStoreRead.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import { BUFFER_BYTES } from "./SegmentFileBuffers.ts"
import { recordLateReadError, recordReadTime } from "./SlowReads.ts"

/** Below this size, finding the ends costs as much as copying. */
export const SPAN_BYTES_MIN = 128 * 1024
/** How much is read at a time to find batch headers: twice the default index interval. */
const HEADERS_BYTES = 8 * 1024

export class FileSpan {
  readonly length: number
  readonly #file: SegmentFile
  readonly #position: number

  constructor(file: SegmentFile, position: number, length: number) {
    this.#file = file
    this.#position = position
    this.length = length
  }

  /** Sends the span and returns the number of bytes that the socket accepted. */
  sendTo(socket: number): number {
    const { context, logPath } = this.#file
    const started = context.disk.nowMicros()
    const sent = context.handles.get(logPath).sendTo?.(socket, this.#position, this.length) ?? 0
    recordReadTime(context, started)
    return sent
  }

  /**
   * Reads the bytes after the first `sent` into buffers, and adds their leases to `leases`. Throws `StorageError` or
   * `DiskError`.
   */
  readRemainder(sent: number, leases: Array<Lease>): ReadonlyArray<Uint8Array> {
    const { context, logPath } = this.#file
    const pieces: Array<Uint8Array> = []
    try {
      for (let at = sent; at < this.length; at += BUFFER_BYTES) {
        const length = Math.min(BUFFER_BYTES, this.length - at)
        const buffer = context.buffers.lease(length)
        leases.push(buffer)
        const started = context.disk.nowMicros()
        const got = context.handles.get(logPath).read(buffer.bytes, 0, length, this.#position + at)
        recordReadTime(context, started)
        if (got < length) throw this.#file.damaged(`it ends at position ${this.#position + at + got}`)
        pieces.push(buffer.bytes.subarray(0, length))
      }
    } catch (error) {
      recordLateReadError(context)
      throw error
    }
    return pieces
  }
}

/**
 * Returns what `PartitionStore.read` would return, as a span. Returns undefined if a span is not possible or not
 * worthwhile.
 */
export const readSpan = (
  store: PartitionStore,
  offset: number,
  endOffset: number,
  maxBytes: number
): Read | undefined => {
  try {
    return findSpan(store, offset, endOffset, maxBytes)
  } catch (error) {
    throw readFailed(store, error)
  }
}

const findSpan = (store: PartitionStore, offset: number, endOffset: number, maxBytes: number): Read | undefined => {
  const { segments, context } = store
  if (maxBytes < SPAN_BYTES_MIN || offset < store.logStartOffset || offset >= segments.endOffset) return undefined
  const file = segments.find(offset)
  if (file.baseOffset > offset || context.disk.nowMicros() < context.poolUntilMicros) return undefined
  const near = file.scanStart(offset).position
  if (file.size - near < SPAN_BYTES_MIN || !file.isVerified(near, near + SPAN_BYTES_MIN)) return undefined
  if (context.disk.sendsFiles?.() !== true) return undefined
  const from = startOf(file, offset)
  const end = from < 0 ? undefined : endOf(file, Math.min(endOffset, store.logEndOffset), from + maxBytes)
  if (end === undefined || end.position - from < SPAN_BYTES_MIN || !file.isVerified(from, end.position))
    return undefined
  file.readEndedAt(end.offset, end.position)
  const read = new Read(end.offset)
  read.bytes = end.position - from
  read.hasRecords = true
  read.span = new FileSpan(file, from, read.bytes)
  return read
}

/** Returns the position of the batch that contains `offset`, or -1 if it is not found or has no records. */
const startOf = (file: SegmentFile, offset: number): number => {
  let start = -1
  const visit = (bytes: Uint8Array, pos: number, position: number): boolean => {
    if (RecordBatch.endOffset(bytes, pos) <= offset) return true
    if (RecordBatch.recordsCount(bytes, pos) > 0) start = position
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
