/**
 * Access control for the admin port.
 *
 * A web page from another origin must not control a broker through the user's browser. The guard therefore rejects
 * requests whose `Origin` or `Sec-Fetch-Site` header shows another origin. Without a configured admin key, it also
 * rejects a `Host` other than loopback, which indicates DNS rebinding.
 *
 * If the node has an admin key, requests must present it or a user's credentials. Beyond loopback, the command line
 * ensures that there is a key, and a generated key counts as a configured one.
 */

import { keyedHash, nonce, sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import type { Headers } from "effect/http/Headers"
import type { AdminSetting } from "../../config/NodeSettings.ts"
import { isLoopback } from "../../network/AdminPort.ts"
import { isForeignHost } from "../../network/HostCheck.ts"
import { type Fault, fault } from "../calls/Responses.ts"

/** The loopback host names. */
const LOOPBACK_HOST = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$/i

const forbidden = (_tag: "origin-not-allowed" | "host-not-allowed", message: string): Fault =>
  fault(403, "Forbidden", message, { _tag })

const unauthorized = (_tag: "key-required" | "key-rejected", message: string): Fault =>
  fault(401, "Unauthorized", message, { _tag })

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

/** The console sends this header. A browser lets no other origin send it, because the port approves no preflight. */
const CONSOLE_HEADER = "x-chronik-console"

const rejectCrossOrigin = (headers: Headers, isPublic: boolean, hasKey: boolean): Fault | undefined => {
  if (isPublic && followsLink(headers)) return undefined
  const { host, origin, "sec-fetch-site": site } = headers
  const crossOrigin = forbidden(
    "origin-not-allowed",
    `Cross-origin requests from ${origin ?? "another site"} are not allowed.`
  )
  if (site === "cross-site" || site === "same-site") return crossOrigin
  if (origin === undefined || hostOf(origin) === host) return undefined
  // Browsers send `Sec-Fetch-Site` only over HTTPS and to localhost.
  if (origin === "null" || (site !== "same-origin" && headers[CONSOLE_HEADER] === undefined)) return crossOrigin
  // A proxy has replaced `Host`, so only the origin can show DNS rebinding. With HTTPS, the certificate prevents it.
  if (hasKey || origin.startsWith("https://") || !isForeignHost(hostOf(origin), [])) return undefined
  return forbidden(
    "origin-not-allowed",
    `The admin port has no key, so it rejects ${origin}, which could be DNS rebinding. Start the node with ` +
      "--admin-key-file, or let the proxy use HTTPS."
  )
}

/** The access level of a path. `metrics` is like `private`, except that the metrics key opens it too. */
export type Exposure = "public" | "metrics" | "private"

/** Returns the rejection of a request, if any. With status 401, the request lacks a key, but may be a user's. */
export type Guard = (headers: Headers, exposure: Exposure) => Fault | undefined

export type AdminKeys = Partial<Pick<AdminSetting, "host" | "key" | "metricsKey" | "generated">>

export const makeGuard = ({ host = "localhost", key, metricsKey, generated }: AdminKeys): Guard => {
  const salt = nonce()
  const hashOf = (text: Uint8Array) => keyedHash(salt, text)
  const ofAdmin = (key === undefined ? (generated?.accepted ?? []) : [key]).map(hashOf)
  const ofMetrics = metricsKey === undefined ? [] : [hashOf(metricsKey)]
  const isLocal = key === undefined && (generated === undefined || isLoopback(host))
  const isClosed = ofAdmin.length > 0
  const needsKey = { public: false, metrics: isClosed || metricsKey !== undefined, private: isClosed }
  const where =
    key === undefined ? " The node generated the key: see admin.key in its data directory, or its startup output." : ""
  const keyProblem = (headers: Headers, exposure: Exposure): Fault | undefined => {
    const given = /^Bearer +(\S+) *$/i.exec(headers.authorization ?? "")?.[1]
    const hash = hashOf(new TextEncoder().encode(given))
    const isGiven = (one: Uint8Array): boolean => given !== undefined && sameHash(hash, one)
    if (ofAdmin.some(isGiven)) return undefined
    if (ofMetrics.some(isGiven)) {
      return exposure === "metrics" ? undefined : unauthorized("key-rejected", "The metrics key opens only /metrics.")
    }
    const tag = given === undefined ? "key-required" : "key-rejected"
    if (exposure === "metrics") {
      return unauthorized(
        tag,
        "/metrics requires the metrics key or the admin key, in the header Authorization: Bearer KEY, or a user." +
          (metricsKey === undefined ? " To give Prometheus a key, start the node with --metrics-key-file." : "")
      )
    }
    return unauthorized(
      tag,
      given === undefined
        ? "This node requires its admin key or a user. Pass --admin-key-file or --user, or send the header " +
            `Authorization: Bearer KEY, or Basic credentials.${where}`
        : "This is not the admin key of this node."
    )
  }
  return (headers, exposure) => {
    const page = rejectCrossOrigin(headers, exposure === "public", needsKey.private)
    if (page !== undefined) return page
    if (isLocal && !LOOPBACK_HOST.test(headers.host ?? "")) {
      return forbidden(
        "host-not-allowed",
        `The request's Host header is "${headers.host ?? ""}", but without --admin-key-file the admin port ` +
          "accepts only localhost."
      )
    }
    return needsKey[exposure] ? keyProblem(headers, exposure) : undefined
  }
}
