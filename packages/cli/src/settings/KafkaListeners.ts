/**
 * Reads Kafka's listener properties, including the controller listeners, which `listenersOf` omits. Malformed entries
 * are skipped.
 */
import { isSecurityProtocol, type SecurityProtocol } from "@chronik-effect/server/config/Listeners.ts"
import type { KafkaProperty } from "./ServerProperties.ts"

export type Properties = ReadonlyMap<string, KafkaProperty>

export interface KafkaListener {
  /** Upper case. */
  readonly name: string
  /** Empty means all interfaces. */
  readonly host: string
  readonly port: number
  readonly protocol: SecurityProtocol
}

/** Returns the last property of each name, unless it is empty. */
export const byName = (properties: ReadonlyArray<KafkaProperty>): Properties =>
  new Map([...new Map(properties.map((one) => [one.name, one]))].filter(([, { value }]) => value.trim() !== ""))

export const listOf = (properties: Properties, name: string): ReadonlyArray<string> =>
  (properties.get(name)?.value ?? "").split(",").flatMap((item) => item.trim() || [])

export function listenersIn(properties: Properties, key = "listeners"): ReadonlyArray<KafkaListener> {
  const protocols = listOf(properties, "listener.security.protocol.map").map((pair) =>
    pair.toUpperCase().split(/\s*:\s*/)
  )
  return listOf(properties, key).flatMap((entry) => {
    const [, written, host, port] = /^([\w.-]+):\/\/\[?(.*?)\]?:(\d{1,5})$/.exec(entry) ?? []
    if (written === undefined || host === undefined) return []
    const name = written.toUpperCase()
    const protocol =
      protocols.find(([listener]) => listener === name)?.[1] ?? (isSecurityProtocol(name) ? name : "PLAINTEXT")
    return isSecurityProtocol(protocol) ? { name, host, port: Number(port), protocol } : []
  })
}

/**
 * Returns the first listener in `controller.listener.names`, which Kafka's controllers use to connect to each other.
 */
export function controllerListener(properties: Properties): KafkaListener | undefined {
  const first = listOf(properties, "controller.listener.names")[0]?.toUpperCase()
  return listenersIn(properties).find(({ name }) => name === first)
}

export function interBrokerListener(properties: Properties): KafkaListener | undefined {
  const [wanted = "PLAINTEXT"] = ["inter.broker.listener.name", "security.inter.broker.protocol"].flatMap((key) =>
    listOf(properties, key)
  )
  return listenersIn(properties).find(({ name }) => name === wanted.toUpperCase())
}
