/** The limits on client connections, from the broker's configs of the moment. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { connectionOverrides } from "@chronik-effect/core/config/ConnectionOverrides.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import type { ConnectionLimits } from "./KafkaListener.ts"

export const connectionLimitsOf = (broker: BrokerConfig): ConnectionLimits => ({
  connectionsMax: broker.integer("max.connections"),
  connectionsPerIpMax: broker.integer("max.connections.per.ip"),
  overrides: connectionOverrides(broker.text("max.connections.per.ip.overrides") ?? ""),
  listenerMax: (listener) => Number(broker.text(listenerKey(listener, "max.connections")) ?? Number.POSITIVE_INFINITY)
})
