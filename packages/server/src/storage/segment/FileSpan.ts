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
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Lease } from "../../io/net/Slabs.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import { BUFFER_BYTES } from "./SegmentFileBuffers.ts"

export class FileSpan {
  readonly length: number
  readonly #file: SegmentFile
  readonly #position: number

  constructor(file: SegmentFile, position: number, length: number) {
    assert(position >= 0 && position + length <= file.size, "a span must cover only listed bytes")
    this.#file = file
    this.#position = position
    this.length = length
  }

  /** Sends the span and returns the number of bytes that the socket accepted. */
  sendTo(socket: number): number {
    const { context, logPath } = this.#file
    const started = context.disk.nowMicros()
    const sent = context.handles.get(logPath).sendTo?.(socket, this.#position, this.length) ?? 0
    context.pageCache.recordRead(started)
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
        // The client is slow, so a mostly empty buffer would be pinned for long.
        const isWasteful = context.buffers.scarce && length < BUFFER_BYTES / 2
        const buffer = isWasteful ? { bytes: new Uint8Array(length), release: () => {} } : context.buffers.lease(length)
        leases.push(buffer)
        const started = context.disk.nowMicros()
        const got = context.handles.get(logPath).read(buffer.bytes, 0, length, this.#position + at)
        context.pageCache.recordRead(started)
        if (got < length) throw this.#file.damaged(`it ends at position ${this.#position + at + got}`)
        pieces.push(buffer.bytes.subarray(0, length))
      }
    } catch (error) {
      context.pageCache.recordLateError()
      throw error
    }
    return pieces
  }
}
