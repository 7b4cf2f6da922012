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
import { CLUSTER_HEADER, LOGIN_HEADER } from "@chronik-effect/core/admin/Headers.ts"
import { INSPECT } from "@chronik-effect/core/admin/Needs.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Cause, Context, Effect, Fiber, identity, type Scope } from "effect"
import * as HttpMiddleware from "effect/http/HttpMiddleware"
import * as HttpRouter from "effect/http/HttpRouter"
import { HttpServerRequest } from "effect/http/HttpServerRequest"
import { type HttpServerResponse, setHeader } from "effect/http/HttpServerResponse"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { LoadServer } from "../io/http/HttpPort.ts"
import { clientHostOf, type RequestsInProgress, serveHttp } from "../io/http/HttpServer.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { CurrentAuthenticator } from "../network/Authenticator.ts"
import type { RegistryPort } from "../network/RegistryPort.ts"
import { type CallGroup, makeAdminCalls } from "./calls/AdminCalls.ts"
import { type AdminUser, claimOf, makeLogIn, saslListenerOf } from "./calls/Login.ts"
import { type Fault, fault, reply, replyWithFault } from "./calls/Responses.ts"
import { demand, makeUserCalls } from "./calls/UserCalls.ts"
import type { HandlerServices } from "./handlers/AdminHandlers.ts"
import { type AdminKeys, type Exposure, makeGuard } from "./http/Guard.ts"
import { callOverJson, listCalls } from "./http/JsonCalls.ts"
import { OVERLOADED, RequestPlaces } from "./http/RequestPlaces.ts"
import { caughtUp, consoleFile, metricsPage, pathOf, readinessWithRegistry } from "./http/Routes.ts"
import { callOverRpc } from "./http/RpcCalls.ts"
import type { MetricServices } from "./metrics/Metrics.ts"

export type NodeServices = HandlerServices | MetricServices | CurrentAuthenticator | RegistryPort | Scope.Scope

type Node = Context.Context<NodeServices>

export interface NodeRef {
  node: Node | undefined
}

/** Without a user, the caller has a key, or needs none. */
type Handler = (
  request: HttpServerRequest,
  user: AdminUser | undefined
) => Effect.Effect<HttpServerResponse, Fault, RequestsInProgress | Scope.Scope>

const STARTING = fault(503, "Unavailable", "The node is starting or stopping. Try again in a moment.")
const KEY_ONLY = fault(403, "Forbidden", "No permission gives a user the testing calls. Use the admin key.")
const IGNORED_LOGIN =
  "An admin client sent a user and a password, but this node has no listener with SASL and no admin key, so the client " +
  "has full access. Add such a listener to apply the user's ACLs. This warning is not repeated."
const DEFECT = fault(500, "Defect", "Internal error. See the node's log for details.")

/** A path has one spelling, apart from a trailing slash. */
const ROUTER_CONFIG = {
  caseSensitive: true,
  ignoreDuplicateSlashes: false,
  useSemicolonDelimiter: false,
  decodeStaticPath: false
}

const nodeIn = (clusterId: string | undefined, { node }: NodeRef): number | null | undefined => {
  if (clusterId === undefined) return undefined
  const isMember = node !== undefined && Context.get(node, MetadataStore).image().clusterId === clusterId
  return isMember ? Context.get(node, NodeConfig).nodeId : null
}

export const makeAdminServer = (keys: AdminKeys, nodeRef: NodeRef, moreCalls?: CallGroup): LoadServer =>
  Effect.gen(function* () {
    const places = new RequestPlaces()
    const guarded = makeGuarded(keys, nodeRef, places)
    const nodeCalls = makeNodeCalls(nodeRef)
    const groupsOf = (user: AdminUser | undefined): ReadonlyArray<CallGroup> =>
      moreCalls === undefined
        ? [nodeCalls(user)]
        : [nodeCalls(user), user === undefined ? moreCalls : { ...moreCalls, calls: Effect.fail(KEY_ONLY) }]
    /** Rejects a request if too many are in progress. */
    const limited =
      (handle: Handler): Handler =>
      (request, user) =>
        Effect.flatMap(places.free, (free) => (free < 0 ? Effect.fail(OVERLOADED) : handle(request, user)))
    const serving = (handle: (...given: [...Parameters<Handler>, Node]) => ReturnType<Handler>): Handler =>
      limited((request, user) => (nodeRef.node ? handle(request, user, nodeRef.node) : Effect.fail(STARTING)))
    const calling: typeof limited = moreCalls === undefined ? serving : limited
    const route = (path: HttpRouter.PathInput, exposure: Exposure, handle: Handler) =>
      HttpRouter.route("*", path, guarded(exposure, handle))
    const routes = HttpRouter.addAll([
      // The probes need no admin key, because process supervisors have none.
      route("/health", "public", ({ headers }) =>
        Effect.succeed(
          reply({ status: "up", proof: keys.generated?.prove(headers), node: nodeIn(headers[CLUSTER_HEADER], nodeRef) })
        )
      ),
      route("/ready", "public", () => readinessWithRegistry(nodeRef.node)),
      route("/caught-up", "public", () => Effect.succeed(caughtUp(nodeRef.node))),
      route("/", "public", serving(consoleFile)),
      // These files hold no data. If the guard rejected them, the page could not show why its calls fail.
      HttpRouter.route("*", "/console/*", (request) => withFaults(serving(consoleFile)(request, undefined))),
      route("/metrics", "metrics", serving(metricsFor)),
      route(
        "/api",
        "private",
        serving((_, user) => Effect.succeed(reply(listCalls(groupsOf(user)))))
      ),
      route(
        "/api/*",
        "private",
        calling((request, user) => callOverJson(request, pathOf(request).slice("/api/".length), groupsOf(user)))
      ),
      route(
        "/rpc",
        "private",
        calling((request, user) => callOverRpc(request, groupsOf(user), places, user && principalText(user.principal)))
      )
    ])
    const router = yield* HttpRouter.toHttpEffect(routes)
    const notFound = HttpServerRequest.use(guarded("private", serving(unknownPath)))
    yield* nextSlice
    // Each route turns its faults into responses, so the only error left is the router's `RouteNotFound`.
    return yield* serveHttp(
      router.pipe(
        Effect.catch(() => notFound),
        Effect.catchDefect(reportDefect),
        Effect.map(moreCalls === undefined ? identity : closing)
      )
    )
  }).pipe(
    Effect.provideService(HttpRouter.RouterConfig, ROUTER_CONFIG),
    // An admin call gets its span from the RPC server. Spans for probes and scrapes would bury those.
    Effect.provideService(HttpMiddleware.TracerDisabledWhen, () => true)
  )

/** For tests. Before `fetch` reuses a connection, it waits for a timer, which fake timers hold. */
const closing = setHeader("connection", "close")

const withFaults = (response: ReturnType<Handler>) =>
  Effect.catch(response, (failure) => Effect.succeed(replyWithFault(failure)))

/** Returns the middleware that checks access before it runs a handler, and turns faults into responses. */
export const makeGuarded = (keys: AdminKeys, nodeRef: NodeRef, places: RequestPlaces) => {
  const [guard, logIn] = [makeGuard(keys), makeLogIn()]
  let hasWarned = false
  const userOf = Effect.fnUntraced(function* (request: HttpServerRequest, exposure: Exposure) {
    const [rejection, claim, { node }] = [guard(request.headers, exposure), claimOf(request), nodeRef]
    if (rejection !== undefined && (rejection.status !== 401 || claim === undefined))
      return yield* Effect.fail(rejection)
    if (claim === undefined) return undefined
    const asksForLogin = exposure === "private" && "password" in claim && LOGIN_HEADER in request.headers
    if (rejection === undefined && !asksForLogin) return undefined
    if (node === undefined) return yield* Effect.fail(STARTING)
    if (rejection === undefined && saslListenerOf(Context.get(node, NodeConfig)) === undefined) {
      if (!hasWarned) yield* Effect.provideContext(Effect.logWarning(IGNORED_LOGIN), node)
      hasWarned = true
      return undefined
    }
    const name = "user" in claim ? claim.user : "token" in claim ? claim.token : ""
    const user = yield* Effect.scoped(
      Effect.andThen(
        places.assignLogin(clientHostOf(request), name),
        Effect.provideContext(logIn(request, claim), node)
      )
    )
    yield* places.assign(principalText(user.principal))
    return user
  })
  return (exposure: Exposure, handle: Handler) => (request: HttpServerRequest) =>
    withFaults(Effect.flatMap(userOf(request, exposure), (user) => handle(request, user)))
}

/** The next slice can be in the same tick as the request, whose first run is slow too. */
const ownTick: Effect.Effect<void> = Effect.andThen(nextSlice, nextSlice)

/** An RPC server is expensive, so it is created on first use, in the node's scope, once per run of the node. */
const oncePerRun = <A>(
  nodeRef: NodeRef,
  make: () => Effect.Effect<A, never, NodeServices>
): Effect.Effect<A, Fault> => {
  let current: { readonly node: Node; readonly made: Fiber.Fiber<A> } | undefined
  return Effect.suspend(() => {
    const { node } = nodeRef
    if (node === undefined) return Effect.fail(STARTING)
    if (current?.node !== node)
      current = { node, made: Effect.runForkWith(node)(Effect.tap(Effect.flatMap(ownTick, make), nextSlice)) }
    return Fiber.join(current.made)
  })
}

const makeNodeCalls = (nodeRef: NodeRef): ((user: AdminUser | undefined) => CallGroup) => {
  const streams = { count: 0 }
  const ofNode = oncePerRun(nodeRef, () => makeAdminCalls(streams))
  const ofUsers = oncePerRun(nodeRef, () => makeUserCalls(streams))
  return (user) => ({
    rpcs: AdminRpcs.requests,
    views: AdminViews.requests,
    calls: user === undefined ? ofNode : Effect.map(ofUsers, (callsOf) => callsOf(user))
  })
}

const metricsFor = (_: HttpServerRequest, user: AdminUser | undefined, node: Node): ReturnType<Handler> =>
  Effect.suspend(() => (user === undefined ? Effect.void : demand(user, "Metrics", [INSPECT]))).pipe(
    Effect.mapError(({ _tag, message }) => fault(_tag === "Forbidden" ? 403 : 401, _tag, message)),
    Effect.andThen(metricsPage),
    Effect.provideContext(node)
  )

const unknownPath: Handler = (request) => {
  const known = "/health, /ready, /caught-up, /, /console/, /metrics and /api"
  return Effect.fail(fault(404, "NotFound", `Unknown path ${pathOf(request)}. The paths are ${known}.`))
}

const reportDefect = (defect: unknown): Effect.Effect<HttpServerResponse> =>
  Effect.as(Effect.logError(`An admin request failed: ${Cause.pretty(Cause.die(defect))}`), replyWithFault(DEFECT))
