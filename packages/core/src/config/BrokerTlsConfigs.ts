/** Broker configs for TLS, under Kafka's names. */
import { type ConfigDefinition, define, KAFKA, listElements } from "./ConfigDefinition.ts"

const PER_BROKER = { mutability: "per-broker" } as const

const DETECTED =
  "Accepted for compatibility with Kafka's tools. The store's format (PEM, PKCS12 or JKS) is detected from its " +
  "content."
const STORE_TYPE = {
  ...PER_BROKER,
  check: (text: string) => (/^(PEM|PKCS12|JKS)$/i.test(text) ? undefined : "String must be one of: PEM, PKCS12, JKS")
}

/** Validates the list of TLS versions. Older versions may be listed, as in Java, but are never used. */
const protocolsProblem = (text: string): string | undefined => {
  const versions = listElements(text)
  const areKnown = versions.every((version) => /^(TLSv1(\.[123])?|SSLv3|SSLv2Hello)$/.test(version))
  return versions.length === 0 || (areKnown && /TLSv1\.[23]/.test(text))
    ? undefined
    : "Expected TLSv1.2, TLSv1.3 or both"
}

export const TLS_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define("ssl.keystore.type", "string", "PEM", DETECTED, { ...KAFKA, ...STORE_TYPE }),
  define(
    "ssl.keystore.location",
    "string",
    null,
    "The file with this node's certificate chain and private key. It is reloaded when it changes.",
    { ...KAFKA, ...PER_BROKER }
  ),
  define("ssl.keystore.password", "password", null, "The password of a PKCS12 or JKS key store.", {
    ...KAFKA,
    ...PER_BROKER
  }),
  define("ssl.keystore.certificate.chain", "password", null, "The certificate chain as inline PEM text.", {
    ...KAFKA,
    ...PER_BROKER
  }),
  define("ssl.keystore.key", "password", null, "The private key as inline PEM text.", { ...KAFKA, ...PER_BROKER }),
  define("ssl.key.password", "password", null, "The password of an encrypted private key.", {
    ...KAFKA,
    ...PER_BROKER
  }),
  define("ssl.truststore.type", "string", "PEM", DETECTED, { ...KAFKA, ...STORE_TYPE }),
  define(
    "ssl.truststore.location",
    "string",
    null,
    "The file with the CA certificates that verify client certificates.",
    { ...KAFKA, ...PER_BROKER }
  ),
  define("ssl.truststore.password", "password", null, "The password of a PKCS12 or JKS trust store.", {
    ...KAFKA,
    ...PER_BROKER
  }),
  define("ssl.truststore.certificates", "password", null, "The trusted CA certificates as inline PEM text.", {
    ...KAFKA,
    ...PER_BROKER
  }),
  define(
    "ssl.client.auth",
    "string",
    "none",
    "Whether the broker requests or requires a client certificate to identify the client (mTLS).",
    { ...KAFKA, values: ["none", "requested", "required"], ...PER_BROKER }
  ),
  define("ssl.enabled.protocols", "list", "TLSv1.2,TLSv1.3", "The enabled TLS versions.", {
    ...KAFKA,
    check: protocolsProblem,
    ...PER_BROKER
  }),
  define("ssl.cipher.suites", "list", "", "The enabled cipher suites. If empty, the Node.js defaults apply.", {
    ...KAFKA,
    ...PER_BROKER
  }),
  define(
    "ssl.endpoint.identification.algorithm",
    "string",
    "",
    "If set to https, a node that connects to another node verifies that the certificate matches the host name " +
      "or address.",
    {
      ...KAFKA,
      ...PER_BROKER,
      check: (text) => (/^(https)?$/i.test(text) ? undefined : "Expected https or an empty value")
    }
  ),
  define(
    "ssl.allow.dn.changes",
    "boolean",
    false,
    "Whether a dynamically configured key store can have a different subject than the current one.",
    KAFKA
  ),
  define(
    "ssl.allow.san.changes",
    "boolean",
    false,
    "Whether a dynamically configured key store can omit subject alternative names that the current one has.",
    KAFKA
  ),
  define(
    "ssl.principal.mapping.rules",
    "string",
    "DEFAULT",
    "The rules that map the subject of a client certificate to a user name. For example, " +
      "RULE:^CN=(.*?),.*$/$1/L uses the lowercase common name. DEFAULT uses the whole subject.",
    KAFKA
  )
]
