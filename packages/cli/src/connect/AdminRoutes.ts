/**
 * Decides at which addresses a command may look for the admin ports that a cluster has named.
 *
 * A secret never gets less protection than the user chose for the Kafka port. With TLS there, every address is HTTPS.
 * Without it, an address on another host gets no password, which SCRAM would have hidden, and gets the admin key only
 * if the user named that host.
 */

import type { AdminOptions } from "@chronik-effect/admin/api/AdminApi.ts"
import type { NodeClients } from "@chronik-effect/admin/NodeClient.ts"
import { isLoopbackHost } from "./RegistrySettings.ts"

/** The way to an admin port. */
export interface AdminRoute {
  readonly clients: NodeClients
  readonly options: AdminOptions
  /** Returns the URL of an admin port that responds now, if there is one. */
  readonly findAgain?: () => Promise<string | undefined>
  readonly address: string
}

export interface NamedPort {
  readonly node: number
  /** The node's host on the listener that the command uses. */
  readonly kafkaHost: string
  /** Undefined if the admin port is disabled. */
  readonly admin: { readonly host: string; readonly port: number } | undefined
}

export interface Protection {
  readonly usesTls: boolean
  /** What the command would send. A token or a PLAIN password is `exposed`: the Kafka port has got it as it is. */
  readonly secret: "none" | "key" | "password" | "exposed"
  /** The hosts that the user has passed with -b. */
  readonly namedHosts: ReadonlyArray<string>
  /** Whether traffic to a host stays on this machine. */
  readonly isLocal: (host: string) => boolean
}

/** The URLs to try for a node, best first, or why there is none. */
export type Routes =
  { readonly node: number; readonly urls: ReadonlyArray<string> } | { readonly node: number; readonly obstacle: string }

const addressOf = (host: string, port: number): string => `${host.includes(":") ? `[${host}]` : host}:${port}`

function hostsOf(kafkaHost: string, adminHost: string, { usesTls, isLocal }: Protection): ReadonlyArray<string> {
  // Only a loopback address gets the key that a local node has generated, but a certificate seldom covers one.
  const loopback = isLoopbackHost(adminHost) ? adminHost : "127.0.0.1"
  if (!usesTls && isLocal(kafkaHost)) return isLoopbackHost(adminHost) ? [loopback] : [loopback, kafkaHost, adminHost]
  return [kafkaHost, adminHost]
}

export function routesOf({ node, kafkaHost, admin }: NamedPort, protection: Protection): Routes {
  const { usesTls, secret, namedHosts, isLocal } = protection
  if (admin === undefined) return { node, obstacle: "Its admin port is disabled. Start it without --admin-port off." }
  if (isLoopbackHost(admin.host) && !isLocal(kafkaHost)) {
    const obstacle = `Its admin port listens only on ${addressOf(admin.host, admin.port)} of ${kafkaHost}. Run the command there, or start the node with --admin-host.`
    return { node, obstacle }
  }
  const isSafe = (host: string): boolean =>
    usesTls || isLocal(host) || (secret === "key" ? namedHosts.includes(host) : secret !== "password")
  const hosts = [...new Set(hostsOf(kafkaHost, admin.host, protection))].filter(isSafe)
  if (hosts.length === 0) {
    const address = addressOf(kafkaHost, admin.port)
    const obstacle = `The ${secret === "key" ? "admin key" : "password"} would go to ${address} in clear text. To allow that, pass that address with --admin.`
    return { node, obstacle }
  }
  return { node, urls: hosts.map((host) => `${usesTls ? "https" : "http"}://${addressOf(host, admin.port)}`) }
}
