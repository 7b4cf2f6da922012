/** Reads the addresses on the command line of a Redpanda service. */
import type { KafkaProperty } from "../../settings/ServerProperties.ts"
import { publishedPorts, type Service } from "./ComposeFile.ts"

export const isRedpanda = ({ image, command }: Service): boolean =>
  /\bredpanda\s+start\b/.test(command) || (image === "redpanda" && /^(start\b|$)/.test(command))

const valuesOf = ({ command }: Service, flag: string): ReadonlyArray<string> =>
  [...command.matchAll(new RegExp(`--${flag}[=\\s]+["']?([^\\s"']+)`, "g"))].flatMap(([, list]) => list!.split(","))

/** Returns the host of the cluster's first node. */
export const redpandaCluster = (service: Service): string =>
  (valuesOf(service, "seeds")[0] ?? valuesOf(service, "advertise-rpc-addr")[0] ?? service.name).split(":")[0]!

export function redpandaRegistryPorts(service: Service): ReadonlyArray<number> {
  if (!isRedpanda(service)) return []
  const ports = valuesOf(service, "schema-registry-addr").map((address) => Number(address.split(":").at(-1)))
  return (ports.length === 0 ? [8081] : ports).flatMap((port) => publishedPorts(service, port))
}

export const redpandaProperties = (service: Service): ReadonlyArray<KafkaProperty> =>
  Object.entries({ listeners: "kafka-addr", "advertised.listeners": "advertise-kafka-addr" }).map(([name, flag]) => {
    const addresses = valuesOf(service, flag).map((one) => (one.includes("://") ? one : `PLAINTEXT://${one}`))
    const value = addresses.map((one) => (/:\d+$/.test(one) ? one : `${one}:9092`)).join()
    return { name, value, where: `--${flag}`, origin: `--${flag}` }
  })
