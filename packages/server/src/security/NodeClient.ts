/**
 * Connects this node, as a Kafka client, to the other nodes. It uses a tunnel (a byte stream over the peer port), so it
 * does not depend on the listeners' security settings.
 *
 * A node of an older release has no tunnels. It is reached at its first listener, with the credentials from
 * `NodeLogin`.
 */

import type { ClientLogin } from "@chronik-effect/client/connection/ClientLogin.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { type Connect, ConnectFailed, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect } from "effect"
import { usesTls } from "../config/Listeners.ts"
import { NodeConfig, type NodeConfigShape } from "../config/NodeConfig.ts"
import { makeCertificates } from "../network/Certificates.ts"
import { ClusterPeers } from "../peer/PeerRpc.ts"
import { nodeLogin } from "./NodeLogin.ts"

interface NodeAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

export interface NodeAccess {
  /**
   * Returns the address to pass to `connect`. It contains the node id, because several nodes may advertise the same
   * address.
   */
  readonly reach: (broker: NodeAddress) => NodeAddress
  readonly connect: Connect
  readonly login?: ClientLogin
}

/**
 * Creates the direct connection to another node, which is assumed to have the same listeners. Each connection uses the
 * current certificate files.
 */
const makeDirect = Effect.fnUntraced(function* (config: NodeConfigShape) {
  if (!usesTls(config.listeners[0]!.protocol)) return connectSocket
  const { asClient } = yield* Effect.orDie(makeCertificates(config))
  const connect: Connect = (options, handlers) =>
    Effect.suspend(() => connectSocket({ ...options, tls: asClient() }, handlers))
  return connect
})

/** With `user`, the connections have that user's permissions, and never use the node's credentials. */
export const makeNodeAccess = Effect.fnUntraced(function* (
  user?: Requester
): Effect.fn.Return<NodeAccess, never, NodeConfig | ClusterPeers> {
  const config = yield* NodeConfig
  const tunnels = (yield* ClusterPeers)?.tunnels
  const direct = yield* Effect.cached(makeDirect(config))
  const brokers = new Map<string, NodeAddress>()
  const reach = (broker: NodeAddress) => {
    const host = `node-${broker.nodeId}.invalid`
    brokers.set(host, broker)
    return { ...broker, host }
  }
  if (user !== undefined) {
    const connect: Connect = ({ host, port }, handlers) => {
      const broker = brokers.get(host)
      return broker === undefined || tunnels === undefined
        ? Effect.fail(new ConnectFailed({ host, port, code: "it is not a node of this cluster" }))
        : Effect.flatMap(
            Effect.promise(() => import("./UserTunnel.ts")),
            ({ openUserTunnel }) => openUserTunnel(tunnels, broker.nodeId, user, handlers)
          )
    }
    return { reach, connect }
  }
  const connect: Connect = (options, handlers) =>
    Effect.suspend(() => {
      const broker = brokers.get(options.host)
      if (broker !== undefined && tunnels?.isUnsupportedBy(broker.nodeId) === false) {
        return tunnels.open(broker.nodeId, "kafka", handlers)
      }
      return Effect.flatMap(direct, (open) => open({ ...options, host: broker?.host ?? options.host }, handlers))
    })
  // Prefer the previous secret. A node of an older release knows only the secret from before the change.
  const secret = config.previousClusterSecret ?? config.clusterSecret ?? "none"
  return { reach, connect, ...(secret === "none" ? {} : { login: nodeLogin(secret) }) }
})
