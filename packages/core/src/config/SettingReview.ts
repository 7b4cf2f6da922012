/**
 * Validates all broker configs of a node, from any source, against the policy in `SettingRule.ts`, and reports every
 * problem.
 *
 * In the result, placeholders are resolved, Kafka keys that have no meaning here ("harmless" keys) are dropped, and
 * listener keys have their canonical spelling. Users from a JAAS file become per-listener JAAS keys.
 */

import * as Result from "effect/Result"
import { BrokerConfig, listenerView } from "./BrokerConfig.ts"
import { BROKER_CONFIGS } from "./BrokerConfigDefinitions.ts"
import { checkRegistry } from "./BrokerRegistryConfigs.ts"
import { booleanOf, invalidReason, listElements } from "./ConfigDefinition.ts"
import { type ConfigEnvironment, resolvePlaceholders } from "./ConfigProviders.ts"
import { jaasText, jaasUsers, type LoginModule, parseJaas, parseJaasFile } from "./Jaas.ts"
import { clientAuthOf, definitionOf, type Listener, listenerKey, parseListenerKey } from "./ListenerConfig.ts"
import { ALLOW_PLAINTEXT, peersUseTls, plaintextWarnings } from "./PeerTls.ts"
import { heartbeatWarnings } from "./SessionTimeout.ts"
import { JAAS_FILE, KERBEROS_KEY, verdictOf } from "./SettingRule.ts"

export interface SettingProblem {
  /** The key as the user wrote it. */
  readonly name: string
  readonly message: string
  /** Whether the key is unknown, and looks like a security setting. */
  readonly isUnknown?: boolean
}

export interface Review {
  readonly values: ReadonlyMap<string, string>
  /** Keys that were dropped because they have no meaning here. */
  readonly harmless: ReadonlyArray<string>
  readonly warnings: ReadonlyArray<string>
  readonly problems: ReadonlyArray<SettingProblem>
}

export interface ReviewedNode {
  /** The node's listeners. Undefined if they are invalid, in which case the checks that need them are skipped. */
  readonly listeners: ReadonlyArray<Listener> | undefined
  readonly hasPeers: boolean
  readonly environment: ConfigEnvironment
}

const MAPPING_RULES = "ssl.principal.mapping.rules"
const MECHANISMS = "sasl.enabled.mechanisms"
const NAME_CLAIM = "sasl.oauthbearer.sub.claim.name"
const TRUST_STORE = ["ssl.truststore.location", "ssl.truststore.certificates"]

type Values = Map<string, string>
type Report = (name: string, message: string) => void

export const reviewSettings = (given: ReadonlyMap<string, string>, node: ReviewedNode): Review => {
  const values: Values = new Map()
  const harmless: Array<string> = []
  const problems: Array<SettingProblem> = []
  const report: Report = (name, message) => void problems.push({ name, message })
  for (const [name, written] of given) {
    const resolved = resolvePlaceholders(name, written, given, node.environment)
    const value = Result.getOrElse(resolved, () => written).trim()
    const verdict = verdictOf(name, value)
    if (verdict.kind === "rejected") problems.push({ name, message: verdict.message, isUnknown: verdict.isUnknown })
    else if (verdict.kind === "unknown") {
      report(name, `${name} is not a known broker config. Check the spelling or remove it.`)
    } else if (verdict.kind === "harmless" && !BROKER_CONFIGS.has(name)) harmless.push(name)
    else if (Result.isFailure(resolved)) report(name, resolved.failure)
    else if (!name.startsWith("config.providers")) {
      const canonical = canonicalName(name, given, node.listeners)
      // Skip an empty key for a listener that this node does not have: config templates leave such keys empty.
      if (value === "" && Result.isFailure(canonical)) continue
      const kept = Result.flatMap(checkValue(name, value), () => canonical)
      if (Result.isFailure(kept)) report(name, kept.failure)
      else values.set(kept.success, value)
    }
  }
  const kerberos = harmless.find((name) => KERBEROS_KEY.test(name))
  const usesSasl = node.listeners?.some(({ protocol }) => protocol.startsWith("SASL"))
  if (
    kerberos !== undefined &&
    usesSasl &&
    ![...given.keys()].some((name) => name.endsWith("sasl.enabled.mechanisms"))
  ) {
    report(
      kerberos,
      `${kerberos} configures Kerberos, which is not supported. Set sasl.enabled.mechanisms=SCRAM-SHA-512.`
    )
  }
  importJaasFile(values, node, report)
  checkMembership(values, node, report)
  checkRegistry(values, node.listeners, report)
  const broker = new BrokerConfig("standalone", values)
  for (const listener of node.listeners ?? []) {
    checkEmptyValues(broker, listener, report)
    checkTrustStore(broker, listener, report)
  }
  const warnings = (node.listeners ?? []).flatMap((listener) => checkListener(broker, listener, report))
  if (broker.boolean(ALLOW_PLAINTEXT) && !peersUseTls(broker))
    report(ALLOW_PLAINTEXT, `${ALLOW_PLAINTEXT} needs security.inter.broker.protocol=SSL. Set both, or neither.`)
  if (node.hasPeers) warnings.push(...heartbeatWarnings(broker), ...plaintextWarnings(broker))
  return { values, harmless, warnings, problems }
}

const LOGIN_MODULES =
  /^org\.apache\.kafka\.common\.security\.(plain\.Plain|scram\.Scram|oauthbearer\.OAuthBearer)LoginModule$/

const modulesProblem = (modules: ReadonlyArray<LoginModule>): string | undefined =>
  modules.every(({ name }) => name === undefined || LOGIN_MODULES.test(name))
    ? undefined
    : "it names a login module other than Kafka's PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule"

const checkValue = (name: string, value: string): Result.Result<string, string> => {
  const definition = definitionOf(name)
  const reason = definition === undefined ? undefined : invalidReason(definition, value)
  if (reason !== undefined) return Result.fail(`${reason}.`)
  if (name.endsWith("sasl.oauthbearer.jwks.endpoint.url") && !/^$|^(file:|https?:\/\/[^/@]+(\/|$))/i.test(value)) {
    return Result.fail(
      `${name} must start with https://, http:// or file: and must not contain a user name or password.`
    )
  }
  if (!name.endsWith("sasl.jaas.config")) return Result.succeed(value)
  const problem = Result.match(parseJaas(value), { onFailure: (why) => why, onSuccess: modulesProblem })
  return problem === undefined
    ? Result.succeed(value)
    : Result.fail(
        `${name} cannot be used: ${problem}. Use the form ` +
          `org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME="PASSWORD";`
      )
}

const canonicalName = (
  name: string,
  given: ReadonlyMap<string, string>,
  listeners: ReadonlyArray<Listener> | undefined
): Result.Result<string, string> => {
  const prefixed = parseListenerKey(name)
  if (prefixed === undefined || listeners === undefined) return Result.succeed(name)
  const names = [...listeners.map((one) => one.name), ...listElements(given.get("controller.listener.names") ?? "")]
  const dotted = (text: string) => text.toLowerCase().replace(/[_-]/g, ".")
  const matchingListener =
    names.find((one) => one.toLowerCase() === prefixed.listener.toLowerCase()) ??
    names.find((one) => dotted(one) === dotted(prefixed.listener))
  return matchingListener === undefined
    ? Result.fail(
        `${name} is for a listener that this node does not have. Use one of ${names.join(", ")}, or remove the key.`
      )
    : Result.succeed(listenerKey(matchingListener, prefixed.key, prefixed.mechanism))
}

/**
 * Imports users from the JAAS file. As in Kafka, a listener's own JAAS key comes first, then the section
 * `<listener>.KafkaServer`, then `KafkaServer`. Only PLAIN defines users in the file.
 */
const importJaasFile = (values: Values, { listeners = [], environment }: ReviewedNode, report: Report): void => {
  const path = values.get(JAAS_FILE)
  values.delete(JAAS_FILE)
  const withSasl = listeners.filter(({ protocol }) => protocol.startsWith("SASL"))
  if (path === undefined || withSasl.length === 0) return
  const fail = (reason: string) => report(JAAS_FILE, `${JAAS_FILE} names ${path}, which cannot be used: ${reason}.`)
  const sections = Result.flatMap(environment.readText(path), parseJaasFile)
  if (Result.isFailure(sections)) return fail(sections.failure)
  for (const { name } of withSasl) {
    const modules = sections.success.get(`${name.toLowerCase()}.KafkaServer`) ?? sections.success.get("KafkaServer")
    if (modules === undefined || values.get(listenerKey(name, "sasl.jaas.config"))) continue
    const problem = modulesProblem(modules)
    if (problem !== undefined) return fail(problem)
    const users = [...jaasUsers(modules.filter((module) => module.name?.endsWith("PlainLoginModule")))]
    if (users.some(([, password]) => /\$\{.*\}/.test(password))) {
      return fail(
        "a password in it is a Java system property. Move the users to sasl.jaas.config and use config.providers"
      )
    }
    for (const mechanism of ["plain", "scram-sha-256", "scram-sha-512"]) {
      const key = listenerKey(name, "sasl.jaas.config", mechanism)
      const options = mechanism === "plain" ? users.map(([user, password]) => [`user_${user}`, password] as const) : []
      values.getOrInsertComputed(key, () => jaasText(options))
    }
  }
}

const checkMembership = (values: Values, { listeners, hasPeers }: ReviewedNode, report: Report): void => {
  const roles = listElements(values.get("process.roles") ?? "broker,controller")
  if (!roles.includes("broker") || (!roles.includes("controller") && !hasPeers)) {
    report(
      "process.roles",
      "process.roles must be broker,controller on this node. To join a cluster, list its nodes with --peer."
    )
  }
  const key = "inter.broker.listener.name"
  const interBrokerListener = listeners?.find(({ name }) => name === values.get(key)?.toUpperCase())
  // Require an explicit choice instead of enabling TLS implicitly. A cluster may have run with the same file in
  // plaintext.
  if (hasPeers && interBrokerListener?.protocol.endsWith("SSL") && !values.has("security.inter.broker.protocol")) {
    report(
      key,
      `${key} implies TLS between nodes. Set security.inter.broker.protocol=SSL, or set it to PLAINTEXT to run ` +
        `without TLS. To switch one node at a time, also set ${ALLOW_PLAINTEXT}=true.`
    )
  }
}

/**
 * Rejects an empty value if, with that value, Kafka would fail to start or would accept no clients on the listener.
 * Using the default instead would be unsafe, because it would let some clients in.
 */
const checkEmptyValues = (broker: BrokerConfig, listener: Listener, report: Report): void => {
  const reject = (keys: ReadonlyArray<string>, instead: string) => {
    const key = keys.find((one) => broker.staticValues.has(one))
    if (key === undefined || listElements(broker.staticValues.get(key)!).length > 0) return
    report(key, `${key} is empty, so no client could authenticate on ${listener.name}. ${instead}, or remove the key.`)
  }
  const own = (key: string, mechanism?: string) => listenerKey(listener.name, key, mechanism)
  const view = listenerView(broker, listener.name)
  if (listener.protocol === "SSL" && clientAuthOf(broker, listener) !== "none")
    reject([own(MAPPING_RULES), MAPPING_RULES], "Set it to DEFAULT")
  if (!listener.protocol.startsWith("SASL")) return
  reject([own(MECHANISMS), MECHANISMS], "List at least one mechanism, such as SCRAM-SHA-512")
  for (const mechanism of view.list(MECHANISMS)) reject([own("sasl.jaas.config", mechanism)], "Specify a login module")
  if (listenerView(broker, listener.name, "OAUTHBEARER").text("sasl.oauthbearer.jwks.endpoint.url")) {
    reject([own(NAME_CLAIM, "OAUTHBEARER"), own(NAME_CLAIM), NAME_CLAIM], "Set it to sub")
  }
}

const checkTrustStore = (broker: BrokerConfig, listener: Listener, report: Report): void => {
  const view = listenerView(broker, listener.name)
  if (clientAuthOf(broker, listener) === "none" || TRUST_STORE.some((key) => view.text(key))) return
  const keys = TRUST_STORE.flatMap((key) => [listenerKey(listener.name, key), key])
  const key = keys.find((one) => broker.staticValues.has(one)) ?? "ssl.truststore.location"
  report(
    key,
    `${key} is empty, so the listener ${listener.name} would accept a client certificate from any public CA. Set it to the CA that signs your clients' certificates.`
  )
}

/** Reports each claim of a token that must be verified, but has no expected value. */
const checkTokenClaims = (broker: BrokerConfig, listener: string, report: Report): void => {
  const view = listenerView(broker, listener, "OAUTHBEARER")
  if (!view.text("sasl.oauthbearer.jwks.endpoint.url") || !view.list(MECHANISMS).includes("OAUTHBEARER")) return
  for (const claim of ["audience", "issuer"]) {
    const [allow, expected] = [`sasl.oauthbearer.allow.unverified.${claim}`, `sasl.oauthbearer.expected.${claim}`]
    if (booleanOf(view.text(allow) ?? "false") || listElements(view.text(expected) ?? "").length > 0) continue
    report(
      allow,
      `The listener ${listener} accepts tokens, but has no ${claim} to verify. Set ${expected}. To accept any ${claim}, set ${allow}=true.`
    )
  }
}

/** Reports the errors in a listener's settings and returns the warnings. */
const checkListener = (broker: BrokerConfig, listener: Listener, report: Report): ReadonlyArray<string> => {
  const { name, protocol } = listener
  const [authKey, mechanismsKey] = [listenerKey(name, "ssl.client.auth"), listenerKey(name, "sasl.enabled.mechanisms")]
  if (!protocol.endsWith("SSL") && (broker.text(authKey) ?? "none") !== "none") {
    report(
      authKey,
      `${authKey} requires TLS, but the listener is ${protocol}. Change the listener to SSL or SASL_SSL, or ` +
        "remove the key."
    )
  }
  const listedIn = [mechanismsKey, "sasl.enabled.mechanisms"].find((key) => broker.staticValues.has(key))
  if (protocol.startsWith("SASL") && listedIn !== undefined && broker.list(listedIn).includes("OAUTHBEARER")) {
    if (!listenerView(broker, name, "OAUTHBEARER").text("sasl.oauthbearer.jwks.endpoint.url")) {
      report(
        listedIn,
        `${listedIn} enables OAUTHBEARER on ${name}, and unsigned tokens are not accepted. Set sasl.oauthbearer.jwks.endpoint.url.`
      )
    }
  }
  if (protocol.startsWith("SASL")) checkTokenClaims(broker, name, report)
  const isExempt = protocol === "SASL_SSL" && !broker.staticValues.has(authKey)
  return isExempt && clientAuthOf(broker, { name, protocol: "SSL" }) === "required"
    ? [
        `As in Kafka, ssl.client.auth does not apply to the SASL_SSL listener ${name}. To require certificates there, set ${authKey}=required.`
      ]
    : []
}
