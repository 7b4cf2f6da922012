/**
 * What lies on the wire between nodes: int32 length, one byte that says what follows, then that.
 *
 * Outgoing frames of one turn are gathered and leave in one write.
 *
 * **Ownership** an incoming frame is a view of the connection's memory, which the next read overwrites: who keeps a part of it, copies.
 * Fresh memory for each would make the runtime collect all its garbage several times a second under load.
 */
import { readInt32, writeInt32 } from "@chronik-effect/core/base/Bytes.ts"

export const FrameType = { Handshake: 0, Payload: 1, Ping: 2, Pong: 3 } as const
export type FrameType = (typeof FrameType)[keyof typeof FrameType]

/** A frame holds one message: at most what a replicator puts into one, the largest batch included. */
export const FRAME_BYTES_MAX = 64 * 1024 * 1024
/** Before a peer has proved anything. */
export const HANDSHAKE_BYTES_MAX = 4 * 1024

const HEAD_BYTES = 5
/** Memory for reads grows up to here: most connections between nodes say little. */
const READ_BYTES_MAX = 256 * 1024
/** Memory that a larger frame has needed is let go after it. */
const KEPT_BYTES_MAX = 2 * 1024 * 1024

export const frame = (type: FrameType, parts: ReadonlyArray<Uint8Array>): Array<Uint8Array> => {
  let length = 1
  for (const part of parts) length += part.length
  const head = new Uint8Array(HEAD_BYTES)
  writeInt32(head, 0, length)
  head[4] = type
  return [head, ...parts]
}

export type OnFrame = (type: number, bytes: Uint8Array, start: number, end: number) => void

/** Memory for a socket's reads, and the frames in it. */
export class IncomingFrames {
  /** Raised when the handshake is over. */
  maxBytes = HANDSHAKE_BYTES_MAX
  readonly #onFrame: OnFrame
  #chunk = new Uint8Array(0)
  #readBytes = HANDSHAKE_BYTES_MAX
  /** Of the frame that has begun, with its length; 0 when that is not known. */
  #frameBytes = 0
  /** `[#from, #to)` of the chunk has been read and not yet handed out. */
  #from = 0
  #to = 0

  constructor(onFrame: OnFrame) {
    this.#onFrame = onFrame
  }

  /** Where the next bytes go. A large frame is read up to its end and no further, so that little is ever moved. */
  readonly target = (): Uint8Array => {
    const bytes = Math.max(this.#frameBytes, this.#readBytes)
    const old = this.#chunk
    if (old.length < bytes || old.length > Math.max(bytes, KEPT_BYTES_MAX)) {
      this.#chunk = new Uint8Array(bytes > READ_BYTES_MAX ? Math.max(bytes, KEPT_BYTES_MAX) : bytes)
      this.#chunk.set(old.subarray(this.#from, this.#to))
    } else if (this.#from > 0) old.copyWithin(0, this.#from, this.#to)
    this.#to -= this.#from
    this.#from = 0
    return this.#chunk.subarray(this.#to, bytes)
  }

  /** `count` bytes were put where `target` said. Throws a RangeError on an impossible length. */
  read(count: number): void {
    this.#to += count
    this.#frameBytes = 0
    if (this.#to >= this.#readBytes) this.#readBytes = Math.min(2 * this.#readBytes, READ_BYTES_MAX)
    while (this.#to - this.#from >= HEAD_BYTES) {
      const length = readInt32(this.#chunk, this.#from)
      if (length < 1 || length > this.maxBytes) {
        throw new RangeError(`a frame of ${length} bytes was announced, and ${this.maxBytes} is the limit`)
      }
      const end = this.#from + 4 + length
      if (end > this.#to) {
        this.#frameBytes = 4 + length
        return
      }
      const start = this.#from + HEAD_BYTES
      const type = this.#chunk[this.#from + 4]!
      this.#from = end
      this.#onFrame(type, this.#chunk, start, end)
    }
  }
}
