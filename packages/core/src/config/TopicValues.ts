/** The effective configs of a topic, which inherits from its broker, and their validation. */

import type { BrokerConfig } from "./BrokerConfig.ts"
import { type ConfigDefinition, displayText, invalidReason } from "./ConfigDefinition.ts"
import { DECOMPRESSED_BYTES, TOPIC_CONFIGS } from "./TopicConfig.ts"
import { isBrokerConfig, topicConfigAdvice } from "./TopicConfigAdvice.ts"

/** Returns the effective value of a topic key: the override, else the broker's synonyms, else the default. */
export const topicConfigValue = (
  overrides: ReadonlyMap<string, string>,
  broker: BrokerConfig,
  name: string
): string | undefined => {
  const definition = TOPIC_CONFIGS.get(name)
  if (definition === undefined) return undefined
  return overrides.get(name) ?? brokerValueOf(definition, broker)
}

/** Returns whether the broker sets a value for the topics without an override, instead of leaving the default. */
export const isSetOnBroker = (broker: BrokerConfig, name: string): boolean =>
  TOPIC_CONFIGS.get(name)?.synonyms.some((synonym) => broker.isSet(synonym.name)) === true

/** Returns the value that a topic without an override inherits from this broker. */
export const brokerValueOf = (definition: ConfigDefinition, broker: BrokerConfig): string => {
  for (const synonym of definition.synonyms) {
    const text = broker.text(synonym.name)
    if (text === null || text === undefined) continue
    // The stored text may come from a time when the key was unknown, and so was not validated.
    if (synonym.name === DECOMPRESSED_BYTES && invalidReason(definition, text) !== undefined) continue
    return applyFactor(text, synonym.factor)
  }
  return definition.default ?? ""
}

const applyFactor = (text: string, factor: number): string => {
  if (factor === 1) return text
  const value = BigInt(text)
  return String(value < 0n ? -1n : value * BigInt(factor))
}

/**
 * Returns a message for the first problem with these topic overrides, or undefined if they are valid. Besides each
 * value, it checks for unknown names and for a minimum compaction lag that exceeds the maximum.
 */
export const topicConfigsProblem = (
  overrides: ReadonlyMap<string, string>,
  broker: BrokerConfig
): string | undefined => {
  for (const [name, text] of overrides) {
    const definition = TOPIC_CONFIGS.get(name)
    if (definition === undefined)
      return `Unknown topic config name: ${displayText(name)}${isBrokerConfig(name) ? `.${topicConfigAdvice(name)}` : ""}`
    const reason = invalidReason(definition, text)
    if (reason !== undefined) return reason
  }
  const long = (name: string) => BigInt((topicConfigValue(overrides, broker, name) ?? "0").trim())
  const [min, max] = [long("min.compaction.lag.ms"), long("max.compaction.lag.ms")]
  if (min > max) {
    return `conflict topic config setting min.compaction.lag.ms (${min}) > max.compaction.lag.ms (${max})`
  }
  return undefined
}
