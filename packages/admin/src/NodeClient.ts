/**
 * The admin client of the command line. It sends its requests with `node:http`, which loads faster than `fetch` and
 * accepts additional CAs.
 *
 * The package has it as a bundle of its own (`packages/cli/build/Admin.ts`). In the program's bundle, most of `effect` is in the
 * broker's chunk, which `top` and `trace` would then have to load.
 */
import type { TLSSocket } from "node:tls"
import { type ClientTrust, caOptionOf, trustAsClient } from "@chronik-effect/platform/net/TrustStore.ts"
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import type { AdminApi, AdminOptions } from "./api/AdminApi.ts"
import { makePromised } from "./client/Promised.ts"
import { makeTestingClient, type TestingApi } from "./client/TestingClient.ts"
import { overHttp } from "./transport/Http.ts"

export { isAdminError } from "./api/Guards.ts"
export { DEFAULT_ADDRESS } from "./transport/Http.ts"

/** Clients that share one pool of connections. */
export interface NodeClients {
  readonly connect: (options: AdminOptions) => AdminApi
  readonly connectTesting: (options: AdminOptions) => TestingApi
  /** Closes the connections. */
  readonly close: () => Promise<void>
}

/** `extraCa` has CA certificates in PEM format, which are trusted in addition to Node's own. */
export function openClients(extraCa: string | undefined): NodeClients {
  const scope = Scope.makeUnsafe()
  const http = NodeHttpClient.makeNodeHttp.pipe(
    Effect.provideServiceEffect(NodeHttpClient.HttpAgent, makeAgents({ authorities: extraCa, keepsDefaults: true })),
    Scope.provide(scope),
    Effect.runSync
  )
  return {
    connect: (options) => makePromised(overHttp(options, http), options.timeoutMs),
    connectTesting: (options) => makeTestingClient(overHttp(options, http)),
    close: () => Effect.runPromise(Scope.close(scope, Exit.void))
  }
}

/** A node of 0.2.0 closes a connection that is idle for 5 s. The client closes it earlier, so that no request races with that. */
const AGENT = { keepAlive: true, timeout: 4_000 }

const makeAgents = (trust: ClientTrust) =>
  Effect.map(NodeHttpClient.makeAgent({ ...AGENT, ...caOptionOf(trust) }), (agents) => {
    const connect = agents.https.createConnection.bind(agents.https)
    agents.https.createConnection = (options) => trustAsClient(connect(options) as TLSSocket, trust)
    return agents
  })
