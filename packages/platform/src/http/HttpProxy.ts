/**
 * Outgoing HTTP connections, direct or through the proxy of `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. The oldest supported
 * Node has no proxy support. This module imports no library, because a thread's program includes it.
 */
import type { ClientRequest, OutgoingHttpHeaders } from "node:http"
import type { RequestOptions } from "node:https"
import { isIP } from "node:net"
import type { Duplex } from "node:stream"
import type { ConnectionOptions, TLSSocket } from "node:tls"
import { type ClientTrust, caOptionOf, trustAsClient } from "../net/TrustStore.ts"

export type Variables = Readonly<Record<string, string | undefined>>

export interface HttpProxy {
  /** Messages name the variable, because its value may contain a password. */
  readonly variable: string
  /** Undefined if the value is not an HTTP or HTTPS URL. */
  readonly url: URL | undefined
  /** False for a loopback address, unless `NODE_USE_ENV_PROXY` asks for Node's rules, which make no such exception. */
  readonly isPreferred: boolean
}

/** Amazon S3 closes an idle connection after about 20 s. */
const IDLE_MS = 15_000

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

export const proxyFor = (origin: string, variables: Variables): HttpProxy | undefined => {
  const names = origin.startsWith("https:") ? ["https_proxy", "HTTPS_PROXY"] : ["http_proxy", "HTTP_PROXY"]
  const variable = names.find((name) => variables[name]?.trim())
  if (variable === undefined) return undefined
  const target = new URL(origin)
  if (isListed(target, variables.no_proxy || variables.NO_PROXY || "")) return undefined
  const text = variables[variable]!.trim()
  const url = URL.parse(text.includes("://") ? text : `http://${text}`)
  return {
    variable,
    url: url !== null && /^https?:$/.test(url.protocol) ? url : undefined,
    isPreferred: variables.NODE_USE_ENV_PROXY === "1" || !isListed(target, "localhost,127.0.0.0/8,::1,0.0.0.0")
  }
}

export interface Outgoing {
  readonly origin: string
  /** The escaped path and the query. */
  readonly path: string
  readonly method: string
  readonly headers: OutgoingHttpHeaders
  readonly proxy?: URL | undefined
}

export interface Connections {
  /** `ended` closes a tunnel that is not ready yet. If a proxy rejects a tunnel, the error's code is `proxy-STATUS`. */
  readonly request: (outgoing: Outgoing, ended?: AbortSignal) => ClientRequest
  readonly close: () => void
}

type TunnelOptions = RequestOptions &
  Pick<ConnectionOptions, "secureContext"> & {
    readonly connect: () => ClientRequest
    readonly ended: AbortSignal | undefined
    readonly trust: ClientTrust
  }

const openTunnel = (options: RequestOptions, done?: (error: Error | null, socket: Duplex) => void): undefined => {
  const { connect, ended, host, servername, secureContext, trust } = options as TunnelOptions
  const fail = done as (error: Error) => void
  const request = connect().on("error", fail)
  request.end().on("connect", ({ statusCode }, socket) => {
    if (statusCode === 200) {
      const settings = { socket, host: host!, servername, secureContext, signal: ended }
      const secure = trustAsClient(process.getBuiltinModule("node:tls").connect(settings), trust).on("error", fail)
      // Node 22 closes a request's socket if it has unread bytes, even if they belong to the handshake.
      return void secure.once("secureConnect", () => done?.(null, secure))
    }
    socket.destroy()
    fail(Object.assign(new Error("The proxy rejected the tunnel."), { code: `proxy-${statusCode}` }))
  })
}

const proxyOptions = ({ hostname, username, password }: URL, headers: OutgoingHttpHeaders): RequestOptions => {
  const login = Buffer.from(process.getBuiltinModule("node:querystring").unescape(`${username}:${password}`))
  return {
    // Node would otherwise check the proxy's certificate against the Host header.
    servername: isIP(bare(hostname)) === 0 ? hostname : "",
    headers: { ...headers, ...(login.length > 1 && { "proxy-authorization": `Basic ${login.toString("base64")}` }) }
  }
}

/** Applies the rule of trust to the request's connection, if that is a new one with TLS. */
export const trusting = (request: ClientRequest, trust: ClientTrust): ClientRequest =>
  request.once("socket", (socket) => {
    if (!request.reusedSocket && (socket as Partial<TLSSocket>).authorized === false)
      trustAsClient(socket as TLSSocket, trust)
  })

/** `ca` has PEM certificates to trust in addition to Node's. */
export const makeConnections = (ca?: string): Connections => {
  const tls = process.getBuiltinModule("node:tls")
  const trust: ClientTrust = { authorities: ca, keepsDefaults: true }
  const context = ca ? { secureContext: tls.createSecureContext(caOptionOf(trust)) } : {}
  const [http, https] = [process.getBuiltinModule("node:http"), process.getBuiltinModule("node:https")]
  const kept = { keepAlive: true, maxFreeSockets: 16, timeout: IDLE_MS }
  const [plain, secure, tunnels] = [new http.Agent(kept), new https.Agent(kept), new https.Agent(kept)]
  tunnels.createConnection = openTunnel
  const send = (origin: string, options: RequestOptions): ClientRequest =>
    origin.startsWith("https:")
      ? trusting(https.request(origin, { agent: secure, ...context, ...options }), trust)
      : http.request(origin, { agent: plain, ...options })
  return {
    request: ({ origin, path, method, headers, proxy }, signal) => {
      if (proxy === undefined) return send(origin, { path, method, headers })
      const target = new URL(origin)
      if (target.protocol === "http:") {
        const options = proxyOptions(proxy, { host: target.host, ...headers })
        return send(proxy.origin, { ...options, path: origin + path, method })
      }
      const host = `${target.hostname}:${portOf(target)}`
      const connect = (): ClientRequest =>
        send(proxy.origin, { ...proxyOptions(proxy, { host }), path: host, method: "CONNECT", agent: false, signal })
      const options: TunnelOptions = { path, method, headers, agent: tunnels, connect, ended: signal, trust }
      return send(origin, options)
    },
    close: () => {
      for (const agent of [plain, secure, tunnels]) agent.destroy()
    }
  }
}
