/**
 * The two layers of the schema registry. `layerPort` binds the port early, so that the node can advertise it and a port
 * in use fails the start. `layerRunning` starts the registry behind that port once the node serves clients.
 */

import { clientAuthOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import { hostName, routableAddress } from "@chronik-effect/platform/runtime/Host.ts"
import { Effect, Layer } from "effect"
import { type ListenerSetting, usesSasl, usesTls } from "../config/Listeners.ts"
import { advertisedAddress, NodeConfig } from "../config/NodeConfig.ts"
import { listenHttp } from "../io/http/HttpPort.ts"
import { addressText } from "../metadata/BrokerSettings.ts"
import { watchRestore } from "../metadata/RestoreWatch.ts"
import { isLoopback } from "../network/AdminPort.ts"
import { makeListenerCertificates } from "../network/Certificates.ts"
import { RegistryPort } from "../network/RegistryPort.ts"
import { makeRegistry, NOT_RUNNING, type Registry } from "./Registry.ts"
import { retriable } from "./Validation.ts"

/** What the port keeps. In the test kit, it outlives a run of the node. */
export interface Running {
  registry: Registry | undefined
  readonly highestIds: Map<string, number>
}

const hostNamesOf = ({ listeners, broker }: NodeConfig["Service"]): ReadonlyArray<string> => [
  hostName(),
  `${hostName()}.local`,
  ...listeners.flatMap(({ host, advertised }) => [host, advertised?.host ?? host]),
  ...(broker.text("schema.registry.url") ?? "").split(",").flatMap((url) => URL.parse(url)?.hostname ?? [])
]

/** A registry is open only if all listeners are, or if the operator has named an open one. */
const listenerOf = ({ listeners, broker }: NodeConfig["Service"]): ListenerSetting => {
  const wanted = broker.text("schema.registry.listener.name")?.toUpperCase()
  return (
    listeners.find(({ name }) => name === wanted) ??
    listeners.find((one) => usesSasl(one.protocol) || clientAuthOf(broker, one) === "required") ??
    listeners[0]!
  )
}

export const layerPort = (connectionsMax: number, running: Running) =>
  Layer.effect(
    RegistryPort,
    Effect.gen(function* () {
      const config = yield* NodeConfig
      const listener = listenerOf(config)
      const certificates = usesTls(listener.protocol)
        ? yield* makeListenerCertificates(config, listener, "registry")
        : undefined
      let hostNames: ReadonlyArray<string> | undefined
      const options = {
        hostNames: () => hostNames,
        listener,
        certificates,
        requestsMax: connectionsMax,
        current: () => running.registry
      }
      const { port, address } = yield* listenHttp(
        {
          host: listener.host,
          port: config.broker.integer("schema.registry.port"),
          backlog: connectionsMax,
          tls: certificates?.server
        },
        Effect.flatMap(
          Effect.promise(() => import("./RegistryServer.ts")),
          ({ makeRegistryServer }) => makeRegistryServer(options)
        ),
        { name: "schema registry", connectionsMax, requiresTls: true }
      )
      if (listener.protocol === "PLAINTEXT" && isLoopback(address)) hostNames = hostNamesOf(config)
      const { host } = advertisedAddress(listener, port, routableAddress())
      const url = `${certificates === undefined ? "http" : "https"}://${addressText({ host, port })}`
      return RegistryPort.of({
        url: config.broker.text("schema.registry.url") || url,
        validate: (...batch) =>
          running.registry === undefined ? retriable("the node is starting") : running.registry.validate(...batch),
        probe: Effect.suspend(() => running.registry?.probe ?? Effect.succeed("unreadable" as const)),
        respond: (request, user) =>
          Effect.suspend(() => running.registry?.respond(request, user) ?? Effect.succeed(NOT_RUNNING.response))
      })
    })
  )

export const layerRunning = (running: Running) =>
  Layer.effectDiscard(
    Effect.gen(function* () {
      const registry = yield* makeRegistry(running.highestIds)
      yield* Effect.addFinalizer(() => Effect.sync(() => (running.registry = undefined)))
      yield* watchRestore((isRestoring) => {
        running.registry = isRestoring ? undefined : registry
      })
    })
  )
