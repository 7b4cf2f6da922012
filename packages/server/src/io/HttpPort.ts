/**
 * A port that speaks HTTP, for the few who look into a node.
 *
 * Binding it costs a start next to nothing: Node's HTTP module, and whoever serves the port, are loaded when the first
 * connection comes. Everything that a peer can make grow has a bound: connections, headers, a body, and what waits for a peer that
 * does not read.
 *
 * With `tls` it speaks both: who begins a TLS handshake gets one, who does not is answered as he asks.
 *
 * Deliberately absent: routes, who may ask.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http"
import * as net from "node:net"
import { Data, Effect, type Scope } from "effect"
import { bind, type ListenError, type ListenOptions } from "./Net.ts"
import { reasonOf } from "./Thrown.ts"
import type { TlsServer } from "./TlsServer.ts"

/** A request and the way to answer it. */
export interface HttpExchange {
  readonly method: string
  /** As it was asked for: path and query. */
  readonly url: string
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string | ReadonlyArray<string> | undefined>>
  /** Taken once. */
  readonly body: Effect.Effect<string, BodyRefused>
  /** The status has left: it cannot be changed any more. */
  readonly hasBegun: () => boolean
  readonly begin: (status: number, headers: Readonly<Record<string, string>>) => void
  /**
   * For an answer that may be silent for long: whenever nothing was written for a while, it is begun or gets a `beat`, so that neither side
   * nor a proxy between them takes the other for dead.
   */
  readonly keepAlive: (status: number, headers: Readonly<Record<string, string>>, beat: string) => void
  /** Completes when there is room for more. A peer that does not read for `UNREAD_MS_MAX` is cut off. */
  readonly write: (text: string | Uint8Array) => Effect.Effect<void>
  readonly end: (text?: string | Uint8Array) => void
  /** Called once when the exchange is over, whoever ended it. */
  readonly onClosed: (callback: () => void) => void
}

export class BodyRefused extends Data.TaggedError("BodyRefused")<{
  readonly status: number
  readonly message: string
}> {}

export interface HttpPort {
  readonly host: string
  readonly port: number
  /** The IP address that `host` resolved to. */
  readonly address: string
}

/** Loaded with the first connection; what it throws is told to `report`, and the connection ends. */
export type LoadExchanges = () => Promise<(exchange: HttpExchange) => void>

export const CONNECTIONS_MAX = 64
const BODY_BYTES_MAX = 1024 * 1024
const HEADER_BYTES_MAX = 16 * 1024
const HEADERS_MS_MAX = 10_000
const REQUEST_MS_MAX = 30_000
const KEEP_ALIVE_MS = 5_000
/** How long a peer may leave what it asked for unread. */
export const UNREAD_MS_MAX = 10_000

/** An answer that is silent for so long is begun, so that whoever asked knows that it was accepted. */
const BEGIN_MS = 200
const BEAT_MS = 15_000

/** Binds the port. The end of the scope closes it and every connection. */
export const listenHttp = (
  { tls, ...options }: ListenOptions & { readonly tls?: TlsServer | undefined },
  load: LoadExchanges,
  report: (sentence: string) => void
): Effect.Effect<HttpPort, ListenError, Scope.Scope> =>
  Effect.gen(function* () {
    const connections = new Connections()
    const server = net.createServer({ pauseOnConnect: true, noDelay: true })
    let http: Promise<Server> | undefined
    server.on("connection", (socket) => {
      socket.on("error", () => socket.destroy())
      const track = connections.add(socket)
      if (socket.destroyed) return
      http ??= makeServer(load, connections)
      http.then(
        (made) => {
          const serve = (shown: net.Socket) => {
            track(shown)
            made.emit("connection", shown)
            shown.resume()
          }
          if (socket.destroyed) return
          if (tls === undefined) serve(socket)
          else whenAsked(socket, (isTls) => (isTls ? tls.wrap(socket, serve) : serve(socket)))
        },
        (error: unknown) => {
          http = undefined
          report(`The admin port cannot answer: ${reasonOf(error)}`)
          socket.destroy()
        }
      )
    })
    yield* Effect.addFinalizer(() =>
      Effect.sync(() => {
        connections.closeAll()
        http?.then(
          (made) => void made.close(),
          () => {}
        )
      })
    )
    const port = yield* bind(server, options, report)
    return { host: options.host, port, address: (server.address() as net.AddressInfo).address }
  })

interface Connection {
  readonly socket: net.Socket
  /** Closes the connection unless a request comes first. It also covers the TLS handshake. */
  readonly deadline: NodeJS.Timeout
  /** To the latest request. */
  response: ServerResponse | undefined
}

/** Over the limit, the oldest connection with no request in progress is closed, so silent connections cannot block probes. */
class Connections {
  readonly #all = new Set<Connection>()
  readonly #byHttpSocket = new WeakMap<net.Socket, Connection>()

  /** Returns a function to call with the socket on which HTTP is spoken: with TLS that is another object. */
  add(socket: net.Socket): (httpSocket: net.Socket) => void {
    const deadline = setTimeout(() => socket.destroy(), HEADERS_MS_MAX).unref()
    const connection: Connection = { socket, deadline, response: undefined }
    this.#all.add(connection)
    socket.on("close", () => this.#close(connection))
    if (this.#all.size > CONNECTIONS_MAX) {
      this.#close([...this.#all].find(({ response }) => response?.writableEnded !== false)!)
    }
    return (httpSocket) => void this.#byHttpSocket.set(httpSocket, connection)
  }

  requested(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#byHttpSocket.get(request.socket)!
    clearTimeout(connection.deadline)
    connection.response = response
  }

  closeAll(): void {
    for (const connection of this.#all) this.#close(connection)
  }

  #close(connection: Connection): void {
    this.#all.delete(connection)
    clearTimeout(connection.deadline)
    connection.socket.destroy()
  }
}

const TLS_HANDSHAKE = 0x16

/** Looks at the first byte and leaves it there. */
const whenAsked = (socket: net.Socket, begin: (isTls: boolean) => void): void => {
  const look = () => {
    const first = socket.read() as Uint8Array | null
    if (first === null) return
    socket.off("readable", look)
    socket.unshift(first)
    begin(first[0] === TLS_HANDSHAKE)
  }
  socket.on("readable", look)
}

async function makeServer(load: LoadExchanges, connections: Connections): Promise<Server> {
  const { createServer } = await import("node:http")
  const take = await load()
  const server = createServer(
    {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: HEADERS_MS_MAX,
      requestTimeout: REQUEST_MS_MAX,
      keepAliveTimeout: KEEP_ALIVE_MS
    },
    (request, response) => {
      connections.requested(request, response)
      take(exchangeOf(request, response))
    }
  )
  // It never listens itself, but from this event on it ends connections that are too slow.
  server.emit("listening")
  return server
}

const exchangeOf = (request: IncomingMessage, response: ServerResponse): HttpExchange => {
  response.on("error", () => response.destroy())
  return {
    method: request.method ?? "GET",
    url: request.url ?? "/",
    headers: request.headers,
    body: bodyOf(request),
    hasBegun: () => response.headersSent,
    begin: (status, headers) => void response.writeHead(status, headers),
    keepAlive: (status, headers, beat) => keepAlive(response, status, headers, beat),
    write: (text) => written(response, text),
    end: (text) => void response.end(text),
    onClosed: (callback) => void response.once("close", callback)
  }
}

const keepAlive = (
  response: ServerResponse,
  status: number,
  headers: Readonly<Record<string, string>>,
  beat: string
): void => {
  let sent = 0
  const look = () => {
    if (response.writableEnded || response.destroyed) return
    const before = sent
    sent = response.socket?.bytesWritten ?? 0
    if (!response.headersSent) response.writeHead(status, headers).flushHeaders()
    else if (sent === before && !response.writableNeedDrain) response.write(beat)
    timer = setTimeout(look, BEAT_MS).unref()
  }
  let timer = setTimeout(look, BEGIN_MS).unref()
  response.once("close", () => clearTimeout(timer))
}

const bodyOf = (request: IncomingMessage): Effect.Effect<string, BodyRefused> =>
  Effect.callback((resume) => {
    const chunks: Array<Uint8Array> = []
    let bytes = 0
    request.on("data", (chunk: Uint8Array) => {
      bytes += chunk.length
      if (bytes <= BODY_BYTES_MAX) chunks.push(chunk)
      else chunks.length = 0
    })
    request.on("end", () => {
      if (bytes <= BODY_BYTES_MAX) return resume(Effect.succeed(Buffer.concat(chunks).toString("utf8")))
      const message = `The request has ${bytes} bytes, and ${BODY_BYTES_MAX} is the limit.`
      resume(Effect.fail(new BodyRefused({ status: 413, message })))
    })
    request.on("error", (error) => resume(Effect.fail(new BodyRefused({ status: 400, message: error.message }))))
  })

const written = (response: ServerResponse, text: string | Uint8Array): Effect.Effect<void> =>
  Effect.callback((resume) => {
    if (response.destroyed || response.write(text)) return resume(Effect.void)
    const done = () => {
      clearTimeout(limit)
      response.off("drain", done)
      response.off("close", done)
      resume(Effect.void)
    }
    const limit = setTimeout(() => response.destroy(), UNREAD_MS_MAX)
    limit.unref()
    response.on("drain", done)
    response.on("close", done)
  })
