/**
 * The port for operators: bound at the start, answered from the first connection on.
 *
 * Here is only where it listens and what it is told to the cluster. Who answers (`admin/`) is loaded with the first connection, so
 * that a node into which nobody looks pays for an open socket and nothing else. While the node starts, it is asked what it lacks.
 */
import type { EndpointImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Clock, Context, Effect, Layer, type Scope } from "effect"
import { type AdminSetting, advertisedAddress, NodeConfig } from "../config/NodeConfig.ts"
import { routableAddress } from "../io/Host.ts"
import { type HttpPort, type LoadExchanges, listenHttp } from "../io/HttpPort.ts"
import type { ListenError } from "../io/Net.ts"
import type { CertificateRefused, TlsServer } from "../io/TlsServer.ts"
import type { AdminAddress } from "../observe/StartReport.ts"
import { hasCertificate, makeCertificates } from "./Certificates.ts"

/** The name of the listener in the metadata. It stands behind the one for clients, who take the first. */
export const ADMIN_LISTENER = "ADMIN"

export class AdminPort extends Context.Service<
  AdminPort,
  {
    /** Undefined: the node has none. */
    readonly bound: AdminAddress | undefined
    /** What the cluster is told of it; nothing where there is none. */
    readonly endpoints: ReadonlyArray<EndpointImage>
    readonly startedAtMs: number
  }
>()("chronik/AdminPort") {
  static readonly layer = (load: LoadExchanges): Layer.Layer<AdminPort, ListenError | CertificateRefused, NodeConfig> =>
    Layer.effect(
      AdminPort,
      Effect.gen(function* () {
        const config = yield* NodeConfig
        const startedAtMs = yield* Clock.currentTimeMillis
        const { admin } = config
        if (admin === undefined || admin === "off")
          return AdminPort.of({ bound: undefined, endpoints: [], startedAtMs })
        // Its key says who may ask, not a certificate.
        const tls = hasCertificate(config) ? (yield* makeCertificates(config, "none")).server : undefined
        const { address: boundAddress, ...bound } = yield* bindPort(admin, load, tls)
        admin.generated?.onBound(boundAddress, bound.port)
        const advertised = config.advertised === undefined ? undefined : { host: config.advertised.host }
        const address = advertisedAddress({ host: admin.host, advertised }, bound.port, routableAddress())
        const host = isLoopback(admin.host) ? admin.host : address.host
        const endpoint = { listener: ADMIN_LISTENER, host, port: bound.port, securityProtocol: "PLAINTEXT" }
        return AdminPort.of({ bound, endpoints: [endpoint], startedAtMs })
      })
    )
}

export const isLoopback = (host: string): boolean => /^(127(\.\d{1,3}){3}|localhost|::1)$/.test(host)

/** A port that nobody asked for by its number is no reason not to start: another broker of this machine may have it. */
const bindPort = Effect.fnUntraced(function* (
  { host, port, exactly }: AdminSetting,
  load: LoadExchanges,
  tls: TlsServer | undefined
) {
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const listenOn = (wanted: number): Effect.Effect<AdminAddress & HttpPort, ListenError, Scope.Scope> =>
    listenHttp({ host, port: wanted, tls }, load, (sentence) => void run(Effect.logWarning(sentence)))
  if (exactly) return yield* listenOn(port)
  return yield* Effect.catchIf(
    listenOn(port),
    ({ code }) => code === "EADDRINUSE",
    () => Effect.map(listenOn(0), (bound) => ({ ...bound, insteadOf: port }))
  )
})
