/** What a broker shows and wants to see where it speaks TLS, by Kafka's names. */
import { type ConfigDefinition, define, listElements } from "./ConfigDefinition.ts"

const PER_BROKER = { mutability: "per-broker" } as const

const DETECTED = "Kept for Kafka's tools; the format of a store (PEM, PKCS12 or JKS) is detected from its content."
const STORE_TYPE = {
  ...PER_BROKER,
  check: (text: string) => (/^(PEM|PKCS12|JKS)$/i.test(text) ? undefined : "String must be one of: PEM, PKCS12, JKS")
}

/** Older versions may be listed, as Java allows, but are never used. */
const protocolsProblem = (text: string): string | undefined => {
  const versions = listElements(text)
  const areKnown = versions.every((version) => /^(TLSv1(\.[123])?|SSLv3|SSLv2Hello)$/.test(version))
  return versions.length === 0 || (areKnown && /TLSv1\.[23]/.test(text)) ? undefined : "Write TLSv1.2, TLSv1.3 or both"
}

export const TLS_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define("ssl.keystore.type", "string", "PEM", DETECTED, STORE_TYPE),
  define(
    "ssl.keystore.location",
    "string",
    null,
    "The file with this node's certificate, those between it and its authority, and its key. It is read again when it changes.",
    PER_BROKER
  ),
  define("ssl.keystore.password", "password", null, "The password of a PKCS12 or JKS key store.", PER_BROKER),
  define("ssl.keystore.certificate.chain", "password", null, "The certificates themselves, as PEM.", PER_BROKER),
  define("ssl.keystore.key", "password", null, "The key itself, as PEM.", PER_BROKER),
  define("ssl.key.password", "password", null, "The password of an encrypted key.", PER_BROKER),
  define("ssl.truststore.type", "string", "PEM", DETECTED, STORE_TYPE),
  define(
    "ssl.truststore.location",
    "string",
    null,
    "The file with the authorities that certificates of clients are signed by.",
    PER_BROKER
  ),
  define("ssl.truststore.password", "password", null, "The password of a PKCS12 or JKS trust store.", PER_BROKER),
  define("ssl.truststore.certificates", "password", null, "Those authorities themselves, as PEM.", PER_BROKER),
  define("ssl.client.auth", "string", "none", "Whether clients show a certificate, which says who they are.", {
    values: ["none", "requested", "required"],
    ...PER_BROKER
  }),
  define("ssl.enabled.protocols", "list", "TLSv1.2,TLSv1.3", "Versions of TLS that are spoken.", {
    check: protocolsProblem,
    ...PER_BROKER
  }),
  define("ssl.cipher.suites", "list", "", "Cipher suites that are taken; empty: those that Node takes.", PER_BROKER),
  define(
    "ssl.endpoint.identification.algorithm",
    "string",
    "",
    "https: a node checks that the certificate of another node names the address that it connects to.",
    { ...PER_BROKER, check: (text) => (/^(https)?$/i.test(text) ? undefined : "Write https, or leave it empty") }
  ),
  define("ssl.allow.dn.changes", "boolean", false, "Whether a key store set at run time may have another subject."),
  define(
    "ssl.allow.san.changes",
    "boolean",
    false,
    "Whether a key store set at run time may lack names of the current one."
  ),
  define(
    "ssl.principal.mapping.rules",
    "string",
    "DEFAULT",
    "Who a client with a certificate is: RULE:^CN=(.*?),.*$/$1/L makes its name of the subject, DEFAULT takes the whole."
  )
]
