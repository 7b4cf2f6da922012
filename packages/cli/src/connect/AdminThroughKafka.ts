/** Reaches an admin port with the address, the login and the TLS settings of a Kafka port. */

import type { AdminOptions } from "@chronik-effect/admin/api/AdminApi.ts"
import { DEFAULT_ADDRESS, openClients } from "@chronik-effect/admin/NodeClient.ts"
import { fetchBearerToken } from "@chronik-effect/client/connection/BearerToken.ts"
import type { ClientLogin } from "@chronik-effect/client/connection/ClientLogin.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import type { AdminRoute } from "./AdminRoutes.ts"
import { accessOf, type ClientAccess } from "./ClientAccess.ts"
import { type Cluster, describeCluster, findAdminPort, type Secrets } from "./FindAdmin.ts"
import { givenBootstrap } from "./WithClient.ts"

const TIMEOUT_MS = 10_000
const PROBE_MS = 3_000

export interface Way {
  /** The key of --admin-key-file. */
  readonly key: string | undefined
  /** Whether a flag or a variable names a login for the admin port. It wins over a key, unlike a login in a file. */
  readonly hasLogin: boolean
  readonly isOneNode: boolean
  /** The default admin port, if only a variable names the cluster. */
  readonly fallback: (() => Promise<AdminRoute>) | undefined
}

/** With a choice of mechanisms, the Kafka port may have taken SCRAM. */
const isOnlyPlain = ({ mechanism, mechanisms }: ClientLogin): boolean => (mechanism ?? mechanisms?.join()) === "PLAIN"

async function credentialsOf(
  parsed: Parsed,
  { login }: ClientAccess,
  way: Way
): Promise<readonly [AdminOptions, Secrets["secret"]]> {
  const key = way.key ?? (process.env.CHRONIK_ADMIN_KEY || undefined)
  // No user may run the commands for a test broker.
  const prefersKey = !way.hasLogin && (key !== undefined || parsed.path[0] === "testing")
  if (login === undefined || prefersKey) return [{ key }, key === undefined ? "none" : "key"]
  if ("user" in login)
    return [{ user: login.user, password: login.password }, isOnlyPlain(login) ? "exposed" : "password"]
  const token = Effect.mapError(
    fetchBearerToken(login, TIMEOUT_MS),
    (cause) => new CliFailure(cause.message, EXIT_FAILED, { cause })
  )
  return [{ key: (await Effect.runPromise(token)).bearer }, "exposed"]
}

async function routeTo(parsed: Parsed, cluster: Cluster, way: Way): Promise<AdminRoute> {
  const access = await accessOf(parsed)
  const [credentials, secret] = await credentialsOf(parsed, access, way)
  const clients = openClients(access.tls)
  const find = () => findAdminPort(parsed, cluster, clients, { usesTls: access.tls !== undefined, secret })
  const findAgain = () =>
    find().catch((error: unknown) => {
      if (error instanceof CliFailure) return undefined
      throw error
    })
  try {
    const address = await find()
    return { clients, findAgain, options: { address, ...credentials }, address: address.replace(/^http:\/\//, "") }
  } catch (error) {
    await clients.close()
    throw error
  }
}

/** Returns whether a node listens at the default address, unless it is known to belong to another cluster. */
async function hasDefaultPort(cluster: Cluster | undefined): Promise<boolean> {
  const { identify, close } = openClients()
  const found = await identify(`http://${DEFAULT_ADDRESS}`, cluster?.clusterId ?? "?", AbortSignal.timeout(PROBE_MS))
  await close()
  return typeof found !== "string" && (cluster === undefined || found !== null)
}

export async function routeThroughKafka(parsed: Parsed, way: Way): Promise<AdminRoute> {
  const { fallback, isOneNode } = way
  if (fallback !== undefined && givenBootstrap(parsed) === undefined) return fallback()
  let cluster: Cluster | undefined
  try {
    cluster = await describeCluster(parsed, { timeoutMs: TIMEOUT_MS, isOneNode })
    return await routeTo(parsed, cluster, way)
  } catch (error) {
    // A node's container often has the variable, and its admin port responds while its Kafka port does not.
    const isFailure = error instanceof CliFailure && error.exitCode === EXIT_FAILED
    if (fallback === undefined || !isFailure || !(await hasDefaultPort(cluster))) throw error
    warn(`The command uses ${DEFAULT_ADDRESS}, and not ${givenBootstrap(parsed)}. ${error.message}`)
    return fallback()
  }
}
