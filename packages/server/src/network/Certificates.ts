/**
 * The TLS setup of one port: the certificate that it presents, and what it requires from clients. Each listener has its
 * own setup.
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { listenerView } from "@chronik-effect/core/config/BrokerConfig.ts"
import { listElements } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { clientAuthOf, type Listener, listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { anonymous, type Principal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { type SubjectMapping, subjectMapping } from "@chronik-effect/core/security/SubjectMapping.ts"
import type { ClientTls } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect, Result } from "effect"
import { protocolMap, usesTls } from "../config/Listeners.ts"
import type { StoreValues } from "../config/LiveStores.ts"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import {
  CertificateRejected,
  type ClientCertificates,
  makeTlsServer,
  rejectionOf,
  type TlsFiles,
  type TlsServer
} from "../io/tls/TlsServer.ts"

export interface Certificates {
  readonly server: TlsServer
  /** Returns the TLS settings for connecting to another node, whose certificate must come from the same CAs. */
  readonly asClient: () => ClientTls
  /** Returns the principal for a client certificate's subject, or undefined if no mapping rule matches. */
  readonly principalOf: (subject: string | undefined) => Principal | undefined
}

const firstWithTls = ({ listeners }: NodeConfigShape) => listeners.find(({ protocol }) => usesTls(protocol))?.name

const hasKeyStore = ({ broker }: NodeConfigShape, listener = ""): boolean =>
  ["ssl.keystore.location", "ssl.keystore.certificate.chain"].some((key) => listenerView(broker, listener).text(key))

export const hasCertificate = (config: NodeConfigShape): boolean => hasKeyStore(config, firstWithTls(config))

/** Returns Kafka's controller listener and inter-broker listener, if they use TLS. */
const tlsListenersOfPeers = ({ broker, listeners }: NodeConfigShape): ReadonlyArray<string> => {
  const [controller] = listElements(broker.text("controller.listener.names")?.toUpperCase() ?? "")
  const interBroker = broker.text("inter.broker.listener.name") ?? broker.text("security.inter.broker.protocol")
  const served = listeners.find(({ name, protocol }) => name === interBroker?.toUpperCase() && usesTls(protocol))
  const hasTls =
    controller !== undefined && (protocolMap(broker.staticValues).get(controller) ?? controller).endsWith("SSL")
  return [...(hasTls ? [controller] : []), ...(served === undefined ? [] : [served.name])]
}

/**
 * Returns the listener whose key and trust stores to prefer for connections between nodes: Kafka's controller listener,
 * or else its inter-broker listener.
 */
const listenerOfPeers = (config: NodeConfigShape): string | undefined => {
  const { broker } = config
  const named = ["controller.listener.names", "inter.broker.listener.name", "security.inter.broker.protocol"]
  const tlsKeysOf = (name: string) =>
    [...broker.staticValues.keys()].filter((key) => key.startsWith(listenerKey(name, "ssl.")))
  const hasOwnStore = (name: string) => tlsKeysOf(name).some((key) => key.includes("store."))
  const candidates = named.flatMap((key) => listElements(broker.text(key) ?? ""))
  const served = candidates.find((name) => config.listeners.some((one) => one.name === name.toUpperCase()))
  // Ignore `ssl.client.auth` when looking for a listener with its own TLS settings. The peer port requires certificates
  // in any case.
  const tuned = candidates.find((name) => tlsKeysOf(name).some((key) => !key.endsWith("client.auth")))
  return candidates.find(hasOwnStore) ?? (hasKeyStore(config) ? (tuned ?? served) : firstWithTls(config))
}

/**
 * Creates the TLS setup of a port that is not a Kafka listener. If `clients` is `required`, the setup is for the peer
 * port. Other ports use the stores of the first listener with TLS.
 */
export const makeCertificates = (
  config: NodeConfigShape,
  clients: ClientCertificates = "none"
): Effect.Effect<Certificates, CertificateRejected> =>
  clients === "required"
    ? peerCertificates(config).pipe(monitored(config, "peer"))
    : certificatesOf(config, firstWithTls(config) ?? "", clients)

/** Adds a port's certificates to the metrics and the conditions. */
export const monitored =
  ({ liveStores }: NodeConfigShape, port: string) =>
  <E>(made: Effect.Effect<Certificates, E>): Effect.Effect<Certificates, E> =>
    Effect.tap(made, ({ server }) =>
      Effect.sync(() => liveStores.inUse.set(port, () => ({ ...server.settings(), rejection: server.rejection() })))
    )

const peerCertificates = Effect.fnUntraced(function* (config: NodeConfigShape) {
  const preferred = listenerOfPeers(config) ?? ""
  const listeners = tlsListenersOfPeers(config)
  if (listeners.length < 2) {
    return yield* certificatesOf(config, listeners[0] ?? preferred, "required")
  }
  const { strictestListener } = yield* Effect.promise(() => import("./PeerListener.ts"))
  const { liveStores } = config
  const candidates = listeners[1] === preferred.toUpperCase() ? listeners.toReversed() : listeners
  const chosen = yield* Effect.try({
    try: () => strictestListener(config, liveStores.values, listeners, candidates),
    catch: rejectionOf
  })
  liveStores.checks.add((values) => {
    const tried = Result.try(() => strictestListener(config, values, listeners, [chosen]))
    return Result.isFailure(tried) ? rejectionOf(tried.failure).message : undefined
  })
  return yield* certificatesOf(config, chosen, "required", listeners)
})

export const makeListenerCertificates = (
  config: NodeConfigShape,
  listener: Listener,
  port: string = listener.name
): Effect.Effect<Certificates, CertificateRejected> =>
  certificatesOf(config, listener.name, clientAuthOf(config.broker, listener)).pipe(monitored(config, port))

/**
 * Creates the TLS setup from a listener's stores. Host names are verified if any listener in `checkedAs` requires it.
 */
const certificatesOf = Effect.fnUntraced(function* (
  config: NodeConfigShape,
  listener: string,
  clients: ClientCertificates,
  checkedAs: ReadonlyArray<string> = [listener]
) {
  const { checkChange, checkValidity, storeReader } = yield* Effect.promise(() => import("./Stores.ts"))
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const { liveStores } = config
  const view = listenerView(config.broker, listener)
  const mapping = subjectMapping(view.text("ssl.principal.mapping.rules") ?? "DEFAULT")
  if (Result.isFailure(mapping)) return yield* new CertificateRejected({ reason: mapping.failure, remedy: "" })
  let reader: { readonly values: StoreValues; readonly read: () => TlsFiles } | undefined
  const read = () => {
    const { values } = liveStores
    if (values !== reader?.values) reader = { values, read: storeReader(config, listener, values) }
    return reader.read()
  }
  const warn = (message: string) => void run(Effect.logWarning(message))
  const onRejected = (cause: string) => warn(conditionOf({ _tag: "certificate-rejected", cause }).message)
  const generation = () => liveStores.values
  const server = yield* Effect.try({
    try: () => makeTlsServer({ read, clients, warn, onRejected, checkRenewal: checkValidity, generation }),
    catch: rejectionOf
  })
  const ownOf = (values: StoreValues) => [...values].filter(([key]) => key.startsWith(listenerKey(listener, "")))
  liveStores.checks.add((values) => {
    if (ownOf(values).length + ownOf(liveStores.values).length === 0) return undefined
    const tried = Result.try(() => {
      const next = storeReader(config, listener, values)()
      checkChange(view, server.settings(), next)
      server.check(next)
    })
    return Result.isFailure(tried) ? rejectionOf(tried.failure).message : undefined
  })
  // Do not verify host names by default, because certificates rarely list the peers' addresses. The CA and the cluster
  // secret identify a node.
  const skipsHostNameCheck = !checkedAs.some((name) =>
    listenerView(config.broker, name).text("ssl.endpoint.identification.algorithm")
  )
  const asClient = (): ClientTls => {
    const { ca, ...shown } = server.settings()
    return { ...shown, ...(ca === undefined ? {} : { authorities: ca }), anyName: skipsHostNameCheck }
  }
  return { server, asClient, principalOf: principalOf(mapping.success) } satisfies Certificates as Certificates
})

const principalOf =
  (mapping: SubjectMapping) =>
  (subject: string | undefined): Principal | undefined => {
    if (subject === undefined) return anonymous
    const name = mapping(subject)
    // As in Kafka, an empty subject gives an empty name. A rule that maps a non-empty subject to an empty name is a
    // configuration error.
    return name === undefined || (name === "" && subject !== "") ? undefined : userPrincipal(name)
  }
