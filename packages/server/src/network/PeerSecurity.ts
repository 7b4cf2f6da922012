/**
 * TLS between the nodes of a cluster (`security.inter.broker.protocol=SSL`). Both ends present a certificate from the
 * same CAs. The peer protocol is the same with and without TLS, and in both cases the cluster secret authenticates the
 * nodes.
 *
 * During a rolling switch (`ALLOW_PLAINTEXT`), a node accepts both kinds of connection. It tries TLS first, and uses
 * plaintext only if the peer closes the connection, as a node without TLS does. A wrong certificate still fails, so that
 * the operator finds it before any node requires TLS.
 */

import { ALLOW_PLAINTEXT } from "@chronik-effect/core/config/PeerTls.ts"
import { Addresses } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect, Layer } from "effect"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import { Ports } from "../io/net/Net.ts"
import { CertificateRejected } from "../io/tls/TlsServer.ts"
import { makeCertificates } from "./Certificates.ts"

const NO_AUTHORITY = "TLS between nodes needs a trust store to verify their certificates. Set ssl.truststore.location."

/**
 * Adds TLS to listening and connecting. Provide this layer only to the code that opens and accepts connections between
 * nodes.
 */
export const layerPeerSecurity = (config: NodeConfigShape): Layer.Layer<never, CertificateRejected> =>
  Layer.unwrap(
    Effect.gen(function* () {
      const [bindPlain, connectPlain] = [yield* Ports, yield* Addresses]
      const { server, asClient } = yield* makeCertificates(config, "required")
      if (asClient().authorities === undefined) return yield* new CertificateRejected({ reason: NO_AUTHORITY })
      const allowsPlaintext = config.broker.boolean(ALLOW_PLAINTEXT)
      const secure = allowsPlaintext ? server.secureIfOffered : server.secure
      return Layer.merge(
        Layer.succeed(Ports, (options) =>
          Effect.map(bindPlain(options), (port) => ({
            ...port,
            accept: (taker, failed) => port.accept((socket) => taker(secure(socket)), failed)
          }))
        ),
        Layer.succeed(Addresses, (options, handlers) =>
          Effect.suspend(() => connectPlain({ ...options, tls: asClient() }, handlers)).pipe(
            Effect.catchIf(
              ({ code }) => allowsPlaintext && code === "ECONNRESET",
              () => connectPlain(options, handlers)
            )
          )
        )
      )
    })
  )
