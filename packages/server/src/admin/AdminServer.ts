/**
 * The HTTP server of the admin port.
 *
 * ```
 * /health      the process is up            /ready  the node serves clients; 503 otherwise
 * /api/<Call>  one call as plain JSON       /rpc    the same calls over effect/rpc, as NDJSON
 * /api         the list of calls            others  see `Routes.ts`
 * ```
 * This module is loaded on the first connection. `nodeRef` holds the node's services once the node serves clients.
 * Until then, the server reports only the node's state.
 */
import { Cause, Context, Effect, Fiber, type Scope } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { HttpExchange } from "../io/HttpPort.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { type AdminCalls, makeAdminCalls } from "./AdminCalls.ts"
import type { HandlerServices } from "./AdminHandlers.ts"
import { type AdminKeys, type Exposure, type Guard, makeGuard } from "./Guard.ts"
import { callOverJson, listCalls } from "./JsonCalls.ts"
import { type Fault, fault, reply, sendError } from "./Responses.ts"
import { type Route, type RouteServices, routeOf, routePaths } from "./Routes.ts"
import { callOverRpc } from "./RpcCalls.ts"

export type NodeServices = HandlerServices | RouteServices | Scope.Scope

export interface NodeRef {
  node: Context.Context<NodeServices> | undefined
}

/** The expensive parts of the server. They are created on first use, once per run of the node. */
interface NodeCalls {
  readonly node: Context.Context<NodeServices>
  readonly calls: Promise<AdminCalls>
}

const STARTING = "The node is starting or stopping. Try again in a moment."

export const makeAdminServer = (keys: AdminKeys, nodeRef: NodeRef): ((exchange: HttpExchange) => void) => {
  const guard = makeGuard(keys)
  let nodeCalls: NodeCalls | undefined
  const callsOf = (node: Context.Context<NodeServices>): NodeCalls => {
    if (nodeCalls?.node !== node) nodeCalls = { node, calls: Effect.runPromiseWith(node)(makeAdminCalls) }
    return nodeCalls
  }
  return (exchange) => {
    const handled = respond(exchange, guard, keys, nodeRef, callsOf).pipe(
      Effect.catchCause((cause) =>
        Cause.hasInterruptsOnly(cause)
          ? Effect.void
          : Effect.andThen(
              Effect.logError(`An admin request failed: ${Cause.pretty(cause)}`),
              Effect.sync(() => sendError(exchange, 500, "Defect", "Internal error. See the node's log for details."))
            )
      )
    )
    const fiber = nodeRef.node === undefined ? Effect.runFork(handled) : Effect.runForkWith(nodeRef.node)(handled)
    exchange.onClosed(() => void Effect.runFork(Fiber.interrupt(fiber)))
  }
}

/** The paths that need no admin key, because process supervisors have none. */
const PROBES: ReadonlyArray<string> = ["/health", "/ready"]

const exposureOf = (path: string, route: Route | undefined): Exposure => {
  if (PROBES.includes(path) || route?.isPublic === true) return "public"
  return path === "/metrics" ? "metrics" : "private"
}

const respond = (
  exchange: HttpExchange,
  guard: Guard,
  { generated }: AdminKeys,
  nodeRef: NodeRef,
  callsOf: (node: Context.Context<NodeServices>) => NodeCalls
): Effect.Effect<void> =>
  Effect.suspend(() => {
    const { headers } = exchange
    const path = pathOf(exchange.url)
    const route = routeOf(path)
    const rejection = guard(headers, exposureOf(path, route))
    if (rejection !== undefined) return sendFault(exchange, rejection)
    const { node } = nodeRef
    if (path === "/health") return reply(exchange, 200, { status: "up", proof: generated?.prove(headers) })
    if (path === "/ready") return readiness(exchange, node)
    if (node === undefined) return sendFault(exchange, fault(503, "Unavailable", STARTING))
    if (route !== undefined) return Effect.provideContext(route.respond(exchange), node)
    if (path === "/api") return reply(exchange, 200, listCalls())
    const call = path.startsWith("/api/") ? path.slice("/api/".length) : undefined
    if (call === undefined && path !== "/rpc") return sendFault(exchange, fault(404, "NotFound", unknown(path)))
    return Effect.flatMap(
      Effect.promise(() => callsOf(node).calls),
      (calls) => (call === undefined ? callOverRpc(exchange, calls) : callOverJson(exchange, call, calls))
    )
  })

/**
 * Responds to a readiness probe. Probes need no key, so the response lists only the kinds of problems, without the
 * messages, which name topics and files.
 */
const readiness = (exchange: HttpExchange, node: NodeRef["node"]): Effect.Effect<void> => {
  if (node === undefined) return reply(exchange, 503, { status: "starting" })
  const { all, isUnavailable } = Context.get(node, NodeHealth)
  if (all.length === 0) return reply(exchange, 200, { status: "ready" })
  const found = { node: Context.get(node, NodeConfig).nodeId, problems: [...new Set(all.map(({ kind }) => kind))] }
  return reply(exchange, isUnavailable ? 503 : 200, { status: isUnavailable ? "unavailable" : "ready", ...found })
}

/** Returns the path without the query, and without the trailing slash that some clients add. */
const pathOf = (url: string): string => url.replace(/\?.*$/s, "").replace(/(.)\/$/, "$1")

const sendFault = (exchange: HttpExchange, { status, _tag, message }: Fault): Effect.Effect<void> =>
  Effect.sync(() => sendError(exchange, status, _tag, message))

const unknown = (path: string): string => {
  const known = [...PROBES, ...routePaths(), "/api"]
  return `Unknown path ${path}. The paths are ${known.slice(0, -1).join(", ")} and ${known.at(-1)}.`
}
