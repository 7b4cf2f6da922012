/**
 * The sending half of a connection: stages responses during an event-loop tick and writes them together at its end.
 *
 * Small parts are copied into one reusable buffer. Large parts are kept by reference if they come with leases, which
 * keep their memory from being reused. `flush` passes everything to the corked socket, so a tick costs one write call.
 * Usually the kernel accepts all of it; the buffer is then reused and the leases are released. Otherwise the client is
 * reading too slowly, and the output is *stuck*. Nothing more is written until the socket has drained, so that the
 * unsent bytes stay in one place and are counted.
 *
 * **Ownership:** the buffer belongs to this object until a flush gets stuck. The buffer then belongs to the socket, and
 * a new one is allocated.
 */
import type { NetSocket } from "../io/net/Net.ts"
import type { Lease } from "../io/net/Slabs.ts"
import { REFERENCED_BYTES_MIN } from "./RequestHandler.ts"
import type { TrafficStats } from "./Traffic.ts"

const BUFFER_BYTES_MIN = 1024
const BUFFER_BYTES_MAX = 64 * 1024
const NO_BUFFER = new Uint8Array(0)
export const NO_LEASES: ReadonlyArray<Lease> = []

export class Output {
  /**
   * The number of response bytes that the kernel has not accepted yet. They are staged, wait for an earlier response,
   * or are buffered in the socket.
   */
  bytes = 0
  /** Whether the socket holds bytes that the kernel has not accepted. */
  isStuck = false
  private readonly socket: NetSocket
  private readonly stats: TrafficStats
  private readonly onDrained: () => void
  private buffer: Uint8Array = NO_BUFFER
  /** The start of `buffer`, as last written. It is kept because most responses to a producer have the same size. */
  private view: Uint8Array = NO_BUFFER
  /** `buffer[from, length)` is staged but not yet in `chunks`. */
  private from = 0
  private length = 0
  private chunks: Array<Uint8Array> = []
  private stagedBytes = 0
  private socketBytes = 0
  private stagedLeases: Array<Lease> = []
  private socketLeases: ReadonlyArray<Lease> = []

  constructor(socket: NetSocket, stats: TrafficStats, onDrained: () => void) {
    this.socket = socket
    this.stats = stats
    this.onDrained = onDrained
  }

  get isEmpty(): boolean {
    return this.stagedBytes === 0 && !this.isStuck
  }

  /**
   * Adds `bytes`, which may be negative, to the count of pending output. The connection uses this for responses that
   * wait for an earlier response.
   */
  hold(bytes: number): void {
    this.bytes += bytes
    this.stats.outputBytes += bytes
  }

  stage(parts: ReadonlyArray<Uint8Array>, leases: ReadonlyArray<Lease> | undefined): void {
    let referenced = false
    for (let i = 0; i < parts.length; i++) {
      const part = parts[i]!
      this.stagedBytes += part.length
      this.hold(part.length)
      if (leases === undefined || part.length < REFERENCED_BYTES_MIN) this.copy(part)
      else {
        referenced = true
        this.pushSmall()
        this.chunks.push(part)
      }
    }
    if (leases === undefined) return
    if (referenced) for (const lease of leases) this.stagedLeases.push(lease)
    else releaseAll(leases)
  }

  /** Writes everything that is staged, unless the socket still holds earlier bytes. */
  flush(): void {
    const bytes = this.stagedBytes
    if (bytes === 0 || this.isStuck) return
    this.stagedBytes = 0
    this.stats.bytesOut += bytes
    if (this.chunks.length === 0) {
      if (this.view.length !== bytes) this.view = this.buffer.subarray(0, bytes)
      this.socket.write(this.view)
    } else {
      this.pushSmall()
      this.socket.writeAll(this.chunks)
      this.chunks = []
    }
    this.from = 0
    this.length = 0
    // Never give the socket the array itself, even if it is empty: later responses add their leases to it.
    const leases = this.stagedLeases.length === 0 ? NO_LEASES : this.stagedLeases.splice(0)
    if (this.socket.unsentBytes === 0) {
      this.hold(-bytes)
      releaseAll(leases)
      return
    }
    this.isStuck = true
    this.socketBytes = bytes
    this.socketLeases = leases
    this.replaceBuffer(NO_BUFFER)
    this.socket.whenSent(this.sent)
  }

  /**
   * Drops the staged output. The socket may still be reading bytes that were already passed to it (see `socketClosed`),
   * but those bytes stop counting toward the limits now. The socket closes only in a later tick, and counting the bytes
   * until then could make the node close a second connection to free the same memory.
   */
  drop(): void {
    const leases = this.stagedLeases
    this.hold(-this.stagedBytes - this.socketBytes)
    this.stagedBytes = 0
    this.socketBytes = 0
    this.chunks = []
    this.stagedLeases = []
    this.replaceBuffer(NO_BUFFER)
    releaseAll(leases)
  }

  /** Releases the bytes that were passed to the socket, which no longer reads them. */
  socketClosed(): void {
    const leases = this.socketLeases
    this.hold(-this.socketBytes)
    this.socketBytes = 0
    this.socketLeases = []
    this.isStuck = false
    releaseAll(leases)
  }

  private readonly sent = (): void => {
    if (!this.isStuck) return
    this.socketClosed()
    this.onDrained()
  }

  private copy(part: Uint8Array): void {
    const bytes = part.length
    if (this.buffer.length - this.length < bytes && !this.ensureCapacity(bytes)) {
      this.pushSmall()
      this.chunks.push(part.slice())
      return
    }
    this.buffer.set(part, this.length)
    this.length += bytes
  }

  /** Makes space for `bytes` in the buffer. Returns false if they are too large for it. */
  private ensureCapacity(bytes: number): boolean {
    const wanted = this.length - this.from + bytes
    if (wanted > BUFFER_BYTES_MAX && bytes > BUFFER_BYTES_MAX / 4) return false
    // Bytes that are already in `chunks` are views of the old buffer and stay there.
    const kept = wanted <= BUFFER_BYTES_MAX && this.from === 0
    if (!kept) this.pushSmall()
    let size = Math.max(BUFFER_BYTES_MIN, this.buffer.length)
    while (size < BUFFER_BYTES_MAX && size < (kept ? wanted : bytes) * 2) size *= 2
    const fresh = new Uint8Array(size)
    if (kept) fresh.set(this.buffer.subarray(0, this.length))
    else {
      this.from = 0
      this.length = 0
    }
    this.replaceBuffer(fresh)
    return true
  }

  private replaceBuffer(buffer: Uint8Array): void {
    this.buffer = buffer
    this.view = NO_BUFFER
  }

  private pushSmall(): void {
    if (this.length > this.from) this.chunks.push(this.buffer.subarray(this.from, this.length))
    this.from = this.length
  }
}

export function releaseAll(leases: ReadonlyArray<Lease>): void {
  for (let i = 0; i < leases.length; i++) leases[i]!.release()
}
