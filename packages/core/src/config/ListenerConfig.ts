/**
 * Per-listener settings, with Kafka's fallback order: `listener.name.<listener>.<mechanism>.<key>`, then
 * `listener.name.<listener>.<key>`, then `<key>`.
 */
import { BROKER_CONFIGS } from "./BrokerConfigDefinitions.ts"
import type { ConfigDefinition } from "./ConfigDefinition.ts"

export interface Listener {
  readonly name: string
  readonly protocol: string
}

export interface ListenerKey {
  readonly listener: string
  /** The SASL mechanism in lowercase, such as `scram-sha-256`. */
  readonly mechanism: string | undefined
  readonly key: string
}

/**
 * Listener and mechanism names may be written with dots, because environment variable names cannot contain "-" and
 * their "_" is mapped to ".".
 */
const MECHANISM = String.raw`(?:(plain|scram[._-]sha[._-](?:256|512)|oauthbearer|gssapi)\.)?`
const SECURITY_KEY = String.raw`(?:ssl|sasl)\.(?!.*\b(?:ssl|sasl|connections)\.).+|connections\.max\.reauth\.ms`
const PREFIXED = [
  new RegExp(String.raw`^listener\.name\.(.{1,249}?)\.${MECHANISM}(${SECURITY_KEY})$`, "i"),
  new RegExp(String.raw`^listener\.name\.([^.]+)\.${MECHANISM}(.+)$`, "i")
]

/** Splits a listener-prefixed key into its parts. Returns undefined if the name has no listener prefix. */
export const parseListenerKey = (name: string): ListenerKey | undefined => {
  const match = PREFIXED[0]!.exec(name) ?? PREFIXED[1]!.exec(name)
  if (match === null) return undefined
  return { listener: match[1]!, mechanism: match[2]?.toLowerCase().replace(/[._]/g, "-"), key: match[3]! }
}

export const listenerKey = (listener: string, key: string, mechanism?: string): string =>
  `listener.name.${listener}.${mechanism === undefined ? "" : `${mechanism}.`}`.toLowerCase() + key

/** Returns the definition of a broker config, with or without a listener prefix. */
export const definitionOf = (name: string): ConfigDefinition | undefined => {
  const definition = BROKER_CONFIGS.get(parseListenerKey(name)?.key ?? name)
  return definition === undefined || definition.name === name ? definition : { ...definition, name }
}

export type ClientAuth = "none" | "requested" | "required"

/** Returns whether a listener asks clients for a certificate. SASL_SSL obeys only the prefixed key (KIP-684). */
export const clientAuthOf = (
  broker: { readonly text: (name: string) => string | null | undefined },
  { name, protocol }: Listener
): ClientAuth => {
  if (!protocol.endsWith("SSL")) return "none"
  const shared = protocol === "SSL" ? broker.text("ssl.client.auth") : undefined
  return (broker.text(listenerKey(name, "ssl.client.auth")) || shared || "none") as ClientAuth
}

export const LOOPBACK = /^(127(\.\d{1,3}){3}|localhost|::1)$/

/**
 * Returns whether other hosts can connect without authenticating. `clientCertificates` is the value of
 * `ssl.client.auth`.
 */
export const isOpen = (
  { host, protocol }: { readonly host: string; readonly protocol: string },
  clientCertificates: string
): boolean =>
  !LOOPBACK.test(host) && (protocol === "PLAINTEXT" || (protocol === "SSL" && clientCertificates !== "required"))
