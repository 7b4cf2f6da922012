/**
 * Binds the admin port at startup and describes its address to the cluster.
 *
 * The admin server (`admin/`) is loaded on the first connection, so an unused admin port costs only an open socket. The
 * port is bound early so that operators can ask a starting node what it is waiting for.
 */

import { clientAuthOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import type { NodeAddress } from "@chronik-effect/core/model/Registration.ts"
import { routableAddress } from "@chronik-effect/platform/runtime/Host.ts"
import { Clock, Context, Effect, Layer, type Scope } from "effect"
import { usesTls } from "../config/Listeners.ts"
import { advertisedAddress, NodeConfig } from "../config/NodeConfig.ts"
import type { AdminSetting } from "../config/NodeSettings.ts"
import type { AdminAddress } from "../config/StartReport.ts"
import { type HttpPort, type LoadServer, listenHttp } from "../io/http/HttpPort.ts"
import type { ListenError } from "../io/net/Net.ts"
import type { CertificateRejected, TlsServer } from "../io/tls/TlsServer.ts"
import { type Certificates, hasCertificate, makeCertificates, monitored } from "./Certificates.ts"

export class AdminPort extends Context.Service<
  AdminPort,
  {
    /** Undefined if the admin port is disabled. */
    readonly bound: AdminAddress | undefined
    /** The address to register with the cluster. Undefined if the admin port is disabled. */
    readonly advertised: NodeAddress | undefined
    readonly startedAtMs: number
    /** The TLS setup, which has the stores and rules of the first listener with TLS. */
    readonly certificates?: Certificates | undefined
  }
>()("chronik/AdminPort") {
  static readonly layer = (load: LoadServer): Layer.Layer<AdminPort, ListenError | CertificateRejected, NodeConfig> =>
    Layer.effect(
      AdminPort,
      Effect.gen(function* () {
        const config = yield* NodeConfig
        const startedAtMs = yield* Clock.currentTimeMillis
        const { admin } = config
        if (admin === undefined || admin === "off")
          return AdminPort.of({ bound: undefined, advertised: undefined, startedAtMs })
        const listener = config.listeners.find(({ protocol }) => usesTls(protocol))
        const clients = listener && clientAuthOf(config.broker, listener) !== "none" ? "optional" : "none"
        const certificates = hasCertificate(config)
          ? yield* makeCertificates(config, clients).pipe(monitored(config, "admin"))
          : undefined
        const { address: boundAddress, ...bound } = yield* bindPort(admin, load, certificates?.server)
        admin.generated?.onBound(boundAddress, bound.port)
        const advertised = config.advertised === undefined ? undefined : { host: config.advertised.host }
        const address = advertisedAddress({ host: admin.host, advertised }, bound.port, routableAddress())
        const host = isLoopback(admin.host) ? admin.host : address.host
        return AdminPort.of({ bound, advertised: { host, port: bound.port }, startedAtMs, certificates })
      })
    )
}

export const isLoopback = (host: string): boolean => /^(127(\.\d{1,3}){3}|localhost|::1)$/.test(host)

/**
 * Binds the port. If the port is in use, perhaps by another broker on this host, and was not set explicitly, a free
 * port is bound instead.
 */
const bindPort = Effect.fnUntraced(function* (
  { host, port, exactly }: AdminSetting,
  load: LoadServer,
  tls: TlsServer | undefined
) {
  const listenOn = (wanted: number): Effect.Effect<AdminAddress & HttpPort, ListenError, Scope.Scope> =>
    listenHttp({ host, port: wanted, tls }, load)
  if (exactly) return yield* listenOn(port)
  return yield* Effect.catchIf(
    listenOn(port),
    ({ code }) => code === "EADDRINUSE",
    () => Effect.map(listenOn(0), (bound) => ({ ...bound, insteadOf: port }))
  )
})
