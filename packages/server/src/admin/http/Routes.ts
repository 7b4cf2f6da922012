/** The pages of the admin port other than the admin calls: health probes, metrics and the web console. */
import { Context, Effect } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import * as HttpServerResponse from "effect/http/HttpServerResponse"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { type RegistryHealth, RegistryPort } from "../../network/RegistryPort.ts"
import { CONTENT_TYPE } from "../../observe/MetricPage.ts"
import { NodeHealth } from "../../observe/NodeHealth.ts"
import { type Fault, fault, HEADERS, reply } from "../calls/Responses.ts"
import { type MetricServices, metricsText } from "../metrics/Metrics.ts"

type Response = HttpServerResponse.HttpServerResponse

const isGated = (node: Context.Context<NodeConfig>): boolean => Context.get(node, NodeConfig).gate?.isReady === false

/**
 * Responds to a readiness probe. Probes need no key, so the response lists only the kinds of problems, without the
 * messages, which name topics and files.
 */
export const readiness = (
  node: Context.Context<NodeConfig | NodeHealth> | undefined,
  registry: RegistryHealth = "readable"
): Response => {
  if (node === undefined || isGated(node)) return reply({ status: "starting" }, 503)
  const { all, isUnavailable, isCatchingUp } = Context.get(node, NodeHealth)
  if (isCatchingUp && !isUnavailable) return caughtUp(node)
  const problems = [
    ...new Set(all.map(({ kind }) => kind)),
    ...(registry === "readable" ? [] : ["registry-unavailable"])
  ]
  if (problems.length === 0) return reply({ status: "ready" })
  // With `awaits-nodes`, the nodes that have the topic may start only after this one is ready.
  const isReady = !isUnavailable && registry !== "unreadable"
  const found = { node: Context.get(node, NodeConfig).nodeId, problems }
  return reply({ status: isReady ? "ready" : "unavailable", ...found }, isReady ? 200 : 503)
}

/** Asks the schema registry only if the node is otherwise ready, because that can take a moment. */
export const readinessWithRegistry = (
  node: Context.Context<NodeConfig | NodeHealth | RegistryPort> | undefined
): Effect.Effect<Response> => {
  const [response, registry] = [readiness(node), node && Context.get(node, RegistryPort)]
  if (registry === undefined || response.status !== 200) return Effect.succeed(response)
  return Effect.map(registry.probe, (health) => readiness(node, health))
}

/**
 * Responds to the probe that gates a rolling update. Unlike `readiness`, it keeps passing until the node stops, so that a
 * problem that all nodes share does not take all of them away from their clients.
 */
export const caughtUp = (node: Context.Context<NodeConfig | NodeHealth> | undefined): Response => {
  if (node === undefined || isGated(node)) return reply({ status: "starting" }, 503)
  const { isCatchingUp } = Context.get(node, NodeHealth)
  return isCatchingUp ? reply({ status: "catching-up" }, 503) : reply({ status: "caught-up" })
}

export const metricsPage: Effect.Effect<Response, never, MetricServices> = metricsText.pipe(
  Effect.map((page) => HttpServerResponse.text(page, { headers: HEADERS, contentType: CONTENT_TYPE })),
  Effect.withTracerEnabled(false)
)

/** The console loads nothing from other origins, cannot be framed, and submits no forms. */
const CONSOLE_HEADERS = {
  "cache-control": "no-cache",
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff"
}

const CONSOLE_TYPES: Readonly<Record<string, string>> = {
  "/": "text/html",
  "/console/console.js": "text/javascript",
  "/console/console.css": "text/css",
  "/console/icon.svg": "image/svg+xml"
}

/** Serves a file of the web console. The files are the same for every node; all data comes from admin calls. */
export const consoleFile = Effect.fnUntraced(function* (request: HttpServerRequest): Effect.fn.Return<Response, Fault> {
  const path = pathOf(request)
  if (!Object.hasOwn(CONSOLE_TYPES, path)) {
    return yield* Effect.fail(fault(404, "NotFound", `The console has no file ${path}.`))
  }
  const files = yield* Effect.promise(async () => (await import("./ConsoleFiles.ts")).consoleFiles())
  const contentType = `${CONSOLE_TYPES[path]}; charset=utf-8`
  return HttpServerResponse.text(files[path]!, { headers: CONSOLE_HEADERS, contentType })
})

/** Returns the path without the query, and without the trailing slash that some clients add. */
export const pathOf = ({ url }: HttpServerRequest): string => url.replace(/\?.*$/s, "").replace(/(.)\/$/, "$1")
