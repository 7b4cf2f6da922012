/**
 * Builds the config entries that DescribeConfigs and CreateTopics return: every known key with its effective value, the
 * source of that value, and its synonyms.
 *
 * Synonyms are in Kafka's order: by source, and within a source by the key's own synonym order. As in Kafka, the list
 * starts at the first entry with the key's own name, and earlier entries are dropped. A topic key uses the name of its
 * main broker synonym for this: `retention.ms` uses `log.retention.ms`. So if only `log.retention.hours` is set,
 * `retention.ms` is shown as a default without synonyms.
 *
 * A value has Kafka's spelling, such as `true` for `TRUE`. As in Kafka, a broker's synonyms, its unlisted keys and the
 * cluster-wide defaults keep the text that was set.
 *
 * The values of secrets and of unknown keys are never shown.
 */
import { type BrokerConfig, ConfigSource, type SourcedValue } from "@chronik-effect/core/config/BrokerConfig.ts"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { CLIENT_METRICS_CONFIGS } from "@chronik-effect/core/config/ClientMetricsConfig.ts"
import { CONFIG_TYPE_ID, type ConfigDefinition } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { KAFKA_LISTED_CONFIGS, kafkaOnlyOf } from "@chronik-effect/core/config/KafkaOnlyConfigs.ts"
import { parseListenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { printedValue } from "@chronik-effect/core/config/PrintedValue.ts"
import { THROTTLED_RATES } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { isLiveListenerKey } from "@chronik-effect/core/config/SettingRule.ts"
import { IMPORT_SOURCE, TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { brokerValueOf } from "@chronik-effect/core/config/TopicValues.ts"
import { visibleConfigs } from "@chronik-effect/core/metadata/WantedReplicas.ts"

export interface ConfigEntry {
  readonly name: string
  readonly value: string | null
  readonly readOnly: boolean
  readonly configSource: ConfigSource
  readonly isSensitive: boolean
  readonly synonyms: ReadonlyArray<SourcedValue>
  readonly configType: number
  readonly documentation: string | null
}

/** Groups of broker keys that express the same setting, highest precedence first. */
const BROKER_FAMILIES: ReadonlyArray<ReadonlyArray<string>> = [
  ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
  ["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
  ["log.roll.ms", "log.roll.hours"],
  ["log.roll.jitter.ms", "log.roll.jitter.hours"]
]

/**
 * Returns all entries of a topic with these overrides, sorted by name. The configs that Kafka lacks are listed only
 * if they are set, because some tools copy all entries to a topic on another broker.
 */
export const topicEntries = (
  overrides: ReadonlyMap<string, string>,
  broker: BrokerConfig
): ReadonlyArray<ConfigEntry> =>
  inheritedTopicEntries(broker)
    .filter(({ name }) => overrides.has(name) || TOPIC_CONFIGS.get(name)!.isInKafka)
    .map((inherited) => {
      const { name } = inherited
      const text = overrides.get(name)
      if (text === undefined) return inherited
      // An import compares its source with the stored text.
      const value = name === IMPORT_SOURCE ? text : printedValue(TOPIC_CONFIGS.get(name)!.type, text)
      const synonyms = [{ name, value, source: ConfigSource.TOPIC }, ...inherited.synonyms]
      return { ...inherited, value, configSource: ConfigSource.TOPIC, synonyms }
    })

/**
 * A cache of the entries that all topics inherit from a broker configuration. Tools often describe all topics at once.
 */
const inheritedOf = new WeakMap<BrokerConfig, ReadonlyArray<ConfigEntry>>()

const inheritedTopicEntries = (broker: BrokerConfig): ReadonlyArray<ConfigEntry> => {
  return inheritedOf.getOrInsertComputed(broker, () =>
    [...TOPIC_CONFIGS.values()].map((definition) => {
      const brokerKey = definition.synonyms[0]?.name
      const synonyms = brokerKey === undefined ? [] : sourcesOf(brokerKey, broker)
      return entry(definition, printed(definition, brokerValueOf(definition, broker)), synonyms, false)
    })
  )
}

/** Returns all entries of this broker: the known keys, then any other keys that are set, each part sorted by name. */
export const brokerEntries = (broker: BrokerConfig): ReadonlyArray<ConfigEntry> => [
  ...[...BROKER_CONFIGS.values()].map((definition) =>
    entry(
      definition,
      printed(definition, broker.text(definition.name)),
      sourcesOf(definition.name, broker),
      definition.mutability === "read-only"
    )
  ),
  ...[
    ...new Set([
      ...broker.dynamicOwn.keys(),
      ...visibleConfigs(broker.dynamicDefault).keys(),
      ...broker.staticValues.keys()
    ])
  ]
    .filter((name) => !BROKER_CONFIGS.has(name))
    .sort()
    .map((name) => {
      const definition = KAFKA_LISTED_CONFIGS.get(name)
      const found = storedEntry(name, sourcesOf(name, broker))
      return definition === undefined ? found : { ...found, value: printed(definition, found.value) }
    })
]

/** Returns the entries of the dynamic cluster-wide default. */
export const clusterDefaultEntries = (broker: BrokerConfig): ReadonlyArray<ConfigEntry> =>
  [...visibleConfigs(broker.dynamicDefault)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => storedEntry(name, [{ name, value, source: ConfigSource.DYNAMIC_DEFAULT_BROKER }]))

/** Returns all entries of a group with these overrides, sorted by name. As for a topic, those that Kafka lacks must be set. */
export const groupEntries = (
  overrides: ReadonlyMap<string, string> | undefined,
  broker: BrokerConfig
): ReadonlyArray<ConfigEntry> =>
  [...GROUP_CONFIGS.values()]
    .filter(({ name, isInKafka }) => isInKafka || overrides?.has(name))
    .map((definition) => {
      const { name } = definition
      const own = printed(definition, overrides?.get(name))
      const [synonym] = definition.synonyms
      const inherited = synonym === undefined ? defaultsOf(definition) : sourcesOf(synonym.name, broker)
      return own === null
        ? entry(definition, printed(definition, brokerValueOf(definition, broker)), inherited, false)
        : entry(definition, own, [{ name, value: own, source: ConfigSource.GROUP }, ...inherited], false)
    })

/** Returns all entries of a client metrics subscription with these values, sorted by name. */
export const clientMetricsEntries = (values: ReadonlyMap<string, string> | undefined): ReadonlyArray<ConfigEntry> =>
  [...CLIENT_METRICS_CONFIGS.values()].map((definition) => {
    const { name } = definition
    const own = printed(definition, values?.get(name))
    return own === null
      ? entry(definition, definition.default, [], false)
      : entry(definition, own, [{ name, value: own, source: ConfigSource.CLIENT_METRICS }], false)
  })

const SOURCES: ReadonlyArray<ConfigSource> = [
  ConfigSource.DYNAMIC_BROKER,
  ConfigSource.DYNAMIC_DEFAULT_BROKER,
  ConfigSource.STATIC_BROKER,
  ConfigSource.DEFAULT
]

const printed = ({ type }: ConfigDefinition, text: string | null | undefined): string | null =>
  typeof text === "string" ? printedValue(type, text) : null

const defaultsOf = (definition: ConfigDefinition | undefined): ReadonlyArray<SourcedValue> =>
  definition === undefined || definition.default === null
    ? []
    : [{ name: definition.name, value: definition.default, source: ConfigSource.DEFAULT }]

/** A key with a listener prefix falls back to the key without it. */
const sourcesOf = (name: string, broker: BrokerConfig): ReadonlyArray<SourcedValue> => {
  const base = parseListenerKey(name)?.key
  const family = BROKER_FAMILIES.find((names) => names.includes(name)) ?? (base === undefined ? [name] : [name, base])
  const all = family.flatMap((member) => [...broker.sources(member), ...defaultsOf(kafkaOnlyOf(member))])
  const ordered = SOURCES.flatMap((source) => all.filter((value) => value.source === source))
  const own = ordered.findIndex((value) => value.name === name)
  return own < 0 ? [] : ordered.slice(own)
}

const entry = (
  definition: ConfigDefinition,
  value: string | null,
  synonyms: ReadonlyArray<SourcedValue>,
  readOnly: boolean
): ConfigEntry => {
  const isSensitive = definition.type === "password"
  return {
    name: definition.name,
    value: isSensitive ? null : value,
    readOnly,
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    isSensitive,
    synonyms: isSensitive ? synonyms.map(hidden) : synonyms,
    configType: CONFIG_TYPE_ID[definition.type],
    documentation: definition.documentation
  }
}

const KAFKA_MECHANISM_CLASS = /^sasl\.(login|(login|server)\.callback\.handler)\.class$/

/** Returns the entry of a broker key that is set. Kafka calls every listener's key read-only, even one that can change. */
const storedEntry = (name: string, sources: ReadonlyArray<SourcedValue>): ConfigEntry => {
  const { key = name, mechanism } = parseListenerKey(name) ?? {}
  // Behind a mechanism's prefix, Kafka knows only its class names. It hides the other keys, such as a URL with a login.
  const kafkaOnly = mechanism === undefined || KAFKA_MECHANISM_CLASS.test(key) ? kafkaOnlyOf(key) : undefined
  const definition = BROKER_CONFIGS.get(key) ?? THROTTLED_RATES.get(key) ?? kafkaOnly
  return definition === undefined
    ? unknownEntry(name, sources)
    : entry({ ...definition, name }, sources[0]?.value ?? null, sources, key !== name && !isLiveListenerKey(key))
}

/** Returns the entry of an unknown key. As in Kafka its value is hidden, because it could be a plugin's secret. */
const unknownEntry = (name: string, sources: ReadonlyArray<SourcedValue>): ConfigEntry => ({
  name,
  value: null,
  readOnly: true,
  configSource: sources[0]?.source ?? ConfigSource.DEFAULT,
  isSensitive: true,
  synonyms: sources.map(hidden),
  configType: 0,
  documentation: null
})

const hidden = (value: SourcedValue): SourcedValue => ({ ...value, value: null })
