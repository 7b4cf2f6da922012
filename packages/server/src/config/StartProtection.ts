/** Describes how a node's settings protect its data, for `core/metadata/Protection.ts`. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { clientAuthOf, listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import type { Start, StartListener } from "@chronik-effect/core/metadata/Protection.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { type ListenerSetting, usesSasl } from "./Listeners.ts"
import type { NodeConfigShape } from "./NodeConfig.ts"

const CLIENT_AUTH = "ssl.client.auth"

function openingOf(listener: ListenerSetting, config: NodeConfigShape): StartListener["open"] {
  const { name, host, port, protocol } = listener
  const { broker, isEmbedded, statedProtocols = [] } = config
  if (usesSasl(protocol) || clientAuthOf(broker, listener) === "required") return undefined
  const hasProtocol = statedProtocols.includes(name)
  if (protocol === "SSL") {
    const key = listenerKey(name, CLIENT_AUTH)
    const isWaived = [key, CLIENT_AUTH].some((one) => broker.text(one) && broker.isSet(one))
    return { setting: `${key}=none`, hasProtocol, isWaived }
  }
  const address = `${host.includes(":") ? `[${host}]` : host}:${port}`
  const setting = isEmbedded
    ? `the config listeners=PLAINTEXT://${address}`
    : `${flagText({ "--listener": `${name}=${address},protocol=PLAINTEXT` })} in place of its present address`
  return { setting, hasProtocol, isWaived: false }
}

function archiveOf({ archive, isArchiveOff, broker, durability }: NodeConfigShape): Start["archive"] {
  if (archive !== undefined) return broker.boolean("archive.read.only") ? "off" : "on"
  return isArchiveOff || durability === "ephemeral" ? "off" : "missing"
}

/** `dynamic` supplies the cluster's dynamic configs. Its static ones have the addresses that the node has bound. */
export const startOf = (config: NodeConfigShape, dynamic: BrokerConfig = config.broker): Start => ({
  broker: config.broker.withDynamic(dynamic.dynamicDefault, dynamic.dynamicOwn),
  doubtful: config.doubtfulConfigs ?? [],
  listeners: config.listeners.map((listener) => ({
    name: listener.name,
    protocol: listener.protocol,
    open: openingOf(listener, config)
  })),
  archive: archiveOf(config)
})
