/**
 * A Kafka connection to another node on behalf of a user of the admin port. The first write names the user and its host.
 *
 * It has a kind of tunnel to itself. The other node therefore cannot mistake it for the node's own.
 */

import { TunnelUser } from "@chronik-effect/core/peer/PeerSchemas.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { nodePrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { ClientSocket, ClientSocketHandlers, ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect, Schema } from "effect"
import { SchemaBinary } from "effect/encoding"
import type { KafkaListener } from "../network/KafkaListener.ts"
import type { PeerTunnels } from "../peer/Peers.ts"

const Header = SchemaBinary.toCodec(TunnelUser)

export const openUserTunnel = (
  tunnels: PeerTunnels["Service"],
  node: number,
  { principal, host }: Requester,
  handlers: ClientSocketHandlers
): Effect.Effect<ClientSocket, ConnectFailed> =>
  Effect.tap(tunnels.open(node, "user", handlers), (socket) =>
    Effect.sync(() => socket.write([Schema.encodeSync(Header)({ principal, host })]))
  )

const acceptUserTunnel = (
  connect: KafkaListener["Service"]["connectInProcess"],
  handlers: ClientSocketHandlers
): ClientSocket => {
  let socket: ClientSocket | undefined
  return {
    write: (parts, sent) => {
      if (socket !== undefined) return socket.write(parts, sent)
      const { principal, host } = Schema.decodeUnknownSync(Header)(parts[0])
      socket = connect(principal, handlers, host)
      sent?.()
    },
    bufferedBytes: () => socket?.bufferedBytes() ?? 0,
    close: () => socket?.close()
  }
}

/** Lets the members of the cluster open Kafka connections to this node, for themselves and for their users. */
export const serveKafkaTunnels = (
  { serve }: PeerTunnels["Service"],
  isMember: (node: number) => boolean,
  connect: KafkaListener["Service"]["connectInProcess"]
): void => {
  serve("kafka", (from, handlers) => (isMember(from) ? connect(nodePrincipal(from), handlers) : undefined))
  serve("user", (from, handlers) => (isMember(from) ? acceptUserTunnel(connect, handlers) : undefined))
}
