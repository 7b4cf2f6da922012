/**
 * Splits a TCP stream into frames. A frame is an int32 length followed by that many bytes.
 *
 * A frame within one chunk is passed on in place. A frame that spans chunks is assembled in its own buffer. The
 * receiver owns the frame's bytes, but not the rest of the array. The exception is `reuse`: the next frame that spans
 * chunks then overwrites the buffer, which suits readers that inspect large responses and discard them.
 */
import { EMPTY_BYTES, readInt32 } from "@chronik-effect/core/base/Bytes.ts"

export type OnFrame = (bytes: Uint8Array, start: number, end: number) => void

const LENGTH_BYTES = 4

export class FrameAssembler {
  private readonly onFrame: OnFrame
  private readonly maxFrameBytes: number
  /** The incomplete frame, with its length prefix. Empty if no frame of known length is in progress. */
  private frame: Uint8Array = EMPTY_BYTES
  private filled = 0
  /** An incomplete length prefix, of fewer than 4 bytes. */
  private prefix: Uint8Array = EMPTY_BYTES

  /** The reusable buffer, or undefined if every frame gets its own. */
  private spare: Uint8Array | undefined

  constructor(maxFrameBytes: number, onFrame: OnFrame, reuse = false) {
    this.maxFrameBytes = maxFrameBytes
    this.onFrame = onFrame
    this.spare = reuse ? EMPTY_BYTES : undefined
  }

  /** Processes a chunk. Throws a RangeError on an invalid length, after which the stream is unusable. */
  push(chunk: Uint8Array): void {
    let bytes = chunk
    if (this.frame.length > 0) {
      const taken = Math.min(bytes.length, this.frame.length - this.filled)
      this.frame.set(bytes.subarray(0, taken), this.filled)
      this.filled += taken
      if (this.filled < this.frame.length) return
      const whole = this.frame
      this.frame = EMPTY_BYTES
      this.onFrame(whole, LENGTH_BYTES, whole.length)
      bytes = bytes.subarray(taken)
    } else if (this.prefix.length > 0) {
      const joined = new Uint8Array(this.prefix.length + bytes.length)
      joined.set(this.prefix)
      joined.set(bytes, this.prefix.length)
      this.prefix = EMPTY_BYTES
      bytes = joined
    }
    this.scan(bytes)
  }

  private scan(bytes: Uint8Array): void {
    let at = 0
    while (bytes.length - at >= LENGTH_BYTES) {
      const length = readInt32(bytes, at)
      if (length < 0 || length > this.maxFrameBytes) {
        throw new RangeError(`the frame size of ${length} bytes is outside the limit of ${this.maxFrameBytes}`)
      }
      const size = LENGTH_BYTES + length
      if (bytes.length - at < size) {
        this.frame = this.memory(size)
        this.frame.set(bytes.subarray(at))
        this.filled = bytes.length - at
        return
      }
      this.onFrame(bytes, at + LENGTH_BYTES, at + size)
      at += size
    }
    this.prefix = at === bytes.length ? EMPTY_BYTES : bytes.slice(at)
  }

  private memory(size: number): Uint8Array {
    if (this.spare === undefined) return new Uint8Array(size)
    if (this.spare.length < size) this.spare = new Uint8Array(size)
    return this.spare.subarray(0, size)
  }
}
