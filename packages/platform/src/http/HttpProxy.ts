/**
 * Chooses the proxy for a request from `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. Node's own choice would ignore CIDR ranges,
 * a domain's subdomains, and a proxy without a scheme.
 */
import { isIP } from "node:net"

export type Variables = Readonly<Record<string, string | undefined>>

export interface HttpProxy {
  /** Messages never quote its value, which may contain a password. */
  readonly variable: string
  /** Undefined if the value is not an HTTP or HTTPS URL. */
  readonly url: URL | undefined
}

const LOOPBACK = "localhost,127.0.0.0/8,::1,0.0.0.0"

const bare = (host: string): string => host.replace(/^\[|\]$|\.$/g, "")
const portOf = (url: URL): string => url.port || (url.protocol === "https:" ? "443" : "80")

const isInRange = (host: string, range: string): boolean => {
  const [family, bitsMax] = isIP(host) === 6 ? (["ipv6", 128] as const) : (["ipv4", 32] as const)
  const [, address = "", bits = bitsMax] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? []
  if (isIP(address) !== isIP(host) || Number(bits) > bitsMax) return false
  const list = new (process.getBuiltinModule("node:net").BlockList)()
  list.addSubnet(address, Number(bits), family)
  return list.check(host, family)
}

/** An entry is `*`, a domain with its subdomains, an address or a CIDR range, with an optional port. */
const isListed = (url: URL, list: string): boolean =>
  list.split(/[\s,]+/).some((entry) => {
    const [, name = entry, port = portOf(url)] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
    const [host, pattern] = [bare(url.hostname), bare(name.toLowerCase()).replace(/^\*?\./, "")]
    if (port !== portOf(url)) return false
    return pattern === "*" || (isIP(host) === 0 ? `.${host}`.endsWith(`.${pattern}`) : isInRange(host, pattern))
  })

const proxyUrlOf = (text: string): URL | undefined => {
  const url = URL.parse(text.includes("://") ? text : `http://${text}`)
  // A slash in a password would make the login look like the host.
  if (url === null || !/^https?:$/.test(url.protocol) || (url.pathname + url.search + url.hash).includes("@"))
    return undefined
  // Node's agent throws if a percent sign starts no escape sequence.
  for (const part of ["username", "password"] as const)
    url[part] = encodeURIComponent(process.getBuiltinModule("node:querystring").unescape(url[part]))
  return url
}

/** A loopback address gets no proxy, unless `NODE_USE_ENV_PROXY` asks for Node's rules, which make no such exception. */
export const proxyFor = (origin: string, variables: Variables): HttpProxy | undefined => {
  const names = origin.startsWith("https:") ? ["https_proxy", "HTTPS_PROXY"] : ["http_proxy", "HTTP_PROXY"]
  const variable = names.find((name) => variables[name]?.trim())
  if (variable === undefined) return undefined
  const target = new URL(origin)
  if (isListed(target, variables.no_proxy || variables.NO_PROXY || "")) return undefined
  if (variables.NODE_USE_ENV_PROXY !== "1" && isListed(target, LOOPBACK)) return undefined
  return { variable, url: proxyUrlOf(variables[variable]!.trim()) }
}
