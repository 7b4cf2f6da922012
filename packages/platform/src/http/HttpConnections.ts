/**
 * Outgoing HTTP connections, direct or through a proxy, with the rule of trust of `TrustStore.ts`. This module imports no library,
 * because a thread's program includes it.
 */
import type { Agent, ClientRequest, OutgoingHttpHeaders } from "node:http"
import type { RequestOptions } from "node:https"
import type { Duplex } from "node:stream"
import type { TLSSocket } from "node:tls"
import { type ClientTrust, caOptionOf, trustAsClient, verdictAfterHandshake } from "../net/TrustStore.ts"

/** Amazon S3 closes an idle connection after about 20 s. */
const IDLE_MS = 15_000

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

type Options = RequestOptions & { readonly ended?: AbortSignal | undefined }
type TunnelError = NodeJS.ErrnoException & { readonly statusCode?: number; readonly proxyTunnelTimeout?: number }

export const moduleFor = (origin: string): Pick<typeof import("node:http"), "Agent" | "request"> =>
  origin.startsWith("https:") ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http")

/** Applies the rule of trust to a new connection, if that has TLS. */
const trustIfSecure = (socket: Duplex, trust: ClientTrust): void => {
  if ((socket as Partial<TLSSocket>).authorized === false) trustAsClient(socket as TLSSocket, trust)
}

/** Applies the rule of trust to the request's connection, if that is a new one with TLS. */
export const trusting = (request: ClientRequest, trust: ClientTrust): ClientRequest =>
  request.once("socket", (socket) => {
    if (!request.reusedSocket) trustIfSecure(socket, trust)
  })

/** Node has one code for every way in which a proxy can fail to open a tunnel. */
const withOwnCode = (error: TunnelError): Error => {
  if (error.code !== "ERR_PROXY_TUNNEL") return error
  const code = error.statusCode ? `proxy-${error.statusCode}` : error.proxyTunnelTimeout ? "timeout" : "ECONNRESET"
  return Object.assign(error, { code })
}

/**
 * Node hands over a tunnel only after its TLS handshake, and closes none for a request that has failed or ended. So the certificate
 * gets its verdict here, before a request can use the tunnel.
 */
const guardTunnels = (agent: Agent, trust: ClientTrust): void => {
  const open = agent.createConnection.bind(agent)
  agent.createConnection = (options: Options, done): undefined => {
    // The agent's timeout is meant for idle connections, but Node would also apply it to the wait for the proxy.
    const toProxy = open({ ...options, rejectUnauthorized: false, timeout: 0 } as Options, (failure, tunnel) => {
      const error = failure ? withOwnCode(failure) : verdictAfterHandshake(tunnel as TLSSocket, options.host!, trust)
      if (error !== null) tunnel.destroy()
      done?.(error, tunnel)
    })!
    trustIfSecure(toProxy, trust)
    options.ended?.addEventListener("abort", () => toProxy.destroy())
  }
}

const makeAgent = (origin: string, proxy: URL | undefined, trust: ClientTrust): Agent => {
  const kept = { keepAlive: true, maxFreeSockets: 16, timeout: IDLE_MS }
  if (proxy === undefined) return new (moduleFor(origin).Agent)(kept)
  // Node would store the proxy's TLS session as that of the server, and checks no host name in a resumed session.
  const proxied = { ...kept, proxyEnv: { http_proxy: proxy.href, https_proxy: proxy.href }, maxCachedSessions: 0 }
  const agent = new (moduleFor(origin).Agent)(proxied)
  if (origin.startsWith("https:")) guardTunnels(agent, trust)
  return agent
}

/** `ca` has PEM certificates to trust in addition to Node's. */
export const makeConnections = (ca?: string): Connections => {
  const trust: ClientTrust = { authorities: ca, keepsDefaults: true }
  const context = ca && { secureContext: process.getBuiltinModule("node:tls").createSecureContext(caOptionOf(trust)) }
  const agents = new Map<string, Agent>()
  return {
    request: ({ origin, path, method, headers, proxy }, ended) => {
      const route = `${origin.startsWith("https:")} ${proxy}`
      const agent = agents.getOrInsertComputed(route, () => makeAgent(origin, proxy, trust))
      const options: Options = { path, method, headers, agent, ended, ...context }
      return trusting(moduleFor(origin).request(origin, options), trust)
    },
    close: () => {
      for (const agent of agents.values()) agent.destroy()
    }
  }
}
