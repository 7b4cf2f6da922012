/**
 * The admin client of the command line. It sends its requests with `node:http`, which loads faster than `fetch` and
 * accepts additional CAs.
 *
 * The package has it as a bundle of its own (`packages/cli/build/Admin.ts`). In the program's bundle, most of `effect` is in the
 * broker's chunk, which `top` and `trace` would then have to load.
 */
import type { TLSSocket } from "node:tls"
import { CLUSTER_HEADER } from "@chronik-effect/core/admin/Headers.ts"
import { type ClientTls, tlsOptionsOf } from "@chronik-effect/platform/net/NetClient.ts"
import { trustAsClient } from "@chronik-effect/platform/net/TrustStore.ts"
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type { HttpClient } from "effect/http/HttpClient"
import * as Scope from "effect/Scope"
import type { AdminApi, AdminOptions } from "./api/AdminApi.ts"
import { makePromised } from "./client/Promised.ts"
import { makeTestingClient, type TestingApi } from "./client/TestingClient.ts"
import { overHttp } from "./transport/Http.ts"

export { isAdminError } from "./api/Guards.ts"
export { DEFAULT_ADDRESS } from "./transport/Http.ts"

type Identity = number | null | undefined | string

/** Clients that share one pool of connections. */
export interface NodeClients {
  readonly connect: (options: AdminOptions) => AdminApi
  readonly connectTesting: (options: AdminOptions) => TestingApi
  /**
   * Asks a port, without credentials, which node of the cluster it is. Returns the id, null if it is none of them,
   * undefined if it does not say, or why it does not respond.
   */
  readonly identify: (url: string, clusterId: string, signal: AbortSignal) => Promise<Identity>
  /** Closes the connections. */
  readonly close: () => Promise<void>
}

/** `tls` applies to HTTPS. Without it, Node's own CAs are trusted. */
export function openClients(tls: ClientTls = {}): NodeClients {
  const scope = Scope.makeUnsafe()
  const http = NodeHttpClient.makeNodeHttp.pipe(
    Effect.provideServiceEffect(NodeHttpClient.HttpAgent, makeAgents(tls)),
    Scope.provide(scope),
    Effect.runSync
  )
  return {
    connect: (options) => makePromised(overHttp(options, http), options.timeoutMs),
    connectTesting: (options) => makeTestingClient(overHttp(options, http)),
    identify: (url, clusterId, signal) =>
      Effect.runPromise(identify(http, url, clusterId), { signal }).catch(() => "it does not respond"),
    close: () => Effect.runPromise(Scope.close(scope, Exit.void))
  }
}

const identify = (http: HttpClient, url: string, clusterId: string): Effect.Effect<Identity> =>
  http.get(`${url}/health`, { headers: { [CLUSTER_HEADER]: clusterId } }).pipe(
    Effect.flatMap((response) => response.json),
    Effect.match({
      onSuccess: (body): Identity => {
        const { status, node } = Object(body)
        if (status !== "up") return "it is no admin port, or rejects this host name"
        return node === undefined || typeof node === "number" ? node : null
      },
      onFailure: ({ reason }) => {
        if (reason._tag !== "TransportError") return "it is no admin port"
        const code = String(Object(reason.cause).code ?? "no response")
        return `${url.startsWith("https:") ? "no connection with TLS" : "no connection"} (${code})`
      }
    })
  )

/** A node of 0.2.0 closes a connection that is idle for 5 s. The client closes it earlier, so that no request races with that. */
const AGENT = { keepAlive: true, timeout: 4_000 }

const makeAgents = (trust: ClientTls) =>
  Effect.map(NodeHttpClient.makeAgent({ ...AGENT, ...tlsOptionsOf(trust) }), (agents) => {
    const connect = agents.https.createConnection.bind(agents.https)
    agents.https.createConnection = (options) => trustAsClient(connect(options) as TLSSocket, trust)
    return agents
  })
