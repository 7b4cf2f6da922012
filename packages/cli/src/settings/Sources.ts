/**
 * Where a node's settings come from, and which one wins: flag > environment > file > default.
 *
 * Each source is read into the same draft, the weakest first, so that the last writer wins. The file is TOML: the settings
 * by their names, and a table `[broker]` with Kafka's dotted names; or Kafka's own `server.properties`. Reading the file is the
 * caller's (`readFile`), so that this module is plain calls in tests.
 */
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeConfig.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import { parse as parseToml, TomlError } from "smol-toml"
import { didYouMean, nearest } from "../args/Suggest.ts"
import { usage } from "../CliFailure.ts"
import { adminOf } from "./AdminChecks.ts"
import { applyBrokerSetting, brokerNameOfVariable, isKafkaName, isSecret } from "./BrokerSettings.ts"
import { fileText } from "./FileText.ts"
import { checkListeners, resolveOpenValues } from "./ListenerChecks.ts"
import { applyOtelVariables } from "./OtelVariables.ts"
import { checkPeers, peerHostOf, secretsOf } from "./PeerChecks.ts"
import { areProperties } from "./Properties.ts"
import { applyKafkaProperties, propertiesOfFile } from "./ServerProperties.ts"
import { SETTINGS, type Setting, settingByName, variableOf } from "./Setting.ts"
import { attempt, newSettling, type Settling, throwProblems } from "./Settling.ts"

export interface SourceInput {
  /** By flag name, as the command line gave them; `set` holds the `name=value` pairs and `config` the file. */
  readonly flags: ReadonlyMap<string, ReadonlyArray<string>>
  readonly env: Readonly<Record<string, string | undefined>>
  /** The file as it was saved, or its text; or an error of node:fs. */
  readonly readFile: (path: string) => Uint8Array | string
}

export interface Settled {
  readonly values: NodeConfigValues
  /** Things worth a line on the terminal that are no reason to stop: a variable that looks like a slip of the pen. */
  readonly warnings: ReadonlyArray<string>
  /** Who gave each value that is no default, by the setting's name or the broker config's: `--host`, a variable, a file. */
  readonly origins: ReadonlyMap<string, string>
}

const BROKER_TABLE = "broker"
const VARIABLE_PREFIX = "CHRONIK_"
const BROKER_VARIABLE_PREFIX = "CHRONIK_BROKER_"
/** Variables that other commands read. */
const OTHER_VARIABLES = ["CHRONIK_CONFIG", "CHRONIK_BOOTSTRAP_SERVER", "CHRONIK_ADMIN"]

/** Puts the three sources together. Throws a `CliFailure` that lists all rejected broker configs. */
export function settle(input: SourceInput): Settled {
  const settling = newSettling(input.env, (file) => readFile(file, input))
  const path = input.flags.get("config")?.[0] ?? given(input.env, "CHRONIK_CONFIG")
  if (path !== undefined) applyFile(path, readFile(atHome(path, input.env), input), settling)
  applyEnvironment(input.env, settling)
  applyFlags(input.flags, settling)
  applyOtelVariables(input.env, settling)
  resolveOpenValues(settling)
  const { clusterSecretFile, previousClusterSecretFile, adminHost, adminPort, adminKeyFile, ...settled } =
    settling.draft
  if (settled.dataDir !== undefined) settled.dataDir = atHome(settled.dataDir, input.env)
  const secret = secretsOf(settling.draft, (file) => readFile(atHome(file, input.env), input, "cluster secret"))
  const admin = adminOf(settling.draft, (file) => readFile(atHome(file, input.env), input, "admin key"))
  const values = { ...defaultNodeConfig, ...settled, ...secret, ...(admin === undefined ? {} : { admin }) }
  Object.assign(values, peerHostOf(values, settling.draft))
  attempt(settling, () => void settling.warnings.push(...checkPeers(values)))
  checkListeners(values, settling)
  throwProblems(settling)
  return { values, warnings: settling.warnings, origins: settling.origins }
}

/** `~/data`: a shell does not resolve it behind "=" or in a file, and nobody means a directory called "~". */
const atHome = (path: string, env: SourceInput["env"]): string => {
  const home = env.HOME ?? env.USERPROFILE
  return home !== undefined && /^~(?=$|[/\\])/.test(path) ? home + path.slice(1) : path
}

/** An empty variable is none: compose files and CI systems set them for what nobody gave. */
const given = (env: SourceInput["env"], name: string): string | undefined => {
  const text = env[name]
  return text === undefined || text.trim() === "" ? undefined : text
}

function readFile(path: string, input: SourceInput, what = "configuration"): string {
  let content: Uint8Array | string
  try {
    content = input.readFile(path)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    const why =
      code === "ENOENT"
        ? "there is no such file"
        : code === "EACCES"
          ? "reading it is not permitted"
          : code === "EISDIR"
            ? "it is a directory"
            : String(error)
    throw usage(`The ${what} file ${path} cannot be read: ${why}.`)
  }
  return typeof content === "string" ? content : fileText(content, path)
}

function applySetting(setting: Setting, text: string, where: string, origin: string, settling: Settling): void {
  setting.read(text, where, settling.draft)
  settling.origins.set(setting.name, origin)
}

function applyBroker(name: string, text: string, where: string, origin: string, settling: Settling): void {
  const { draft, origins } = settling
  if (origin === "--set" && isSecret(name)) {
    throw usage(`--set shows ${name} to every user of this machine: put it into the file of --config.`)
  }
  attempt(settling, () => applyBrokerSetting(name, text, where, draft.broker))
  if (name === "listeners") {
    delete draft.listeners
    // What a weaker source has said; of the same one it is a contradiction, which is found at the end.
    if (!(origin === "--set" && origins.get("kafka-port") === "--kafka-port")) delete draft.kafkaPort
  }
  settling.origins.set(name, origin)
}

function applyFlags(flags: SourceInput["flags"], settling: Settling): void {
  refuseTwoModes((name) => flags.get(name)?.[0] === "true", "The flags --ephemeral and --unsafe-no-fsync")
  for (const setting of SETTINGS) {
    const texts = flags.get(setting.name)
    const text = setting.repeated === true ? texts?.join(",") : texts?.[0]
    if (text !== undefined) applySetting(setting, text, `--${setting.name}`, `--${setting.name}`, settling)
  }
  for (const pair of flags.get("set") ?? []) {
    const equals = pair.indexOf("=")
    if (equals <= 0) {
      throw usage(`--set is "${pair}", but it is a name and a value with "=" between: --set log.retention.ms=3600000.`)
    }
    applyBroker(pair.slice(0, equals).trim(), pair.slice(equals + 1), "--set", "--set", settling)
  }
}

/**
 * Variables that Kubernetes makes for a Service of the namespace (`CHRONIK_KAFKA_PORT=tcp://10.0.0.1:9092` for one that is called
 * "chronik-kafka"): nobody typed them. One that the container sets itself under such a name is no address and counts.
 */
function injectedNames(env: SourceInput["env"]): ReadonlySet<string> {
  const injected = new Set<string>()
  for (const name of Object.keys(env)) {
    if (!name.startsWith(VARIABLE_PREFIX.slice(0, -1)) || !name.endsWith("_SERVICE_HOST")) continue
    const service = name.slice(0, -"_SERVICE_HOST".length)
    for (const [other, text] of Object.entries(env)) {
      if (!other.startsWith(`${service}_`)) continue
      const rest = other.slice(service.length + 1)
      if (/^SERVICE_(HOST|PORT)/.test(rest) || /^PORT_\d+_(TCP|UDP|SCTP)/.test(rest)) injected.add(other)
      else if (rest === "PORT" && /^(tcp|udp|sctp):\/\//.test(text ?? "")) injected.add(other)
    }
  }
  return injected
}

function applyEnvironment(env: SourceInput["env"], settling: Settling): void {
  const isOn = (name: string) => /^(true|1|yes|on)$/i.test(env[variableOf(name)] ?? "")
  refuseTwoModes(isOn, "The variables CHRONIK_EPHEMERAL and CHRONIK_UNSAFE_NO_FSYNC")
  const injected = injectedNames(env)
  for (const setting of SETTINGS) {
    const name = variableOf(setting.name)
    const text = injected.has(name) ? undefined : given(env, name)
    if (text !== undefined) applySetting(setting, text, `The variable ${name}`, name, settling)
  }
  const known = [...SETTINGS.map((setting) => variableOf(setting.name)), ...OTHER_VARIABLES]
  for (const name of Object.keys(env)) {
    if (!name.startsWith(VARIABLE_PREFIX) || known.includes(name) || injected.has(name)) continue
    const text = given(env, name)
    if (text === undefined) continue
    if (name.startsWith(BROKER_VARIABLE_PREFIX)) {
      applyBroker(brokerNameOfVariable(name, BROKER_VARIABLE_PREFIX), text, `The variable ${name}`, name, settling)
      continue
    }
    // Not a refusal: other programs may have variables that begin like ours.
    const meant = nearest(name, known)
    if (meant !== undefined) {
      settling.warnings.push(
        `The variable ${name} means nothing to chronik-effect and is ignored. Did you mean ${meant}?`
      )
    }
  }
}

function applyFile(path: string, text: string, settling: Settling): void {
  const table = path.endsWith(".properties") || areProperties(text, isKafkaName) ? undefined : parseFile(path, text)
  if (table === undefined) return applyKafkaProperties(propertiesOfFile(path, text), path, settling)
  refuseTwoModes((name) => table[name] === true, `The keys "ephemeral" and "unsafe-no-fsync" of ${path}`)
  for (const [key, value] of Object.entries(table)) {
    if (key === BROKER_TABLE && isTable(value)) {
      for (const [name, leaf] of flatten(value, "")) {
        applyBroker(name, scalar(leaf, path, `${BROKER_TABLE}.${name}`), `In ${path}`, path, settling)
      }
      continue
    }
    const setting = settingByName.get(key)
    if (setting === undefined) {
      const known = [...settingByName.keys(), BROKER_TABLE]
      throw usage(
        `The configuration file ${path} has the unknown key "${key}"${lineOf(text, key)}.${didYouMean(key, known)}${nearest(key, known) === undefined ? ` Known keys: ${known.join(", ")}. Kafka's own names go into the table [${BROKER_TABLE}].` : ""}`
      )
    }
    applySetting(setting, scalar(value, path, key), `"${key}" in ${path}${lineOf(text, key)}`, path, settling)
  }
}

function parseFile(path: string, text: string): Record<string, unknown> {
  try {
    return parseToml(text)
  } catch (error) {
    if (!(error instanceof TomlError)) throw error
    const reason = error.message.split("\n")[0]!.replace(/^Invalid TOML document: /, "")
    // The line itself is not shown: it may hold a password.
    throw usage(
      `The configuration file ${path} is not valid TOML: line ${error.line}, column ${error.column}: ${reason}.`
    )
  }
}

const isTable = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Date)

/** `log.retention.ms = 1` without quotes is nested tables in TOML: back to dotted names. */
function* flatten(table: Record<string, unknown>, prefix: string): Generator<readonly [string, unknown]> {
  for (const [key, value] of Object.entries(table)) {
    if (isTable(value)) yield* flatten(value, `${prefix}${key}.`)
    else yield [`${prefix}${key}`, value]
  }
}

function scalar(value: unknown, path: string, key: string): string {
  if (typeof value === "string") return value
  if (typeof value === "number" || typeof value === "boolean" || typeof value === "bigint") return String(value)
  if (Array.isArray(value) && value.every((item) => typeof item !== "object")) return value.join(",")
  throw usage(`"${key}" in ${path} is a table or a date, but it takes one value.`)
}

/** ` (line 3)`: where a top-level key stands, for the reader's eye; nothing when it cannot be found. */
function lineOf(text: string, key: string): string {
  const index = text.split("\n").findIndex((line) => {
    const head = line.trim().replace(/^\[+\s*/, "")
    return head.startsWith(key) || head.startsWith(`"${key}"`)
  })
  return index < 0 ? "" : ` (line ${index + 1})`
}

function refuseTwoModes(isOn: (name: string) => boolean, who: string): void {
  if (isOn("ephemeral") && isOn("unsafe-no-fsync")) {
    throw usage(`${who} exclude each other: the first keeps nothing on disk, the second writes without waiting for it.`)
  }
}
