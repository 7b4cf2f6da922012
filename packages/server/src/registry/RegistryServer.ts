/**
 * The HTTP server of the registry's port. It authenticates the client, reads the body, and passes the request to the
 * registry. It is loaded on the first connection.
 */

import type { RegistryResponse } from "@chronik-effect/client/registry/RegistryTransport.ts"
import { anonymous } from "@chronik-effect/core/security/Principal.ts"
import { subjectOf } from "@chronik-effect/core/security/Subject.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { Effect, Semaphore, Stream } from "effect"
import * as HttpMiddleware from "effect/http/HttpMiddleware"
import { HttpServerRequest } from "effect/http/HttpServerRequest"
import * as HttpServerResponse from "effect/http/HttpServerResponse"
import { type ListenerSetting, usesSasl } from "../config/Listeners.ts"
import type { LoadServer } from "../io/http/HttpPort.ts"
import { INVALID_QUERY, queryOf } from "../io/http/HttpQuery.ts"
import { clientCertificateOf, clientHostOf, RequestsInProgress, serveHttp } from "../io/http/HttpServer.ts"
import type { Certificates } from "../network/Certificates.ts"
import { isForeignHost } from "../network/HostCheck.ts"
import { makeLoginWarning } from "../security/HttpLogin.ts"
import { authenticate } from "./Access.ts"
import { NOT_RUNNING, type Registry } from "./Registry.ts"
import { withinRequestTime } from "./RequestLimits.ts"

export interface ServerOptions {
  readonly listener: ListenerSetting
  readonly certificates: Certificates | undefined
  readonly requestsMax: number
  /** Returns the node's own names if only its loopback address protects the port, and otherwise undefined. */
  readonly hostNames: () => ReadonlyArray<string> | undefined
  /** Returns the registry, or undefined while the node is starting or stopping. */
  readonly current: () => Registry | undefined
}

/** Escaping can double the size of a schema's text. */
export const BODY_BYTES_MAX = 3 * 1024 * 1024
/** The size of all bodies in memory. Small bodies have extra room, so that large ones cannot lock them out. */
const BODIES_BYTES_MAX = MEMORY.registryBodyBytes
const SMALL_BODY_BYTES = 64 * 1024
const SMALL_BODIES_BYTES = 1_024 * SMALL_BODY_BYTES
const ALL_SCHEMAS = /\/schemas\/?(\?|$)/
/** Other clients are served after each large list of schemas. */
const LISTING_PAUSE_MS = 20
const JSON_TYPES = /^application\/(json|octet-stream|vnd\.schemaregistry(\.v1)?\+json)\s*(;|$)/i

const reject = (code: number, message: string) => Effect.fail(new RegistryError(code, message))

const replyOf = ({ status, body, allow }: RegistryResponse): HttpServerResponse.HttpServerResponse =>
  HttpServerResponse.text(body, {
    status,
    contentType: "application/vnd.schemaregistry.v1+json",
    headers: {
      "x-content-type-options": "nosniff",
      ...(allow !== undefined && { allow }),
      ...(status === 401 && { "www-authenticate": 'Basic realm="chronik-effect", charset="UTF-8"' })
    }
  })

/** Returns a function that reads a request's body. The body counts toward the limit until the request ends. */
const makeReadBody = () => {
  let total = 0
  return Effect.fnUntraced(function* (request: HttpServerRequest) {
    if (!JSON_TYPES.test(request.headers["content-type"] ?? "application/json")) {
      return yield* reject(Code.UNSUPPORTED_MEDIA_TYPE, 'Send the body with "Content-Type: application/json".')
    }
    const chunks: Array<Uint8Array> = []
    let size = 0
    yield* Effect.addFinalizer(() => Effect.sync(() => (total -= size)))
    const check = (bytes: number) => {
      if (bytes > BODY_BYTES_MAX)
        return reject(Code.BODY_TOO_LARGE, `A request may have at most ${BODY_BYTES_MAX} bytes. Split the schema.`)
      const isFull = total > BODIES_BYTES_MAX + (bytes > SMALL_BODY_BYTES ? 0 : SMALL_BODIES_BYTES)
      return isFull
        ? reject(Code.UNAVAILABLE, "Too many large requests are in progress. Try again in a moment.")
        : Effect.void
    }
    yield* check(Number(request.headers["content-length"] ?? 0))
    yield* Stream.runForEach(
      Stream.mapError(request.stream, ({ message }) => new RegistryError(Code.BAD_REQUEST, message)),
      (chunk) => {
        chunks.push(chunk)
        size += chunk.length
        total += chunk.length
        return check(size)
      }
    )
    return yield* Effect.try({
      try: () => new TextDecoder("utf-8", { fatal: true }).decode(Buffer.concat(chunks.splice(0))),
      catch: () => new RegistryError(Code.BAD_REQUEST, "The request's body is not valid UTF-8.")
    })
  })
}

/** Builds one list of schemas at a time. A list can be 16 MiB, and counts as unsent only after it has been built. */
const makeListingTurns = () => {
  const turns = Semaphore.makeUnsafe(1)
  let lastBytes = 0
  const build = Effect.fnUntraced(function* (listing: Effect.Effect<RegistryResponse>) {
    if (lastBytes > SMALL_BODY_BYTES) yield* Effect.sleep(LISTING_PAUSE_MS)
    const response = yield* listing
    lastBytes = response.body.length
    return response
  }, turns.withPermits(1))
  return (listing: Effect.Effect<RegistryResponse>) => withinRequestTime(build(listing))
}

export const makeRegistryServer = ({
  listener,
  certificates,
  requestsMax,
  hostNames,
  current
}: ServerOptions): LoadServer => {
  const readBody = makeReadBody()
  const inTurn = makeListingTurns()
  const warn = makeLoginWarning("schema registry")
  const principalOf = (request: HttpServerRequest, host: string, { authenticator }: Registry) => {
    if (!usesSasl(listener.protocol)) {
      const certificate = clientCertificateOf(request)
      const subject = certificate && subjectOf(certificate)
      const principal =
        certificate === undefined ? anonymous : subject === undefined ? undefined : certificates?.principalOf(subject)
      return principal === undefined
        ? reject(Code.UNAUTHORIZED, "The client certificate's subject matches no rule of ssl.principal.mapping.rules.")
        : Effect.succeed(principal)
    }
    return authenticate(authenticator, listener.name, request.headers.authorization, (reason) => warn(host, reason))
  }
  const app = Effect.gen(function* () {
    const request = yield* HttpServerRequest
    const { method, url, headers } = request
    const registry = current()
    if (registry === undefined) return NOT_RUNNING.response
    if ((yield* RequestsInProgress)() > requestsMax) {
      return yield* reject(Code.UNAVAILABLE, `${requestsMax} requests are in progress. Try again in a moment.`)
    }
    // Only a script in a web page sends this header. No web page may use the browser's access to the registry.
    if (headers.origin !== undefined)
      return yield* reject(Code.FORBIDDEN, "Requests from web pages (with an Origin header) are not allowed.")
    const names = hostNames()
    if (names !== undefined && isForeignHost(headers.host ?? "", names)) {
      return yield* reject(
        Code.FORBIDDEN,
        `The Host header is "${headers.host}", but this registry listens on loopback without authentication. ` +
          "Connect to localhost, or put this name in the broker config schema.registry.url."
      )
    }
    const host = clientHostOf(request)
    const principal = yield* principalOf(request, host, registry)
    if (queryOf(url) === undefined) return yield* reject(Code.BAD_REQUEST, INVALID_QUERY)
    const body = method === "POST" || method === "PUT" ? yield* readBody(request) : undefined
    // The stored text depends on this client's way of counting messages, and a forwarded request has no headers.
    const isJavaScript = method === "POST" && headers["confluent-client-version"]?.startsWith("javascript/")
    const client = isJavaScript ? `${url.includes("?") ? "&" : "?"}client=javascript` : ""
    const response = registry.respond({ method, url: url + client, body }, { principal, host })
    return yield* ALL_SCHEMAS.test(url) ? inTurn(response) : response
  })
  return serveHttp(Effect.match(app, { onSuccess: replyOf, onFailure: ({ response }) => replyOf(response) })).pipe(
    Effect.provideService(HttpMiddleware.TracerDisabledWhen, () => true)
  )
}
