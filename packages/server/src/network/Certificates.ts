/** The TLS of one port: the certificate that it presents, and what it asks of clients. Each listener has its own. */
import { listElements } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { clientAuthOf, type Listener, listenerKey, listenerView } from "@chronik-effect/core/config/ListenerConfig.ts"
import { anonymous, type Principal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { type SubjectMapping, subjectMapping } from "@chronik-effect/core/security/SubjectMapping.ts"
import { Effect, Result } from "effect"
import { usesTls } from "../config/Listeners.ts"
import type { StoreValues } from "../config/LiveStores.ts"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import type { ClientTls } from "../io/NetClient.ts"
import {
  CertificateRefused,
  type ClientCertificates,
  makeTlsServer,
  refusalOf,
  type TlsFiles,
  type TlsServer
} from "../io/TlsServer.ts"

export interface Certificates {
  readonly server: TlsServer
  /** What this node shows where it is the client of another one, whose certificate must be of the same authorities. */
  readonly asClient: () => ClientTls
  /** The principal of a client with this subject; undefined if no mapping rule matches. */
  readonly principalOf: (subject: string | undefined) => Principal | undefined
}

const firstWithTls = ({ listeners }: NodeConfigShape) => listeners.find(({ protocol }) => usesTls(protocol))?.name

const hasKeyStore = ({ broker }: NodeConfigShape, listener = ""): boolean =>
  ["ssl.keystore.location", "ssl.keystore.certificate.chain"].some((key) => listenerView(broker, listener).text(key))

export const hasCertificate = (config: NodeConfigShape): boolean => hasKeyStore(config, firstWithTls(config))

/** The listener whose stores nodes use with each other: Kafka's controller listener, else its inter-broker listener. */
const listenerOfPeers = (config: NodeConfigShape): string | undefined => {
  const { broker } = config
  const named = ["controller.listener.names", "inter.broker.listener.name", "security.inter.broker.protocol"]
  const tlsKeysOf = (name: string) =>
    [...broker.staticValues.keys()].filter((key) => key.startsWith(listenerKey(name, "ssl.")))
  const hasOwnStore = (name: string) => tlsKeysOf(name).some((key) => key.includes("store."))
  const candidates = named.flatMap((key) => listElements(broker.text(key) ?? ""))
  const served = candidates.find((name) => config.listeners.some((one) => one.name === name.toUpperCase()))
  // The peer port requires certificates in any case, so `ssl.client.auth` is no reason to choose a listener.
  const tuned = candidates.find((name) => tlsKeysOf(name).some((key) => !key.endsWith("client.auth")))
  return candidates.find(hasOwnStore) ?? (hasKeyStore(config) ? (tuned ?? served) : firstWithTls(config))
}

/** For ports that are not listeners. `required` is the peer port; the others use the stores of the first listener with TLS. */
export const makeCertificates = (
  config: NodeConfigShape,
  clients: ClientCertificates = "none"
): Effect.Effect<Certificates, CertificateRefused> =>
  certificatesOf(config, (clients === "required" ? listenerOfPeers(config) : firstWithTls(config)) ?? "", clients)

export const makeListenerCertificates = (
  config: NodeConfigShape,
  listener: Listener
): Effect.Effect<Certificates, CertificateRefused> =>
  certificatesOf(config, listener.name, clientAuthOf(config.broker, listener))

const certificatesOf = Effect.fnUntraced(function* (
  config: NodeConfigShape,
  listener: string,
  clients: ClientCertificates
) {
  const { checkChange, checkValidity, storeReader } = yield* Effect.promise(() => import("./Stores.ts"))
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const { liveStores } = config
  const view = listenerView(config.broker, listener)
  const mapping = subjectMapping(view.text("ssl.principal.mapping.rules") ?? "DEFAULT")
  if (Result.isFailure(mapping)) return yield* new CertificateRefused({ reason: mapping.failure, remedy: "" })
  let reader: { readonly values: StoreValues; readonly read: () => TlsFiles } | undefined
  const read = () => {
    const { values } = liveStores
    if (values !== reader?.values) reader = { values, read: storeReader(config, listener, values) }
    return reader.read()
  }
  const warn = (sentence: string) => void run(Effect.logWarning(sentence))
  const server = yield* Effect.try({
    try: () => makeTlsServer({ read, clients, warn, checkRenewal: checkValidity, generation: () => liveStores.values }),
    catch: refusalOf
  })
  const ownOf = (values: StoreValues) => [...values].filter(([key]) => key.startsWith(listenerKey(listener, "")))
  liveStores.checks.add((values) => {
    if (ownOf(values).length + ownOf(liveStores.values).length === 0) return undefined
    const tried = Result.try(() => {
      const next = storeReader(config, listener, values)()
      checkChange(view, server.settings(), next)
      server.check(next)
    })
    return Result.isFailure(tried) ? refusalOf(tried.failure).message : undefined
  })
  // By default the authority and the cluster secret identify a node, because certificates rarely name the addresses of peers.
  const anyName = !view.text("ssl.endpoint.identification.algorithm")
  const asClient = (): ClientTls => {
    const { ca, ...shown } = server.settings()
    return { ...shown, ...(ca === undefined ? {} : { authorities: ca }), anyName }
  }
  return { server, asClient, principalOf: principalOf(mapping.success) } satisfies Certificates as Certificates
})

const principalOf =
  (mapping: SubjectMapping) =>
  (subject: string | undefined): Principal | undefined => {
    if (subject === undefined) return anonymous
    const name = mapping(subject)
    // An empty subject is an empty name, as in Kafka; a rule that leaves nothing of a subject is a mistake.
    return name === undefined || (name === "" && subject !== "") ? undefined : userPrincipal(name)
  }
