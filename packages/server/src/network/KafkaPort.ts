/**
 * The addresses on which clients of Kafka are served, bound before anything else is touched: a port that is taken ends the start.
 *
 * A node has one or several, each with a name. What came by one of them is told the addresses of that one (`endpoints`): so clients
 * inside and outside of a container find the same broker by different ways.
 */
import type { EndpointImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Context, Effect, Layer } from "effect"
import { DEFAULT_LISTENER, type ListenerSetting, type SecurityProtocol, usesTls } from "../config/Listeners.ts"
import { advertisedAddress } from "../config/NodeConfig.ts"
import { routableAddress } from "../io/Host.ts"
import { type ListenError, type Listening, listen } from "../io/Net.ts"
import type { Certificates } from "./Certificates.ts"

export interface KafkaPortOptions {
  readonly host: string
  /** 0: any free port. */
  readonly port: number
  /** `data`: read by Node's ordinary events instead of into our own memory. */
  readonly receive?: "onread" | "data"
  /** Of the listeners with TLS, by name. */
  readonly certificates?: ReadonlyMap<string, Certificates> | undefined
  /** Connections that may wait to be accepted: `socket.listen.backlog.size`. */
  readonly backlog?: number
}

export interface BoundListener {
  readonly name: string
  readonly protocol: SecurityProtocol
  readonly host: string
  /** The port that was really bound. */
  readonly port: number
  /** What clients are told that have come by this one. */
  readonly advertised: { readonly host: string; readonly port: number }
  readonly socket: Listening
  /** Where it speaks TLS. */
  readonly certificates?: Certificates | undefined
}

export class KafkaPort extends Context.Service<
  KafkaPort,
  {
    /** Of the first listener, as is the port. */
    readonly host: string
    readonly port: number
    /** At least one. */
    readonly listeners: ReadonlyArray<BoundListener>
    /** What the cluster is told. */
    readonly endpoints: ReadonlyArray<EndpointImage>
  }
>()("chronik/KafkaPort") {
  /** One address without a name of its own. */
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
