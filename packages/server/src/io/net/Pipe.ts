/**
 * An in-process connection: one end reads what the other writes, as with a socket, but without a port.
 *
 * Writes are copied immediately, so the writer may reuse its buffer. Nothing is delivered until the current callback
 * returns.
 */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/platform/net/NetClient.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import type { NetSocket, SocketEvents } from "./Net.ts"

const ADDRESS = "127.0.0.1"
/** A larger response is delivered in a later slice, so that one tick does not both encode and decode it. */
const PROMPT_BYTES_MAX = 64 * 1024

class Pipe implements NetSocket, ClientSocket {
  readonly remoteAddress: string
  readonly remotePort = 0
  /** Always 0, because the client side accepts everything immediately. */
  readonly unsentBytes = 0
  readonly #client: ClientSocketHandlers
  #server: SocketEvents | undefined
  /** Data that the server side has not read yet. */
  readonly #waiting: Array<Uint8Array> = []
  #waitingBytes = 0
  /** What the server side has done since a large response that is not delivered yet, in order. */
  #postponed: Array<() => void> | undefined
  #reading = true
  #open = true

  constructor(client: ClientSocketHandlers, remoteAddress: string) {
    this.remoteAddress = remoteAddress
    this.#client = client
  }

  // ---- the server's side -----------------------------------------------------------------------------------------------

  start(events: SocketEvents): void {
    this.#server = events
    runtime.afterCallback(this.#deliver)
  }

  detach(): never {
    throw new Error("A pipe has no underlying socket.")
  }

  /** Serves both sides: the server writes bytes, and the client writes a list of parts. */
  write(written: Uint8Array | ReadonlyArray<Uint8Array>, sent?: () => void): void {
    if (written instanceof Uint8Array) return this.writeAll([written])
    if (this.#open) {
      for (const part of written) {
        this.#waiting.push(part.slice())
        this.#waitingBytes += part.length
      }
      runtime.afterCallback(this.#deliver)
    }
    sent?.()
  }

  writeAll(chunks: ReadonlyArray<Uint8Array>): void {
    if (this.#postponed === undefined && chunks.reduce((sum, { length }) => sum + length, 0) > PROMPT_BYTES_MAX) {
      this.#postponed = []
      runtime.slices().wait(() => {
        for (const action of this.#postponed!) runtime.afterCallback(action)
        this.#postponed = undefined
      })
    }
    for (const chunk of chunks) {
      const copy = chunk.slice()
      this.#toClient(() => {
        if (this.#open) this.#client.data(copy)
      })
    }
  }

  whenSent(callback: () => void): void {
    runtime.afterCallback(callback)
  }

  pauseReading(): void {
    this.#reading = false
  }

  resumeReading(): void {
    this.#reading = true
    runtime.afterCallback(this.#deliver)
  }

  endWriting(): void {
    this.#toClient(() => this.#end("the broker closed it"))
  }

  destroy(): void {
    this.#toClient(() => this.#end("the broker closed it"))
  }

  #toClient(action: () => void): void {
    if (this.#postponed === undefined) runtime.afterCallback(action)
    else this.#postponed.push(action)
  }

  readonly #deliver = (): void => {
    const server = this.#server
    while (server !== undefined && this.#open && this.#reading && this.#waiting.length > 0) {
      const next = this.#waiting[0]!
      const target = server.target()
      const count = Math.min(target.length, next.length)
      target.set(next.subarray(0, count))
      if (count === next.length) this.#waiting.shift()
      else this.#waiting[0] = next.subarray(count)
      this.#waitingBytes -= count
      if (!server.onRead(count)) this.#reading = false
    }
  }

  // ---- the client's side -----------------------------------------------------------------------------------------------

  bufferedBytes(): number {
    return this.#waitingBytes
  }

  close(): void {
    runtime.afterCallback(() => this.#end("it was closed locally"))
  }

  #end(reason: string): void {
    if (!this.#open) return
    this.#open = false
    this.#client.closed(reason)
    this.#server?.onEnd()
    this.#server?.onClose()
  }
}

/** Opens a pipe. Passes the server end to `accept` and returns the client end. */
export const openPipe = (
  handlers: ClientSocketHandlers,
  accept: (socket: NetSocket) => void,
  from: string = ADDRESS
): ClientSocket => {
  const pipe = new Pipe(handlers, from)
  accept(pipe)
  return pipe
}
