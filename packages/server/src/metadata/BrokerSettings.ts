/**
 * This node's static configuration, under Kafka's config names. Dynamic changes are stored in the metadata image, and
 * `MetadataStore.brokerConfig` applies them on top.
 */
import { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { NodeConfigShape } from "../config/NodeConfig.ts"

interface Address {
  readonly host: string
  readonly port: number
}

/** A listener's bound address and its advertised address. */
export interface ListenerAddress extends Address {
  readonly name: string
  readonly protocol: string
  readonly advertised: Address
}

export const addressText = ({ host, port }: Address): string =>
  `${host.includes(":") && !host.startsWith("[") ? `[${host}]` : host}:${port}`

/** Returns the static configuration, and adds the node's own settings under the names that Kafka's tools expect. */
export const staticBrokerConfig = (
  node: NodeConfigShape,
  listeners: ReadonlyArray<ListenerAddress> = [],
  registryUrl?: string
): BrokerConfig => {
  const values = new Map([
    ["node.id", String(node.nodeId)],
    ["broker.id", String(node.nodeId)],
    ...node.broker.staticValues
  ])
  if (node.durability !== "ephemeral") values.set("log.dir", node.dataDir)
  if (registryUrl !== undefined) values.set("schema.registry.url", registryUrl)
  if (listeners.length > 0) {
    const each = (text: (listener: ListenerAddress) => string) => listeners.map(text).join(",")
    values.set(
      "listeners",
      each((listener) => `${listener.name}://${addressText(listener)}`)
    )
    values.set(
      "advertised.listeners",
      each(({ name, advertised }) => `${name}://${addressText(advertised)}`)
    )
    values.set(
      "listener.security.protocol.map",
      each(({ name, protocol }) => `${name}:${protocol}`)
    )
  }
  return new BrokerConfig(node.broker.profile, values)
}
