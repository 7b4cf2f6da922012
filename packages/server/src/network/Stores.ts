/**
 * Converts the `ssl.*` settings of one listener into options for Node's TLS. The files are read again when they change.
 */

import { BrokerConfig, listenerView } from "@chronik-effect/core/config/BrokerConfig.ts"
import { storeFormat } from "@chronik-effect/core/config/KeyStores.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import {
  jksConversionHint,
  pkcs12ConversionHint,
  trustStoreConversionHint
} from "@chronik-effect/platform/terminal/StoreHints.ts"
import * as Result from "effect/Result"
import type { StoreValues } from "../config/LiveStores.ts"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import { bytesOfFile, isSmallFile } from "../io/disk/FileText.ts"
import { readJavaStore } from "../io/tls/JavaStores.ts"
import { anchorsOf, identityOf, isValidNow, namesOf, WRONG_PASSWORD, WrongPassword } from "../io/tls/Pem.ts"
import { CertificateRejected, type TlsFiles } from "../io/tls/TlsServer.ts"

const GIVE_PASSWORD = "Set ssl.key.password for a PEM key, or ssl.keystore.password for a key store."
const CHECK_TRUST_STORE = "Check ssl.truststore.location and ssl.truststore.password."

const reject = (reason: string, remedy?: string) =>
  new CertificateRejected({ reason, ...(remedy === undefined ? {} : { remedy }) })

/** A source of keys or certificates: inline PEM in a setting, or a file. */
interface Source {
  /** The config key or the file path, for messages. */
  readonly name: string
  /** Returns the content. It is the same object until the content changes. */
  readonly bytes: () => Buffer
}

const textOf = ({ name, bytes }: Source): string =>
  Result.getOrThrowWith(decodeText(bytes()), (why) => reject(`${name} ${why}.`, "Save a PEM file as UTF-8."))

/** Returns the configured source. A listener's own file takes precedence over the node's inline PEM. */
const sourceOf = (
  view: BrokerConfig,
  inline: string,
  location: string,
  file = view.text(location)
): Source | undefined => {
  if (view.dynamicOwn.get(location) && view.dynamicOwn.get(inline)) {
    throw reject(`the listener has both ${inline} and ${location}.`, "Remove one of them.")
  }
  const text = view.dynamicOwn.get(location) && !view.dynamicOwn.has(inline) ? undefined : view.text(inline)
  if (!text) return file ? { name: file, bytes: bytesOfFile(file) } : undefined
  const bytes = Buffer.from(text)
  return { name: inline, bytes: () => bytes }
}

/** Returns `NAME.key` for a file `NAME.crt` that holds no key. A TLS Secret in Kubernetes has such a pair. */
const keyFileBeside = (chain: Source | undefined): string | undefined => {
  if (chain === undefined || !chain.name.endsWith(".crt")) return undefined
  const file = chain.name.replace(/crt$/, "key")
  if (!isSmallFile(file) || storeFormat(chain.bytes()) !== "PEM") return undefined
  return textOf(chain).includes("PRIVATE KEY") ? undefined : file
}

const readIdentity = (view: BrokerConfig, chain: Source, key: Source) => {
  const [storePassword, keyPassword] = [view.text("ssl.keystore.password"), view.text("ssl.key.password")]
  const bytes = chain.bytes()
  const format = storeFormat(bytes)
  if (format === undefined) throw reject(`${chain.name} is not a PEM, PKCS12 or JKS file.`)
  const [chainPem, keyPem] = format === "PEM" ? [textOf(chain), textOf(key)] : ["", ""]
  try {
    if (format === "PEM") return identityOf(chainPem, keyPem, keyPassword || storePassword || "")
    const store = readJavaStore(format, bytes, storePassword || (format === "PKCS12" && keyPassword) || "")
    return identityOf(store.certificates, store.key(keyPassword || storePassword || "") ?? "", "")
  } catch (error) {
    if (error instanceof WrongPassword) throw reject(`${chain.name}: ${WRONG_PASSWORD}.`, GIVE_PASSWORD)
    const convert = format === "JKS" ? jksConversionHint(chain.name) : pkcs12ConversionHint(chain.name)
    throw reject(`${chain.name}: ${reasonOf(error)}.`, format === "PEM" ? undefined : `${convert}.`)
  }
}

const readAnchors = (view: BrokerConfig, source: Source): string => {
  const bytes = source.bytes()
  const format = storeFormat(bytes) ?? "PEM"
  const password = view.text("ssl.truststore.password") ?? ""
  const pem = format === "PEM" ? textOf(source) : ""
  try {
    return anchorsOf(format === "PEM" ? pem : readJavaStore(format, bytes, password).trusted)
  } catch (error) {
    const convert =
      format === "PEM" || error instanceof WrongPassword ? "" : ` ${trustStoreConversionHint(format, source.name)}.`
    throw reject(
      `the trust store ${source.name} cannot be read: ${endSentence(reasonOf(error))}`,
      CHECK_TRUST_STORE + convert
    )
  }
}

/**
 * Converts a cipher suite's Java name to its OpenSSL name: `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256` →
 * `ECDHE-RSA-AES128-GCM-SHA256`.
 */
const suiteName = (name: string): string =>
  name.includes("_WITH_")
    ? name
        .replace(/^TLS_(RSA_)?/, "")
        .replace(/(^|_)WITH_/, "$1")
        .replace(/AES_(\d+)/, "AES$1")
        .replace("_CBC_", "_")
        .replace(/CHACHA20_POLY1305_SHA256$/, "CHACHA20_POLY1305")
        .replaceAll("_", "-")
    : name

const protocolsOf = (view: BrokerConfig): TlsFiles => {
  const listed = view.list("ssl.enabled.protocols")
  const has = (version: string) => listed.length === 0 || listed.includes(version)
  const suites = view.list("ssl.cipher.suites").map(suiteName)
  // Disable TLS 1.3 if none of its suites is listed. OpenSSL would otherwise use its default suites for that version.
  const has13 = has("TLSv1.3") && (suites.length === 0 || suites.some((name) => name.startsWith("TLS_")))
  if (!has13 && !has("TLSv1.2")) {
    throw reject("ssl.cipher.suites has no TLS 1.3 suite.", "Add TLS_AES_256_GCM_SHA384, or enable TLSv1.2.")
  }
  return {
    minVersion: has("TLSv1.2") ? "TLSv1.2" : "TLSv1.3",
    maxVersion: has13 ? "TLSv1.3" : "TLSv1.2",
    ...(suites.length === 0 ? {} : { ciphers: suites.join(":") })
  }
}

const viewOf = ({ broker }: NodeConfigShape, listener: string, live: StoreValues): BrokerConfig =>
  listenerView(new BrokerConfig(broker.profile, new Map([...broker.staticValues, ...live])), listener)

/**
 * Returns a function that reads a listener's stores. An empty `listener` selects the settings without a prefix. Both
 * this function and the returned function throw if the stores are unusable.
 */
export const storeReader = (config: NodeConfigShape, listener: string, live: StoreValues): (() => TlsFiles) => {
  const view = viewOf(config, listener, live)
  const keyFile = view.dynamicOwn.has("ssl.keystore.location") ? undefined : config.tlsKeyFile
  const chain = sourceOf(view, "ssl.keystore.certificate.chain", "ssl.keystore.location")
  const key = sourceOf(view, "ssl.keystore.key", "ssl.keystore.location", keyFile ?? keyFileBeside(chain)) ?? chain
  const trusted = sourceOf(view, "ssl.truststore.certificates", "ssl.truststore.location")
  let last: { readonly from: ReadonlyArray<Buffer | undefined>; readonly files: TlsFiles } | undefined
  return () => {
    if (chain === undefined || key === undefined) {
      const own = listener === "" ? "" : ` or ${listenerKey(listener, "ssl.keystore.location")}`
      const reason =
        `no certificate is configured. Set its file with the config "ssl.keystore.location"${own}. ` +
        '"chronik-effect cert dev" creates a certificate for testing.'
      throw new CertificateRejected({ reason, isMissing: true })
    }
    const from = [chain, key, trusted].map((source) => source?.bytes())
    if (last?.from.every((bytes, i) => bytes === from[i])) return last.files
    const ca = trusted === undefined ? {} : { ca: readAnchors(view, trusted) }
    last = { from, files: { ...protocolsOf(view), ...readIdentity(view, chain, key), ...ca } }
    return last.files
  }
}

/** Throws if a certificate that is expired, or not yet valid, would replace a valid one. */
export const checkValidity = (current: TlsFiles, next: TlsFiles): void => {
  if (!isValidNow(next.cert!) && isValidNow(current.cert!)) {
    throw reject("the new certificate is expired or not valid yet.", "Use a certificate that is currently valid.")
  }
}

/** Validates stores that are changed at run time. The checks of subject and alternative names match Kafka's. */
export const checkChange = (view: BrokerConfig, current: TlsFiles, next: TlsFiles): void => {
  if (current.ca !== undefined && next.ca === undefined) {
    throw reject("without a trust store the listener would trust the public CAs.", "Set another trust store.")
  }
  const [before, after] = [namesOf(current.cert!), namesOf(next.cert!)]
  if (before.subject !== after.subject && !view.boolean("ssl.allow.dn.changes")) {
    throw reject(
      "the new certificate has a different subject.",
      "To allow that, start the node with ssl.allow.dn.changes=true."
    )
  }
  const lost = before.alternatives.filter((name) => !after.alternatives.includes(name))
  if (lost.length > 0 && !view.boolean("ssl.allow.san.changes")) {
    throw reject(
      `the new certificate lacks ${lost.join(", ")}.`,
      "To allow that, start the node with ssl.allow.san.changes=true."
    )
  }
}
