/**
 * Resolves a node's settings from their sources. The precedence is: flag > `CHRONIK_*` > `KAFKA_*` (with `--kafka-env`)
 * > file > default.
 *
 * All sources are read into the same draft, lowest precedence first, so the last write wins. The file is either Kafka's
 * `server.properties`, or TOML with the settings by name and a `[broker]` table for Kafka's broker configs. The caller
 * supplies `readFile`, so tests need no file system.
 */

import { didYouMean, nearest } from "@chronik-effect/core/base/Suggest.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import {
  applyBrokerSetting,
  brokerNameOfVariable,
  isKafkaName,
  isSecret,
  lowerSizes
} from "@chronik-effect/server/config/BrokerSettings.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { parse as parseToml, TomlError } from "smol-toml"
import { adminOf, avoidListenerPorts } from "./AdminChecks.ts"
import { archiveOf } from "./ArchiveSettings.ts"
import type { Setting } from "./Draft.ts"
import { expandHome, injectedNames, nonEmptyEnv, readFile, type SourceInput } from "./Environment.ts"
import { applyKafkaCluster, MEMBERSHIP_KEYS } from "./KafkaCluster.ts"
import { applyImageDefaults, mountedProperties, reportIgnoredKafkaEnv, withKafkaEnv } from "./KafkaEnv.ts"
import { checkListeners, resolveNonSecretValues } from "./ListenerChecks.ts"
import { applyOtelVariables } from "./OtelVariables.ts"
import { checkPeers, peerHostOf, secretsOf } from "./PeerChecks.ts"
import { formatOf, parseProperties } from "./Properties.ts"
import { losesProtection } from "./ProtectingConfigs.ts"
import { attempt, newResolution, type Resolution, throwProblems } from "./Resolution.ts"
import { applyKafkaProperties, type KafkaProperty, propertiesOfFile } from "./ServerProperties.ts"
import { SETTINGS, settingByName, variableOf } from "./Setting.ts"
import { readSwitch } from "./Switch.ts"
import { checkUnits } from "./UnitChecks.ts"
import { rejectLostVariables } from "./VariableChecks.ts"

export type { SourceInput }

export interface ResolvedSettings {
  readonly values: NodeConfigValues
  /** Warnings that do not fail the start, such as a variable that looks like a typo. */
  readonly warnings: ReadonlyArray<string>
  /**
   * The source of each non-default value (a flag, a variable or a file), by the name of the setting or broker config.
   */
  readonly origins: ReadonlyMap<string, string>
}

const BROKER_TABLE = "broker"
const VARIABLE_PREFIX = "CHRONIK_"
const BROKER_VARIABLE_PREFIX = "CHRONIK_BROKER_"
/** Variables that are not in `SETTINGS`. */
const OTHER_VARIABLES = [
  "CHRONIK_CONFIG",
  "CHRONIK_KAFKA_ENV",
  "CHRONIK_BOOTSTRAP_SERVER",
  "CHRONIK_USER",
  "CHRONIK_PASSWORD_FILE",
  "CHRONIK_TOKEN_FILE",
  "CHRONIK_TOKEN_COMMAND",
  "CHRONIK_TLS_CA",
  "CHRONIK_CLIENT_CERT",
  "CHRONIK_SASL_MECHANISMS",
  "CHRONIK_COMMAND_CONFIG",
  "CHRONIK_ADMIN",
  "CHRONIK_SCHEMA_REGISTRY_URL",
  "CHRONIK_SCHEMA_REGISTRY_USER",
  "CHRONIK_SCHEMA_REGISTRY_PASSWORD_FILE",
  "CHRONIK_SCHEMA_REGISTRY_TOKEN_FILE",
  "CHRONIK_SAVE_ON_FAILURE"
]
const KNOWN_VARIABLES = [...SETTINGS.map((setting) => variableOf(setting.name)), ...OTHER_VARIABLES]

/**
 * Combines all sources. The properties of a Compose service have the lowest precedence. Throws a `CliFailure` that lists
 * all rejected broker configs.
 */
export function resolveSettings(input: SourceInput, compose: ReadonlyArray<KafkaProperty> = []): ResolvedSettings {
  const resolution = newResolution(input.env, (file) => readFile(file, input))
  applyKafkaProperties(compose, "the Compose file", resolution)
  applySources(input, resolution)
  resolveNonSecretValues(resolution)
  if (input.isForTests) resolution.warnings.push(...resolution.losses)
  else {
    resolution.problems.push(...resolution.losses)
    checkUnits(resolution)
  }
  resolution.warnings.push(...lowerSizes(resolution.draft.broker))
  const {
    clusterSecretFile,
    previousClusterSecretFile,
    adminHost,
    adminPort,
    adminKeyFile,
    metricsKeyFile,
    restore,
    ...resolved
  } = resolution.draft
  if (resolved.dataDir !== undefined) resolved.dataDir = expandHome(resolved.dataDir, input.env)
  if (resolved.apply !== undefined) resolved.apply = expandHome(resolved.apply, input.env)
  const secret = secretsOf(resolution.draft, (file) => readFile(expandHome(file, input.env), input, "cluster secret"))
  const admin = adminOf(resolution.draft, (file, what) => readFile(expandHome(file, input.env), input, what))
  const values = { ...defaultNodeConfig, ...resolved, ...secret, ...(admin === undefined ? {} : { admin }) }
  Object.assign(values, peerHostOf(values, resolution.draft), avoidListenerPorts(values), archiveOf(values, resolution))
  attempt(resolution, () => void resolution.warnings.push(...checkPeers(values)))
  checkListeners(values, resolution)
  throwProblems(resolution)
  return { values, warnings: resolution.warnings, origins: resolution.origins }
}

function applySources(input: SourceInput, resolution: Resolution): void {
  const { flags, env } = input
  const kafkaEnvText = flags.get("kafka-env")?.[0] ?? nonEmptyEnv(env, "CHRONIK_KAFKA_ENV")
  const kafkaEnv = readSwitch(kafkaEnvText ?? "", "The variable CHRONIK_KAFKA_ENV")
  const path =
    flags.get("config")?.[0] ?? nonEmptyEnv(env, "CHRONIK_CONFIG") ?? (kafkaEnv ? mountedProperties(input) : undefined)
  const file = path === undefined ? [] : applyFile(path, readFile(expandHome(path, env), input), resolution)
  const properties = kafkaEnv ? withKafkaEnv(file, input, resolution) : file
  const source = [...(file.length > 0 ? [path] : []), ...(kafkaEnv ? ["the environment"] : [])].join(" and ")
  applyKafkaProperties(
    properties.filter(({ name }) => !MEMBERSHIP_KEYS.has(name)),
    source,
    resolution
  )
  const unknown = applyEnvironment(env, resolution)
  applyFlags(flags, resolution)
  for (const name of unknown) reportUnknownVariable(name, env[name]!, resolution)
  applyKafkaCluster(properties, resolution)
  applyOtelVariables(env, resolution)
  rejectLostVariables(env, KNOWN_VARIABLES, path !== undefined, resolution)
  if (kafkaEnv) applyImageDefaults(input, resolution)
  else if (kafkaEnvText === undefined) reportIgnoredKafkaEnv(input, resolution)
}

function applySetting(setting: Setting, text: string, where: string, origin: string, resolution: Resolution): void {
  setting.read(text, where, resolution.draft)
  resolution.origins.set(setting.name, origin)
}

function applyBroker(name: string, text: string, where: string, origin: string, resolution: Resolution): void {
  const { draft, origins } = resolution
  if (origin === "--set" && isSecret(name)) {
    throw usage(`--set would expose ${name} to every user of this host. Put it in the --config file instead.`)
  }
  attempt(resolution, () => applyBrokerSetting(name, text, where, draft.broker))
  resolution.written.set(name, { text, where, isProperty: false })
  if (name === "listeners") {
    delete draft.listeners
    // Drop a port from a lower-precedence source. A port from the same source is a conflict, which is reported at the
    // end.
    if (!(origin === "--set" && origins.get("kafka-port") === "--kafka-port")) delete draft.kafkaPort
  }
  resolution.origins.set(name, origin)
}

function applyFlags(flags: SourceInput["flags"], resolution: Resolution): void {
  rejectTwoModes((name) => flags.get(name)?.[0] === "true", "The flags --ephemeral and --unsafe-no-fsync")
  for (const setting of SETTINGS) {
    const texts = flags.get(setting.name)
    const text = setting.repeated === true ? texts?.join(",") : texts?.[0]
    if (text !== undefined) applySetting(setting, text, `--${setting.name}`, `--${setting.name}`, resolution)
  }
  for (const pair of flags.get("set") ?? []) {
    const equals = pair.indexOf("=")
    if (equals <= 0) {
      throw usage(`--set must have the form name=value, such as log.retention.ms=3600000, but is "${pair}".`)
    }
    applyBroker(pair.slice(0, equals).trim(), pair.slice(equals + 1), "--set", "--set", resolution)
  }
}

/** Returns the names of the unknown variables. */
function applyEnvironment(env: SourceInput["env"], resolution: Resolution): ReadonlyArray<string> {
  const unknown: Array<string> = []
  const isOn = (name: string) => /^(true|1|yes|on)$/i.test(env[variableOf(name)]?.trim() ?? "")
  rejectTwoModes(isOn, "The variables CHRONIK_EPHEMERAL and CHRONIK_UNSAFE_NO_FSYNC")
  const injected = injectedNames(env)
  for (const setting of SETTINGS) {
    const name = variableOf(setting.name)
    const text = injected.has(name) ? undefined : nonEmptyEnv(env, name)
    if (text !== undefined) applySetting(setting, text, `The variable ${name}`, name, resolution)
  }
  for (const name of Object.keys(env)) {
    if (!name.startsWith(VARIABLE_PREFIX) || KNOWN_VARIABLES.includes(name) || injected.has(name)) continue
    const text = nonEmptyEnv(env, name)
    if (text === undefined) continue
    if (name.startsWith(BROKER_VARIABLE_PREFIX)) {
      applyBroker(brokerNameOfVariable(name, BROKER_VARIABLE_PREFIX), text, `The variable ${name}`, name, resolution)
      continue
    }
    const hold = SETTINGS.find((setting) => setting.name === "hold-upgrade")!
    const holdVariable = variableOf(hold.name)
    if (
      (suggestionFor(name) === holdVariable || name.endsWith("UPGRADE_HOLD")) &&
      nonEmptyEnv(env, holdVariable) === undefined
    ) {
      // A warning alone would come too late, because this start could end the upgrade for good.
      applySetting(hold, "true", `The variable ${name}`, name, resolution)
      resolution.warnings.push(`The variable ${name} is unknown. In case you meant ${holdVariable}, upgrades are held.`)
    } else unknown.push(name)
  }
  return unknown
}

const suggestionFor = (name: string): string | undefined =>
  KNOWN_VARIABLES.find((one) => one === `${name}_FILE`) ?? nearest(name, KNOWN_VARIABLES)

/** Most unknown variables get only a warning, because other programs may use the same prefix. */
function reportUnknownVariable(name: string, text: string, resolution: Resolution): void {
  const config = brokerNameOfVariable(name, VARIABLE_PREFIX)
  const asConfig =
    config === "log.dirs" ? variableOf("data-dir") : name.replace(VARIABLE_PREFIX, BROKER_VARIABLE_PREFIX)
  const suggestion = suggestionFor(name) ?? (isKafkaName(config) ? asConfig : undefined)
  if (losesProtection(config, text, resolution))
    resolution.losses.push(`The variable ${name} is unknown. Did you mean ${asConfig}?`)
  else if (suggestion !== undefined)
    resolution.warnings.push(`The variable ${name} is unknown and is ignored. Did you mean ${suggestion}?`)
}

/**
 * Applies a TOML file. If the file is a `server.properties`, returns its properties instead, so that the caller can
 * merge them with the `KAFKA_*` variables.
 */
function applyFile(path: string, text: string, resolution: Resolution): ReadonlyArray<KafkaProperty> {
  const format = formatOf(path, text, isKafkaName)
  if (format === "properties") return propertiesOfFile(path, text)
  if (format === "yaml") {
    throw usage(
      `The configuration file ${path} is YAML, but must be TOML or Kafka's server.properties. Write lines such as ` +
        'data-dir = "./data" in a file named *.toml. For a YAML file with topics and users, use --apply.'
    )
  }
  const table = parseFile(path, text)
  rejectTwoModes((name) => table[name] === true, `The keys "ephemeral" and "unsafe-no-fsync" of ${path}`)
  for (const [key, value] of Object.entries(table)) {
    if (key === BROKER_TABLE && isTable(value)) {
      for (const [name, leaf] of flatten(value, "")) {
        applyBroker(name, scalar(leaf, path, `${BROKER_TABLE}.${name}`), `In ${path}`, path, resolution)
      }
      continue
    }
    const setting = settingByName.get(key)
    const [[dotted] = [key]] = flatten({ [key]: value }, "")
    if (isKafkaName(dotted) && setting === undefined) {
      throw usage(
        `"${dotted}" in ${path}${lineOf(text, dotted)} is a broker config. Kafka's broker configs go in the ` +
          `[${BROKER_TABLE}] table: move it to the end of the file, below a line "[${BROKER_TABLE}]".`
      )
    }
    if (setting === undefined) {
      const known = [...settingByName.keys(), BROKER_TABLE]
      throw usage(
        `The configuration file ${path} has the unknown key ` +
          `"${key}"${lineOf(text, key)}.${didYouMean(key, known)}${nearest(key, known) === undefined ? ` Known keys: ${known.join(", ")}. Kafka's broker configs go in the [${BROKER_TABLE}] table.` : ""}`
      )
    }
    applySetting(setting, scalar(value, path, key), `"${key}" in ${path}${lineOf(text, key)}`, path, resolution)
  }
  return []
}

function parseFile(path: string, text: string): Record<string, unknown> {
  try {
    return parseToml(text, { integersAsBigInt: "asNeeded" })
  } catch (error) {
    if (!(error instanceof TomlError)) throw error
    const reason = error.message.split("\n")[0]!.replace(/^Invalid TOML document: /, "")
    // The line itself is not shown: it may hold a password.
    throw usage(
      `The configuration file ${path} is not valid TOML: line ${error.line}, column ${error.column}: ${reason}.` +
        (parseProperties(text).some(({ name }) => isKafkaName(name)) && !/^\s*\[/m.test(text)
          ? " If it is Kafka's server.properties, name it *.properties."
          : "")
    )
  }
}

const isTable = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Date)

/** Flattens tables to dotted names, because TOML parses an unquoted `log.retention.ms = 1` as nested tables. */
function* flatten(table: Record<string, unknown>, prefix: string): Generator<readonly [string, unknown]> {
  for (const [key, value] of Object.entries(table)) {
    if (isTable(value)) yield* flatten(value, `${prefix}${key}.`)
    else yield [`${prefix}${key}`, value]
  }
}

function scalar(value: unknown, path: string, key: string): string {
  if (typeof value === "string") return value
  if (typeof value === "number" || typeof value === "boolean" || typeof value === "bigint") return String(value)
  if (value instanceof Date && key === "restore-at") return value.toISOString()
  if (Array.isArray(value) && value.every((item) => typeof item !== "object")) return value.join(",")
  throw usage(`"${key}" in ${path} must be a single value, but is a table or a date.`)
}

/** Returns the location of a top-level key for messages, such as ` (line 3)`, or "" if it is not found. */
function lineOf(text: string, key: string): string {
  const index = text.split("\n").findIndex((line) => {
    const head = line.trim().replace(/^\[+\s*/, "")
    return head.startsWith(key) || head.startsWith(`"${key}"`)
  })
  return index < 0 ? "" : ` (line ${index + 1})`
}

function rejectTwoModes(isOn: (name: string) => boolean, who: string): void {
  if (isOn("ephemeral") && isOn("unsafe-no-fsync")) {
    throw usage(
      `${who} are mutually exclusive: the first keeps nothing on disk, and the second writes to disk without fsync.`
    )
  }
}
