/**
 * The HTTP server behind the admin port. It is designed for a small number of clients.
 *
 * Binding it adds almost nothing to startup time, because Node's HTTP module and the request handler are loaded on the
 * first connection. Everything that a client can grow is bounded: connections, headers, the request body, and output
 * buffered for a client that does not read.
 *
 * With `tls`, the port serves both HTTPS and plain HTTP, depending on whether the client starts a TLS handshake.
 *
 * Routing and authorization are deliberately left to the handler.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http"
import * as net from "node:net"
import { Data, Effect, type Scope } from "effect"
import { bind, type ListenError, type ListenOptions } from "./Net.ts"
import { reasonOf } from "./Thrown.ts"
import type { TlsServer } from "./TlsServer.ts"

/** A request, with the functions that write its response. */
export interface HttpExchange {
  readonly method: string
  /** The path and query, as requested. */
  readonly url: string
  /** The request headers, by lowercase name. */
  readonly headers: Readonly<Record<string, string | ReadonlyArray<string> | undefined>>
  /** The request body. It can be read only once. */
  readonly body: Effect.Effect<string, BodyRejected>
  /** Whether the status has been sent and can no longer be changed. */
  readonly headersSent: () => boolean
  readonly begin: (status: number, headers: Readonly<Record<string, string>>) => void
  /**
   * Keeps an idle response alive, so that neither the client, the server nor a proxy considers the connection dead.
   * After a short delay, it sends the headers if they are still unsent. From then on, it sends the heartbeat text
   * whenever nothing has been written for a while.
   */
  readonly keepAlive: (status: number, headers: Readonly<Record<string, string>>, heartbeat: string) => void
  /** Completes when more can be written. A client that does not read for `UNREAD_MS_MAX` is disconnected. */
  readonly write: (text: string | Uint8Array) => Effect.Effect<void>
  readonly end: (text?: string | Uint8Array) => void
  /** Registers a callback that runs once when the exchange ends, whichever side ended it. */
  readonly onClosed: (callback: () => void) => void
}

export class BodyRejected extends Data.TaggedError("BodyRefused")<{
  readonly status: number
  readonly message: string
}> {}

export interface HttpPort {
  readonly host: string
  readonly port: number
  /** The IP address that `host` resolved to. */
  readonly address: string
}

/**
 * Loads the request handler on the first connection. If loading fails, the error goes to `report` and the connection is
 * closed.
 */
export type LoadHandler = () => Promise<(exchange: HttpExchange) => void>

export const CONNECTIONS_MAX = 64
const BODY_BYTES_MAX = 1024 * 1024
const HEADER_BYTES_MAX = 16 * 1024
const HEADERS_MS_MAX = 10_000
const REQUEST_MS_MAX = 30_000
const KEEP_ALIVE_MS = 5_000
/** How long a client may leave a response unread. */
export const UNREAD_MS_MAX = 10_000

/**
 * The headers of a response are sent after this much idle time, so that the client knows that its request was accepted.
 */
const SEND_HEADERS_AFTER_MS = 200
const HEARTBEAT_MS = 15_000

/** Binds the port. Closing the scope closes the port and all its connections. */
export const listenHttp = (
  { tls, ...options }: ListenOptions & { readonly tls?: TlsServer | undefined },
  load: LoadHandler,
  report: (message: string) => void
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
        (httpServer) => {
          const serve = (httpSocket: net.Socket) => {
            track(httpSocket)
            httpServer.emit("connection", httpSocket)
            httpSocket.resume()
          }
          if (socket.destroyed) return
          if (tls === undefined) serve(socket)
          else detectTls(socket, (isTls) => (isTls ? tls.wrap(socket, serve) : serve(socket)))
        },
        (error: unknown) => {
          http = undefined
          report(`The admin port cannot serve requests: ${reasonOf(error)}`)
          socket.destroy()
        }
      )
    })
    yield* Effect.addFinalizer(() =>
      Effect.sync(() => {
        connections.closeAll()
        http?.then(
          (httpServer) => void httpServer.close(),
          () => {}
        )
      })
    )
    const port = yield* bind(server, options, report)
    return { host: options.host, port, address: (server.address() as net.AddressInfo).address }
  })

interface Connection {
  readonly socket: net.Socket
  /** Closes the connection unless a request arrives first. It also covers the TLS handshake. */
  readonly deadline: NodeJS.Timeout
  /** The response to the latest request. */
  response: ServerResponse | undefined
}

/**
 * The open connections. Above the limit, the oldest one with no request in progress is closed, so idle connections
 * cannot block health probes.
 */
class Connections {
  readonly #all = new Set<Connection>()
  readonly #byHttpSocket = new WeakMap<net.Socket, Connection>()

  /**
   * Adds a connection. Call the returned function with the socket that carries HTTP: `socket` itself, or the TLS socket
   * that wraps it.
   */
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

  onRequest(request: IncomingMessage, response: ServerResponse): void {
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

/** Peeks at the first byte to detect a TLS handshake. */
const detectTls = (socket: net.Socket, begin: (isTls: boolean) => void): void => {
  const check = () => {
    const first = socket.read() as Uint8Array | null
    if (first === null) return
    socket.off("readable", check)
    socket.unshift(first)
    begin(first[0] === TLS_HANDSHAKE)
  }
  socket.on("readable", check)
}

async function makeServer(load: LoadHandler, connections: Connections): Promise<Server> {
  const { createServer } = await import("node:http")
  const handle = await load()
  const server = createServer(
    {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: HEADERS_MS_MAX,
      requestTimeout: REQUEST_MS_MAX,
      keepAliveTimeout: KEEP_ALIVE_MS
    },
    (request, response) => {
      connections.onRequest(request, response)
      handle(exchangeOf(request, response))
    }
  )
  // This server never listens itself. Emit the event anyway, because only then does Node enforce the timeouts above.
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
    headersSent: () => response.headersSent,
    begin: (status, headers) => void response.writeHead(status, headers),
    keepAlive: (status, headers, heartbeat) => keepAlive(response, status, headers, heartbeat),
    write: (text) => writeWithBackpressure(response, text),
    end: (text) => void response.end(text),
    onClosed: (callback) => void response.once("close", callback)
  }
}

const keepAlive = (
  response: ServerResponse,
  status: number,
  headers: Readonly<Record<string, string>>,
  heartbeat: string
): void => {
  let sent = 0
  const check = () => {
    if (response.writableEnded || response.destroyed) return
    const before = sent
    sent = response.socket?.bytesWritten ?? 0
    if (!response.headersSent) response.writeHead(status, headers).flushHeaders()
    else if (sent === before && !response.writableNeedDrain) response.write(heartbeat)
    timer = setTimeout(check, HEARTBEAT_MS).unref()
  }
  let timer = setTimeout(check, SEND_HEADERS_AFTER_MS).unref()
  response.once("close", () => clearTimeout(timer))
}

const bodyOf = (request: IncomingMessage): Effect.Effect<string, BodyRejected> =>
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
      const message = `The request body has ${bytes} bytes, but the limit is ${BODY_BYTES_MAX}.`
      resume(Effect.fail(new BodyRejected({ status: 413, message })))
    })
    request.on("error", (error) => resume(Effect.fail(new BodyRejected({ status: 400, message: error.message }))))
  })

const writeWithBackpressure = (response: ServerResponse, text: string | Uint8Array): Effect.Effect<void> =>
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
