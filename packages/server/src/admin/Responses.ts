/** Helpers for the plain JSON responses of the admin port. */
import { Effect } from "effect"
import type { HttpExchange } from "../io/HttpPort.ts"

/** `no-store`, because responses describe the current state. `nosniff`, so that no browser renders them as a page. */
const HEADERS = {
  "content-type": "application/json; charset=utf-8",
  "cache-control": "no-store",
  "x-content-type-options": "nosniff"
}

export const json = (value: unknown): string => `${JSON.stringify(value)}\n`

export const reply = (exchange: HttpExchange, status: number, value: unknown): Effect.Effect<void> =>
  Effect.sync(() => {
    exchange.begin(status, HEADERS)
    exchange.end(json(value))
  })

/** Sends an error response. If the response has already started, it only ends it. */
export const sendError = (exchange: HttpExchange, status: number, tag: string, message: string): void => {
  if (exchange.headersSent()) return exchange.end()
  exchange.begin(status, status === 401 ? { ...HEADERS, "www-authenticate": "Bearer" } : HEADERS)
  exchange.end(json({ _tag: tag, message }))
}

/** The headers of an NDJSON response. */
export const LINES = { ...HEADERS, "content-type": "application/x-ndjson; charset=utf-8" }

/** An error response, with its HTTP status. */
export interface Fault {
  readonly status: number
  readonly _tag: string
  readonly message: string
}

export const fault = (status: number, _tag: string, message: string): Fault => ({ status, _tag, message })
