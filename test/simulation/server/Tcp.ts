/**
 * One TCP connection between two simulated processes, as their kernels see it: ordered bytes, a bounded window, and a
 * close or a reset.
 *
 * A kernel copies written bytes while it has buffer space. Other bytes stay in the writer's memory, which must not
 * change until they are copied. So if a server releases memory too early, its peer receives wrong bytes.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { SimProcess } from "./SimProcess.ts"

/** The bytes that a kernel buffers for a peer that is not reading. */
const KERNEL_BYTES_MAX = 256 * 1024

/** The number of bytes read that triggers a window update. */
const SPACE_BYTES = KERNEL_BYTES_MAX / 8

/** The callbacks from a connection end to its owner. Each runs as a callback of the owner's process. */
export interface EndOwner {
  /** Delivers bytes. Returns how many were consumed, and `more: false` to pause until `resume`. */
  readonly data: (bytes: Uint8Array) => { readonly taken: number; readonly more: boolean }
  readonly ended: () => void
  /** Called once, after all other callbacks. */
  readonly closed: (reason: string) => void
}

/** Transports packets from one host to another. Calls each `arrive` at most once, in order. */
export interface Path {
  /** Returns whether the bandwidth is limited, so that a large write arrives piece by piece. */
  readonly isThin: () => boolean
  readonly carry: (label: string, arrive: () => void, bytes?: Uint8Array) => void
}

interface Written {
  readonly bytes: Uint8Array
  readonly taken: (() => void) | undefined
}

export class End {
  readonly process: SimProcess
  peer!: End
  owner: EndOwner | undefined
  readonly #out: Path
  readonly #random: Prng
  #written: Array<Written> = []
  #unsent = 0
  /** Bytes that the kernel has accepted and the peer has not yet reported as read. */
  #inKernel = 0
  /** Bytes read but not yet reported to the peer. */
  #read = 0
  /** The writes of the running callback, which are sent together. */
  #packet: Array<Uint8Array> = []
  readonly #arrived: Array<Uint8Array> = []
  #reading = false
  #pumping = false
  #finished = false
  #endSent = false
  #peerFinished = false
  #open = true
  /** A reset that the kernel has received. A process that is not reading notices it at its next read or write. */
  #reset: string | undefined

  constructor(process: SimProcess, out: Path, random: Prng) {
    this.process = process
    this.#out = out
    this.#random = random
  }

  get isOpen(): boolean {
    return this.#open
  }

  /** The number of bytes that the kernel has not yet accepted. */
  get unsentBytes(): number {
    return this.#unsent
  }

  /** Writes bytes. `taken` is called once, when the kernel has copied them or never will. */
  write(bytes: Uint8Array, taken?: () => void): void {
    if (!this.#open || this.#finished) {
      if (taken !== undefined) this.process.afterCallback(taken)
      return
    }
    if (this.#reset !== undefined) {
      if (taken !== undefined) this.process.afterCallback(taken)
      return this.close(this.#reset)
    }
    let rest = bytes
    for (; rest.length > SPACE_BYTES && this.#out.isThin(); rest = rest.subarray(SPACE_BYTES)) {
      this.#written.push({ bytes: rest.subarray(0, SPACE_BYTES), taken: undefined })
    }
    this.#written.push({ bytes: rest, taken })
    this.#unsent += bytes.length
    this.#take()
  }

  /** Closes the writing half. */
  finish(): void {
    if (this.#finished || !this.#open) return
    this.#finished = true
    this.#take()
  }

  #take(): void {
    while (this.#written.length > 0 && this.#inKernel < KERNEL_BYTES_MAX) {
      const { bytes, taken } = this.#written.shift()!
      this.#unsent -= bytes.length
      this.#inKernel += bytes.length
      if (bytes.length > 0) this.#send(bytes.slice())
      if (taken !== undefined) this.process.afterCallback(taken)
    }
    if (this.#finished && !this.#endSent && this.#written.length === 0) {
      this.#endSent = true
      this.#leave()
      this.#out.carry("end", () => this.peer.receiveEnd())
      if (this.#peerFinished) this.close("the peer closed it")
    }
  }

  #send(bytes: Uint8Array): void {
    this.#packet.push(bytes)
    if (bytes.length >= SPACE_BYTES && this.#out.isThin()) this.#leave()
    else if (this.#packet.length === 1) this.process.afterCallback(() => this.#leave())
  }

  /** Sends the pending bytes, sometimes as two packets, because a frame may be split anywhere. */
  #leave(): void {
    if (this.#packet.length === 0) return
    const bytes = this.#packet.length === 1 ? this.#packet[0]! : Buffer.concat(this.#packet)
    this.#packet = []
    const cut = bytes.length > 1 && this.#random.chance(0.05) ? this.#random.between(1, bytes.length - 1) : bytes.length
    for (const part of cut < bytes.length ? [bytes.subarray(0, cut), bytes.subarray(cut)] : [bytes]) {
      this.#out.carry("bytes", () => this.peer.receiveBytes(part), part)
    }
  }

  start(owner: EndOwner): void {
    this.owner = owner
    if (this.#open) this.resume()
    else this.process.afterCallback(() => owner.closed("it was already closed"))
  }

  pause(): void {
    this.#reading = false
  }

  resume(): void {
    this.#reading = true
    const reason = this.#reset
    if (reason !== undefined) return void this.process.nextRound(() => this.close(reason))
    // A socket reads in a later tick, never inside the caller.
    if (this.#arrived.length > 0 || this.#peerFinished) this.process.nextRound(() => this.#pump())
  }

  receiveBytes(bytes: Uint8Array): void {
    if (!this.process.alive || !this.#open) return this.#reject()
    this.#arrived.push(bytes)
    this.process.receive(() => this.#pump())
  }

  receiveEnd(): void {
    if (!this.process.alive) return this.#reject()
    if (!this.#open) return
    this.#peerFinished = true
    this.process.receive(() => this.#pump())
  }

  /** Responds with a reset to a write to a closed end. */
  #reject(): void {
    this.#out.carry("reset", () => this.peer.reset("ECONNRESET"))
  }

  #pump(): void {
    if (this.#pumping) return
    this.#pumping = true
    while (this.#reading && this.#open && this.owner !== undefined && this.#arrived.length > 0) {
      const bytes = this.#arrived[0]!
      const { taken, more } = this.owner.data(bytes)
      if (taken === bytes.length) this.#arrived.shift()
      else this.#arrived[0] = bytes.subarray(taken)
      this.#read += taken
      if (!more) this.#reading = false
    }
    this.#pumping = false
    const read = this.#read
    if (read >= SPACE_BYTES) {
      this.#read = 0
      this.#out.carry("room", () => this.peer.released(read))
    }
    if (!this.#peerFinished || this.#arrived.length > 0 || !this.#open || !this.#reading) return
    if (this.owner === undefined) return
    this.owner.ended()
    // Node does the same unless half-open connections are enabled.
    if (this.#finished && this.#written.length === 0) this.close("the peer closed it")
    else this.finish()
  }

  /** The peer has read `count` bytes. */
  released(count: number): void {
    this.#inKernel -= count
    if (this.#open && this.process.alive) this.process.receive(() => this.#take())
  }

  /** Aborts the connection immediately, discarding data in flight. */
  reset(reason: string): void {
    if (!this.process.alive || !this.#open) return
    this.process.receive(() => {
      if (this.#reading) this.close(reason)
      else this.#reset = reason
    })
  }

  /** Closes the connection for its owner. Bytes that the kernel has accepted are still sent. */
  close(reason: string): void {
    if (!this.#open) return
    this.#open = false
    const lost = this.#written
    this.#written = []
    this.#unsent = 0
    for (const { taken } of lost) if (taken !== undefined) this.process.afterCallback(taken)
    this.#leave()
    if (!this.#endSent) this.#out.carry("end", () => this.peer.receiveEnd())
    this.#endSent = true
    this.process.afterCallback(() => this.owner?.closed(reason))
  }
}
