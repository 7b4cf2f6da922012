/** The expiry of the certificates that are in use. A renewed file that the node has rejected does not count. */
import { inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { LiveStores } from "../../config/LiveStores.ts"
import type { Expiry } from "../../io/tls/Pem.ts"
import { extraAuthorities } from "../../io/tls/TlsServer.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"

/** The stores of each node's last scrape, by their text. A trust store can have hundreds of certificates. */
const lastParsed = new WeakMap<LiveStores, ReadonlyMap<string, ReadonlyArray<Expiry>>>()

export const certificateMetrics: (page: MetricPage, stores: LiveStores) => Effect.Effect<void> = Effect.fnUntraced(
  function* (page, stores) {
    const used = [...stores.inUse].flatMap(([listener, current]) => {
      const { cert, ca } = current()
      return [
        { listener, use: "served", pem: cert },
        { listener, use: "trusted", pem: ca }
      ]
    })
    used.push({ listener: "outgoing", use: "trusted", pem: extraAuthorities() })
    const parsed = new Map<string, ReadonlyArray<Expiry>>()
    for (const pem of new Set(used.flatMap(({ pem }) => pem ?? []))) {
      const { expiriesOf } = yield* Effect.tap(
        Effect.promise(() => import("../../io/tls/Pem.ts")),
        pace
      )
      parsed.set(pem, lastParsed.get(stores)?.get(pem) ?? (yield* inSlices(expiriesOf(pem))))
    }
    lastParsed.set(stores, parsed)
    const samples = used.flatMap(({ listener, use, pem = "" }) => {
      // Prometheus rejects a repeated series, and a store may list a certificate twice.
      const distinct = new Map(parsed.get(pem)?.map((one) => [`${one.serial} ${one.subject}`, one]))
      return Array.from(
        distinct.values(),
        ({ subject, serial, expiresAtMs }) => [{ listener, use, subject, serial }, expiresAtMs / 1_000] as const
      )
    })
    page.labelled(
      "chronik_certificate_expiry_timestamp_seconds",
      "gauge",
      "Expiry of each certificate that is served (with its chain) or trusted, in seconds since the Unix epoch. The " +
        "listener is a Kafka listener's name, peer, admin, registry, or outgoing for NODE_EXTRA_CA_CERTS.",
      samples
    )
  }
)
