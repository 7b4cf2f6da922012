/**
 * A raw Kafka connection that can send what no client library would: typed requests in any version, arbitrary bytes, or
 * nothing.
 *
 * Every wait ends with a response or a closed connection. There are no timers.
 */
import { once } from "node:events"
import { connect, type Socket } from "node:net"
import { connect as connectTls } from "node:tls"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"

/** The broker closed the connection before it responded. */
export class ConnectionClosed extends Error {}

interface Waiting {
  readonly resolve: (frame: Buffer) => void
  readonly reject: (error: Error) => void
}

export class Peer implements Disposable {
  clientId: string | null = "badinput"
  /** Resolves when the connection is closed. */
  readonly closed: Promise<void>
  isClosed = false
  readonly #socket: Socket
  readonly #waiting: Array<Waiting> = []
  readonly #unclaimed: Array<Buffer> = []
  #received: Array<Buffer> = []
  #receivedBytes = 0
  #correlationId = 0

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.setNoDelay(true)
    socket.on("error", () => {})
    socket.on("data", (chunk: Buffer) => this.#data(chunk))
    this.closed = new Promise((resolve) => {
      socket.on("close", () => {
        this.isClosed = true
        for (const { reject } of this.#waiting.splice(0))
          reject(new ConnectionClosed("the broker closed the connection"))
        resolve()
      })
    })
  }

  static async connect(port: number, host = "127.0.0.1"): Promise<Peer> {
    const socket = connect(port, host)
    const peer = new Peer(socket)
    await once(socket, "connect")
    return peer
  }

  static async connectTls(port: number, ca: string): Promise<Peer> {
    const socket = connectTls(port, "127.0.0.1", { ca })
    const peer = new Peer(socket)
    await once(socket, "secureConnect")
    return peer
  }

  /** Sends a request and returns its response. Rejects with `ConnectionClosed` if there is no response. */
  async call<Req, Res>(api: Api<Req, Res>, version: number, value: Partially<Req>): Promise<Res> {
    const correlationId = this.sendRequest(api, version, value)
    const frame = await this.frame()
    const response = decodeResponse(api, version, frame, 0, frame.length)
    if (response.correlationId !== correlationId)
      throw new Error(`expected correlation id ${correlationId}, but got ${response.correlationId}`)
    return response.value
  }

  /** Sends a request. Read its response with `frame`. */
  sendRequest<Req>(api: Api<Req, unknown>, version: number, value: Partially<Req>): number {
    const correlationId = ++this.#correlationId
    this.send(Buffer.concat(encodeRequestFrame(api, version, correlationId, this.clientId, value)))
    return correlationId
  }

  send(bytes: Uint8Array): void {
    this.#socket.write(bytes)
  }

  /** Resolves when the kernel has accepted all bytes sent so far. */
  flushed(): Promise<void> {
    return new Promise((resolve) => this.#socket.write("", () => resolve()))
  }

  /** Returns the next response, without its length prefix. */
  frame(): Promise<Buffer> {
    const next = this.#unclaimed.shift()
    if (next !== undefined) return Promise.resolve(next)
    if (this.isClosed) return Promise.reject(new ConnectionClosed("the broker closed the connection"))
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
  }

  /** Stops reading, so responses fill the kernel's buffers and then the broker's. */
  stopReading(): void {
    this.#socket.pause()
  }

  resumeReading(): void {
    this.#socket.resume()
  }

  end(): void {
    this.#socket.end()
  }

  reset(): void {
    this.#socket.resetAndDestroy()
  }

  [Symbol.dispose](): void {
    this.#socket.destroy()
  }

  #data(chunk: Buffer): void {
    this.#received.push(chunk)
    this.#receivedBytes += chunk.length
    while (this.#receivedBytes >= 4) {
      if (this.#received[0]!.length < 4) this.#received = [Buffer.concat(this.#received)]
      const length = this.#received[0]!.readInt32BE(0)
      if (this.#receivedBytes < 4 + length) return
      const all = this.#received.length === 1 ? this.#received[0]! : Buffer.concat(this.#received)
      const rest = all.subarray(4 + length)
      this.#received = [rest]
      this.#receivedBytes = rest.length
      const frame = all.subarray(4, 4 + length)
      const waiting = this.#waiting.shift()
      if (waiting === undefined) this.#unclaimed.push(frame)
      else waiting.resolve(frame)
    }
  }
}
