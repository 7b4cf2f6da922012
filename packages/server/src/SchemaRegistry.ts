/** Adds the schema registry to a node. Its code is loaded only if it is enabled. */
import { Effect, Layer } from "effect"
import type { NodeConfig, NodeConfigShape } from "./config/NodeConfig.ts"
import type { ListenError } from "./io/net/Net.ts"
import { type DescriptorShares, shareWithRegistry } from "./io/process/Descriptors.ts"
import type { CertificateRejected } from "./io/tls/TlsServer.ts"

export type RegistryPortLayer = Layer.Layer<never, ListenError | CertificateRejected, NodeConfig>

const load = Effect.promise(() => import("./registry/RegistryLayers.ts"))

/** Returns the layers of the port and of the registry behind it, and the descriptors that are left for Kafka clients. */
export const registryLayers = ({ broker }: NodeConfigShape, descriptors: DescriptorShares | undefined) => {
  const isEnabled = broker.boolean("schema.registry.enable")
  const { registry, rest } = shareWithRegistry(descriptors)
  const Port: RegistryPortLayer = isEnabled
    ? Layer.unwrap(Effect.map(load, ({ layerPort }) => layerPort(registry)))
    : Layer.empty
  const Running = isEnabled ? Layer.unwrap(Effect.map(load, ({ layerRunning }) => layerRunning)) : Layer.empty
  return { Port, Running, descriptors: isEnabled ? rest : descriptors }
}
