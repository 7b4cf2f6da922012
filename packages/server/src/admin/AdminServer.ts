/**
 * The HTTP server of the admin port.
 *
 * ```
 * /health      the process is up            /ready    the node has caught up and accepts writes
 * /caught-up   the next node may stop
 * /api/<Call>  one call as plain JSON       /rpc      the same calls over effect/rpc, as NDJSON
 * /api         the list of calls            /metrics  the page for Prometheus
 * /            the web console
 * ```
 * This module is loaded on the first connection. `nodeRef` holds the node's services once the node serves clients.
 * Until then, and at the limit of requests, the server responds only to the probes. The exception is
 * `moreCalls`: those calls do not belong to a run of the node, and the test kit restarts the node with them.
 */
import { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Cause, type Context, Effect, Fiber, type Scope } from "effect"
import * as HttpMiddleware from "effect/http/HttpMiddleware"
import * as HttpRouter from "effect/http/HttpRouter"
import { HttpServerRequest } from "effect/http/HttpServerRequest"
import type { HttpServerResponse } from "effect/http/HttpServerResponse"
import type { LoadServer } from "../io/HttpPort.ts"
import { type RequestsInProgress, serveHttp } from "../io/HttpServer.ts"
import { type AdminCalls, type CallGroup, makeAdminCalls } from "./AdminCalls.ts"
import type { HandlerServices } from "./AdminHandlers.ts"
import { type AdminKeys, type Exposure, makeGuard } from "./Guard.ts"
import { callOverJson, listCalls } from "./JsonCalls.ts"
import type { MetricServices } from "./metrics/Metrics.ts"
import { OVERLOADED, RequestPlaces } from "./RequestPlaces.ts"
import { type Fault, fault, reply, replyWithFault } from "./Responses.ts"
import { caughtUp, consoleFile, metricsPage, pathOf, readinessWithRegistry } from "./Routes.ts"
import { callOverRpc } from "./RpcCalls.ts"

export type NodeServices = HandlerServices | MetricServices | Scope.Scope

type Node = Context.Context<NodeServices>

export interface NodeRef {
  node: Node | undefined
}

type Handler = (
  request: HttpServerRequest
) => Effect.Effect<HttpServerResponse, Fault, RequestsInProgress | Scope.Scope>

const STARTING = fault(503, "Unavailable", "The node is starting or stopping. Try again in a moment.")
const DEFECT = fault(500, "Defect", "Internal error. See the node's log for details.")

/** A path has one spelling, apart from a trailing slash. */
const ROUTER_CONFIG = {
  caseSensitive: true,
  ignoreDuplicateSlashes: false,
  useSemicolonDelimiter: false,
  decodeStaticPath: false
}

export const makeAdminServer = (keys: AdminKeys, nodeRef: NodeRef, moreCalls?: CallGroup): LoadServer =>
  Effect.gen(function* () {
    const guarded = makeGuarded(keys)
    const groups = [makeNodeCalls(nodeRef), ...(moreCalls === undefined ? [] : [moreCalls])]
    const places = new RequestPlaces()
    /** Rejects a request if too many are in progress. */
    const limited =
      (handle: Handler): Handler =>
      (request) =>
        Effect.flatMap(places.free, (free) => (free < 0 ? Effect.fail(OVERLOADED) : handle(request)))
    const serving = (handle: (request: HttpServerRequest, node: Node) => ReturnType<Handler>): Handler =>
      limited((request) => (nodeRef.node === undefined ? Effect.fail(STARTING) : handle(request, nodeRef.node)))
    const calling: typeof limited = moreCalls === undefined ? serving : limited
    const route = (path: HttpRouter.PathInput, exposure: Exposure, handle: Handler) =>
      HttpRouter.route("*", path, guarded(exposure, handle))
    const routes = HttpRouter.addAll([
      // The probes need no admin key, because process supervisors have none.
      route("/health", "public", ({ headers }) =>
        Effect.succeed(reply({ status: "up", proof: keys.generated?.prove(headers) }))
      ),
      route("/ready", "public", () => readinessWithRegistry(nodeRef.node)),
      route("/caught-up", "public", () => Effect.succeed(caughtUp(nodeRef.node))),
      route("/", "public", serving(consoleFile)),
      route("/console/*", "public", serving(consoleFile)),
      route(
        "/metrics",
        "metrics",
        serving((_, node) => Effect.provideContext(metricsPage, node))
      ),
      route(
        "/api",
        "private",
        serving(() => Effect.succeed(reply(listCalls(groups))))
      ),
      route(
        "/api/*",
        "private",
        calling((request) => callOverJson(request, pathOf(request).slice("/api/".length), groups))
      ),
      route(
        "/rpc",
        "private",
        calling((request) => callOverRpc(request, groups, places))
      )
    ])
    const router = yield* HttpRouter.toHttpEffect(routes)
    const notFound = HttpServerRequest.use(guarded("private", serving(unknownPath)))
    // Each route turns its faults into responses, so the only error left is the router's `RouteNotFound`.
    return yield* serveHttp(
      router.pipe(
        Effect.catch(() => notFound),
        Effect.catchDefect(reportDefect)
      )
    )
  }).pipe(
    Effect.provideService(HttpRouter.RouterConfig, ROUTER_CONFIG),
    // An admin call gets its span from the RPC server. Spans for probes and scrapes would bury those.
    Effect.provideService(HttpMiddleware.TracerDisabledWhen, () => true)
  )

/** Returns the middleware that checks access before it runs a handler, and turns faults into responses. */
const makeGuarded = (keys: AdminKeys) => {
  const guard = makeGuard(keys)
  return (exposure: Exposure, handle: Handler) => (request: HttpServerRequest) => {
    const rejection = guard(request.headers, exposure)
    if (rejection !== undefined) return Effect.succeed(replyWithFault(rejection))
    return Effect.catch(handle(request), (failure) => Effect.succeed(replyWithFault(failure)))
  }
}

/** The RPC server is expensive, so it is created on first use, in the node's scope, once per run of the node. */
const makeNodeCalls = (nodeRef: NodeRef): CallGroup => {
  let current: { readonly node: Node; readonly calls: Fiber.Fiber<AdminCalls> } | undefined
  const calls = Effect.suspend(() => {
    const { node } = nodeRef
    if (node === undefined) return Effect.fail(STARTING)
    if (current?.node !== node) current = { node, calls: Effect.runForkWith(node)(makeAdminCalls) }
    return Fiber.join(current.calls)
  })
  return { rpcs: AdminRpcs.requests, views: AdminViews.requests, calls }
}

const unknownPath: Handler = (request) => {
  const known = "/health, /ready, /caught-up, /, /console/, /metrics and /api"
  return Effect.fail(fault(404, "NotFound", `Unknown path ${pathOf(request)}. The paths are ${known}.`))
}

const reportDefect = (defect: unknown): Effect.Effect<HttpServerResponse> =>
  Effect.as(Effect.logError(`An admin request failed: ${Cause.pretty(Cause.die(defect))}`), replyWithFault(DEFECT))
