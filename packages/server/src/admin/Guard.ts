/**
 * Access control for the admin port.
 *
 * A web page from another origin must not control a broker through the user's browser. The guard therefore rejects
 * requests whose `Origin` or `Sec-Fetch-Site` header shows another origin. Without a configured admin key, it also
 * rejects a `Host` other than loopback, which indicates DNS rebinding.
 *
 * If an admin key is configured, requests must present it. Without a configured key, the command line ensures that the
 * port listens only on loopback, even if the node generates its own keys.
 */

import { keyedHash, nonce, sameHash } from "@chronik-effect/client/io/Secret.ts"
import type { Headers } from "effect/http/Headers"
import type { AdminSetting } from "../config/NodeConfig.ts"
import { type Fault, fault } from "./Responses.ts"

/** The loopback host names. */
const LOOPBACK_HOST = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$/i

const forbidden = (message: string): Fault => fault(403, "Forbidden", message)

/**
 * Returns the host of an origin. The scheme is ignored, because the page may be served over https by a proxy that
 * terminates TLS.
 */
const hostOf = (origin: string): string => origin.replace(/^https?:\/\//, "")

/**
 * Returns whether the user is following a link. That is safe for a public page, because the linking site cannot read
 * the response.
 */
const followsLink = (headers: Headers): boolean =>
  headers.origin === undefined && headers["sec-fetch-mode"] === "navigate" && headers["sec-fetch-dest"] === "document"

const rejectCrossOrigin = (headers: Headers, isPublic: boolean): Fault | undefined => {
  if (isPublic && followsLink(headers)) return undefined
  const { host, origin } = headers
  const site = headers["sec-fetch-site"]
  if (site === "cross-site" || site === "same-site" || (origin !== undefined && hostOf(origin) !== host)) {
    return forbidden(`Cross-origin requests from ${origin ?? "another site"} are not allowed.`)
  }
  return undefined
}

/**
 * The access level of a path. `metrics` needs a key only if the operator has set one, so a generated key does not lock
 * out a local Prometheus.
 */
export type Exposure = "public" | "metrics" | "private"

export type Guard = (headers: Headers, exposure: Exposure) => Fault | undefined

export type AdminKeys = Pick<AdminSetting, "key" | "metricsKey" | "generated">

export const makeGuard = ({ key, metricsKey, generated }: AdminKeys): Guard => {
  const salt = nonce()
  const hashOf = (text: Uint8Array) => keyedHash(salt, text)
  const expected = (key === undefined ? generated?.accepted : [key])?.map(hashOf)
  const where =
    key === undefined ? " The node generated the key: see admin.key in its data directory, or its startup output." : ""
  const rejectWrongKey = (headers: Headers): Fault | undefined => {
    if (expected === undefined) return undefined
    const given = /^Bearer +(\S+) *$/i.exec(headers.authorization ?? "")?.[1]
    const hash = hashOf(new TextEncoder().encode(given))
    if (given !== undefined && expected.some((one) => sameHash(hash, one))) return undefined
    const message =
      given === undefined
        ? "This node requires its admin key. Pass it with --admin-key-file, or in the header Authorization: " +
          `Bearer KEY.${where}`
        : "This is not the admin key of this node."
    return fault(401, "Unauthorized", message)
  }
  return (headers, exposure) => {
    const page = rejectCrossOrigin(headers, exposure === "public")
    if (page !== undefined) return page
    if (key === undefined && !LOOPBACK_HOST.test(headers.host ?? "")) {
      return forbidden(
        `The request's Host header is "${headers.host ?? ""}", but without --admin-key-file the admin port ` +
          "accepts only localhost."
      )
    }
    if (exposure === "metrics" && metricsKey !== undefined) {
      const given = hashOf(new TextEncoder().encode(/^Bearer +(\S+) *$/i.exec(headers.authorization ?? "")?.[1]))
      const isAccepted = [hashOf(metricsKey), ...(expected ?? [])].some((one) => sameHash(given, one))
      return isAccepted ? undefined : fault(401, "Unauthorized", "/metrics requires the metrics key or the admin key.")
    }
    const needsKey = exposure === "private" || (exposure === "metrics" && key !== undefined)
    return needsKey ? rejectWrongKey(headers) : undefined
  }
}
