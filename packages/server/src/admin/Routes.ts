/**
 * The routes of the admin port other than the admin calls: the metrics page and the web console.
 *
 * Routes are available only while the node serves clients. A route imports expensive modules on first use.
 */
import { Effect } from "effect"
import type { HttpExchange } from "../io/HttpPort.ts"
import { CONTENT_TYPE } from "../observe/MetricPage.ts"
import { type MetricServices, metricsText } from "./metrics/Metrics.ts"
import { sendError } from "./Responses.ts"

export interface Route {
  /** Whether the route needs no admin key, because it reveals nothing about this node. */
  readonly isPublic?: boolean
  readonly respond: (exchange: HttpExchange) => Effect.Effect<void, never, RouteServices>
}

/** The node services that the routes require. */
export type RouteServices = MetricServices

const METRIC_HEADERS = {
  "content-type": CONTENT_TYPE,
  "cache-control": "no-store",
  "x-content-type-options": "nosniff"
}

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

/** The web console. Its files are the same for every node; all data comes from admin calls. */
const console: Route = {
  isPublic: true,
  respond: (exchange) =>
    Effect.map(
      Effect.promise(async () => (await import("./ConsoleFiles.ts")).consoleFiles()),
      (files) => {
        const path = exchange.url.replace(/\?.*$/s, "")
        const type = Object.hasOwn(CONSOLE_TYPES, path) ? CONSOLE_TYPES[path] : undefined
        if (type === undefined) return sendError(exchange, 404, "NotFound", `The console has no file ${path}.`)
        exchange.begin(200, { ...CONSOLE_HEADERS, "content-type": `${type}; charset=utf-8` })
        exchange.end(files[path])
      }
    )
}

const metrics: Route = {
  respond: (exchange) =>
    Effect.map(metricsText, (page) => {
      exchange.begin(200, METRIC_HEADERS)
      exchange.end(page)
    })
}

/** The routes by path. A path that ends with `/` also matches everything below it. */
const ROUTES: Readonly<Record<string, Route>> = {
  "/": console,
  "/console/": console,
  "/metrics": metrics
}

export const routeOf = (path: string): Route | undefined => {
  if (Object.hasOwn(ROUTES, path)) return ROUTES[path]
  const parent = Object.keys(ROUTES).find((route) => route !== "/" && route.endsWith("/") && path.startsWith(route))
  return parent === undefined ? undefined : ROUTES[parent]
}

export const routePaths = (): ReadonlyArray<string> => Object.keys(ROUTES)
