/**
 * An accepted socket with TLS. Large writes are not copied, because that much garbage makes V8 collect the whole heap
 * several times per second.
 *
 * Reads go through Node's stream, which buffers them. Node decrypts all records of a TCP read even after a pause, so
 * reading directly into the owner's memory would deliver bytes to an owner that has paused or closed.
 */
import type * as net from "node:net"
import type { TLSSocket } from "node:tls"
import { subjectOf } from "@chronik-effect/core/security/Subject.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { type FeedEvents, feed, type NetSocket } from "../net/Net.ts"
import { unshared } from "../threads/SharedCopy.ts"
import { SlicedWriter } from "./SlicedWriter.ts"

/** A TLS socket, or a plain one if the port also accepts connections without TLS. */
type Stream = net.Socket & Partial<Pick<TLSSocket, "authorized" | "getPeerCertificate">>

const trustedCertificates = new WeakMap<Stream, Uint8Array | undefined>()

/**
 * Returns the client's certificate (DER), if it is trusted. The first result stands, because Node still calls a socket
 * authorized after it has renegotiated with an untrusted certificate.
 */
export const trustedCertificateOf = (socket: Stream): Uint8Array | undefined => {
  if (!trustedCertificates.has(socket))
    trustedCertificates.set(socket, socket.authorized ? socket.getPeerCertificate?.().raw : undefined)
  return trustedCertificates.get(socket)
}

/** The result of a handshake: the socket, or else the reason. */
export type Outcome<Socket = TLSSocket> = (socket: Socket | undefined, reason: string) => void

/** Below this many buffered bytes, writes count as sent: they are copied, and TLS encrypts them in chunks anyway. */
const UNSENT_BYTES = 1024 * 1024
/** Larger writes are not copied. They count as unsent until they are complete, so that their owner keeps the memory. */
const COPIED_BYTES_MAX = 64 * 1024

export class SecuredSocket implements NetSocket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly #plain: NetSocket
  readonly #handshake: (socket: net.Socket, outcome: Outcome<Stream>) => void
  #socket: Stream | undefined
  #isPaused = false
  /** The number of incomplete writes that were not copied. */
  #borrowed = 0
  /** Takes all writes if memory is short. */
  readonly #sliced: SlicedWriter | undefined

  constructor(
    plain: NetSocket,
    handshake: (socket: net.Socket, outcome: Outcome<Stream>) => void,
    sliceBytes = MEMORY.tlsWriteBytes
  ) {
    this.#sliced = Number.isFinite(sliceBytes)
      ? new SlicedWriter((slice, done) => this.#socket?.write(slice, done), sliceBytes)
      : undefined
    this.remoteAddress = plain.remoteAddress
    this.remotePort = plain.remotePort
    this.#plain = plain
    this.#handshake = handshake
  }

  get unsentBytes(): number {
    if (this.#sliced !== undefined) return this.#sliced.unsentBytes
    const bytes = this.#socket?.writableLength ?? 0
    return bytes < UNSENT_BYTES && this.#borrowed === 0 ? 0 : bytes
  }

  start(events: FeedEvents): void {
    const raw = this.#plain.detach()
    const ended = () => {
      if (this.#socket === undefined) events.onClose()
    }
    raw.on("error", () => {})
    raw.on("close", ended)
    const reject = (reason: string) => {
      events.onHandshakeFailed?.(reason)
      raw.destroy()
    }
    this.#handshake(raw, (socket, reason) => {
      if (socket === undefined) return reject(reason)
      const presented = trustedCertificateOf(socket)
      const subject = presented && subjectOf(presented)
      if (presented !== undefined && subject === undefined)
        return reject("the subject of its certificate is not valid DER")
      this.#socket = socket
      socket.on("error", () => {})
      socket.on("end", events.onEnd)
      socket.on("close", events.onClose)
      events.onSecured?.({ subject })
      if (!socket.destroyed) feed(socket, events)
      if (this.#isPaused) socket.pause()
    })
  }

  detach(): net.Socket {
    throw new Error("A TLS socket cannot be detached.")
  }

  write(bytes: Uint8Array): void {
    if (this.#sliced !== undefined) this.writeAll([bytes])
    else this.#socket?.write(unshared(bytes))
  }

  writeAll(chunks: ReadonlyArray<Uint8Array>): void {
    const socket = this.#socket
    if (socket === undefined) return
    if (this.#sliced !== undefined) return this.#sliced.add(chunks)
    socket.cork()
    if (chunks.reduce((sum, { length }) => sum + length, 0) <= COPIED_BYTES_MAX) {
      for (const chunk of chunks) socket.write(new Uint8Array(chunk))
    } else {
      this.#borrowed += chunks.length
      for (const chunk of chunks) socket.write(chunk, () => this.#borrowed--)
    }
    socket.uncork()
  }

  whenSent(callback: () => void): void {
    if (this.#sliced !== undefined) return this.#sliced.whenSent(callback)
    this.#socket?.write(new Uint8Array(0), (error) => {
      if (error === undefined || error === null) callback()
    })
  }

  pauseReading(): void {
    this.#isPaused = true
    this.#socket?.pause()
  }

  resumeReading(): void {
    this.#isPaused = false
    this.#socket?.resume()
  }

  endWriting(): void {
    if (this.#socket === undefined) this.#plain.destroy()
    else if (this.#sliced === undefined) this.#socket.end()
    else this.#sliced.whenSent(() => this.#socket?.end())
  }

  destroy(): void {
    if (this.#socket === undefined) this.#plain.destroy()
    else this.#socket.destroy()
  }
}
