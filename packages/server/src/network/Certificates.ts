/** What the listeners with TLS show, and what they want to see, from the broker's configs. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { authoritiesFrom, keysFromJava, type StoreFormat, storeFormat } from "@chronik-effect/core/config/KeyStores.ts"
import { anonymous, type Principal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { type SubjectMapping, subjectMapping } from "@chronik-effect/core/security/SubjectMapping.ts"
import { Effect, Result } from "effect"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import { bytesOfFile } from "../io/FileText.ts"
import type { ClientTls } from "../io/NetClient.ts"
import { CertificateRefused, type ClientCertificates, makeTlsServer, type TlsServer } from "../io/TlsServer.ts"

export interface Certificates {
  readonly server: TlsServer
  /** What this node shows where it is the client of another one, whose certificate must be of the same authorities. */
  readonly asClient: () => ClientTls
  /** Who shows this certificate; undefined: no rule knows him. */
  readonly principalOf: (subject: string | undefined) => Principal | undefined
}

const refuse = (reason: string, remedy?: string) =>
  new CertificateRefused({ reason, ...(remedy === undefined ? {} : { remedy }) })

export const hasCertificate = ({ broker }: NodeConfigShape): boolean =>
  ["ssl.keystore.location", "ssl.keystore.certificate.chain"].some((name) => (broker.text(name) ?? "") !== "")

type WayOut = (format: StoreFormat | undefined, file: string) => string | undefined

const toKeys: WayOut = (format, file) => (format === "JKS" ? `${keysFromJava(file)}.` : undefined)
const toAuthorities: WayOut = (format, file) => (format === undefined ? undefined : `${authoritiesFrom(format, file)}.`)

/** A text of the configs, or what their file holds at the moment. Another file than one of PEM would be taken for an empty one. */
const textFrom = (
  broker: BrokerConfig,
  text: string,
  file: string | null | undefined,
  wayOut: WayOut
): (() => string | undefined) => {
  const given = broker.text(text)
  if (given !== null && given !== undefined) return () => given
  if (file === null || file === undefined) return () => undefined
  const read = bytesOfFile(file)
  return () => {
    const bytes = read()
    const format = storeFormat(bytes)
    if (format !== "PEM") throw refuse(`${file} holds no PEM.`, wayOut(format, file))
    return new TextDecoder().decode(bytes)
  }
}

const versions = (broker: BrokerConfig) => {
  const enabled = broker.list("ssl.enabled.protocols")
  const [minVersion, maxVersion] = [enabled.includes("TLSv1.2"), enabled.includes("TLSv1.3")] as const
  return { minVersion: minVersion ? "TLSv1.2" : "TLSv1.3", maxVersion: maxVersion ? "TLSv1.3" : "TLSv1.2" } as const
}

/** Java's name of a suite as OpenSSL's: `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256` → `ECDHE-RSA-AES128-GCM-SHA256`. */
const suiteName = (name: string): string =>
  name.includes("_WITH_")
    ? name
        .replace(/^TLS_/, "")
        .replace("_WITH_", "_")
        .replace(/AES_(\d+)/, "AES$1")
        .replace("_CBC_", "_")
        .replace(/CHACHA20_POLY1305_SHA256$/, "CHACHA20_POLY1305")
        .replaceAll("_", "-")
    : name

const settingsOf = ({ broker, tlsKeyFile }: NodeConfigShape) => {
  const store = broker.text("ssl.keystore.location")
  const isArchive = broker.text("ssl.keystore.type") === "PKCS12" || /\.(p12|pfx)$/i.test(store ?? "")
  const archive = isArchive && store ? bytesOfFile(store) : undefined
  const chain = textFrom(broker, "ssl.keystore.certificate.chain", store, toKeys)
  const key = textFrom(broker, "ssl.keystore.key", tlsKeyFile ?? store, toKeys)
  const trusted = broker.text("ssl.truststore.type") === "PEM" ? broker.text("ssl.truststore.location") : undefined
  const authorities = textFrom(broker, "ssl.truststore.certificates", trusted, toAuthorities)
  const passphrase = broker.text("ssl.key.password") ?? broker.text("ssl.keystore.password") ?? undefined
  const ciphers = broker.list("ssl.cipher.suites").map(suiteName).join(":")
  return () => {
    const ca = authorities()
    const [cert, pfx] = archive === undefined ? [chain(), undefined] : [undefined, archive()]
    if (cert === undefined && pfx === undefined) {
      throw refuse('none is given. Name its file with --tls-cert; "chronik-effect cert dev" makes one to try out.')
    }
    return {
      ...versions(broker),
      ...(cert === undefined ? { pfx } : { cert, key: key() }),
      ...(ca === undefined ? {} : { ca }),
      ...(passphrase === undefined ? {} : { passphrase }),
      ...(ciphers === "" ? {} : { ciphers })
    }
  }
}

/** `clients`: instead of what `ssl.client.auth` says. */
export const makeCertificates = (
  config: NodeConfigShape,
  clients = (config.broker.text("ssl.client.auth") ?? "none") as ClientCertificates
): Effect.Effect<Certificates, CertificateRefused> =>
  Effect.gen(function* () {
    const run = Effect.runForkWith(yield* Effect.context<never>())
    const { broker } = config
    const mapping = subjectMapping(broker.text("ssl.principal.mapping.rules") ?? "DEFAULT")
    if (Result.isFailure(mapping)) return yield* refuse(mapping.failure)
    const server = yield* Effect.try({
      try: () =>
        makeTlsServer({
          read: settingsOf(config),
          clients,
          warn: (sentence) => void run(Effect.logWarning(sentence))
        }),
      catch: (error) => {
        if (error instanceof CertificateRefused) return error
        throw error
      }
    })
    // Nodes are known by addresses that no certificate names; the authority and the cluster's secret say who they are.
    const asClient = (): ClientTls => {
      const { ca, ...shown } = server.settings()
      return { ...shown, ...(ca === undefined ? {} : { authorities: ca }), anyName: true }
    }
    return { server, asClient, principalOf: principalOf(mapping.success) }
  })

const principalOf =
  (mapping: SubjectMapping) =>
  (subject: string | undefined): Principal | undefined => {
    if (subject === undefined) return anonymous
    const name = mapping(subject)
    // An empty subject is an empty name, as in Kafka; a rule that leaves nothing of a subject is a mistake.
    return name === undefined || (name === "" && subject !== "") ? undefined : userPrincipal(name)
  }
