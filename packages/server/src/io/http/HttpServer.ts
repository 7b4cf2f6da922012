/**
 * Serves an Effect HTTP application on the connections of an `HttpPort`, through `NodeHttpServer`.
 *
 * Everything that a client can grow is bounded: the headers, the time to send a request, and output that it does not
 * read. Routing, authorization and the size of the body are deliberately left to the application.
 */

import type { IncomingMessage } from "node:http"
import type { Socket } from "node:net"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as NodeHttpServerRequest from "@effect/platform-node/NodeHttpServerRequest"
import { Context, Effect, Option, Scope } from "effect"
import type * as HttpServerRequest from "effect/http/HttpServerRequest"
import type * as HttpServerResponse from "effect/http/HttpServerResponse"
import { trustedCertificateOf } from "../tls/SecuredSocket.ts"
import { HEADERS_MS_MAX, type HttpConnection, type ServeHttp } from "./HttpPort.ts"
import { HttpResponse, UnsentResponses } from "./HttpResponse.ts"
import { HttpTurns } from "./HttpTurns.ts"

// An `import` would read every export of the module, and one of them loads Node's HTTP client.
const { createServer } = process.getBuiltinModule("node:http")

/** Counts the requests whose responses are incomplete, including the current request. */
export class RequestsInProgress extends Context.Service<RequestsInProgress, () => number>()(
  "chronik/io/RequestsInProgress"
) {}

export type HttpApp = Effect.Effect<
  HttpServerResponse.HttpServerResponse,
  never,
  HttpServerRequest.HttpServerRequest | RequestsInProgress | Scope.Scope
>

const LIMITS = {
  maxHeaderSize: 16 * 1024,
  headersTimeout: HEADERS_MS_MAX,
  requestTimeout: 30_000,
  // A load balancer reuses an idle connection for 60 s, and returns 502 if the server closes it at that moment.
  keepAliveTimeout: 65_000
}

/** Runs each request in a fiber of the current scope. A client that disconnects interrupts the fiber. */
export const serveHttp = Effect.fnUntraced(function* (
  app: HttpApp,
  unsentBytesMax: number = MEMORY.httpResponseBytes
): Effect.fn.Return<ServeHttp, never, Scope.Scope> {
  const unsent = new UnsentResponses(unsentBytesMax)
  const open = new Set<HttpResponse>()
  const inProgress = (): number => {
    let count = 0
    for (const { isComplete } of open) if (!isComplete) count++
    return count
  }
  const scope = yield* Scope.fork(yield* Effect.scope)
  // A fiber that sends a large body cannot be interrupted, so a slow client would hold up the shutdown.
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      for (const response of open) if (response.isComplete && !response.writableFinished) response.disconnect()
    })
  )
  const handle = yield* NodeHttpServer.makeHandler(Effect.interruptible(app), { scope }).pipe(
    Effect.provideService(RequestsInProgress, inProgress)
  )
  const connections = new WeakMap<Socket, { readonly connection: HttpConnection; readonly own: Set<HttpResponse> }>()
  const turns = new HttpTurns(unsent, (response) => {
    if (response.req.socket.destroyed) return
    open.add(response)
    handle(response.req, response)
  })
  const clock = yield* Effect.clockWith(Effect.succeed)
  const onRequest = (request: IncomingMessage, response: HttpResponse) => {
    const { connection, own } = connections.get(request.socket)!
    // Node parses all pipelined requests of a read, even if an earlier one has closed the connection.
    if (request.socket.destroyed) return
    connection.onRequest()
    // Node would cache this header with a timer, which outlives the server and keeps a Jest test's modules alive.
    response.setHeader("Date", new Date(clock.currentTimeMillisUnsafe()).toUTCString())
    own.add(response)
    response.on("close", () => own.delete(response) && open.delete(response))
    response.on("error", () => response.destroy())
    response.countIn(unsent)
    turns.add(response)
  }
  const server = yield* Effect.acquireRelease(
    Effect.sync(() => createServer({ ...LIMITS, ServerResponse: HttpResponse }, onRequest)),
    (created) => Effect.sync(() => created.close())
  )
  // This server never listens itself. Emit the event anyway, because only then does Node enforce the timeouts.
  server.emit("listening")
  return (socket, connection) => {
    const own = new Set<HttpResponse>()
    connections.set(socket, { connection, own })
    connection.state = () => {
      if (own.size === 0) return "idle"
      return [...own].some((response) => open.has(response) && !response.isComplete) ? "busy" : "waiting"
    }
    // Node 26.0 does not close the responses to pipelined requests that still wait for the socket.
    socket.on("close", () => {
      for (const response of own) if (response.socket === null) response.emit("close")
    })
    server.emit("connection", socket)
    socket.resume()
  }
})

/** Returns the certificate (DER) that the client has presented, if a trusted CA has signed it. */
export const clientCertificateOf = (request: HttpServerRequest.HttpServerRequest): Uint8Array | undefined =>
  trustedCertificateOf(NodeHttpServerRequest.toIncomingMessage(request).socket)

export const isEncrypted = (request: HttpServerRequest.HttpServerRequest): boolean =>
  "encrypted" in NodeHttpServerRequest.toIncomingMessage(request).socket

/** Returns the IP address of the connection. A proxy's headers are ignored, because any client can send them. */
export const clientHostOf = (request: HttpServerRequest.HttpServerRequest): string =>
  Option.getOrElse(request.remoteAddress, () => "").replace(/^::ffff:/, "")
