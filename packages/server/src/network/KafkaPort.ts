/**
 * Binds the addresses of the Kafka listeners. This happens before anything else, so that a port in use fails startup
 * early.
 *
 * A node has one or more named listeners. A client receives the advertised addresses (`endpoints`) of the listener that
 * it connected through, so clients inside and outside a container can reach the same broker at different addresses.
 */
import type { EndpointImage } from "@chronik-effect/core/model/Registration.ts"
import { routableAddress } from "@chronik-effect/platform/runtime/Host.ts"
import { Context, Effect, Layer } from "effect"
import { DEFAULT_LISTENER, type ListenerSetting, type SecurityProtocol, usesTls } from "../config/Listeners.ts"
import { advertisedAddress } from "../config/NodeConfig.ts"
import { type ListenError, type Listening, listen } from "../io/net/Net.ts"
import type { Certificates } from "./Certificates.ts"

export interface KafkaPortOptions {
  readonly host: string
  /** 0 selects any free port. */
  readonly port: number
  /**
   * How sockets are read: `onread` reads into the broker's own buffers, and `data` uses Node's ordinary stream events.
   */
  readonly receive?: "onread" | "data"
  /** The TLS setup of each TLS listener, by name. */
  readonly certificates?: ReadonlyMap<string, Certificates> | undefined
  /** The maximum number of connections waiting to be accepted: `socket.listen.backlog.size`. */
  readonly backlog?: number
}

export interface BoundListener {
  readonly name: string
  readonly protocol: SecurityProtocol
  readonly host: string
  /** The port that was actually bound. */
  readonly port: number
  /** The address that is advertised to this listener's clients. */
  readonly advertised: { readonly host: string; readonly port: number }
  readonly socket: Listening
  /** Set if the listener uses TLS. */
  readonly certificates?: Certificates | undefined
}

export class KafkaPort extends Context.Service<
  KafkaPort,
  {
    /** The host and port of the first listener. */
    readonly host: string
    readonly port: number
    /** Never empty. */
    readonly listeners: ReadonlyArray<BoundListener>
    /** The endpoints to register with the cluster. */
    readonly endpoints: ReadonlyArray<EndpointImage>
  }
>()("chronik/KafkaPort") {
  /** Binds a single plaintext listener with the default name. */
  static readonly layer = ({ host, port, ...options }: KafkaPortOptions): Layer.Layer<KafkaPort, ListenError> =>
    KafkaPort.layerOf([{ name: DEFAULT_LISTENER, host, port, protocol: "PLAINTEXT" }], options)

  static readonly layerOf = (
    listeners: ReadonlyArray<ListenerSetting>,
    options: Omit<KafkaPortOptions, "host" | "port">
  ): Layer.Layer<KafkaPort, ListenError> =>
    Layer.effect(
      KafkaPort,
      Effect.map(
        Effect.forEach(listeners, (setting) => bindListener(setting, options)),
        (bound) => {
          const { host, port } = bound[0]!
          return KafkaPort.of({ host, port, listeners: bound, endpoints: bound.map(endpointOf) })
        }
      )
    )
}

const bindListener = Effect.fnUntraced(function* (
  setting: ListenerSetting,
  { certificates, ...options }: Omit<KafkaPortOptions, "host" | "port">
) {
  const { name, protocol, host } = setting
  const socket = yield* listen({ ...options, host, port: setting.port })
  const { port } = socket
  const advertised = advertisedAddress(setting, port, routableAddress())
  const tls = usesTls(protocol) ? { certificates: certificates?.get(name) } : {}
  return { name, protocol, host, port, advertised, socket, ...tls } satisfies BoundListener
})

const endpointOf = ({ name, protocol, advertised }: BoundListener): EndpointImage => ({
  listener: name,
  host: advertised.host,
  port: advertised.port,
  securityProtocol: protocol
})
