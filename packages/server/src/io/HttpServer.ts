/**
 * Serves an Effect HTTP application on the connections of an `HttpPort`, through `NodeHttpServer`.
 *
 * Everything that a client can grow is bounded: the headers, the time to send a request, and output that it does not
 * read. Routing, authorization and the size of the body are deliberately left to the application.
 */

import type { IncomingMessage } from "node:http"
import type { Socket } from "node:net"
import type { TLSSocket } from "node:tls"
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as NodeHttpServerRequest from "@effect/platform-node/NodeHttpServerRequest"
import { Context, Effect, type Scope } from "effect"
import type * as HttpServerRequest from "effect/http/HttpServerRequest"
import type * as HttpServerResponse from "effect/http/HttpServerResponse"
import { HEADERS_MS_MAX, type HttpConnection, type ServeHttp } from "./HttpPort.ts"

// An `import` would read every export of the module, and one of them loads Node's HTTP client.
const { createServer, ServerResponse } = process.getBuiltinModule("node:http")

/** Counts the requests whose responses are incomplete, including the current request. */
export class RequestsInProgress extends Context.Service<RequestsInProgress, () => number>()(
  "chronik/io/RequestsInProgress"
) {}

export type HttpApp = Effect.Effect<
  HttpServerResponse.HttpServerResponse,
  never,
  HttpServerRequest.HttpServerRequest | RequestsInProgress | Scope.Scope
>

/** How long a client may leave a response unread. */
export const UNREAD_MS_MAX = 10_000

const LIMITS = {
  maxHeaderSize: 16 * 1024,
  headersTimeout: HEADERS_MS_MAX,
  requestTimeout: 30_000,
  keepAliveTimeout: 5_000
}

/** A response that disconnects a client that does not read. */
class Response extends ServerResponse {
  override write(...args: [chunk: unknown]): boolean {
    const wasWaiting = this.writableNeedDrain
    const hasRoom = super.write(...args)
    if (hasRoom || wasWaiting || this.destroyed) return hasRoom
    const deadline = setTimeout(() => this.destroy(), UNREAD_MS_MAX).unref()
    const cancel = () => {
      clearTimeout(deadline)
      this.off("drain", cancel).off("close", cancel)
    }
    this.on("drain", cancel).on("close", cancel)
    return false
  }
}

/** Runs each request in a fiber of the current scope. A client that disconnects interrupts the fiber. */
export const serveHttp = Effect.fnUntraced(function* (app: HttpApp): Effect.fn.Return<ServeHttp, never, Scope.Scope> {
  const open = new Set<Response>()
  const inProgress = () => [...open].filter(({ writableEnded }) => !writableEnded)
  const handle = yield* NodeHttpServer.makeHandler(Effect.interruptible(app), { scope: yield* Effect.scope }).pipe(
    Effect.provideService(RequestsInProgress, () => inProgress().length)
  )
  const connections = new WeakMap<Socket, { readonly connection: HttpConnection; readonly own: Set<Response> }>()
  const onRequest = (request: IncomingMessage, response: Response) => {
    const { connection, own } = connections.get(request.socket)!
    connection.onRequest()
    for (const responses of [open, own]) {
      responses.add(response)
      response.on("close", () => responses.delete(response))
    }
    response.on("error", () => response.destroy())
    handle(request, response)
  }
  const server = yield* Effect.acquireRelease(
    Effect.sync(() => createServer({ ...LIMITS, ServerResponse: Response }, onRequest)),
    (created) => Effect.sync(() => created.close())
  )
  // This server never listens itself. Emit the event anyway, because only then does Node enforce the timeouts.
  server.emit("listening")
  return (socket, connection) => {
    const own = new Set<Response>()
    connections.set(socket, { connection, own })
    connection.isBusy = () => [...own].some(({ writableEnded }) => !writableEnded)
    // Older versions of Node do not close the responses to pipelined requests that still wait for the socket.
    socket.on("close", () => {
      for (const response of own) if (response.socket === null) response.emit("close")
    })
    server.emit("connection", socket)
    socket.resume()
  }
})

/** Returns the certificate (DER) that the client has presented, if a trusted CA has signed it. */
export const clientCertificateOf = (request: HttpServerRequest.HttpServerRequest): Uint8Array | undefined => {
  const socket = NodeHttpServerRequest.toIncomingMessage(request).socket as Partial<TLSSocket>
  return socket.authorized === true ? socket.getPeerCertificate?.().raw : undefined
}
