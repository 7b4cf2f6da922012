/**
 * Chooses the listener whose TLS settings the peer port uses. The peer port carries the traffic of both Kafka's
 * controller listener and its inter-broker listener, so it uses the settings of the listener that is at least as strict
 * as the other.
 */
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import type { StoreValues } from "../config/LiveStores.ts"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import { CertificateRejected, type TlsFiles } from "../io/tls/TlsServer.ts"
import { storeReader } from "./Stores.ts"

/** Whether `list` is a subset of `allowed`. An undefined list allows everything. */
const isWithin = (list: ReadonlyArray<string> | undefined, allowed: ReadonlyArray<string> | undefined): boolean =>
  allowed === undefined || (list?.every((item) => allowed.includes(item)) ?? false)

const ACCEPTED: ReadonlyArray<readonly [key: string, of: (files: TlsFiles) => ReadonlyArray<string> | undefined]> = [
  ["ssl.truststore.location", ({ ca }) => ca?.replace(/\s/g, "").split("-----BEGIN")],
  ["ssl.enabled.protocols", ({ minVersion, maxVersion }) => [minVersion!, maxVersion!]],
  ["ssl.cipher.suites", ({ ciphers }) => ciphers?.split(":")]
]

/**
 * Returns the first candidate that is at least as strict as all `listeners`. Throws `CertificateRejected` if there is
 * none.
 */
export const strictestListener = (
  config: NodeConfigShape,
  values: StoreValues,
  listeners: ReadonlyArray<string>,
  candidates = listeners
): string => {
  const files = new Map(listeners.map((name) => [name, storeReader(config, name, values)()]))
  const weakerKeys = (name: string) =>
    ACCEPTED.filter(([, of]) => [...files.values()].some((other) => !isWithin(of(files.get(name)!), of(other))))
  const strictest = candidates.find((name) => weakerKeys(name).length === 0)
  if (strictest !== undefined) return strictest
  const keys = new Set(candidates.flatMap((name) => weakerKeys(name).map(([key]) => key)))
  const pairs = [...keys].map((key) => listeners.map((name) => listenerKey(name, key)).join(" and "))
  throw new CertificateRejected({
    reason: `the peer port replaces both ${listeners.join(" and ")}, and would accept connections that one of them rejects.`,
    remedy: `Give the same value to ${pairs.join(", and to ")}.`
  })
}
