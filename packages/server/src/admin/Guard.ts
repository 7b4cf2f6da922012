/**
 * Who may ask on the admin port.
 *
 * A web page of another origin must not steer a broker through its reader's browser: such requests carry an `Origin`, a
 * `Sec-Fetch-Site` or, when a foreign name was made to point at this machine, a `Host` that is not ours. Where a key is set, it is
 * asked for; without one the port listens on the loopback interface only, which the command line sees to. That includes a port
 * with generated keys.
 */
import type { AdminSetting } from "../config/NodeConfig.ts"
import { keyedHash, nonce, sameHash } from "../io/Secret.ts"

export interface Refusal {
  readonly status: number
  readonly _tag: "Forbidden" | "Unauthorized"
  readonly message: string
}

type Headers = Readonly<Record<string, string | ReadonlyArray<string> | undefined>>

/** Names by which this machine calls itself. */
const OWN_HOST = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$/i

const forbidden = (message: string): Refusal => ({ status: 403, _tag: "Forbidden", message })

/** With a proxy before the port that speaks TLS, the page came by https. */
const hostOf = (origin: string | ReadonlyArray<string>): string => String(origin).replace(/^https?:\/\//, "")

/** Somebody follows a link to a page that is the same for all: what it links from cannot see what comes. */
const followsLink = (headers: Headers): boolean =>
  headers.origin === undefined && headers["sec-fetch-mode"] === "navigate" && headers["sec-fetch-dest"] === "document"

const foreignPage = (headers: Headers, isPublic: boolean): Refusal | undefined => {
  if (isPublic && followsLink(headers)) return undefined
  const { host, origin } = headers
  const site = headers["sec-fetch-site"]
  if (site === "cross-site" || site === "same-site" || (origin !== undefined && hostOf(origin) !== host)) {
    return forbidden(`A web page of ${origin ?? "another site"} may not talk to this node.`)
  }
  return undefined
}

/** `metrics` need a key only if the operator has set one, so a generated key does not stop a local Prometheus. */
export type Exposure = "public" | "metrics" | "private"

export type Guard = (headers: Headers, exposure: Exposure) => Refusal | undefined

export type AdminKeys = Pick<AdminSetting, "key" | "generated">

export const makeGuard = ({ key, generated }: AdminKeys): Guard => {
  const salt = nonce()
  const hashOf = (text: Uint8Array) => keyedHash(salt, text)
  const expected = (key === undefined ? generated?.accepted : [key])?.map(hashOf)
  const where =
    key === undefined ? " The node generated it: see admin.key in its data directory, or its start report." : ""
  const wrongKey = (headers: Headers): Refusal | undefined => {
    if (expected === undefined) return undefined
    const given = /^Bearer +(\S+) *$/i.exec(String(headers.authorization ?? ""))?.[1]
    const hash = hashOf(new TextEncoder().encode(given))
    if (given !== undefined && expected.some((one) => sameHash(hash, one))) return undefined
    const message =
      given === undefined
        ? `This node asks for its admin key: give it with --admin-key-file, or as the header Authorization: Bearer KEY.${where}`
        : "This is not the admin key of this node."
    return { status: 401, _tag: "Unauthorized", message }
  }
  return (headers, exposure) => {
    const page = foreignPage(headers, exposure === "public")
    if (page !== undefined) return page
    if (key === undefined && !OWN_HOST.test(String(headers.host ?? ""))) {
      return forbidden(
        `The admin port was asked for as "${headers.host ?? ""}", and without --admin-key-file it answers to localhost only.`
      )
    }
    const needsKey = exposure === "private" || (exposure === "metrics" && key !== undefined)
    return needsKey ? wrongKey(headers) : undefined
  }
}
