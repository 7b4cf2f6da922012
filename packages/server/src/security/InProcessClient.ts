/**
 * A Kafka client with this node's principal or a user's. It reaches this node in process, because the listeners may
 * require authentication, and the other nodes through their peer ports.
 */

import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { nodePrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { Connect } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { KafkaListener } from "../network/KafkaListener.ts"
import { makeNodeAccess } from "./NodeClient.ts"

/** A placeholder host for this node. The `.invalid` domain never resolves. */
const LOCAL_HOST = "this-node.invalid"

/** Returns this node's address, and an effect that creates a client whose connections close with the scope. */
export const inProcessClients = Effect.fnUntraced(function* (
  options: Pick<KafkaClientOptions, "clientId" | "timeoutMs" | "caller">,
  user?: Requester
) {
  const { nodeId } = yield* NodeConfig
  const listener = yield* KafkaListener
  const principal = user?.principal ?? nodePrincipal(nodeId)
  const others = yield* makeNodeAccess(user)
  const thisNode = { nodeId, host: LOCAL_HOST, port: listener.port }
  const connect: Connect = (address, handlers) =>
    address.host === LOCAL_HOST
      ? Effect.sync(() => listener.connectInProcess(principal, handlers, user?.host))
      : others.connect(address, handlers)
  const make = makeKafkaClient({
    ...options,
    ...others,
    bootstrap: `${LOCAL_HOST}:${listener.port}`,
    connect,
    caller: options.caller ?? { principal },
    reach: (broker) => (broker.nodeId === nodeId ? thisNode : others.reach(broker))
  }).pipe(Effect.orDie)
  return { thisNode, make }
})
