/**
 * The event loop's side of a connection whose socket is in a TLS thread. To its owner it behaves like `SecuredSocket`.
 *
 * The thread reads ahead by a bounded amount. What arrives while the owner has paused waits here, and so does the end
 * of the connection, which must not overtake those bytes.
 *
 * Writes are bounded in the same way. What a slow client has not read stays in the owner's memory, because the thread
 * would hold two more copies of it.
 */
import type * as net from "node:net"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import type { FeedEvents, NetSocket } from "../net/Net.ts"
import { copyShared, unshared } from "../threads/SharedCopy.ts"
import type { ThreadChannel } from "../threads/ThreadChannel.ts"
import { REPORTED_BYTES_MIN, type SocketEvent, type ThreadCommand, WRITE_AHEAD_BYTES } from "./TlsThreadMessages.ts"

/** Fewer written bytes count as sent, because the thread does not report every small write. */
const UNSENT_BYTES = 2 * REPORTED_BYTES_MIN

type CommandChannel = Pick<ThreadChannel<ThreadCommand, never>, "sendBytes" | "sendEvent">

export class TlsThreadSocket implements NetSocket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly #id: number
  readonly #channel: CommandChannel
  readonly #handOver: () => void
  /** Set by `start`, before the thread has the socket. */
  #events!: FeedEvents
  #backlog: Array<Uint8Array | "End" | "Close"> = []
  #isPaused = false
  #isDestroyed = false
  /** Whether the socket in the thread has closed. The owner may not know yet. */
  #isClosed = false
  /** The consumed bytes that the thread has not been told about. */
  #consumedBytes = 0
  /** The written bytes that the thread has not reported as sent. */
  #writtenBytes = 0
  /** The part of those bytes that the thread has been given. */
  #forwardedBytes = 0
  /** The rest of the writes, which refer to the owner's memory. */
  #writes: Array<Uint8Array | "EndWriting"> = []
  #whenSent: Array<() => void> = []

  /** `handOver` gives the plain socket to the thread. */
  constructor(id: number, plain: NetSocket, channel: CommandChannel, handOver: () => void) {
    this.remoteAddress = plain.remoteAddress
    this.remotePort = plain.remotePort
    this.#id = id
    this.#channel = channel
    this.#handOver = handOver
  }

  get unsentBytes(): number {
    return this.#writtenBytes < UNSENT_BYTES ? 0 : this.#writtenBytes
  }

  start(events: FeedEvents): void {
    this.#events = events
    this.#handOver()
  }

  detach(): net.Socket {
    throw new Error("A TLS socket cannot be detached.")
  }

  write(bytes: Uint8Array): void {
    if (this.#isClosed || this.#isDestroyed) return
    this.#writtenBytes += bytes.length
    this.#writes.push(bytes)
    this.#forwardWrites()
  }

  #forwardWrites(): void {
    for (let next = this.#writes[0]; next !== undefined; next = this.#writes[0]) {
      if (next === "EndWriting") this.#channel.sendEvent({ _tag: "EndWriting", id: this.#id })
      else {
        const count = Math.min(next.length, WRITE_AHEAD_BYTES - this.#forwardedBytes)
        this.#channel.sendBytes(this.#id, next.subarray(0, count))
        this.#forwardedBytes += count
        if (count < next.length) {
          this.#writes[0] = next.subarray(count)
          return
        }
      }
      this.#writes.shift()
    }
  }

  writeAll(chunks: ReadonlyArray<Uint8Array>): void {
    for (const chunk of chunks) this.write(chunk)
  }

  whenSent(callback: () => void): void {
    if (this.unsentBytes === 0) runtime.afterCallback(callback)
    else this.#whenSent.push(callback)
  }

  pauseReading(): void {
    this.#isPaused = true
  }

  resumeReading(): void {
    this.#isPaused = false
    if (this.#backlog.length > 0) runtime.afterCallback(this.#deliverBacklog)
  }

  endWriting(): void {
    this.#writes.push("EndWriting")
    this.#forwardWrites()
  }

  destroy(): void {
    this.#isDestroyed = true
    this.#writes = []
    this.#channel.sendEvent({ _tag: "Destroy", id: this.#id })
    this.#backlog = this.#backlog.filter((next) => next === "Close")
    this.resumeReading()
  }

  /** Takes decrypted bytes from the thread. They are valid only during the call. */
  onBytes(bytes: Uint8Array): void {
    const rest = this.#backlog.length === 0 ? this.#deliver(bytes) : bytes
    if (rest.length > 0 && !this.#isDestroyed) this.#backlog.push(unshared(rest))
  }

  onEvent(event: SocketEvent): void {
    if (this.#isDestroyed && event._tag !== "Close") return
    switch (event._tag) {
      case "Secured":
        return this.#events.onSecured?.({ subject: event.subject })
      case "HandshakeFailed":
        return this.#events.onHandshakeFailed?.(event.reason)
      case "Sent":
        return this.#onSent(event.bytes)
      case "End":
        this.#backlog.push("End")
        return this.#deliverBacklog()
      case "Close":
        return this.#onClose()
    }
  }

  #onSent(bytes: number): void {
    this.#writtenBytes -= bytes
    this.#forwardedBytes -= bytes
    this.#forwardWrites()
    if (this.unsentBytes === 0) for (const callback of this.#whenSent.splice(0)) callback()
  }

  /** After a reset, the waiting bytes are lost. After an orderly end, the owner still gets them. */
  #onClose(): void {
    this.#isClosed = true
    this.#writes = []
    if (!this.#backlog.includes("End")) this.#backlog = []
    this.#backlog.push("Close")
    // An owner that waits for its output to drain would otherwise never read again.
    if (this.#backlog.length > 1) this.#onSent(this.#writtenBytes)
    this.#deliverBacklog()
  }

  /** Gives the owner bytes until it pauses, and returns the rest. */
  #deliver(bytes: Uint8Array): Uint8Array {
    let at = 0
    while (at < bytes.length && !this.#isPaused && !this.#isDestroyed) {
      const target = this.#events.target()
      const count = Math.min(target.length, bytes.length - at)
      copyShared(bytes.subarray(at, at + count), target)
      at += count
      if (!this.#events.onRead(count)) this.#isPaused = true
    }
    const isReportDue = this.#consumedBytes >= REPORTED_BYTES_MIN
    this.#consumedBytes += at
    // Report in the next tick, or else a fast client could keep the event loop handling messages.
    if (!isReportDue && this.#consumedBytes >= REPORTED_BYTES_MIN) runtime.afterNextPoll(this.#reportConsumed)
    return bytes.subarray(at)
  }

  readonly #reportConsumed = (): void => {
    this.#channel.sendEvent({ _tag: "Consumed", id: this.#id, bytes: this.#consumedBytes })
    this.#consumedBytes = 0
  }

  readonly #deliverBacklog = (): void => {
    for (let next = this.#backlog.shift(); next !== undefined; next = this.#backlog.shift()) {
      if (next === "End") this.#events.onEnd()
      else if (next === "Close") this.#events.onClose()
      else {
        const rest = this.#deliver(next)
        if (rest.length > 0 && !this.#isDestroyed) return void this.#backlog.unshift(rest)
      }
    }
  }
}
