/**
 * The receiving half of a connection: splits the byte stream into whole, contiguous frames and delivers them in order.
 *
 * A read goes into the listener's shared buffer. Complete frames are copied into a slab (a reference-counted buffer)
 * and handled immediately. Other bytes are kept in one of three places:
 * - The *stash* holds a small incomplete frame, which is prepended to the next read.
 * - The *assembly* is a slab for a large incomplete frame, and the socket reads directly into it. It grows with the
 *   bytes that have actually arrived. A length prefix is trusted only up to `TRUSTED_FRAME_BYTES_MAX`.
 * - The *backlog* holds frames that arrived while the connection was paused. They are handled first when the connection
 *   resumes.
 *
 * This module does not parse frames and does not decide when reading pauses.
 *
 * **Ownership:** `stash`, `assembly` and `backlog` each hold one reference to their slab.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { RECEIVE_LEAD_BYTES, type Slab } from "../io/net/Slabs.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { otherProtocol } from "./OtherProtocols.ts"
import type { Participant, Traffic } from "./Traffic.ts"

const LENGTH_BYTES = 4
/** Incomplete frames up to this size are stashed. Larger frames get their own slab. */
const STASHED_FRAME_BYTES_MAX = 64 * 1024
const ASSEMBLY_GROWTH = 4
/**
 * The largest frame whose memory may be allocated up front: a batch of Kafka's default maximum size plus the request
 * around it.
 */
const TRUSTED_FRAME_BYTES_MAX = 1024 * 1024 + 64 * 1024

/** The part of a connection that its input uses. */
export interface FrameOwner extends Participant {
  readonly isOpen: boolean
  /**
   * The frame size limit: `socket.request.max.bytes`, or less before authentication. A larger frame closes the
   * connection.
   */
  readonly frameBytesMax: number
  readonly mayHandle: () => boolean
  /** Handles one frame. The range excludes the length prefix. */
  readonly handleFrame: (slab: Slab, start: number, end: number) => void
  readonly closeMalformed: (reason: string) => void
}

export class Input {
  /** The arrival time of the frame that is being handled. */
  receivedAtMicros = 0
  private readonly owner: FrameOwner
  private readonly traffic: Traffic
  private stash: Slab | undefined = undefined
  private stashBytes = 0
  private assembly: Slab | undefined = undefined
  private assemblyBytes = 0
  private assemblyNeed = 0
  /** Whether the socket's current read target is the assembly. */
  private direct = false
  private backlog: Slab | undefined = undefined
  private backlogStart = 0
  private backlogEnd = 0

  constructor(owner: FrameOwner, traffic: Traffic) {
    this.owner = owner
    this.traffic = traffic
  }

  get hasBacklog(): boolean {
    return this.backlog !== undefined
  }

  /** Discards all incomplete and unhandled frames. */
  drop(): void {
    if (this.stash !== undefined) this.dropStash()
    this.assembly?.release()
    this.assembly = undefined
    this.backlog?.release()
    this.backlog = undefined
  }

  /** Returns the buffer for the socket's next read. */
  readonly target = (): Uint8Array => {
    this.direct = this.assembly !== undefined && this.backlog === undefined && this.owner.isOpen
    if (!this.direct) return this.traffic.slabs.receiveTarget
    const { bytes } = this.assembly!
    return bytes.subarray(this.assemblyBytes, Math.min(this.assemblyNeed, bytes.length))
  }

  /** Processes `count` bytes that were read into the buffer from `target`. */
  received(count: number): void {
    this.receivedAtMicros = monotonicMicros()
    if (this.direct) {
      this.assemblyBytes += count
      this.assemble()
    } else this.receive(count)
  }

  private receive(count: number): void {
    const { receive } = this.traffic.slabs
    let start = RECEIVE_LEAD_BYTES
    const end = start + count
    if (this.assembly !== undefined) start += this.appendToAssembly(receive, start, end)
    else if (this.stash !== undefined) {
      start -= this.stashBytes
      receive.set(this.stash.bytes.subarray(0, this.stashBytes), start)
      this.dropStash()
    }
    if (start < end && this.owner.isOpen) this.consume(receive, start, end)
  }

  /**
   * Handles the complete frames in `bytes[start, end)` and saves the rest. `bytes` is borrowed, so everything is
   * copied.
   */
  private consume(bytes: Uint8Array, start: number, end: number): void {
    if (!this.owner.mayHandle()) {
      this.keepBacklog(bytes, start, end)
      return
    }
    const complete = this.completeFrames(bytes, start, end)
    if (complete < 0) return
    let handled = start
    if (complete > start) {
      const slab = this.traffic.slabs.stage(bytes, start, complete)
      const from = slab.used - (complete - start)
      handled += this.handleFrames(slab, from, slab.used) - from
      slab.release()
    }
    if (!this.owner.isOpen || handled === end) return
    if (handled === complete) this.keepRest(bytes, complete, end)
    else this.keepBacklog(bytes, handled, end)
  }

  /** Returns the end of the last complete frame, or -1 if a length was invalid and the connection was closed. */
  private completeFrames(bytes: Uint8Array, start: number, end: number): number {
    let pos = start
    while (end - pos >= LENGTH_BYTES) {
      const length = this.frameLength(bytes, pos)
      if (length < 0) return -1
      if (end - pos - LENGTH_BYTES < length) break
      pos += LENGTH_BYTES + length
    }
    return pos
  }

  /** Returns the length prefix at `pos`. If it is out of bounds, closes the connection and returns -1. */
  private frameLength(bytes: Uint8Array, pos: number): number {
    const length = (bytes[pos]! << 24) | (bytes[pos + 1]! << 16) | (bytes[pos + 2]! << 8) | bytes[pos + 3]!
    const max = this.owner.frameBytesMax
    if (length >= 0 && length <= max) return length
    this.owner.closeMalformed(
      otherProtocol(bytes, pos) ??
        `a request has a length of ${length} bytes, which is not between 0 and ${this.traffic.limitName(max)}=${max}`
    )
    return -1
  }

  /**
   * Delivers the frames in `slab` until the connection cannot handle more. Returns the position at which it stopped.
   */
  private handleFrames(slab: Slab, start: number, end: number): number {
    const { bytes } = slab
    let pos = start
    while (pos < end && this.owner.mayHandle()) {
      const body = pos + LENGTH_BYTES
      const length = (bytes[pos]! << 24) | (bytes[pos + 1]! << 16) | (bytes[pos + 2]! << 8) | bytes[pos + 3]!
      pos = body + length
      this.owner.handleFrame(slab, body, pos)
    }
    return pos
  }

  private keepRest(bytes: Uint8Array, start: number, end: number): void {
    const have = end - start
    const length = have < LENGTH_BYTES ? 0 : this.frameLength(bytes, start)
    if (length < 0) return
    const need = LENGTH_BYTES + length
    if (need <= STASHED_FRAME_BYTES_MAX && have <= RECEIVE_LEAD_BYTES) {
      this.stash = this.traffic.slabs.acquire(have)
      this.stash.bytes.set(bytes.subarray(start, end))
      this.stashBytes = have
      return
    }
    this.assemblyNeed = need
    this.assemblyBytes = 0
    const trusted = need <= TRUSTED_FRAME_BYTES_MAX && this.traffic.mayPreallocate
    this.growAssembly(trusted ? need : Math.min(need, Math.max(STASHED_FRAME_BYTES_MAX, have * ASSEMBLY_GROWTH)))
    this.assembly!.bytes.set(bytes.subarray(start, end))
    this.assemblyBytes = have
  }

  private growAssembly(capacity: number): void {
    const old = this.assembly
    this.assembly = this.traffic.slabs.acquire(capacity)
    if (old !== undefined) {
      this.assembly.bytes.set(old.bytes.subarray(0, this.assemblyBytes))
      old.release()
    }
    this.traffic.setAssemblyBytes(this.owner, this.assembly.bytes.length)
  }

  /** Copies the bytes that the frame still needs from the shared buffer, and returns their count. */
  private appendToAssembly(bytes: Uint8Array, start: number, end: number): number {
    const count = Math.min(end - start, this.assemblyNeed - this.assemblyBytes)
    const needed = this.assemblyBytes + count
    if (needed > this.assembly!.bytes.length) {
      this.growAssembly(Math.min(this.assemblyNeed, Math.max(needed, this.assemblyBytes * ASSEMBLY_GROWTH)))
    }
    this.assembly!.bytes.set(bytes.subarray(start, start + count), this.assemblyBytes)
    this.assemblyBytes += count
    this.assemble()
    return count
  }

  /**
   * Called after bytes were added to the assembly. Handles the frame if it is complete, or grows the assembly if it is
   * full.
   */
  private assemble(): void {
    const slab = this.assembly!
    const need = this.assemblyNeed
    if (this.assemblyBytes < need) {
      if (this.assemblyBytes < slab.bytes.length) return
      this.growAssembly(Math.min(need, this.assemblyBytes * ASSEMBLY_GROWTH))
      return
    }
    assert(this.assemblyBytes === need, "an assembly must hold exactly one frame")
    this.assembly = undefined
    this.traffic.setAssemblyBytes(this.owner, 0)
    if (this.owner.mayHandle()) {
      this.handleFrames(slab, 0, need)
      slab.release()
    } else {
      this.backlog = slab
      this.backlogStart = 0
      this.backlogEnd = need
    }
  }

  private keepBacklog(bytes: Uint8Array, start: number, end: number): void {
    const old = this.backlog
    const kept = old === undefined ? 0 : this.backlogEnd - this.backlogStart
    const backlog = this.traffic.slabs.acquire(kept + end - start)
    if (old !== undefined) {
      backlog.bytes.set(old.bytes.subarray(this.backlogStart, this.backlogEnd))
      old.release()
    }
    backlog.bytes.set(bytes.subarray(start, end), kept)
    this.backlog = backlog
    this.backlogStart = 0
    this.backlogEnd = kept + end - start
  }

  /**
   * Handles the backlog's frames in place, without copying them into a pooled slab. An assembled frame can be larger
   * than those slabs.
   */
  handleBacklog(): void {
    const backlog = this.backlog
    if (backlog === undefined) return
    const end = this.backlogEnd
    this.backlog = undefined
    this.receivedAtMicros = monotonicMicros()
    const complete = this.completeFrames(backlog.bytes, this.backlogStart, end)
    if (complete >= 0) {
      const handled = this.handleFrames(backlog, this.backlogStart, complete)
      if (this.owner.isOpen && handled < complete) {
        this.backlog = backlog
        this.backlogStart = handled
        return
      }
      if (this.owner.isOpen && complete < end) this.keepRest(backlog.bytes, complete, end)
    }
    backlog.release()
  }

  private dropStash(): void {
    this.stash!.release()
    this.stash = undefined
    this.stashBytes = 0
  }
}
