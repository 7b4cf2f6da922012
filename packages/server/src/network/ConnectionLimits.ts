/** Derives the limits on client connections from the broker's current configuration. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { connectionOverrides } from "@chronik-effect/core/config/ConnectionOverrides.ts"
import { type Listener, listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { type ConnectionRates, NO_RATES } from "./ConnectionRate.ts"
import type { ConnectionLimits } from "./ConnectionUsage.ts"
import { listenerDefaults } from "./KafkaListener.ts"

export const connectionLimitsOf = (broker: BrokerConfig): ConnectionLimits => ({
  connectionsMax: broker.integer("max.connections"),
  connectionsPerIpMax: broker.integer("max.connections.per.ip"),
  overrides: connectionOverrides(broker.text("max.connections.per.ip.overrides") ?? ""),
  listenerMax: (listener) => Number(broker.text(listenerKey(listener, "max.connections")) ?? Number.POSITIVE_INFINITY)
})

const QUEUED_BYTES_MAX = 256 * 1024 * 1024
const RATE = "max.connection.creation.rate"

export const connectionRatesOf = (broker: BrokerConfig, listeners: ReadonlyArray<Listener>): ConnectionRates => {
  const interBroker = broker.text("inter.broker.listener.name") ?? broker.text("security.inter.broker.protocol")
  return {
    ofNode: broker.integer(RATE),
    ofListener: (listener) => {
      // Parse the value leniently, because the metadata may hold a value that was never validated.
      const rate = Number.parseInt(broker.text(listenerKey(listener, RATE)) ?? "", 10)
      return Number.isNaN(rate) ? NO_RATES.ofListener(listener) : rate
    },
    exemptListener: listeners.length > 1 ? interBroker?.toUpperCase() : undefined,
    burstSeconds: broker.integer("quota.window.size.seconds") * Math.max(1, broker.integer("quota.window.num") - 1),
    waitingMax: broker.integer("socket.listen.backlog.size")
  }
}

/**
 * Returns the limit on receive memory: half of `queued.max.request.bytes`, or the default if that is not set. The config
 * is halved because the limit applies separately to fully received requests and to partly received requests.
 */
export const inFlightBytesMaxOf = (broker: BrokerConfig): number => {
  const bytes = broker.integer("queued.max.request.bytes")
  return bytes > 0 ? Math.min(QUEUED_BYTES_MAX, bytes) / 2 : listenerDefaults.inFlightBytesMax
}
