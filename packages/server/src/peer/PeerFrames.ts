/**
 * The framing between nodes: an int32 length, a type byte, and the payload.
 *
 * The outgoing frames of one event-loop tick are sent in a single write.
 *
 * **Ownership:** an incoming frame is a view of the connection's buffer, which the next read overwrites. Copy any part
 * that must be kept. Allocating memory for each frame would cause several full garbage collections per second under
 * load.
 */
import { readInt32, writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import type { ToldTime } from "@chronik-effect/core/log/ClockJumps.ts"
import { type Lease, leaseRegion } from "../io/net/Slabs.ts"

export const FrameType = { Handshake: 0, Payload: 1, Ping: 2, Pong: 3 } as const
export type FrameType = (typeof FrameType)[keyof typeof FrameType]

/** The frame size limit. It covers the largest message that a replicator sends, including the largest batch. */
export const FRAME_BYTES_MAX = 64 * 1024 * 1024
/** The frame size limit before a peer has authenticated. */
const HANDSHAKE_BYTES_MAX = 4 * 1024

const HEAD_BYTES = 5
/** The read buffer starts small and grows up to this size, because most connections between nodes carry little data. */
const READ_BYTES_MAX = 256 * 1024
/** A buffer that grew beyond this size for a large frame is released after that frame. */
const KEPT_BYTES_MAX = 2 * 1024 * 1024

export const frame = (type: FrameType, parts: ReadonlyArray<Uint8Array>): Array<Uint8Array> => {
  let length = 1
  for (const part of parts) length += part.length
  const head = new Uint8Array(HEAD_BYTES)
  writeInt32(head, 0, length)
  head[4] = type
  return [head, ...parts]
}

/** A link's ping has the sender's time (a float64), and the two flags of `ToldTime`. */
export const PING_BYTES = 9
const VOUCHED = 1
const AFTER_GAP = 2

export const pingFrame = ({ wallMs, isVouched, mayFollowGap }: ToldTime): Array<Uint8Array> => {
  const payload = new Uint8Array(PING_BYTES)
  new DataView(payload.buffer).setFloat64(0, wallMs)
  payload[8] = (isVouched ? VOUCHED : 0) | (mayFollowGap ? AFTER_GAP : 0)
  return frame(FrameType.Ping, [payload])
}

export const timeInPing = (bytes: Uint8Array, start: number): ToldTime => ({
  wallMs: new DataView(bytes.buffer, bytes.byteOffset + start, PING_BYTES).getFloat64(0),
  isVouched: (bytes[start + 8]! & VOUCHED) !== 0,
  mayFollowGap: (bytes[start + 8]! & AFTER_GAP) !== 0
})

export type OnFrame = (type: number, bytes: Uint8Array, start: number, end: number) => void

/** A socket's read buffer, which splits the received bytes into frames. */
export class IncomingFrames {
  /** The current frame size limit. It is raised after the handshake. */
  maxBytes = HANDSHAKE_BYTES_MAX
  readonly #onFrame: OnFrame
  #isPooled: boolean
  #lease: Lease | undefined
  #chunk: Uint8Array = new Uint8Array(0)
  #readBytes = HANDSHAKE_BYTES_MAX
  /** The size of the incomplete frame, including its length prefix, or 0 if that is not known yet. */
  #frameBytes = 0
  /** `[#from, #to)` of the chunk has been read but not yet delivered. */
  #from = 0
  #to = 0

  /** With `isPooled`, a large buffer is one in which batches are checksummed in place. The owner must call `close`. */
  constructor(onFrame: OnFrame, isPooled = false) {
    this.#onFrame = onFrame
    this.#isPooled = isPooled
  }

  /** Gives the buffer back. Call it once the socket can no longer write to it. */
  close(): void {
    this.#isPooled = false
    this.#from = this.#to = 0
    this.#replaceChunk(0)
  }

  #replaceChunk(bytes: number): void {
    const lease = this.#isPooled && bytes >= READ_BYTES_MAX ? leaseRegion(bytes) : undefined
    const chunk = lease?.bytes ?? new Uint8Array(bytes > READ_BYTES_MAX ? Math.max(bytes, KEPT_BYTES_MAX) : bytes)
    chunk.set(this.#chunk.subarray(this.#from, this.#to))
    this.#lease?.release()
    this.#lease = lease
    this.#chunk = chunk
  }

  /**
   * Returns the buffer for the next read. A read stops at the end of a large frame, so that few bytes have to be moved
   * afterward.
   */
  readonly target = (): Uint8Array => {
    const bytes = Math.max(this.#frameBytes, this.#readBytes)
    const old = this.#chunk
    if (old.length < bytes || (old.length > KEPT_BYTES_MAX && bytes <= READ_BYTES_MAX)) this.#replaceChunk(bytes)
    else if (this.#from > 0) old.copyWithin(0, this.#from, this.#to)
    this.#to -= this.#from
    this.#from = 0
    return this.#chunk.subarray(this.#to, bytes)
  }

  /**
   * Processes `count` bytes that were read into the buffer from `target`. Throws a RangeError if a length is invalid.
   */
  read(count: number): void {
    this.#to += count
    this.#frameBytes = 0
    if (this.#to >= this.#readBytes) this.#readBytes = Math.min(2 * this.#readBytes, READ_BYTES_MAX)
    while (this.#to - this.#from >= HEAD_BYTES) {
      const length = readInt32(this.#chunk, this.#from)
      if (length < 1 || length > this.maxBytes) {
        throw new RangeError(`a frame has a length of ${length} bytes, but the limit is ${this.maxBytes}`)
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
