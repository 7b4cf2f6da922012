/**
 * Translates the user and certificate variables of Bitnami's Kafka Docker image into the properties that the image's
 * start script would write.
 *
 * There is one deliberate difference: the image's default password, "bitnami", is never set.
 */
import { jaasText } from "@chronik-effect/core/config/Jaas.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { JAAS_FILE } from "@chronik-effect/core/config/SettingRule.ts"
import type { Env } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { usesSasl, usesTls } from "@chronik-effect/server/config/Listeners.ts"
import { exists, nonEmptyEnv } from "./Environment.ts"
import { type ImageVariables, propertyOf } from "./ImageVariables.ts"
import { controllerListener, listenersIn, listOf, type Properties } from "./KafkaListeners.ts"
import type { KafkaProperty } from "./ServerProperties.ts"

const OWN_VARIABLE =
  /^KAFKA_(CFG_.+|INITIAL_CONTROLLERS|CLIENT_(USERS|PASSWORDS)(_FILE)?|TLS_(TYPE|(.+_)?CLIENT_AUTH))$/
const MECHANISMS = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"

/** Returns whether only Bitnami's image reads this variable. */
export const isBitnamiVariable = (name: string): boolean => OWN_VARIABLE.test(name)

export const isBitnami = (env: Env): boolean =>
  Object.keys(env).some((name) => isBitnamiVariable(name) && nonEmptyEnv(env, name) !== undefined)

/** Returns the paths at which the Bitnami image looks for a configuration file, in search order. */
export const bitnamiPaths = (variables: ImageVariables, file: string): ReadonlyArray<string> =>
  [variables.consume("KAFKA_MOUNTED_CONF_DIR") ?? "/bitnami/kafka/config", "/opt/bitnami/kafka/config"].map(
    (directory) => `${directory}/${file}`
  )

type User = readonly [name: string, password: string]

function clientUsers(variables: ImageVariables): ReadonlyArray<User> {
  const words = (name: string, older: string) =>
    (variables.consumeOrRead(name) ?? variables.consume(older))?.split(/[,;\s]+/).filter((word) => word !== "")
  const passwords = words("KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_PASSWORD") ?? []
  const names = words("KAFKA_CLIENT_USERS", "KAFKA_BROKER_USER") ?? (passwords.length === 0 ? [] : ["user"])
  if (names.length !== passwords.length) {
    throw usage("KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS differ in length: give one password per user.")
  }
  return names.map((name, i) => [name, passwords[i]!])
}

function nodeUser(variables: ImageVariables, prefix: string, fallback: string): User | undefined {
  const [name, password] = [variables.consumeOrRead(`${prefix}_USER`), variables.consumeOrRead(`${prefix}_PASSWORD`)]
  return password === undefined ? undefined : [name ?? fallback, password]
}

function jaasLine(node: User | undefined, clients: ReadonlyArray<User>): string {
  const users = [...clients, ...(node === undefined ? [] : [node])]
  const login = node === undefined ? [] : Object.entries({ username: node[0], password: node[1] })
  return jaasText([...login, ...users.map(([name, password]) => [`user_${name}`, password] as const)])
}

function* saslProperties(variables: ImageVariables, own: Properties): Generator<KafkaProperty> {
  const listeners = listenersIn(own).filter(({ protocol }) => usesSasl(protocol))
  if (listeners.length === 0) return
  const clients = clientUsers(variables)
  const broker = nodeUser(variables, "KAFKA_INTER_BROKER", "user")
  const controller = nodeUser(variables, "KAFKA_CONTROLLER", "controller_user")
  yield propertyOf("KAFKA_CFG_SASL_ENABLED_MECHANISMS", "sasl.enabled.mechanisms", MECHANISMS)
  const file = bitnamiPaths(variables, "kafka_jaas.conf").find((path) => exists(path, variables.input))
  if (file !== undefined) yield { name: JAAS_FILE, value: file, where: file, origin: file }
  const interBroker = (listOf(own, "inter.broker.listener.name")[0] ?? "INTERNAL").toUpperCase()
  for (const { name } of listeners) {
    const isController = name === controllerListener(own)?.name
    const node = isController ? controller : name === interBroker ? broker : undefined
    const users = isController ? [] : clients
    if (node === undefined && users.length === 0) continue
    const enabled = own.get(isController ? "sasl.mechanism.controller.protocol" : "sasl.enabled.mechanisms")
    for (const mechanism of (enabled?.value ?? MECHANISMS).toLowerCase().match(/plain|scram-sha-\d+/g) ?? []) {
      // A mounted JAAS file replaces the PLAIN users. SCRAM users are created in any case.
      if (file !== undefined && mechanism === "plain") continue
      const key = listenerKey(name, "sasl.jaas.config", mechanism)
      const variable = isController ? "KAFKA_CONTROLLER_PASSWORD" : "KAFKA_CLIENT_USERS"
      yield propertyOf(variable, key, jaasLine(node, users))
    }
  }
}

/** Translates `KAFKA_TLS_CLIENT_AUTH` and `KAFKA_TLS_<LISTENER>_CLIENT_AUTH`. */
function* clientAuthProperties(variables: ImageVariables): Generator<KafkaProperty> {
  for (const variable of [...variables.unused]) {
    const match = /^KAFKA_TLS_(?:(.+)_)?CLIENT_AUTH$/.exec(variable)
    if (match === null) continue
    const key = match[1] === undefined ? "ssl.client.auth" : listenerKey(match[1], "ssl.client.auth")
    yield propertyOf(variable, key, variables.consume(variable)!)
  }
}

function* tlsProperties(variables: ImageVariables, own: Properties): Generator<KafkaProperty> {
  if (!listenersIn(own).some(({ protocol }) => usesTls(protocol))) return
  const type = variables.consume("KAFKA_TLS_TYPE")?.toUpperCase() ?? "JKS"
  const password = variables.consumeOrRead("KAFKA_CERTIFICATE_PASSWORD")
  const trustStore = variables.consume("KAFKA_TLS_TRUSTSTORE_FILE")
  if (type !== "JKS" && type !== "PEM") throw usage(`The variable KAFKA_TLS_TYPE must be JKS or PEM, but is "${type}".`)
  yield propertyOf("KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", "required")
  const find = (file: string) => {
    const paths = bitnamiPaths(variables, `certs/kafka.${file}`)
    return paths.find((path) => exists(path, variables.input)) ?? paths[0]!
  }
  const fromFile = (name: string, path: string) =>
    propertyOf("KAFKA_TLS_TYPE", name, name.endsWith(".location") ? path : variables.read(path, "certificate"))
  if (!own.has("ssl.keystore.location") && !own.has("ssl.keystore.key")) {
    yield propertyOf("KAFKA_TLS_TYPE", "ssl.keystore.type", type)
    if (type === "JKS") yield fromFile("ssl.keystore.location", find("keystore.jks"))
    else yield fromFile("ssl.keystore.certificate.chain", find("keystore.pem"))
    if (type === "PEM") yield fromFile("ssl.keystore.key", find("keystore.key"))
  }
  if (!own.has("ssl.truststore.location") && !own.has("ssl.truststore.certificates")) {
    yield propertyOf("KAFKA_TLS_TYPE", "ssl.truststore.type", type)
    yield fromFile("ssl.truststore.location", trustStore ?? find(`truststore.${type.toLowerCase()}`))
  }
  if (password === undefined) return
  for (const of of type === "JKS" ? ["key", "keystore", "truststore"] : ["key"]) {
    yield propertyOf("KAFKA_CERTIFICATE_PASSWORD", `ssl.${of}.password`, password)
  }
}

/**
 * Returns the defaults of the Bitnami image for properties that are not in `own`, which holds the properties that the
 * operator set directly.
 */
export function bitnamiProperties(variables: ImageVariables, own: Properties): ReadonlyArray<KafkaProperty> {
  const plaintext = listenersIn(own).find(({ protocol }) => protocol === "PLAINTEXT")
  if (plaintext !== undefined && /^(no|false)$/i.test(variables.consume("ALLOW_PLAINTEXT_LISTENER") ?? "")) {
    throw usage(
      `ALLOW_PLAINTEXT_LISTENER forbids the plaintext listener ${plaintext.name}. Secure the listener, or set ` +
        "the variable to yes."
    )
  }
  const controllers = variables.consume("KAFKA_INITIAL_CONTROLLERS")
  // Each entry ends with a directory id. It is dropped, because a node generates its own.
  const voters = controllers?.replace(/(:\d+):[\w-]+\s*(?=,|$)/g, "$1")
  return [
    ...(voters === undefined ? [] : [propertyOf("KAFKA_INITIAL_CONTROLLERS", "controller.quorum.voters", voters)]),
    ...saslProperties(variables, own),
    ...tlsProperties(variables, own),
    ...clientAuthProperties(variables)
  ].filter(({ name }) => !own.has(name))
}
