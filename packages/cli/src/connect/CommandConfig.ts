/** Reads the SASL and TLS settings of Java's or librdkafka's client properties (`--command-config`), and warns about the rest. */

import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { storeFormat } from "@chronik-effect/core/config/KeyStores.ts"
import { fileText } from "@chronik-effect/platform/input/FileText.ts"
import { readBytes, readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { readChoice } from "@chronik-effect/platform/input/Values.ts"
import type { ClientTls } from "@chronik-effect/platform/net/NetClient.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import { jksConversionHint, trustStoreConversionHint } from "@chronik-effect/platform/terminal/StoreHints.ts"
import { SECURITY_PROTOCOLS } from "@chronik-effect/server/config/Listeners.ts"
import * as Result from "effect/Result"
import { nameToShow, parseProperties } from "../settings/Properties.ts"
import { type SaslProperties, saslIn, type Take } from "./SaslProperties.ts"

export interface ClientConfig {
  readonly sasl?: SaslProperties
  readonly tls?: ClientTls
  readonly properties: ReadonlyMap<string, string>
}

const PROTOCOL = "security.protocol"
/** The keys that other modules read, and the store types, which are detected. */
const KNOWN_ELSEWHERE =
  /^(bootstrap\.servers|config\.providers.*|schema\.registry\.url|(schema\.registry\.)?(basic|bearer)\.auth\.(user\.info|token|credentials\.source)|ssl\.\w+store\.type)$/

/** librdkafka's names for what Java's client calls otherwise. */
const JAVA_NAMES: Readonly<Record<string, string>> = {
  "metadata.broker.list": "bootstrap.servers",
  "ssl.ca.location": "ssl.truststore.location",
  "ssl.ca.pem": "ssl.truststore.certificates",
  "ssl.certificate.pem": "ssl.keystore.certificate.chain",
  "ssl.key.pem": "ssl.keystore.key"
}
const ONLY_LIBRDKAFKA =
  /^[ \t]*(metadata\.broker\.list|sasl\.(mechanisms|username|password|oauthbearer\.(method|client\.(id|secret)))|ssl\.(ca|certificate|key)\.location)[ \t]*=.*/gm
const ONLY_JAVA = /^[ \t]*(sasl\.jaas\.config|ssl\.truststore\.|config\.providers)/m

/** librdkafka's tools have no escapes. In a file that also has Java's names, that applies only to librdkafka's lines. */
function withJavaEscapes(text: string): string {
  const escaped = (part: string): string => part.replaceAll("\\", "\\\\")
  return text.match(ONLY_LIBRDKAFKA) && !ONLY_JAVA.test(text) ? escaped(text) : text.replace(ONLY_LIBRDKAFKA, escaped)
}

function readProperties(path: string, flag: string): ReadonlyMap<string, string> {
  const found = parseProperties(withJavaEscapes(readText(path, `${flag} file`)))
  const properties = new Map(found.map(({ name, value }) => [name, value]))
  for (const [name, javaName] of Object.entries(JAVA_NAMES)) {
    const value = properties.get(name)
    if (value === undefined || properties.has(javaName)) continue
    properties.delete(name)
    // This value asks for the system's CAs, which are the default.
    if (value !== "probe") properties.set(javaName, value)
  }
  return properties
}

export function readCommandConfig(path: string, dashes: string = "--"): ClientConfig {
  const properties = readProperties(path, `${dashes}command-config`)
  const unused = new Set([...properties.keys()].filter((name) => !KNOWN_ELSEWHERE.test(name)))
  const environment = {
    env: process.env,
    readText: (file: string) => Result.succeed(readText(file, "file of a placeholder"))
  }
  const take: Take = (name) => {
    unused.delete(name)
    const value = properties.get(name)
    if (value === undefined || !properties.has("config.providers")) return value
    return Result.getOrThrowWith(resolvePlaceholders(name, value, properties, environment), (why) =>
      usage(`In ${path}: ${why}`)
    )
  }
  const misspelled = [...unused].find((name) => nearMiss(name, [PROTOCOL]) && /ssl|sasl/i.test(properties.get(name)!))
  if (misspelled !== undefined && !properties.has(PROTOCOL)) {
    throw usage(`${path} has the unknown property ${misspelled}. Did you mean ${PROTOCOL}?`)
  }
  const store = [...unused].find((name) => /^ssl\.((trust|key)store\.|(certificate|key)\.location)/.test(name))
  if (store !== undefined && !properties.has(PROTOCOL)) {
    throw usage(
      `${path} has ${nameToShow(store)}, but no ${PROTOCOL}, so the connection would have no TLS. Set ${PROTOCOL} to SSL, SASL_SSL or PLAINTEXT.`
    )
  }
  const protocol = readChoice(take(PROTOCOL) ?? "PLAINTEXT", `${PROTOCOL} in ${path}`, SECURITY_PROTOCOLS)
  const sasl = protocol.startsWith("SASL") ? saslIn(path, dashes, take) : undefined
  const tls = protocol.endsWith("SSL") ? tlsIn(path, take) : undefined
  if (unused.size > 0) {
    const names = [...new Set([...unused].map(nameToShow))].join(", ")
    warn(`These properties in ${path}, whose ${PROTOCOL} is ${protocol}, have no effect: ${names}.`)
  }
  return { properties, ...(sasl && { sasl }), ...(tls && { tls }) }
}

/** Restores the line breaks of PEM text, which a continued line in a properties file loses. */
const withLineBreaks = (pem: string): string =>
  pem.replace(
    /(-----BEGIN [A-Z\d ]+-----)([\w\s+/=]+)(-----END [A-Z\d ]+-----)\s*/g,
    (_, begin: string, body: string, end: string) =>
      `${begin}\n${body.replace(/\s/g, "").replace(/.{1,64}/g, "$&\n")}${end}\n`
  )

function tlsIn(path: string, take: Take): ClientTls {
  const pem = (key: string, store: string, librdkafkaFile?: string): string | undefined => {
    const inline = take(key)
    if (inline) return withLineBreaks(inline)
    const file = take(`${store}.location`) || (librdkafkaFile && take(librdkafkaFile))
    return file ? readPemStore(path, store, file) : undefined
  }
  const trust = {
    authorities: pem("ssl.truststore.certificates", "ssl.truststore"),
    anyName: /^(none)?$/i.test(take("ssl.endpoint.identification.algorithm") ?? "https")
  }
  const archive = take("ssl.keystore.type")?.toUpperCase() === "PKCS12" ? take("ssl.keystore.location") : undefined
  if (archive !== undefined) {
    return { ...trust, pfx: readBytes(archive, "ssl.keystore"), passphrase: take("ssl.keystore.password") }
  }
  const cert = pem("ssl.keystore.certificate.chain", "ssl.keystore", "ssl.certificate.location")
  const key = pem("ssl.keystore.key", "ssl.keystore", "ssl.key.location")
  if (cert && key) return { ...trust, cert, key, passphrase: take("ssl.key.password") || undefined }
  if (cert || key) {
    throw usage(
      `${path} has only half of a client certificate. Set both ssl.keystore.certificate.chain and ssl.keystore.key, ` +
        "or both ssl.certificate.location and ssl.key.location."
    )
  }
  return trust
}

/** Detects a store's format from its content and ignores the declared type, as Java does. */
const readPemStore = (path: string, store: string, file: string): string => {
  const bytes = readBytes(file, store)
  const format = storeFormat(bytes)
  if (format === "PEM") return fileText(bytes, file)
  if (format === undefined) throw usage(`${file} (the ${store} in ${path}) is not a PEM file.`)
  if (store === "ssl.truststore")
    throw usage(`${file} (the ${store} in ${path}) is not a PEM file. ${trustStoreConversionHint(format, file)}.`)
  const hint = format === "JKS" ? jksConversionHint(file) : "Set ssl.keystore.type=PKCS12"
  throw usage(`${file} (the ${store} in ${path}) is not a PEM file. ${hint}.`)
}
