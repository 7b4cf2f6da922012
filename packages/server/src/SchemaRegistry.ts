/** Adds the schema registry to a node. Its code is loaded only if it is enabled. */
import { Context, Effect, Layer } from "effect"
import type { NodeConfig, NodeConfigShape } from "./config/NodeConfig.ts"
import type { ListenError } from "./io/net/Net.ts"
import { type DescriptorShares, shareWithRegistry } from "./io/process/Descriptors.ts"
import type { CertificateRejected } from "./io/tls/TlsServer.ts"
import { layerNoRegistry, type RegistryPort } from "./network/RegistryPort.ts"
import type { Observability } from "./observe/Observability.ts"
import type { Running } from "./registry/RegistryLayers.ts"

/** Connects the port with the registry that starts later. */
export class RunningRegistry extends Context.Service<RunningRegistry, Running>()("chronik/RunningRegistry") {}

export type RegistryPortLayer = Layer.Layer<
  RegistryPort | RunningRegistry,
  ListenError | CertificateRejected,
  NodeConfig | Observability
>

const load = Effect.promise(() => import("./registry/RegistryLayers.ts"))

/** Returns the layers of the port and of the registry behind it, and the descriptors that are left for Kafka clients. */
export const registryLayers = ({ broker }: NodeConfigShape, descriptors: DescriptorShares | undefined) => {
  const isEnabled = broker.boolean("schema.registry.enable")
  const { registry, rest } = shareWithRegistry(descriptors)
  const Bound = isEnabled
    ? Layer.unwrap(Effect.zipWith(load, RunningRegistry, ({ layerPort }, running) => layerPort(registry, running)))
    : layerNoRegistry
  const Port: RegistryPortLayer = Layer.provideMerge(
    Bound,
    Layer.sync(RunningRegistry, () => ({ registry: undefined, highestIds: new Map() }))
  )
  const Running = isEnabled
    ? Layer.unwrap(Effect.zipWith(load, RunningRegistry, ({ layerRunning }, running) => layerRunning(running)))
    : Layer.empty
  return { Port, Running, descriptors: isEnabled ? rest : descriptors }
}
