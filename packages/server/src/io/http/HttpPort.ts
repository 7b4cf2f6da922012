/**
 * The socket behind the admin port or the schema registry's port, and its connections.
 *
 * Binding it adds almost nothing to startup time, because the HTTP server (`HttpServer.ts`) is loaded on the first
 * connection.
 *
 * With `tls`, the admin port serves both HTTPS and plain HTTP, depending on whether the client starts a TLS handshake.
 */
import * as net from "node:net"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Effect, type Scope } from "effect"
import { bind, type ListenError, type ListenOptions } from "../net/Net.ts"
import { afterNextPoll } from "../process/EventLoopTick.ts"
import type { TlsServer } from "../tls/TlsServer.ts"

export interface HttpPort {
  readonly host: string
  readonly port: number
  /** The IP address that `host` resolved to. */
  readonly address: string
}

/** The port's record of a connection. The HTTP server keeps it up to date. */
export interface HttpConnection {
  /** Lifts the deadline for the first request. */
  readonly onRequest: () => void
  /** `busy`: a request is in progress. `waiting`: a request has yet to start, or a response has yet to be read. */
  state: () => "idle" | "waiting" | "busy"
}

/** Serves HTTP on a plain or TLS socket. */
export type ServeHttp = (socket: net.Socket, connection: HttpConnection) => void

/** Loads the HTTP server. If it fails, the error is logged, and the next connection tries again. */
export type LoadServer = Effect.Effect<ServeHttp, never, Scope.Scope>

/** The limit of requests in progress, including streams. Health probes are exempt. */
export const REQUESTS_MAX = 64
/** Leaves room for the idle connections of several clients. Closing one can cut off a request that is on its way. */
export const CONNECTIONS_MAX = 4 * REQUESTS_MAX
export const HEADERS_MS_MAX = 10_000
/** TCP keep-alive ends the streams of a client that vanished without closing its connections. */
const TCP_KEEP_ALIVE_MS = 30_000

export interface HttpPortRules {
  /** The port's name in log messages. */
  readonly name: string
  readonly connectionsMax: number
  /** Whether a port with TLS rejects plain HTTP. */
  readonly requiresTls: boolean
}

const ADMIN_RULES: HttpPortRules = { name: "admin port", connectionsMax: CONNECTIONS_MAX, requiresTls: false }

const TLS_REQUIRED =
  "HTTP/1.1 400 Bad Request\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n" +
  '{"error_code":400,"message":"This port requires TLS. Use an https:// URL."}'

/** Binds the port. Closing the scope closes the port and all its connections, and interrupts their requests. */
export const listenHttp = (
  { tls, ...options }: ListenOptions & { readonly tls?: TlsServer | undefined },
  load: LoadServer,
  { name, connectionsMax, requiresTls }: HttpPortRules = ADMIN_RULES
): Effect.Effect<HttpPort, ListenError, Scope.Scope> =>
  Effect.gen(function* () {
    const context = yield* Effect.context<Scope.Scope>()
    const report = (message: string) => void Effect.runForkWith(context)(Effect.logWarning(message))
    const connections = new Connections(connectionsMax)
    const server = net.createServer({
      pauseOnConnect: true,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEP_ALIVE_MS
    })
    let loaded: Promise<ServeHttp> | undefined
    server.on("connection", (socket) => {
      socket.on("error", () => socket.destroy())
      const { connection, startDeadline } = connections.add(socket)
      loaded ??= Effect.runPromiseWith(context)(load)
      loaded.then(
        (serveHttp) => {
          const serve = (httpSocket: net.Socket) => serveHttp(httpSocket, connection)
          if (socket.destroyed) return
          startDeadline()
          if (tls === undefined) return serve(socket)
          detectTls(socket, (isTls) => {
            if (isTls) tls.wrap(socket, serve)
            else if (requiresTls) socket.resume().end(TLS_REQUIRED)
            else serve(socket)
          })
        },
        (error: unknown) => {
          loaded = undefined
          report(`The ${name} cannot serve requests: ${reasonOf(error)}`)
          socket.destroy()
        }
      )
    })
    yield* Effect.addFinalizer(() => Effect.sync(() => connections.closeAll()))
    const port = yield* bind(server, options, report)
    // A bound TCP server always has an address of this form.
    return { host: options.host, port, address: (server.address() as net.AddressInfo).address }
  })

/**
 * The open connections, least recently used first. Above the limit, the first idle one is closed, or else
 * the first waiting one, so idle and slow connections cannot block health probes.
 */
class Connections {
  readonly #all = new Map<net.Socket, HttpConnection>()
  readonly #max: number

  constructor(max: number) {
    this.#max = max
  }

  /** The deadline for the first request covers the TLS handshake, but not the time that the server takes to load. */
  add(socket: net.Socket): { readonly connection: HttpConnection; readonly startDeadline: () => void } {
    let deadline: NodeJS.Timeout | undefined
    const startDeadline = () => {
      // After a stall, timers run before the event loop reads a request that has arrived in time.
      deadline = setTimeout(() => afterNextPoll(() => deadline && socket.destroy()), HEADERS_MS_MAX).unref()
    }
    const connection: HttpConnection = {
      onRequest: () => {
        clearTimeout(deadline)
        deadline = undefined
        if (this.#all.delete(socket)) this.#all.set(socket, connection)
      },
      state: () => "idle"
    }
    this.#all.set(socket, connection)
    socket.on("close", () => {
      clearTimeout(deadline)
      this.#all.delete(socket)
    })
    if (this.#all.size > this.#max) {
      const first = (wanted: string): net.Socket | undefined => {
        for (const [other, { state }] of this.#all) if (other !== socket && state() === wanted) return other
        return undefined
      }
      const closed = first("idle") ?? first("waiting") ?? socket
      this.#all.delete(closed)
      closed.destroy()
    }
    return { connection, startDeadline }
  }

  closeAll(): void {
    for (const socket of this.#all.keys()) socket.destroy()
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
