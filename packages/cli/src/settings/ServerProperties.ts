/**
 * Applies Kafka's `server.properties` as the settings of this node. Keys with a different name in chronik-effect are
 * translated, broker configs are used as they are, and unsupported keys are listed in one warning. An unsupported
 * security setting is rejected, never ignored.
 */

import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { harmlessHint, KERBEROS_KEY, keepsEmptyValue, verdictOf } from "@chronik-effect/core/config/SettingRule.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { applyBrokerSetting } from "@chronik-effect/server/config/BrokerSettings.ts"
import { DEFAULT_LISTENER, listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import * as Result from "effect/Result"
import { expandHome } from "./Environment.ts"
import { nameToShow, parseProperties } from "./Properties.ts"
import { misspelledProtection, protectionOfTopicConfig } from "./ProtectingConfigs.ts"
import { attempt, type Resolution } from "./Resolution.ts"
import { settingByName } from "./Setting.ts"

/** Keys that also apply to listeners from another source, so they are always kept. */
const ABOUT_LISTENERS = ["listener.security.protocol.map", "controller.listener.names"]
/** The keys that together define the client listeners. */
const LISTENER_KEYS = ["listeners", "advertised.listeners", ...ABOUT_LISTENERS]

/**
 * Applies the listeners. A single PLAINTEXT listener is set as the default listener, so that a flag can still override
 * its port.
 */
function applyListeners(all: ReadonlyMap<string, KafkaProperty>, source: string, { draft, origins }: Resolution): void {
  const keys = new Map(LISTENER_KEYS.flatMap((name) => (all.has(name) ? [[name, all.get(name)!.value] as const] : [])))
  if (!keys.has("listeners") && !keys.has("advertised.listeners")) return
  const listeners = listenersOf({ host: defaultNodeConfig.host, kafkaPort: defaultNodeConfig.kafkaPort }, keys)
  if (Result.isFailure(listeners)) throw usage(`In ${source}: ${listeners.failure}`)
  const [first, ...others] = listeners.success
  if (others.length === 0 && first!.name === DEFAULT_LISTENER && first!.protocol === "PLAINTEXT") {
    if (keys.has("listeners")) {
      draft.host = first!.host
      draft.kafkaPort = first!.port
      for (const setting of ["host", "kafka-port"]) origins.set(setting, all.get("listeners")!.origin)
    }
    if (first!.advertised !== undefined) {
      draft.advertised = first!.advertised
      origins.set("advertised-addr", all.get("advertised.listeners")!.origin)
    }
    return
  }
  for (const [name, value] of keys) {
    if (value.trim() === "") continue
    draft.broker.set(name, value.trim())
    origins.set(name, all.get(name)!.origin)
  }
}

/** Keys that become the node's own settings. Only their placeholders are resolved before all sources have been read. */
const TRANSLATED_KEYS = [...LISTENER_KEYS, "log.dirs", "log.dir", "node.id", "broker.id"]

function resolveEarly(properties: Map<string, KafkaProperty>, { draft, environment }: Resolution): void {
  const values = new Map([
    ...draft.broker,
    ...Array.from(properties.values(), ({ name, value }) => [name, value] as const)
  ])
  for (const property of TRANSLATED_KEYS.flatMap((name) => properties.get(name) ?? [])) {
    const value = resolvePlaceholders(property.name, property.value, values, environment)
    if (Result.isFailure(value)) throw usage(`In ${property.origin}: ${value.failure}`)
    properties.set(property.name, { ...property, value: value.success })
  }
}

/** Keeps one of `log.dirs` and `log.dir`. As in Kafka, `log.dirs` wins. */
function chooseDirectory(properties: Map<string, KafkaProperty>, { environment, warnings }: Resolution): void {
  const [dirs, dir] = [properties.get("log.dirs"), properties.get("log.dir")]
  if (!dirs?.value.trim() || !dir?.value.trim() || dirs.value === dir.value) return
  const hasData = ({ value }: KafkaProperty) =>
    Result.isSuccess(environment.readText(`${expandHome(value, environment.env)}/node.json`))
  const names = [...properties.keys()]
  // A node whose data is already in the later of the two must keep it.
  const keepsDir = names.indexOf(dir.name) > names.indexOf(dirs.name) && hasData(dir)
  properties.delete(keepsDir ? dirs.name : dir.name)
  warnings.push(
    keepsDir
      ? `${dirs.where} has no effect, because this node's data is already in log.dir. To use ${dirs.value}, stop the ` +
          `node, move the contents of ${dir.value} there, and remove log.dir.`
      : `${dir.where} has no effect, because log.dirs is set.`
  )
}

/** Kafka rejects two different ids. Here the later one wins, because existing nodes have stored it. */
function reviewNodeIds(properties: Map<string, KafkaProperty>, { warnings }: Resolution): void {
  // This is Kafka's default, and means unset.
  if (properties.get("broker.id")?.value === "-1") properties.delete("broker.id")
  const [first, last] = [...properties.values()].filter(({ name }) => name === "node.id" || name === "broker.id")
  if (!first?.value || !last?.value || Number(first.value) === Number(last.value)) return
  warnings.push(`${first.where} is ${first.value}, but ${last.name}=${last.value} overrides it. Remove ${first.name}.`)
}

/**
 * Keys that must not be empty, as in Kafka. Falling back to their defaults would give the node another identity, another
 * directory or less protection.
 */
export const NEVER_EMPTY: ReadonlySet<string> = new Set([
  "node.id",
  "broker.id",
  "log.dirs",
  "log.dir",
  "listeners",
  "inter.broker.listener.name"
])

/**
 * Returns whether a property has no effect and is only listed in a warning. Kerberos keys are never ignored here,
 * because they may matter, depending on the enabled SASL mechanisms.
 */
const isIgnored = (name: string, value: string): boolean =>
  !BROKER_CONFIGS.has(name) && !KERBEROS_KEY.test(name) && ["harmless", "unknown"].includes(verdictOf(name, value).kind)

/** A Kafka property, from a file or a variable. */
export interface KafkaProperty {
  readonly name: string
  readonly value: string
  /**
   * The location for messages, such as `"ssl.client.auth" in server.properties (line 3)` or `The variable
   * KAFKA_SSL_CLIENT_AUTH`.
   */
  readonly where: string
  /** The source for `config print`: the file's path or the variable's name. */
  readonly origin: string
}

const lettersOf = (name: string): string => name.replace(/[^a-z]/gi, "").toLowerCase()

/** Fails for an unknown key that means one of the node's own settings or its directory, which would otherwise be lost. */
function rejectOwnSetting({ name, value, where }: KafkaProperty): void {
  if (TRANSLATED_KEYS.includes(name) || !isIgnored(name, value) || verdictOf(name, value).kind !== "unknown") return
  const setting = settingByName.keys().find((one) => lettersOf(one) === lettersOf(name))
  if (setting !== undefined) {
    throw usage(
      `${where} is a setting of the node, but the file is read as Kafka's properties. Pass --${setting} instead, or use ` +
        `a file named *.toml, with ${setting} at the top and Kafka's configs in a [broker] table.`
    )
  }
  const meant = nearMiss(name, TRANSLATED_KEYS)
  if (meant !== undefined) throw usage(`${where} is unknown. Did you mean ${meant}?`)
}

/** Returns the protecting config that an ignored property was meant to be. */
function meantProtection(name: string, value: string, origin: string): string | undefined {
  if (verdictOf(name, value).kind !== "unknown") return undefined
  // An application that shares the variables may have a KAFKA_RETENTION_MS for its own topics.
  return misspelledProtection(name) ?? (origin.startsWith("KAFKA_") ? undefined : protectionOfTopicConfig(name))
}

export function propertiesOfFile(path: string, text: string): ReadonlyArray<KafkaProperty> {
  const properties = parseProperties(text).map(({ name, value, line }) => ({
    name,
    value,
    where: `"${name}" in ${path} (line ${line})`,
    origin: path
  }))
  properties.forEach(rejectOwnSetting)
  return properties
}

/**
 * Reads the properties of one source into the draft (the settings read so far). The last property of each name takes
 * precedence. `source` describes the source in messages.
 */
export function applyKafkaProperties(
  given: ReadonlyArray<KafkaProperty>,
  source: string,
  resolution: Resolution
): void {
  const { draft, origins } = resolution
  const properties = new Map(given.map((property) => [property.name, property]))
  attempt(resolution, () => resolveEarly(properties, resolution))
  chooseDirectory(properties, resolution)
  reviewNodeIds(properties, resolution)
  attempt(resolution, () => applyListeners(properties, source, resolution))
  const ignored = new Set<string>()
  for (const { name, value, where, origin } of properties.values()) {
    const set = (setting: string) => {
      settingByName.get(setting)!.read(value, where, draft)
      origins.set(setting, origin)
    }
    if (ABOUT_LISTENERS.includes(name) && value.trim() !== "") {
      draft.broker.set(name, value.trim())
      origins.set(name, origin)
    }
    const isEmpty = value.trim() === ""
    if (isEmpty && NEVER_EMPTY.has(name)) resolution.problems.push(`${where} is empty: give it a value, or remove it.`)
    if (LISTENER_KEYS.includes(name) || (isEmpty && !keepsEmptyValue(name))) continue
    attempt(resolution, () => {
      if (name === "log.dirs" || name === "log.dir") {
        if (value.includes(","))
          throw usage(`${where} lists several directories, but a node has only one data directory. Keep one.`)
        set("data-dir")
      } else if (name === "node.id" || name === "broker.id") set("node-id")
      else if (isIgnored(name, value)) {
        const meant = meantProtection(name, value, origin)
        if (meant === undefined) ignored.add(nameToShow(name))
        else resolution.losses.push(`${where} is not a broker config. Did you mean ${meant}?`)
      } else {
        applyBrokerSetting(name, value, where, draft.broker)
        resolution.written.set(name, { text: value, where, isProperty: true })
        origins.set(name, origin)
      }
    })
  }
  if (ignored.size > 0) {
    resolution.warnings.push(
      `These properties in ${source} have no effect in chronik-effect: ${[...ignored].join(", ")}.${harmlessHint(ignored)}`
    )
  }
}
