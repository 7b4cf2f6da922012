/**
 * Moves a container's listeners to the host. Each listens on its published port on loopback, or on a free port if it
 * has none.
 */

import { LOOPBACK } from "@chronik-effect/core/config/ListenerConfig.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { ListenerSetting } from "@chronik-effect/server/config/Listeners.ts"
import { propertyOf } from "../../settings/ImageVariables.ts"
import { type KafkaListener, listenersIn, listOf, type Properties } from "../../settings/KafkaListeners.ts"
import { publishedPorts, type Service } from "./ComposeFile.ts"

export interface HostListener extends ListenerSetting {
  /** All fixed ports of the listener, starting with `port`. */
  readonly published: ReadonlyArray<number>
}

function clientListeners(service: Service, given: Properties): ReadonlyArray<KafkaListener> {
  const fallback = propertyOf("KAFKA_PORT", "listeners", `PLAINTEXT://:${given.get("port")?.value ?? 9092}`)
  const listed = given.get("listeners") ?? given.get("advertised.listeners") ?? fallback
  const properties = new Map(given).set("listeners", listed)
  const controllers = listOf(properties, "controller.listener.names").map((name) => name.toUpperCase())
  const all = listenersIn(properties)
  const listeners = all.filter(({ name }) => !controllers.includes(name))
  if (listeners.length > 0 && all.length === listOf(properties, "listeners").length) return listeners
  throw usage(
    `${listed.where} of the service ${service.name} is "${listed.value}". It needs a listener for clients, and ` +
      "each entry must be NAME://HOST:PORT with a valid protocol in listener.security.protocol.map."
  )
}

/** Returns the listeners. The first is the one that is meant for clients on the host. */
export function hostListeners(
  service: Service,
  properties: Properties,
  warnings: Array<string>
): ReadonlyArray<HostListener> {
  const inside = clientListeners(service, properties)
  const unclaimed = service.ports.filter(({ container }) => !inside.some(({ port }) => port === container))
  const ranked = inside.map(({ name, protocol, port }) => {
    const advertised = listenersIn(properties, "advertised.listeners").find((one) => one.name === name)
    // An image may listen on a port of its own choice, which only the advertised port reveals.
    const revealed = unclaimed.map(({ host }) => host).filter((host) => host === advertised?.port)
    const ports = [...new Set([...publishedPorts(service, port), ...revealed])]
    const published = ports
      .filter((one) => one !== 0)
      .sort((a, b) => +(b === advertised?.port) - +(a === advertised?.port))
    // A certificate names the advertised host. Any other name than these two may exist only inside Compose.
    const host =
      advertised?.host !== "127.0.0.1" && (published.length > 0 || protocol.endsWith("SSL")) ? "localhost" : "127.0.0.1"
    const listener = { name, protocol, host: "127.0.0.1", port: published[0] ?? 0, advertised: { host }, published }
    const rank = 4 * +(ports.length > 0) + 2 * +LOOPBACK.test(advertised?.host ?? "") + +(protocol === "PLAINTEXT")
    return { listener, rank }
  })
  const listeners = ranked.sort((a, b) => b.rank - a.rank).map(({ listener }) => listener)
  if (listeners[0]!.port === 0)
    warnings.push(`The service ${service.name} publishes no fixed port, so it gets a free one.`)
  return listeners
}
