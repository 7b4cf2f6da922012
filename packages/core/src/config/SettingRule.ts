/**
 * The policy for broker configs. A setting about security or cluster membership is either obeyed as in Kafka, or
 * rejected with a message that says what to use instead. Other Kafka settings that have no meaning here are classified
 * as harmless: they are accepted and have no effect.
 *
 * This module checks one key at a time. `SettingReview.ts` checks a node's settings as a whole.
 */
import { BROKER_CONFIGS } from "./BrokerConfigDefinitions.ts"
import { displayText, listElements } from "./ConfigDefinition.ts"
import { PROVIDER_CLASSES } from "./ConfigProviders.ts"
import { type ListenerKey, listenerKey, parseListenerKey } from "./ListenerConfig.ts"

export type Verdict =
  | { readonly kind: "obeyed" | "harmless" }
  /** The key is unknown to both Kafka and this broker, and is not about security. */
  | { readonly kind: "unknown" }
  /** `isUnknown` marks a key that is unknown too, but looks like a security setting. */
  | { readonly kind: "rejected"; readonly message: string; readonly isUnknown: boolean }

/** The path of the JAAS file. It is a system property in Kafka and a broker config here. */
export const JAAS_FILE = "java.security.auth.login.config"

export const KERBEROS_KEY = /(^|\.)(sasl\.kerberos|gssapi)\./

const SECURITY = "org.apache.kafka.common.security."
const NO_JAVA = "names a Java class, which this broker cannot load"
const USE_PEER = "Set it in a server.properties file (--config), or list each node with --peer"

/**
 * Unsupported keys. Each entry has the reason for rejecting the key, followed by any values that are still accepted
 * because they match what this broker does anyway.
 */
const UNSUPPORTED: ReadonlyMap<string, readonly [reason: string, ...harmless: ReadonlyArray<string>]> = new Map([
  ["alter.config.policy.class.name", [`${NO_JAVA}. Remove it, and restrict ALTER_CONFIGS with ACLs`]],
  ["create.topic.policy.class.name", [`${NO_JAVA}. Remove it, and restrict CREATE with ACLs`]],
  ["client.quota.callback.class", [`${NO_JAVA}. Remove it, and set client quotas with AlterClientQuotas`]],
  ["security.providers", [`${NO_JAVA}. Remove it: TLS uses Node.js's OpenSSL`]],
  ["ssl.provider", ["names a Java security provider. Remove it: TLS uses Node.js's OpenSSL", "SunJSSE"]],
  ["ssl.trustmanager.algorithm", ["is not supported with this value. Set it to PKIX", "PKIX", "SunX509", "X509"]],
  ["ssl.keymanager.algorithm", ["is not supported with this value. Set it to PKIX", "PKIX", "SunX509", "NewSunX509"]],
  [
    "ssl.engine.factory.class",
    [`${NO_JAVA}. Remove it, and set ssl.keystore.location`, `${SECURITY}ssl.DefaultSslEngineFactory`]
  ],
  [
    "principal.builder.class",
    [
      `${NO_JAVA}. Remove it, and derive names with ssl.principal.mapping.rules`,
      `${SECURITY}authenticator.DefaultKafkaPrincipalBuilder`
    ]
  ],
  [
    "sasl.server.callback.handler.class",
    [
      `${NO_JAVA}. Remove it, and add users with "chronik-effect user add" or set sasl.oauthbearer.jwks.endpoint.url`,
      `${SECURITY}plain.internals.PlainServerCallbackHandler`,
      `${SECURITY}scram.internals.ScramServerCallbackHandler`,
      `${SECURITY}oauthbearer.OAuthBearerValidatorCallbackHandler`,
      `${SECURITY}oauthbearer.secured.OAuthBearerValidatorCallbackHandler`
    ]
  ],
  [
    "sasl.oauthbearer.jwt.validator.class",
    [
      `${NO_JAVA}. Remove it, and set sasl.oauthbearer.expected.audience and sasl.oauthbearer.expected.issuer`,
      `${SECURITY}oauthbearer.DefaultJwtValidator`,
      `${SECURITY}oauthbearer.BrokerJwtValidator`
    ]
  ],
  ["controller.quorum.voters", [`cannot be set here. ${USE_PEER}`]],
  ["controller.quorum.bootstrap.servers", [`cannot be set here. ${USE_PEER}`]],
  ["controller.quorum.auto.join.enable", [`cannot be set here. ${USE_PEER}`, "false"]],
  [
    "zookeeper.connect",
    ["configures ZooKeeper, which this broker does not use. Remove it, and list each node with --peer"]
  ],
  [
    "cordoned.log.dirs",
    ['is not supported. Remove it, and decommission the node with "chronik-effect cluster remove-node"']
  ]
])

const anyOf = (patterns: string): RegExp =>
  new RegExp(`^(?:${patterns.trim().replaceAll(".", "\\.").replaceAll("*", ".+").split(/\s+/).join("|")})$`)

const HARMLESS = [
  // Client-side keys, and keys for authentication between Kafka brokers. Nodes here authenticate with the cluster
  // secret.
  anyOf(`sasl.mechanism sasl.mechanism.inter.broker.protocol sasl.mechanism.controller.protocol security.protocol
    sasl.client.callback.handler.class sasl.login.* sasl.oauthbearer.assertion.* sasl.oauthbearer.client.credentials.*
    sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.scope sasl.oauthbearer.token.endpoint.url`),
  // These keys do not affect which clients are accepted. GSSAPI cannot be enabled.
  anyOf(`sasl.kerberos.* sasl.oauthbearer.scope.claim.name sasl.oauthbearer.jwks.endpoint.retry.* ssl.protocol
    ssl.secure.random.implementation early.start.listeners`),
  // Tuning for Kafka's own quorum, threads and timers.
  anyOf(`controller.quorum.*.ms controller.quorum.*.bytes controller.performance.* controller.socket.timeout.ms
    metadata.log.* metadata.max.* internal.metadata.* initial.broker.registration.timeout.ms server.max.startup.time.ms
    socket.connection.setup.* log.initial.task.delay.ms producer.id.expiration.check.interval.ms
    unclean.leader.election.interval.ms group.consumer.regex.refresh.interval.ms zookeeper.*
    group.consumer.assignor.offload.enable`),
  // Features that this broker does not have, such as a separate share coordinator.
  anyOf(`group.share.* share.* group.streams.* remote.* follower.fetch.last.tiered.offset.enable kafka.metrics.*
    metric.reporters metrics.* telemetry.max.bytes unstable.* log.remote.copy.lag.*`)
]

/** Returns a sentence to append to a warning about these harmless keys, or "". */
export const harmlessHint = (names: Iterable<string>): string =>
  [...names].some((name) => name.startsWith("remote."))
    ? " Tiered storage needs only --archive, and remote.storage.enable=true on a topic."
    : ""

const ABOUT_SECURITY =
  /^(ssl|sasl|tls|security|authorizer|principal|super|delegation|allow\.everyone|listener\.name|config\.providers|java\.security|controller\.quorum|ldap|plain|scram|oauthbearer|\w+\.authorizer|connections\.max\.reauth)\b/i
const PER_LISTENER = /^(ssl\.|sasl\.(?!server\.max)|connection\.failed\.|connections\.max\.reauth)/
/** Limits that can be set per listener and changed at run time. */
const LISTENER_LIMITS = ["max.connections", "max.connection.creation.rate"]
const PER_MECHANISM = /^(sasl\.(jaas|oauthbearer)\.|connections\.max\.reauth)/
const PROVIDER_KEY = /^config\.providers(\.[^.]+\.(class|param\.(allowed\.paths|allowlist\.pattern)))?$/

export const isAboutSecurity = (name: string): boolean => ABOUT_SECURITY.test(name)

/** The keys for which Kafka treats an empty value as unset. */
const UNSET_IF_EMPTY = /(^authorizer\.class\.name|^allow\.everyone\..*|^java\.security\..*|store\.type)$/

/**
 * Whether an empty value counts as a value for this key, rather than as unset. In Kafka, an empty value overrides the
 * default (and, for a listener, the node-wide value) and is invalid for a number or an enum. This broker follows Kafka
 * for security settings and connection limits, and treats all other empty values as unset.
 */
export const keepsEmptyValue = (name: string): boolean =>
  (isAboutSecurity(name) || name.startsWith("max.connection")) &&
  !UNSET_IF_EMPTY.test(name) &&
  verdictOf(name, "").kind === "obeyed"

const rejectionVerdict = (name: string, reason: string, isUnknown = false): Verdict => ({
  kind: "rejected",
  isUnknown,
  message: `${displayText(name)} ${reason}.`
})

const verdictOfKey = (name: string, key: string, value: string): Verdict => {
  const definition = BROKER_CONFIGS.get(key)
  if (definition !== undefined) return { kind: definition.hasEffect ? "obeyed" : "harmless" }
  if (PROVIDER_KEY.test(key) && key.endsWith(".class") && !PROVIDER_CLASSES.includes(value)) {
    return rejectionVerdict(name, `${NO_JAVA}. Use one of ${PROVIDER_CLASSES.join(", ")}`)
  }
  if (PROVIDER_KEY.test(key) || key === JAAS_FILE) return { kind: "obeyed" }
  const [reason, ...harmless] = UNSUPPORTED.get(key) ?? []
  if (reason !== undefined)
    return value === "" || harmless.includes(value) ? { kind: "harmless" } : rejectionVerdict(name, reason)
  if (HARMLESS.some((pattern) => pattern.test(key))) return { kind: "harmless" }
  return isAboutSecurity(name)
    ? rejectionVerdict(
        name,
        "looks like a security or cluster setting, but there is no such broker config. Correct it or remove it",
        true
      )
    : { kind: "unknown" }
}

const verdictOfPrefixed = (name: string, { listener, mechanism, key }: ListenerKey, value: string): Verdict => {
  if (mechanism === "gssapi") return { kind: "harmless" }
  const verdict = verdictOfKey(name, key, value)
  if (verdict.kind !== "obeyed") return verdict
  if (PER_LISTENER.test(key) || LISTENER_LIMITS.includes(key)) {
    return mechanism === undefined || PER_MECHANISM.test(key)
      ? verdict
      : rejectionVerdict(name, `cannot be set per mechanism. Use ${displayText(listenerKey(listener, key))}`)
  }
  // For every other key, Kafka ignores the form with a listener prefix. Reject that form if it looks like a security
  // setting or a connection limit, and accept it otherwise. The check interval restricts nothing.
  const restricts = isAboutSecurity(key) && key !== "delegation.token.expiry.check.interval.ms"
  return restricts || key.startsWith("max.connections")
    ? rejectionVerdict(name, `cannot be set per listener. Set ${key} for the whole node`)
    : { kind: "harmless" }
}

/** Classifies one broker config. The value of an obeyed key is validated separately, by its definition. */
export const verdictOf = (name: string, value: string): Verdict => {
  const prefixed = parseListenerKey(name)
  return prefixed === undefined
    ? verdictOfKey(name, name, value.trim())
    : verdictOfPrefixed(name, prefixed, value.trim())
}

/**
 * Whether the key belongs to a listener's key store or trust store. These are the TLS settings that can change at run
 * time.
 */
export const isStoreKey = (key: string): boolean => /^ssl\.(keystore\.|truststore\.|key\.password$)/.test(key)

/** Whether a listener obeys a change to the key at run time. */
export const isLiveListenerKey = (key: string): boolean => isStoreKey(key) || LISTENER_LIMITS.includes(key)

/**
 * Returns why a dynamic change to the key would not take effect, or undefined if the key can be set at run time.
 *
 * `protocols` is the node's `listener.security.protocol.map`, or undefined if the change is to the cluster-wide
 * default.
 */
export const runTimeProblem = (name: string, value: string, protocols: string | undefined): string | undefined => {
  const verdict = verdictOf(name, value)
  if (verdict.kind === "rejected") return verdict.message
  if (verdict.kind !== "obeyed" || !isAboutSecurity(name)) return undefined
  const { listener, key } = parseListenerKey(name) ?? { listener: undefined, key: name }
  if (!isLiveListenerKey(key)) {
    return `${displayText(name)} cannot be changed at run time. Change it in the node's configuration and restart the node.`
  }
  if (protocols === undefined) return `${displayText(name)} is a per-broker config. Specify the broker id.`
  const validKeys = listElements(protocols)
    .filter((pair) => LISTENER_LIMITS.includes(key) || pair.endsWith("SSL"))
    .map((pair) => listenerKey(pair.split(":")[0]!, key))
  if (listener !== undefined && validKeys.includes(name)) return undefined
  return validKeys.length === 0
    ? `${displayText(name)} has no effect, because this node has no TLS listener.`
    : `${displayText(name)} does not name a listener that it applies to. Use ${validKeys.join(" or ")}.`
}
