/** Reaches a schema registry over HTTP. Its messages never contain credentials, not even those in a URL. */

import { registryUrlsIn } from "@chronik-effect/core/config/BrokerRegistryConfigs.ts"
import { httpCall, keepAliveAgent } from "@chronik-effect/platform/http/HttpPool.ts"
import type { ClientTls } from "@chronik-effect/platform/net/NetClient.ts"
import * as Effect from "effect/Effect"
import { type RegistryTransport, RegistryUnreachable } from "./RegistryTransport.ts"

export interface RegistryAccess {
  /** The value of the Authorization header. Default: the user and password in the URL, if it has them. */
  readonly authorization?: string | undefined
  readonly tls?: ClientTls | undefined
  /** The time for one request to one URL. */
  readonly timeoutMs?: number | undefined
  /** Whether to reuse connections. The caller must retry, because the registry may close one at any time. */
  readonly keepsAlive?: boolean
}

const TIMEOUT_MS = 10_000
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024
const MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"

/** Parses a comma-separated list, as `schema.registry.url` has it. Returns undefined if a URL is not HTTP or HTTPS. */
export const parseRegistryUrls = (text: string): ReadonlyArray<URL> | undefined => {
  const urls = registryUrlsIn(text).map((one) => URL.parse(one))
  return urls.every((url): url is URL => url !== null && /^https?:$/.test(url.protocol)) ? urls : undefined
}

/** Returns the Authorization header for `user:password`. */
export const basicAuthorization = (userInfo: string): string => `Basic ${Buffer.from(userInfo).toString("base64")}`

const authorizationIn = ({ username, password }: URL): string | undefined => {
  if (username === "") return undefined
  // Unlike `decodeURIComponent`, this accepts a percent sign that starts no escape.
  return basicAuthorization(process.getBuiltinModule("node:querystring").unescape(`${username}:${password}`))
}

const transportTo = (
  url: URL,
  { authorization = authorizationIn(url), tls, timeoutMs = TIMEOUT_MS, keepsAlive }: RegistryAccess
): RegistryTransport => {
  const agent = keepsAlive ? keepAliveAgent(url.origin) : undefined
  return ({ method, url: path, body }) => {
    const base = url.pathname.replace(/\/+$/, "")
    const unreachable = (reason: string) =>
      new RegistryUnreachable({ message: `Cannot reach the schema registry at ${url.origin}${base}: ${reason}` })
    const headers = {
      accept: `${MEDIA_TYPE}, application/json`,
      // Confluent Cloud returns a schema's GUID only with this header.
      "confluent-accept-unknown-properties": "true",
      ...(body === undefined ? {} : { "content-type": MEDIA_TYPE }),
      ...(authorization === undefined ? {} : { authorization })
    }
    const limits = { timeoutMs, responseBytesMax: RESPONSE_BYTES_MAX }
    return httpCall({ origin: url.origin, path: base + path, method, headers, body, tls, agent, ...limits }).pipe(
      Effect.mapError(({ reason }) => unreachable(reason)),
      Effect.filterOrFail(
        ({ status }) => status < 300 || status >= 400,
        ({ status }) => unreachable(`it redirects (HTTP status ${status}). Use the registry's final URL.`)
      )
    )
  }
}

/** Tries the URLs in order, and starts the next request at the one that responded. */
export const httpTransport = (urls: ReadonlyArray<URL>, access: RegistryAccess = {}): RegistryTransport => {
  const transports = urls.map((url) => transportTo(url, access))
  let first = 0
  return (request) =>
    Effect.firstSuccessOf(
      transports.map((_, attempt) => {
        const at = (first + attempt) % transports.length
        return Effect.tap(transports[at]!(request), () =>
          Effect.sync(() => {
            first = at
          })
        )
      })
    )
}
