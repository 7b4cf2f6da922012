/**
 * `--kafka-env`: translates the variables of the Apache, Confluent and Bitnami Kafka Docker images into Kafka
 * properties.
 *
 * This module only translates. `ServerProperties.ts` and `KafkaCluster.ts` decide whether a property is applied,
 * rejected, or accepted without effect.
 */
import { isAboutSecurity, JAAS_FILE, keepsEmptyValue } from "@chronik-effect/core/config/SettingRule.ts"
import { isKafkaName } from "@chronik-effect/server/config/BrokerSettings.ts"
import { bitnamiPaths, bitnamiProperties, isBitnami, isBitnamiVariable } from "./BitnamiVariables.ts"
import { exists, nonEmptyEnv, readFile, type SourceInput } from "./Environment.ts"
import { ImageVariables, propertyOf } from "./ImageVariables.ts"
import { MEMBERSHIP_KEYS } from "./KafkaCluster.ts"
import { byName, type Properties } from "./KafkaListeners.ts"
import { parseProperties } from "./Properties.ts"
import { losesProtection } from "./ProtectingConfigs.ts"
import { attempt, type Resolution } from "./Resolution.ts"
import { type KafkaProperty, NEVER_EMPTY } from "./ServerProperties.ts"
import { settingByName } from "./Setting.ts"

/** Variables that the images' start scripts read. They do not name a property. */
const SCRIPT_VARIABLE =
  /^KAFKA_(OPTS|SSL_\w+_(FILENAME|CREDENTIALS)|TLS_\w+|CERTIFICATE_PASSWORD(_FILE)?|(CLIENT|INTER_BROKER|CONTROLLER|BROKER)_(USERS?|PASSWORDS?)(_FILE)?|(KRAFT_)?CLUSTER_ID|INITIAL_CONTROLLERS|MOUNTED_CONF_DIR|\w+_COMMAND)$/
/** Variables for the JVM, its logging, Kafka's storage formatting, or the client tools inside the image. */
const HARMLESS_VARIABLE =
  /^KAFKA_(VERSION|HOME|\w+_OPTS|JMX_\w+|(TOOLS_)?LOG4J_\w+|ENABLE_KRAFT|LISTENER_NAME_\w+_(FILENAME|CREDENTIALS)|SKIP_KRAFT_STORAGE_INIT|CLIENT_(LISTENER(_NAME)?|SASL_MECHANISM))$/
/** Keys that only clients use. */
const CLIENT_KEY =
  /^(bootstrap\.servers?|brokers?(\.list)?|url|topics?|(group|client)\.id|security\.protocol|sasl\.mechanisms?|(sasl\.)?(username|user|password)|ssl\.(ca|certificate|key)\.location)$/
/** Keys that clients and applications also use, so they do not indicate a broker configuration. */
const SHARED_KEY =
  /^(ssl\.(?!client\.auth|principal)|sasl\.(?!enabled|mechanism\.)|request\.timeout|connections\.max\.idle|compression\.|fetch\.max|socket\.|metrics?\.|message\.max|num\.partitions|config\.providers|zookeeper\.)/
const SECURITY_OPTION = /^(java\.security\.(?!egd$)|javax\.net\.ssl\.|jdk\.(tls|certpath)\.)/
const MOUNTS = "/proc/self/mounts"
const SECRETS = "/etc/kafka/secrets"

/** Converts a variable name to a key: `_` becomes a dot, `__` an underscore and `___` a hyphen. */
const keyOf = (variable: string): string =>
  variable
    .replace(/^KAFKA_(CFG_)?/, "")
    .toLowerCase()
    .replace(/_{1,3}/g, (run) => "._-"[run.length - 1]!)

/**
 * Applies backslash escapes, because the images write the value into a properties file. A plain line break is
 * preserved.
 */
const unescaped = (text: string): string =>
  parseProperties(`x=${text.trim().replace(/(?<!\\)\r?\n/g, "\\n")}`)[0]!.value

/**
 * Chooses between `KAFKA_X` and `KAFKA_CFG_X`. `KAFKA_X` wins, as it nearly always does in the images. Because that
 * choice can be wrong, a conflict in a security config is an error.
 */
function chooseDuplicate(one: KafkaProperty, other: KafkaProperty, { problems, warnings }: Resolution): KafkaProperty {
  const [winner, loser] = isBitnamiVariable(one.origin) ? [other, one] : [one, other]
  if (winner.value === loser.value) return winner
  const conflict = `The variables ${loser.origin} and ${winner.origin} give ${winner.name} different values`
  if (isAboutSecurity(winner.name)) problems.push(`${conflict}: remove one.`)
  else warnings.push(`${conflict}; ${winner.origin} is used.`)
  return winner
}

/** Returns the properties that variables name directly, and marks those variables as used. */
function directProperties(variables: ImageVariables, resolution: Resolution): ReadonlyArray<KafkaProperty> {
  const found = new Map<string, KafkaProperty>()
  for (const variable of [...variables.unused]) {
    if (SCRIPT_VARIABLE.test(variable) || HARMLESS_VARIABLE.test(variable)) continue
    const property = propertyOf(variable, keyOf(variable), unescaped(variables.consume(variable) ?? ""))
    if (CLIENT_KEY.test(property.name)) continue
    const duplicate = found.get(property.name)
    found.set(property.name, duplicate === undefined ? property : chooseDuplicate(duplicate, property, resolution))
  }
  // The images turn an empty variable into an empty property. The exception is KAFKA_LISTENERS: if it is empty, they
  // derive its value from the advertised listeners.
  for (const variable of variables.empty) {
    const name = keyOf(variable)
    const keepsEmpty = isAboutSecurity(name) || keepsEmptyValue(name) || (NEVER_EMPTY.has(name) && name !== "listeners")
    if (keepsEmpty && !found.has(name)) found.set(name, propertyOf(variable, name, ""))
  }
  return [...found.values()]
}

/** Translates the Apache and Confluent TLS variables, which name stores and password files in one directory. */
function* secretsProperties(variables: ImageVariables, own: Properties): Generator<KafkaProperty> {
  // As in the images, these variables override the ssl.* properties if an advertised listener's name ends with SSL.
  // Otherwise the images ignore them, and this function uses them only for properties that are not set.
  const overrides = own.get("advertised.listeners")?.value.includes("SSL://") === true
  for (const [variable, name] of [
    ["KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"],
    ["KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"],
    ["KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"],
    ["KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"],
    ["KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"]
  ] as const) {
    const file = variables.consume(variable)
    if (file === undefined || (own.has(name) && !overrides)) continue
    const path = file.startsWith("/") ? file : `${SECRETS}/${file}`
    yield propertyOf(variable, name, name.endsWith(".location") ? path : variables.read(path, variable))
  }
}

/** Returns the Apache and Confluent default for `listeners`: the advertised ports, bound on all interfaces. */
function defaultListeners(own: Properties): ReadonlyArray<KafkaProperty> {
  const advertised = own.get("advertised.listeners")
  if (advertised === undefined || own.has("listeners")) return []
  if (!advertised.origin.startsWith("KAFKA_") || isBitnamiVariable(advertised.origin)) return []
  return [{ ...advertised, name: "listeners", value: advertised.value.replace(/:\/\/[^,]*:/g, "://0.0.0.0:") }]
}

/** The variables with JVM options. Later ones override earlier ones, as on the JVM's command line. */
const JVM_VARIABLES = [
  "JAVA_TOOL_OPTIONS",
  "JDK_JAVA_OPTIONS",
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "EXTRA_ARGS",
  "KAFKA_OPTS",
  "_JAVA_OPTIONS"
]

/** Applies the JVM option for the JAAS file, and rejects other JVM security options. */
function* jvmProperties(variables: ImageVariables, { problems }: Resolution): Generator<KafkaProperty> {
  for (const variable of JVM_VARIABLES) {
    const options = (nonEmptyEnv(variables.input.env, variable) ?? "").matchAll(/-D([\w.]+)(?:=+["']?([^\s"']*))?/g)
    for (const [, name = "", value = ""] of options) {
      if (name === JAAS_FILE) {
        variables.consume(variable)
        yield propertyOf(variable, name, value)
      } else if (SECURITY_OPTION.test(name)) {
        problems.push(
          `The variable ${variable} sets ${name}, which needs a JVM: remove it and use the ssl.* and sasl.* configs.`
        )
      }
    }
  }
}

/**
 * Applies the cluster id. The image's own variable takes precedence: `CLUSTER_ID` for Apache and Confluent, and
 * `KAFKA_CLUSTER_ID` or `KAFKA_KRAFT_CLUSTER_ID` for Bitnami.
 */
function applyClusterId(variables: ImageVariables, { draft, origins }: Resolution): void {
  const { env } = variables.input
  const bitnamiNames = ["KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"]
  const names = isBitnami(env) ? [...bitnamiNames, "CLUSTER_ID"] : ["CLUSTER_ID", ...bitnamiNames]
  const name = names.find((one) => nonEmptyEnv(env, one) !== undefined)
  if (name === undefined) return
  settingByName.get("cluster-id")!.read(variables.consume(name)!, `The variable ${name}`, draft)
  origins.set("cluster-id", name)
}

/** Returns the path of a mounted `server.properties` that one of the images would find. */
export const mountedProperties = (input: SourceInput): string | undefined =>
  ["/mnt/shared/config/server.properties", ...bitnamiPaths(new ImageVariables(input), "server.properties")].find(
    (path) => exists(path, input)
  )

/** Returns the properties of `file` and of the variables. A later property overrides an earlier one. */
export function withKafkaEnv(
  file: ReadonlyArray<KafkaProperty>,
  input: SourceInput,
  resolution: Resolution
): ReadonlyArray<KafkaProperty> {
  const variables = new ImageVariables(input)
  const properties = [...file, ...directProperties(variables, resolution), ...jvmProperties(variables, resolution)]
  const own = byName(properties)
  properties.push(...defaultListeners(own))
  attempt(resolution, () => properties.push(...secretsProperties(variables, own)))
  if (isBitnami(input.env)) {
    attempt(resolution, () => properties.unshift(...bitnamiProperties(variables, byName(properties))))
  }
  variables.consume("KAFKA_MOUNTED_CONF_DIR")
  attempt(resolution, () => applyClusterId(variables, resolution))
  const others = ["CLUSTER_ID", "BROKER_ID_COMMAND"].filter(
    (name) => nonEmptyEnv(input.env, name) !== undefined && name !== resolution.origins.get("cluster-id")
  )
  const unused = [...others, ...variables.unused]
  const commands = unused.filter((name) => name.endsWith("_COMMAND"))
  for (const name of commands) {
    resolution.problems.push(
      `The variable ${name} contains a shell command, which chronik-effect does not run. Set the value directly.`
    )
  }
  if (unused.length > commands.length)
    resolution.warnings.push(`These variables have no effect in chronik-effect: ${unused.join(", ")}.`)
  return properties
}

/**
 * Returns the data directory on the volume that a Compose file mounts. Bitnami's image uses a different path than the
 * other images.
 */
function imageDataDir(input: SourceInput): string {
  const mounts = exists(MOUNTS, input) ? readFile(MOUNTS, input, "mount") : ""
  return /^\S+ \/bitnami(\/kafka(\/data)?)? /m.test(mounts) ? "/bitnami/kafka/data" : "/var/lib/kafka/data"
}

/**
 * Applies the images' defaults: their data directory and, if no listeners are set, binding all interfaces and
 * advertising localhost.
 */
export function applyImageDefaults(input: SourceInput, { draft, origins }: Resolution): void {
  if (draft.dataDir === undefined) {
    draft.dataDir = imageDataDir(input)
    origins.set("data-dir", "--kafka-env")
  }
  if (draft.host !== undefined || draft.listeners !== undefined || draft.broker.has("listeners")) return
  draft.host = "0.0.0.0"
  origins.set("host", "--kafka-env")
  if (draft.advertised !== undefined || draft.peers !== undefined) return
  draft.advertised = { host: "localhost" }
  origins.set("advertised-addr", "--kafka-env")
}

/** Reports variables that can only be meant for a broker, if `--kafka-env` is neither on nor off. */
export function reportIgnoredKafkaEnv(input: SourceInput, resolution: Resolution): void {
  const isForBrokers = (key: string) =>
    (isKafkaName(key) || MEMBERSHIP_KEYS.has(key) || key.startsWith("listener.name.")) && !SHARED_KEY.test(key)
  const names = [...new ImageVariables(input).unused].filter(
    (name) => isBitnamiVariable(name) || isForBrokers(keyOf(name))
  )
  if (names.length === 0) return
  const list = `${names.join(", ")}. Add --kafka-env to apply them`
  if (names.some((name) => losesProtection(keyOf(name), input.env[name]!, resolution))) {
    resolution.losses.push(
      `Data could be lost or exposed without these broker settings in the environment: ${list}, or set ` +
        "CHRONIK_KAFKA_ENV=false to ignore them."
    )
  } else resolution.warnings.push(`These broker settings in the environment are ignored: ${list}.`)
}
